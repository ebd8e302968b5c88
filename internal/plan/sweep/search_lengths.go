package sweep

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload/repeats"
)

// A search describes a service, so neither the first burst of its clients nor the requests beyond a time limit may
// decide it (docs/design/search.md, "The length of a trial"). Its trials state their lengths as keys, so that a folder
// repeats them.
//
// A time limit therefore has one of three meanings:
//
//   - It becomes a duration for a trace at its own times or at a rate. In a search for the highest load, it also does
//     so if tasks have an SLO, and if it gives clients less than an hour for a trace that they play once.
//   - It stays a deadline, whose cut-off requests are misses, for a batch job, a benchmark of a fixed count, a scenario
//     and a snapshot. At a given load, it also does so for clients on a trace under a limit on requests or on the
//     makespan.
//   - For other clients and users it ends the run, and the work that is left is no miss.

const (
	durationKey  = "arrival.profile.duration_s"
	timeLimitKey = "limits.max_sim_time_ms"
	warmUpKey    = "metrics.warm_up"
)

// lengthsOf returns as much of a configuration's work as decides its lengths.
func lengthsOf(cfg *config.Config) *work.Spec {
	return work.SpecOfLengths(cfg.Arrival, cfg.Limits, cfg.Metrics, cfg.SLA, cfg.Trace.Input != nil)
}

func statedLengths(cfg *config.Config) schedule.Stated { return lengthsOf(cfg).StatedLengths() }

// withLength sets a key of a run's length to a number.
func withLength(b *config.Base, key string, value float64) *config.Base {
	b, _ = b.With(newAssignment(key, labelOf(value))) // a valid assignment
	return b
}

// SearchKind says what a search looks for, and where its trials run.
type SearchKind int

// The kinds of search. A grid of listed values is none, so its trials are like single runs.
const (
	NoSearch       SearchKind = iota
	FleetSearch               // for the cheapest fleet at a given load
	LoadSearch                // for the highest load, in simulation
	LiveLoadSearch            // for the highest load of real servers
)

// SearchLengths chooses the warm-up, the repeats for clients and the end of a search's trials.
type SearchLengths struct {
	Kind  SearchKind
	Asked *config.Base // the user's settings, with the load of the trial
}

// ForTrial returns the configuration of a trial on the opened trace t. Applying it to its own result changes nothing.
func (l SearchLengths) ForTrial(t trace.Trace) *config.Base {
	if l.Kind == NoSearch {
		return l.Asked
	}

	b, cfg := l.Asked, l.Asked.Written()
	if l.needsDuration() {
		b = withLength(b, durationKey, durationWithinLimitS(cfg))
		if l.Kind != LiveLoadSearch { // real servers keep their safeguard
			b = b.Without(timeLimitKey)
		}

		// A duration that the user has not given must not bring back the traffic that arrival.from_s skips.
		skipsStart := work.SkippedMs(cfg.Arrival) > 0 && cfg.Arrival.Profile == nil
		if skipsStart && lengthsOf(b.Written()).MeasuresWholePart() {
			b = withLength(b, warmUpKey+".seconds", 0)
		}
	}
	return l.withClientsWarmUp(b, t)
}

// forSecondTrial returns the configuration that takes the place of b, if a time limit has stopped the clients of its
// trial before they had shown a steady load. Otherwise it returns nil. They now get the duration and the warm-up of a
// search for the highest load, which a single run of the answer's file judges alike.
func (l SearchLengths) forSecondTrial(b *config.Base, first *study.Trial, t trace.Trace) *config.Base {
	cfg, timed := b.Written(), SearchLengths{Kind: LoadSearch, Asked: b}
	if l.Kind != FleetSearch || !l.mayEndAtLimit() || !clientsPlayOnce(cfg) || !timed.needsDuration() {
		return nil
	}
	if first.Load == nil || !first.ReachedTimeLimit() {
		return nil
	}

	// Single requests are steady if their warm-up has left them at least half of the time.
	warmUpS := optional.Or(first.Load.WarmUpS, 0)
	hasShortWarmUp := 0 < warmUpS && warmUpS <= *statedLengths(cfg).MaxTimeS/2
	if hasShortWarmUp && first.Load.SingleCalls && !cfg.SLA.BoundsTasks() {
		return nil
	}

	if l.Asked.Written().Metrics.WarmUp == nil {
		timed.Asked = b.Without(warmUpKey, repeats.Key)
	}
	return timed.ForTrial(t)
}

// DurationFlag returns --max-time if that flag ends the trials as planned, so that later requests are no misses.
// Otherwise it returns "".
func (l SearchLengths) DurationFlag() schedule.Cause {
	if !l.mayEndAtLimit() {
		return ""
	}

	stated := statedLengths(l.Asked.Written())
	if optional.Or(stated.MaxTimeS, math.Inf(1)) < optional.Or(stated.DurationS, math.Inf(1)) {
		return schedule.MaxTime
	}
	return ""
}

// mayEndAtLimit reports whether the search gives a time limit another meaning than a single run does. At a given load,
// the limit stays a deadline for a fixed amount of work, and a load that repeats its tasks ends there anyway.
func (l SearchLengths) mayEndAtLimit() bool {
	if l.Kind != FleetSearch {
		return l.Kind != NoSearch
	}

	cfg := l.Asked.Written()
	hasServiceClients := clientsPlayOnce(cfg) && lengthsOf(cfg).NumClients() > 0
	return hasServiceClients || (work.IsOpenLoop(cfg.Arrival) && !work.HasDeadline(cfg.SLA))
}

// needsDuration reports whether the trials get a duration for the time limit, because the work that it leaves undone
// would count as misses. A lighter load leaves more of a trace unsent, so a search for the highest load would go down
// without end. A duration makes clients repeat their trace for all that time, so most of them keep the limit.
func (l SearchLengths) needsDuration() bool {
	cfg := l.Asked.Written()
	switch {
	case !l.mayEndAtLimit() || !limitLeavesWorkUndone(cfg):
		return false
	case clientsPlayOnce(cfg):
		isSafeguard := !lengthsOf(cfg).HasTightTimeLimit() && !cfg.SLA.BoundsTasks()
		return l.Kind == LoadSearch && !isSafeguard
	}
	return l.Kind != LiveLoadSearch || !isEndless(cfg)
}

// withClientsWarmUp states the warm-up of [work.Spec.ClientsWarmUp], unless the user has set one. If that leaves too
// little of the trace for a verdict, a simulation repeats the trace, and real servers get no warm-up.
func (l SearchLengths) withClientsWarmUp(b *config.Base, t trace.Trace) *config.Base {
	cfg := b.Written()
	spec := lengthsOf(cfg)
	isLive := l.Kind == LiveLoadSearch

	isShort := clientsPlayOnce(cfg) && t != nil && t.Report().Tasks < work.MinRequestsPerClient*spec.NumClients()
	if cfg.Metrics.WarmUp != nil || !cfg.Output.Tasks.Is(true) || (isLive && isShort) {
		return b
	}

	spec.Arrival.Repeat = !isLive && !cfg.DeclinesRepeats()
	spec.Window.WarmUp = spec.ClientsWarmUp(t)
	if spec.ClientRepeats(t) > 1 {
		b = withRepeatKey(b)
	}

	switch warmUp := spec.Window.WarmUp; {
	case warmUp == nil:
		return b
	case warmUp.Tasks != nil:
		return withLength(b, warmUpKey+".tasks", float64(*warmUp.Tasks))
	default:
		return withLength(b, warmUpKey+".seconds", *warmUp.Seconds)
	}
}

// clientsPlayOnce reports whether the load is a closed loop on a trace, which a duration would repeat.
func clientsPlayOnce(cfg *config.Config) bool {
	return !isEndless(cfg) && !work.IsOpenLoop(cfg.Arrival) && cfg.Arrival.Profile == nil
}

// isEndless reports whether the load never runs out of tasks, and so ends at a time limit as planned.
func isEndless(cfg *config.Config) bool { return cfg.Trace.Input != nil || cfg.Arrival.Users != nil }

// limitLeavesWorkUndone reports whether a time limit may cut off a trace, or tasks that have an SLO.
func limitLeavesWorkUndone(cfg *config.Config) bool {
	stated := statedLengths(cfg)
	leavesWindow := optional.Or(stated.MaxTimeS, 0) > optional.Or(stated.WarmUpS, 0)
	return leavesWindow && !lengthsOf(cfg).HasOwnSchedule() && (!isEndless(cfg) || cfg.SLA.BoundsTasks())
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

// ForFile prepares the configuration of the best trial for a single run.
// A time limit that was only a safeguard stays as the user gave it. One that has ended the trial needs a duration, so
// that unsent requests are no misses. The trial has played its traffic numCopies times.
//
// A run that a limit ends has its last completion a little earlier, so a limit of 600 s counts as a safeguard only if
// the trial took under 540 s.
func (l SearchLengths) ForFile(file *config.Base, best *study.Trial, numCopies int) *config.Base {
	const maxUsedFraction = 0.9
	if !l.mayEndAtLimit() {
		return file
	}

	cfg, given := file.Written(), statedLengths(l.Asked.Written())
	if given.MaxTimeS == nil || best.Load == nil {
		return file
	}

	limitS := *given.MaxTimeS
	elapsedS := best.Figure(summarykey.DurationMs) / 1000 / float64(max(1, numCopies))
	wasSafeguard := best.Load.Part == nil && elapsedS < maxUsedFraction*limitS
	hasLimit := cfg.Limits.MaxSimTimeMs != nil
	hasShorterDuration := optional.Or(given.DurationS, limitS) < limitS
	needsNoDuration := (isEndless(cfg) || work.IsOpenLoop(cfg.Arrival)) && l.Asked.Written().Arrival.Profile == nil

	switch {
	case hasLimit && limitLeavesWorkUndone(cfg) && !wasSafeguard:
		return withLength(file, durationKey, *statedLengths(cfg).MaxTimeS)
	case hasLimit:
		return file
	case best.Load.Part != nil && best.Load.Part.WarmUpS > 0: // a limit would move the warm-up into the part
		return file
	case hasShorterDuration:
		return withLength(file, timeLimitKey, 1000*limitS)
	case wasSafeguard && needsNoDuration:
		return withLength(file.Without("arrival.profile"), timeLimitKey, 1000*limitS)
	}
	return file
}
