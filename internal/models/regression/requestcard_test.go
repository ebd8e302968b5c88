package regression

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func pointWithTPOTs(measuredMs, predictedMs float64) PointCard {
	return PointCard{Measured: Medians{TPOTMs: measuredMs}, Predicted: Medians{TPOTMs: predictedMs}}
}

func TestTheWorstLoadOfAMeasuredServerIsItsMisfit(t *testing.T) {
	for _, c := range []struct {
		name                     string
		fittedMs, checkMs, wants float64 // predictions of 10 ms, and the misfit
	}{
		{name: "within the limit", fittedMs: 11.4, checkMs: 8.6, wants: 0},
		{name: "a fitted load is too slow", fittedMs: 11.6, checkMs: 8.6, wants: 0.16},
		{name: "the check is too quick", fittedMs: 11.6, checkMs: 7, wants: 0.3},
	} {
		card := &RequestCard{
			Points: []PointCard{pointWithTPOTs(10, c.fittedMs), pointWithTPOTs(0, 5)},
			Check:  new(pointWithTPOTs(10, c.checkMs)),
		}

		low, high := card.RatioRange(func(m Medians) float64 { return m.TPOTMs })

		expect.Near(t, c.name, card.TPOTMisfit(), c.wants)
		expect.Near(t, c.name, low, 10/c.fittedMs)
		expect.Near(t, c.name, high, 10/c.checkMs)
	}

	ofLog := &RequestCard{Points: []PointCard{pointWithTPOTs(10, 20)}}
	expect.Equal(t, "a fit of a log", ofLog.TPOTMisfit(), 0)
}
