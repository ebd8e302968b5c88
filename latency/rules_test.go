package latency

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAPassSumsWhatItsWindowCovers(t *testing.T) {
	p := Pass{Window: 4}
	// The tokens at positions 3 to 7 attend to 3, 4, 4, 4 and 4 keys, and those at 11 and 12 to 4 of the last 5.
	p.AddPrefill(5, 2)
	p.AddPrefill(2, 10)
	expect.Same(t, "pairs and keys", []int64{p.WindowPairs, p.WindowPrefill}, []int64{27, 12})

	p = Pass{Window: 4, Sampled: 3}
	expect.Same(t, "idle", p.Idle(), true)
	p.AddDecode(2)
	p.AddDecode(4)
	expect.Same(t, "logits of two decodes and a prompt", p.Logits(), 3)

	p.AddVerify(3, 9)
	p.Advance(2)
	expect.Same(t, "decodes", []int64{p.DecodeSeqs, p.DecodeNew, p.DecodeContext, p.DecodeLongest, p.WindowDecodes, p.Logits()}, []int64{3, 5, 25, 11, 12, 5})

	p = Pass{PrefillSeqs: 1}
	p.Advance(2)
	expect.Same(t, "without decodes", fmt.Sprint(p.Idle(), p.DecodeLongest), "false 0")
}

// perToken takes 1 ms for each prompt token and for each token of a decode's context.
type perToken struct{ Fixed }

func (perToken) Cost(p *Pass) (Duration, error) {
	return Duration{float64(p.PrefillNew), float64(p.DecodeContext + p.Padded)}, nil
}

func (perToken) Decodes(first *Pass, dst []float64) error {
	for i := range dst {
		dst[i] = float64(first.DecodeContext + int64(i)*first.DecodeNew)
	}
	return nil
}

func (perToken) FrontMs() float64 { return 7 }
func (perToken) Window() int64    { return 9 }

// rankSumModel takes as long as all its ranks together, and at least 8 ms.
type rankSumModel struct{ perToken }

func (m rankSumModel) Step(ranks []Pass) (all Duration, err error) {
	for i := range ranks {
		d, _ := m.Cost(&ranks[i])
		all = Duration{all.PrefillMs + d.PrefillMs, all.DecodeMs + d.DecodeMs}
	}
	return all, nil
}

func (m rankSumModel) PricerFor(Model) Pricer { return atLeast8{&plainPricer{model: m}} }

type atLeast8 struct{ Pricer }

func (atLeast8) Least([]Pass) Duration { return Duration{DecodeMs: 8} }

func atDoubleSpeed(t *testing.T, m Model) Model {
	scaled, err := Scale(m, 2, 2)
	expect.NoError(t, err)
	return scaled
}

func TestAStepTakesAsLongAsItsSlowestRankUnlessTheModelKnowsBetter(t *testing.T) {
	decodes := Pass{DecodeSeqs: 1, DecodeNew: 1, DecodeContext: 20}
	ranks := []Pass{decodes, {}, {PrefillSeqs: 1, PrefillNew: 20}}
	// The last rank's contexts grow four times as fast.
	growing := []Pass{decodes, {}, {DecodeSeqs: 4, DecodeNew: 4, DecodeContext: 16}}

	for _, c := range []struct {
		model Model
		want  string // the step, that of a pricer, its ranks alone, its lower bound, and three steps of decodes
	}{
		{perToken{}, "{0 20} {0 20} [{0 20} {0 0} {20 0}] {0 0} [20 21 24]"},
		{atDoubleSpeed(t, perToken{}), "{10 0} {10 0} [{0 5} {0 0} {10 0}] {0 0} [5 5.25 6]"},
		{rankSumModel{}, "{20 20} {20 20} [{0 20} {0 0} {20 0}] {0 8} [36 41 46]"},
		{atDoubleSpeed(t, rankSumModel{}), "{10 5} {10 5} [{0 5} {0 0} {10 0}] {0 2} [9 10.25 11.5]"},
	} {
		step, err := Step(c.model, ranks)
		expect.NoError(t, err)
		pricer, alone, later := NewPricer(c.model), []Duration{1: {1, 1}, 2: {}}, []float64{99, 99, 99}
		priced, err := pricer.Step(ranks, alone)
		expect.NoError(t, errors.Join(err, StepDecodes(c.model, growing, later)))
		expect.Same(t, c.model.Name(), fmt.Sprint(step, priced, alone, pricer.Least(ranks), later), c.want)
		expect.Same(t, "front end and window", fmt.Sprint(FrontMs(c.model), Window(c.model)), "7 9")
	}
}

func TestTheFrontEndGrowsWithThePrompt(t *testing.T) {
	f := &Front{Ms: 2, TokenMs: 0.5, IDMs: 0.25}
	expect.Same(t, "text and ids", []float64{f.For(false).At(0, 8), f.For(true).At(0, 8), (&Front{TokenMs: 1}).For(true).At(0, 8)}, []float64{6, 4, 8})

	// The golden ratio picks the quantiles 0.62, 0.24 and 0.85.
	f.Spread = []float64{-9, 0, 1, 3}
	expect.Same(t, "spread", []float64{f.At(0, 0), f.At(1, 0), f.At(2, 0)}, []float64{3, 0, 5})

	var s Settings
	expect.Same(t, "the model's", fmt.Sprint(s.Front(perToken{}), s.Front(Fixed{}), s.VaryingFront(perToken{}) == nil), "7 0 true")

	s.RequestUs, s.PromptTokenUs = new(3000.0), new(500.0)
	expect.Same(t, "stated", s.VaryingFront(perToken{}), &Front{Ms: 3, TokenMs: 0.5})
}

func TestSharesBecomeFractions(t *testing.T) {
	var s Shares
	expect.Same(t, "none", s.Fractions() == nil, true)

	s.Add(&Shares{Analytic: 1}, 2)
	s.Add(&Shares{Borrowed: 2}, 3)
	expect.Same(t, "fractions", s.Fractions(), map[string]float64{Analytic.String(): 0.25, Borrowed.String(): 0.75})
}

func TestPlacementsOfExpertsRefuseWhatTheyCannotUse(t *testing.T) {
	for want, all := range map[string][]*Experts{
		"":          {nil, {}, {Placement: "p.json"}, {Placement: "balanced", Redundant: 1, InHost: 1, HostGBps: 0.001}},
		"placement": {{Placement: "x"}},
		"redundant": {{Redundant: 1}, {Placement: "balanced", Redundant: -1}},
		"in_host":   {{InHost: -1}, {Placement: "p.json", InHost: 1}},
		"host_gbps": {{HostGBps: 0.0009}, {HostGBps: math.Inf(1)}},
	} {
		for _, e := range all {
			expect.Says(t, e, e.Validate(), want)
		}
	}
}
