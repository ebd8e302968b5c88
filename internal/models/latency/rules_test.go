package latency

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAPassSumsWhatItsWindowCovers(t *testing.T) {
	p := Pass{Window: 4}
	// The tokens at positions 3 to 7 attend to 3, 4, 4, 4 and 4 keys, and those at 11 and 12 to 4 of the last 5.
	p.AddPrefill(5, 2)
	p.AddPrefill(2, 10)
	expect.Equal(t, "pairs", p.WindowPairs, 27)
	expect.Equal(t, "keys", p.WindowPrefill, 12)

	p = Pass{Window: 4, Sampled: 3}
	expect.Same(t, "idle", p.Idle(), true)
	p.AddDecode(2)
	p.AddDecode(4)
	expect.Same(t, "logits of two decodes and a prompt", p.Logits(), 3)

	p.AddVerify(3, 9)
	p.Advance(2)
	expect.Equal(t, "sequences", p.DecodeSeqs, 3)
	expect.Equal(t, "new tokens", p.DecodeNew, 5)
	expect.Equal(t, "context", p.DecodeContext, 25)
	expect.Equal(t, "the longest context", p.DecodeLongest, 11)
	expect.Equal(t, "keys in the windows", p.WindowDecodes, 12)
	expect.Equal(t, "logits", p.Logits(), 5)

	p = Pass{PrefillSeqs: 1}
	p.Advance(2)
	expect.Equal(t, "idle with a prompt", p.Idle(), false)
	expect.Equal(t, "the longest of no decodes", p.DecodeLongest, 0)
}

// perToken takes 1 ms for each prompt token and for each token of a decode's context.
type perToken struct{ Fixed }

func (perToken) Cost(p *Pass) (Duration, error) {
	return Duration{PrefillMs: float64(p.PrefillNew), DecodeMs: float64(p.DecodeContext + p.Padded)}, nil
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
		all = Duration{PrefillMs: all.PrefillMs + d.PrefillMs, DecodeMs: all.DecodeMs + d.DecodeMs}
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

	for name, c := range map[string]struct {
		model            Model
		step, lowerBound Duration
		alone            []Duration // by rank
		later            []float64  // three steps of decodes
	}{
		"the slowest rank": {
			model: perToken{},
			step:  Duration{DecodeMs: 20},
			alone: []Duration{{DecodeMs: 20}, {}, {PrefillMs: 20}},
			later: []float64{20, 21, 24},
		},
		"the slowest rank, sped up": {
			model: atDoubleSpeed(t, perToken{}),
			step:  Duration{PrefillMs: 10},
			alone: []Duration{{DecodeMs: 5}, {}, {PrefillMs: 10}},
			later: []float64{5, 5.25, 6},
		},
		"the sum": {
			model:      rankSumModel{},
			step:       Duration{PrefillMs: 20, DecodeMs: 20},
			lowerBound: Duration{DecodeMs: 8},
			alone:      []Duration{{DecodeMs: 20}, {}, {PrefillMs: 20}},
			later:      []float64{36, 41, 46},
		},
		"the sum, sped up": {
			model:      atDoubleSpeed(t, rankSumModel{}),
			step:       Duration{PrefillMs: 10, DecodeMs: 5},
			lowerBound: Duration{DecodeMs: 2},
			alone:      []Duration{{DecodeMs: 5}, {}, {PrefillMs: 10}},
			later:      []float64{9, 10.25, 11.5},
		},
	} {
		step, err := Step(c.model, ranks)
		expect.NoError(t, err)
		expect.Equal(t, name+": step", step, c.step)

		// Both buffers start with stale values, which must be overwritten.
		alone := []Duration{1: {PrefillMs: 1, DecodeMs: 1}, 2: {}}
		later := []float64{99, 99, 99}
		pricer := NewPricer(c.model)
		priced, err := pricer.Step(ranks, alone)
		expect.NoError(t, err)
		expect.NoError(t, StepDecodes(c.model, growing, later))

		expect.Equal(t, name+": the pricer's step", priced, c.step)
		expect.Equal(t, name+": ranks alone", alone, c.alone)
		expect.Equal(t, name+": lower bound", pricer.Least(ranks), c.lowerBound)
		expect.Equal(t, name+": later steps", later, c.later)
		expect.Equal(t, name+": front end", FrontMs(c.model), 7)
		expect.Equal(t, name+": window", Window(c.model), 9)
	}
}

func TestTheFrontEndGrowsWithThePrompt(t *testing.T) {
	f := &Front{Ms: 2, TokenMs: 0.5, IDMs: 0.25}
	expect.Equal(t, "text", f.For(false).At(0, 8), 6)
	expect.Equal(t, "ids", f.For(true).At(0, 8), 4)
	textOnly := &Front{TokenMs: 1}
	expect.Equal(t, "ids without a time of their own", textOnly.For(true).At(0, 8), 8)

	// The golden ratio picks the quantiles 0.62, 0.24 and 0.85.
	f.Spread = []float64{-9, 0, 1, 3}
	spread := []float64{f.At(0, 0), f.At(1, 0), f.At(2, 0)}
	expect.Same(t, "spread", spread, []float64{3, 0, 5})

	var s Settings
	expect.Equal(t, "the model's", s.Front(perToken{}), 7)
	expect.Equal(t, "a model without one", s.Front(Fixed{}), 0)
	expect.Equal(t, "nothing varies", s.VaryingFront(perToken{}), nil)

	s.RequestUs, s.PromptTokenUs = new(3000.0), new(500.0)
	expect.Same(t, "stated", s.VaryingFront(perToken{}), &Front{Ms: 3, TokenMs: 0.5})
}

func TestSharesBecomeFractions(t *testing.T) {
	var s Shares
	expect.Same(t, "none", s.Fractions() == nil, true)

	s.Add(&Shares{Analytic: 1}, 2)
	s.Add(&Shares{Borrowed: 2}, 3)
	want := map[string]float64{Analytic.String(): 0.25, Borrowed.String(): 0.75}
	expect.Same(t, "fractions", s.Fractions(), want)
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
