package recommend

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheErrorThatAFitLeavesIsItsLeastMargin(t *testing.T) {
	for _, c := range []struct {
		decodeFactor, predictedMs float64 // for a measured TPOT of 10 ms
		want                      study.DoubtedFit
	}{
		{decodeFactor: 1.5, predictedMs: 7.8, want: study.DoubtedFit{Margin: 0.22, CoversMisfit: true}},
		{decodeFactor: 1.5, predictedMs: 9, want: study.DoubtedFit{}},
		// The uncorrected speed with 15 % is 1.15 / 0.8 = 1.4375 times the corrected one.
		{decodeFactor: 0.8, predictedMs: 7.8, want: study.DoubtedFit{Margin: 0.44}},
	} {
		check := &regression.PointCard{}
		check.Measured.TPOTMs, check.Predicted.TPOTMs = 10, c.predictedMs
		card := &regression.Card{
			Requests: &regression.RequestCard{Check: check},
			Findings: []regression.Finding{{Code: "description_in_doubt"}},
		}
		fit := &predict.Fit{Card: card, Speed: predict.Speed{Factor: 1.5, DecodeFactor: c.decodeFactor}}

		expect.Equal(t, c, marginOfDoubt(&predict.Correction{Fit: fit, Applies: true}), c.want)
	}
}
