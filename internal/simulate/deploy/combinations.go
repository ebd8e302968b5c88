package deploy

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

type refusedCombination struct {
	engineFunc string // the engine's function that refuses
	traits     []trait
}

func refusedBy(function string, traits ...trait) refusedCombination {
	return refusedCombination{function, traits}
}

// refusedCombinations holds what vLLM 0.36 and SGLang 1.0 refuse, by backend. A row with a [pairTrait] is checked on
// the decode pool. SGLang's pools are assumed to use its default transfer backend, Mooncake.
var refusedCombinations = map[string][]refusedCombination{
	"vllm": {
		refusedBy("ModelConfig.verify_with_parallel_config",
			modelIn("inkling2 inkling2_loop mistral_large4"), pipelineStages),
		refusedBy("SpeculativeConfig.__post_init__", modelIn("deepseek_v41"), draftMethodIn("mtp")),
		refusedBy("VllmConfig._resolve_and_verify_engram_config", modelIn("deepseek_v41 hy_v4_flash"), twoBatchOverlap),
		refusedBy("MambaStateDtypeCalculator.kda_state_dtype",
			modelIn("glm5_next kimi_k31 kimi_linear"), float16States),
		refusedBy("MooncakeStoreConnector._validate_kv_cache_config", sharedStore, mambaLayers, noPrefixCache),
		refusedBy("deep_ep.Buffer", deepEP, severalNodes, beforeHopper),
		refusedBy("deep_ep.Buffer.low_latency_dispatch", lowLatencyKernels, manyActiveExperts),
		refusedBy("deep_ep.Buffer", oversizedDispatchBuffer),
	},
	"sglang": {
		refusedBy("check_pipeline_parallel_compat", pipelineStages, anyDrafts, outsidePrefillPool),
		refusedBy("check_pipeline_parallel_compat", pipelineStages, draftMethodIn("ngram eagle3")),
		refusedBy("check_pipeline_parallel_compat",
			modelIn("gigachat3_5 mimo_v2 mimo_v2_flash step3p5"), pipelineStages, draftMethodIn("eagle mtp")),
		refusedBy("check_pipeline_parallel_compat", pipelineStages, delayedPrefills),
		refusedBy("check_server_args", pipelineStages, cappedRequests),
		refusedBy("handle_cache_compatibility", hostCache, noPrefixCache),
		refusedBy("handle_pd_disaggregation", inPDPool, sinceSGLang102, truncatedPrompts),
		refusedBy("handle_language_model_only", inPDPool, textOnly, modelOtherThan("deepseek_v41")),
		refusedBy("handle_language_model_only", textOnly,
			modelOtherThan("deepseek_ref deepseek_v4 deepseek_v41 gemma4 hy_v4_flash hy_v4_vl kimi_k31 kimi_linear minimax_m3 minimax_m3_vl muse_glimmer qwen4_exp step5")),
		refusedBy("handle_language_model_only", textOnly, modelIn("hy_v4_vl qwen4_exp"), beforeSGLang102),
		refusedBy("_dsa_kv_cache_dtype_default", modelIn("hy_v4"), quantizedCache, beforeSGLang102),
		refusedBy("_reject_unsupported_sink_fp8_kv",
			modelIn("hy_v4 hy_v4_vl"), quantizedCache, notDatacenterBlackwell, sinceSGLang102),
		refusedBy("handle_a2a_moe", oneSided, noAttentionDP),
		refusedBy("_handle_ngram", draftMethodIn("ngram"), attentionDP),
		refusedBy("_handle_dspark", draftMethodIn("dspark"), attentionDP, allToAll, modelOtherThan("bailing_hybrid")),
		refusedBy("apply_deepseek_v4_defaults", modelIn("deepseek_ref deepseek_v4"), draftMethodIn("ngram eagle3 dflash")),
		refusedBy("_deepseek_v4_num_host_pages",
			modelIn("deepseek_ref deepseek_v4 deepseek_v41 ernie5_5_moe"), hostCacheInBytes),
		refusedBy("validate_deepseek_v41_features", modelIn("deepseek_v41"), draftMethodIn("ngram eagle eagle3 mtp dflash")),
		refusedBy("validate_deepseek_v41_features", modelIn("deepseek_v41"), pipelineStages),
		refusedBy("validate_deepseek_v41_features", modelIn("deepseek_v41"), twoBatchOverlap),
		refusedBy("_kimi_k31_overrides", modelIn("kimi_k31"), dividedContext, draftMethodIn("ngram eagle eagle3 mtp")),
		// These functions are in the models' files under arg_groups/model_overrides.
		refusedBy("the model's overrides", modelIn("inkling2 inkling2_loop iquest_q1 lfm3 step5"), attentionDP),
		refusedBy("the model's overrides", modelIn("iquest_q1 step5"), pipelineStages),
		refusedBy("the model's overrides", modelIn("lfm3"), anyDrafts),
		refusedBy("the model's overrides", modelIn("step5"), anyDrafts, beforeSGLang102),
		refusedBy("the model's overrides", modelIn("step5"), draftMethodIn("ngram eagle3 dflash dspark"), sinceSGLang102),
		refusedBy("the model's overrides", modelIn("flint step5"), allToAll),
		refusedBy("_iquest_q1_overrides", modelIn("iquest_q1"), draftMethodIn("ngram dflash dspark")),
		refusedBy("_validate_features", modelIn("step5"), inPDPool),
		refusedBy("_validate_features", modelIn("step5"), hostCache),
		refusedBy("_validate_features", modelIn("step5"), quantizedCache, beforeSGLang102),
		refusedBy("_validate_features", modelIn("ernie5_5_moe"), twoBatchOverlap),
		refusedBy("_validate_features", modelIn("ernie5_5_moe"), inPDPool, pipelineStages),
		refusedBy("_validate_speculative", modelIn("ernie5_5_moe"), draftMethodIn("ngram dflash")),
		refusedBy("deep_ep.Buffer", deepEP, severalNodes, beforeHopper),
		refusedBy("deep_ep.Buffer.low_latency_dispatch", lowLatencyKernels, manyActiveExperts),
		refusedBy("_DeepEPDispatcherImplBase.__init__", oversizedDispatch),

		refusedBy("CommonKVManager._resolve_rank_mapping", pipelineStages, unequalStages),
		refusedBy("CommonKVManager._resolve_rank_mapping", indivisibleTP),
		refusedBy("CommonKVManager._get_mha_head_slice_blocks", prefillStages, unequalTP, gqaWindows),
		refusedBy("CommonKVManager.try_ensure_parallel_info", unequalCacheFormats),
		refusedBy("CommonKVManager.try_ensure_parallel_info", modelIn("minimax_m3 minimax_m3_vl"), unequalTP),
		refusedBy("CommonKVManager.try_ensure_parallel_info",
			modelIn("deepseek_v41"), draftMethodIn("dspark"), unequalTP),
		refusedBy("CommonKVManager.try_ensure_parallel_info", unequalDrafts("dflash dspark")),
	},
}

// nixlCombinations holds what vLLM refuses in pools that have NixlConnector.
var nixlCombinations = []refusedCombination{
	refusedBy("NixlBaseConnector.__init__", inDecodePool, pipelineStages),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, mambaLayers, beforeVLLM036),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, mambaLayers, mlaLayers),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, mambaLayers, ringCache),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, mlaLayers, slidingWindows),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, packedCache),
	refusedBy("NixlBaseConnectorWorker.__init__", inPDPool, pipelineStages, slidingWindows, rulesIn("vllm-0.32")),

	refusedBy("check_remote_pp_supported", prefillStages, dividedContext),
	refusedBy("TransferTopology.tp_ratio", indivisibleTP),
	refusedBy("_validate_remote_agent_handshake", narrowerDecode, replicatedPrefillHeads, beforeVLLM036),
	refusedBy("_validate_remote_agent_handshake", mlaLayers, draftMethodIn("dflash"), narrowerDecode, beforeVLLM036),
	refusedBy("validate_remote_agent_handshake", mlaLayers, draftMethodIn("dflash"), dividedContext),
	refusedBy("validate_remote_agent_handshake", unequalStateBlocks),
	refusedBy("compute_nixl_compatibility_hash", unequalCacheFormats),
	refusedBy("compute_nixl_compatibility_hash", unequalDrafts("eagle eagle3 mtp dflash dspark")),
}

// engineName returns the name of the real engine whose rules the deployment follows, or "".
func (d *Deployment) engineName() string {
	set, _ := d.Engine.RuleSet()
	if !strings.HasPrefix(set.Name, d.Engine.Backend) {
		return ""
	}
	return engineKernels[d.Engine.Backend].engineName
}

// PairRefusals returns the refusals of a decode pool that depend on its prefill pool; see [Deployment.After].
func (d *Deployment) PairRefusals() (pairs []Refusal) {
	var refusals refusalList
	d.checkCombinations(&refusals)
	return lists.Filter(refusals, func(r Refusal) bool { return r.Kind == BadPair })
}

// checkCombinations adds a refusal for each row of [refusedCombinations] whose traits all apply. It also checks
// [nixlCombinations] for vLLM's P/D pools, unless they have another connector.
func (d *Deployment) checkCombinations(refusals *refusalList) {
	name := d.engineName()
	if name == "" || d.Sharded == nil {
		return
	}

	rows := refusedCombinations[d.Engine.Backend]
	if d.Engine.Backend == "vllm" && d.use.HandOff && !d.use.OtherConnector {
		rows = slices.Concat(rows, nixlCombinations)
	}

	for _, row := range rows {
		lacks := func(t trait) bool { return (t.isPairTrait && d.prefillPeer == nil) || !t.appliesTo(d) }
		if slices.ContainsFunc(row.traits, lacks) {
			continue
		}

		kind := BadCombination
		var traitTexts []string
		for _, t := range row.traits {
			traitTexts = append(traitTexts, t.text)
			if t.isPairTrait {
				kind = BadPair
			}
		}

		rule := name + " refuses " + traitTexts[0]
		if len(traitTexts) > 1 {
			rule += " together with " + strings.Join(traitTexts[1:], " and ")
		}
		rule += ", in " + row.engineFunc
		*refusals = append(*refusals, Refusal{
			Kind:   kind,
			Rule:   rule,
			Text:   rule,
			Remedy: row.traits[len(row.traits)-1].remedy,
		})
	}
}
