package predict

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func modelOf(t *testing.T, l *Loader, s latency.Settings) latency.Model {
	t.Helper()
	m, err := l.NewFor(s, oneGPU)
	expect.NoError(t, err)
	return m
}

// unscaledModel returns the model of a fit before any speedup.
func unscaledModel(t *testing.T, l *Loader, s latency.Settings) latency.Model {
	t.Helper()
	m, err := l.newFitted(s, oneGPU)
	expect.NoError(t, err)
	return m
}

func TestACorrectionNamesTheMultipliersThatApply(t *testing.T) {
	s := withCard(t, &regression.Card{
		Base:    regression.BaseFactor,
		Weights: []float64{2, 3, 5, 7},
		Data:    "a.csv",
	})
	carried := s
	carried.Weights = "fp8"
	describe := func(l *Loader, s latency.Settings) string {
		m := unscaledModel(t, l, s).(*correctedModel)
		return m.Name() + "; " + m.Predicts()
	}

	const withTerms = "base × 6, decodes × 10, prompts × 14 by fit.json*prefill 14.00 times, as fitted to a.csv"
	expect.Says(t, "as measured", describe(&Loader{}, s), withTerms)
	expect.Says(t, "carried", describe(&Loader{}, carried), withTerms)

	s.ModelName = "llama-3.1-70b"
	_, applies := unscaledModel(t, nil, s).(*correctedModel)
	expect.Same(t, "another model", applies, false)
}

func TestACorrectionNarrowsTheRangeOfTPOTOnlyWhereItMeasuredThat(t *testing.T) {
	point := func(m regression.Medians) *regression.RequestCard {
		return &regression.RequestCard{Points: []regression.PointCard{{Measured: m}}}
	}
	for i, c := range []struct {
		requests *regression.RequestCard
		gpu      string
		narrows  bool
	}{
		{requests: nil, gpu: "h100-sxm", narrows: true},
		{requests: &regression.RequestCard{}, gpu: "h100-sxm", narrows: true},
		{requests: point(regression.Medians{TPOTMs: 1}), gpu: "h100-sxm", narrows: true},
		{requests: point(regression.Medians{E2EMs: 1}), gpu: "h100-sxm", narrows: true},
		{requests: point(regression.Medians{TTFTMs: 1}), gpu: "h100-sxm", narrows: false},
		{requests: nil, gpu: "h200-sxm", narrows: false},
	} {
		s := withCard(t, &regression.Card{
			Base:     regression.BaseFactor,
			Weights:  []float64{2},
			Requests: c.requests,
		})
		s.GPU = c.gpu

		correction := new(Loader).Correction(s, oneGPU)

		expect.Equal(t, fmt.Sprint(i, ": narrows TPOT"), !correction.Assumed && correction.MeasuresDecodes(), c.narrows)
	}
}

func TestAFittedTimePerRequestHoldsIfItWasFoundOrStated(t *testing.T) {
	for i, c := range []struct {
		knob   regression.KnobCard
		stated *float64
		want   bool
	}{
		{knob: regression.KnobCard{Name: "request", Told: true}, stated: nil, want: true},
		{knob: regression.KnobCard{Name: "request"}, stated: nil, want: false},
		{knob: regression.KnobCard{Name: "request"}, stated: new(1.0), want: true},
		{knob: regression.KnobCard{Name: "memory"}, stated: nil, want: true},
	} {
		card := &regression.Card{
			Settings: &latency.Settings{RequestUs: c.stated},
			Requests: &regression.RequestCard{Knobs: []regression.KnobCard{c.knob}},
		}
		expect.Same(t, i, (&Correction{Fit: &Fit{Card: card}}).replacesFront(), c.want)
	}
}

func TestAFitWhoseHardwareFileHasMovedIsKnownByTheFilesName(t *testing.T) {
	for _, c := range []struct {
		gpu, model       string
		applies, assumed bool
	}{
		{gpu: "gone/h100-sxm", model: "llama-3.1-8b", applies: true},
		{gpu: "h100-sxm", model: "gone/llama-3.1-8b/config.json", applies: true},
		{gpu: "gone/other.csv", model: "llama-3.1-8b", applies: true, assumed: true},
		{gpu: "gone/other.csv", model: "llama-3.1-70b"},
		{gpu: "h100-sxm", model: "gone/other/config.json"},
	} {
		s := withCard(t, &regression.Card{Base: regression.BaseFactor, Weights: []float64{2}})
		l := new(Loader)
		fittedFor := l.CorrectionOf(s).Settings
		fittedFor.GPU, fittedFor.ModelName = c.gpu, c.model

		got := l.Correction(s, oneGPU)

		expect.Equal(t, fmt.Sprint(c, ": applies"), got.Applies, c.applies)
		expect.Equal(t, fmt.Sprint(c, ": assumed"), got.Assumed, c.assumed)
	}
}

func TestOnlyACorrectionTakesTheKeysOfTheRoofline(t *testing.T) {
	correction := withCard(t, &regression.Card{Base: regression.BaseFactor, Weights: []float64{2}})
	sums := withCard(t, &regression.Card{
		Base:    baseSums,
		Weights: make([]float64, len(regression.SumParts)),
	})
	l := new(Loader)

	expect.Equal(t, "a correction takes routing", l.Takes(correction, "routing"), true)
	expect.Equal(t, "the roofline takes routing", l.Takes(onHardware("h100-sxm", "llama-3.1-8b"), "routing"), true)
	expect.Equal(t, "sums take routing", l.Takes(sums, "routing"), false)
	expect.Equal(t, "sums take a GPU", l.Takes(sums, "gpu"), true)
}

func TestAFitOfTheRooflineHasAWeightForEachGroupThatItsVersionKnew(t *testing.T) {
	ones := func(n roofline.Group) *regression.Card {
		return &regression.Card{Base: baseRoofline, Weights: slices.Repeat([]float64{1}, int(n))}
	}
	for n, want := range map[roofline.Group]string{
		roofline.Eager:      "weights, but needs",
		roofline.Eager + 1:  "",
		roofline.Groups:     "",
		roofline.Groups + 1: "weights, but needs",
	} {
		_, err := new(Loader).NewFor(withCard(t, ones(n)), oneGPU)
		expect.Says(t, n, err, want)
	}

	c := ones(roofline.Groups)
	c.Requests = &regression.RequestCard{RequestUs: 7000}
	expect.Near(t, "the time of a request", latency.FrontMs(modelOf(t, nil, withCard(t, c))), 7)

	c.Front = &latency.Front{Ms: 9}
	expect.Near(t, "a logged front end", latency.FrontMs(modelOf(t, nil, withCard(t, c))), 9)
}

func TestAFitIsDescribedByItsWeightsAndItsErrors(t *testing.T) {
	c := &regression.Card{
		Base:     baseRoofline,
		Parts:    []string{"a", "b"},
		Weights:  []float64{2, 0.5},
		Data:     "x",
		Requests: &regression.RequestCard{InSample: regression.Errors{MAPE: 1}},
	}
	expect.Same(t, "formula", Formula(c), "a × 2, b × 0.5")
	expect.Same(t, "one load point", describeFit(c), "what requests of x saw; medians ±1.0 % in sample")

	c.Requests.HeldOut = regression.Errors{Count: 1, MAPE: 3}
	expect.Says(t, "several", describeFit(c), "in sample, ±3.0 % on load points held out")
}

func TestTheScalesApplyWhereverTheFactorDoes(t *testing.T) {
	s, _ := correctionWithScales(t, roofline.FlatScales(3, 5, 7))
	expectFixedScale := func(what string, d latency.Deployment, want float64) {
		_, model, err := new(Loader).RooflineFor(s, d)
		expect.NoError(t, err)
		fixed := model.ScaledParts([]latency.Pass{decodesOf(8, 100)})[0]
		expect.Near(t, what, fixed.Ms/fixed.BuiltInMs, want)
	}

	drafting := oneGPU
	drafting.Draft = latency.Draft{Method: "eagle", Tokens: 2}
	expectFixedScale("with drafts", drafting, 3)
	expect.Equal(t, "measured with drafts", new(Loader).Correction(s, drafting).Measured(), false)

	drafting.TensorParallel = 2
	expectFixedScale("another layout", drafting, 3)

	s.GPU = "h200-sxm"
	expectFixedScale("another GPU", oneGPU, 3)

	s.ModelName = "qwen3-8b"
	expectFixedScale("another model", oneGPU, 1)
}
