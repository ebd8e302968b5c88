package recommend

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/metrics"
)

// attempt is the search at one load.
type attempt struct {
	load      float64
	selection *search.Selection
	guess     int             // estimated number of GPUs, or 0
	confirmed *search.Outcome // the cheapest fleet that was confirmed; nil if the load does not fit
}

// mostTraffic answers the question at the highest load that fits, to within 5 %. A load fits if the search finds a
// fleet for it within --max-gpus that is confirmed.
func (s *Study) mostTraffic(ctx context.Context) (*Answer, error) {
	var fits, first *attempt
	var found metrics.Findings
	b := sweep.NewBracket(s.Maximize)
	overshot := false
	b.Propose = func() float64 { return s.likelyLoad(b, fits, overshot) }
	err := b.Narrow(s.firstLoad(), func(load float64) (sweep.Verdict, error) {
		sp, err := s.spaceAt(ctx, load)
		if err != nil && ctx.Err() == nil && first != nil {
			opening := fmt.Sprintf("A load of %v could not be tried", load)
			found.Join(sweep.Refusal(err).FindingOfReason("load_not_reached", opening).AtMost(metrics.Caution))
			return sweep.Unknown, nil
		}
		if err != nil {
			return sweep.Unknown, err
		}
		next, err := s.attempt(ctx, sp, load, fits)
		if err != nil {
			return sweep.Unknown, err
		}
		first = cmp.Or(first, next)
		holds := next.confirmed != nil
		if holds && !next.confirmed.Reached() {
			if fits != nil { // otherwise the answer is at this load, and has these findings itself
				for _, f := range sweep.Shortfall(next.confirmed.Trial) {
					found.Join(f.AtMost(metrics.Caution))
				}
			}
			return sweep.Unknown, nil
		}
		if s.Attempted != nil {
			s.Attempted(load, search.FleetOf(sp.Scope(), next.confirmed))
		}
		overshot = !holds && !b.HasFailed()
		if holds {
			fits = next
			s.current = next.selection
		}
		return sweep.VerdictOf(holds), nil
	})
	if err != nil {
		return nil, err
	}
	final := first
	var maxLoad *float64
	if fits != nil {
		final = fits
		maxLoad = &fits.load
	}
	s.current = final.selection
	a, err := s.answer(ctx, final.selection, final.guess, maxLoad)
	if err != nil {
		return nil, err
	}
	a.Findings.Join(found...)
	return a, nil
}

// firstLoad returns a user or a slot for each GPU, and otherwise 1.
func (s *Study) firstLoad() float64 {
	if sweep.CountsSlots(s.Maximize) {
		return float64(s.MaxGPUs)
	}
	return 1
}

// likelyLoad proposes the next load, or returns 0. fits is the highest load that fits, or nil. Until one fails, the load
// grows in proportion to the unused GPUs: if 4 of 16 GPUs serve it, it is multiplied by 4. overshot says that this has
// just failed, so the answer probably lies a little below.
func (s *Study) likelyLoad(b *sweep.Bracket, fits *attempt, overshot bool) float64 {
	const step = 1.15
	switch {
	case fits == nil:
		return 0
	case !b.HasFailed():
		return b.Round(b.Times(fits.load, max(step, float64(s.MaxGPUs)/float64(fits.confirmed.NumGPUs()))))
	case overshot && b.Fails/b.Meets > step*step:
		return b.Round(b.Fails / step)
	}
	return 0
}

// spaceAt returns the space of another load. A limit on calls grows with the scale, so that runs cover the same
// part of the trace.
func (s *Study) spaceAt(ctx context.Context, load float64) (*space.Space, error) {
	assignments := []keys.Assignment{keys.Assign("the search", s.Maximize, strconv.FormatFloat(load, 'f', -1, 64))}
	if s.Maximize == sweep.Scale {
		assignments = space.Scaling(s.Base, load)
	}
	b, err := s.Base.With(assignments...)
	if err != nil {
		return nil, err
	}
	return s.space.Scope().WithBase(b).List(ctx, nil)
}

// attempt tests whether a load fits. lower is the attempt of a load that does, or nil. Any fleet that holds is
// enough, so the shape that served lower is sized first, and the others only if it fails.
func (s *Study) attempt(ctx context.Context, sp *space.Space, load float64, lower *attempt) (t *attempt, err error) {
	t = &attempt{load: load, selection: search.NewSelection(sp, s.Effort)}
	if lower != nil {
		t.confirmed, err = t.selection.ConfirmLike(ctx, lower.confirmed)
		if err != nil {
			return nil, err
		}
		if t.confirmed != nil {
			t.guess = t.confirmed.NumGPUs()
			return t, nil
		}
		t.guess = min(s.MaxGPUs, int(float64(lower.confirmed.NumGPUs())*load/lower.load))
	}
	t.confirmed, err = t.selection.FindAny(ctx, t.guess)
	return t, err
}
