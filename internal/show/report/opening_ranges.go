package report

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// describeLatencyRanges says how far the latencies of many systems lie apart. The result of a benchmark may lack the
// tails of TTFT and TPOT. The figures of the table then take their place.
func (rep *Report) describeLatencyRanges() string {
	completes := func(r *run) bool { return r.Figure(summarykey.AccountingCompleted) > 0 }
	if !rep.anyRun(completes) {
		return "No request completed"
	}

	lacksTails := func(s system) bool {
		return slices.ContainsFunc(s.runs, completes) && latencyRanges([]system{s}, rep.tailPercentile()) == nil
	}
	ranges := latencyRanges(rep.systems, rep.tailPercentile())
	if slices.ContainsFunc(rep.systems, lacksTails) {
		ranges = primaryRanges(rep.comparisons)
	}
	for _, statistic := range []string{"median", "mean"} {
		if ranges == nil {
			ranges = latencyRanges(rep.systems, statistic)
		}
	}

	if ranges == nil {
		return "The runs state no " + rep.tailPercentile() + " of TTFT or TPOT"
	}
	return "Depending on " + cmp.Or(page.ListOf(rep.differingTopics()), "the run") + ", " + page.ListOf(ranges)
}

// latencyRanges returns a clause on the range of a statistic of TTFT, and one for TPOT, where some system has it.
func latencyRanges(systems []system, statistic string) (clauses []string) {
	for _, l := range []*compare.Latency{compare.TTFT, compare.TPOT} {
		var values []float64
		for _, s := range systems {
			if ms := meanMetric(s.runs, latencyMetric(l, statistic).path); !math.IsNaN(ms) {
				values = append(values, ms)
			}
		}
		if values != nil {
			span := formatRange(human.Duration(slices.Min(values)), human.Duration(slices.Max(values)))
			clauses = append(clauses, statistic+" "+strings.ToUpper(l.Key)+" is "+span)
		}
	}
	return clauses
}

// primaryRanges returns a clause on the range of each figure that is primary in some comparison.
func primaryRanges(results []*compare.Result) (clauses []string) {
	var primaries []compare.Figure
	valuesByKey := map[string][]compare.Number{}
	for _, c := range results {
		for _, f := range c.Figures {
			if !f.Primary || f.Verdict == compare.NotMeasured {
				continue
			}
			if valuesByKey[f.Key] == nil {
				primaries = append(primaries, f)
			}
			valuesByKey[f.Key] = append(valuesByKey[f.Key], f.Base, f.New)
		}
	}

	for _, f := range primaries {
		values := valuesByKey[f.Key]
		span := formatRange(formatValue(&f, slices.Min(values)), formatValue(&f, slices.Max(values)))
		clauses = append(clauses, subjectOf(&f)+" "+span)
	}
	return clauses
}

// verdictsByLoad returns the answers at the loads where a figure decides, if three or more sides were compared load by
// load. A range over all loads says nothing about those. Many such answers are only counted.
func verdictsByLoad(results []*compare.Result) (sentences []string) {
	decided := lists.Filter(results, func(c *compare.Result) bool {
		better, worse := decidingFigures(c)
		return c.Load != "" && !isVoid(c) && len(better)+len(worse) > 0
	})
	if len(decided) > maxShownInFull {
		return []string{"There is a verdict at " + human.Count(float64(len(decided))) + " of " + human.Counted(len(results), "load") + "."}
	}

	for _, c := range decided {
		sentences = append(sentences, changeAnswer(c, namesOf(c)).Headline+".")
	}
	return sentences
}

// describeMeanLatencies gives the latencies of one system that ran several times.
func (rep *Report) describeMeanLatencies() string {
	var parts []string
	for _, l := range []*compare.Latency{compare.TTFT, compare.TPOT} {
		if ms := meanMetric(rep.runs, latencyMetric(l, rep.tailPercentile()).path); !math.IsNaN(ms) {
			parts = append(parts, rep.tailPercentile()+" "+strings.ToUpper(l.Key)+" is "+human.Duration(ms))
		}
	}
	if parts == nil {
		return rep.describeLatencyRanges()
	}
	return "As a mean of " + human.Counted(len(rep.runs), "run") + ", " + page.ListOf(parts)
}

func formatRange(low, high string) string {
	if low == high {
		return low
	}
	return low + " to " + high
}
