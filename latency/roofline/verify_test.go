package roofline

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/work"
)

// verifyPass returns a pass that verifies two draft tokens after a long and a short context.
func verifyPass(longest int64) *latency.Pass {
	p := &latency.Pass{Sampled: 2}
	p.AddVerify(3, longest)
	p.AddVerify(3, 100)
	return p
}

func TestAnUnsplitVerificationGrowsWithItsLongestContextOnEveryRoute(t *testing.T) {
	for _, l := range []work.Layout{
		work.Sole(),
		{TP: 16, DP: 1, PP: 1, DCP: 2, ExpertTP: 16, ExpertEP: 1},
	} {
		s := catalogueSetup(t, "llama-3.1-8b", "rtx-3090", "", "vllm", l)
		s.Factors[Decode] = 1.2
		m := mustNewModel(t, s)
		p := verifyPass(40000)
		ms := mustPredictMs(t, m, p)

		const layers, headSize = 32, 128
		addedMs := ms - mustPredictMs(t, m, verifyPass(30000))
		expect.Near(t, "10,000 more keys", addedMs, 1.2*layers*headSize*10000*0.34e-6/float64(max(1, l.DCP)))
		expect.Near(t, "itemised", sumLinesMs(m.Explain(p)), ms)

		bulk := []float64{0}
		expect.NoError(t, m.Decodes(p, bulk))
		expect.Same(t, "in bulk", bulk[0], ms)

		plain := decodePass(1, 40000)
		s.Engine.Name = "sglang"
		sglang := mustNewModel(t, s)
		expect.Near(t, "without drafts", mustPredictMs(t, m, plain), mustPredictMs(t, sglang, plain))
		expect.Near(t, "itemised without drafts", sumLinesMs(m.Explain(plain)), mustPredictMs(t, m, plain))
	}
}

func TestTheHostTimeOfSpeculationDependsOnThePreset(t *testing.T) {
	for _, c := range []struct {
		engine               string
		draftings, sequences float64
	}{
		{engine: "vllm", draftings: 1, sequences: 6},
		{engine: "vllm-0.12", draftings: 1, sequences: 2},
		{engine: "sglang", draftings: 3, sequences: 6},
		{engine: "trtllm", draftings: 3, sequences: 2},
	} {
		s := catalogueSetup(t, "llama-3.1-8b", "h100-sxm", "", c.engine, work.Sole())
		s.Draft = latency.Draft{Method: "eagle", Tokens: 2}
		m := mustNewModel(t, s)

		parts := m.Parts(verifyPass(100))

		expect.Near(t, c, parts[Drafting], c.draftings*s.Engine.DraftMs)
		expect.Near(t, c, parts[Sequences], c.sequences*s.Engine.SequenceMs/4) // a dense model on one GPU
		expect.Near(t, "the drafter's head", float64(m.drafter.deployment.Model.Vocab), 32000)
	}
}

func TestNoFactorSpeedsUpTheGEMMsOfAGeForceCard(t *testing.T) {
	s := catalogueSetup(t, "llama-3.1-8b", "rtx-4090", "", "vllm", work.Sole())
	expect.Same(t, "floor", s.Floors()[Compute], 1.0)
}

func TestADraftModelIsDescribedWithItsDepth(t *testing.T) {
	for method, depth := range map[string]string{"eagle": "one layer", "dflash": "5 layers", "dspark": "5 layers"} {
		s := catalogueSetup(t, "llama-3.1-8b", "h100-sxm", "", "vllm", work.Sole())
		s.Draft = latency.Draft{Method: method, Tokens: 3}
		expect.Says(t, method, mustNewModel(t, s).Predicts(), "a draft model of "+depth)
	}
}
