package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// stagesOf plans the confirmation from the traffic of the winner's run. A fleet that is overloaded by 2 % passes
// on a short trace, because the trace ends before its queue has grown. So it must also pass on 3 copies, on 9, and
// on all that [sweep.RepetitionOf] asks for. There are no stages if the traffic cannot be repeated.
func (s *Search) stagesOf(winner *Outcome) (stages []*Search) {
	all, ok := sweep.RepetitionOf(winner.Point.Plan, winner.Trial)
	if !ok || winner.onExcerpt {
		return nil
	}
	for _, copies := range []int{sweep.LeastCopies, sweep.LeastCopies * sweep.LeastCopies, 0} {
		if 2*copies > all.Copies || copies > 0 && !s.takes(fewCopiesFirst) { // this stage would save too little work
			continue
		}
		r := all
		r.Copies = cmp.Or(copies, all.Copies)
		stages = append(stages, s.on(sweep.Traffic{Copies: r}))
	}
	return stages
}

// guessWinner starts the trials that follow if a fleet wins: its first confirmation, and its ties. o may be nil.
func (s *Search) guessWinner(o *Outcome) (withdraw func()) {
	if o == nil {
		return func() {}
	}
	s.guessConfirmation(o)
	return s.guess(s.nearTies(o)...)
}

// guesser starts the trials that will probably follow a fleet that has passed.
type guesser func(*Outcome) (withdraw func())

// noGuess is for a fleet that is unlikely to win.
func noGuess(*Outcome) (withdraw func()) { return func() {} }

// guessConfirmation starts the first stage of a fleet's confirmation, if it needs one and a core is idle.
func (s *Search) guessConfirmation(o *Outcome) {
	s.scope.Lab.Runner.Guess(func(ctx context.Context) (err error) {
		if stages := s.stagesOf(o); stages != nil && !stages[0].traffic.Copies.Exempts(o.Trial) {
			_, err = stages[0].Try(ctx, o.Candidate)
		}
		return err
	})
}

// needsNoCopies reports whether a fleet is exempt from the copies. None is once they have refuted the winner.
func (sel *Selection) needsNoCopies(o *Outcome) bool {
	return sel.stages[0].traffic.Copies.Exempts(o.Trial) && !sel.isRefuted(sel.baseSearch.Leader())
}

// after returns the search of the last of so many stages, or for 0 that on the given traffic.
func (sel *Selection) after(stages int) *Search {
	if stages == 0 {
		return sel.baseSearch
	}
	return sel.stages[stages-1]
}

// confirm returns the cheapest fleet that can win and that passes all stages, or nil. It considers the shapes that
// have passed on the given traffic so far.
func (sel *Selection) confirm(ctx context.Context) (*Outcome, error) {
	if winner := sel.baseSearch.Leader(); winner != nil && sel.stages == nil {
		sel.stages = sel.baseSearch.stagesOf(winner)
		sel.callsPerCopy = winner.Figure(summarykey.NumRequests)
		sel.isLong = sel.stages != nil && sel.stages[0].traffic.Copies.PeriodMs >= sweep.LongerMs && winner.Reached()
		defer sel.baseSearch.guess(sel.baseSearch.nearTies(winner)...)()
	}
	for _, o := range sel.baseSearch.tried.cheapestSizes() {
		sel.addFinalist(o, 0)
	}
	if err := sel.settleWinner(ctx); err != nil {
		return nil, err
	}
	for i, stage := range sel.stages {
		if slices.ContainsFunc(stage.tried.candidates(), func(o *Outcome) bool { return !o.Passed }) {
			sel.refuted = i + 1
		}
	}
	best := sel.cheapestWith(canWin)
	sel.winnerRanLonger = best != nil && sel.stages != nil && !sel.needsNoCopies(best)
	if best != nil && sel.OnConfirmed != nil {
		sel.OnConfirmed(best, sel.confirmationOf(best))
	}
	return best, nil
}

// TestRivals confirms the fleets that are shown beside the best one, so that the comparison is fair. One that
// fails on its stages grows until it holds.
func (sel *Selection) TestRivals(ctx context.Context) error {
	var demands []demand
	for _, holds := range sel.shownRivals() {
		demands = append(demands, demand{holds, sel.rivalStages()})
	}
	return sel.settle(ctx, demands...)
}

// conclude records in a how the best fleet was confirmed, and returns that fleet. If best is nil because no fleet
// holds, it records the refutation of the winner on the given traffic, and returns that one.
func (sel *Selection) conclude(ctx context.Context, best *Outcome, a *study.Recommendation) (*Outcome, error) {
	winner := sel.baseSearch.Leader()
	switch {
	case sel.stages == nil:
		return best, nil
	case best == nil:
		sel.nothingHolds = true
		return winner, sel.refute(ctx, winner, a)
	case sel.needsNoCopies(best):
		return best, nil
	}
	if _, err := sel.after(len(sel.stages)).Try(ctx, best.Candidate); err != nil {
		return nil, err
	}
	a.Confirmation = sel.confirmationOf(best)
	if sel.isRefuted(winner) {
		a.Confirmation.Replaced = FleetOf(sel.scope, winner)
		a.Confirmation.Replaced.Meets = false
		a.Confirmation.Replaced.Reason = failsWhenRepeated
	}
	return best, nil
}

// confirmationOf describes the last stage of a fleet that holds, or returns nil if it has run on none.
func (sel *Selection) confirmationOf(o *Outcome) *study.Confirmation {
	last := sel.after(len(sel.stages))
	long := last.tried.get(o.Candidate)
	if sel.stages == nil || long == nil {
		return nil
	}
	c := &study.Confirmation{
		Holds: true, SpanMs: last.traffic.Copies.LastsMs(),
		Attainment: long.Attainment, Lowest: long.Lowest, LoadReached: long.Reached(),
	}
	c.USDPerMillion, c.USDPerMillionTokens = steadyPrices(long, last.traffic.Copies)
	return c
}

// isRefuted reports whether a fleet has failed on some copies.
func (sel *Selection) isRefuted(o *Outcome) bool {
	return slices.ContainsFunc(sel.stages, func(stage *Search) bool {
		long := stage.tried.get(o.Candidate)
		return long != nil && !long.Passed
	})
}

// steadyPrices returns what a million output tokens, and a million of all tokens, cost on repeated traffic.
// If it arrives by the clock, the time in which its last calls end does not count.
func steadyPrices(o *Outcome, r sweep.Repetition) (output, all *float64) {
	share := 1.0
	if r.Clocked {
		share = r.LastsMs() / o.billedMs()
	}
	return study.Known(share * o.Figure(summarykey.USDPerMillionOutputTokens)), study.Known(share * o.Figure(summarykey.USDPerMillionTokens))
}

// Size finds the cheapest size of a shape that also passes the stages of the rivals. For a brief answer it finds
// only a rough size on the given traffic, unless the copies have shown that this traffic is too short to size a fleet.
// Once they have raised the answer by over a tenth, only hints are rough.
// like is a guess of the size. It returns the run of s, which is [Uses.Checks] or [Uses.Hints], or nil.
func (sel *Selection) Size(ctx context.Context, s *Search, h *space.Shape, like space.Candidate, l Limit) (*Outcome, error) {
	z := s.newSizer(l)
	uses := sel.Uses()
	isRough := uses.isRough && !(sel.searchedAgain && s == uses.Checks)
	if isRough {
		z.roughAbove = 0
	}
	o, err := z.from(ctx, h, like)
	if err != nil || o == nil || uses.Rivals == nil || isRough {
		return o, err
	}
	o, err = uses.Rivals.Resize(ctx, h, o.Candidate, l)
	if err != nil || o == nil {
		return nil, err
	}
	return sel.baseSearch.Try(ctx, o.Candidate)
}

// AtLeast returns a shape's run with the instances of another fleet, if o has fewer GPUs than
// that fleet. Otherwise it returns o, which may be nil.
func (sel *Selection) AtLeast(ctx context.Context, o, other *Outcome) (*Outcome, error) {
	if o == nil || o.Cost() >= other.Cost() {
		return o, nil
	}
	return sel.Uses().Checks.Try(ctx, o.Shape.WithCounts(other.Counts...))
}

// refute records in a the first stage on which the winner fails.
func (sel *Selection) refute(ctx context.Context, winner *Outcome, a *study.Recommendation) error {
	for _, stage := range sel.stages {
		o, err := stage.RunWhole(ctx, winner.Candidate)
		if err != nil {
			return err
		}
		if o.Passed {
			continue
		}
		a.Confirmation = &study.Confirmation{
			SpanMs: stage.traffic.Copies.LastsMs(), Attainment: o.Attainment, Lowest: o.Lowest, Saturated: o.Saturated,
		}
		a.Findings.Add("not_confirmed", "No fleet of up to %s meets the SLO under sustained traffic: %s.", human.Plural(sel.scope.MaxGPUs, "GPU"), advice.On("", "raise --max-gpus, or relax the SLO"))
		break
	}
	return nil
}
