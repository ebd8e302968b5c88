package sheet

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Two exports of one log may cover the same period. Rows without an id are then known only by their
// time, counts and names. Such rows also agree by chance, as those of two servers under one benchmark do,
// so they count once only if most rows of the period that both files cover agree.

// export holds the rows of one file that have a time.
type export struct {
	file            *trace.Input
	rows            []exportedRow
	firstMs, lastMs float64
	stepMs          float64 // the resolution of its clock, one of clockSteps
	hasIDs          bool
}

// clockSteps lists the resolutions to which exports round their times, in milliseconds.
var clockSteps = []float64{60_000, 1000, 1, 0.001}

type exportedRow struct {
	content, request uint64 // hashes; the second is [row].request
	timeMs           float64
	line             int32
	of               *export
}

func (r exportedRow) place() trace.Place { return trace.Place{File: r.of.file, Line: r.line} }

// exports holds those of the files of a trace, during validation.
type exports map[*trace.Input]*export

func (e exports) add(w *row) {
	if math.IsNaN(w.timeMs) {
		return
	}
	one := e[w.at.File]
	if one == nil {
		one = &export{file: w.at.File, firstMs: w.timeMs, lastMs: w.timeMs, stepMs: clockSteps[0]}
		e[w.at.File] = one
	}
	hash := token.Key(uint64(w.input)<<32 | uint64(w.output))
	for _, name := range []string{w.session, w.model, w.class, w.result.instance} {
		hash = token.Chain(hash, token.Identity(name))
	}
	one.rows = append(one.rows, exportedRow{uint64(hash), w.request, w.timeMs, w.at.Line, one})
	for _, stepMs := range clockSteps[1:] {
		if one.stepMs > stepMs && math.Abs(math.Remainder(w.timeMs-one.firstMs, one.stepMs)) > 0.0005 {
			one.stepMs = stepMs
		}
	}
	one.firstMs = min(one.firstMs, w.timeMs)
	one.lastMs = max(one.lastMs, w.timeMs)
	one.hasIDs = one.hasIDs || w.request != 0
}

// findCopies finds the rows that another file has too. The file with the finer clock keeps them, or else the earlier.
func (f *format) findCopies(all exports) {
	f.copies = map[trace.Place]bool{}
	var files []*export
	for _, in := range f.inputs {
		if one := all[in]; one != nil {
			files = append(files, one)
			slices.SortFunc(one.rows, func(a, b exportedRow) int { return cmp.Compare(a.timeMs, b.timeMs) })
		}
	}
	slices.SortStableFunc(files, func(a, b *export) int { return cmp.Compare(a.stepMs, b.stepMs) })
	f.findCopiesByID(files)
	for i, later := range files {
		for _, earlier := range files[:i] {
			lines := later.common(earlier)
			// Under another NAME=VALUE the same text means other rows, and a file that is named twice is meant twice.
			if lines == nil || later.file.Path() == earlier.file.Path() ||
				fmt.Sprint(f.files[later.file].constants) != fmt.Sprint(f.files[earlier.file].constants) {
				continue
			}
			for _, line := range lines {
				f.copies[trace.Place{File: later.file, Line: line}] = true
			}
		}
	}
}

// findCopiesByID finds the rows that have the id and the counts of a row in another file. They are copies if
// rounding explains the difference of their times, and are otherwise counted as namesakes.
func (f *format) findCopiesByID(files []*export) {
	var rows []exportedRow
	for _, one := range files {
		rows = append(rows, slices.DeleteFunc(slices.Clone(one.rows), func(r exportedRow) bool { return r.request == 0 })...)
	}
	slices.SortStableFunc(rows, func(a, b exportedRow) int {
		return cmp.Or(cmp.Compare(a.request, b.request), cmp.Compare(a.timeMs, b.timeMs))
	})
	f.namesakes = 0
	var kept exportedRow
	for _, r := range rows {
		switch {
		case r.request != kept.request, r.of == kept.of:
			kept = r
		case r.timeMs-kept.timeMs > max(r.of.stepMs, kept.of.stepMs):
			f.namesakes++
			kept = r
		case r.of.stepMs < kept.of.stepMs:
			f.copies[kept.place()] = true
			kept = r
		default:
			f.copies[r.place()] = true
		}
	}
}

// common returns the lines of the rows that another export, whose clock is at least as fine, has too.
// It returns nil if they may agree by chance.
func (e *export) common(other *export) (lines []int32) {
	slackMs := 0.0
	if e.stepMs > other.stepMs {
		slackMs = e.stepMs
	}
	fromMs, toMs := max(e.firstMs, other.firstMs), min(e.lastMs, other.lastMs)
	if fromMs > toMs+slackMs {
		return nil
	}
	own, others := e.between(fromMs-slackMs, toMs+slackMs, other), other.between(fromMs-slackMs, toMs+slackMs, e)
	possible := min(len(e.between(fromMs, toMs, other)), len(other.between(fromMs, toMs, e)))
	contents := map[uint64]bool{}
	for len(own) > 0 && len(others) > 0 {
		order := cmp.Compare(own[0].content, others[0].content)
		if order == 0 && math.Abs(own[0].timeMs-others[0].timeMs) > slackMs {
			order = cmp.Compare(own[0].timeMs, others[0].timeMs)
		}
		if order == 0 {
			lines = append(lines, own[0].line)
			contents[own[0].content] = true
		}
		if order <= 0 {
			own = own[1:]
		}
		if order >= 0 {
			others = others[1:]
		}
	}
	const telltaleRows = 3 // fewer may agree by chance, unless their times are exact
	isExact := math.Mod(fromMs, 1000) != 0 || math.Mod(toMs, 1000) != 0
	isTelling := len(lines) >= telltaleRows || isExact
	if slackMs > 1 { // rounded times prove little, so the counts must vary
		isTelling = len(contents) >= max(telltaleRows, len(lines)/10)
	}
	if 10*len(lines) < 9*possible || !isTelling {
		return nil
	}
	return lines
}

// between returns the rows of a period that no id tells from those of another export, sorted by content and time.
func (e *export) between(fromMs, toMs float64, other *export) []exportedRow {
	at := func(ms float64) int {
		i, _ := slices.BinarySearchFunc(e.rows, ms, func(r exportedRow, ms float64) int { return cmp.Compare(r.timeMs, ms) })
		return i
	}
	rows := slices.Clone(e.rows[at(fromMs):max(at(fromMs), at(math.Nextafter(toMs, math.Inf(1))))])
	rows = slices.DeleteFunc(rows, func(r exportedRow) bool { return r.request != 0 && other.hasIDs })
	slices.SortFunc(rows, func(a, b exportedRow) int {
		return cmp.Or(cmp.Compare(a.content, b.content), cmp.Compare(a.timeMs, b.timeMs), cmp.Compare(a.line, b.line))
	})
	return rows
}
