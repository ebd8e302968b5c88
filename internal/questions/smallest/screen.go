package smallest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/metrics"
)

// Fits reports whether the model starts on some GPU type, and on no more GPUs than the user has.
func Fits(r *study.Recommendation) bool {
	owned := r.Search.MaxGPUs
	return slices.ContainsFunc(r.Smallest, func(row study.Smallest) bool { return row.GPUs > 0 && (owned == 0 || row.GPUs <= owned) })
}

// mostLines is the length beyond which the answer does without blank lines.
const mostLines = 15

// Lines renders an answer of [Find] within a width. It leaves out the findings.
func Lines(r *study.Recommendation, width int) []string {
	wrap := func(text string) []string { return human.Wrap(human.Printable(text), width) }
	table, footnote := tableOf(r)
	flags := "--input 1000 --output 200 --rate 2 --slo 'ttft<=2s,tpot<=50ms'"
	if len(r.Smallest) > 1 {
		flags = "--gpu NAME " + flags
	}
	lines := slices.Concat(wrap(fitInWords(r)), wrap(r.Size.Text+"."), []string{""}, table.Lines(width), wrap(footnote), []string{""},
		wrap(caveat(r)), wrap("To size a fleet for your load, add its traffic and an SLO:"), []string{"  " + flags})
	for len(lines) > mostLines && slices.Contains(lines, "") {
		blank := slices.Index(lines, "")
		lines = slices.Delete(lines, blank, blank+1)
	}
	return lines
}

// caveat says how far the figures can be trusted.
func caveat(r *study.Recommendation) string {
	var tight []string
	for _, row := range r.Smallest {
		if row.Tight {
			tight = append(tight, row.GPU)
		}
	}
	text := "These are estimates for the smallest server that starts"
	if tight != nil {
		text = "These are estimates, and memory is tight on " + strings.Join(tight, ", ")
	}
	if r.Findings.Of(metrics.Note) != nil {
		text += " (--json has notes)"
	}
	return text + "."
}

// fitInWords says whether the model fits on the GPUs that the user has named, or is "" if the user named none.
func fitInWords(r *study.Recommendation) string {
	owned := r.Search.MaxGPUs
	var names, short, enough []string
	for _, row := range r.Smallest {
		names = append(names, row.GPU)
		if owned > 0 && row.GPUs > owned {
			short = append(short, row.GPU)
		} else if row.GPUs > 0 {
			enough = append(enough, fmt.Sprint(row.GPUs, " × ", row.GPU))
		}
	}
	first := r.Smallest[0]
	exceedsOne := owned == 0 && first.GPUs > 1 && r.Size.Weights > first.Memory
	lead := fmt.Sprint(r.Size.Model, " does not fit on ", max(owned, 1), " × ")
	switch {
	case len(names) == 1 && (short != nil || exceedsOne):
		return fmt.Sprint(lead, first.GPU, ". It fits on ", first.GPUs, ".")
	case short != nil && !Fits(r):
		return lead + "any of these GPUs."
	case short != nil:
		return lead + strings.Join(short, " or ") + "."
	case !Fits(r):
		return r.Size.Model + " does not start on these GPUs."
	case slices.Equal(names, CommonGPUs):
		return ""
	}
	return r.Size.Model + " fits on " + strings.Join(enough, " or ") + "."
}

func tableOf(r *study.Recommendation) (t *screen.Table, footnote string) {
	var lowered []int
	count := func(in study.Instance) string {
		sequences := in.Settings[tunable.Sequences]
		if sequences == 0 {
			return countOrDash(float64(in.GPUs))
		}
		lowered = append(lowered, sequences)
		return fmt.Sprint("*", in.GPUs)
	}
	formats := slices.Sorted(maps.Keys(r.Size.Quantized))
	heads := []string{"GPU", "memory", "GPUs needed", "<layout", "longest context", "tokens/s per user"}
	for _, format := range formats {
		heads = append(heads, "GPUs ("+strings.ToUpper(format)+")")
	}
	t = screen.NewTable(heads...)
	for _, row := range r.Smallest {
		cells := []any{row.GPU, human.GB(row.Memory), count(row.Instance), row.Layout, countOrDash(float64(row.LongestContext)), countOrDash(row.TokensPerS)}
		for _, format := range formats {
			cells = append(cells, count(row.Quantized[format]))
		}
		t.Add(cells...)
	}
	if lowered != nil {
		footnote = fmt.Sprintf("* only with a smaller batch than the default, such as %s=%d", tunable.Sequences, slices.Min(lowered))
	}
	return t, footnote
}

func countOrDash(n float64) string {
	if n == 0 {
		return "–"
	}
	return human.Count(n)
}
