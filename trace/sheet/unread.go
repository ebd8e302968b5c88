package sheet

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// suspicion is an unread column whose name suggests that it would change a result.
type suspicion struct {
	column int
	look   readerkit.Look
}

// answers holds the meaning that a column of each look would have.
var answers = map[readerkit.Look]meaning{
	readerkit.LikeCached: cacheRead, readerkit.LikeReasoning: reasoning,
	readerkit.LikeModel: model, readerkit.LikeSession: session,
}

// isPromising reports whether the reader may have a use for a field, or a doubt about it.
func (c *columns) isPromising(name string) bool {
	key := c.keyOf(name)
	_, rank := meaningOf(key)
	what, measureRank, _ := measureOf(key)
	isOutcome := measureRank >= 0 && what >= instance
	return rank >= 0 || isOutcome || known(key) || c.exporter.knows(key) || c.options.names(name) ||
		readerkit.LookOf(name) != readerkit.LikeNothing
}

// suspect makes validation watch the values of an unread column, if its name gives a reason.
func (c *columns) suspect(column int) {
	look, key := readerkit.LookOf(c.Names[column]), c.Keys[column]
	m, hasMeaning := answers[look]
	sharingChosen := c.options.Sharing != "" && (m == session || m == cacheRead)
	_, rank := meaningOf(key)
	switch {
	case look == readerkit.LikeNothing || c.options.Plain || c.id >= 0: // a per_request.csv has counts of its run
	case look.ChangesWork():
		c.suspicions = append(c.suspicions, suspicion{column, look})
	case look == readerkit.LikeParts && (c.says(cacheRead) || c.options.Sharing != ""):
	case hasMeaning && (c.says(m) || c.isNamed(meaningWords[m]) || sharingChosen):
	case c.origins[column] == inPath && !hasMeaning:
	case matches(c.exporter.misleads, key) || matches(c.exporter.repeats, key):
	case rank >= 0 || known(key) || look == readerkit.LikeTokens && c.isCopy(column): // it is read, or another column is in its place
	default:
		c.suspicions = append(c.suspicions, suspicion{column, look})
	}
}

// isCopy reports whether a nested count has the name of one that is read, as in a logged response.
func (c *columns) isCopy(column int) bool {
	key := leaf(c.Names[column])
	m, rank := meaningOf(key)
	isNested := key != c.Keys[column]
	isTotal := rank >= 0 && m == total
	return isNested && (known(key) && c.origins[column] == inCell || isTotal)
}

// watch looks at the unread cells of a row, during validation.
func (c *columns) watch(cells []string) {
	for _, s := range c.suspicions {
		if !c.borneOut[s.column] && s.look.Fits(cells[s.column]) {
			c.borneOut[s.column] = true
		}
	}
	for _, r := range []role{input, output} {
		if fits := c.fits[r]; len(fits) > 1 && !c.disputed[r] && !slices.Contains(missing, cells[fits[1]]) {
			c.disputed[r] = cells[fits[0]] != cells[fits[1]]
		}
	}
}

// read lists the columns that the reader uses or has weighed.
func (c *columns) read() []int {
	return slices.Concat(slices.Concat(c.fits[:]...), slices.Concat(c.means[:]...), slices.Concat(c.parts[:]...),
		[]int{c.day, c.id, c.class, c.ownID}, c.measuring.read())
}

// notRead lists the columns and fields that were not read. An object of which nothing is read stands for its fields.
func (f *fileLayout) notRead() (names []string) {
	read := slices.DeleteFunc(f.read(), func(i int) bool { // an endpoint only tells what a row without counts is
		return i != f.class && slices.Contains(f.means[endpoint], i)
	})
	// inner returns the unread names in a field, and whether anything in it is read.
	var inner func(one *field) (unread []string, isRead bool)
	inner = func(one *field) (unread []string, isRead bool) {
		isRead = one.column >= 0 && slices.Contains(read, one.column)
		for _, key := range slices.Sorted(maps.Keys(one.members)) {
			more, holdsRead := inner(one.members[key])
			unread = append(unread, more...)
			isRead = isRead || holdsRead
		}
		if !isRead && table.Key(one.name) != "" {
			return []string{one.name}, false
		}
		return unread, isRead
	}
	for _, one := range slices.Concat(f.ownFields, f.fields) {
		if one.depth == 1 {
			unread, _ := inner(one)
			names = append(names, unread...)
		}
	}
	for i, name := range f.Names {
		if f.origins[i] == inPath && !slices.Contains(read, i) {
			names = append(names, name)
		}
	}
	return names
}

// noteDoubts notes the unread columns that look as if they would change a result.
func (f *fileLayout) noteDoubts(report *trace.Report) {
	var doubts, work, flags []string
	proposed := map[readerkit.Look]bool{}
	for _, s := range f.suspicions {
		if !f.borneOut[s.column] {
			continue
		}
		if doubt := fmt.Sprintf("%s looks like %v", f.Names[s.column], s.look); s.look.ChangesWork() {
			work = append(work, doubt)
		} else {
			doubts = append(doubts, doubt)
		}
		if m, ok := answers[s.look]; ok && !proposed[s.look] {
			flags = append(flags, flagFor(meaningWords[m], f.Names[s.column]))
		}
		proposed[s.look] = true
	}
	if work != nil {
		report.AddNote(readerkit.WorkNote(work, proposed[readerkit.LikeSampling]))
	}
	remedy := nameColumns
	if flags != nil {
		remedy = advice.On("trace.column", "(use %s, or none in place of a name)", strings.Join(flags, " "))
	}
	if doubts != nil {
		text := fmt.Sprintf("some columns are not read: %s %s", readerkit.Brief(doubts, ", "), remedy)
		report.AddNote(trace.Note{Text: text, Advice: remedy})
	}
	for _, one := range slices.Concat(f.ownFields, f.fields) {
		if one.broken > 0 && (one.hasWanted || one.brokenCounts) && !f.options.Plain {
			at := trace.Place{File: f.header.File, Line: one.broken}
			addNote(report, nil, fmt.Sprintf("%v: %s is no whole JSON object, so what it says of such rows may be lost", at, human.Printable(one.name)))
		}
	}
}
