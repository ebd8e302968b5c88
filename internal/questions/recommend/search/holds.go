package search

import (
	"context"

	"github.com/reprise-sim/reprise/config/keys"
)

// HoldsWith reports whether the best fleet, with a change to its servers, starts and passes the runs that made it the
// answer: the given traffic, and the last stage of its confirmation.
func (sel *Selection) HoldsWith(ctx context.Context, best *Outcome, change []keys.Assignment) (bool, error) {
	c := best.AuxiliaryWith(change...).WithCounts(best.Counts...)
	o, err := sel.given.Try(ctx, c)
	if err != nil || !o.Passed || o.Findings().Has("would_not_start") {
		return false, err
	}
	if sel.stages == nil || sel.needsNoCopies(o) {
		return true, nil
	}
	o, err = sel.after(len(sel.stages)).Try(ctx, c)
	return err == nil && o.Passed, err
}
