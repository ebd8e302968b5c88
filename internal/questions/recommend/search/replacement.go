package search

import (
	"cmp"
	"context"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// cheapestHolding is [Selection.confirm]. If the copies need a dearer fleet than the given traffic, it also searches
// on them below that cost, in the cells that may still have a cheaper fleet. These are the splits that were tried only
// below the first winner. After a rise of over a tenth, the shapes were compared at the wrong size, so each cell
// that has passed below that cost is searched once more. A smaller rise bounds what that could save.
func (sel *Selection) cheapestHolding(ctx context.Context) (*Outcome, error) {
	const muchDearer = 1.1
	best, err := sel.confirm(ctx)
	first := sel.baseSearch.Leader()
	if err != nil || sel.refuted == 0 || !costsMore(best, first) || !sel.baseSearch.takes(secondSearch) {
		return best, err
	}
	isMuchDearer := best == nil || best.Cost() > muchDearer*first.Cost()
	if isMuchDearer && (best == nil || best.Cost() > first.WithOneMore().Cost()) {
		sel.isTooShort = true
	}
	l := UpTo(sel.scope.MaxGPUs).Below(best)
	cells := space.GroupBy(sel.space.Likely(), func(h *space.Shape) space.Cell { return h.Cell })
	var open []*space.Shape
	for _, own := range cells {
		hasPassed := costsMore(best, sel.baseSearch.tried.best(inCell(own[0].Cell)))
		deservesSecondSearch := isMuchDearer && !sel.searchedAgain && hasPassed
		hasUntriedSizes := sel.reach[own[0].Cell] < l.reach(own)
		if deservesSecondSearch || hasUntriedSizes {
			open = append(open, own...)
		}
	}
	sel.searchedAgain = sel.searchedAgain || isMuchDearer
	s := sel.baseSearch.on(sel.after(sel.rivalStages()).traffic)
	if !sel.isTooShort {
		s.ofPools = sel.baseSearch.apart()
	}
	o, err := s.find(ctx, open, l, cmp.Or(best, first))
	if err != nil {
		return nil, err
	}
	for _, own := range cells {
		sel.reach[own[0].Cell] = max(sel.reach[own[0].Cell], l.Below(o).reach(own))
	}
	if o != nil {
		sel.addFinalist(sel.baseSearch.tried.get(o.Candidate), sel.rivalStages())
	}
	return sel.confirm(ctx)
}
