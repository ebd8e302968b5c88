package compare

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// Units of work.
const (
	PerRequest = "request"
	PerTask    = "task"
)

// workOverlap is what both sides have in common. Figures, verdicts, findings and gates all read it.
type workOverlap struct {
	sameRequests bool // both were offered the same requests
	onlyTasks    bool // both ran tasks, but with different calls, as two versions of an agent do

	fewerCalls, fewerTasks string // clauses that say how much less the new side was given, or ""
	whyNoGatePasses        string // "" if gates may pass
}

// findOverlap decides what the sides share. The first row that matches applies:
//
//	the same on both sides    unit             a gate also fails if the new side
//	the offered requests      the trace's own  was given fewer
//	only that both are tasks  task             has fewer tasks or calls, or exceeds an E2E limit in model time
//	nothing                   request          was given fewer
//
// The numbers of calls and tasks are not compared if a run covers a fixed period,
// as a timed run or a service's log does.
func (c *comparison) findOverlap() {
	overlap := &c.overlap
	severalCalls := slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return r.HasTasks() })
	recorded := slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return r.traceInfo().Recording })
	overlap.sameRequests = !slices.ContainsFunc(c.allRuns, c.lacksCounterpart)
	c.SameRequests = overlap.sameRequests
	overlap.onlyTasks = !overlap.sameRequests && (severalCalls || recorded)
	c.Unit = PerRequest
	if severalCalls || overlap.onlyTasks {
		c.Unit = PerTask
	}

	otherChoices := c.meanBySide(func(r *comparedRun) float64 { return float64(r.traceInfo().OtherChoices) })
	switch base, new := c.runsBySide[0][0], c.runsBySide[1][0]; {
	case !base.IsLog() &&
		!new.IsLog() &&
		base.Run.Digest() != new.Run.Digest() &&
		!nearlyEqual(otherChoices[0], otherChoices[1]):
		overlap.whyNoGatePasses = fmt.Sprintf("the runs leave out %s and %s further choices (n) of their calls",
			human.Short(otherChoices[0]), human.Short(otherChoices[1]))
	case base.logReportsLoad() && new.logReportsLoad() && !runs.SameLoad(base.Run, new.Run):
		overlap.whyNoGatePasses = "the benchmarks differ in their rate, concurrency or lengths"
	}

	if slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return r.CoversPeriod() }) {
		return
	}

	// Each pair of counts holds the base side's, then the new side's.
	fewer := func(n [2]float64) bool { return n[1]*(1+roundingTolerance) < n[0] }
	offeredCalls := c.meanBySide(func(r *comparedRun) float64 { return float64(r.WholeRun().Calls) })
	if fewer(offeredCalls) && fewer(c.summaryMeanBySide(summarykey.AccountingCompleted)) {
		overlap.fewerCalls = fmt.Sprintf("was given %s calls, against %s",
			human.Short(offeredCalls[1]), human.Short(offeredCalls[0]))
	}

	if !overlap.onlyTasks {
		return
	}
	if n := c.meanBySide(func(r *comparedRun) float64 { return r.CountTasks() }); fewer(n) {
		overlap.fewerTasks = fmt.Sprintf("has fewer tasks: %s, against %s", human.Short(n[1]), human.Short(n[0]))
	}
}

// traceInfo describes the run's first trace. It is zero if the run recorded no trace.
func (r *comparedRun) traceInfo() rundir.Trace {
	if len(r.Info.Traces) == 0 {
		return rundir.Trace{}
	}
	return r.Info.Traces[0]
}

func (r *comparedRun) logReportsLoad() bool { return r.IsLog() && r.Load() != runs.Load{} }

// lacksCounterpart reports whether the other side was not offered a run's requests.
func (c *comparison) lacksCounterpart(r *comparedRun) bool {
	if !c.Base.Log || !c.New.Log {
		return r.Digest() != c.referenceRun(r).Digest()
	}
	return !slices.ContainsFunc(c.runsBySide[1-r.side], r.hasPromptsOf)
}

// hasPromptsOf reports whether two logs have the same prompt lengths at the same load. If both state their load, one
// log may have stopped earlier. Otherwise their arrival times must be nearly equal. For a summary, the mean prompt
// length is compared instead.
func (r *comparedRun) hasPromptsOf(other *comparedRun) bool {
	const minJitterMs, tolerance = 100, 0.01
	bothReportLoad := r.logReportsLoad() && other.logReportsLoad()
	if bothReportLoad && !runs.SameLoad(r.Run, other.Run) {
		return false
	}

	if r.IsSummary() || other.IsSummary() {
		meanInput, _ := r.MeanLengths()
		otherMeanInput, _ := other.MeanLengths()
		return r.lacksPromptLengths() || other.lacksPromptLengths() ||
			math.Abs(meanInput-otherMeanInput) <= tolerance*meanInput
	}

	lengths := r.Requests.Numbers("input_tokens")
	otherLengths := other.Requests.Numbers("input_tokens")
	if bothReportLoad {
		return isSubMultiset(lengths, otherLengths) || isSubMultiset(otherLengths, lengths)
	}

	starts := r.Requests.Numbers("arrival_ms")
	near := func(a, b float64) bool {
		return math.Abs(a-b) <= max(minJitterMs, tolerance*starts[len(starts)-1])
	}
	return slices.EqualFunc(starts, other.Requests.Numbers("arrival_ms"), near) &&
		(isSubMultiset(lengths, otherLengths) || isSubMultiset(otherLengths, lengths))
}

// isSubMultiset reports whether superset has each length of subset at least as often. It ignores lengths of 0, which a
// log may give for a failed request.
func isSubMultiset(subset, superset []float64) bool {
	remaining := map[float64]int{}
	for _, length := range superset {
		remaining[length]++
	}
	for _, length := range subset {
		remaining[length]--
		if length > 0 && remaining[length] < 0 {
			return false
		}
	}
	return true
}
