package sheet

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Describe reports how the files were read, and corrects the assumptions of [format.open].
func (r *reader) Describe(h *trace.Header, report *trace.Report) (err error) {
	f := r.format
	if n := len(report.Classes); f.options.ClassColumn != "" && report.Calls > 0 && (n == 0 || n > trace.MaxClasses) {
		values := "no values"
		if n > 0 {
			values = "too many different values"
		}
		message := usererr.New("%s names the column %q, which has %s", usererr.This, f.options.ClassColumn, values).
			Remedy("Choose a column with 1 to %d different values.", trace.MaxClasses)
		return invalid.Setting("class_column", f.options.ClassColumn, message)
	}
	if r.earliest < f.origin { // shifting all dates keeps their order
		f.origin = r.earliest
		f.reread = f.mixed // but not their place among times from 0
		report.FirstMs, report.LastMs = 0, float64(r.latest-r.earliest)/1e6
	}
	if f.keepIDs && len(r.ids) < report.Calls { // several runs were joined
		f.keepIDs, f.reread = false, true
	}
	if f.mixed {
		report.Notes = append(report.Notes, "some files have dates and others times from 0: the earliest date is taken as 0")
	}
	if f.repeated == nil {
		f.repeated = map[uint64]trace.Place{}
		for identity := range repeats(r.census.identities) {
			f.repeated[identity], f.reread = trace.Place{}, true
		}
	}
	var notRead []string
	for _, in := range f.inputs {
		if s := r.sums[in]; s != nil && s.rows > 0 {
			f.describeFile(f.files[in], s, report)
			notRead = append(notRead, slices.DeleteFunc(f.files[in].notRead(), func(name string) bool { return slices.Contains(notRead, name) })...)
		}
	}
	readerkit.NoteNotRead(report, notRead)
	f.learn(&r.census)
	if f.namesakes > 0 {
		report.NoteOnRows(f.namesakes, "another file has the id and the counts of "+human.Plural(f.namesakes, "row")+" at another time, and both count (exports that overlap need the same clock and time zone)")
	}
	r.census.describe(report)
	h.Reading = f.reading()
	report.Failed = f.failedNodes()
	f.failedAnswers = r.census.failed
	f.filling.unsized = r.census.unsized
	f.filling.spreading = f.chooseSpreading(r.census.ticks, report)
	f.filling.sharing, err = r.census.chooseSharing(&f.options, report)
	if one := f.files[r.input]; one != nil && one.measuring != nil && one.measuring.fromEnds {
		summarize(report, "arrivals are the logged ends less the latencies")
	}
	if one := f.files[r.input]; one != nil && one.exporter != general {
		f.filling.madeUpSessions = f.filling.madeUpSessions || one.exporter.makesUpSessions
		report.Summary = one.exporter.name + " export; " + report.Summary
	}
	return err
}

// describeFile adds the notes on one file, and finds its row of totals.
func (f *format) describeFile(one *fileLayout, s *sums, report *trace.Report) {
	if one.exporter != general {
		addNote(report, &report.Minor, "read as an export of "+one.exporter.name)
	}
	if one.oneSession {
		const text = "all rows have one session but many traces, so that session is not treated as a conversation "
		report.AddNote(trace.Note{Text: text + readOneSession.Text, Advice: readOneSession})
	}
	one.noteChoices(report)
	documented := f.options.Seconds && one.stated == nil && one.clock.unit == seconds
	one.noteGuesses(report, f.options.TimeUnit != "" || documented)
	if one.id >= 0 && !f.keepIDs {
		addNote(report, &report.Minor, "request_id has duplicates: requests are named after their lines")
	}
	switch top := &s.largest; {
	case top.labelled && s.labelled == 1 && 2*int64(top.input) >= s.input:
		f.totals[top.at], f.reread = true, true
	case s.rows > 3 && 2*int64(top.input) == s.input && 2*int64(top.output) == s.output:
		addNote(report, nil, fmt.Sprintf("%v is the sum of all other rows: delete it if it is a row of totals", top.at))
	}
	one.noteEnds(report)
	one.noteMeasures(report)
	one.noteDoubts(report)
	report.Files[slices.Index(f.inputs, one.header.File)].Partition = one.partition()
}

// partition returns the value of [trace.File].Partition.
func (f *fileLayout) partition() string {
	var folders []string
	for i, value := range f.constants {
		if column := len(f.ownFields) + i; slices.Contains(f.read(), column) {
			folders = append(folders, f.Names[column]+"="+value)
		}
	}
	return strings.Join(folders, "/")
}

// noteGuesses adds a note for each assumption about the file's times. chosen says that the user or
// the publisher stated their unit.
func (f *fileLayout) noteGuesses(r *trace.Report, chosen bool) {
	if f.clock.unit != nil && !chosen && r.LastMs > r.FirstMs {
		spans := fmt.Sprintf("read as %v, which spans %s", f.clock, span(r.LastMs-r.FirstMs))
		switch {
		case f.stated != nil && readerkit.Crowded(r, readerkit.TooFast):
			text := fmt.Sprintf("%s is %s for %d requests %s", f.name(arrival), spans, r.Tasks, correctUnit)
			r.AddNote(trace.Note{Text: text, Advice: correctUnit, OnArrivals: true})
		case f.stated != nil:
		case f.clock.unix || f.clock.unit == seconds && plausibleSeconds(r): // the size of Unix times leaves one unit
			addNote(r, &r.Minor, f.name(arrival)+" has no unit: "+spans)
		default:
			text := fmt.Sprintf("%s has no unit: %s %s", f.name(arrival), spans, stateUnit)
			r.AddNote(trace.Note{Text: text, Advice: stateUnit, OnArrivals: true})
		}
	}
	if f.ambiguous != "" {
		addNote(r, nil, fmt.Sprintf("%s: %s is read as a decimal fraction, not as thousands", f.name(arrival), f.ambiguous))
	}
}

// plausibleSeconds reports whether times that were read as seconds can hardly be anything else: as
// milliseconds they would be 500 requests per second, or 100 with fractions of a millisecond.
func plausibleSeconds(r *trace.Report) bool {
	gapMs, mostMs := (r.LastMs-r.FirstMs)/float64(r.Tasks-r.Untimed-1), 2e3
	if math.Mod(r.LastMs, 1000) != 0 {
		mostMs = 10e3
	}
	return gapMs <= mostMs && !readerkit.Crowded(r, readerkit.TooFast)
}

func (f *format) reading() trace.Reading {
	r := trace.Reading{Prompts: trace.PromptsWhole}
	switch {
	case f.timed == nil:
	case f.timed.clock.date:
		r.Unit, r.Origin = "dates", "earliest row"
	case f.timed.clock.unix:
		r.Unit, r.Origin = f.timed.clock.unit.words[1], "1970"
	default:
		r.Unit, r.Origin = f.timed.clock.unit.words[1], "0"
	}
	return r
}

// The advice in notes.
var (
	keepCounts      = advice.On("trace.rows", "(--rows plain keeps the counts)")
	readOneSession  = advice.On("trace.sharing", "(--sharing sessions reads it as one)")
	correctUnit     = advice.On("trace.time_unit", "(--time-unit states its unit)")
	stateUnit       = advice.On("trace.time_unit", "(--time-unit states it)")
	nameDurations   = advice.On("trace.column.latency", "name their durations with --column latency=FIELD")
	keepTimes       = advice.On("trace.rows", "(--rows logged keeps the times)")
	confirmParts    = advice.On("trace.column.total", "(--column total=none confirms this)")
	confirmSessions = advice.On("trace.sharing", "(--sharing sessions confirms this)")
	useSessions     = advice.On("trace.sharing", "if the server did not cache or report them, use --sharing sessions")
	nameColumns     = advice.On("trace.column", "(--column names the columns to read, such as input=FIELD)")
	startCold       = advice.On("trace.rows", "(--rows logged turns this off)")
	confirmCalls    = advice.On("trace.column.parent", "(--column parent=none confirms them)")
)
