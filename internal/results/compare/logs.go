package compare

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// describeLogs adds the differences in traffic and servers to c.Changed if both sides are logs, which record no
// settings. It also replaces the reason for no verdict, because the advice to replay both sides does not apply to logs.
func (c *comparison) describeLogs() {
	if !c.Base.Log || !c.New.Log {
		return
	}
	c.Changed = append(c.Changed, c.differences((*comparedRun).trafficFacts)...)
	switch {
	case slices.ContainsFunc(c.runsBySide[:], mixesLoads):
		c.NoVerdict = "The logs of one side had very different loads, so they are no repeats of one measurement. Compare one load at a time."
		c.overlap.whyNoGatePasses = c.NoVerdict
	case c.Method == Single && c.overlap.sameRequests:
		c.NoVerdict = "One log per side cannot rule out chance. Measure each side five times."
	case c.Method == Single:
		c.NoVerdict = "One log per side cannot tell a change of the system from one of the traffic. For a verdict, measure each side five times."
	}
}

// mixesLoads reports whether logs without a stated load differ in request rate by more than one service varies from day
// to day, as the steps of a concurrency sweep do. The limit is tighter for summaries, which come from benchmarks whose
// repeats vary much less.
func mixesLoads(logs []*comparedRun) bool {
	if logs[0].logReportsLoad() {
		return false
	}

	maxRatio := 4.0
	if logs[0].IsSummary() {
		maxRatio = 1.25
	}

	minRate := math.Inf(1)
	maxRate := 0.0
	for _, r := range logs {
		rate := r.Figure(summarykey.RequestThroughput)
		minRate = min(minRate, rate)
		maxRate = max(maxRate, rate)
	}
	return maxRate > maxRatio*minRate
}

// trafficFacts returns what a log shows of its requests and its servers.
func (r *comparedRun) trafficFacts() (facts []runFact) {
	add := func(name string, v float64, format func(float64) string) {
		if !math.IsNaN(v) {
			facts = append(facts, runFact{name, format(v)})
		}
	}

	add("completed requests/s", r.Figure(summarykey.RequestThroughput), human.Number)
	prompts := stats.Sorted(r.Requests.Numbers("input_tokens"))
	add("median prompt tokens", stats.Quantile(prompts, 0.5), human.Count)
	add("p99 prompt tokens", stats.Quantile(prompts, 0.99), human.Count)
	add("mean output tokens",
		r.Figure(summarykey.TotalOutputTokens)/r.Figure(summarykey.AccountingCompleted), human.Count)
	add("cached share", r.Figure(summarykey.CacheHitRatio), human.Percent)

	servers := "one, or not named"
	if n := r.Figure(summarykey.NumInstances); n > 1 {
		servers = strconv.Itoa(int(n))
	}

	classes := []string{}
	for _, class := range r.Summary.Get(summarykey.PerClass).Array() {
		percent := 100 * class.Get("requests").Float() / r.Figure(summarykey.AccountingOffered)
		classes = append(classes, metrics.ClassName(class.Get("name").Str)+" "+human.Count(percent)+" %")
	}
	if len(classes) == 0 {
		classes = append(classes, "none")
	}
	return append(facts, runFact{"servers", servers}, runFact{"classes", strings.Join(classes, ", ")})
}

// FormatShare formats a fraction in a comparison as a percentage.
func FormatShare(v float64) string {
	if v >= 0.1 { // round as the attainment at the top of a report is rounded
		v = human.AttainmentPercent(v) / 100
	}
	return human.Percent(v)
}
