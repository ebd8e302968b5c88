package deploy

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/work"
)

// trait is a property of a deployment with a named model, as a row of [combinations] states it.
type trait struct {
	text   string
	ofPair bool // it needs the prefill pool of a decode pool
	holds  func(*Deployment) bool
	remedy string // if no other GPU or layout helps
}

func own(text string, holds func(*Deployment) bool) trait { return trait{text: text, holds: holds} }

func paired(text string, holds func(prefill, decode *Deployment) bool) trait {
	return trait{text: text, ofPair: true, holds: func(d *Deployment) bool { return holds(d.prefill, d) }}
}

// The traits of a server's role and settings.
var (
	inPool             = own("a prefill or decode pool", func(d *Deployment) bool { return d.use.HandOff })
	inDecodePool       = own("a decode pool", func(d *Deployment) bool { return d.use.Decode })
	outsidePrefillPool = own("a server that decodes", func(d *Deployment) bool { return !d.use.onlyPrefills() })
	hostCache          = own("CPU offload or a store (cluster.cache)", func(d *Deployment) bool { return d.use.Host })
	store              = own("a store (cluster.cache.storage)", func(d *Deployment) bool { return d.use.Store })

	stages         = own("pipeline stages", func(d *Deployment) bool { return d.Layout().PP > 1 })
	attentionRanks = own("attention data parallelism", func(d *Deployment) bool { return d.Layout().DP > 1 })
	oneRank        = own("a layout without attention data parallelism", func(d *Deployment) bool { return d.Layout().DP == 1 })
	oneSided       = own("the one-sided all-to-all", func(d *Deployment) bool { return d.Sharded.Exchange == work.OneSided && !d.use.ShardsTokens })
	severalNodes   = own("several nodes", func(d *Deployment) bool { return d.Layout().StageGPUs() > NodeGPUs(d.GPU) })
	allToAll       = own("an all-to-all (latency.all2all_backend)", func(d *Deployment) bool { return d.Sharded.Exchange != work.Gather })
	deepEP         = own("DeepEP", (*Deployment).usesDeepEP)
	twoBatches     = own("two-batch overlap", func(d *Deployment) bool { return d.Latency.TwoBatches && d.usesDeepEP() })
	anyDrafts      = own("speculative decoding", func(d *Deployment) bool { return d.draftMethod() != "" })

	noPrefixCache   = own("engine.enable_prefix_caching=false", func(d *Deployment) bool { return !d.Engine.EnablePrefixCaching })
	halfStates      = own("latency.mamba_ssm_cache_dtype=float16", func(d *Deployment) bool { return d.Latency.StateCache == "float16" })
	textOnly        = own("latency.language_model_only", func(d *Deployment) bool { return d.Latency.TextOnly })
	delayedPrefills = own("engine.sglang.min_free_slots_delay", func(d *Deployment) bool { return d.Engine.SGLang.MinFreeSlotsDelay != nil })
	cappedRequests  = own("engine.sglang.max_running_requests_cap", func(d *Deployment) bool { return d.Engine.SGLang.MaxRunningCap != nil })
	quantizedCache  = own("a quantized KV cache", func(d *Deployment) bool { return d.Latency.KVCache != "" && d.Sharded.Cache.Bytes < 2 })

	dividedContext = own("decode context parallelism", func(d *Deployment) bool {
		return d.Engine.DCP() > 1 || d.prefill != nil && d.prefill.Engine.DCP() > 1
	})
	beforeHopper = own("a GPU before Hopper", func(d *Deployment) bool {
		return d.GPU != nil && capabilities[d.GPU.Generation] > 0 && capabilities[d.GPU.Generation] < hopper
	})
	lowLatencyKernels = own("DeepEP's low-latency kernels", func(d *Deployment) bool {
		return d.Sharded.Exchange == work.LowLatency || d.Sharded.Exchange == work.DeepEP && !d.use.onlyPrefills()
	})
	oversizedDispatch = own("more than 1,024 tokens in a GPU's decode batch under DeepEP (engine.max_num_seqs, with their draft tokens)", func(d *Deployment) bool {
		return d.statesSequences && d.dispatchedTokens(d.largestGraph()) > mostDispatchedTokens*d.Layout().TP
	})
	oversizedDispatchBuffer = own("the buffer of 32 GiB or more that deepep_low_latency needs for this engine.max_num_batched_tokens", func(d *Deployment) bool {
		return d.dispatchBuffer(d.Engine.MaxNumBatchedTokens) >= largestDispatchBuffer
	})
)

// The traits of a model.
var (
	states         = layers("Mamba layers", func(a *arch.Attention) bool { return a.Linear != nil })
	latent         = layers("MLA", func(a *arch.Attention) bool { return a.Latent != nil })
	windows        = layers("sliding windows", func(a *arch.Attention) bool { return a.Window > 0 })
	groupedWindows = layers("sliding windows", func(a *arch.Attention) bool { return a.Window > 0 && a.Latent == nil })
	// DeepEP's internode_ll.cu takes 11, and builds with its pull request 731 take 16.
	manyActiveExperts = own("more than 16 experts for a token", func(d *Deployment) bool { return d.Sharded.Model.MoE() && d.Sharded.Model.Routed().TopK > 16 })
	// The attention backends of these models keep all layers of a block together (supported_kv_cache_layouts).
	packedCache = own("the packed KV cache of this model", model("deepseek_ref deepseek_v4 deepseek_v41 dots3_note step5").holds)
	// Its indexer keeps the newest keys in a CircularBufferManager.
	ringCache     = own("the indexer's cache of this model", model("qwen4_exp").holds)
	beforeVLLM036 = rules("vllm-0.32 vllm-0.35")
)

// The traits of a pair.
var (
	prefillStages  = paired("a prefill pool with pipeline stages", func(p, _ *Deployment) bool { return p.Layout().PP > 1 })
	unequalStages  = paired("another number of them in the prefill pool", func(p, d *Deployment) bool { return p.Layout().PP != d.Layout().PP })
	unequalTP      = paired("pools of different tensor-parallel sizes", func(p, d *Deployment) bool { return p.Layout().TP != d.Layout().TP })
	narrowerDecode = paired("a smaller tensor-parallel size in the decode pool", func(p, d *Deployment) bool { return d.Layout().TP < p.Layout().TP })
	indivisibleTP  = paired("tensor-parallel sizes of which neither divides the other", func(p, d *Deployment) bool {
		return p.Layout().TP%d.Layout().TP != 0 && d.Layout().TP%p.Layout().TP != 0
	})
	replicatedPrefillHeads = paired("a prefill pool with more GPUs than KV heads", func(p, _ *Deployment) bool {
		spread := func(a *arch.Attention) bool { return a.KVHeads >= p.Layout().TP || a.Latent != nil || a.Linear != nil }
		return !anyAttention(p.Sharded.Model, spread)
	})
	unequalCacheFormats = paired("pools with different formats of the KV cache", func(p, d *Deployment) bool { return p.Sharded.Cache != d.Sharded.Cache })
	unequalStateBlocks  = paired("tensor-parallel sizes that give the Mamba states blocks of different lengths", func(p, d *Deployment) bool {
		from, to := p.stateBlock(), d.stateBlock()
		return from != to && from > 0 && (d.Engine.EnablePrefixCaching || to%from != 0)
	})
)

func layers(text string, is func(*arch.Attention) bool) trait {
	return own(text, func(d *Deployment) bool { return anyAttention(d.Sharded.Model, is) })
}

// model takes a list of the values of model_type.
func model(types string) trait {
	list := strings.Fields(types)
	return own("this model", func(d *Deployment) bool {
		return slices.Contains(list, strings.TrimSuffix(d.Sharded.Model.Type, "_text"))
	})
}

func modelOtherThan(types string) trait {
	listed := model(types)
	return own(listed.text, func(d *Deployment) bool { return !listed.holds(d) })
}

// rules takes a list of the values of engine.rules.
func rules(names string) trait {
	list := strings.Fields(names)
	return own("the rules "+strings.Join(list, " or "), func(d *Deployment) bool { return slices.Contains(list, d.Server().Rules) })
}

// drafts takes a list of the values of engine.speculative.method.
func drafts(methods string) trait {
	list := strings.Fields(methods)
	return own("speculative decoding by "+strings.Join(list, " or "), func(d *Deployment) bool { return slices.Contains(list, d.draftMethod()) })
}

// unequalDrafts holds if only one of the pools has one of some methods.
func unequalDrafts(methods string) trait {
	either := drafts(methods).holds
	t := paired("pools with different methods of speculative decoding", func(p, d *Deployment) bool {
		return p.draftMethod() != d.draftMethod() && (either(p) || either(d))
	})
	t.remedy = "give both pools the same speculative decoding"
	return t
}

func (d *Deployment) draftMethod() string {
	if d.Engine.Speculative == nil {
		return ""
	}
	return d.Engine.Speculative.Method
}

// stateBlock returns the tokens of a block of a model with recurrent states, or 0.
func (d *Deployment) stateBlock() int {
	if l := d.Engine.Layout; l.Grouped() && l.Has(capacity.State) {
		return l.Groups[0].BlockSize
	}
	return 0
}
