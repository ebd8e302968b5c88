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

// export holds the rows of one file that have a time and no id.
type export struct {
	rows            []exportedRow
	firstMs, lastMs float64
}

type exportedRow struct {
	content uint64 // a hash
	timeMs  float64
	line    int32
}

// exports holds those of the files of a trace, during validation.
type exports map[*trace.Input]*export

func (e exports) add(w *row) {
	if w.identity != 0 || math.IsNaN(w.timeMs) {
		return
	}
	one := e[w.at.File]
	if one == nil {
		one = &export{firstMs: w.timeMs, lastMs: w.timeMs}
		e[w.at.File] = one
	}
	hash := token.Chain(token.Key(math.Float64bits(w.timeMs)), uint64(w.input)<<32|uint64(w.output))
	for _, name := range []string{w.session, w.model, w.class, w.served.instance} {
		hash = token.Chain(hash, token.Identity(name))
	}
	one.rows = append(one.rows, exportedRow{uint64(hash), w.timeMs, w.at.Line})
	one.firstMs = min(one.firstMs, w.timeMs)
	one.lastMs = max(one.lastMs, w.timeMs)
}

// copiedRows returns the rows that an earlier file has too.
func (f *format) copiedRows(all exports) map[trace.Place]bool {
	copies := map[trace.Place]bool{}
	var inputs []*trace.Input
	for _, in := range f.inputs {
		if all[in] != nil {
			inputs = append(inputs, in)
			slices.SortFunc(all[in].rows, func(a, b exportedRow) int { return cmp.Or(compareRows(a, b), cmp.Compare(a.line, b.line)) })
		}
	}
	for i, later := range inputs {
		for _, earlier := range inputs[:i] {
			lines := all[later].common(all[earlier])
			// Under another NAME=VALUE the same text means other rows, and a file that is named twice is meant twice.
			if lines == nil || later.Path() == earlier.Path() || fmt.Sprint(f.files[later].constants) != fmt.Sprint(f.files[earlier].constants) {
				continue
			}
			for _, line := range lines {
				copies[trace.Place{File: later, Line: line}] = true
			}
		}
	}
	return copies
}

func compareRows(a, b exportedRow) int {
	return cmp.Or(cmp.Compare(a.timeMs, b.timeMs), cmp.Compare(a.content, b.content))
}

// common returns the lines of the rows that another export has too, or nil if they may agree by chance.
func (e *export) common(other *export) (lines []int32) {
	fromMs, toMs := max(e.firstMs, other.firstMs), min(e.lastMs, other.lastMs)
	if fromMs > toMs {
		return nil
	}
	own, others := e.between(fromMs, toMs), other.between(fromMs, toMs)
	possible := min(len(own), len(others))
	for len(own) > 0 && len(others) > 0 {
		order := compareRows(own[0], others[0])
		if order == 0 {
			lines = append(lines, own[0].line)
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
	if 10*len(lines) < 9*possible || len(lines) < telltaleRows && !isExact {
		return nil
	}
	return lines
}

// between returns the sorted rows of a period.
func (e *export) between(fromMs, toMs float64) []exportedRow {
	at := func(ms float64) int {
		i, _ := slices.BinarySearchFunc(e.rows, ms, func(r exportedRow, ms float64) int { return cmp.Compare(r.timeMs, ms) })
		return i
	}
	return e.rows[at(fromMs):at(math.Nextafter(toMs, math.Inf(1)))]
}
