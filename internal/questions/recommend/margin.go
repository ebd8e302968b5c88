package recommend

import (
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// headroom finds how much more traffic the best fleet takes: first on the given traffic, and then on its copies.
func headroom(ctx context.Context, sel *search.Selection, best *search.Outcome, a *Answer) (metrics.Findings, error) {
	found, err := raiseLoad(ctx, sel.Uses().Checks, best, a)
	if err != nil || sel.Uses().Headroom == nil || a.Headroom == nil {
		return found, err
	}
	return found, lowerLoad(ctx, sel.Uses().Headroom, best, a)
}

// percentOf returns a factor on the load in percent, in which the steps of the headroom are whole numbers.
func percentOf(factor float64) float64 { return math.Round(100 * factor) }

// lowerLoad lowers the margin to the highest load that also holds on the copies of a search. It first tries the
// highest load that has passed, or the lowest if a run has many copies, and then bisects.
func lowerLoad(ctx context.Context, s *search.Search, best *search.Outcome, a *Answer) error {
	b := sweep.NewBracket(sweep.Scale)
	b.Meets = 100
	for _, l := range a.Loads {
		if l.Meets && l.Factor > 1 {
			b.Grid = append(b.Grid, percentOf(l.Factor))
		}
	}
	if b.Grid == nil {
		return nil
	}
	first := percentOf(*a.Headroom)
	if s.HasManyCopies() {
		first = b.Grid[0]
	}
	return b.Narrow(first, func(percent float64) (sweep.Verdict, error) {
		factor := percent / 100
		t, err := s.Scaled(ctx, best.Base, factor)
		if err != nil || t.Meets(&a.Target) || untried(t, &a.Target) != nil {
			return sweep.Holds, err
		}
		a.Loads = slices.DeleteFunc(a.Loads, func(l study.Load) bool { return l.Factor >= factor })
		a.Headroom = new(a.Loads[len(a.Loads)-1].Factor)
		a.addLoad(factor, t, &a.Target)
		a.Loads[len(a.Loads)-1].Repeated = true
		return sweep.Misses, nil
	})
}

// raiseLoad gives the best fleet more users in steps of 5 %, until it fails or they have doubled. On an excerpt the
// steps are 20 % while it passes. Only loads that were reached count.
func raiseLoad(ctx context.Context, s *search.Search, best *search.Outcome, a *Answer) (found metrics.Findings, err error) {
	arrival, target := &best.Point.Plan.Arrival, &a.Target
	if burst := arrival.DrawnArrivals() != nil && arrival.Rate == nil; burst {
		return nil, nil
	}
	if !best.Reached() { // the findings of the best fleet say why
		return nil, nil
	}
	a.addLoad(1, best.Trial, target)
	b := sweep.NewHeadroom(5)
	b.Propose = func() float64 {
		step := 5
		if a.Search.Excerpt && !b.HasFailed() {
			step = 20
		}
		guessLoads(s, best, int(b.Meets)+step, step)
		return b.Meets + float64(step)
	}
	var miss *study.Trial // at the lowest load that has not held
	err = b.Narrow(0, func(percent float64) (sweep.Verdict, error) {
		t, err := s.Scaled(ctx, best.Base, percent/100)
		if err != nil || !t.Meets(target) || !t.Reached() {
			miss = t
			return sweep.Misses, err
		}
		a.addLoad(percent/100, t, target)
		return sweep.Holds, nil
	})
	if err != nil || miss == nil {
		return nil, err
	}
	for _, f := range untried(miss, target) {
		found.Join(f.Reworded("With %v %% more traffic: %s", b.Fails-100, f.Text).AtMost(metrics.Caution))
	}
	if found == nil {
		a.addLoad(b.Fails/100, miss, target)
	} else if len(a.Loads) == 1 {
		a.Headroom, a.Loads = nil, []study.Load{}
	}
	return found, nil
}

// guessLoads starts the next few steps after a percentage of the load on idle cores.
func guessLoads(s *search.Search, best *search.Outcome, percent, step int) {
	const reach = 20 // far beyond its capacity, a fleet holds most calls in memory
	for next := percent + step; next <= min(sweep.MostPercent, percent+reach); next += step {
		s.Space().Scope().Lab.Runner.Guess(func(ctx context.Context) error {
			_, err := s.Scaled(ctx, best.Base, float64(next)/100)
			return err
		})
	}
}

// untried returns why a trial does not show whether the fleet takes its load, or nil if it does.
func untried(t *study.Trial, target *study.Target) (why metrics.Findings) {
	switch {
	case t.Status != study.OK:
		why.Add("load_not_reached", "The trial could not run: %s.", t.Reason)
	case !t.Reached() && !t.MissesAnyway(target):
		why = sweep.Shortfall(t)
	}
	return why
}

// addLoad records the trial of the best fleet under a multiple of the load.
func (a *Answer) addLoad(factor float64, t *study.Trial, target *study.Target) {
	meets := t.Meets(target)
	a.Loads = append(a.Loads, study.Load{
		Factor: factor, Attainment: t.Attainment, Lowest: t.Lowest, Meets: meets, Latency: t.LatencyAt(target),
	})
	if meets {
		a.Headroom = &factor
	}
}

// commonStart warns if a cheaper fleet misses the target only because a closed loop starts all its slots at once.
// It tries each initial shape at its largest size below the best fleet's cost.
func commonStart(ctx context.Context, s *search.Search, best *search.Outcome) (found metrics.Findings, err error) {
	if best.Load == nil || best.Load.Start == nil {
		return nil, nil
	}
	scope := s.Space().Scope()
	cheaper := search.UpTo(scope.MaxGPUs).Below(best)
	var list []space.Candidate
	for _, h := range s.Space().InitialShapes() {
		if sizes := cheaper.Largest(h, best); len(sizes) > 0 {
			list = append(list, h.AuxiliaryWith().WithCounts(sizes[0].Counts...))
		}
	}
	outcomes, err := search.Each(ctx, scope.Lab, list, func(ctx context.Context, c space.Candidate) (*search.Outcome, error) {
		return s.Run(ctx, c, false)
	})
	if err != nil {
		return nil, err
	}
	var cheapest *search.Outcome
	for _, o := range outcomes {
		if o.FailsByStart(&scope.Lab.Target) && (cheapest == nil || o.Cost() < cheapest.Cost()) {
			cheapest = o
		}
	}
	if cheapest != nil {
		found.Add("common_start", "The start of the run decides this answer, because without it a cheaper fleet of %s would meet the SLO. %s",
			human.Plural(cheapest.NumGPUs(), "GPU"), cheapest.Load.Start.Finding().Text)
	}
	return found, nil
}

// oneFewer shows how the best fleet fares with one instance fewer.
func oneFewer(ctx context.Context, sel *search.Selection, best *search.Outcome, a *Answer) (metrics.Findings, error) {
	o, err := sel.OneFewer(ctx, best)
	a.OneFewer = search.FleetOf(sel.Space().Scope(), o)
	return lockStepOf(o, best), err
}

// lockStepOf warns if the users fell into lock step on a smaller fleet, which may be nil, but not on the best one.
// That may be why the smaller one fails.
func lockStepOf(smaller, best *search.Outcome) (found metrics.Findings) {
	if smaller == nil || smaller.Passed || best.Findings().Has("lock_step") {
		return nil
	}
	for _, f := range smaller.Findings() {
		if f.Code == "lock_step" {
			found.Join(f.Reworded("With one instance fewer: %s", f.Text))
		}
	}
	return found
}

// settleRanges runs the best fleet again if its trial could not rule out that the load is near its capacity. It
// has its error ranges if it keeps up with passes at their slow end. A large trace is not worth two more runs.
func settleRanges(ctx context.Context, lab *sweep.Lab, best *search.Outcome, a *Answer) error {
	const mostCalls = 50_000
	if e := a.Best.Expected; e == nil || !e.Unchecked || a.Best.Estimated || best.Calls > mostCalls {
		return nil
	}
	p := *best.Point
	p.RangeCheck = true
	t, err := lab.Run(ctx, &p, false)
	if err == nil && t.Status == study.OK {
		a.Best.Expected = t.Expected()
	}
	return err
}
