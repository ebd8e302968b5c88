package sweep

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trial"
	"github.com/reprise-sim/reprise/internal/workload"
)

// Repetition is the traffic of the longer run that confirms a capacity. It has the next seed, so a pass by
// chance does not recur. A log is repeated end to end, random arrivals are sampled anew, and a load that lasts
// for a set time lasts longer. The zero value is the given traffic itself.
type Repetition struct {
	Copies   int
	PeriodMs float64 // duration of one copy
	// Clocked reports that its tasks start at their own times, whatever the fleet does.
	Clocked bool

	numTasks int     // the tasks that the given run starts, if its limits leave out the rest; else 0
	spanMs   float64 // the end of the measurement window, which limits the task starts; 0 without a window
	// endless reports that the load never runs out of tasks, so its window is made longer instead.
	endless bool
	// durationS is how long the given run sends calls, unless that follows from its window.
	durationS float64
}

// newAssignment returns the assignment of a number, or of YAML text.
func newAssignment(key string, value any) keys.Assignment {
	return keys.Assign("the search", key, fmt.Sprint(value))
}

// Point resolves a configuration for the repeated traffic.
func (r Repetition) Point(builder *TrialBuilder, b *config.Base) (*Point, error) {
	const windowKey = "metrics.window_s"
	if builder.isSweepSearch {
		b = SearchLengths{Kind: LoadSearch, Asked: b}.ForTrial(builder.Trace(b))
	}
	if r.Copies == 0 {
		return builder.Point(b)
	}

	changes := []keys.Assignment{
		newAssignment(tunable.Seed, trial.NextSeed(b.Seed())),
	}
	if calls := b.Written().Limits.Requests; calls != nil {
		changes = append(changes, newAssignment("limits.requests", min(*calls*r.Copies, math.MaxInt32)))
	}
	if r.durationS > 0 {
		changes = append(changes,
			newAssignment(durationKey, r.durationS+(r.LastsMs()-r.PeriodMs)/1000))
	} else if r.endless {
		changes = append(changes, newAssignment(windowKey, math.Round(r.LastsMs()/1000)))
	}

	b, _ = b.Without(windowKey, timeLimitKey).With(changes...) // valid assignments
	p, err := builder.Point(b)
	if err != nil {
		return nil, err
	}

	p.Longer = true
	if !r.endless {
		p.Variation.Tasks = r.numTasks
		p.Variation.SpanMs = r.spanMs
		p.Variation.Copies = r.Copies
	}
	return p, nil
}

// RepetitionOf returns the repetition that confirms a trial which ran to its end. Under --rate the copies have exactly
// that rate, which a short random sample misses by chance. The second result is false if copies would show nothing new:
// a batch job has no period, and a closed loop with empty slots has not reached its load.
func RepetitionOf(plan *simulate.Plan, t *study.Trial) (Repetition, bool) {
	load := t.Load
	r := oneCopy(plan, t)
	emptySlots := load.PeakTasks != nil && load.Concurrency != nil && *load.PeakTasks < *load.Concurrency
	if emptySlots || !(r.PeriodMs > 0) {
		return Repetition{}, false
	}

	copies := trial.LongerMs / r.PeriodMs
	if r.Clocked {
		copies = trial.CopiesToBuildUp(load, r.PeriodMs)
	}
	if settledMs := t.SettledMs(); r.endless && settledMs > trial.LongerMs {
		copies = settledMs / r.PeriodMs
	}

	calls := max(1, t.Figure(summarykey.NumRequests))
	copies = max(copies, callsForQueue(plan, t)/calls)
	r.Copies = trial.LimitCopies(copies, calls, optional.IfNaN(t.Figure(summarykey.TotalOutputTokens), 0))
	return r, true
}

// callsForQueue returns how many calls a run needs to show how often a queue grows by chance to the length that the SLO
// allows. Near capacity, a queue is a random walk, which needs about n² arrivals to reach a length of n. The result is
// 0 if the trial had no long waits, or if that length is out of reach for a rate that [simulate.IfBusy] accepts.
func callsForQueue(plan *simulate.Plan, t *study.Trial) float64 {
	const (
		walks         = 5
		outOfReach    = 300 // calls
		maxQueueCalls = 50_000
	)

	if plan.SLA == nil || t.Load.Rate == nil {
		return 0
	}

	limits := plan.SLA.Limits("")
	limitMs := *cmp.Or(limits.TTFTMs, limits.E2EMs, new(0.0))
	allowedQueueLen := *t.Load.Rate * limitMs / 1000
	if hasLongWaits := t.Figure(summarykey.MaxTTFTMs) > limitMs/10; !hasLongWaits || allowedQueueLen > outOfReach {
		return 0
	}
	return min(walks*allowedQueueLen*allowedQueueLen, maxQueueCalls)
}

// oneCopy describes the traffic of a trial as a [Repetition] whose Copies is not yet set.
// PeriodMs is 0 if the traffic has no period.
func oneCopy(plan *simulate.Plan, t *study.Trial) (r Repetition) {
	load := t.Load
	arrival := &plan.Arrival
	choosesDuration := arrival.Users != nil || plan.Assumed != nil
	if !choosesDuration && work.IsOpenLoop(*arrival) {
		// The profile's duration only selects the part of the trace that is copied.
		arrival = new(*arrival)
		arrival.Profile = nil
	}
	if arrival.Profile != nil && (arrival.Profile.DurationS != nil || !choosesDuration) {
		r.durationS = optional.Or(arrival.Profile.DurationS, schedule.DefaultProfileS)
	}

	isClosedLoop := arrival.Mode == workload.ModeConcurrency && !arrival.Capped()
	switch {
	case choosesDuration || arrival.Profile != nil:
		r.endless = true
		r.PeriodMs = 1000 * *cmp.Or(load.WindowS, &r.durationS)
		return r
	case isClosedLoop:
		r.PeriodMs = t.Figure(summarykey.DurationMs)
	case load.Tasks > 1 && load.Rate != nil:
		r.Clocked = true
		r.PeriodMs = 1000 * float64(load.Tasks) / *load.Rate
	case load.Tasks > 1:
		r.Clocked = true
		r.PeriodMs = trial.LoggedPeriodMs(load)
	}

	if plan.Limits != (workload.Limits{}) {
		r.numTasks = load.Tasks
	}
	if !isClosedLoop && plan.Window.Seconds != nil {
		r.spanMs = 1000 * (*cmp.Or(load.WarmUpS, new(0.0)) + *plan.Window.Seconds)
		r.PeriodMs = min(r.PeriodMs, r.spanMs)
	}
	return r
}

// LastsMs returns the length of all copies.
func (r Repetition) LastsMs() float64 { return math.Round(float64(r.Copies) * r.PeriodMs) }

// Scaled returns the repetition for a run whose conversations and limit on calls are multiplied by factor.
func (r Repetition) Scaled(factor float64) Repetition {
	r.numTasks = int(math.Round(float64(r.numTasks) * factor))
	return r
}

// Exempts reports whether a trial on the given traffic needs no longer run, because it has shown that no queue outlasts
// its busiest period. That is so if the trace spans over an hour, its calls arrive at fixed times, and the fleet has
// caught up as [study.Trial.Drained] describes. A log of several hours with more calls than a longer run
// counts as its own. Single calls at a set rate are never exempt,
// because the longer run checks that rate against the capacity.
func (r Repetition) Exempts(t *study.Trial) bool {
	const hourMs = 3600e3
	isLonger := t.Calls > trial.MaxRepeatedCalls && t.SpanMs > trial.MinCopies*max(hourMs, t.SettledMs())
	isRate := t.Load != nil && t.Load.Rate != nil && t.Load.SingleCalls
	showsCatchUp := t.Drained || isLonger
	return showsCatchUp && t.SpanMs > hourMs && t.Reached() && r.Clocked && !isRate
}
