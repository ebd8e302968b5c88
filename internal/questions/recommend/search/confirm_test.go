package search

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// A call arrives every 10 s for over an hour, and three more at the start and at the end. It holds an instance for
// 10 s, or for 9.9 s with the larger budget. The second fleet has caught up after 50 minutes, so that it would
// be exempt from the copies. But between two copies the bursts meet, and a wait of 60 s then needs 250 calls to fall
// below the limit of 35 s.
func TestAFleetThatReplacesARefutedWinnerIsNotExemptFromTheCopies(t *testing.T) {
	const calls = 400
	var rows []string
	for i := range calls {
		arrive := 1
		if i == 0 || i == calls-1 {
			arrive = 4
		}
		rows = append(rows, slices.Repeat([]string{fmt.Sprintf("%d,12000,2", 10000*i)}, arrive)...)
	}

	larger, err := keys.ParseAxis("--also", "engine.max_num_batched_tokens=16384")
	if err != nil {
		t.Fatal(err)
	}
	sp := spaceOf(t, rows, sweep.Grid{larger}, "sla.ttft_ms=35000", "engine.max_num_seqs=1", tunable.Router+"=round_robin", "latency={model: fixed, prefill_ms: 100, decode_ms: 9800}")
	sel := NewSelection(sp, Effort{MaxTrials: 100})

	var answer study.Recommendation
	best, err := sel.Run(t.Context(), 0, &answer)
	if err != nil {
		t.Fatal(err)
	}

	largerShape := sp.ShapesWith(larger.Name, "16384")[0]
	faster, err := sel.baseSearch.Try(t.Context(), largerShape.WithCounts(1))
	if err != nil || !faster.Passed || !sel.stages[0].traffic.Copies.Exempts(faster.Trial) {
		t.Fatalf("one instance with the larger budget should pass and catch up: %v", err)
	}

	confirmation := answer.Confirmation
	if best.NumGPUs() != 2 || confirmation == nil || !confirmation.Holds {
		t.Fatalf("%d GPUs, want 2 that replace 1: %+v", best.NumGPUs(), confirmation)
	}
	expect.Equal(t, "attainment", *confirmation.Attainment, 1)
	expect.Equal(t, "GPUs of the replaced fleet", confirmation.Replaced.GPUs, 1)
}

// Three large instances with six GPUs hold. Two small ones pass on the given traffic, but the copies need 20.
func TestARivalGrowsBeyondTwiceTheWinnersCostOnlyIfItsSizeIsShown(t *testing.T) {
	sel, small, large := burstSelection(t, 9)
	sel.effort = Effort{OnlyScreen: true}
	copies := sel.baseSearch.onTraffic(sweep.Traffic{Copies: sweep.Repetition{Copies: 3}})
	sel.stages = []*Search{addOutcomesPassingFrom(copies, small, 20)}
	addOutcomesPassingFrom(sel.baseSearch, small, 2)
	sel.addFinalist(outcomeAttaining(large.WithCounts(3), 1), 1)
	sel.addFinalist(sel.baseSearch.outcomes.get(small.WithCounts(2)), 0)
	sel.lastFailedCost = 2 // so that no neighbours are tried
	isSmall := func(o *Outcome) bool { return o.Shape == small }

	expect.NoError(t, sel.settleWinner(t.Context()))
	expect.Equal(t, "the winner", fleetIn(sel.cheapestWith(canWin)), "large[3]")
	expect.Equal(t, "the rival", fleetIn(sel.cheapestWith(isSmall)), "none")

	expect.NoError(t, sel.settleFinalists(t.Context(), confirmationGoal{isSmall, 1, sel.limitOfAxis(tunable.Router)}))
	expect.Equal(t, "on a default axis", fleetIn(sel.cheapestWith(isSmall)), "none")

	expect.NoError(t, sel.settleFinalists(t.Context(), confirmationGoal{isSmall, 1, sel.limitOfAxis("layout")}))
	expect.Equal(t, "on the user's axis", fleetIn(sel.cheapestWith(isSmall)), "small[20]")
}

// The winner has six GPUs.
func TestOnlyAPlainScreenLimitsTheCostOfRivals(t *testing.T) {
	for name, c := range map[string]struct {
		effort      Effort
		wantMaxCost float64
	}{
		"a plain screen":    {effort: Effort{OnlyScreen: true}, wantMaxCost: 12},
		"a thorough screen": {effort: Effort{OnlyScreen: true, Thorough: true}, wantMaxCost: math.Inf(1)},
		"JSON or a folder":  {wantMaxCost: math.Inf(1)},
	} {
		sel, _, large := burstSelection(t, 9)
		sel.effort = c.effort
		sel.addFinalist(outcomeAttaining(large.WithCounts(3), 1), len(sel.stages))

		expect.Equal(t, name, sel.limitOfAxis(tunable.Router).maxCost, c.wantMaxCost)
	}
}
