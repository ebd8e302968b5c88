package live

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/workload"
)

// arrivalOf returns a repetition's arrival settings. The warm-up, which is repetition 0, runs its tasks once instead of
// for a duration, with as many slots as there are users.
func (s *Settings) arrivalOf(repetition int) workload.Settings {
	a := s.Arrival
	a.ImplyMode()
	if repetition == 0 {
		a.Profile = nil
		a.Concurrency = cmp.Or(a.Concurrency, a.Users)
		a.Users = nil
	}
	if a.Mode == workload.ModeConcurrency { // with an arrival process, the concurrency only caps the arrivals
		return s.withProcess(a)
	}
	return a
}

// withProcess returns a with the replay's drawn arrivals.
func (s *Settings) withProcess(a workload.Settings) workload.Settings {
	if p := s.Process; p != nil {
		a.Process = p.Process
		a.Rate = p.Rate
		a.CV = p.CV
		a.Smoothness = p.Smoothness
	}
	return a
}

// populate prepares a run with --users: it chooses the duration and the measured window, and adds notes on how long the
// users will run.
func (r *Replay) populate() error {
	s := &r.settings
	r.derivesWindow = s.Metrics.Seconds == nil
	played, err := workload.Steady(r.trace, &s.Arrival, &s.Metrics, uint64(s.Seed))
	if err != nil || s.Arrival.Users == nil {
		return err
	}
	r.trace = played
	r.notes = append(r.notes, "the users run for "+human.Duration(*s.Arrival.Profile.DurationS*1000)+" after their priming calls; --duration changes that")
	neededS, durationS, err := workload.Settling(played, s.Arrival, uint64(s.Seed))
	if warmUpS := s.Metrics.WarmUp.Seconds; err == nil && warmUpS != nil && *warmUpS < neededS {
		r.notes = append(r.notes, "no load can pass a sweep, because the warm-up of "+human.Duration(*warmUpS*1000)+" is shorter than the "+
			human.Duration(neededS*1000)+" that these tasks need; a --duration of "+human.Duration(durationS*1000)+" allows that")
	}
	return err
}

// drainPoll is the polling interval while servers still work on cancelled calls.
const drainPoll = 100 * time.Millisecond

// endProfile ends a run of fixed duration (a [workload.Profile]). The planned work of such a run is known only at its
// end, from the number of rounds over the trace. endProfile then waits until the servers have dropped the cancelled
// calls, or the drain time is over.
func (r *Replay) endProfile(ctx context.Context, l *loop) {
	p := l.driver.Profile()
	if p == nil {
		return
	}
	report, v := r.source.Report(), &l.collector.fidelity
	v.PlannedCalls = int64(l.driver.Counts().InTrace)
	priming := v.PlannedCalls - int64(p.Rounds*report.Calls) // calls that fill the cache, with one output token each
	v.PlannedTokens = int64(p.Rounds)*report.OutputTokens + priming
	if p.Users > 0 { // users start and stop inside tasks, so only the released calls are planned
		v.PlannedTokens = l.collector.released.outputs
	}
	if p.Cancelled == 0 {
		return
	}
	untilMs := min(r.clock.now(), p.GraceEndMs) + p.DrainEndMs - p.GraceEndMs // the end of the drain time
	for {
		open, known := r.openRequests(ctx)
		if !known {
			p.Unsettled = nil
			return
		}
		p.Unsettled = new(min(open, p.Cancelled))
		leftMs := untilMs - r.clock.now()
		if open == 0 || leftMs <= 0 {
			return
		}
		time.Sleep(min(drainPoll, duration(leftMs)))
	}
}

// openRequests counts the running and waiting requests of all servers by their /metrics.
func (r *Replay) openRequests(ctx context.Context) (open int64, known bool) {
	if r.settings.ScrapeMs == 0 || slices.ContainsFunc(r.servers, r.hidesWorkers) {
		return 0, false
	}
	ctx, stop := context.WithTimeout(ctx, countTimeout)
	defer stop()
	for _, server := range r.watched() {
		p, _ := r.metricsOf(ctx, server.URL)
		s, _ := sampleOf(p)
		if s.Running < 0 {
			return 0, false
		}
		open += int64(s.Running) + int64(max(0, s.Queue))
	}
	return open, true
}
