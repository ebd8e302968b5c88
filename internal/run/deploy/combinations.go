package deploy

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// combination is a set of traits that an engine refuses together.
type combination struct {
	by     string // the engine's function that refuses
	traits []trait
}

func refusedBy(function string, traits ...trait) combination { return combination{function, traits} }

// combinations holds what vLLM 0.36 and SGLang 1.0 refuse, by backend. A row with a trait of a pair applies to
// the decode pool. SGLang's pools are taken to have its default backend, Mooncake.
var combinations = map[string][]combination{
	"vllm": {
		refusedBy("ModelConfig.verify_with_parallel_config", model("inkling2 inkling2_loop mistral_large4"), stages),
		refusedBy("SpeculativeConfig.__post_init__", model("deepseek_v41"), drafts("mtp")),
		refusedBy("VllmConfig._resolve_and_verify_engram_config", model("deepseek_v41 hy_v4_flash"), twoBatches),
		refusedBy("MambaStateDtypeCalculator.kda_state_dtype", model("glm5_next kimi_k31 kimi_linear"), halfStates),
		refusedBy("MooncakeStoreConnector._validate_kv_cache_config", store, states, noPrefixCache),
		refusedBy("deep_ep.Buffer", deepEP, severalNodes, beforeHopper),
		refusedBy("deep_ep.Buffer.low_latency_dispatch", lowLatencyKernels, manyActiveExperts),
		refusedBy("deep_ep.Buffer", oversizedDispatchBuffer),
	},
	"sglang": {
		refusedBy("check_pipeline_parallel_compat", stages, anyDrafts, outsidePrefillPool),
		refusedBy("check_pipeline_parallel_compat", stages, drafts("ngram")),
		refusedBy("check_pipeline_parallel_compat", model("gigachat3_5 mimo_v2 mimo_v2_flash step3p5"), stages, drafts("eagle mtp")),
		refusedBy("check_pipeline_parallel_compat", stages, delayedPrefills),
		refusedBy("check_server_args", stages, cappedRequests),
		refusedBy("handle_cache_compatibility", hostCache, noPrefixCache),
		refusedBy("handle_language_model_only", inPool, textOnly, modelOtherThan("deepseek_v41")),
		refusedBy("handle_language_model_only", textOnly,
			modelOtherThan("deepseek_ref deepseek_v4 deepseek_v41 gemma4 hy_v4_flash kimi_k31 kimi_linear minimax_m3 minimax_m3_vl muse_glimmer step5")),
		refusedBy("_dsa_kv_cache_dtype_default", model("hy_v4"), quantizedCache),
		refusedBy("handle_a2a_moe", oneSided, oneRank),
		refusedBy("_handle_ngram", drafts("ngram"), attentionRanks),
		refusedBy("_handle_dspark", drafts("dspark"), attentionRanks, allToAll, modelOtherThan("bailing_hybrid")),
		refusedBy("apply_deepseek_v4_defaults", model("deepseek_ref deepseek_v4"), drafts("ngram dflash")),
		refusedBy("validate_deepseek_v41_features", model("deepseek_v41"), drafts("ngram eagle mtp dflash")),
		refusedBy("validate_deepseek_v41_features", model("deepseek_v41"), stages),
		refusedBy("validate_deepseek_v41_features", model("deepseek_v41"), twoBatches),
		refusedBy("_kimi_k31_overrides", model("kimi_k31"), dividedContext, drafts("ngram eagle mtp")),
		// These functions are in the models' files under arg_groups/model_overrides.
		refusedBy("the model's overrides", model("inkling2 inkling2_loop iquest_q1 lfm3 step5"), attentionRanks),
		refusedBy("the model's overrides", model("iquest_q1 step5"), stages),
		refusedBy("the model's overrides", model("lfm3 step5"), anyDrafts),
		refusedBy("the model's overrides", model("flint step5"), allToAll),
		refusedBy("_iquest_q1_overrides", model("iquest_q1"), drafts("ngram dflash dspark")),
		refusedBy("_validate_features", model("step5"), inPool),
		refusedBy("_validate_features", model("step5"), hostCache),
		refusedBy("_validate_features", model("step5"), quantizedCache),
		refusedBy("_validate_features", model("ernie5_5_moe"), twoBatches),
		refusedBy("_validate_features", model("ernie5_5_moe"), inPool, stages),
		refusedBy("_validate_speculative", model("ernie5_5_moe"), drafts("ngram dflash")),
		refusedBy("deep_ep.Buffer", deepEP, severalNodes, beforeHopper),
		refusedBy("deep_ep.Buffer.low_latency_dispatch", lowLatencyKernels, manyActiveExperts),
		refusedBy("_DeepEPDispatcherImplBase.__init__", oversizedDispatch),

		refusedBy("CommonKVManager._resolve_rank_mapping", stages, unequalStages),
		refusedBy("CommonKVManager._resolve_rank_mapping", indivisibleTP),
		refusedBy("CommonKVManager._get_mha_head_slice_blocks", prefillStages, unequalTP, groupedWindows),
		refusedBy("CommonKVManager.try_ensure_parallel_info", unequalCacheFormats),
		refusedBy("CommonKVManager.try_ensure_parallel_info", model("minimax_m3 minimax_m3_vl"), unequalTP),
		refusedBy("CommonKVManager.try_ensure_parallel_info", model("deepseek_v41"), drafts("dspark"), unequalTP),
		refusedBy("CommonKVManager.try_ensure_parallel_info", unequalDrafts("dflash dspark")),
	},
}

// nixlCombinations holds what vLLM refuses in pools that have NixlConnector.
var nixlCombinations = []combination{
	refusedBy("NixlBaseConnector.__init__", inDecodePool, stages),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, states, beforeVLLM036),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, states, latent),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, states, ringCache),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, latent, windows),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, packedCache),
	refusedBy("NixlBaseConnectorWorker.__init__", inPool, stages, windows, rules("vllm-0.32")),

	refusedBy("check_remote_pp_supported", prefillStages, dividedContext),
	refusedBy("TransferTopology.tp_ratio", indivisibleTP),
	refusedBy("_validate_remote_agent_handshake", narrowerDecode, replicatedPrefillHeads, beforeVLLM036),
	refusedBy("_validate_remote_agent_handshake", latent, drafts("dflash"), narrowerDecode, beforeVLLM036),
	refusedBy("validate_remote_agent_handshake", latent, drafts("dflash"), dividedContext),
	refusedBy("validate_remote_agent_handshake", unequalStateBlocks),
	refusedBy("compute_nixl_compatibility_hash", unequalCacheFormats),
	refusedBy("compute_nixl_compatibility_hash", unequalDrafts("eagle mtp dflash dspark")),
}

// engineName returns the name of the real engine whose rules the deployment follows, or "".
func (d *Deployment) engineName() string {
	set, _ := d.Engine.RuleSet()
	if !strings.HasPrefix(set.Name, d.Engine.Backend) {
		return ""
	}
	return engineKernels[d.Engine.Backend].name
}

// PairRefusals returns the refusals of a decode pool that depend on its prefill pool; see [Deployment.After].
func (d *Deployment) PairRefusals() (pairs []Refusal) {
	var all refusals
	d.checkCombinations(&all)
	return lists.Filter(all, func(r Refusal) bool { return r.Kind == BadPair })
}

// checkCombinations adds the rows of [combinations] that hold.
func (d *Deployment) checkCombinations(list *refusals) {
	name := d.engineName()
	if name == "" || d.Sharded == nil {
		return
	}
	rows := combinations[d.Engine.Backend]
	if d.Engine.Backend == "vllm" && d.use.HandOff && !d.use.OtherConnector {
		rows = slices.Concat(rows, nixlCombinations)
	}
	for _, c := range rows {
		lacks := func(t trait) bool { return t.ofPair && d.prefill == nil || !t.holds(d) }
		if slices.ContainsFunc(c.traits, lacks) {
			continue
		}
		kind := BadCombination
		var words []string
		for _, t := range c.traits {
			words = append(words, t.text)
			if t.ofPair {
				kind = BadPair
			}
		}
		rule := name + " refuses " + words[0]
		if len(words) > 1 {
			rule += " together with " + strings.Join(words[1:], " and ")
		}
		rule += ", in " + c.by
		*list = append(*list, Refusal{Kind: kind, Rule: rule, Text: rule, Remedy: c.traits[len(c.traits)-1].remedy})
	}
}
