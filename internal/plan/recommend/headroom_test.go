package recommend

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// 18.6 calls arrive each second, and each takes an instance for a second. So n instances take n ÷ 18.6 times the load, and the
// margin of 15 % needs 22.
func TestASparingAnswerSeeksItsHeadroomAboveTheMargin(t *testing.T) {
	slow.Skip(t)
	log := writeRequestLog(t, 10_100, func(i int) (ms, input, output int) { return 50 * i, 8, 1 })
	question := serialQuestion(log, "sla.ttft_ms=1200", "arrival={rate: 18.6, process: constant}")
	question.change = func(q *Question) { q.MaxGPUs = 32 }
	s := mustPrepareStudy(t, question)

	selection := search.NewSelection(s.space, search.Effort{Margin: 0.15, Large: true})
	winner, err := selection.Run(t.Context(), 22, &study.Recommendation{})
	expect.NoError(t, err)
	expect.Equal(t, "instances", winner.Counts, []int{22})
	predicted := selection.Settled().AsPredicted()

	var triedPercents []float64
	s.trialBuilder.Tell = func(e study.Event) {
		triedPercents = append(triedPercents, percentOf(*e.Point.Load/18.6))
	}

	// A load that occurs twice has also run on the copies.
	for name, c := range map[string]struct {
		instances    int
		wantHeadroom float64
		isBound      bool
		wantTried    []float64
	}{
		"only the margin":      {instances: 22, wantHeadroom: 1.15, wantTried: []float64{120, 115, 115}},
		"two steps more":       {instances: 24, wantHeadroom: 1.25, wantTried: []float64{120, 125, 130, 125}},
		"over three steps":     {instances: 27, wantHeadroom: 1.3, isBound: true, wantTried: []float64{120, 125, 130, 130}},
		"less than the margin": {instances: 21, wantHeadroom: 1.1, wantTried: []float64{120, 115, 110, 110}},
	} {
		fleet, err := predicted.Given().Try(t.Context(), winner.WithCounts(c.instances))
		expect.NoError(t, err)
		answer := newAnswer(s.space, 0.15)
		triedPercents = nil

		_, err = findHeadroom(t.Context(), predicted, fleet, answer)

		expect.NoError(t, err)
		expect.Near(t, name+": headroom", *answer.Headroom, c.wantHeadroom)
		expect.Equal(t, name+": bound", answer.HeadroomIsBound, c.isBound)
		expect.Equal(t, name+": loads", triedPercents, c.wantTried)
	}
}
