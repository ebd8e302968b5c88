package deploy

import (
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// An edit is one way in which a deployment differs from the plainest.
type deploymentEdit func(*Deployment)

// baseDeployment returns a dense model of one layer with 8 KV heads on one Hopper GPU under vLLM, after some edits.
func baseDeployment(edits ...deploymentEdit) *Deployment {
	d := &Deployment{
		Engine: engine.Defaults(),
		GPU:    &hardware.GPU{Generation: "hopper", Node: 8},
		Sharded: &work.Deployment{
			Model: &arch.Model{
				Hidden: 64,
				Layers: []arch.Layer{{Attention: arch.Attention{Heads: 32, KVHeads: 8}}},
			},
			Layout:   work.Layout{TP: 1, DP: 1, PP: 1, ExpertEP: 1},
			Exchange: work.Gather,
			Cache:    precision.BF16,
		},
	}

	for _, e := range edits {
		e(d)
	}
	return d
}

func withTP(n int) deploymentEdit             { return func(d *Deployment) { d.Sharded.Layout.TP = n } }
func withDP(n int) deploymentEdit             { return func(d *Deployment) { d.Sharded.Layout.DP = n } }
func withPP(n int) deploymentEdit             { return func(d *Deployment) { d.Sharded.Layout.PP = n } }
func withUse(u Use) deploymentEdit            { return func(d *Deployment) { d.use = u } }
func onGeneration(gpus string) deploymentEdit { return func(d *Deployment) { d.GPU.Generation = gpus } }

func withModelType(name string) deploymentEdit {
	return func(d *Deployment) { d.Sharded.Model.Type = name }
}

func withExchange(x work.Exchange) deploymentEdit {
	return func(d *Deployment) { d.Sharded.Exchange = x }
}

func withPrefillPeer(e ...deploymentEdit) deploymentEdit {
	return func(d *Deployment) { d.prefillPeer = baseDeployment(e...) }
}

func withAttention(a arch.Attention) deploymentEdit {
	return func(d *Deployment) { d.Sharded.Model.Layers[0].Attention = a }
}

func withSpeculation(method string) deploymentEdit {
	return func(d *Deployment) { d.Engine.Speculative = &engine.Speculative{Method: method, NumTokens: 1} }
}

func withMaxSeqs(n int) deploymentEdit {
	return func(d *Deployment) { d.Engine.MaxNumSeqs, d.hasExplicitMaxSeqs = n, true }
}

func stateBlocksOf(tokens int) deploymentEdit {
	return func(d *Deployment) {
		d.Engine.Layout = &capacity.Layout{
			Layers: []capacity.Layers{{Kind: capacity.State}},
			Groups: []capacity.Group{{BlockSize: tokens}},
		}
	}
}

func withExpertTopK(topK int) deploymentEdit {
	return func(d *Deployment) {
		d.Sharded.Model.Layers[0].FFN = arch.FFN{Experts: 64, TopK: topK}
	}
}

func underSGLang(d *Deployment)          { d.Engine.Backend = "sglang" }
func withoutPrefixCaching(d *Deployment) { d.Engine.EnablePrefixCaching = false }
func withTwoBatchOverlap(d *Deployment)  { d.Latency.TwoBatches = true }
func withContextParallel(d *Deployment)  { d.Engine.DecodeContextParallelSize = new(2) }
func noGPU(d *Deployment)                { d.GPU = nil }

func TestEachTraitHoldsFromItsThresholdOn(t *testing.T) {
	type cases = [][]deploymentEdit
	prefills := withUse(Use{HandOff: true})
	mla := &arch.Latent{}
	cache := func(name string, f precision.Format) deploymentEdit {
		return func(d *Deployment) { d.Latency.KVCache, d.Sharded.Cache = name, f }
	}

	// A token takes four buffers of 16 bits for 64 experts of width 64, and a 64th more: 33,280 bytes.
	const mostTokens = 1 << 35 / 33280
	budget := func(n int) deploymentEdit { return func(d *Deployment) { d.Engine.MaxNumBatchedTokens = n } }

	for _, c := range []struct {
		trait      trait
		holds, not cases
	}{
		{attentionDP, cases{{withDP(2)}}, cases{{}}},
		{noAttentionDP, cases{{}}, cases{{withDP(2)}}},
		{severalNodes, cases{{withTP(9)}}, cases{{withTP(8), withPP(2)}}},
		{allToAll, cases{{withExchange(work.DeepEP)}}, cases{{}}},
		{oneSided, cases{{withExchange(work.OneSided)}}, cases{{}, {withExchange(work.OneSided), withUse(Use{ShardsTokens: true})}}},
		{deepEP, cases{{withExchange(work.HighThroughput)}, {withExchange(work.LowLatency)}}, cases{{withExchange(work.OneSided)}}},
		{twoBatchOverlap, cases{{withTwoBatchOverlap, withExchange(work.DeepEP)}}, cases{{withTwoBatchOverlap}, {withExchange(work.DeepEP)}}},
		{lowLatencyKernels, cases{{withExchange(work.LowLatency), prefills}, {withExchange(work.DeepEP)}}, cases{{}, {withExchange(work.DeepEP), prefills}}},
		{anyDrafts, cases{{withSpeculation("ngram")}}, cases{{}}},
		{delayedPrefills, cases{{func(d *Deployment) { d.Engine.SGLang.MinFreeSlotsDelay = new(1) }}}, cases{{}}},
		{cappedRequests, cases{{func(d *Deployment) { d.Engine.SGLang.MaxRunningCap = new(1) }}}, cases{{}}},
		{quantizedCache, cases{{cache("fp8", precision.FP8)}}, cases{{cache("", precision.FP8)}, {cache("bf16", precision.BF16)}}},
		{dividedContext, cases{{withContextParallel}, {withPrefillPeer(withContextParallel)}}, cases{{}, {withPrefillPeer()}}},
		{beforeHopper, cases{{onGeneration("ada")}}, cases{{}, {onGeneration("cdna3")}, {noGPU}}},
		{oversizedDispatch, cases{{underSGLang, withExchange(work.DeepEP), withTP(2), withMaxSeqs(2049)}}, cases{{underSGLang, withExchange(work.DeepEP), withTP(2), withMaxSeqs(2048)}}},
		{oversizedDispatchBuffer, cases{{withExchange(work.LowLatency), withExpertTopK(1), budget(mostTokens + 1)}}, cases{{withExchange(work.LowLatency), withExpertTopK(1), budget(mostTokens)}}},
		{slidingWindows, cases{{withAttention(arch.Attention{Window: 1, Latent: mla})}}, cases{{}}},
		{gqaWindows, cases{{withAttention(arch.Attention{Window: 1})}}, cases{{}, {withAttention(arch.Attention{Window: 1, Latent: mla})}}},
		{manyActiveExperts, cases{{withExpertTopK(17)}}, cases{{}, {withExpertTopK(16)}}},
		{modelOtherThan("a b"), cases{{withModelType("c")}}, cases{{withModelType("b_text")}}},
		{rulesIn("vllm-0.32"), cases{{func(d *Deployment) { d.Engine.Rules = "vllm-0.32" }}}, cases{{}}},

		{prefillStages, cases{{withPrefillPeer(withPP(2))}}, cases{{withPrefillPeer(), withPP(2)}}},
		{narrowerDecode, cases{{withPrefillPeer(withTP(2))}}, cases{{withPrefillPeer()}, {withPrefillPeer(), withTP(2)}}},
		{indivisibleTP, cases{{withPrefillPeer(withTP(4)), withTP(6)}}, cases{{withPrefillPeer(withTP(4)), withTP(2)}, {withPrefillPeer(withTP(4)), withTP(8)}}},
		{replicatedPrefillHeads, cases{{withPrefillPeer(withTP(16))}}, cases{{withPrefillPeer(withTP(8))}, {withPrefillPeer(withTP(16), withAttention(arch.Attention{Latent: mla}))}, {withPrefillPeer(withTP(16), withAttention(arch.Attention{Linear: &arch.Linear{}}))}}},
		{unequalDrafts("mtp"), cases{{withPrefillPeer(), withSpeculation("mtp")}, {withPrefillPeer(withSpeculation("mtp"))}}, cases{{withPrefillPeer(withSpeculation("mtp")), withSpeculation("mtp")}, {withPrefillPeer(), withSpeculation("ngram")}}},
		{unequalStateBlocks, cases{{withPrefillPeer(stateBlocksOf(16)), stateBlocksOf(32)}, {withPrefillPeer(stateBlocksOf(32)), stateBlocksOf(48), withoutPrefixCaching}},
			cases{{withPrefillPeer(), stateBlocksOf(32)}, {withPrefillPeer(stateBlocksOf(16)), stateBlocksOf(16)}, {withPrefillPeer(stateBlocksOf(16)), stateBlocksOf(32), withoutPrefixCaching}}},
	} {
		for want, list := range map[bool]cases{true: c.holds, false: c.not} {
			for i, edits := range list {
				expect.Same(t, []any{c.trait.text, i}, c.trait.appliesTo(baseDeployment(edits...)), want)
			}
		}
	}
}
