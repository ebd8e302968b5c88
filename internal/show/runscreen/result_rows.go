package runscreen

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// resultRows returns the label and text of each line below the tables.
func (v summaryView) resultRows() (rows [][2]string) {
	s := v.Summary
	allServed := s.Measured.Calls > 0 &&
		s.Measured.Lost+s.Measured.Clipped+s.Accounting.Rejected+s.Accounting.Failed == 0
	if !v.brief || !allServed {
		rows = append(rows, [2]string{"requests", accountingLine(&s.Accounting)})
	}
	rows = append(rows, v.rateRows()...)
	rows = append(rows, [2]string{"capacity", describeCapacityBound(s)})

	reuse := "hit rate " + formatPercent(s.FirstReuse) + " % of input tokens"
	if math.IsNaN(s.FirstReuse) {
		reuse = "hit rate unknown"
	}
	if withReadmissions := formatPercent(s.ReuseRatio); withReadmissions != formatPercent(s.FirstReuse) && !v.brief {
		reuse += ", " + withReadmissions + " % with admissions after preemption"
	}
	if numSilent := s.WithoutCachedTokens; numSilent > 0 {
		reuse += fmt.Sprintf("; %s of %s reported hits",
			human.Count(s.Accounting.Completed-numSilent), human.Counted(s.Accounting.Completed, "answer"))
	}
	if s.RecordedReuse != nil {
		reuse += "; " + formatPercent(*s.RecordedReuse) + " % in the recording"
	}
	if s.ReplayedReuse != nil {
		reuse += " and " + formatPercent(*s.ReplayedReuse) + " % here for the calls whose hits were recorded"
	}
	reuse += describeLoggedReuse(s)

	// A brief table omits a hit rate of 0 if the traffic was generated without anything to hit.
	mayHit := s.KnowsPrefixes && (s.Load.Assumed == nil || s.Load.Assumed.Cached > 0)
	if !v.brief || s.FirstReuse > 0 || s.RecordedReuse != nil || optional.Or(s.LoggedReuse, 0) > 0 || mayHit {
		rows = append(rows, [2]string{"prefix cache", reuse})
	}

	if s.Trace != "" && (!v.brief || s.TraceFilled) {
		rows = append(rows, [2]string{"trace", s.Trace})
	}
	rows = append(rows, [2]string{"not read", human.Names(s.NotRead)})
	if tiers := tierLine(s.PerBucket, hasCacheTiers(s), v.brief); tiers != "" {
		if s.Measured.Windowed {
			tiers = "in the whole run, " + tiers
		}
		rows = append(rows, [2]string{"cache tiers", tiers})
	}
	rows = append(rows, [2]string{"shared store", storeLine(s.PerBucket, s.DurationMs, v.brief)})
	if s.Preemptions > 0 {
		rows = append(rows, [2]string{"preemptions", preemptionLine(s)})
	}
	return slices.Concat(rows, fleetRows(s), engineRows(s))
}

// describeLoggedReuse continues the simulated hit rate with that of the log, if it states one.
func describeLoggedReuse(s *metrics.Summary) string {
	const maxShortfall = 0.1
	if s.LoggedReuse == nil {
		return ""
	}

	text := "; " + formatPercent(*s.LoggedReuse) + " % in the whole log"
	if s.TurnsMayOverlap && *s.LoggedReuse-s.FirstReuse > maxShortfall {
		numClients := math.Round(float64(*s.Load.Concurrency) / s.Load.Scale) // before --scale, which users get too
		text += fmt.Sprintf(
			". Under --concurrency, the turns of a session do not wait for each other. To make them wait, replace it by --users %.0f --think none.",
			numClients)
	}
	return text
}

// accountingLine formats the request counts by outcome.
func accountingLine(a *metrics.Accounting) string {
	line := fmt.Sprintf("%s in the trace, %s offered: ", human.Count(a.InTrace), human.Count(a.Offered))
	var outcomes []string
	for _, outcome := range []struct {
		kind string
		n    int64
	}{
		{metrics.Completed.String(), a.Completed}, {metrics.Rejected.String(), a.Rejected}, {metrics.Failed.String(), a.Failed},
		{metrics.Cancelled.String(), a.Cancelled}, {metrics.Unfinished.String(), a.Unfinished},
	} {
		if outcome.n > 0 || outcome.kind == metrics.Completed.String() {
			outcomes = append(outcomes, fmt.Sprintf("%s %s%s",
				human.Count(outcome.n), outcome.kind, formatReasonCodes(a.Reasons[outcome.kind], outcome.n)))
		}
	}
	line += strings.Join(outcomes, ", ")

	switch a.NotReleased {
	case 0:
	case a.Reasons[metrics.NotReleased][metrics.Limit]:
		line += fmt.Sprintf("; %s left out by the limit", human.Count(a.NotReleased))
	default:
		line += fmt.Sprintf("; %s not released%s",
			human.Count(a.NotReleased), formatReasonCodes(a.Reasons[metrics.NotReleased], a.NotReleased))
	}
	return line
}

func formatReasonCodes(reasons map[metrics.Reason]int64, requests int64) string {
	return metrics.FormatReasons(func(code metrics.Reason) string { return code }, reasons, requests)
}

// rateRows returns the table's lines on throughput.
func (v summaryView) rateRows() [][2]string {
	s := v.Summary
	rates := shownRates(s)
	line := fmt.Sprintf("%s requests/s, %s input and %s output tok/s",
		formatNumber(rates.RequestRate), formatNumber(rates.InputRate), formatNumber(rates.OutputRate))
	if !s.Measured.Windowed && !v.brief {
		line += ", over " + formatNumber(rates.Ms/1000) + " s"
	}
	rows := [][2]string{{"throughput", line}}

	if v.brief && s.Load.IsJob() && rates.Ms > 0 && !answersWithJob(s) {
		rows = append(rows, [2]string{"job", "ends after " + human.Duration(rates.Ms)})
	}
	if g := s.Goodput; g != nil && !v.brief && !g.SLA.OnlyObjectives() {
		// Rescale the goodput to the same duration as the throughput above.
		scale := metrics.Ratio(rates.RequestRate, s.RequestRate)
		rows = append(rows, [2]string{
			"goodput",
			fmt.Sprintf("%s requests/s, %s output tok/s",
				formatNumber(g.RequestRate*scale), formatNumber(g.OutputRate*scale)),
		})
	}
	if s.Elapsed != nil && s.Measured.Lost > 0 && !s.Findings.Has("empty_window") {
		rows = append(rows, [2]string{
			"all requests",
			fmt.Sprintf("counting unserved ones as infinitely slow, TTFT is %s; E2E is %s",
				formatPercentiles(&s.Elapsed.TTFT), formatPercentiles(&s.Elapsed.E2E)),
		})
	}
	return rows
}

func formatPercentiles(p *metrics.Percentiles) string {
	return fmt.Sprintf("p50 %s, p90 %s, p99 %s", human.Duration(p[0]), human.Duration(p[2]), human.Duration(p[4]))
}

// describeCapacityBound returns the text of the row "capacity", or "" unless the capacity is a lower bound.
func describeCapacityBound(s *metrics.Summary) string {
	if !s.Capacity.IsLowerBound() || !(s.RequestRate > 0) {
		return ""
	}
	return fmt.Sprintf("at least %s requests/s; only a lower bound, because the delays do not show that all servers were full",
		human.Short(s.RequestRate))
}

// preemptionLine gives the number of preemptions and, if there is only one pool, the capacity of its KV cache.
func preemptionLine(s *metrics.Summary) string {
	line := human.Count(float64(s.Preemptions))
	if len(s.Deployments) != 1 || s.Deployments[0].CacheTokens == 0 || s.Accounting.Completed == 0 {
		return line
	}

	d := &s.Deployments[0]
	size := human.Counted(d.CacheTokens, "token")
	if d.DataParallel > 1 {
		size += " per DP rank"
	} else if d.Instances > 1 {
		size += " per instance"
	}

	if d.Holds == nil { // otherwise the row on memory counts the requests
		meanTokens := metrics.Ratio(float64(s.InputTokens+s.OutputTokens), float64(s.Accounting.Completed))
		size += ", or about " + human.Counted(int64(math.Round(float64(d.CacheTokens)/meanTokens)), "request")
	}
	return line + " (KV cache size: " + size + ")"
}

func saturationLine(s *metrics.Saturation) string {
	switch {
	case s.State == nil:
		return "unknown: " + s.Reason
	case *s.State:
		return fmt.Sprintf("yes, more load was offered than could be served: %s, %s %% of the later load piled up",
			s.Reason, formatPercent(s.Growth))
	}
	return "no: " + s.Reason
}
