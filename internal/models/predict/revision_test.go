package predict

import (
	"math"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func stepMs(t *testing.T, s latency.Settings, d latency.Deployment, requests int64) float64 {
	t.Helper()
	m, err := new(Loader).NewFor(s, d)
	expect.NoError(t, err)
	cost, err := m.Cost(new(decodesOf(requests, 640)))
	expect.NoError(t, err)
	return cost.Ms()
}

// The measured steps are those of vLLM 0.30 in github.com/asmisawant/inference-capacity-planner.
func TestDecodeStepsOnOneGPUAreNearTheMeasuredOnes(t *testing.T) {
	for _, c := range []struct {
		gpu                  string
		requests             int64
		measuredMs, maxError float64
	}{
		{gpu: "h100-sxm", requests: 1, measuredMs: 6.14, maxError: 0.03},
		{gpu: "h100-sxm", requests: 64, measuredMs: 7.38, maxError: 0.1},
		{gpu: "h100-sxm", requests: 128, measuredMs: 8.59, maxError: 0.2},
		{gpu: "h100-sxm", requests: 256, measuredMs: 11.59, maxError: 0.3},
		{gpu: "a100-sxm-80", requests: 128, measuredMs: 16.61, maxError: 0.1},
		{gpu: "a100-sxm-80", requests: 256, measuredMs: 25.90, maxError: 0.08},
	} {
		ms := stepMs(t, onHardware(c.gpu, "Qwen/Qwen2.5-7B-Instruct"), oneGPU, c.requests)
		if math.Abs(ms/c.measuredMs-1) > c.maxError {
			t.Errorf("%+v: %.2f ms", c, ms)
		}
	}
}

func TestAFitWithoutARevisionKeepsTheWholeTimePerSequence(t *testing.T) {
	plain := onHardware("h100-sxm", "llama-3.1-8b")
	setup, err := Setup(plain, oneGPU)
	expect.NoError(t, err)
	sequencesMs := 256 * setup.Engine.SequenceMs * setup.Factors[roofline.Sequences]

	for _, card := range []regression.Card{
		{Base: regression.BaseFactor, Weights: []float64{1}},
		{Base: baseRoofline, Weights: setup.Factors[:]},
	} {
		s := withCard(t, &card)
		now := stepMs(t, s, oneGPU, 256)
		expect.Near(t, card.Base, now, stepMs(t, plain, oneGPU, 256))

		card.Version, card.Revision = 1, 0
		s.Path = filepath.Join(t.TempDir(), "earlier.json")
		writeCard(t, s.Path, &card)
		expectWithin(t, card.Base, stepMs(t, s, oneGPU, 256), now+0.75*sequencesMs, 0.01)

		if card.Base == regression.BaseFactor {
			s.ModelName = "qwen3-8b"
			unfitted := onHardware(s.GPU, s.ModelName)
			expect.Near(t, "another model", stepMs(t, s, oneGPU, 256), stepMs(t, unfitted, oneGPU, 256))
		}
	}
}

// vLLM 0.20 took 4.68 ms for a token of one request, in github.com/sizzlecar/ferrum-infer-rs (bench/v0.2-cuda).
func TestFourBitExpertsOnACardAreNearTheMeasuredStep(t *testing.T) {
	const measuredMs = 4.68
	s := onHardware("rtx-4090", "Qwen/Qwen3-30B-A3B-GPTQ-Int4")

	for _, s.MoEBackend = range []string{"", "marlin"} {
		if ms := stepMs(t, s, oneGPU, 1); math.Abs(ms/measuredMs-1) > 0.25 {
			t.Errorf("moe_backend %q: %.2f ms, want about %v", s.MoEBackend, ms, measuredMs)
		}
	}
}

func TestOnlyAnEarlierFitKeepsTheEarlierExperts(t *testing.T) {
	for gpu, isRevised := range map[string]bool{"rtx-4090": true, "rtx-3090": true, "a30": false, "h100-sxm": false} {
		plain := onHardware(gpu, "qwen3-30b-a3b-awq")
		nowMs := stepMs(t, plain, oneGPU, 8)
		earlierMs := stepMsBy(t, setupRules{borrowsExpertTimes: true}, plain, oneGPU, 8)
		expect.Equal(t, gpu+" is faster now", nowMs < earlierMs, isRevised)

		card := regression.Card{Base: regression.BaseFactor, Weights: []float64{1}}
		corrected := plain
		corrected.Model, corrected.Path = "fitted", withCard(t, &card).Path
		card.Settings = &plain
		for revision, wantMs := range map[int]float64{1: earlierMs, regression.RooflineRevision: nowMs} {
			card.Revision = revision
			writeCard(t, corrected.Path, &card)

			expectWithin(t, gpu, stepMs(t, corrected, oneGPU, 8), wantMs, 0.02)
		}
	}
}
