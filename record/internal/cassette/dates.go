package cassette

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// dateLayouts are the spellings of a date, in the notation of package time. # stands for an ordinal's suffix.
var dateLayouts = func() (all []string) {
	dates := []string{"2006-01-02", "2006/01/02", "01/02/2006", "1/2/2006", "02/01/2006", "2/1/2006"}
	for _, month := range []string{"January", "Jan", "Jan."} {
		for _, day := range []string{"2", "02", "2#"} {
			for _, year := range []string{", 2006", " 2006", ""} {
				dates = append(dates, month+" "+day+year, day+" "+month+year, day+" of "+month+year)
			}
		}
	}
	for _, date := range dates {
		all = append(all, date)
		for _, weekday := range []string{"Monday", "Mon"} {
			for _, gap := range []string{" ", ", ", " (", " the ", ", the "} {
				all = append(all, weekday+gap+date, date+gap+weekday)
			}
		}
	}
	return all
}()

var (
	ordinalSuffixes = map[int]string{1: "st", 2: "nd", 3: "rd", 21: "st", 22: "nd", 23: "rd", 31: "st"}
	// goesOn matches the rest of a number or a word, or a year. A date that such text follows is only part of a date.
	goesOn = regexp.MustCompile(`^([\da-z]|\.?,? \d{4})`)
)

// spell formats a day in one of the dateLayouts.
func spell(day time.Time, layout string) string {
	return strings.Replace(day.Format(layout), "#", cmp.Or(ordinalSuffixes[day.Day()], "th"), 1)
}

// daysAround returns the day of a time in UTC and its neighbours, which cover all time zones.
func daysAround(t time.Time) []time.Time {
	day := t.UTC().Truncate(24 * time.Hour)
	return []time.Time{day.AddDate(0, 0, -1), day, day.AddDate(0, 0, 1)}
}

// recordedDates maps each spelling of the days around a recording to the layouts that give it.
type recordedDates map[string][]string

// datesOf returns the dates of the calls of a recording. There are none if its start is unknown.
func datesOf(started time.Time, calls []*call) recordedDates {
	if started.IsZero() {
		return nil
	}
	days := daysAround(started)
	for _, one := range calls {
		days = append(days, daysAround(started.Add(time.Duration(one.answer.StartMs*1e6)))...)
	}
	slices.SortFunc(days, time.Time.Compare)
	dates := recordedDates{}
	for _, day := range slices.Compact(days) {
		for _, layout := range dateLayouts {
			text := spell(day, layout)
			dates[text] = append(dates[text], layout)
		}
	}
	return dates
}

// around returns the longest recorded date in a text that covers position at or ends there, and the date's start. It
// returns "" if there is none.
func (dates recordedDates) around(text string, at int) (date string, start int) {
	const longest = len("Wednesday, the 22nd of September, 2027")
	for from := max(0, at-longest); from <= at; from++ {
		inNumber := from > 0 && '0' <= text[from-1] && text[from-1] <= '9'
		for to := max(at, from+len(date)+1); !inNumber && to <= min(len(text), from+longest); to++ {
			if dates[text[from:to]] != nil && !goesOn.MatchString(text[to:]) {
				date, start = text[from:to], from
			}
		}
	}
	return date, start
}

// calendar lets a request match a recording of another day, although agents put today's date into their prompts. It
// replaces the request's current dates by the recorded ones before the texts are compared.
type calendar struct {
	recorded recordedDates
	now      time.Time
	api      wire.API
}

// afterCurrentDate returns what follows the current date at the start of a text, if it has one of the layouts.
func (c calendar) afterCurrentDate(text string, layouts []string) (rest string, found bool) {
	for _, layout := range layouts {
		for _, day := range daysAround(c.now) {
			if rest, found := strings.CutPrefix(text, spell(day, layout)); found && !goesOn.MatchString(rest) {
				return rest, true
			}
		}
	}
	return "", false
}

// backdate replaces the current dates in got by the dates at the same places in recorded, until the texts differ in
// something else. It looks only where the texts differ, so a fixed date that happens to be near either day stays as it
// is.
func (c calendar) backdate(got, recorded string) string {
	at := difference{got: got, recorded: recorded}.common()
	date, start := c.recorded.around(recorded, at)
	rest, found := c.afterCurrentDate(got[start:], c.recorded[date])
	if !found {
		return got
	}
	end := start + len(date)
	return recorded[:end] + c.backdate(rest, recorded[end:])
}

// remainder removes the changes of date from a difference, and reports whether the two sides still differ. Tool results
// must be equal, so their dates are not replaced.
func (c calendar) remainder(d difference) (_ difference, differs bool) {
	got, recorded := d.parts[0], d.parts[1]
	switch {
	case d.what == "prompt" || d.what == "tools":
		d.got = c.backdate(d.got, d.recorded)
		return d, d.got != d.recorded
	case got == nil || recorded == nil || got.Role != recorded.Role || got.Role == wire.Tool:
		return d, true
	case got.Role == wire.Assistant:
		return d, got.Rest != recorded.Rest || c.backdate(got.Said(), recorded.Said()) != recorded.Said()
	}
	texts, recordedTexts := got.texts(), recorded.texts()
	for i := range min(len(texts), len(recordedTexts)) {
		if earlier := c.backdate(texts[i], recordedTexts[i]); earlier != texts[i] {
			d.got = strings.Replace(d.got, quoted(texts[i]), quoted(earlier), 1)
		}
	}
	if d.got == got.Raw || d.got == d.recorded { // no need to parse it again
		return d, d.got != d.recorded
	}
	if parts := wire.Parts(c.api, d.got); len(parts) == 1 {
		d.parts[0] = &part{Part: parts[0]}
	}
	return d, d.parts[0].Digest != recorded.Digest
}

// quoted returns a text as the JSON of a part has it.
func quoted(text string) string {
	raw, _ := json.Marshal(text) // a string always encodes
	return wire.Canonical(string(raw))
}

// remainders returns what is left of differences without their changes of date.
func (c calendar) remainders(all []difference) (left []difference) {
	for _, d := range all {
		if rest, differs := c.remainder(d); differs {
			left = append(left, rest)
		}
	}
	return left
}

// firstMatch returns the first of the calls that differs from a request only by the change of date, or nil.
func (c calendar) firstMatch(calls []*call, asked *request) *call {
	remains := func(d difference) bool {
		_, differs := c.remainder(d)
		return differs
	}
	for _, one := range calls {
		if !slices.ContainsFunc(asked.differences(&one.request), remains) {
			return one
		}
	}
	return nil
}
