package recommend

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/workload"
)

// findHeadroom finds how much more traffic the best fleet takes.
func findHeadroom(
	ctx context.Context, settled *search.Settled, best *search.Outcome, answer *Answer,
) (metrics.Findings, error) {
	arrival := &best.Point.Plan.Arrival
	if isBurst := arrival.DrawnArrivals() != nil && arrival.Rate == nil; isBurst {
		return nil, nil
	}
	if !best.Reached() { // the findings of the best fleet say why
		return nil, nil
	}

	uses := settled.Uses()
	if loads, isCovered := settled.LoadsAboveMargin(best); isCovered {
		findings, err := searchHeadroom(ctx, uses, loads, best, answer)
		if err != nil || optional.Or(answer.Headroom, 0) > 1 {
			return findings, err
		}

		holds, err := tryCoveredLoad(ctx, uses, loads.Held/100, best, answer)
		if err != nil || holds {
			return findings, err
		}
	}
	return searchHeadroom(ctx, uses, search.AllLoads(best), best, answer)
}

// searchHeadroom finds the highest of some loads that holds: first on the given traffic, and then on its copies. It replaces
// the result of an earlier search.
func searchHeadroom(
	ctx context.Context, uses search.TrafficSources, loads search.LoadRange, best *search.Outcome, answer *Answer,
) (metrics.Findings, error) {
	answer.Loads = nil
	answer.addLoad(1, best.Trial)

	findings, err := narrowHeadroom(ctx, uses.Checks, loads, best, answer)
	if err != nil || uses.Headroom == nil || answer.Headroom == nil {
		return findings, err
	}
	return findings, confirmHeadroom(ctx, uses, loads, best, answer)
}

// tryCoveredLoad records the load that the margin covers as the headroom, and reports whether it holds. It needs the
// runs of any other load, because some times do not scale with the servers' speed, such as a user's pauses.
func tryCoveredLoad(
	ctx context.Context, uses search.TrafficSources, factor float64, best *search.Outcome, answer *Answer,
) (bool, error) {
	answer.addLoad(1, best.Trial) // an inconclusive miss has removed it
	for _, s := range []*search.Search{uses.Checks, uses.BeforeCopies} {
		t, err := s.Scaled(ctx, best.Base, factor)
		if err != nil || !t.Meets(&answer.Target) || !t.Reached() {
			return false, err
		}
		answer.addLoad(factor, t)
	}

	if uses.Headroom == nil {
		return true, nil
	}
	t, err := uses.Headroom.Scaled(ctx, best.Base, factor)
	return err == nil && t.Meets(&answer.Target), err
}

// percentOf converts a load factor to a rounded percentage, since the headroom's steps are whole percentages.
func percentOf(factor float64) float64 { return math.Round(100 * factor) }

// confirmHeadroom lowers the headroom to the highest load that also holds on the copies. It first tries the highest
// load that has passed, or the lowest step if the runs have many copies, and then bisects.
func confirmHeadroom(
	ctx context.Context, uses search.TrafficSources, loads search.LoadRange, best *search.Outcome, answer *Answer,
) error {
	bracket := loads.Bracket()
	first := percentOf(*answer.Headroom)
	bracket.Grid = slices.DeleteFunc(bracket.Grid, func(percent float64) bool { return percent > first })
	if len(bracket.Grid) == 0 {
		return nil
	}
	if uses.Headroom.HasManyCopies() {
		first = bracket.Grid[0]
	}
	if loads.StepsDown {
		bracket.Propose = func() float64 { return bracket.Fails - search.HeadroomStep }
	}

	return bracket.Narrow(first, func(percent float64) (sweep.Verdict, error) {
		factor := percent / 100
		t, err := uses.BeforeCopies.Scaled(ctx, best.Base, factor) // the bisection may have skipped this load
		if err != nil {
			return sweep.Unknown, err
		}
		answer.addLoad(factor, t)
		if !t.Meets(&answer.Target) {
			return sweep.Misses, nil
		}

		// The load passes on the given traffic. An inconclusive trial on the copies does not count against it.
		t, err = uses.Headroom.Scaled(ctx, best.Base, factor)
		if err != nil || t.Meets(&answer.Target) || whyInconclusive(t, &answer.Target) != nil {
			return sweep.Holds, err
		}
		answer.addLoad(factor, t)
		answer.Loads[len(answer.Loads)-1].Repeated = true
		return sweep.Misses, nil
	})
}

// narrowHeadroom finds the highest of some loads at which the best fleet passes. A trial counts as a pass only if it really
// reached the requested load.
func narrowHeadroom(
	ctx context.Context, s *search.Search, loads search.LoadRange, best *search.Outcome, answer *Answer,
) (findings metrics.Findings, err error) {
	target := &answer.Target
	var miss *study.Trial // at the lowest load that has not held
	bracket, err := s.BisectLoad(best, loads, func(percent float64) (sweep.Verdict, error) {
		t, err := s.Scaled(ctx, best.Base, percent/100)
		if err != nil || !t.Meets(target) || !t.Reached() {
			miss = t
			return sweep.Misses, err
		}
		answer.addLoad(percent/100, t)
		return sweep.Holds, nil
	})
	if err != nil || miss == nil {
		return nil, err
	}

	// An inconclusive miss becomes a warning. If no higher load has passed either, the headroom is unknown.
	for _, f := range whyInconclusive(miss, target) {
		findings.Join(f.Reworded("With %v %% more traffic: %s", bracket.Fails-100, f.Text).AtMost(metrics.Caution))
	}
	if findings == nil {
		answer.addLoad(bracket.Fails/100, miss)
	} else if len(answer.Loads) == 1 {
		answer.Headroom, answer.Loads = nil, []study.Load{}
		answer.HeadroomIsBound = false
	}
	return findings, nil
}

// whyInconclusive returns why a trial does not show whether the fleet takes its load, or nil if it does.
func whyInconclusive(t *study.Trial, target *study.Target) (why metrics.Findings) {
	switch {
	case t.Status != study.OK:
		why.Join(t.FindingOfReason("load_not_reached", "The trial could not run"))
	case !t.Reached() && !t.MissesAnyway(target):
		why = sweep.Shortfall(t)
	}
	return why
}

// addLoad records the trial of the best fleet under a multiple of the load, and keeps the loads in rising order. A miss
// ends the list, so the headroom is the last load before it.
func (a *Answer) addLoad(factor float64, t *study.Trial) {
	meets := t.Meets(&a.Target)
	a.Loads = slices.DeleteFunc(a.Loads, func(l study.Load) bool {
		return l.Factor == factor || (l.Factor > factor && !meets)
	})
	a.Loads = append(a.Loads, study.Load{
		Factor:  factor,
		Result:  t.ResultUnder(&a.Target),
		Meets:   meets,
		Latency: t.LatencyAt(&a.Target),
	})
	slices.SortFunc(a.Loads, func(x, y study.Load) int { return cmp.Compare(x.Factor, y.Factor) })

	for _, l := range a.Loads {
		if l.Meets {
			a.Headroom = &l.Factor
		}
	}
	a.HeadroomIsBound = a.Loads[len(a.Loads)-1].Meets
}

// checkCommonStart warns if a cheaper fleet misses the target only because a closed loop starts all its slots at once.
// It tries each initial shape at its largest size below the best fleet's cost.
func checkCommonStart(
	ctx context.Context, s *search.Search, best *search.Outcome,
) (findings metrics.Findings, err error) {
	if best.Load == nil || best.Load.Start == nil {
		return nil, nil
	}

	scope := s.Space().Scope()
	cheaper := search.UpTo(scope.MaxGPUs).Below(best)
	var candidates []space.Candidate
	for _, shape := range s.Space().InitialShapes() {
		if sizes := cheaper.Largest(shape, best); len(sizes) > 0 {
			candidates = append(candidates, shape.AuxiliaryWith().WithCounts(sizes[0].Counts...))
		}
	}

	outcomes, err := search.MapParallel(ctx, scope.Lab, candidates,
		func(ctx context.Context, c space.Candidate) (*search.Outcome, error) {
			return s.Run(ctx, c, false)
		})
	if err != nil {
		return nil, err
	}

	// The finding names no setup, so among fleets of equal cost it quotes the nearest miss.
	isBetter := func(a, b *search.Outcome) bool {
		return cmp.Or(cmp.Compare(a.Cost(), b.Cost()), s.CompareNearness(a, b)) < 0
	}
	var cheapest *search.Outcome
	for _, o := range outcomes {
		if o.FailsByStart(&scope.Lab.Target) && (cheapest == nil || isBetter(o, cheapest)) {
			cheapest = o
		}
	}

	if cheapest != nil {
		findings.Add("common_start",
			"The start of the run decides this answer, because without it a cheaper fleet of %s would meet the SLO. %s",
			human.Counted(cheapest.NumGPUs(), "GPU"), cheapest.StartFinding().Text)
	}
	return findings, nil
}

// runOneFewer sets answer.OneFewer to the result of the best fleet with one instance fewer.
func runOneFewer(
	ctx context.Context, settled *search.Settled, best *search.Outcome, answer *Answer,
) (metrics.Findings, error) {
	o, err := settled.OneFewer(ctx, best)
	answer.OneFewer = search.FleetOf(settled.Space().Scope(), o)
	return lockStepFindings(o, best), err
}

// oneFewerMayShow reports whether the first screen may depend on [runOneFewer]. The screen shows the smaller fleet if
// the headroom is unknown, and warns if a closed loop falls into lock step on that fleet.
func oneFewerMayShow(best *search.Outcome, answer *Answer) bool {
	arrival := &best.Point.Plan.Arrival
	return (answer.Headroom == nil && answer.MaxLoad == nil) ||
		arrival.Users != nil || arrival.Mode == workload.ModeConcurrency
}

// lockStepFindings warns if the users fell into lock step on a smaller fleet, which may be nil, but not on the best
// one. That may be why the smaller one fails.
func lockStepFindings(smaller, best *search.Outcome) (findings metrics.Findings) {
	if smaller == nil || smaller.Passed || best.Findings().Has("lock_step") {
		return nil
	}
	for _, f := range smaller.Findings() {
		if f.Code == "lock_step" {
			findings.Join(f.Reworded("With one instance fewer: %s", f.Text))
		}
	}
	return findings
}

// checkErrorRanges runs the best fleet again if its trial could not rule out that the load is near its capacity. The
// fleet gets error ranges if it keeps up with forward passes at the slow end of their range. A large trace is not worth
// the two extra runs.
func checkErrorRanges(ctx context.Context, trialBuilder *sweep.TrialBuilder, best *search.Outcome, answer *Answer) error {
	const maxCalls = 50_000
	if e := answer.Best.Expected; e == nil || !e.Unchecked || answer.Best.Estimated || best.Calls > maxCalls {
		return nil
	}

	point := *best.Point
	point.RangeCheck = true
	t, err := trialBuilder.Run(ctx, &point, false)
	if err == nil && t.Status == study.OK {
		answer.Best.Expected = t.Expected()
	}
	return err
}
