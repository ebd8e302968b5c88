package roofline

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// withoutHost returns Llama 3.1 8B on a host that launches kernels in no time.
func withoutHost(t *testing.T) *Model {
	setup := llamaSetup(t, "vllm", 1)
	setup.Engine.LaunchMs = 0
	return mustNewModel(t, setup)
}

func partsByName(m *Model, p *latency.Pass) map[string]ScaledPart {
	parts := map[string]ScaledPart{}
	for _, part := range m.ScaledParts([]latency.Pass{*p}) {
		parts[part.Name] = part
	}
	return parts
}

func mixedPassOf(decodes, context, promptTokens int64) *latency.Pass {
	pass := decodePass(decodes, context)
	pass.AddPrefill(promptTokens, 0)
	pass.Sampled++
	return pass
}

func TestEachScaleMultipliesOnlyItsPart(t *testing.T) {
	builtIn := withoutHost(t)
	for _, c := range []struct {
		scale Scale
		pass  *latency.Pass
		part  string // "" if the scale does not apply
	}{
		{scale: FixedScale, pass: decodePass(16, 1000), part: FixedPart},
		{scale: FixedScale, pass: prefillPass(256, 0)},
		{scale: PrefillFixedScale, pass: prefillPass(256, 0), part: FixedPart},
		{scale: Batch4Scale, pass: decodePass(2, 1000), part: BatchPart},
		{scale: Batch4Scale, pass: decodePass(16, 1000)},
		{scale: Batch16Scale, pass: decodePass(16, 1000), part: BatchPart},
		{scale: Batch64Scale, pass: decodePass(64, 1000), part: BatchPart},
		{scale: Batch64Scale, pass: mixedPassOf(32, 1000, 32)},
		{scale: Batch256Scale, pass: decodePass(500, 1000), part: BatchPart},
		{scale: ContextScale, pass: decodePass(16, 1000), part: ContextPart},
		{scale: ContextScale, pass: mixedPassOf(24, 1000, 1000), part: ContextPart},
		{scale: ContextScale, pass: prefillPass(1024, 5000)},
		{scale: Prefill64Scale, pass: prefillPass(20, 0), part: PrefillPart},
		{scale: Prefill256Scale, pass: prefillPass(256, 0), part: PrefillPart},
		{scale: Prefill1024Scale, pass: mixedPassOf(24, 1000, 1000), part: PrefillPart},
		{scale: Prefill4096Scale, pass: prefillPass(8192, 0), part: PrefillPart},
		{scale: PairsScale, pass: mixedPassOf(24, 1000, 1000), part: PairsPart},
	} {
		scales := Unscaled
		scales[c.scale] = 3

		addedMs := mustPredictMs(t, builtIn.Scaled(scales), c.pass) - mustPredictMs(t, builtIn, c.pass)

		wantMs := 2 * partsByName(builtIn, c.pass)[c.part].BuiltInMs
		if math.Abs(addedMs-wantMs) > 1e-9 || (c.part != "" && wantMs == 0) {
			t.Errorf("%s adds %v ms to the part %q, want %v", ScaleNames[c.scale], addedMs, c.part, wantMs)
		}
	}
}

func TestThePartsOfAttentionAreItsOperators(t *testing.T) {
	model, pass := withoutHost(t), mixedPassOf(24, 4000, 2000)
	var msByGroup Parts
	for _, line := range model.Explain(pass) {
		msByGroup[line.Group] += line.Ms
	}

	parts := partsByName(model, pass)

	expect.Near(t, "context", parts[ContextPart].Ms, msByGroup[Decode])
	expect.Near(t, "pairs", parts[PairsPart].Ms, msByGroup[Context])
}

func TestACurveRunsBetweenItsScalesByTheRootOfTheTokens(t *testing.T) {
	var scales Scales
	scales[Batch4Scale], scales[Batch16Scale] = 1, 3
	scales[Batch64Scale], scales[Batch256Scale] = 7, 5

	// The roots 3, 6 and 12 lie halfway between 2, 4, 8 and 16.
	for tokens, want := range map[int64]float64{1: 1, 4: 1, 9: 2, 16: 3, 36: 5, 64: 7, 144: 6, 256: 5, 5000: 5} {
		expect.Near(t, tokens, scales.onCurve(Batch4Scale, 4, tokens), want)
	}
}

func TestWithoutGraphsTheLaunchesOfDecodesAreFixedTime(t *testing.T) {
	setup := llamaSetup(t, "vllm", 1)
	setup.GraphTokens = new(0)

	scaled := mustNewModel(t, setup).Scaled(FlatScales(2, 1, 3))

	expect.Near(t, "decodes", scaled.LaunchMs(decodePass(4, 10)), 2*llamaLaunchMs)
	expect.Near(t, "a prompt", scaled.LaunchMs(prefillPass(100, 0)), 3*llamaLaunchMs)
}

func TestAllWaysOfAskingAScaledModelAgree(t *testing.T) {
	builtIn := withoutHost(t)
	rapid.Check(t, func(r *rapid.T) {
		var scales Scales
		for i := range scales {
			scales[i] = rapid.Float64Range(0.2, 5).Draw(r, ScaleNames[i])
		}
		model := builtIn.Scaled(scales)
		pass := decodePass(rapid.Int64Range(1, 600).Draw(r, "decodes"), rapid.Int64Range(1, 9000).Draw(r, "context"))
		if tokens := rapid.Int64Range(-4000, 4000).Draw(r, "prompt"); tokens > 0 {
			pass.AddPrefill(tokens, 0)
		}
		ranks := []latency.Pass{*pass}

		cost, _ := model.Cost(pass)
		step, _ := model.Step(ranks)
		alone := make([]latency.Duration, 1)
		priced, _ := latency.NewPricer(model).Step(ranks, alone)
		if step != cost || priced != cost || alone[0] != cost {
			r.Fatalf("%v as a step, %v and %v from the pricer, but %v as a pass", step, priced, alone[0], cost)
		}

		if least := latency.NewPricer(model).Least(ranks); least.Ms() > cost.Ms() {
			r.Fatalf("the lower bound %v exceeds %v", least, cost)
		}

		sumMs := 0.0
		for _, part := range model.ScaledParts(ranks) {
			sumMs += part.Ms
		}
		if math.Abs(sumMs/cost.Ms()-1) > 1e-9 {
			r.Fatalf("the parts take %v ms, and the pass %v", sumMs, cost.Ms())
		}

		if pass.PrefillNew == 0 {
			runMs := make([]float64, 3)
			_ = model.Decodes(pass, runMs)
			pass.Advance(2)
			if third, _ := model.Cost(pass); runMs[0] != cost.Ms() || runMs[2] != third.Ms() {
				r.Fatalf("a run takes %v ms, but its passes %v and %v", runMs, cost.Ms(), third.Ms())
			}
		}
	})
}
