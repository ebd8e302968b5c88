package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// A side question asks for the answer with one input changed. It sizes the winner's shape, and then gives each other
// shape one trial just below that cost. Other shapes matter because more instances do not shorten a forward pass, and
// because a fleet of one instance can shrink only by changing its layout.

// otherShapes returns the single-pool shapes on a fleet's GPU type that a side question tries, the most similar first.
// These are the initial shapes and the shapes with the fleet's router. With onlyLayouts, they must instead have the
// held router and engine settings. onlyLayouts is ignored if the user has given the grid.
func (st *Settled) otherShapes(fleet *Outcome, onlyLayouts bool) []*space.Shape {
	var single *space.Shape
	if fleet.Kind == space.OnePool {
		single = fleet.Shape
	}
	heldValues := st.scope.HeldValues(fleet.Shape, single)

	shapes := lists.Filter(space.OfKind(st.space.Shapes(), space.OnePool), func(shape *space.Shape) bool {
		switch {
		case shape == fleet.Shape || shape.GPU != fleet.GPU:
			return false
		case onlyLayouts && st.scope.Axes == nil:
			return st.scope.HasHeldValues(shape, heldValues, "")
		}
		return shape.IsInitial() || shape.Has(tunable.Router, heldValues[tunable.Router])
	})

	slices.SortStableFunc(shapes, func(a, b *space.Shape) int {
		return cmp.Compare(a.Differences(fleet.Shape), b.Differences(fleet.Shape))
	})
	return shapes
}

// tryOtherShapes sizes the shapes of [Settled.otherShapes] within a limit. cheapest is the best result so far, or
// nil, and is returned unless a shape beats it. sizeShape sizes one shape, starting from its largest candidate. A
// brief answer tries only other layouts.
func (st *Settled) tryOtherShapes(
	fleet, cheapest *Outcome, limit Limit, sizeShape func(space.Candidate, Limit) (*Outcome, error),
) (*Outcome, error) {
	for _, shape := range st.otherShapes(fleet, st.isBrief) {
		below := limit.Below(cheapest)
		if cheapest != nil && st.isBrief { // a smaller gain may be an error of the rough sizing
			below = limit.clearlyBelow(cheapest)
		}
		for _, largest := range below.Largest(shape, nil) {
			other, err := sizeShape(largest, below)
			if err != nil {
				return nil, err
			}
			cheapest = betterPassing(cheapest, other)
		}
	}
	return cheapest, nil
}

// clearlyBelow narrows a limit to the candidates that undercut an outcome by more than [sweep.Tolerance].
func (l Limit) clearlyBelow(o *Outcome) Limit {
	const rounding = 1e-9
	l.maxCost = min(l.maxCost, o.Cost()/sweep.Tolerance-rounding)
	return l
}

// Changes returns, by axis, the labels of a shape that the other shape does not have.
func Changes(shape, other *space.Shape) (changes map[string]string) {
	changes = map[string]string{}
	for axis, label := range shape.Labels() {
		if !other.Has(axis, label) {
			changes[axis] = label
		}
	}
	return changes
}

// SizeWith returns the cheapest fleet with a change to its servers, or nil. s and limit are as for [Settled.Size].
// sizeFactor is a guess of the result, as a multiple of the best fleet. A factor above 1 also declares that the change
// cannot save GPUs.
func (st *Settled) SizeWith(
	ctx context.Context,
	s *Search,
	best *Outcome,
	change func(*sweep.Point) []keys.Assignment,
	sizeFactor float64,
	limit Limit,
) (*Outcome, error) {
	o, err := st.Size(ctx, s, st.withChange(best.Shape, change), best.Times(sizeFactor), limit)
	isImplausible := sizeFactor < 1 && costsMore(o, best) // screening may overestimate the size
	if err == nil && isImplausible && s != st.Uses().Checks {
		o, err = st.Size(ctx, st.Uses().Checks, st.withChange(best.Shape, change), best.Candidate, limit)
	}
	if err != nil {
		return nil, err
	}

	// A change that cannot save GPUs needs at least the best fleet, whatever a short trace shows.
	if sizeFactor > 1 && !costsMore(o, best) {
		return st.AtLeast(ctx, o, best)
	}

	return st.tryOtherShapes(best, o, limit, func(c space.Candidate, limit Limit) (*Outcome, error) {
		if sizeFactor > 1 && st.knownMisses.rulesOut(s, c) {
			return nil, nil
		}

		other, err := st.Size(ctx, s, st.withChange(c.Shape, change), c, limit)
		if sizeFactor > 1 && costsMore(best, other) { // it has passed by chance
			return nil, err
		}
		return other, err
	})
}

// withChange returns an auxiliary copy of a shape with a change to its servers.
func (st *Settled) withChange(shape *space.Shape, change func(*sweep.Point) []keys.Assignment) *space.Shape {
	b, _, err := space.Smallest(shape).Configure()
	if err != nil {
		return shape
	}
	p, err := st.scope.Lab.Point(b)
	if err != nil { // its trial is refused too
		return shape.AuxiliaryWith()
	}
	return shape.AuxiliaryWith(change(p)...)
}

// OnAnyGPU returns the cheapest fleet of any GPU type with a change, or nil. cheapest is the result of
// [Settled.SizeWith] for the best fleet. If the change cannot save GPUs, a GPU type is skipped if its fleet is no
// cheaper than that result even without the change.
func (st *Settled) OnAnyGPU(
	ctx context.Context,
	best, cheapest *Outcome,
	change func(*sweep.Point) []keys.Assignment,
	sizeFactor float64,
	limit Limit,
) (*Outcome, error) {
	for _, cell := range st.space.Cells() {
		rival := st.cheapestByCell[cell]
		mayWin := rival != nil && (sizeFactor < 1 || costsMore(cheapest, rival))
		if cell.GPU == best.GPU || !mayWin {
			continue
		}
		other, err := st.SizeWith(ctx, st.Uses().Checks, rival, change, sizeFactor, limit.Below(cheapest))
		if err != nil {
			return nil, err
		}
		cheapest = betterPassing(cheapest, other)
	}
	return cheapest, nil
}

// Moves tests whether a sensitivity case changes the size of a fleet by more than [sweep.Tolerance]. If so, it finds
// the new size to within 10 %. isAnswer is false for a fleet that misses the target, and any passing size within the
// limit then counts as a change. Moves returns nil if the case cannot run.
func (st *Settled) Moves(
	ctx context.Context, sensitivity *sweep.SensitivityCase, fleet *Outcome, isAnswer bool, limit Limit,
) (*study.Dependence, error) {
	const firstGuessFactor = 1.4
	caseSearch := st.Under(sensitivity, fleet)
	dependence := sensitivity.Dependence()

	probe := limit.Largest(fleet.Shape, fleet)[0]
	if isAnswer {
		dependence.GPUs = fleet.GPUs
		probe = sizeAtTolerance(fleet.Candidate, dependence.Harder)
		if !dependence.Harder {
			limit = limit.clearlyBelow(fleet)
		}
	}

	// One trial of the probe shows whether the fleet's own shape moves the answer. If so, the sizer finds the new size.
	var sameShape *Outcome
	sizer := caseSearch.newSensitivitySizer(limit)
	if dependence.Harder || limit.allows(probe) { // otherwise the fleet cannot shrink
		o, err := sizer.trySize(ctx, probe)
		switch {
		case err != nil || o.Status == study.Refused:
			return nil, err
		case o.Passed && dependence.Harder:
			dependence.Trials = 1
			return dependence, nil
		case dependence.Harder:
			sameShape, err = sizer.sizeFrom(ctx, probe.Shape, probe.Times(firstGuessFactor))
		case o.Passed:
			sizer.guessedCounts = probe.Times(1 / firstGuessFactor).Counts
			sameShape, err = sizer.shrinkFleet(ctx, o)
		}
		if err != nil {
			return nil, err
		}
	}

	cheapest, err := st.tryOtherShapes(fleet, sameShape, limit,
		func(c space.Candidate, limit Limit) (*Outcome, error) {
			return caseSearch.newSensitivitySizer(limit).sizeFrom(ctx, c.Shape, c)
		})
	if err != nil {
		return nil, err
	}

	cheapest, isRefuted, err := st.VerifySize(ctx, caseSearch, cheapest, limit)
	if isRefuted {
		return st.WithWholeRunsAtRate().Moves(ctx, sensitivity, fleet, isAnswer, limit)
	}

	// Without an answer this fleet may be the only one that the user is offered, so it must hold in the longer run too.
	if !isAnswer && err == nil {
		var refuting *sweep.SensitivityCase
		refuting, err = st.refutingLongerRun(ctx, caseSearch, cheapest, fleet)
		if refuting != nil {
			return st.Moves(ctx, refuting, fleet, isAnswer, limit)
		}
	}
	dependence.Trials = caseSearch.numTrials()

	switch {
	case cheapest == nil:
		dependence.Moves = dependence.Harder
	case !isAnswer:
		dependence.Moves = true
	default:
		dependence.Moves = (!dependence.Harder || cheapest.Cost() > sweep.Tolerance*fleet.Cost()) &&
			!isRounding(cheapest.NumGPUs(), fleet.NumGPUs())
	}

	if dependence.Moves {
		dependence.GPUs = nil
	}
	if dependence.Moves && cheapest != nil {
		dependence.GPUs = cheapest.GPUs
		dependence.Changes = Changes(cheapest.Shape, fleet.Shape)
	}
	return dependence, err
}

// refutingLongerRun returns the sensitivity case of a search with the copies of its longer run, if found misses there.
// Otherwise it returns nil, as it does if found is nil or needs no such run. fleet is as for [Settled.Under].
func (st *Settled) refutingLongerRun(
	ctx context.Context, caseSearch *Search, found, fleet *Outcome,
) (*sweep.SensitivityCase, error) {
	if found == nil || caseSearch.traffic.Copies.Copies > 0 {
		return nil, nil
	}
	stages := caseSearch.confirmationStages(found)
	if stages == nil || stages[0].traffic.Copies.Exempts(found.Trial) {
		return nil, nil
	}

	onCopies := *caseSearch.traffic.Opposite
	onCopies.Copies = stages[len(stages)-1].traffic.Copies
	longRun, err := st.Under(&onCopies, fleet).Try(ctx, found.Candidate)
	if err != nil || longRun.Passed {
		return nil, err
	}
	return &onCopies, nil
}

// isRounding reports whether two fleets of over four GPUs differ by a single GPU, which the slightest change of the
// traffic can cause. In a smaller fleet, one GPU is a quarter or more, so it counts as a real difference.
func isRounding(gpus, otherGPUs int) bool {
	const smallFleetGPUs = 4
	return max(gpus, otherGPUs)-min(gpus, otherGPUs) == 1 && min(gpus, otherGPUs) > smallFleetGPUs
}

// newSensitivitySizer returns a sizer that finds sizes only to within 10 %.
func (s *Search) newSensitivitySizer(limit Limit) *shapeSizer {
	sizer := s.newSizer(limit)
	sizer.roughAboveCost = 0
	sizer.roughDivisor = 10
	return sizer
}

// sizeAtTolerance returns the size whose trial shows whether a candidate changes by more than [sweep.Tolerance]. If
// above is set, each pool gets the largest count up to its own times the tolerance. Otherwise it gets the largest count
// below its own divided by the tolerance, but at least 1.
func sizeAtTolerance(c space.Candidate, above bool) space.Candidate {
	const rounding = 1e-9
	for pool, n := range c.Counts {
		size := float64(n)/sweep.Tolerance - rounding
		if above {
			size = float64(float64(n)*sweep.Tolerance) + rounding
		}
		c = c.With(pool, max(1, int(size)))
	}
	return c
}

// LoadUnder is [sweep.TrialBuilder.LoadUnder] for the largest fleet of each layout. fleet has run at fleetLoad, which
// equals the answer's maxLoad unless that is 0.
func (st *Settled) LoadUnder(
	ctx context.Context, sensitivity *sweep.SensitivityCase, fleet *Outcome, axis string, fleetLoad, maxLoad float64,
) (*study.Dependence, error) {
	caseSearch := st.WithWholeRunsAtRate().Under(sensitivity, fleet)
	limit := UpTo(st.scope.MaxGPUs)
	candidates := []space.Candidate{fleet.Candidate}
	isNoLarger := func(c space.Candidate) bool { return c.Cost() <= fleet.Cost() }
	candidates = append(candidates, slices.DeleteFunc(limit.Largest(fleet.Shape, fleet), isNoLarger)...)
	for _, shape := range st.otherShapes(fleet, true) {
		candidates = append(candidates, limit.Largest(shape, nil)...)
	}

	// A load fits if any candidate meets the target. If none does, the first miss is returned.
	numTrials := 0
	dependence, err := st.scope.Lab.LoadUnder(sensitivity, axis, maxLoad,
		func(load float64) (first *study.Trial, err error) {
			for i, c := range candidates {
				b, _, err := c.Configure()
				if err != nil {
					continue
				}
				t, err := caseSearch.runScaled(ctx, axis, b, load/fleetLoad)
				numTrials++
				if err != nil || t.Meets(&st.scope.Lab.Target) {
					candidates = candidates[i:] // a candidate that failed here would fail at a higher load too
					return t, err
				}
				first = cmp.Or(first, t)
			}
			return first, nil
		})

	if dependence != nil {
		dependence.Trials = numTrials
		if dependence.Moves {
			dependence.Changes = Changes(candidates[0].Shape, fleet.Shape)
		}
	}
	return dependence, err
}
