package search

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func runSelection(t *testing.T, sel *Selection) (*Outcome, *study.Recommendation) {
	t.Helper()
	var a study.Recommendation
	best, err := sel.Run(t.Context(), 0, &a)
	expect.NoError(t, err)
	return best, &a
}

func TestAnAnswerNamesTheCheapestFleetOfEachOtherValue(t *testing.T) {
	sel, _, _ := burstSelection(t, 9)
	for _, large := range []bool{false, true} {
		sel = NewSelection(sel.space, Effort{MaxTrials: 100, Large: large})
		var announced []float64
		sel.Announce(func(f *study.Fleet) { announced = append(announced, f.GPUs) })

		best, a := runSelection(t, sel)
		expect.NoError(t, sel.TestRivals(t.Context()))

		expect.Same(t, "best", fleetIn(best)+fleetIn(sel.Unrefuted()), "large[3]large[3]")
		expect.Same(t, "announced", announced, []float64{6})
		expect.Same(t, "search", fmt.Sprint(a.Search.Proven, a.Search.Brief, a.Search.Excerpt, a.Confirmation), fmt.Sprint(!large, large, false, nil))
		other := sel.Alternatives(best)
		expect.Same(t, "alternatives", len(other), 1)
		expect.Same(t, "alternative", fmt.Sprintln(string(other[0].Value), other[0].Fleet.GPUs, other[0].Fleet.Instances, other[0].Asked, other[0].Excluded, other[0].Advisory, other[0].Fleet.Estimated), "\"small\" 9 9 true false false false\n")
		compared := sel.Comparisons()
		expect.Same(t, "comparison", fmt.Sprint(len(compared), compared[0].Fleet.GPUs, compared[0].MaxGPUs), "1 6 32")

		// Two large instances have places for six of the nine calls.
		fewer, err := sel.OneFewer(t.Context(), best)
		expect.NoError(t, err)
		expect.Near(t, "one fewer", fewer.Attained(), 6.0/9)
	}
}

func TestTheProofTriesAllThatIsCheaperUnlessThatIsTooMuch(t *testing.T) {
	sel, small, large := burstSelection(t, 5)
	for maxTrials, want := range map[int]string{6: "false small[6]large[3]", 7: "true small[1]small[2]small[3]small[4]small[6]large[1]large[2]large[3]"} {
		sel = NewSelection(sel.space, Effort{})
		sel.baseSearch.outcomes.add(outcomeAttaining(large.WithCounts(3), 0))
		sel.baseSearch.outcomes.add(outcomeAttaining(small.WithCounts(6), 1))

		proven, err := sel.baseSearch.Prove(t.Context(), maxTrials)

		expect.NoError(t, err)
		// Seven fleets of up to six GPUs are left, and none is tried above the four of the first that passes.
		expect.Same(t, maxTrials, fmt.Sprint(proven, " ", triedBy(sel.baseSearch)), want)
	}
}

func TestWithoutAFleetThatPassesTheClosestIsNamed(t *testing.T) {
	sel, _, _ := burstSelection(t, 48)
	sel.scope.MaxGPUs = 8

	best, a := runSelection(t, sel)

	expect.Same(t, "best and closest", fleetIn(best)+fleetIn(sel.Closest()), "nonelarge[4]")
	expect.Near(t, "12 of 48", *a.Closest.Attainment, 0.25)
	expect.Same(t, "overload", a.Findings.Has("overload"), false)
}

// Calls of 10 s come every 9.5 s, so each waits 0.5 s longer than the one before. Only the first 11 are in time on one instance.
func slightlyOverloaded(t *testing.T, maxGPUs int) *Selection {
	sp := gridSpace(t, smallLayout, 6, 9500, "latency.prefill_ms=10000", "sla.ttft_ms=15000", "cluster.usd_per_gpu_hour=3.6")
	sp.Scope().MaxGPUs = maxGPUs
	return NewSelection(sp, Effort{MaxTrials: 100})
}

func TestAWinnerThatFailsOnCopiesIsReplacedOrRefuted(t *testing.T) {
	sel := slightlyOverloaded(t, 4)

	best, a := runSelection(t, sel)

	var copies []int
	for _, stage := range sel.stages {
		copies = append(copies, stage.traffic.Copies.Copies)
	}
	expect.Same(t, "20 minutes of 57 s", copies, []int{3, 9, 22})
	expect.Same(t, "many copies", fmt.Sprint(sel.stages[0].HasManyCopies(), sel.stages[1].HasManyCopies()), "false true")

	c := a.Confirmation
	expect.Same(t, "answer", fmt.Sprint(fleetIn(best), " ", c.Replaced.GPUs, c.SpanMs/1000, a.Search.Proven, sel.lastFailedStage, sel.searchedAgain), "small[2] 1 1254 false 1 true")
	expect.Near(t, "two GPUs at 0.1 cents a second give a token in 9.5 s", *c.USDPerMillion, 1e6*2*0.001*9.5)
	expect.Near(t, "and eight more of its prompt", *c.USDPerMillionTokens, *c.USDPerMillion/9)

	u := sel.Uses()
	expect.Same(t, "uses", u == TrafficSources{Decisive: sel.stages[0], Checks: sel.baseSearch, Hints: sel.baseSearch, Headroom: sel.stages[0], Rivals: u.Rivals}, true)
	expect.Same(t, "the rivals' trials", u.Rivals.outcomes == sel.stages[0].outcomes, true)
	expect.Same(t, "unrefuted", fleetIn(sel.Unrefuted()), "small[2]")

	sized, err := sel.Size(t.Context(), u.Checks, best.Shape, best.Candidate, UpTo(4))
	expect.Same(t, "a side row holds on copies too", fmt.Sprint(fleetIn(sized), err), "small[2]<nil>")
	sized, err = sel.sizeWithLevers(t.Context(), sel.space, UpTo(4), nil)
	expect.Same(t, "and so does a lever", fmt.Sprint(fleetIn(sized), err), "small[2]<nil>")

	best, a = runSelection(t, slightlyOverloaded(t, 1))
	expect.Same(t, "refuted", fmt.Sprint(fleetIn(best), " ", a.Confirmation.Holds, a.Confirmation.SpanMs/1000, a.Findings.Has("not_confirmed")), "small[1] false 171 true")
	expect.Near(t, "11 of 18", *a.Confirmation.Attainment, 11.0/18)
}

func TestRivalsPassTheStagesThatHaveRefutedAFleet(t *testing.T) {
	sel, _, _ := burstSelection(t, 1)
	for _, copies := range []int{3, 9, 100} {
		sel.stages = append(sel.stages, sel.baseSearch.onTraffic(sweep.Traffic{Copies: sweep.Repetition{Copies: copies}}))
	}

	for _, c := range []struct {
		refuted int
		calls   float64
		isLong  bool
		want    int
	}{
		{0, 1, true, 0},
		{0, 1, false, 1},
		{2, 1e6, true, 2},
		{3, 1000, false, 3},
		{3, 1001, false, 2},
	} {
		sel.lastFailedStage, sel.callsPerCopy = c.refuted, c.calls
		sel.isTrafficLong = c.isLong

		expect.Same(t, c, sel.numRivalStages(), c.want)
	}

	sel.stages = sel.stages[2:]
	expect.Same(t, "the only stage", sel.numRivalStages(), 1)
}

func TestAnUndersizedFinalistCostsAtLeastOneInstanceMore(t *testing.T) {
	_, pair := pairShape(t)
	failed := &finalist{Outcome: outcomeAttaining(pair.WithCounts(2, 2), 1), isUndersized: true}
	expect.Near(t, "the cheaper instance", failed.minCost(), 7)

	preferred := &finalist{Outcome: outcomeAttaining(pair.WithCounts(3, 2), 1), preference: 1}
	dearer := &finalist{Outcome: outcomeAttaining(pair.WithCounts(2, 3), 1), preference: 2}
	expect.Same(t, "most promising", mostPromising([]*finalist{{}, dearer, failed, preferred}, canWin).Counts, preferred.Counts)
}

func TestAmongEqualCostsTheFleetWithMoreHeadroomWins(t *testing.T) {
	// A call comes every 0.55 s. Two small instances serve 2 a second, and a large one 3.
	sel := NewSelection(gridSpace(t, twoLayouts, 40, 550, "sla.ttft_ms=2500", "limits.max_sim_time_ms=1e9"), Effort{})
	small, large := sel.space.Shapes()[0], sel.space.Shapes()[1]
	expect.NoError(t, sel.tryAsFinalists(t.Context(), []space.Candidate{small.WithCounts(2), small.WithCounts(1), small.WithCounts(3)}))
	best := sel.cheapestWith(canWin)

	expect.Same(t, "ties", countsOf(sel.baseSearch.nearTies(best)), "[1]")
	expect.Same(t, "none at an odd cost", countsOf(sel.baseSearch.tieCandidates(outcomeAttaining(small.WithCounts(3), 1))), "")

	list, err := sel.pickContenders(t.Context(), best, sel.baseSearch.tieCandidates, func(*space.Shape) bool { return true })
	expect.NoError(t, err)
	expect.Same(t, "contenders", fmt.Sprint(len(list), fleetIn(list[0].Outcome), fleetIn(list[1].Outcome)), "2small[2]large[1]")

	for handicap, want := range map[int]*space.Shape{0: large, 100: small} {
		left, err := sel.baseSearch.bisectContenders(t.Context(), list, 10, func(k *finalist) int {
			return handicap * space.OneIf(k.Shape == large)
		})
		expect.NoError(t, err)
		expect.Same(t, handicap, len(left) == 1 && left[0].Shape == want, true)
	}

	winner, err := sel.mostHeadroom(t.Context(), best, sel.baseSearch.tieCandidates)
	expect.Same(t, err, fleetIn(winner), "large[1]")

	sel.scope.Lab.Target.Attain = 0.75
	expect.Same(t, "half of the allowed misses", fmt.Sprint(sel.baseSearch.barelyPasses(outcomeAttaining(best.Candidate, 0.875)), sel.baseSearch.barelyPasses(outcomeAttaining(best.Candidate, 0.87))), "false true")
}

func TestALeverIsNotPricedForCellsThatCostThreeTimesAsMuch(t *testing.T) {
	sel, small, _ := burstSelection(t, 1)
	expect.Same(t, "nothing known", sel.mayLead(small.Cell, outcomeAttaining(small.WithCounts(1), 1)), true)

	sel.addFinalist(outcomeAttaining(small.WithCounts(6), 1), 0)
	expect.Same(t, "six GPUs", fmt.Sprint(sel.mayLead(small.Cell, outcomeAttaining(small.WithCounts(2), 1)), sel.mayLead(small.Cell, outcomeAttaining(small.WithCounts(3), 1)), sel.mayLead(small.Cell, nil)), "false true true")
}

// A job of 24 calls has a deadline of so many passes, and its excerpt has half of both.
func TestAnExcerptIsAdoptedOnlyIfTheWholeJobAgrees(t *testing.T) {
	for passes, want := range map[int]string{4: "small[6] true", 3: "small[8] false"} { // 3 leave the excerpt one pass, and so 12 instances
		deadline := fmt.Sprint("sla={e2e_ms: ", 1000*passes+100, "}")
		sel := NewSelection(gridSpace(t, smallLayout, 24, 0, "arrival.process=burst", "sla=null", deadline), Effort{})

		expect.NoError(t, sel.exploreExcerpt(t.Context(), newSelection(sel.baseSearch.onTraffic(sweep.Traffic{Every: 2}), sel.effort), 0))
		expect.Same(t, passes, fmt.Sprint(fleetIn(sel.baseSearch.Leader()), " ", sel.excerptSearch != nil), want)
		if sel.excerptSearch == nil {
			continue
		}

		best, a := runSelection(t, sel)
		fewer, err := sel.OneFewer(t.Context(), best)
		expect.NoError(t, err)
		expect.Same(t, "the checks run on it", fmt.Sprint(a.Search.Excerpt, a.Search.Brief, FleetOf(sel.scope, fewer).Estimated, FleetOf(sel.scope, best).Estimated), "true true true false")
		expect.Same(t, "and so do the opposites", sel.Under(&sweep.SensitivityCase{}, best).traffic.Every, 2)
	}
}

func TestAnExcerptAgreesInCostHitsAndAttainment(t *testing.T) {
	sel, small, _ := burstSelection(t, 1)
	sel.scope.Lab.Target.Attain = 0.75

	for i, c := range []struct {
		best, proposed    int
		onAll             float64 // the attainment of the best fleet on all traffic
		attainment, reuse float64 // its figures on the excerpt; the reuse on all traffic is 0.5
		want              bool
	}{
		{5, 4, 1, 1, 0.5, true},
		{6, 4, 1, 1, 0.5, false},
		{27, 30, 1, 1, 0.5, true},
		{26, 30, 1, 1, 0.5, false},
		{4, 4, 1, 1, 0.41, true},
		{4, 4, 1, 1, 0.39, false},
		{4, 4, 1, 1, 0.9, true},
		{4, 4, 0.875, 1, 0.5, true},
		{4, 4, 0.87, 1, 0.5, false}, // the excerpt flatters the fleet
		{4, 4, 1, 0.75, 0.5, true},
		{4, 4, 1, 0.74, 0.5, false},
		{4, 4, 0.8, 0.74, 0.5, true}, // it is stricter
	} {
		sel = NewSelection(sel.space, Effort{})
		e := sel.baseSearch.onTraffic(sweep.Traffic{Every: 2})

		agrees, _ := sel.agreesWithExcerpt(t.Context(), e, outcomeAttaining(small.WithCounts(c.proposed), 1))
		expect.Same(t, "nothing passes on all traffic", agrees, false)

		whole, part := outcomeAttaining(small.WithCounts(c.best), c.onAll), outcomeAttaining(small.WithCounts(c.best), c.attainment)
		whole.Passed, part.Passed = true, c.attainment >= 0.75
		whole.Summary = fmt.Appendf(nil, `{%q: 0.5}`, study.ReuseColumn)
		part.Summary = fmt.Appendf(nil, `{%q: %v}`, study.ReuseColumn, c.reuse)
		sel.baseSearch.outcomes.add(whole)
		e.outcomes.add(part)

		agrees, err := sel.agreesWithExcerpt(t.Context(), e, outcomeAttaining(small.WithCounts(c.proposed), 1))
		expect.NoError(t, err)
		expect.Same(t, i, agrees, c.want)
	}
}

func TestAClosestFleetThatPassesIsMadeAsSmallAsItCanBe(t *testing.T) {
	sel, small := smallBurst(t, 1)

	o, err := addOutcomesPassingFrom(sel.baseSearch, small, 20).closestFleet(t.Context())

	expect.Same(t, err, fleetIn(o), "small[20]")
}
