package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// MovesAnswer tests whether a sensitivity case changes the size of the best fleet by more than [sweep.Tolerance]. If so,
// it finds the new size to within 10 %. It returns nil if the case cannot run.
func (st *Settled) MovesAnswer(
	ctx context.Context, sensitivity *sweep.SensitivityCase, best *Outcome, limit Limit,
) (*study.Dependence, error) {
	if !sensitivity.Harder {
		limit = limit.clearlyBelow(best)
	}
	probe := sizeAtTolerance(best.Candidate, sensitivity.Harder)
	sizing, err := st.forCasesOfWinner().sizeUnder(ctx, sensitivity, best, probe, limit)
	if sizing == nil {
		return nil, err
	}

	dependence := sensitivity.Dependence()
	dependence.Trials = sizing.numTrials
	switch cheapest := sizing.cheapest; {
	case cheapest == nil && sensitivity.Harder: // no fleet within the limit is enough
		dependence.Moves = true
	case cheapest == nil,
		sensitivity.Harder && cheapest.Cost() <= sweep.Tolerance*best.Cost(),
		isRounding(cheapest.NumGPUs(), best.NumGPUs()):
		dependence.GPUs = best.GPUs
	default:
		recordMove(dependence, best, cheapest)
	}
	return dependence, nil
}

// GivesAnswer tests whether any fleet within a limit meets the target under an easier sensitivity case, although none
// does without it. missed is a fleet that has missed. It returns nil if the case cannot run.
func (st *Settled) GivesAnswer(
	ctx context.Context, sensitivity *sweep.SensitivityCase, missed *Outcome, limit Limit,
) (*study.Dependence, error) {
	largest := limit.Largest(missed.Shape, missed)[0]
	sizing, err := st.sizeUnder(ctx, sensitivity, missed, largest, limit)
	if sizing == nil {
		return nil, err
	}

	// This fleet may be the only one that the user is offered, so it must hold in the longer run too.
	onCopies, err := sizing.settled.refutingLongerRun(ctx, sizing.search, sizing.cheapest, missed)
	if onCopies != nil {
		sizing, err = sizing.settled.sizeUnder(ctx, onCopies, missed, largest, limit)
	}
	if err != nil || sizing == nil {
		return nil, err
	}

	dependence := sensitivity.Dependence()
	dependence.Trials = sizing.numTrials
	if sizing.cheapest != nil {
		recordMove(dependence, missed, sizing.cheapest)
	}
	return dependence, nil
}

// recordMove records that a sensitivity case leads from one fleet to another.
func recordMove(dependence *study.Dependence, from, to *Outcome) {
	dependence.Moves = true
	dependence.GPUs = to.GPUs
	dependence.Changes = Changes(to.Shape, from.Shape)
}

// caseSizing is the result of sizing a fleet under a sensitivity case.
type caseSizing struct {
	cheapest  *Outcome // nil if no fleet within the limit passes
	numTrials int

	settled *Settled // without the short runs of a rate, if whole runs have refuted them
	search  *Search  // under the case
}

// sizeUnder sizes a fleet under a sensitivity case, or returns nil if the case cannot run. It begins with the probe, a
// size of the fleet's own shape. If that is enough for a harder case, the fleet counts as unchanged.
func (st *Settled) sizeUnder(
	ctx context.Context, sensitivity *sweep.SensitivityCase, fleet *Outcome, probe space.Candidate, limit Limit,
) (*caseSizing, error) {
	const firstGuessFactor = 1.4
	caseSearch := st.Under(sensitivity, fleet)

	// One trial of the probe shows whether the fleet's own shape moves the answer. If so, the sizer finds the new size.
	var sameShape *Outcome
	sizer := caseSearch.newSensitivitySizer(limit)
	if sensitivity.Harder || limit.allows(probe) { // otherwise the fleet cannot shrink
		o, err := sizer.trySize(ctx, probe)
		switch {
		case err != nil || o.Status == study.Refused:
			return nil, err
		case o.Passed && sensitivity.Harder:
			return &caseSizing{cheapest: fleet, numTrials: 1, settled: st, search: caseSearch}, nil
		case sensitivity.Harder:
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
	if err != nil {
		return nil, err
	}
	if isRefuted {
		return st.WithWholeRunsAtRate().sizeUnder(ctx, sensitivity, fleet, probe, limit)
	}
	return &caseSizing{cheapest: cheapest, numTrials: caseSearch.numTrials(), settled: st, search: caseSearch}, nil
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
