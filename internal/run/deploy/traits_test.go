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
type edit func(*Deployment)

// plainest returns a dense model of one layer with 8 KV heads on one Hopper GPU under vLLM, after some edits.
func plainest(edits ...edit) *Deployment {
	d := &Deployment{Engine: engine.Defaults(), GPU: &hardware.GPU{Generation: "hopper", Node: 8}, Sharded: &work.Deployment{
		Model:  &arch.Model{Hidden: 64, Layers: []arch.Layer{{Attention: arch.Attention{Heads: 32, KVHeads: 8}}}},
		Layout: work.Layout{TP: 1, DP: 1, PP: 1, ExpertEP: 1}, Exchange: work.Gather, Cache: precision.BF16,
	}}
	for _, e := range edits {
		e(d)
	}
	return d
}

func tp(n int) edit           { return func(d *Deployment) { d.Sharded.Layout.TP = n } }
func dp(n int) edit           { return func(d *Deployment) { d.Sharded.Layout.DP = n } }
func pp(n int) edit           { return func(d *Deployment) { d.Sharded.Layout.PP = n } }
func used(u Use) edit         { return func(d *Deployment) { d.use = u } }
func on(gpus string) edit     { return func(d *Deployment) { d.GPU.Generation = gpus } }
func typed(name string) edit  { return func(d *Deployment) { d.Sharded.Model.Type = name } }
func by(x work.Exchange) edit { return func(d *Deployment) { d.Sharded.Exchange = x } }
func after(e ...edit) edit    { return func(d *Deployment) { d.prefillPeer = plainest(e...) } }

func attends(a arch.Attention) edit {
	return func(d *Deployment) { d.Sharded.Model.Layers[0].Attention = a }
}

func speculating(method string) edit {
	return func(d *Deployment) { d.Engine.Speculative = &engine.Speculative{Method: method, NumTokens: 1} }
}

func sequences(n int) edit {
	return func(d *Deployment) { d.Engine.MaxNumSeqs, d.hasExplicitMaxSeqs = n, true }
}

func stateBlocksOf(tokens int) edit {
	return func(d *Deployment) {
		d.Engine.Layout = &capacity.Layout{Layers: []capacity.Layers{{Kind: capacity.State}}, Groups: []capacity.Group{{BlockSize: tokens}}}
	}
}

func experts(topK int) edit {
	return func(d *Deployment) { d.Sharded.Model.Layers[0].FFN = arch.FFN{Experts: 64, TopK: topK} }
}

func underSGLang(d *Deployment) { d.Engine.Backend = "sglang" }
func uncached(d *Deployment)    { d.Engine.EnablePrefixCaching = false }
func overlapping(d *Deployment) { d.Latency.TwoBatches = true }
func divided(d *Deployment)     { d.Engine.DecodeContextParallelSize = new(2) }
func noGPU(d *Deployment)       { d.GPU = nil }

func TestEachTraitHoldsFromItsThresholdOn(t *testing.T) {
	type cases = [][]edit
	prefills := used(Use{HandOff: true})
	mla := &arch.Latent{}
	cache := func(name string, f precision.Format) edit {
		return func(d *Deployment) { d.Latency.KVCache, d.Sharded.Cache = name, f }
	}
	// A token takes four buffers of 16 bits for 64 experts of width 64, and a 64th more: 33,280 bytes.
	const mostTokens = 1 << 35 / 33280
	budget := func(n int) edit { return func(d *Deployment) { d.Engine.MaxNumBatchedTokens = n } }
	for _, c := range []struct {
		trait      trait
		holds, not cases
	}{
		{attentionDP, cases{{dp(2)}}, cases{{}}},
		{noAttentionDP, cases{{}}, cases{{dp(2)}}},
		{severalNodes, cases{{tp(9)}}, cases{{tp(8), pp(2)}}},
		{allToAll, cases{{by(work.DeepEP)}}, cases{{}}},
		{oneSided, cases{{by(work.OneSided)}}, cases{{}, {by(work.OneSided), used(Use{ShardsTokens: true})}}},
		{deepEP, cases{{by(work.HighThroughput)}, {by(work.LowLatency)}}, cases{{by(work.OneSided)}}},
		{twoBatchOverlap, cases{{overlapping, by(work.DeepEP)}}, cases{{overlapping}, {by(work.DeepEP)}}},
		{lowLatencyKernels, cases{{by(work.LowLatency), prefills}, {by(work.DeepEP)}}, cases{{}, {by(work.DeepEP), prefills}}},
		{anyDrafts, cases{{speculating("ngram")}}, cases{{}}},
		{delayedPrefills, cases{{func(d *Deployment) { d.Engine.SGLang.MinFreeSlotsDelay = new(1) }}}, cases{{}}},
		{cappedRequests, cases{{func(d *Deployment) { d.Engine.SGLang.MaxRunningCap = new(1) }}}, cases{{}}},
		{quantizedCache, cases{{cache("fp8", precision.FP8)}}, cases{{cache("", precision.FP8)}, {cache("bf16", precision.BF16)}}},
		{dividedContext, cases{{divided}, {after(divided)}}, cases{{}, {after()}}},
		{beforeHopper, cases{{on("ada")}}, cases{{}, {on("cdna3")}, {noGPU}}},
		{oversizedDispatch, cases{{underSGLang, by(work.DeepEP), tp(2), sequences(2049)}}, cases{{underSGLang, by(work.DeepEP), tp(2), sequences(2048)}}},
		{oversizedDispatchBuffer, cases{{by(work.LowLatency), experts(1), budget(mostTokens + 1)}}, cases{{by(work.LowLatency), experts(1), budget(mostTokens)}}},
		{slidingWindows, cases{{attends(arch.Attention{Window: 1, Latent: mla})}}, cases{{}}},
		{gqaWindows, cases{{attends(arch.Attention{Window: 1})}}, cases{{}, {attends(arch.Attention{Window: 1, Latent: mla})}}},
		{manyActiveExperts, cases{{experts(17)}}, cases{{}, {experts(16)}}},
		{modelOtherThan("a b"), cases{{typed("c")}}, cases{{typed("b_text")}}},
		{rulesIn("vllm-0.32"), cases{{func(d *Deployment) { d.Engine.Rules = "vllm-0.32" }}}, cases{{}}},

		{prefillStages, cases{{after(pp(2))}}, cases{{after(), pp(2)}}},
		{narrowerDecode, cases{{after(tp(2))}}, cases{{after()}, {after(), tp(2)}}},
		{indivisibleTP, cases{{after(tp(4)), tp(6)}}, cases{{after(tp(4)), tp(2)}, {after(tp(4)), tp(8)}}},
		{replicatedPrefillHeads, cases{{after(tp(16))}}, cases{{after(tp(8))}, {after(tp(16), attends(arch.Attention{Latent: mla}))}, {after(tp(16), attends(arch.Attention{Linear: &arch.Linear{}}))}}},
		{unequalDrafts("mtp"), cases{{after(), speculating("mtp")}, {after(speculating("mtp"))}}, cases{{after(speculating("mtp")), speculating("mtp")}, {after(), speculating("ngram")}}},
		{unequalStateBlocks, cases{{after(stateBlocksOf(16)), stateBlocksOf(32)}, {after(stateBlocksOf(32)), stateBlocksOf(48), uncached}},
			cases{{after(), stateBlocksOf(32)}, {after(stateBlocksOf(16)), stateBlocksOf(16)}, {after(stateBlocksOf(16)), stateBlocksOf(32), uncached}}},
	} {
		for want, list := range map[bool]cases{true: c.holds, false: c.not} {
			for i, edits := range list {
				expect.Same(t, []any{c.trait.text, i}, c.trait.appliesTo(plainest(edits...)), want)
			}
		}
	}
}
