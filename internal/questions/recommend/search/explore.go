package search

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// splitAllowance is the factor on the cost of the best single pool up to which splits are searched, so that the
// answer can say how much more a split costs.
const splitAllowance = 1.5

// Explore finds the cheapest fleet of each kind on each GPU type, and searches the types side by side. A split
// must cost less than the single pool. gpus is a guess of their size, or 0. It returns the most GPUs up to which each
// cell was searched.
func (s *Search) Explore(ctx context.Context, gpus int) (map[space.Cell]int, error) {
	cheaper := func(l Limit, one *Outcome, _ []*space.Shape) Limit { return l.Below(one) }
	return s.explore(ctx, gpus, cheaper, s.guessWinner)
}

// splitLimit narrows a limit for the pairs that compete with a single pool, which may be nil.
type splitLimit func(l Limit, one *Outcome, pairs []*space.Shape) Limit

// explore is [Search.Explore] with any limit on the splits.
func (s *Search) explore(ctx context.Context, gpus int, narrow splitLimit, guess guesser) (map[space.Cell]int, error) {
	shapes := s.space.Shapes()
	if s.takes(likelyRouters) {
		shapes = s.space.Likely()
	}
	types := space.GroupBy(shapes, func(h *space.Shape) string { return h.GPU })
	limits, err := Each(ctx, s.scope.Lab, types, func(ctx context.Context, shapes []*space.Shape) (Limit, error) {
		return s.exploreGPU(ctx, shapes, gpus, narrow, guess)
	})
	reach := map[space.Cell]int{}
	for i, shapes := range types {
		for _, own := range space.GroupBy(shapes, func(h *space.Shape) space.Kind { return h.Kind }) {
			reach[own[0].Cell] = s.scope.MaxGPUs
			if own[0].Kind == space.PairedPools {
				reach[own[0].Cell] = max(1, limits[i].reach(own))
			}
		}
	}
	return reach, err
}

// exploreGPU is [Search.explore] for the shapes of one GPU type. It returns the limit of its splits.
func (s *Search) exploreGPU(ctx context.Context, shapes []*space.Shape, gpus int, narrow splitLimit, guess guesser) (splits Limit, err error) {
	l, singles := UpTo(s.scope.MaxGPUs), space.OfKind(shapes, space.OnePool)
	one, err := s.cheapest(ctx, singles, l, gpus)
	if err != nil {
		return l, err
	}
	defer guess(one)()
	pairs := space.OfKind(shapes, space.PairedPools)
	splits = narrow(l, one, pairs)
	if one != nil {
		gpus = one.NumGPUs()
	}
	if _, err := s.cheapestPair(ctx, pairs, splits, shares(gpus), guess); err != nil {
		return l, err
	}
	borders := space.GroupBy(space.OfKind(shapes, space.SeveralBuckets), func(h *space.Shape) string { return h.Labels()[space.PoolsAxis] })
	_, err = Each(ctx, s.scope.Lab, borders, func(ctx context.Context, own []*space.Shape) (*Outcome, error) {
		return s.cheapest(ctx, own, l, gpus)
	})
	return splits, err
}

// forSplits is the [splitLimit] of [splitAllowance]. It admits at least the smallest pair.
func (l Limit) forSplits(one *Outcome, pairs []*space.Shape) Limit {
	const rounding = 1e-9
	if one == nil || pairs == nil {
		return l
	}
	gpus := float64(one.NumGPUs())
	bySmallestCost := func(a, b *space.Shape) int { return cmp.Compare(space.Smallest(a).Cost(), space.Smallest(b).Cost()) }
	least := space.Smallest(slices.MinFunc(pairs, bySmallestCost))
	l.cost = max(math.Ceil(splitAllowance*gpus)*one.Cost()/gpus+rounding, least.Cost())
	return l
}

// find returns the cheapest fleet that it finds among some shapes, or nil. It starts with the kind and the
// size of a similar fleet, which may be nil.
func (s *Search) find(ctx context.Context, shapes []*space.Shape, l Limit, like *Outcome) (best *Outcome, err error) {
	cells, gpus := space.GroupBy(shapes, func(h *space.Shape) space.Cell { return h.Cell }), 1
	if like != nil {
		gpus = like.NumGPUs()
		slices.SortStableFunc(cells, func(a, b []*space.Shape) int {
			return space.OneIf(a[0].Cell != like.Cell) - space.OneIf(b[0].Cell != like.Cell)
		})
	}
	for _, own := range cells {
		var o *Outcome
		switch {
		case own[0].Kind != space.PairedPools:
			o, err = s.cheapest(ctx, own, l.Below(best), gpus)
		case like != nil && like.Kind == space.PairedPools:
			o, err = s.cheapestPair(ctx, own, l.Below(best), like.PoolSizes(), noGuess)
		default:
			o, err = s.cheapestPair(ctx, own, l.Below(best), shares(gpus), noGuess)
		}
		if err != nil {
			return nil, err
		}
		best = better(best, o)
	}
	return best, nil
}

// Prove tries every candidate that is cheaper than the leader, cheapest first, and those of equal cost that could
// take its place. If one passes, it is the new leader. So the leader is then the cheapest on the given traffic,
// without any assumption. If more than maxTrials candidates are left, it tries none and reports false. A miss in a
// screening run never counts as a trial here.
func (s *Search) Prove(ctx context.Context, maxTrials int) (proven bool, err error) {
	best := s.Leader()
	var left []space.Candidate
	for _, h := range s.space.Shapes() {
		for c := range s.proofLimit(best, h).All(h) {
			if s.tried.get(c) != nil || c.IsRedundant() {
				continue
			}
			if len(left) == maxTrials {
				return false, nil
			}
			left = append(left, c)
		}
	}
	slices.SortStableFunc(left, func(a, b space.Candidate) int { return cmp.Compare(a.Cost(), b.Cost()) })
	for len(left) > 0 {
		n := sort.Search(len(left), func(i int) bool { return left[i].Cost() > left[0].Cost() })
		outcomes, err := Each(ctx, s.scope.Lab, left[:n], s.Try)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(outcomes, func(o *Outcome) bool { return o.Passed }) {
			break
		}
		left = left[n:]
	}
	return true, nil
}

// proofLimit returns the limit of the candidates of a shape that the proof tries. It includes the cost of the best
// fleet, which may be nil, only for single pools and for the user's own axes.
func (s *Search) proofLimit(best *Outcome, h *space.Shape) Limit {
	if best != nil && (h.Kind == space.OnePool || !s.scope.SearchesDefaults()) {
		return Limit{s.scope.MaxGPUs, best.Cost()}
	}
	return UpTo(s.scope.MaxGPUs).Below(best)
}
