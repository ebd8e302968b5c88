package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// MostAttaining runs candidates to their end, and returns the one with the highest attainment, or nil for an empty
// list. A candidate that passes ranks above any that fails.
func (s *Search) MostAttaining(ctx context.Context, list []space.Candidate) (*Outcome, error) {
	outcomes, err := MapParallel(ctx, s.scope.Lab, list, s.RunWhole)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return slices.MinFunc(outcomes, func(a, b *Outcome) int {
		return cmp.Or(s.CompareNearness(a, b), cmp.Compare(a.Cost(), b.Cost()), space.InGridOrder(a.Candidate, b.Candidate))
	}), nil
}

// CompareNearness puts the higher attainment first. Among misses with the same attainment, such as 0, the fewer lost
// requests and then the worst latency decide. A single pool is easier to describe, so several pools must then be 5 %
// nearer: 1.45 times a limit does not beat a single pool's 1.5.
func (s *Search) CompareNearness(a, b *Outcome) int {
	byAttainment := cmp.Or(
		cmp.Compare(space.OneIf(!a.Passed), space.OneIf(!b.Passed)),
		cmp.Compare(b.Attained(), a.Attained()),
	)
	if byAttainment != 0 || a.Passed || a.Status != study.OK || b.Status != study.OK {
		return byAttainment
	}

	distance := func(o *Outcome) float64 {
		const severalPoolsFactor = 1.05
		if o.Kind == space.OnePool {
			return o.Pressure(&s.scope.Lab.Target)
		}
		return severalPoolsFactor * o.Pressure(&s.scope.Lab.Target)
	}
	return cmp.Or(cmp.Compare(a.Misses.NotCompleted, b.Misses.NotCompleted), cmp.Compare(distance(a), distance(b)))
}

// closestFleet runs each of some shapes at its largest size, and returns the best outcome, or nil. It is called if no
// fleet has passed. A pair may still pass here, because sizing its pools alone can overlook it. Such a pair is shrunk
// as far as possible.
func (s *Search) closestFleet(ctx context.Context, shapes []*space.Shape) (*Outcome, error) {
	var list []space.Candidate
	for _, shape := range shapes {
		list = append(list, UpTo(s.scope.MaxGPUs).Largest(shape, nil)[0])
	}

	o, err := s.MostAttaining(ctx, list)
	if err != nil || o == nil || !o.Passed {
		return o, err
	}
	return s.newSizer(UpTo(s.scope.MaxGPUs)).shrinkFleet(ctx, o)
}
