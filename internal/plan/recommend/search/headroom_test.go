package search

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheHeadroomIsBisectedFromOneInstancesShare(t *testing.T) {
	q, small := smallBurst(t, 1)
	for instances, first := range map[int]float64{1: 150, 4: 125, 30: 110} {
		for most := 100.0; most <= sweep.MaxHeadroomPercent; most += HeadroomStep {
			var tried []float64
			fleet := outcomeAttaining(small.WithCounts(instances), 1)

			bracket, err := q.baseSearch.BisectLoad(fleet, AllLoads(fleet), func(percent float64) (sweep.Verdict, error) {
				tried = append(tried, percent)
				return sweep.VerdictOf(percent <= most), nil
			})

			expect.NoError(t, err)
			expect.Equal(t, fmt.Sprint(instances, " instances: first load"), tried[0], first)
			expect.Equal(t, fmt.Sprint(instances, " instances: highest load"), bracket.Meets, most)
			if instances == 1 && len(tried) > 5 {
				t.Errorf("one instance has run at %v", tried)
			}
		}
	}
}

// sparingOn returns the snapshot of a brief answer on heavy traffic.
func sparingOn(q *question, margin float64) *Settled {
	settled := settledOn(q)
	settled.isBrief = true
	settled.callsPerCopy = 10_001
	settled.effort.Margin = margin
	return settled
}

func TestTheHeadroomClimbsThreeStepsFromTheMargin(t *testing.T) {
	q, small := smallBurst(t, 1)
	fleet := outcomeAttaining(small.WithCounts(8), 1)
	fleet.Load = &metrics.Load{}

	for name, c := range map[string]struct {
		margin, capacity, wantMeets float64
		wantTried                   []float64
	}{
		"every step holds":       {margin: 0.15, capacity: 200, wantMeets: 130, wantTried: []float64{120, 125, 130}},
		"a miss ends the climb":  {margin: 0.15, capacity: 120, wantMeets: 120, wantTried: []float64{120, 125}},
		"no step holds":          {margin: 0.15, capacity: 115, wantMeets: 115, wantTried: []float64{120}},
		"a margin between steps": {margin: 0.19, capacity: 115, wantMeets: 115, wantTried: []float64{120}},
		"near twice the load":    {margin: 0.95, capacity: 300, wantMeets: 200, wantTried: []float64{200}},
		"beyond twice the load":  {margin: 1.5, capacity: 300, wantMeets: 200},
	} {
		loads, _ := sparingOn(q, c.margin).LoadsAboveMargin(fleet)
		var tried []float64

		bracket, err := q.baseSearch.BisectLoad(fleet, loads, func(percent float64) (sweep.Verdict, error) {
			tried = append(tried, percent)
			return sweep.VerdictOf(percent <= c.capacity), nil
		})

		expect.NoError(t, err)
		expect.Equal(t, name+": tried", tried, c.wantTried)
		expect.Equal(t, name+": highest load", bracket.Meets, c.wantMeets)
	}
}

func TestOnlyALargeFleetUnderFixedArrivalsStartsFromItsMargin(t *testing.T) {
	q, small := smallBurst(t, 1)
	_, pair := pairShape(t)
	eight := small.WithCounts(8)

	for name, c := range map[string]struct {
		fleet             space.Candidate
		load              metrics.Load
		margin            float64
		isFull, isCovered bool
	}{
		"eight instances":       {fleet: eight, margin: 0.15, isCovered: true},
		"eight in two pools":    {fleet: pair.WithCounts(5, 3), margin: 0.15, isCovered: true},
		"a margin of one step":  {fleet: eight, margin: 0.05, isCovered: true},
		"a smaller margin":      {fleet: eight, margin: 0.04},
		"seven instances":       {fleet: small.WithCounts(7), margin: 0.15},
		"a full answer":         {fleet: eight, margin: 0.15, isFull: true},
		"users":                 {fleet: eight, margin: 0.15, load: metrics.Load{Users: new(50)}},
		"a rate with few slots": {fleet: eight, margin: 0.15, load: metrics.Load{Concurrency: new(50), Rate: new(9.0)}},
		"a batch job":           {fleet: eight, margin: 0.15, load: metrics.Load{Tasks: 50}},
	} {
		settled := sparingOn(q, c.margin)
		settled.isBrief = !c.isFull
		fleet := outcomeAttaining(c.fleet, 1)
		fleet.Load = &c.load

		_, isCovered := settled.LoadsAboveMargin(fleet)

		expect.Equal(t, name, isCovered, c.isCovered)
	}
}

func TestAMultipleOfARateIsTheTrialOfThatRate(t *testing.T) {
	for _, limit := range []string{"limits.requests=null", "limits.requests=150"} {
		sp := gridSpace(t, smallLayout, 200, 1000, "arrival.rate=0.2", limit)
		fleet, _, err := sp.Shapes()[0].WithCounts(4).Configure()
		expect.NoError(t, err)
		scaledTrial, err := New(sp).Scaled(t.Context(), fleet, 1.5)
		expect.NoError(t, err)

		fleet, err = fleet.With(space.Assign(sweep.Rate, 0.3))
		expect.NoError(t, err)
		traffic := sweep.Traffic{NoGaps: true}
		directTrial, _, err := traffic.Run(t.Context(), sp.Scope().Lab, fleet, false)
		expect.NoError(t, err)

		expect.Equal(t, limit, scaledTrial.Digest, directTrial.Digest)
	}
}

// At 20 times the rate, all 20 calls start within the second that one of them takes.
func TestARateThatTheTraceIsTooShortForRunsLonger(t *testing.T) {
	sp := gridSpace(t, smallLayout, 20, 1000, "arrival.rate=1", "arrival.process=constant")
	fleet, _, err := sp.Shapes()[0].WithCounts(32).Configure()
	expect.NoError(t, err)

	trial, err := New(sp).Scaled(t.Context(), fleet, 20)
	expect.NoError(t, err)
	if !trial.Reached() || trial.Load.Tasks <= 20 {
		t.Errorf("load %+v", trial.Load)
	}
}
