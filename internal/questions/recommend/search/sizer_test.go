package search

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// missesOf prints the sizes that have failed, in their order.
func missesOf(z *shapeSizer) (text string) {
	for _, o := range z.misses {
		text += fmt.Sprint(o.Counts)
	}
	return text
}

func TestASizerStepsFromItsGuessAndEndsInABisection(t *testing.T) {
	sel, small, _ := burstSelection(t, 1)
	for _, c := range []struct {
		need, guess int
		want        string
	}{
		{10, 10, "small[10] [9]"},
		{10, 3, "small[10] [3][4][6][8][9]"}, // up by 1, 2 and 4
		{10, 20, "small[10] [6][9]"},         // down by 1, 2 and 4 to 13, and then by half
		{15, 20, "small[15] [13][14]"},
		{33, 20, "none [20][21][23][27][32]"},
	} {
		z := addOutcomesPassingFrom(New(sel.space), small, c.need).newSizer(UpTo(32))

		o, err := z.sizeFrom(t.Context(), small, small.WithCounts(c.guess))

		expect.NoError(t, err)
		expect.Same(t, c, fleetIn(o)+" "+missesOf(z), c.want)
	}
}

// From 32 it takes one eighth of 32, two of 28 and four of 22, and then bisects.
func TestWithoutAGuessASizerTakesEighths(t *testing.T) {
	sel, small, _ := burstSelection(t, 1)
	for _, c := range []struct {
		need, guess int
		want        string
	}{
		{18, 0, "[14][16][17]"},
		{23, 0, "[22]"},
		{29, 0, "[28]"},
		{18, 18, "[17]"},
		{18, 17, "[17]"},
	} {
		z := addOutcomesPassingFrom(New(sel.space), small, c.need).newSizer(UpTo(32))
		z.guessedCounts = []int{c.guess}

		o, err := z.shrinkFleet(t.Context(), outcomeAttaining(small.WithCounts(32), 1))

		expect.NoError(t, err)
		expect.Same(t, c, fmt.Sprint(o.Counts[0], missesOf(z)), fmt.Sprint(c.need, c.want))
	}
}

func TestASizerStartsWithTheGPUsOfAnotherFleet(t *testing.T) {
	sel, small, large := burstSelection(t, 15)
	_, err := sel.baseSearch.Resize(t.Context(), large, small.WithCounts(10), UpTo(32))
	expect.NoError(t, err)
	expect.Same(t, "tried", triedBy(sel.baseSearch), "large[4]large[5]")

	s, pair := pairShape(t)
	z := s.newSizer(UpTo(32))
	s.outcomes.add(&Outcome{
		Candidate: pair.WithCounts(6, 3),
		Trial:     sweep.RefusedTrial(errors.New("no")),
	})
	o, err := z.sizeFrom(t.Context(), pair, small.WithCounts(12))
	expect.Same(t, "half for each pool, and no other size after a refusal", fmt.Sprint(z.guessedCounts, o, err, len(z.misses)), "[6 3] <nil> <nil> 1")
}

func TestAPoolGrowsByASixteenthOrRoughlyByAQuarter(t *testing.T) {
	s, pair := pairShape(t)
	c := pair.WithCounts(32, 8) // 48 GPUs
	z := s.newSizer(UpTo(99))

	z.roughAboveCost = 48
	expect.Same(t, "exact", countsOf(z.largerSizes(c, 3)), "[38 11]")
	expect.Same(t, "what may follow", countsOf(z.likelyAfter(c)), "[31 8][32 7][34 9]")

	z.roughAboveCost = 47
	expect.Same(t, "rough", countsOf(z.likelyAfter(c)), "[28 8][32 7][40 10]")

	z.misses = []*Outcome{
		outcomeAttaining(pair.WithCounts(28, 8), 0),
		outcomeAttaining(pair.WithCounts(31, 7), 0),
		outcomeAttaining(pair.WithCounts(5, 9), 0),
	}
	expect.Same(t, "known to fail", []int{z.maxFailedInstances(c, 0), z.maxFailedInstances(c, 1), z.maxFailedInstances(pair.WithCounts(30, 8), 1)}, []int{28, 0, 7})
	expect.Same(t, "not what is known to fail", countsOf(z.likelyAfter(c)), "[32 7][40 10]")

	expect.Same(t, "room for one pool", countsOf(s.newSizer(UpTo(50)).largerSizes(c, 1)), "[34 8][32 9]")
	expect.Same(t, "no room", countsOf(s.newSizer(UpTo(48)).largerSizes(c, 1)), "")
}

func TestPoolsAreTradedForACheaperPair(t *testing.T) {
	s, pair := pairShape(t)
	for c := range UpTo(12).All(pair) {
		attainment := 0.0
		if p, d := c.Counts[0], c.Counts[1]; p >= 2 && d >= 3 || p >= 3 && d >= 2 {
			attainment = 1
		}
		s.outcomes.add(outcomeAttaining(c, attainment))
	}

	var announced []space.Candidate
	s.onSized = func(o *Outcome) { announced = append(announced, o.Candidate) }
	for _, roughAbove := range []float64{math.Inf(1), 0} {
		z := s.newSizer(UpTo(12))
		z.roughAboveCost = roughAbove
		_, err := z.shrinkFleet(t.Context(), s.outcomes.get(pair.WithCounts(2, 3)))
		expect.NoError(t, err)
	}

	expect.Same(t, "exactly, and roughly", countsOf(announced), "[3 2][2 3]")
}

func TestTheMinimizerDoublesAndThenGivesEachShapeOneTrial(t *testing.T) {
	sel, small, large := burstSelection(t, 6)
	m := sel.baseSearch.newMinimizer(sel.space.Shapes())

	expect.NoError(t, m.run(t.Context(), sel.space.Shapes(), UpTo(32), 1))

	expect.Same(t, "best", fleetIn(m.best), "large[2]")
	expect.Same(t, "tried", triedBy(sel.baseSearch), "small[1]small[2]small[4]large[1]large[2]")
	expect.Same(t, "failed", []int{m.maxFailedInstances(small), m.maxFailedInstances(large)}, []int{4, 1})
	expect.Same(t, "runners-up", m.runnerUpShapes(), []*space.Shape{small})

	m.lastMissByShape[small] = outcomeAttaining(small.WithCounts(5), 0)
	expect.Same(t, "none that costs more", len(m.runnerUpShapes()), 0)
}

func TestAShapeThatPassesAboveANewBestIsTriedBelowIt(t *testing.T) {
	sel, small, large := burstSelection(t, 6)
	m := sel.baseSearch.newMinimizer(sel.space.Shapes())
	m.best = outcomeAttaining(small.WithCounts(6), 1)

	expect.NoError(t, m.handleOutcome(t.Context(), outcomeAttaining(large.WithCounts(4), 1), UpTo(32)))

	expect.Same(t, "best and tried", fleetIn(m.best)+" "+triedBy(sel.baseSearch), "large[2] large[1]large[2]")
}

func TestShapesTakeTurnsInSixes(t *testing.T) {
	var shapes []*space.Shape
	for i := range 13 {
		shapes = append(shapes, &space.Shape{Cell: space.Cell{GPU: fmt.Sprint(i)}})
	}

	for _, c := range []struct {
		shapes, turn int
		want         string
	}{{6, 1, "0 1 2 3 4 5 "}, {7, 1, "1 3 5 "}, {13, 3, "0 3 6 9 12 "}} {
		got := ""
		for _, h := range shapesForTurn(shapes[:c.shapes], c.turn) {
			got += h.GPU + " "
		}
		expect.Same(t, c, got, c.want)
	}
}

func TestAPartOfAPoolKeepsThreeInstancesAndEnoughTraffic(t *testing.T) {
	sel, small, large := burstSelection(t, 1)
	traffic := sel.scope.Traffic

	for _, c := range []struct {
		fleet        space.Candidate
		calls, tasks float64
		every, want  int
	}{
		{small.WithCounts(60), 1e6, 1e6, 0, 4},
		{large.WithCounts(60), 1e6, 1e6, 0, 3},
		{small.WithCounts(6), 1e6, 1e6, 0, 4},
		{small.WithCounts(5), 1e6, 1e6, 0, 5},
		{small.WithCounts(60), 16_000, 16_000, 0, 8},
		{small.WithCounts(60), 16_000, 16_000, 4, 30}, // 2,000 calls
		{small.WithCounts(60), 1e6, 400, 0, 15},
		{small.WithCounts(60), 1e6, 40, 0, 60}, // 100 tasks
	} {
		traffic.Calls, traffic.Tasks = c.calls, c.tasks
		counts, share := sel.baseSearch.newSearch(trialMode{traffic: sweep.Traffic{Every: c.every}, isScreening: true}).scaledDown(c.fleet)
		expect.Same(t, c, fmt.Sprint(counts, share), fmt.Sprint([]int{c.want}, float64(c.want)/float64(c.fleet.Counts[0])))
	}

	traffic.FixedTasks = true
	for users, want := range map[int]string{150: "[15]", 37: "none"} {
		sel.scope.Base, _ = sel.scope.Base.With(
			space.Assign("arrival.users", users), space.Assign("arrival.scale", 2))

		got := "none"
		if part := New(sel.space).withScreening().screeningSearch; part != nil {
			counts, _ := part.scaledDown(small.WithCounts(60))
			got = fmt.Sprint(counts)
		}
		expect.Same(t, "75 users", got, want)
	}

	part := outcomeAttaining(small.WithCounts(1), 0)
	part.Calls, part.scaleFraction = 30, 0.25
	expect.Near(t, "progress", trialProgress(part), 120)
}

func TestPairsAreWalkedByTheirTotalCost(t *testing.T) {
	sel, small, large := burstSelection(t, 1)
	p := &pairSearch{
		search:         sel.baseSearch,
		isolatedShapes: [2][]*space.Shape{{small}, {large}},
	}
	p.minima = [2]*Outcome{
		outcomeAttaining(small.WithCounts(3), 1),
		outcomeAttaining(large.WithCounts(2), 1),
	}

	for _, l := range []Limit{UpTo(9), {32, 9}} {
		p.limit = l
		expect.Same(t, l, p.costLevels(), "[[[3 4]] [[4 4]] [[3 6] [5 4]]]")
	}

	p.limit = UpTo(32)
	expect.Same(t, "totals", len(p.costLevels()), 6)

	p.isolatedShapes[0] = []*space.Shape{small, large}
	for cost, want := range map[float64]string{3: "small[3]", 4: "small[4]large[2]"} {
		passing, err := p.passingAt(t.Context(), 0, cost)
		got := ""
		for _, o := range passing {
			got += fleetIn(o)
		}
		expect.Same(t, err, got, want)
	}
}
