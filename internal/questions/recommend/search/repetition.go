package search

import (
	"cmp"
	"context"
	"math"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/workload"
)

// A confirmation has at least leastCopies of the traffic. It has more until they last confirmMs, and buildUps
// times as long as their load takes to build up, but no more than mostCopies or mostCalls allow. For example,
// a trace of one minute gets 20 copies if it has up to 10,000 calls, and 4 if it has 50,000.
const (
	leastCopies = 3
	confirmMs   = 20 * 60e3
	buildUps    = 4
	mostCopies  = 1000
	mostCalls   = 200_000
)

// repetition is the given traffic repeated end to end. Its zero value is that traffic itself.
type repetition struct {
	copies   int
	periodMs float64
	tasks    int     // the tasks that the given run starts, if its limits leave out the rest; else 0
	spanMs   float64 // the time in which the tasks start that its window measures; 0 without a window
	// drawn reports that the traffic is assumed, so its window is made longer instead.
	drawn bool
	// clocked reports that its tasks start at their own times, whatever the fleet does.
	clocked bool
}

// point resolves a configuration for the repeated traffic.
func (r repetition) point(lab *sweep.Lab, b *config.Base) (*sweep.Point, error) {
	const windowKey = "metrics.window_s"
	if r.copies == 0 {
		return lab.Point(b)
	}
	var longer []keys.Assignment
	if calls := b.Written().Limits.Requests; calls != nil {
		longer = append(longer, space.Assign("limits.requests", min(*calls*r.copies, math.MaxInt32)))
	}
	if r.drawn {
		longer = append(longer, space.Assign(windowKey, math.Round(float64(r.copies)*r.periodMs/1000)))
	}
	b, _ = b.Without(windowKey, "limits.max_sim_time_ms").With(longer...) // valid assignments
	p, err := lab.Point(b)
	if err == nil && !r.drawn {
		p.Variation.Tasks = r.tasks
		p.Variation.SpanMs = r.spanMs
		p.Variation.Copies = r.copies
	}
	return p, err
}

// repetitionOf returns the repetition that confirms a fleet, given its run on the traffic. Under --rate the copies
// have exactly that rate, which a short draw misses by chance. Assumed traffic is drawn for longer instead. It
// reports false if copies would show nothing new: users and profiles repeat their tasks anyway, a burst has no
// period, and a closed loop with empty slots has not had its load.
func repetitionOf(o *Outcome) (r repetition, ok bool) {
	plan, l := o.Point.Plan, o.Load
	closed := plan.Arrival.Mode == workload.ModeConcurrency && !plan.Arrival.Capped()
	emptySlots := closed && l.PeakTasks != nil && l.Concurrency != nil && *l.PeakTasks < *l.Concurrency
	switch {
	case plan.Arrival.Users != nil || plan.Arrival.Profile != nil || closed && plan.Assumed != nil || emptySlots:
		return r, false
	case plan.Assumed != nil:
		r.drawn = true
		r.periodMs = 1000 * *cmp.Or(l.WindowS, new(0.0))
	case closed:
		r.periodMs = o.Figure("duration_ms")
	case l.Tasks > 1 && l.Rate != nil:
		r.clocked = true
		r.periodMs = 1000 * float64(l.Tasks) / *l.Rate
	case l.Tasks > 1:
		r.clocked = true
		r.periodMs = 1000 * l.SpanS * float64(l.Tasks) / float64(l.Tasks-1)
	}
	if plan.Limits != (workload.Limits{}) {
		r.tasks = l.Tasks
	}
	if !closed && !r.drawn && plan.Window.Seconds != nil {
		r.spanMs = 1000 * (*cmp.Or(l.WarmUpS, new(0.0)) + *plan.Window.Seconds)
		r.periodMs = min(r.periodMs, r.spanMs)
	}
	if !(r.periodMs > 0) {
		return r, false
	}
	copies := confirmMs / r.periodMs
	if r.clocked && !l.Reached { // the tasks outlast the trace, and their load builds up in about its span ÷ the level reached
		copies = max(copies, buildUps/l.Level*1000*l.SpanS/r.periodMs)
	}
	r.copies = max(leastCopies, int(min(math.Ceil(copies), mostCopies, mostCalls/max(1, o.Figure("num_requests")))))
	return r, true
}

func (r repetition) lastsMs() float64 { return math.Round(float64(r.copies) * r.periodMs) }

// Scaled runs a configuration with a multiple of its conversations. A limit on calls grows with them, so that
// the run covers the same part of the trace.
func (s *Search) Scaled(ctx context.Context, b *config.Base, factor float64) (*study.Trial, error) {
	b, err := b.With(space.Scaling(b, factor)...)
	if err != nil {
		return nil, err
	}
	r := s.repetition
	r.tasks = int(math.Round(float64(r.tasks) * factor))
	more, err := r.point(s.scope.Lab, b)
	if err != nil {
		return nil, err
	}
	return s.scope.Lab.Run(ctx, more, false)
}

// HasManyCopies reports whether a run of the search costs more than one of the first stage of a confirmation.
func (s *Search) HasManyCopies() bool { return s.repetition.copies >= leastCopies*leastCopies }
