package sheet

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
)

// overlap is what a row's total says of the parts that should add up to it. Not every client keeps
// them apart: LiteLLM's callback for Langfuse leaves the tokens that were written to a cache in the
// input, and its earlier versions also those that were read.
type overlap uint8

const (
	noOverlap    overlap = iota
	countedTwice         // the input or the output holds some of the other parts
	totalTooLow          // they cannot hold the excess, so it is the total that lacks some parts
)

// dropOverlap takes out of a row's prompt and output what its total shows to be counted twice.
func (r *reader) dropOverlap(f *fileLayout, w *row) {
	if f.parts[input] == nil || !f.says(total) {
		return
	}
	number := func(column int) int64 {
		n, _ := f.Whole(r.cells[column], column)
		return max(n, 0)
	}
	stated := number(f.means[total][0])
	excess := int64(w.input) + int64(w.output) - stated
	if stated == 0 || excess <= 0 {
		return
	}
	in, out := number(f.at(input)), number(f.at(output))
	inDetails, outDetails := int64(w.input)-in, int64(w.output)-out
	var fromOutput int64
	if outDetails <= out && (excess == outDetails || excess == inDetails+outDetails) {
		fromOutput = outDetails
	}
	fromInput := excess - fromOutput
	if fromInput > min(in, inDetails) || r.format.lowTotals[w.model] {
		w.overlap = totalTooLow
		return
	}
	w.overlap = countedTwice
	w.input -= int32(fromInput)
	w.output -= int32(fromOutput)
}

// overlaps counts the rows whose parts exceed their total.
type overlaps struct {
	countedTwice, totalTooLow map[string]int // by model
}

func (o *overlaps) add(w *row) {
	switch w.overlap {
	case countedTwice:
		o.countedTwice[w.model]++
	case totalTooLow:
		o.totalTooLow[w.model]++
	}
}

// distrustTotals asks for another pass if a model's rows were corrected by totals that others disprove.
func (f *format) distrustTotals(o *overlaps) {
	for name := range o.totalTooLow {
		if o.countedTwice[name] > 0 {
			f.lowTotals[name] = true
			f.repeated = nil // identities hold the counts
			f.reread = true
		}
	}
}

func (o *overlaps) describe(report *trace.Report) {
	rows := func(byModel map[string]int) string {
		sum := 0
		for _, n := range byModel {
			sum += n
		}
		return human.Plural(sum, "row")
	}
	if len(o.countedTwice) > 0 {
		addNote(report, &report.Minor, fmt.Sprintf("the total of %s shows that the input or the output already holds cached or reasoning tokens: they count once", rows(o.countedTwice)))
	}
	if len(o.totalTooLow) > 0 {
		text := fmt.Sprintf("the parts of the usage add up to more than the total in %s: the parts are read ", rows(o.totalTooLow))
		report.AddNote(trace.Note{Text: text + confirmParts.Text, Advice: confirmParts})
	}
}
