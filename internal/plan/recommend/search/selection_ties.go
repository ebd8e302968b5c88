package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
)

// equalCostNeighbours returns the candidates that cost as much as a fleet, and differ from it on one axis.
func (s *Search) equalCostNeighbours(o *Outcome) (list []space.Candidate) {
	for _, shape := range s.space.Likely() {
		if shape.IsAdvisory() || shape.Differences(o.Shape) != 1 {
			continue
		}
		for _, c := range (Limit{s.scope.MaxGPUs, o.Cost()}).Largest(shape, o) {
			if c.Cost() == o.Cost() && !c.IsRedundant() {
				list = append(list, c)
			}
		}
	}
	return list
}

// tieCandidates returns the neighbours of the best fleet that may replace it by their headroom.
func (s *Search) tieCandidates(best *Outcome) []space.Candidate {
	// Other routers are skipped: a full answer has sized them already, and a brief one leaves them out.
	router := best.Labels()[tunable.Router]
	return slices.DeleteFunc(s.equalCostNeighbours(best), func(c space.Candidate) bool {
		return !c.Has(tunable.Router, router) || !s.mayReplace(c.Shape, best)
	})
}

// nearTies is [Search.tieCandidates] without the many pairs that differ from the best fleet in both pools.
func (s *Search) nearTies(best *Outcome) []space.Candidate {
	return slices.DeleteFunc(s.tieCandidates(best), func(c space.Candidate) bool {
		return c.Kind == best.Kind &&
			c.Part(space.Prefill) != best.Part(space.Prefill) &&
			c.Part(space.Decode) != best.Part(space.Decode)
	})
}

// tieList lists the candidates that are tried at the cost of the best fleet.
type tieList func(best *Outcome) []space.Candidate

// breakTies picks among the fleets that cost as much as the best one, which may be nil. Today's values and the
// engine's defaults come first. Headroom then decides, first among the fleets that keep those defaults.
//
// Among fleets with equal headroom, the simpler one wins.
func (sel *Selection) breakTies(ctx context.Context, best *Outcome, ties tieList) (*Outcome, error) {
	best, err := sel.keepSettings(ctx, best)
	if err != nil || best == nil {
		return nil, err
	}
	best, err = sel.mostHeadroom(ctx, best, ties)
	if err != nil || best == nil {
		return nil, err
	}
	return sel.leaveDefaults(ctx, best, ties)
}

// keepSettings tries the best fleet, which may be nil, with more of today's values and of the engine's defaults. It
// returns the best fleet after that, so a value changes only if keeping it would cost more.
func (sel *Selection) keepSettings(ctx context.Context, best *Outcome) (*Outcome, error) {
	if best == nil {
		return nil, nil
	}

	nearer := sel.space.NearerToToday(best.Shape)
	if best.Key() != sel.explorer.excerptWinner { // otherwise the excerpt has compared these shapes
		nearer = append(nearer, sel.space.NearerToDefaults(best.Shape)...)
	}
	for _, shape := range nearer {
		if _, err := sel.baseSearch.Resize(ctx, shape, best.Candidate, Limit{sel.scope.MaxGPUs, best.Cost()}); err != nil {
			return nil, err
		}

		other, err := sel.confirmer.confirmCheapest(ctx)
		if err != nil {
			return nil, err
		}
		if other != best {
			return sel.keepSettings(ctx, other)
		}
	}
	return best, nil
}

// mostHeadroom returns the fleet with the most headroom, to within 10 points, among those that hold and cost as much as
// best. It ignores fleets that change more of the engine's defaults than best does.
func (sel *Selection) mostHeadroom(ctx context.Context, best *Outcome, ties tieList) (*Outcome, error) {
	const stepPercent = 10
	contenders, err := sel.pickContenders(ctx, best, ties, func(shape *space.Shape) bool {
		return shape.Tuned() <= best.Tuned()
	})
	if err != nil {
		return nil, err
	}

	survivors, err := sel.checks().bisectContenders(ctx, contenders, stepPercent, func(*finalist) int { return 0 })
	if err != nil {
		return nil, err
	}

	// Among the fleets for a batch job, one that ends clearly earlier costs less.
	winner := survivors[0]
	if best.Job() != nil && best.Load.SpanS == 0 {
		const maxTimeRatio = 0.99
		for _, f := range survivors {
			if f.Job().EndMs < maxTimeRatio*winner.Job().EndMs {
				winner = f
			}
		}
	}
	return sel.confirmer.preferFinalist(ctx, winner)
}

// minHeadroomGain is the extra headroom, in percentage points, that justifies changing one of the engine's defaults.
const minHeadroomGain = 15

// leaveDefaults returns a fleet that costs as much as best and gains [minHeadroomGain] by changing a default of the
// engine, or else best. The gain must show on each traffic on which the headroom is measured.
func (sel *Selection) leaveDefaults(ctx context.Context, best *Outcome, ties tieList) (*Outcome, error) {
	const step = HeadroomStep
	isTuned := func(shape *space.Shape) bool { return shape.Tuned() > best.Tuned() }

	// A tuned fleet must win by at least one step, since a tie keeps the default. So its handicap is one step less than
	// the required gain.
	handicap := func(f *finalist) int { return (minHeadroomGain - step) * space.OneIf(isTuned(f.Shape)) }

	contenders, err := sel.pickContenders(ctx, best, ties, isTuned)
	if err != nil {
		return nil, err
	}

	incumbent, winner := contenders[0], contenders[0]
	if gains, err := sel.checks().anyGains(ctx, incumbent, contenders[1:]); err != nil || !gains {
		return best, err
	}

	uses := sel.Settled().Uses()
	for _, s := range []*Search{uses.Checks, uses.Headroom} {
		if s == nil {
			continue
		}
		contenders, err = s.bisectContenders(ctx, contenders, step, handicap)
		if err != nil || contenders[0] == incumbent {
			return best, err
		}
		winner = contenders[0]
		contenders = []*finalist{incumbent, winner}
	}
	return sel.confirmer.preferFinalist(ctx, winner)
}

// anyGains tests whether any of the other fleets passes at [minHeadroomGain] above the incumbent's headroom. Usually
// none does. An answer without a margin needs the incumbent's headroom anyway, so there this test adds only one trial per
// fleet.
func (s *Search) anyGains(ctx context.Context, incumbent *finalist, others []*finalist) (bool, error) {
	if len(others) == 0 {
		return false, nil
	}
	b, err := s.BisectLoad(incumbent.Outcome, AllLoads(incumbent.Outcome), func(load float64) (sweep.Verdict, error) {
		passes, err := s.passesAt(ctx, incumbent, int(load))
		return sweep.VerdictOf(passes), err
	})
	if err != nil {
		return false, err
	}

	passed, err := MapParallel(ctx, s.scope.Lab, others, func(ctx context.Context, f *finalist) (bool, error) {
		return s.passesAt(ctx, f, int(b.Meets)+minHeadroomGain)
	})
	return slices.Contains(passed, true), err
}

// passesAt tests whether a fleet meets the target at a percentage of the load. Above [sweep.MaxHeadroomPercent] it
// returns false without a trial.
func (s *Search) passesAt(ctx context.Context, f *finalist, percent int) (bool, error) {
	if percent > sweep.MaxHeadroomPercent {
		return false, nil
	}
	t, err := s.Scaled(ctx, f.Base, float64(percent)/100)
	return err == nil && t.Meets(&s.scope.Lab.Target), err
}

// mayReplace reports whether a shape may replace the best fleet by having more headroom. It may not if it is advisory,
// adds buckets or levers, drops prefix caching, or changes more of today's settings. The headroom of an unmeasured
// shape is less certain, so it replaces a measured fleet only if that fleet barely passes.
func (s *Search) mayReplace(shape *space.Shape, best *Outcome) bool {
	addsBuckets := shape.Kind == space.SeveralBuckets && best.Kind != shape.Kind
	dropsCaching := shape.DropsPrefixCaching() && !best.DropsPrefixCaching()
	asksMore := shape.IsAdvisory() ||
		addsBuckets ||
		dropsCaching ||
		len(shape.Levers()) > len(best.Levers()) ||
		shape.Changes() > best.Changes()
	isLessCertain := best.IsMeasured() && !shape.IsMeasured()
	return !asksMore && (!isLessCertain || s.barelyPasses(best))
}

// barelyPasses reports whether an outcome has used up over half of the allowed misses, or of some budget.
func (s *Search) barelyPasses(o *Outcome) bool {
	missedFraction := 1 - optional.Or(o.Attainment, -1)
	return missedFraction > (1-s.scope.Lab.Target.Attain)/2 || slo.Tightness(o.Objectives...) > 0.5
}

// pickContenders returns the best fleet, followed by up to two admitted fleets of the same cost whose latencies stay
// furthest below the SLO's limits. A fleet with the same instance counts as an earlier contender must have a higher
// attainment or stay further below the limits.
func (sel *Selection) pickContenders(
	ctx context.Context, best *Outcome, ties tieList, admits func(*space.Shape) bool,
) (contenders []*finalist, err error) {
	const maxContenders = 3

	if !sel.explorer.hasComparedTies(best) {
		admitted := slices.DeleteFunc(ties(best), func(c space.Candidate) bool { return !admits(c.Shape) })
		admitted, err = sel.promisingTies(ctx, best, admitted)
		if err != nil {
			return nil, err
		}
		err = sel.confirmer.tryAsFinalists(ctx, admitted)
	}

	target := &sel.scope.Lab.Target
	tied := slices.DeleteFunc(slices.Clone(sel.confirmer.finalists), func(f *finalist) bool {
		isTied := f.Outcome != nil && !f.isUndersized && f.Cost() == best.Cost()
		return f.Outcome != best && !(isTied && admits(f.Shape) && sel.baseSearch.mayReplace(f.Shape, best))
	})
	slices.SortStableFunc(tied, func(a, b *finalist) int {
		bestFirst := space.OneIf(b.Outcome == best) - space.OneIf(a.Outcome == best)
		return cmp.Or(
			bestFirst,
			cmp.Compare(a.Pressure(target), b.Pressure(target)),
			simplerFirst(a.Outcome, b.Outcome),
		)
	})

	// The first pass takes one fleet for each set of instance counts. The second adds fleets that promise more.
	for _, onlyNewCounts := range []bool{true, false} {
		for _, f := range tied {
			isDuplicate := func(other *finalist) bool {
				promisesMore := f.Pressure(target) < other.Pressure(target) || f.Attained() > other.Attained()
				return slices.Equal(f.Counts, other.Counts) && (onlyNewCounts || !promisesMore)
			}
			if len(contenders) < maxContenders && !slices.ContainsFunc(contenders, isDuplicate) {
				contenders = append(contenders, f)
			}
		}
	}
	return contenders, err
}

// bisectContenders returns the fleets that take the most traffic, up to twice the load. It bisects the percentage of
// the load in multiples of step, and drops a fleet that fails where another passes. Each fleet's load is raised by its
// handicap, in percentage points.
func (s *Search) bisectContenders(
	ctx context.Context, survivors []*finalist, step int, handicap func(*finalist) int,
) ([]*finalist, error) {
	const maxPercent = sweep.MaxHeadroomPercent
	bracket := sweep.NewHeadroom(step)
	bracket.Propose = func() float64 { return nextLoad(bracket.Meets, bracket.Fails, survivors[0].Outcome, step) }

	err := bracket.Narrow(0, func(load float64) (sweep.Verdict, error) {
		if len(survivors) == 1 {
			return sweep.Unknown, nil
		}

		passedPercent := int(bracket.Meets)
		percent := int(load)
		passing, err := MapParallel(ctx, s.scope.Lab, survivors,
			func(ctx context.Context, f *finalist) (*finalist, error) {
				fleetPercent := percent + handicap(f)
				if fleetPercent > maxPercent {
					return nil, nil
				}
				defer s.prefetchLoads(
					f.Base,
					max(passedPercent+5, (passedPercent+percent)/2/step*step)+handicap(f),
					min(maxPercent, fleetPercent+step),
				)()
				if passes, err := s.passesAt(ctx, f, fleetPercent); !passes {
					return nil, err
				}
				return f, nil
			})

		// A load at which every fleet fails drops none of them.
		passing = slices.DeleteFunc(passing, func(f *finalist) bool { return f == nil })
		if len(passing) > 0 {
			survivors = passing
		}
		return sweep.VerdictOf(len(passing) > 0), err
	})
	return survivors, err
}
