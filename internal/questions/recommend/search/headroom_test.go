package search

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheHeadroomIsBisectedFromOneInstancesShare(t *testing.T) {
	sel, small := smallBurst(t, 1)
	for instances, first := range map[int]float64{1: 150, 4: 125, 30: 110} {
		for most := 100.0; most <= sweep.MostPercent; most += HeadroomStep {
			var tried []float64
			b, err := sel.given.BisectLoad(fared(small.WithCounts(instances), 1), func(percent float64) (sweep.Verdict, error) {
				tried = append(tried, percent)
				return sweep.VerdictOf(percent <= most), nil
			})
			expect.NoError(t, err)
			expect.Same(t, instances, []float64{tried[0], b.Meets}, []float64{first, most})
			if instances == 1 && len(tried) > 5 {
				t.Errorf("one instance has run at %v", tried)
			}
		}
	}
}

func TestStepsEndAtTheFirstLoadThatFails(t *testing.T) {
	sel, small := smallBurst(t, 1)
	b, err := sel.given.StepLoad(fared(small.WithCounts(1), 1), func(percent float64) (sweep.Verdict, error) {
		return sweep.VerdictOf(percent != 135), nil
	})
	expect.NoError(t, err)
	expect.Same(t, "headroom", b.Meets, 130.0)
}
