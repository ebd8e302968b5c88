package recommend

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"
)

// splitAllowance is how much dearer than the single pool a split may be and still be sought.
const splitAllowance = 1.5

// explore finds the cheapest fleet of each kind on each GPU type. gpus is a guess of their size, or 0.
// It returns the most GPUs with which each was sought.
func (s *search) explore(ctx context.Context, gpus int) (map[cell]int, error) {
	types := groupBy(s.space.likely(), func(h *shape) string { return h.GPU })
	limits, err := each(ctx, s.scope.lab, types, func(ctx context.Context, shapes []*shape) (limit, error) {
		return s.exploreGPU(ctx, shapes, gpus)
	})
	reach := map[cell]int{}
	for i, shapes := range types {
		for _, own := range groupBy(shapes, func(h *shape) kind { return h.kind }) {
			reach[own[0].cell] = s.scope.MaxGPUs
			if own[0].kind == pairedPools {
				reach[own[0].cell] = max(1, limits[i].reach(own))
			}
		}
	}
	return reach, err
}

// exploreGPU is [search.explore] for the shapes of one GPU type. It returns the limit of its splits.
func (s *search) exploreGPU(ctx context.Context, shapes []*shape, gpus int) (splits limit, err error) {
	l, singles := upTo(s.scope.MaxGPUs), ofKind(shapes, onePool)
	one, err := s.cheapest(ctx, singles, l, gpus)
	if err != nil {
		return l, err
	}
	pairs := ofKind(shapes, pairedPools)
	splits = l.forSplits(one, pairs)
	if s.brief {
		splits = l.below(one)
	}
	if one != nil {
		gpus = one.numGPUs()
	}
	if _, err := s.cheapestPair(ctx, pairs, splits, shares(gpus)); err != nil {
		return l, err
	}
	borders := groupBy(ofKind(shapes, severalBuckets), func(h *shape) string { return h.Label(poolsAxis) })
	_, err = each(ctx, s.scope.lab, borders, func(ctx context.Context, own []*shape) (*outcome, error) { return s.cheapest(ctx, own, l, gpus) })
	return splits, err
}

// forSplits narrows a limit for the pairs that compete with a single pool, which may be nil. It admits
// at least the smallest of them.
func (l limit) forSplits(one *outcome, pairs []*shape) limit {
	const rounding = 1e-9
	if one == nil || pairs == nil {
		return l
	}
	gpus := float64(one.numGPUs())
	least := smallest(slices.MinFunc(pairs, func(a, b *shape) int { return cmp.Compare(smallest(a).cost(), smallest(b).cost()) }))
	l.cost = max(math.Ceil(splitAllowance*gpus)*one.cost()/gpus+rounding, least.cost())
	return l
}

// find returns the cheapest fleet that it finds among some shapes, or nil. It starts with the kind and the
// size of a similar fleet, which may be nil.
func (s *search) find(ctx context.Context, shapes []*shape, l limit, like *outcome) (best *outcome, err error) {
	cells, gpus := groupBy(shapes, func(h *shape) cell { return h.cell }), 1
	if like != nil {
		gpus = like.numGPUs()
		slices.SortStableFunc(cells, func(a, b []*shape) int { return oneIf(a[0].cell != like.cell) - oneIf(b[0].cell != like.cell) })
	}
	for _, own := range cells {
		var o *outcome
		switch {
		case own[0].kind != pairedPools:
			o, err = s.cheapest(ctx, own, l.below(best), gpus)
		case like != nil && like.kind == pairedPools:
			o, err = s.cheapestPair(ctx, own, l.below(best), like.poolSizes())
		default:
			o, err = s.cheapestPair(ctx, own, l.below(best), shares(gpus))
		}
		if err != nil {
			return nil, err
		}
		best = better(best, o)
	}
	return best, nil
}

// prove tries every candidate that is cheaper than the best so far, cheapest first, and those of equal cost
// that could take its place. It does nothing, and reports false, if they are too many.
func (s *search) prove(ctx context.Context, maxTrials int) (proven bool, err error) {
	best := s.leader()
	var left []candidate
	for _, h := range s.space.shapes {
		for c := range s.proofLimit(best, h).all(h) {
			if s.tried.get(c) != nil || c.isRedundant() {
				continue
			}
			if len(left) == maxTrials {
				return false, nil
			}
			left = append(left, c)
		}
	}
	slices.SortStableFunc(left, func(a, b candidate) int { return cmp.Compare(a.cost(), b.cost()) })
	for len(left) > 0 {
		n := sort.Search(len(left), func(i int) bool { return left[i].cost() > left[0].cost() })
		outcomes, err := each(ctx, s.scope.lab, left[:n], s.try)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(outcomes, func(o *outcome) bool { return o.passed }) {
			break
		}
		left = left[n:]
	}
	return true, nil
}

// proofLimit returns the limit of the candidates of a shape that the proof tries. best may be nil.
func (s *search) proofLimit(best *outcome, h *shape) limit {
	if best != nil && (h.kind == onePool || !s.scope.searchesDefaults()) {
		return limit{s.scope.MaxGPUs, best.cost()}
	}
	return upTo(s.scope.MaxGPUs).below(best)
}
