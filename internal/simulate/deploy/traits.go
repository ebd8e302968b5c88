package deploy

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// trait is a property of a deployment with a named model, as a row of [refusedCombinations] states it.
type trait struct {
	text        string
	isPairTrait bool // appliesTo needs a decode pool with a prefillPeer
	appliesTo   func(*Deployment) bool
	remedy      string // if no other GPU or layout helps
}

func serverTrait(text string, appliesTo func(*Deployment) bool) trait {
	return trait{text: text, appliesTo: appliesTo}
}

func pairTrait(text string, appliesTo func(prefill, decode *Deployment) bool) trait {
	return trait{
		text:        text,
		isPairTrait: true,
		appliesTo:   func(d *Deployment) bool { return appliesTo(d.prefillPeer, d) },
	}
}

// The traits of a server's role and settings.
var (
	inPDPool           = serverTrait("a prefill or decode pool", func(d *Deployment) bool { return d.use.HandOff })
	inDecodePool       = serverTrait("a decode pool", func(d *Deployment) bool { return d.use.Decode })
	outsidePrefillPool = serverTrait("a server that decodes", func(d *Deployment) bool { return !d.use.onlyPrefills() })
	hostCache          = serverTrait("CPU offload or a store (cluster.cache)", func(d *Deployment) bool {
		return d.use.Host
	})
	hostCacheInBytes = trait{
		text:      "--hicache-size (cluster.cache.l1_gib) in place of --hicache-ratio",
		appliesTo: func(d *Deployment) bool { return d.use.HostInBytes },
		remedy:    "give the size with --hicache-ratio (cluster.cache.l1_ratio) instead",
	}
	sharedStore = serverTrait("a store (cluster.cache.storage)", func(d *Deployment) bool { return d.use.Store })

	pipelineStages = serverTrait("pipeline stages", func(d *Deployment) bool { return d.Layout().PP > 1 })
	attentionDP    = serverTrait("attention data parallelism", func(d *Deployment) bool { return d.Layout().DP > 1 })
	noAttentionDP  = serverTrait("a layout without attention data parallelism", func(d *Deployment) bool {
		return d.Layout().DP == 1
	})
	oneSided = serverTrait("the one-sided all-to-all", func(d *Deployment) bool {
		return d.Sharded.Exchange == work.OneSided && !d.use.ShardsTokens
	})
	severalNodes = serverTrait("several nodes", func(d *Deployment) bool {
		return d.Layout().StageGPUs() > NodeGPUs(d.GPU)
	})
	allToAll = serverTrait("an all-to-all (latency.all2all_backend)", func(d *Deployment) bool {
		return d.Sharded.Exchange != work.Gather
	})
	deepEP          = serverTrait("DeepEP", (*Deployment).usesDeepEP)
	twoBatchOverlap = serverTrait("two-batch overlap", func(d *Deployment) bool {
		return d.Latency.TwoBatches && d.usesDeepEP()
	})
	anyDrafts = serverTrait("speculative decoding", func(d *Deployment) bool { return d.draftMethod() != "" })

	noPrefixCache = serverTrait("engine.enable_prefix_caching=false", func(d *Deployment) bool {
		return !d.Engine.EnablePrefixCaching
	})
	float16States = serverTrait("latency.mamba_ssm_cache_dtype=float16", func(d *Deployment) bool {
		return d.Latency.StateCache == "float16"
	})
	textOnly        = serverTrait("latency.language_model_only", func(d *Deployment) bool { return d.Latency.TextOnly })
	delayedPrefills = serverTrait("engine.sglang.min_free_slots_delay", func(d *Deployment) bool {
		return d.Engine.SGLang.MinFreeSlotsDelay != nil
	})
	cappedRequests = serverTrait("engine.sglang.max_running_requests_cap", func(d *Deployment) bool {
		return d.Engine.SGLang.MaxRunningCap != nil
	})
	truncatedPrompts = trait{
		text:      "engine.sglang.allow_auto_truncate",
		appliesTo: func(d *Deployment) bool { return d.Engine.SGLang.AutoTruncate },
		remedy:    "leave out --allow-auto-truncate (engine.sglang.allow_auto_truncate)",
	}
	quantizedCache = serverTrait("a quantized KV cache", func(d *Deployment) bool {
		return d.Latency.KVCache != "" && d.Sharded.Cache.Bytes < 2
	})

	dividedContext = serverTrait("decode context parallelism", func(d *Deployment) bool {
		return d.Engine.DCP() > 1 || (d.prefillPeer != nil && d.prefillPeer.Engine.DCP() > 1)
	})
	beforeHopper = serverTrait("a GPU before Hopper", func(d *Deployment) bool {
		return d.GPU != nil &&
			capabilityByGeneration[d.GPU.Generation] > 0 &&
			capabilityByGeneration[d.GPU.Generation] < hopper
	})
	notDatacenterBlackwell = serverTrait("a GPU other than a data center's Blackwell", func(d *Deployment) bool {
		return d.GPU != nil && d.GPU.Generation != "blackwell"
	})
	lowLatencyKernels = serverTrait("DeepEP's low-latency kernels", func(d *Deployment) bool {
		return d.Sharded.Exchange == work.LowLatency || (d.Sharded.Exchange == work.DeepEP && !d.use.onlyPrefills())
	})
	oversizedDispatch = serverTrait("more than 1,024 tokens in a GPU's decode batch under DeepEP (engine.max_num_seqs, with their draft tokens)",
		func(d *Deployment) bool {
			hasLimit := d.hasExplicitMaxSeqs || d.draftMethod() != "" // drafts bring a limit of their own
			return hasLimit && d.dispatchedTokens(d.maxGraphRequests()) > maxDispatchedTokens*d.Layout().TP
		})
	oversizedDispatchBuffer = serverTrait("the buffer of 32 GiB or more that deepep_low_latency needs for this engine.max_num_batched_tokens",
		func(d *Deployment) bool {
			return d.dispatchBufferBytes(d.Engine.MaxNumBatchedTokens) >= maxDispatchBufferBytes
		})
)

// The traits of a model.
var (
	mambaLayers    = layerTrait("Mamba layers", func(a *arch.Attention) bool { return a.Linear != nil })
	mlaLayers      = layerTrait("MLA", func(a *arch.Attention) bool { return a.Latent != nil })
	slidingWindows = layerTrait("sliding windows", func(a *arch.Attention) bool { return a.Window > 0 })
	gqaWindows     = layerTrait("sliding windows", func(a *arch.Attention) bool {
		return a.Window > 0 && a.Latent == nil
	})
	// DeepEP's internode_ll.cu accepts 11 experts for a token, and builds with DeepEP's pull request 731 accept 16.
	manyActiveExperts = serverTrait("more than 16 experts for a token", func(d *Deployment) bool {
		return d.Sharded.Model.MoE() && d.Sharded.Model.Routed().TopK > 16
	})
	// The attention backends of these models keep all layers of a block together (supported_kv_cache_layouts).
	packedCache = serverTrait("the packed KV cache of this model",
		modelIn("deepseek_ref deepseek_v4 deepseek_v41 dots3_note step5").appliesTo)
	// This model's indexer keeps the newest keys in a CircularBufferManager.
	ringCache       = serverTrait("the indexer's cache of this model", modelIn("qwen4_exp").appliesTo)
	beforeVLLM036   = rulesIn("vllm-0.32 vllm-0.35")
	sinceSGLang1    = rulesIn("sglang-1.0.1 sglang-1.0")
	sinceSGLang102  = rulesIn("sglang-1.0")
	beforeSGLang102 = rulesIn("sglang-0.5 sglang-1.0.1")
)

// The traits of a pair. p is the prefill pool's deployment, and d the decode pool's.
var (
	prefillStages = pairTrait("a prefill pool with pipeline stages", func(p, _ *Deployment) bool {
		return p.Layout().PP > 1
	})
	unequalStages = pairTrait("another number of them in the prefill pool", func(p, d *Deployment) bool {
		return p.Layout().PP != d.Layout().PP
	})
	unequalTP = pairTrait("pools of different tensor-parallel sizes", func(p, d *Deployment) bool {
		return p.Layout().TP != d.Layout().TP
	})
	narrowerDecode = pairTrait("a smaller tensor-parallel size in the decode pool", func(p, d *Deployment) bool {
		return d.Layout().TP < p.Layout().TP
	})
	indivisibleTP = pairTrait("tensor-parallel sizes of which neither divides the other", func(p, d *Deployment) bool {
		return p.Layout().TP%d.Layout().TP != 0 && d.Layout().TP%p.Layout().TP != 0
	})
	replicatedPrefillHeads = pairTrait("a prefill pool with more GPUs than KV heads", func(p, _ *Deployment) bool {
		spread := func(a *arch.Attention) bool {
			return a.KVHeads >= p.Layout().TP || a.Latent != nil || a.Linear != nil
		}
		return !anyAttention(p.Sharded.Model, spread)
	})
	unequalCacheFormats = pairTrait("pools with different formats of the KV cache", func(p, d *Deployment) bool {
		return p.Sharded.Cache != d.Sharded.Cache
	})
	unequalStateBlocks = pairTrait("tensor-parallel sizes that give the Mamba states blocks of different lengths",
		func(p, d *Deployment) bool {
			prefillTokens, decodeTokens := p.stateBlockTokens(), d.stateBlockTokens()
			return prefillTokens != decodeTokens &&
				prefillTokens > 0 &&
				(d.Engine.EnablePrefixCaching || decodeTokens%prefillTokens != 0)
		})
)

func layerTrait(text string, matches func(*arch.Attention) bool) trait {
	return serverTrait(text, func(d *Deployment) bool { return anyAttention(d.Sharded.Model, matches) })
}

// modelIn applies to models whose model_type is in the space-separated list types.
func modelIn(types string) trait {
	list := strings.Fields(types)
	return serverTrait("this model", func(d *Deployment) bool {
		return slices.Contains(list, strings.TrimSuffix(d.Sharded.Model.Type, "_text"))
	})
}

func modelOtherThan(types string) trait {
	listed := modelIn(types)
	return serverTrait(listed.text, func(d *Deployment) bool { return !listed.appliesTo(d) })
}

// rulesIn applies if engine.rules is in the space-separated list names.
func rulesIn(names string) trait {
	list := strings.Fields(names)
	return serverTrait("the rules "+strings.Join(list, " or "), func(d *Deployment) bool {
		return slices.Contains(list, d.Server().Rules)
	})
}

// draftMethodIn applies if engine.speculative.method is in the space-separated list methods.
func draftMethodIn(methods string) trait {
	list := strings.Fields(methods)
	return serverTrait("speculative decoding by "+strings.Join(list, " or "), func(d *Deployment) bool {
		return slices.Contains(list, d.draftMethod())
	})
}

// unequalDrafts applies if the pools differ in their speculative method, and at least one uses a method from the
// space-separated list.
func unequalDrafts(methods string) trait {
	usesMethod := draftMethodIn(methods).appliesTo
	t := pairTrait("pools with different methods of speculative decoding", func(p, d *Deployment) bool {
		return p.draftMethod() != d.draftMethod() && (usesMethod(p) || usesMethod(d))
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

// stateBlockTokens returns the tokens of a block of a model with recurrent states, or 0.
func (d *Deployment) stateBlockTokens() int {
	if l := d.Engine.Layout; l.Grouped() && l.Has(capacity.State) {
		return l.Groups[0].BlockSize
	}
	return 0
}
