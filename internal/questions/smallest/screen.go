package smallest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/internal/tunable"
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
	wrap := func(text string) []string { return human.Wrap(textfile.Printable(text), width) }
	table, footnote := tableOf(r)
	flags := "--input 1000 --output 200 --rate 2 --slo 'ttft<=2s,tpot<=50ms'"
	if len(r.Smallest) > 1 {
		flags = "--gpu NAME " + flags
	}
	lines := slices.Concat(wrap(shortfall(r)), wrap(r.Size.Text+"."), []string{""}, table.Lines(width), wrap(footnote), []string{""},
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

// shortfall says of which GPU types the user has too few, or that the model starts on none. Otherwise it is "".
func shortfall(r *study.Recommendation) string {
	owned := r.Search.MaxGPUs
	var short []string
	for _, row := range r.Smallest {
		if owned > 0 && row.GPUs > owned {
			short = append(short, row.GPU)
		}
	}
	lead := fmt.Sprint(r.Size.Model, " does not fit on ", owned, " × ")
	switch {
	case short != nil && len(r.Smallest) == 1:
		return fmt.Sprint(lead, short[0], ". It fits on ", r.Smallest[0].GPUs, ".")
	case short != nil && !Fits(r):
		return lead + "any of these GPUs."
	case short != nil:
		return lead + strings.Join(short, " or ") + "."
	case !Fits(r):
		return r.Size.Model + " does not start on these GPUs."
	}
	return ""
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
