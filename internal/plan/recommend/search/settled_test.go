package search

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestASizeFromAShortRunMustPassAWholeRun(t *testing.T) {
	slow.Skip(t)
	sp := assumedSpace(t, "arrival.rate=22", "sla.ttft_ms=500") // it takes five instances
	settled := settledOn(newQuestion(sp, Effort{}))
	settled.rateRuns = settled.baseSearch.onTraffic(sweep.Traffic{Excerpt: sp.Scope().Lab.ShortRun(sp.Scope().Base)})

	for name, c := range map[string]struct {
		instances, maxGPUs int
		isRefuted          bool
	}{
		"enough":          {instances: 5, maxGPUs: 32},
		"one too few":     {instances: 4, maxGPUs: 32},
		"far too few":     {instances: 1, maxGPUs: 32, isRefuted: true},
		"no room to grow": {instances: 4, maxGPUs: 4, isRefuted: true},
	} {
		estimate := &Outcome{Candidate: sp.Shapes()[0].WithCounts(c.instances), onExcerpt: true}

		verified, isRefuted, err := settled.VerifySize(t.Context(), settled.rateRuns, estimate, UpTo(c.maxGPUs))

		expect.NoError(t, err)
		expect.Equal(t, name+": refuted", isRefuted, c.isRefuted)
		if !isRefuted {
			expect.Equal(t, name, fleetIn(verified), "small[5]")
			expect.Equal(t, name+": estimated", verified.onExcerpt, false)
		}
	}
}

func TestOnlyABriefAnswerWithATightLimitSkipsTheFullLoadOfSideRows(t *testing.T) {
	for _, c := range []struct {
		ttftMs, copies int
		isBrief, skips bool
	}{
		{ttftMs: 11_000, copies: 20, isBrief: true, skips: true},
		{ttftMs: 12_000, copies: 20, isBrief: true, skips: false},
		{ttftMs: 11_000, copies: 19, isBrief: true, skips: false},
		{ttftMs: 11_000, copies: 20, isBrief: false, skips: false},
	} {
		sp := gridSpace(t, smallLayout, 4, 1000, "arrival.rate=1", fmt.Sprint("sla.ttft_ms=", c.ttftMs))
		settled := settledOn(newQuestion(sp, Effort{}))
		settled.isBrief = c.isBrief
		copies := sweep.Repetition{Copies: c.copies, PeriodMs: 60e3}
		settled.stages = []*Search{settled.baseSearch.onTraffic(sweep.Traffic{Copies: copies})}

		expect.Equal(t, c, settled.Uses().Rivals.traffic.NoFullLoad, c.skips)
		expect.Equal(t, c, settled.Uses().Headroom.traffic.NoFullLoad, false)
	}
}

func TestALeverIsNotPricedForCellsThatCostThreeTimesAsMuch(t *testing.T) {
	q, small, _ := burstQuestion(t, 1)
	settled := settledOn(q)
	passing := func(gpus int) *Outcome { return outcomeAttaining(small.WithCounts(gpus), 1) }

	expect.Same(t, "nothing known", settled.mayLead(small.Cell, passing(1)), true)

	settled.cheapestByCell = map[space.Cell]*Outcome{small.Cell: passing(6)}
	expect.Equal(t, "six GPUs against two", settled.mayLead(small.Cell, passing(2)), false)
	expect.Equal(t, "six GPUs against three", settled.mayLead(small.Cell, passing(3)), true)
	expect.Equal(t, "six GPUs against no fleet", settled.mayLead(small.Cell, nil), true)
}

// A log of over an hour whose fleet falls idle is exempt.
func TestTheHeadroomGetsALongerRunIfTheWinnerHadOne(t *testing.T) {
	for minutes, runsLonger := range map[int]bool{10: true, 30: true, 120: false} {
		sel := NewSelection(gridSpace(t, smallLayout, 6, 10_000*minutes), Effort{})

		_, answer := runSelection(t, sel)

		settled := sel.Settled()
		expect.Equal(t, fmt.Sprint(minutes, " min: winner"), answer.Confirmation != nil, runsLonger)
		expect.Equal(t, fmt.Sprint(minutes, " min: headroom"), settled.Uses().Headroom != nil, runsLonger)

		if minutes == 30 {
			settled.excerptSearch = sel.baseSearch.onTraffic(sweep.Traffic{Excerpt: sweep.Excerpt{Every: 3}})
			expect.Equal(t, "an excerpt is exempt", settled.Uses().Headroom == nil, true)
		}
	}
}

func TestTheCasesOfASparingAnswerSkipCopiesThatBarelyRaisedTheCost(t *testing.T) {
	q := newQuestion(gridSpace(t, smallLayout, 200, 1000), Effort{})
	best, err := q.baseSearch.Try(t.Context(), q.space.Shapes()[0].WithCounts(2))
	expect.NoError(t, err)

	for name, c := range map[string]struct {
		isFull, isLargeRise   bool
		ownCopies, wantCopies int
	}{
		"a small rise":               {},
		"a large rise":               {isLargeRise: true, wantCopies: 3},
		"a full answer":              {isFull: true, wantCopies: 3},
		"a case with its own copies": {ownCopies: 2, wantCopies: 2},
	} {
		settled := sparingOn(q, 0)
		settled.isBrief = !c.isFull
		settled.searchedAgain = c.isLargeRise
		settled.stages = []*Search{onCopies(q, 3)}
		settled.lastFailedStage = 1
		sensitivity := &sweep.SensitivityCase{Copies: sweep.Repetition{Copies: c.ownCopies}}

		caseSearch := settled.forCasesOfWinner().Under(sensitivity, best)

		expect.Equal(t, name, caseSearch.traffic.Copies.Copies, c.wantCopies)
	}
}
