package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// confirmation tests fleets on ever more copies of the traffic, so that most failures are cheap.
type confirmation struct {
	*search           // on the given traffic
	stages  []*search // on 3 copies, 9, and all
	calls   float64   // of one copy
	isLong  bool      // one copy lasts as long as a confirmation must, and reaches its load
	// contenders has the cheapest size of each shape that has passed.
	contenders []*contender
	// refuted is the number of stages up to the last one that a fleet has failed on, in the winner's place.
	refuted int
	// nothingHolds: the winner stays, although it has been refuted.
	nothingHolds bool
}

// newConfirmation returns one without stages if the traffic cannot be repeated. winner may be nil.
func (s *search) newConfirmation(winner *outcome) *confirmation {
	c := &confirmation{search: s}
	c.enlist()
	if winner == nil {
		return c
	}
	all, ok := repetitionOf(winner)
	if !ok {
		return c
	}
	c.calls = winner.Figure("num_requests")
	c.isLong = all.periodMs >= confirmMs && winner.Reached()
	for _, copies := range []int{leastCopies, leastCopies * leastCopies, 0} {
		if 2*copies > all.copies { // it would spare too little
			continue
		}
		r := all
		r.copies = cmp.Or(copies, all.copies)
		c.stages = append(c.stages, s.repeated(r))
	}
	if s.holds != nil {
		c.contenders = append(c.contenders, &contender{outcome: s.holds, passed: len(c.stages)})
	}
	return c
}

// repeated returns the search whose candidates must also pass a repetition of the traffic.
func (s *search) repeated(r repetition) *search {
	other := s.newSearch(s.space)
	other.given = s
	other.repetition = r
	return other
}

// after returns the search of the last of so many stages, or for 0 that on the given traffic.
func (c *confirmation) after(stages int) *search {
	if stages == 0 {
		return c.search
	}
	return c.stages[stages-1]
}

// rivalStages returns how many stages the fleets that are shown beside the winner must pass: the first, or
// all that have refuted a fleet. The last of several is left out if it has very many calls. Traffic that is
// long and steady by itself needs none, unless a fleet was refuted.
func (c *confirmation) rivalStages() int {
	const manyCalls = 100_000
	if c.refuted == 0 && c.isLong {
		return 0
	}
	n := min(max(1, c.refuted), len(c.stages))
	if n > 1 && n == len(c.stages) && c.calls*float64(c.stages[n-1].repetition.copies) > manyCalls {
		return n - 1
	}
	return n
}

// confirm returns the cheapest fleet that can win and holds, or nil.
func (c *confirmation) confirm(ctx context.Context) (*outcome, error) {
	if err := c.settle(ctx, demand{canWin, len(c.stages)}); err != nil {
		return nil, err
	}
	return c.cheapestWith(canWin), nil
}

// conclude confirms the winner on the given traffic, and returns the fleet to recommend.
func (c *confirmation) conclude(ctx context.Context, winner *outcome, a *Answer) (best *outcome, err error) {
	if c.stages == nil {
		return winner, nil
	}
	if best, err = c.testAll(ctx, winner); err != nil {
		return nil, err
	}
	if best == nil {
		c.nothingHolds = true
		return winner, c.refute(ctx, winner, a)
	}
	last := c.after(len(c.stages))
	long, err := last.try(ctx, best.candidate)
	if err != nil {
		return nil, err
	}
	a.Confirmation = &study.Confirmation{Holds: true, SpanMs: last.repetition.lastsMs(), Attainment: long.Attainment, Lowest: long.Lowest, LoadReached: long.Reached()}
	a.Confirmation.USDPerMillion, a.Confirmation.USDPerMillionTokens = steadyPrices(long, last.repetition)
	if c.isRefuted(winner) {
		a.Confirmation.Replaced = c.fleet(winner)
	}
	return best, nil
}

// isRefuted reports whether a fleet has failed on some copies.
func (c *confirmation) isRefuted(o *outcome) bool {
	return slices.ContainsFunc(c.stages, func(stage *search) bool { return stage.hasFailed(o.candidate) })
}

// steadyPrices returns what a million output tokens, and a million of all tokens, cost on repeated traffic.
// If it arrives by the clock, the time in which its last calls end does not count.
func steadyPrices(o *outcome, r repetition) (output, all *float64) {
	share := 1.0
	if r.clocked {
		share = r.lastsMs() / o.billedMs()
	}
	return study.Known(share * o.Figure(outputPrice)), study.Known(share * o.Figure(tokenPrice))
}

// sized finds the cheapest size of a shape that also passes the stages of rivals. like is a guess of it.
// It returns the run on the given traffic, or nil.
func (c *confirmation) sized(ctx context.Context, h *shape, like candidate, l limit) (*outcome, error) {
	o, err := c.resize(ctx, h, like, l)
	if err != nil || o == nil || c.rivalStages() == 0 {
		return o, err
	}
	if o, err = c.after(c.rivalStages()).resize(ctx, h, o.candidate, l); err != nil || o == nil {
		return nil, err
	}
	return c.try(ctx, o.candidate)
}

// refute describes the first copies that the winner fails on.
func (c *confirmation) refute(ctx context.Context, winner *outcome, a *Answer) error {
	for _, stage := range c.stages {
		o, err := stage.whole(ctx, winner.candidate)
		if err != nil {
			return err
		}
		if o.meets {
			continue
		}
		a.Confirmation = &study.Confirmation{SpanMs: stage.repetition.lastsMs(), Attainment: o.Attainment, Lowest: o.Lowest, Saturated: o.Saturated}
		a.Findings.Add("not_confirmed", "No fleet of up to %s holds when the traffic goes on: raise --max-gpus, or relax the target.", human.Plural(c.MaxGPUs, "GPU"))
		break
	}
	return nil
}

// failure says how a whole run has missed the target.
func failure(o *outcome) string {
	switch {
	case o.Status != study.OK:
		return "it cannot run: " + o.Reason
	case o.Saturated:
		return "it attains " + human.Attainment(o.attainment()) + " and its queue keeps growing"
	case o.Lowest != nil && *o.Lowest < o.attainment():
		return "its worst window or class attains " + human.Attainment(*o.Lowest)
	}
	return "it attains " + human.Attainment(o.attainment())
}
