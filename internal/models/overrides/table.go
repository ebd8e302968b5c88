package overrides

import "slices"

// row changes some defaults of the servers that meet all its conditions.
type row struct {
	source     string // the engine's function or class
	apply      func(*Defaults)
	conditions []condition
}

func setBy(source string, apply func(*Defaults), conditions ...condition) row {
	return row{source, apply, conditions}
}

func (r *row) appliesTo(s *Server) bool {
	return !slices.ContainsFunc(r.conditions, func(holds condition) bool { return !holds(s) })
}

// rowsByBackend follows vLLM 0.36.0 (model_executor/models/config.py) and SGLang 1.0.2 (srt/arg_groups). A later row
// replaces what an earlier one has set.
//
// If a rule differs between releases, its rows name those in whose source it was read, and no row covers the releases in
// between. docs/design/latency.md, section 6, lists the hooks that are left out.
var rowsByBackend = map[string][]row{
	"vllm": {
		// Blocks. The attention sinks of gpt-oss need AITER's unified attention.
		setBy("RocmPlatform._get_backend_priorities", blockSize(64), typeIn("gpt_oss"), onROCm),
		setBy("get_supported_kernel_block_sizes", blockSize(128), typeIn("minimax_m3*"), hasIndexer),
		setBy("get_supported_kernel_block_sizes", blockSize(256), hasCompression),
		setBy("get_supported_kernel_block_sizes", blockSize(128), typeIn("deepseek_v41")),
		setBy("get_supported_kernel_block_sizes", blockSize(64), typeIn("deepseek_v41"), onHopper),

		// The cache.
		setBy("GlmMoeDsaForCausalLM", fp8Cache, typeIn("glm_moe_dsa"), hasSparseMLA, onBlackwell),
		setBy("Glm5NextModelConfig", fp8Cache, typeIn("glm5_next"), hasSparseMLA, onBlackwell),
		setBy("KimiK3ForConditionalGenerationConfig", fp8Cache, typeIn("kimi_k31 kimi_linear"), hasSparseMLA),
		setBy("bailing_moe_v3.py", ignoreStateFormat, typeIn("bailing_hybrid")),
		setBy("UnlimitedOCRForCausalLMConfig", noPrefixCache, typeIn("deepseek_v2"), nameIn("unlimited-ocr*")),

		// The tokens of these images, and of Gemma 4's videos of 32 frames, attend to each other in both directions.
		setBy("compute_mm_encoder_budget", minTokenBudget(256), typeIn("gemma3"), takesImages),
		setBy("compute_mm_encoder_budget", minTokenBudget(2496), typeIn("gemma4"), takesImages, not(hasSharedKV)),

		// CUDA graphs.
		setBy("GptOssForCausalLMConfig", graphTokens(1024), typeIn("gpt_oss"), not(onBlackwell)),

		// Shards of experts. No release takes what the newest cannot split.
		setBy("refine_fp8_moe_block_shape", fp8ExpertGroup(32)),
		setBy("Fp8MoEMethod.create_weights", fp8ExpertGroup(128), upTo(0, 26, 0)),
	},

	"sglang": {
		// The scheduler. The hook for drafts leaves the limit of DeepSeek V4 alone.
		setBy("handle_speculative_decoding", maxRunningWithDrafts(48), hasDrafts, not(isDeepSeekV4)),
		setBy("_default_speculative_max_running_requests", raiseDraftLimit,
			hasDrafts, not(isDeepSeekV4), onLargeGPU, since(1, 0, 2)),
		setBy("apply_deepseek_v4_defaults", maxRunning(256), isDeepSeekV4),
		setBy("_qwen3vl_hopper_serving_overrides", tuneForImages, typeIn("qwen3_vl*"), onLargeHopper, since(0, 5, 23)),
		setBy("_mamba_radix_cache_resolution", noOverlapWithCaching, isTextLFM2),
		setBy("_mamba_radix_cache_resolution", noOverlapWithCaching, typeIn("interns2_mobius")),
		setBy("_auto_choose_speculative_params", draftSteps(3)),
		setBy("_auto_choose_speculative_params", draftSteps(5), typeIn("llama")),
		setBy("_auto_choose_speculative_params", draftTopK(4), typeIn("llama")),
		setBy("_auto_choose_speculative_params", draftSteps(1), typeIn("ernie5_5_moe")),

		// Pages that follow from the default attention backend. TensorRT-LLM's kernels need 64 tokens, and
		// FlashAttention 4 on Blackwell needs 128 (_mla_backend_page_constraints, _fa4_page_constraint).
		setBy("get_default_attn_backend", blockSize(64), onBlackwell, not(hasWideHeads)),
		setBy("_gemma4_overrides", blockSize(64), typeIn("gemma4*"), onBlackwell, keepsAttention("trtllm_mha")),
		setBy("_beam_overrides", blockSize(64), typeIn("beam"), onGPUs("hopper blackwell*"), keepsAttention("trtllm_mha")),
		setBy("_mimo_v2_overrides", blockSize(128), typeIn("mimo_v2*"), onBlackwell, keepsAttention("fa4")),
		setBy("_step3p_overrides", blockSize(128), typeIn("step3p5"), onBlackwell, keepsAttention("fa4")),
		setBy("_flint_overrides", blockSize(128), typeIn("flint"), onBlackwell, keepsAttention("fa4")),
		setBy("_inkling_overrides", blockSize(128), typeIn("inkling*"), onBlackwell, keepsAttention("fa4")),
		setBy("_lfm2_overrides", blockSize(1), isTextLFM2, keepsAttention("flashinfer")),
		setBy("_lfm3_overrides", blockSize(1), typeIn("lfm3"), keepsAttention("flashinfer")),
		setBy("_minicpm_v4_6_overrides", blockSize(1), typeIn("qwen3_5*"), nameIn("minicpm-v*"), keepsAttention("triton")),

		// Pages that a hook sets itself. One of sparse MLA holds 64 keys of the indexer, and a pooled key has four tokens.
		setBy("_inkling_overrides", blockSize(128), typeIn("inkling2*"), onGPUs("blackwell-*")),
		setBy("_qwen4_exp_overrides", blockSize(64), typeIn("qwen4_exp"), hasIndexer),
		setBy("_step5_overrides", blockSize(64), typeIn("step5")),
		setBy("_deepseek_family_overrides", blockSize(64), hasSparseMLA),
		setBy("_deepseek_family_overrides", blockSize(256), hasSparseMLA, hasPooledKeys),
		setBy("_minimax_m3_overrides", blockSize(128), typeIn("minimax_m3*"), hasIndexer, not(onROCm)),
		setBy("_minimax_m3_overrides", blockSize(128), isMiniMaxM31),
		setBy("_deepseek_v4_overrides, _ernie55_overrides", blockSize(256), hasCompression),

		// The format of the cache. The attention sinks of Hy4 need bf16.
		setBy("_dsa_kv_cache_dtype_default", fp8Cache, hasSparseMLA, onGPUs("blackwell* cdna4"), not(typeIn("hy_v4*"))),
		setBy("_deepseek_v4_kv_cache_dtype", fp8Cache, isDeepSeekV4),
		setBy("_ernie55_overrides", fp8Cache, typeIn("ernie5_5_moe")),
		setBy("_kimi_k31_kv_cache_dtype", fp8Cache, typeIn("kimi_k31")),
		setBy("_minimax_m3_overrides", fp8Cache, isMiniMaxM31),
		setBy("_muse_spark_overrides", fp8Cache, typeIn("muse_spark")),

		// The pools of the cache.
		setBy("_unlimited_ocr_v2_overrides", noPrefixCache, typeIn("deepseek_v2"), nameIn("unlimited-ocr-2*")),
		setBy("_inkling_overrides", windowRatio(0.1), typeIn("inkling*")),
		setBy("_step3p_overrides", disableHybridSWA, typeIn("step3p5"), hasHostCache),
		setBy("_gemma2_gemma3_overrides", noWindowPool, typeIn("gemma3"), onHopper, keepsAttention("fa3")),
		setBy("_hybrid_swa_memory_backend_disable", disableHybridSWA, hasUnlistedWindows, onROCm, keepsAttention("aiter")),
		setBy("is_hybrid_swa_model", disableHybridSWA, hasUnlistedWindows, upTo(0, 5, 23)),
		setBy("is_hybrid_swa_model", noWindowPool, typeIn("llama4"), upTo(0, 5, 7)),
		setBy("build_hybrid_mamba_stack", unsplitHostCache, upTo(0, 5, 16)),

		// The memory and the layout. SGLang turns the images of Gemma 3 and Llama 4 off.
		setBy("_apply_muse_spark_launch_defaults", memoryFraction(0.85), typeIn("muse_spark"), onHopper),
		setBy("_apply_muse_spark_launch_defaults", memoryFraction(0.8), typeIn("muse_spark"), onGPUs("blackwell*")),
		setBy("adjust_mem_fraction_for_vlm", noImageReserve, typeIn("gemma3 llama4")),
		setBy("_qwen4_exp_overrides", ngramsOnHost, typeIn("qwen4_exp"), onCUDA),
		setBy("_inkling_overrides", expertParallel, typeIn("inkling2*")),

		// CUDA graphs for prompts. Kimi K2 uses the model class of DeepSeek-V3, whereas its successors have their own.
		setBy("cuda_graph_hook.py", noPromptGraphs, typeIn("kimi_linear kimi_k31")),
		setBy("cuda_graph_hook.py", noPromptGraphs, hasCompression),
		setBy("cuda_graph_hook.py", noPromptGraphs, typeIn("deepseek_v3 kimi_k2"), onBlackwell, not(nameIn("kimi-k2.*"))),
		setBy("multimodal_breakable_cuda_graph_supported_model_archs", noPromptGraphs,
			takesImages, not(hasKimiEncoder), not(isCapturedWithImages)),

		// Shards of experts. On AMD's GPUs, SGLang pads a cut block.
		setBy("_tp_refined_moe_block_sizes", fp8ExpertGroup(32), not(onROCm)),
		setBy("Fp8MoEMethod.create_weights", fp8ExpertGroup(128), not(onROCm), upTo(0, 5, 23)),
	},
}

var (
	onHopper    = onGPUs("hopper")
	onBlackwell = onGPUs("blackwell") // without the consumer cards
	onCUDA      = onGPUs("volta turing ampere ada hopper blackwell*")
	onROCm      = onGPUs("cdna*")

	isDeepSeekV4 = typeIn("deepseek_ref deepseek_v4 deepseek_v41")
	isMiniMaxM31 = nameIn("minimax-m3.1*")
	isLFM2       = typeIn("lfm2 lfm2_moe")
	// SGLang knows the sliding windows of these models only from the layer_types of their config.json.
	hasUnlistedWindows   = typeIn("afmoe cohere2_moe gemma2 gemma3 olmo3")
	isCapturedWithImages = typeIn(`bailing* cohere2* gemma3* gemma4* glm5_next* inkling* interns2* kimi* llama4*
		minimax_m3* muse* qwen3_5* qwen3_vl* qwen4*`)
)

func isTextLFM2(s *Server) bool { return isLFM2(s) && !takesImages(s) }

func blockSize(tokens int) func(*Defaults)     { return func(d *Defaults) { d.BlockSize = tokens } }
func draftSteps(steps int) func(*Defaults)     { return func(d *Defaults) { d.DraftSteps = steps } }
func draftTopK(tokens int) func(*Defaults)     { return func(d *Defaults) { d.DraftTopK = tokens } }
func fp8ExpertGroup(n int) func(*Defaults)     { return func(d *Defaults) { d.FP8ExpertGroup = n } }
func graphTokens(n int) func(*Defaults)        { return func(d *Defaults) { d.GraphTokens = n } }
func maxRunning(n int) func(*Defaults)         { return func(d *Defaults) { d.MaxRunning = n } }
func memoryFraction(f float64) func(*Defaults) { return func(d *Defaults) { d.MemoryFraction = f } }
func minTokenBudget(n int) func(*Defaults)     { return func(d *Defaults) { d.MinTokenBudget = n } }
func windowRatio(f float64) func(*Defaults)    { return func(d *Defaults) { d.WindowRatio = f } }

func maxRunningWithDrafts(n int) func(*Defaults) {
	return func(d *Defaults) {
		d.MaxRunning = n
		d.DraftsLimitRunning = true
	}
}

func disableHybridSWA(d *Defaults)     { d.DisableHybridSWA = true }
func expertParallel(d *Defaults)       { d.ExpertParallel = true }
func fp8Cache(d *Defaults)             { d.FP8Cache = true }
func ignoreStateFormat(d *Defaults)    { d.IgnoresStateFormat = true }
func ngramsOnHost(d *Defaults)         { d.NgramsOnHost = true }
func noImageReserve(d *Defaults)       { d.NoImageReserve = true }
func noOverlapWithCaching(d *Defaults) { d.NoOverlapWithCaching = true }
func noPrefixCache(d *Defaults)        { d.NoPrefixCache = true }
func noPromptGraphs(d *Defaults)       { d.NoPromptGraphs = true }
func noWindowPool(d *Defaults)         { d.NoWindowPool = true }
func raiseDraftLimit(d *Defaults)      { d.RaisesDraftLimit = true }
func unsplitHostCache(d *Defaults)     { d.UnsplitHostCache = true }

func tuneForImages(d *Defaults) {
	d.PrefillDecodeInterval = 22
	d.EvictionPolicy = "priority"
	d.FeaturesStayOnGPU = true
}
