package studypage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// trialFigure is a column of results.csv as a sentence quotes it.
type trialFigure struct {
	key, name string
	format    func(float64) string // with the unit
	limitMs   float64              // 0 unless the SLO limits the figure
}

var (
	meanTTFTFigure   = trialFigure{key: summarykey.MeanTTFTMs, name: "mean TTFT", format: human.Duration}
	jobEndFigure     = trialFigure{key: summarykey.DurationMs, name: "job time", format: human.Duration}
	jobCostFigure    = trialFigure{key: summarykey.USD, name: "job cost", format: page.Dollars}
	throughputFigure = trialFigure{
		key:    summarykey.OutputThroughput,
		name:   "output throughput",
		format: func(v float64) string { return human.Count(v) + " tok/s" },
	}
)

func (f trialFigure) isKnownIn(r study.Record) bool { return !math.IsNaN(r.Number(f.key)) }

func (f trialFigure) valueIn(r study.Record) string { return f.format(r.Number(f.key)) }

// quote returns the name and the value, such as "p99 TTFT 203 ms", or "" if the trial lacks the figure.
func (f trialFigure) quote(r study.Record) string {
	if !f.isKnownIn(r) {
		return ""
	}
	return f.name + " " + f.valueIn(r)
}

// subject returns the name for the start of a sentence. A percentile keeps its small letter.
func (f trialFigure) subject() string {
	if len(f.name) > 1 && f.name[0] == 'p' && f.name[1] <= '9' {
		return f.name
	}
	return human.Capitalize(f.name)
}

// latencyFigure returns "ttft", "tpot" or "e2e_latency" at the percentile of a target.
func latencyFigure(target *study.Target, latency string) trialFigure {
	name := target.Percentile() + " " + strings.ToUpper(strings.TrimSuffix(latency, "_latency"))
	return trialFigure{key: target.FigureOf(latency), name: name, format: human.Duration}
}

// limitedFigures returns the latencies of a trial that its SLO limits. A plain limit counts at the target's percentile,
// unless classes or trials have limits of their own.
func limitedFigures(s *study.Sweep, r study.Record) (figures []trialFigure) {
	for _, o := range distinctObjectives(r.Objectives().Sorted()) {
		figures = append(figures, trialFigure{key: o.Label(), name: o.Label(), format: human.Duration, limitMs: o.LimitMs})
	}

	if sla := s.Target.SLA; sla != nil && sla.OwnTargets() == nil && !variesSLO(s) {
		for i, limitMs := range []*float64{sla.TTFTMs, sla.ITLMs, sla.E2EMs} {
			figure := latencyFigure(&s.Target, []string{"ttft", "tpot", "e2e_latency"}[i])
			isListed := slices.ContainsFunc(figures, func(f trialFigure) bool { return f.name == figure.name })
			if limitMs != nil && !isListed {
				figure.limitMs = *limitMs
				figures = append(figures, figure)
			}
		}
	}
	return lists.Filter(figures, func(f trialFigure) bool { return f.isKnownIn(r) })
}

// shareOfLimit is above 1 if a trial exceeds the figure's limit. It is 0 without a limit.
func (f trialFigure) shareOfLimit(r study.Record) float64 {
	if f.limitMs == 0 {
		return 0
	}
	return optional.IfNaN(r.Number(f.key)/f.limitMs, 0)
}

// tightestFigure returns the latency of a trial that is highest against its limit, or else its attainment.
func tightestFigure(s *study.Sweep, r study.Record) trialFigure {
	figures := limitedFigures(s, r)
	if len(figures) == 0 {
		return attainmentFigure(s, r)
	}
	return slices.MaxFunc(figures, func(a, b trialFigure) int { return cmp.Compare(a.shareOfLimit(r), b.shareOfLimit(r)) })
}

// attainmentFigure returns the attainment that decides a trial.
func attainmentFigure(s *study.Sweep, r study.Record) trialFigure {
	column := attainmentColumn(&s.Target, []study.Record{r})
	figure := trialFigure{key: column.key, name: "attainment", format: human.Attainment}
	if column.key == study.LowestColumn {
		figure.name += " in the " + column.name
	}
	return figure
}

// quoteResult returns a suffix with the figures of a trial that its target is about, or "".
func quoteResult(s *study.Sweep, r study.Record) string {
	if !hasSLO(s) {
		throughput := ""
		if throughputFigure.isKnownIn(r) {
			throughput = human.Count(r.Number(throughputFigure.key)) + " output tok/s"
		}
		return inParentheses(throughput, latencyFigure(&s.Target, "ttft").quote(r))
	}

	const maxFigures = 3
	figures := limitedFigures(s, r)
	if len(figures) == 0 || len(figures) > maxFigures {
		figures = []trialFigure{tightestFigure(s, r)}
	}

	var quotes []string
	for _, figure := range figures {
		quotes = append(quotes, figure.quote(r))
	}
	return inParentheses(quotes...)
}

// describeMiss returns a clause that says by which figure a trial misses its target, or "" if none shows that.
func describeMiss(s *study.Sweep, r study.Record) string {
	tightest, attainment := tightestFigure(s, r), attainmentFigure(s, r)
	objectives := r.Objectives()

	switch {
	case objectives.Missed():
		return objectives.Tightest().String()
	case lostRequests(r) > 0 && (!hasSLO(s) || tightest.shareOfLimit(r) <= 1):
		return fmt.Sprintf("only %s of %s completed",
			human.Count(r.Number(completedColumn)), page.Requests(r.Number(summarykey.NumRequests)))
	case missesOnlyByOverload(r, &s.Target), !hasSLO(s) && r[strainedColumn] != "":
		return "the fleet is overloaded" + inParentheses(latencyFigure(&s.Target, "ttft").quote(r))
	case tightest.shareOfLimit(r) > 1 && tightest.valueIn(r) != human.Duration(tightest.limitMs):
		return fmt.Sprintf("%s is %s (limit %s)", tightest.name, tightest.valueIn(r), human.Bound(tightest.limitMs))
	case attainment.isKnownIn(r) && !s.Target.Reaches(r.Number(attainment.key)):
		return fmt.Sprintf("%s is %s (%.6g %% required)", attainment.name, attainment.valueIn(r), 100*s.Target.Attain)
	}
	return ""
}

// describeFailure marks a trial of a sweep without an SLO. It is "" if the trial has served its load.
func describeFailure(s *study.Sweep, r study.Record) string {
	switch {
	case r["reason"] == study.WouldNotStart:
		return study.WouldNotStart
	case meetsSLO(r):
		return ""
	case r["meets"] == "":
		return "load not reached"
	case failsByLosses(r):
		return human.Counted(int(lostRequests(r)), "request") + " not completed"
	case !hasVerdicts(s): // the queue of clients is their own doing
		return ""
	case r[strainedColumn] != "":
		return "overloaded"
	}
	return "not served in full"
}

// failsByLosses reports whether a trial fails, and has not completed all its requests.
func failsByLosses(r study.Record) bool { return r["meets"] == "false" && lostRequests(r) > 0 }

// lostRequests is 0 if only the planned end of the run has cut requests off, and NaN if the trial has no counts.
func lostRequests(r study.Record) float64 {
	if r[noLossColumn] != "" {
		return 0
	}
	return r.Number(summarykey.NumRequests) - r.Number(completedColumn)
}
