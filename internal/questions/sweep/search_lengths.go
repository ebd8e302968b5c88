package sweep

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/run/work"
	"github.com/reprise-sim/reprise/internal/traces/frommeans"
	"github.com/reprise-sim/reprise/internal/traces/schedule"
	"github.com/reprise-sim/reprise/trace"
)

// A single run reports all that happened in it. A search describes a service, so neither the first burst of its clients
// nor the requests beyond a time limit may decide it (docs/design/search.md, "The length of a trial"). Its trials state
// their lengths as keys, so that a folder repeats them.

const (
	durationKey  = "arrival.profile.duration_s"
	timeLimitKey = "limits.max_sim_time_ms"
)

func statedLengths(cfg *config.Config) schedule.Stated {
	spec := work.Spec{Arrival: cfg.Arrival, Limits: cfg.Limits, Window: cfg.Metrics}
	return spec.StatedLengths()
}

// hasOwnSchedule reports whether the load is a batch job, or follows the rules of another program.
func hasOwnSchedule(cfg *config.Config) bool {
	return frommeans.IsJob(&cfg.Arrival) || cfg.Arrival.Scenario != "" || cfg.Arrival.SnapshotSeed != nil
}

// withLength sets a key of a run's length to a number.
func withLength(b *config.Base, key string, value float64) *config.Base {
	b, _ = b.With(newAssignment(key, labelOf(value))) // a valid assignment
	return b
}

// DurationFlagOf returns the flag to which the trials of a search for the highest load owe a duration.
func DurationFlagOf(b *config.Base) schedule.Cause {
	stated := statedLengths(b.Written())
	if optional.Or(stated.MaxTimeS, math.Inf(1)) < optional.Or(stated.DurationS, math.Inf(1)) {
		return schedule.MaxTime
	}
	return ""
}

// withSearchLengths returns the configuration of a sweep's trial. It changes only those of a search, and only once.
func (tb *TrialBuilder) withSearchLengths(b *config.Base) *config.Base {
	if tb.searchedAxis == "" {
		return b
	}
	return withWarmUpFor(tb.searchedAxis, WithLimitAsDuration(b), tb.Trace(b))
}

// WithLiveSearchLengths returns the configuration of one load of a search on real servers. These keep their time limit,
// so an open loop is measured until then.
func WithLiveSearchLengths(axis string, b *config.Base, t trace.Trace) *config.Base {
	cfg := b.Written()
	if !limitLeavesWorkUndone(cfg) || isEndless(cfg) {
		return withWarmUpFor(axis, b, t)
	}

	b = withLength(b, durationKey, durationWithinLimitS(cfg))
	if work.IsOpenLoop(cfg.Arrival) && cfg.Metrics.Seconds == nil {
		need := schedule.ColdStart
		if cfg.Arrival.FromS == nil {
			need.WarmUpS = 0
		}
		if fitted, err := schedule.Fit(need, statedLengths(cfg)); err == nil && fitted.EndedBy == schedule.MaxTime {
			b = withLength(b, "metrics.window_s", fitted.WindowS)
		}
	}
	return withWarmUpFor(axis, b, t)
}

// WithLimitAsDuration replaces a time limit with a duration, if the work that it leaves undone would count as misses. A
// lighter load leaves more of a trace unsent, so a search for the highest load would go down without end.
func WithLimitAsDuration(b *config.Base) *config.Base {
	if !limitLeavesWorkUndone(b.Written()) {
		return b
	}
	return withLength(b.Without(timeLimitKey), durationKey, durationWithinLimitS(b.Written()))
}

// isEndless reports whether the load never runs out of tasks, and so ends at a time limit as planned.
func isEndless(cfg *config.Config) bool { return cfg.Trace.Input != nil || cfg.Arrival.Users != nil }

// limitLeavesWorkUndone reports whether a time limit may cut off a trace, or tasks that have an SLO.
func limitLeavesWorkUndone(cfg *config.Config) bool {
	stated := statedLengths(cfg)
	leavesWindow := optional.Or(stated.MaxTimeS, 0) > optional.Or(stated.WarmUpS, 0)
	return leavesWindow && !hasOwnSchedule(cfg) && (!isEndless(cfg) || cfg.SLA.BoundsTasks())
}

// durationWithinLimitS returns the duration that stands for a time limit. Most loads go on for all of a duration, so a
// limit of a day, which is only a safeguard, gives them two hours beyond any stated warm-up and window.
func durationWithinLimitS(cfg *config.Config) float64 {
	const ampleS = 7200
	stated := statedLengths(cfg)

	switch {
	case stated.DurationS != nil:
		return min(*stated.MaxTimeS, *stated.DurationS)
	case work.IsOpenLoop(cfg.Arrival) && !isEndless(cfg):
		return *stated.MaxTimeS
	}
	return min(*stated.MaxTimeS, optional.Or(stated.WarmUpS, 0)+optional.Or(stated.WindowS, 0)+ampleS)
}

// withWarmUpFor is [WithClientsWarmUp] for a sweep. A trace that plays once at a listed concurrency is measured whole.
func withWarmUpFor(searchedAxis string, b *config.Base, t trace.Trace) *config.Base {
	if searchedAxis != Concurrency && !isTimed(b.Written()) {
		return b
	}
	return WithClientsWarmUp(b, t)
}

// isTimed reports whether a flag says for how long the clients of a closed loop send requests.
func isTimed(cfg *config.Config) bool {
	stated := statedLengths(cfg)
	return stated.DurationS != nil || (stated.MaxTimeS != nil && isEndless(cfg))
}

// WithClientsWarmUp gives the clients of a concurrency a warm-up that leaves out their first burst, unless they have one
// or the question is about a fixed amount of work. t is the opened trace.
func WithClientsWarmUp(b *config.Base, t trace.Trace) *config.Base {
	cfg := b.Written()
	arrival := cfg.Arrival
	arrival.ImplyMode()

	hasDeadline := cfg.SLA != nil && cfg.SLA.MakespanMs != nil
	measuresAll := hasOwnSchedule(cfg) || hasDeadline || cfg.Limits.Requests != nil || !cfg.Output.Tasks.Is(true)
	if !frommeans.HasClients(&arrival) || measuresAll || cfg.Metrics.WarmUp != nil {
		return b
	}

	if isTimed(cfg) {
		fitted, _ := schedule.Fit(schedule.ColdStart, statedLengths(cfg)) // a default warm-up always fits
		return withLength(b, "metrics.warm_up.seconds", fitted.WarmUpS)
	}
	if isEndless(cfg) || t == nil { // generated traffic has its own default
		return b
	}

	clients := float64(optional.Or(cmp.Or(arrival.Concurrency, arrival.MaxInFlight), 0)) * optional.Or(arrival.Scale, 1)
	if tasks := warmUpTasks(math.Ceil(clients), float64(t.Report().Tasks)); tasks > 0 {
		return withLength(b, "metrics.warm_up.tasks", tasks)
	}
	return b
}

// warmUpTasks returns the warm-up of a trace that plays once. It counts tasks, because the length of such a run depends
// on the fleet. It covers the first task of each client, and within a quarter of the trace also the second, which may
// have queued behind the first. It is 0 if no task would start after it. For example, a trace of 800 tasks gives 40
// clients a warm-up of 80 tasks, 150 clients one of 200, 300 clients one of 300, and 400 clients none.
func warmUpTasks(clients, traceTasks float64) float64 {
	if clients < 2 || traceTasks <= 2*clients {
		return 0
	}
	return max(clients, min(2*clients, math.Floor(schedule.MaxWarmUpFraction*traceTasks)))
}
