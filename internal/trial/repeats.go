package trial

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// A longer run has at least MinCopies copies of the traffic. Copies are added until they last LongerMs, and buildUps
// times as long as their load takes to build up, within the limits maxCopies and MaxRepeatedCalls. For example, a trace of one
// minute gets 20 copies if it has up to 10,000 calls, and 4 if it has 50,000.
const (
	MinCopies        = 3
	LongerMs         = 20 * 60e3
	buildUps         = 4
	maxCopies        = 1000
	MaxRepeatedCalls = 200_000
)

// LoggedPeriodMs returns the length of one copy of tasks that start at their own times. The starts of n tasks span n-1
// gaps, and one more gap leads to the next copy. The load must have several tasks.
func LoggedPeriodMs(load *metrics.Load) float64 {
	return 1000 * load.SpanS * float64(load.Tasks) / float64(load.Tasks-1)
}

// CopiesToBuildUp returns how many copies of periodMs a longer run needs, if tasks start whatever the fleet does.
func CopiesToBuildUp(load *metrics.Load, periodMs float64) float64 {
	copies := LongerMs / periodMs
	if load.Reached {
		return copies
	}

	// The tasks outlast the trace. Their load builds up in about the trace's span ÷ the level reached.
	return max(copies, buildUps/load.Level*1000*load.SpanS/periodMs)
}

// LimitCopies rounds a number of copies up, and keeps it within the limits of a longer run.
func LimitCopies(copies, callsPerCopy, outputTokensPerCopy float64) int {
	affordable := min(maxCopies, MaxRepeatedCalls/callsPerCopy, simulate.MaxRerunOutputTokens/max(1, outputTokensPerCopy))
	return max(MinCopies, int(min(math.Ceil(copies), affordable)))
}

// StagesUpTo returns the numbers of copies on which a fleet is tried in turn: 3, 9 and all. Most misses show on a few
// copies. An early stage with over half of them would save too little work.
func StagesUpTo(numCopies int) []int {
	savesLittle := func(copies int) bool { return 2*copies > numCopies }
	return append(slices.DeleteFunc([]int{MinCopies, MinCopies * MinCopies}, savesLittle), numCopies)
}

// NextSeed returns the seed of a longer run, with which a pass by chance does not recur.
func NextSeed(seed int64) int64 { return (seed + 1) & math.MaxInt64 }

// RepeatShortLog decides whether a run of the plan that has met the target did so only because its log ends before the
// queues have grown. It plays the log on each of the stages, up to the first that misses. load is that of the run. The
// result is nil if the run needs no repeats.
func (r *Runner) RepeatShortLog(
	ctx context.Context, plan *simulate.Plan, log trace.Trace, load *metrics.Load, target *study.Target,
) (repeated *metrics.RepeatedLog, err error) {
	if !isShortLog(plan, load) {
		return nil, nil
	}

	longer := *plan
	longer.Seed = NextSeed(plan.Seed)
	longer.Limits = workload.Limits{}
	longer.Window.Seconds = nil
	longer.IsAuxiliary = true

	spec := Spec{Plan: &longer, Trace: log, Target: target, CapacityCheck: simulate.IfBusy, NoGaps: true}
	spec.Refusal = func(err error) *study.Trial { return &study.Trial{Status: study.Refused, Reason: err.Error()} }

	numCopies := LimitCopies(CopiesToBuildUp(load, LoggedPeriodMs(load)), float64(load.Tasks), float64(log.Report().OutputTokens))
	for _, copies := range StagesUpTo(numCopies) {
		spec.Variation.Copies = copies
		t, err := r.simulate(ctx, &spec)
		if err != nil {
			return nil, err
		}
		if t.Status != study.OK {
			return nil, errors.New("the log is too short to build up its load, and cannot be repeated: " + t.Reason)
		}

		verdict := t.Verdict(target)
		repeated = &metrics.RepeatedLog{
			Copies:     copies,
			Meets:      !verdict.Misses(),
			Attainment: t.Lowest,
			Objectives: t.Objectives,
			Overloaded: verdict == slo.Overloaded,
		}
		if !repeated.Meets {
			break
		}
	}
	return repeated, nil
}

// isShortLog reports whether a run played a whole request log at its recorded times, and did not reach that load.
// Repeats must also stand for what follows the log. They do not for a part, whose sequel is known, for a job, or for a
// fleet that changes over time.
func isShortLog(plan *simulate.Plan, load *metrics.Load) bool {
	if load == nil || load.Reached || plan.SLA == nil || !plan.NamesHardware() || plan.PredictsReplay {
		return false
	}

	isRequestLog := load.SingleCalls && load.Assumed == nil && load.Tasks > 1
	isAsRecorded := load.Rate == nil && load.Concurrency == nil && load.Users == nil && load.Scale == 1 && load.Speedup == 1
	windowEndsEarly := plan.Window.Seconds != nil && load.WindowS != nil && *load.WarmUpS+*load.WindowS < load.SpanS
	isWhole := load.Part == nil && !windowEndsEarly
	isJob := load.SpanS == 0 || work.LongestDeadlineMs(plan.SLA) > 1000*load.SpanS

	scales := func(pool simulate.Pool) bool { return pool.Scaling.Policy != fleet.None }
	isFixedFleet := len(plan.Faults) == 0 && !slices.ContainsFunc(plan.Pools, scales)
	return isRequestLog && isAsRecorded && isWhole && !isJob && isFixedFleet
}
