package search

import (
	"cmp"
	"context"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// cheapestHolding is [Selection.confirmCheapest] with a second search. If the copies need a more expensive fleet than
// the given traffic did, it searches on the copies below the new cost. This covers the splits, which were tried only
// below the first winner's cost. If the cost rose by over 10 %, the shapes were compared at the wrong size, so each
// cell with a cheaper passing fleet is also searched once more.
// After a smaller rise, searching those cells could save 10 % at most.
func (sel *Selection) cheapestHolding(ctx context.Context) (*Outcome, error) {
	const muchDearerFactor = 1.1
	best, err := sel.confirmCheapest(ctx)
	leader := sel.baseSearch.Leader()
	if err != nil ||
		sel.lastFailedStage == 0 ||
		!costsMore(best, leader) ||
		!sel.baseSearch.usesShortcut(secondSearch) {
		return best, err
	}

	isMuchDearer := best == nil || best.Cost() > muchDearerFactor*leader.Cost()
	if isMuchDearer && (best == nil || best.Cost() > leader.WithOneMore().Cost()) {
		sel.isTrafficTooShort = true
	}

	limit := UpTo(sel.scope.MaxGPUs).Below(best)
	cells := space.GroupBy(sel.space.Likely(), func(shape *space.Shape) space.Cell { return shape.Cell })
	var shapesToSearch []*space.Shape
	for _, cellShapes := range cells {
		hasPassed := costsMore(best, sel.baseSearch.outcomes.bestPassing(inCell(cellShapes[0].Cell)))
		deservesSecondSearch := isMuchDearer && !sel.searchedAgain && hasPassed
		hasUntriedSizes := sel.searchedGPUsByCell[cellShapes[0].Cell] < limit.affordableGPUs(cellShapes)
		if deservesSecondSearch || hasUntriedSizes {
			shapesToSearch = append(shapesToSearch, cellShapes...)
		}
	}
	sel.searchedAgain = sel.searchedAgain || isMuchDearer

	// A pool of a pair is still sized alone without the copies, unless the given traffic is too short to size a fleet.
	onCopies := sel.baseSearch.onTraffic(sel.stageSearch(sel.numRivalStages()).traffic)
	if !sel.isTrafficTooShort {
		onCopies.poolSearch = sel.baseSearch.isolatedPoolSearch()
	}
	cheaper, err := onCopies.findAcrossCells(ctx, shapesToSearch, limit, cmp.Or(best, leader))
	if err != nil {
		return nil, err
	}

	for _, cellShapes := range cells {
		sel.searchedGPUsByCell[cellShapes[0].Cell] = max(
			sel.searchedGPUsByCell[cellShapes[0].Cell],
			limit.Below(cheaper).affordableGPUs(cellShapes),
		)
	}
	if cheaper != nil {
		sel.addFinalist(sel.baseSearch.outcomes.get(cheaper.Candidate), sel.numRivalStages())
	}
	return sel.confirmCheapest(ctx)
}
