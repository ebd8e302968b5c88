package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
)

// neighbours returns the candidates that cost as much as a fleet, and differ from it on one axis.
func (s *Search) neighbours(o *Outcome) (list []space.Candidate) {
	for _, h := range s.space.Likely() {
		if h.IsAdvisory() || h.Differences(o.Shape) != 1 {
			continue
		}
		for _, c := range (Limit{s.scope.MaxGPUs, o.Cost()}).Largest(h, o) {
			if c.Cost() == o.Cost() && !c.IsRedundant() {
				list = append(list, c)
			}
		}
	}
	return list
}

// ties returns the neighbours of the best fleet that may replace it by their headroom.
func (s *Search) ties(best *Outcome) []space.Candidate {
	router := best.Labels()[tunable.Router] // a full answer has sized the other routers, and a brief one leaves them out
	return slices.DeleteFunc(s.neighbours(best), func(c space.Candidate) bool {
		return !c.Has(tunable.Router, router) || !s.mayReplace(c.Shape, best)
	})
}

// nearTies is [Search.ties] without the many that change both pools.
func (s *Search) nearTies(best *Outcome) []space.Candidate {
	return slices.DeleteFunc(s.ties(best), func(c space.Candidate) bool {
		return c.Kind == best.Kind && c.Part(space.Prefill) != best.Part(space.Prefill) && c.Part(space.Decode) != best.Part(space.Decode)
	})
}

// tieList lists the candidates that are tried at the cost of the best fleet.
type tieList func(best *Outcome) []space.Candidate

// enter tries candidates on the given traffic, and makes finalists of those that pass.
func (sel *Selection) enter(ctx context.Context, list []space.Candidate) error {
	outcomes, err := Each(ctx, sel.scope.Lab, list, sel.baseSearch.Try)
	if err != nil {
		return err
	}
	for _, o := range outcomes {
		if o.Passed {
			sel.addFinalist(o, 0)
		}
	}
	return nil
}

// breakTies picks among the fleets that cost as much as the best one, which may be nil. Today's values and the
// engine's defaults come first. Headroom then decides, first among the fleets that keep those defaults.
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
	if best.Key() != sel.proposed { // or else an excerpt has compared them
		nearer = append(nearer, sel.space.NearerToDefaults(best.Shape)...)
	}
	for _, h := range nearer {
		if _, err := sel.baseSearch.Resize(ctx, h, best.Candidate, Limit{sel.scope.MaxGPUs, best.Cost()}); err != nil {
			return nil, err
		}
		other, err := sel.confirm(ctx)
		if err != nil {
			return nil, err
		}
		if other != best {
			return sel.keepSettings(ctx, other)
		}
	}
	return best, nil
}

// mostHeadroom returns the fleet that holds and takes the most traffic, to a tenth, at the cost of the best one. It
// leaves no more of the engine's defaults.
func (sel *Selection) mostHeadroom(ctx context.Context, best *Outcome, ties tieList) (*Outcome, error) {
	const step = 10
	contenders, err := sel.contenders(ctx, best, ties, func(h *space.Shape) bool { return h.Tuned() <= best.Tuned() })
	if err != nil {
		return nil, err
	}
	left, err := sel.Uses().Checks.outlasting(ctx, contenders, step, func(*finalist) int { return 0 })
	if err != nil {
		return nil, err
	}
	winner := left[0]
	if best.Job() != nil && best.Load.SpanS == 0 { // an earlier end costs less
		const clearly = 0.99
		for _, k := range left {
			if k.Job().EndMs < clearly*winner.Job().EndMs {
				winner = k
			}
		}
	}
	return sel.prefer(ctx, winner)
}

// leastGain is the headroom, in points, for which a fleet may leave one of the engine's defaults.
const leastGain = 15

// leaveDefaults returns a fleet of the best one's cost that gains [leastGain] by leaving a default, or else the best
// one. It must gain that on all the traffic on which the headroom is measured.
func (sel *Selection) leaveDefaults(ctx context.Context, best *Outcome, ties tieList) (*Outcome, error) {
	const step = HeadroomStep
	isTuned := func(h *space.Shape) bool { return h.Tuned() > best.Tuned() }
	handicap := func(k *finalist) int { return (leastGain - step) * space.OneIf(isTuned(k.Shape)) } // a draw keeps the default
	left, err := sel.contenders(ctx, best, ties, isTuned)
	if err != nil {
		return nil, err
	}
	plain, winner := left[0], left[0]
	if gains, err := sel.Uses().Checks.anyGains(ctx, plain, left[1:]); err != nil || !gains {
		return best, err
	}
	for _, s := range []*Search{sel.Uses().Checks, sel.Uses().Headroom} {
		if s == nil {
			continue
		}
		left, err = s.outlasting(ctx, left, step, handicap)
		if err != nil || left[0] == plain {
			return best, err
		}
		winner = left[0]
		left = []*finalist{plain, winner}
	}
	return sel.prefer(ctx, winner)
}

// anyGains reports whether one of some fleets passes at [leastGain] above the headroom of a plain one. Mostly none does,
// and the answer needs that headroom anyway, so each of them costs one trial.
func (s *Search) anyGains(ctx context.Context, plain *finalist, others []*finalist) (bool, error) {
	if len(others) == 0 {
		return false, nil
	}
	b, err := s.BisectLoad(plain.Outcome, func(load float64) (sweep.Verdict, error) {
		passes, err := s.passesAt(ctx, plain, int(load))
		return sweep.VerdictOf(passes), err
	})
	if err != nil {
		return false, err
	}
	passed, err := Each(ctx, s.scope.Lab, others, func(ctx context.Context, k *finalist) (bool, error) {
		return s.passesAt(ctx, k, int(b.Meets)+leastGain)
	})
	return slices.Contains(passed, true), err
}

// passesAt reports whether a fleet meets the target at a percentage of the load, up to [sweep.MostPercent].
func (s *Search) passesAt(ctx context.Context, k *finalist, percent int) (bool, error) {
	if percent > sweep.MostPercent {
		return false, nil
	}
	t, err := s.Scaled(ctx, k.Base, float64(percent)/100)
	return err == nil && t.Meets(&s.scope.Lab.Target), err
}

// prefer puts a finalist before the others of its cost, and returns the best fleet that holds.
func (sel *Selection) prefer(ctx context.Context, winner *finalist) (*Outcome, error) {
	for _, k := range sel.finalists {
		winner.preference = max(winner.preference, k.preference+1)
	}
	return sel.confirm(ctx)
}

// mayReplace reports whether headroom may decide between a shape and the best fleet. It never outweighs today's
// settings, prefix caching, a lever's condition or a router that does not exist. The headroom of a kind of fleet that was never
// measured is less certain, and counts only if the best fleet barely passes.
func (s *Search) mayReplace(h *space.Shape, best *Outcome) bool {
	addsBuckets := h.Kind == space.SeveralBuckets && best.Kind != h.Kind
	dropsCaching := h.DropsPrefixCaching() && !best.DropsPrefixCaching()
	asksMore := h.IsAdvisory() || addsBuckets || dropsCaching || len(h.Levers()) > len(best.Levers()) || h.Changes() > best.Changes()
	isLessCertain := best.IsMeasured() && !h.IsMeasured()
	return !asksMore && (!isLessCertain || s.barelyPasses(best))
}

// barelyPasses reports whether an outcome has used up half of the misses that the target allows.
func (s *Search) barelyPasses(o *Outcome) bool {
	return 1-o.Attained() > (1-s.scope.Lab.Target.Attain)/2
}

// contenders returns the best fleet, and then the few admitted ones of its cost that stay furthest from their bounds.
// Each has other numbers of instances than those before it, or else attains more or stays further from the bounds.
func (sel *Selection) contenders(ctx context.Context, best *Outcome, ties tieList, admits func(*space.Shape) bool) (list []*finalist, err error) {
	const most = 3
	if sel.excerpt == nil { // an excerpt has compared them
		err = sel.enter(ctx, slices.DeleteFunc(ties(best), func(c space.Candidate) bool { return !admits(c.Shape) }))
	}
	target := &sel.scope.Lab.Target
	tied := slices.DeleteFunc(slices.Clone(sel.finalists), func(k *finalist) bool {
		isTied := k.Outcome != nil && !k.undersized && k.Cost() == best.Cost()
		return k.Outcome != best && !(isTied && admits(k.Shape) && sel.baseSearch.mayReplace(k.Shape, best))
	})
	slices.SortStableFunc(tied, func(a, b *finalist) int {
		bestFirst := space.OneIf(b.Outcome == best) - space.OneIf(a.Outcome == best)
		return cmp.Or(bestFirst, cmp.Compare(a.Pressure(target), b.Pressure(target)), simplerFirst(a.Outcome, b.Outcome))
	})
	for _, newLayouts := range []bool{true, false} {
		for _, k := range tied {
			isLike := func(other *finalist) bool {
				promisesMore := k.Pressure(target) < other.Pressure(target) || k.Attained() > other.Attained()
				return slices.Equal(k.Counts, other.Counts) && (newLayouts || !promisesMore)
			}
			if len(list) < most && !slices.ContainsFunc(list, isLike) {
				list = append(list, k)
			}
		}
	}
	return list, err
}

// outlasting returns the fleets that take the most traffic, up to twice the load. It bisects the percentage of the
// load in steps, and drops a fleet when it fails where another passes. Each gets its handicap on top, in points.
func (s *Search) outlasting(ctx context.Context, left []*finalist, step int, handicap func(*finalist) int) ([]*finalist, error) {
	const most = sweep.MostPercent
	b := sweep.NewHeadroom(step)
	b.Propose = func() float64 { return nextLoad(b.Meets, b.Fails, left[0].Outcome, step) }
	err := b.Narrow(0, func(load float64) (sweep.Verdict, error) {
		if len(left) == 1 {
			return sweep.Unknown, nil
		}
		holds := int(b.Meets)
		percent := int(load)
		passing, err := Each(ctx, s.scope.Lab, left, func(ctx context.Context, k *finalist) (*finalist, error) {
			own := percent + handicap(k)
			if own > most {
				return nil, nil
			}
			defer s.guessLoads(k.Base, max(holds+5, (holds+percent)/2/step*step)+handicap(k), min(most, own+step))()
			if passes, err := s.passesAt(ctx, k, own); !passes {
				return nil, err
			}
			return k, nil
		})
		passing = slices.DeleteFunc(passing, func(k *finalist) bool { return k == nil })
		if len(passing) > 0 {
			left = passing
		}
		return sweep.VerdictOf(len(passing) > 0), err
	})
	return left, err
}
