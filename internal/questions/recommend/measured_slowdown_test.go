package recommend

import (
	"errors"
	"testing"

	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/latency/fit"
)

func TestOnlyAFitWithoutDoubtGivesAMargin(t *testing.T) {
	for _, c := range []struct {
		name        string
		factor      float64
		findingCode string
		refusal     error
		want        *study.MeasuredSlowdown
	}{
		{name: "whole percent", factor: 1.347, want: &study.MeasuredSlowdown{Margin: new(0.35)}},
		{name: "within the default margin", factor: 1.154},
		{name: "a harmless finding", factor: 1.3, findingCode: "ttft_unexplained", want: &study.MeasuredSlowdown{Margin: new(0.3)}},
		{name: "a doubt", factor: 1.6, findingCode: "thin_evidence", want: &study.MeasuredSlowdown{Margin: new(0.6), Doubt: "thin_evidence"}},
		{name: "a refusal", factor: 4, refusal: errors.New("implausible"), want: &study.MeasuredSlowdown{Doubt: study.FitRefused}},
	} {
		outcome := &fitting.Outcome{Card: &fit.Card{Weights: []float64{c.factor}}, Refusal: c.refusal}
		if c.findingCode != "" {
			outcome.Findings.Add(c.findingCode, "The fit has a finding.")
		}

		expect.Equal(t, c.name, withFit(study.MeasuredSlowdown{}, outcome, nil), c.want)
	}
}

// At 2 requests/s, one L40S has a TPOT of about 24 ms, so 32 ms take passes that are about a third slower.
func TestOnlyALogOfTodaysFleetWithItsOwnTPOTRaisesTheMargin(t *testing.T) {
	slow.Skip(t)
	const today = "cluster.num_instances=1"
	slower := chatLog{rate: 2, seconds: 200, ttftMs: 130, tpotMs: 32}.write(t)
	marginOf := func(log string, change func(*Question), set ...string) float64 {
		s := mustPrepareStudy(t, onL40S(log, change, set...))
		expect.NoError(t, s.chooseMargin(t.Context()))
		return s.Margin
	}

	measured := marginOf(slower, nil, today)

	if measured < 0.2 || measured > 0.4 {
		t.Errorf("the margin is %v", measured)
	}
	expect.Equal(t, "at another load", marginOf(slower, nil, today, "arrival.scale=3"), measured)
	expect.Equal(t, "without today's fleet", marginOf(slower, nil), 0.15)
	expect.Equal(t, "without a TTFT", marginOf(chatLog{rate: 2, seconds: 200, tpotMs: 32}.write(t), nil, today), 0.15)
	expect.Equal(t, "as fast as predicted", marginOf(chatLog{rate: 2, seconds: 200, ttftMs: 100, tpotMs: 24}.write(t), nil, today), 0.15)
	expect.Equal(t, "a stated margin", marginOf(slower, statingMargin(0.1), today), 0.1)
}
