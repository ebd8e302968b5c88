package servercmd

import (
	"regexp"
	"slices"
	"strings"
)

// vllm follows EngineArgs and FrontendArgs of vLLM 0.32 to 0.36, and its FlexibleArgumentParser.
var vllm = &engineSyntax{
	name:      "vllm",
	modules:   []string{"vllm.entrypoints.openai.api_server", "vllm.entrypoints.launchers.api_server.entry", "vllm.entrypoints.api_server", "vllm.entrypoints.grpc_server", "dynamo.vllm"},
	model:     "model",
	negates:   true,
	suffixes:  map[string]float64{"k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40},
	variables: regexp.MustCompile(`^VLLM_\w+$`),
	combine:   combineVLLM,
	compose:   composeVLLM,
	replicas:  "data-parallel-size",
	combined: map[string]string{
		"kv-offloading-size": hostCache, "kv-transfer-config": hostCache, "kv-transfer-config.kv_connector_extra_config.cpu_bytes_to_use": hostCache,
		"speculative-config": speculation, "speculative-config.method": speculation, "speculative-config.num_speculative_tokens": speculation,
		"spec-method": speculation, "spec-tokens": speculation, "enforce-eager": graphKey, "moe-backend": moeKey, "enable-dbo": "latency.two_batch_overlap",
		"prefix-cache-retention-interval": "engine.vllm.prefix_cache_retention_interval",
	},
	flags: slices.Concat([]flag{
		{names: "model", key: "latency.model_name"},
		{names: "quantization -q", key: "latency.weights", neutral: "None"},
		{names: "kv-cache-dtype", key: "latency.kv_cache_dtype", neutral: "auto"},
		{names: "mamba-ssm-cache-dtype", key: "latency.mamba_ssm_cache_dtype", values: "float32 float16 bfloat16", neutral: "auto"},
		{names: "max-model-len", kind: size, key: "engine.max_model_len", neutral: "-1 auto"},
		{names: "hf-overrides", kind: object},
		{names: ropeScaling, kind: object},
		{names: "language-model-only", kind: toggle, key: textOnlyKey, neutral: "false"},
		{names: mediaLimits},
		{names: "mm-encoder-tp-mode", key: encoderModeKey, values: "data", neutral: "weights"},
		{names: "enforce-eager", kind: toggle, neutral: "false"},
		{names: "max-cudagraph-capture-size", kind: integer, key: graphKey, neutral: "None"},
		{names: "moe-backend", neutral: "auto"},

		{names: "tensor-parallel-size -tp", kind: integer, key: "engine.tensor_parallel_size"},
		{names: "decode-context-parallel-size -dcp", kind: integer, key: "engine.decode_context_parallel_size", neutral: "1"},
		{names: "pipeline-parallel-size -pp", kind: integer, key: "latency.pipeline_parallel_size", neutral: "1"},
		{names: "data-parallel-size -dp", kind: integer, key: "engine.dp_size"},
		{names: "enable-expert-parallel -ep", kind: toggle, key: "latency.enable_expert_parallel", neutral: "false"},
		{names: "all2all-backend", key: "latency.all2all_backend", values: "allgather_reducescatter deepep_high_throughput deepep_low_latency", neutral: "auto"},
		{names: "enable-dbo", kind: toggle, neutral: "false"},
		{names: "expert-placement-strategy", key: "latency.experts.placement", values: "round_robin", neutral: "linear"},

		{names: "block-size", kind: integer, key: "engine.block_size"},
		{names: "gpu-memory-utilization device-memory-utilization", kind: number, key: "engine.gpu_memory_utilization"},
		{names: "num-gpu-blocks-override", kind: integer, key: "engine.num_gpu_blocks", neutral: "None"},
		{names: "kv-cache-memory-bytes", kind: size, key: "engine.kv_cache_memory_bytes", neutral: "None"},
		{names: "enable-prefix-caching", kind: toggle, key: "engine.enable_prefix_caching"},
		{names: "prefix-cache-retention-interval", neutral: "0"},
		{names: "kv-offloading-size", kind: number, neutral: "None 0"},
		{names: "kv-offloading-backend", neutral: "native"},
		{names: "kv-transfer-config", kind: object},

		{names: "max-num-seqs", kind: integer, key: "engine.max_num_seqs"},
		{names: "max-num-batched-tokens", kind: size, key: "engine.max_num_batched_tokens"},
		{names: "enable-chunked-prefill", kind: toggle, key: "engine.enable_chunked_prefill"},
		{names: "prefill-schedule-interval", kind: integer, key: "engine.prefill_schedule_interval"},
		{names: "async-scheduling", kind: toggle, key: "engine.vllm.async_scheduling"},
		{names: "async-scheduling-depth", kind: integer, key: "engine.vllm.async_scheduling_depth"},
		{names: "scheduling-policy", key: "engine.vllm.policy", values: "fcfs priority"},
		{names: "watermark", kind: number, key: "engine.vllm.watermark"},
		{names: "scheduler-reserve-full-isl", kind: toggle, key: "engine.vllm.scheduler_reserve_full_isl"},
		{names: "long-prefill-token-threshold", kind: integer, key: "engine.vllm.long_prefill_token_threshold"},
		{names: "long-prefill-token-threshold-adaptive", kind: toggle, key: "engine.vllm.long_prefill_token_threshold_adaptive"},
		{names: "max-num-active-seqs", kind: integer, key: "engine.vllm.max_num_active_seqs", neutral: "None"},
		{names: "max-num-scheduled-tokens", kind: size, key: "engine.vllm.max_num_scheduled_tokens", neutral: "None"},
		{names: "pp-microbatch-min-tokens", kind: integer, key: "engine.vllm.pp_microbatch_min_tokens"},
		{names: "cache-aware-admission-window", kind: integer, key: "engine.vllm.cache_aware_admission_window"},
		{names: "cache-aware-admission-threshold", kind: number, key: "engine.vllm.cache_aware_admission_threshold"},

		{names: "speculative-config -sc", kind: object},
		{names: "spec-method"},
		{names: "spec-model"},
		{names: "spec-tokens", kind: integer},

		// These are unmodelled, unless they have a neutral value.
		{names: "dtype", neutral: "auto half float16 bfloat16"},
		{names: "runner", neutral: "auto generate"},
		{names: "model-impl", neutral: "auto vllm"},
		{names: "prefill-context-parallel-size -pcp", kind: integer, neutral: "1"},
		{names: "cpu-offload-gb", kind: number, neutral: "0"},
		{names: "stream-interval", kind: integer, neutral: "1"},
		{names: "optimization-level -O", neutral: "2"},
		{names: "performance-mode", neutral: "balanced"},
		{names: "enable-lora", kind: toggle, neutral: "false"},
		{names: "enable-eplb", kind: toggle, neutral: "false"},
		{names: "dbo-decode-token-threshold", kind: integer, neutral: "32"},
		{names: "dbo-prefill-token-threshold", kind: integer, neutral: "512"},
		{names: "disable-custom-all-reduce", kind: toggle, neutral: "false"},
		{names: "compilation-config -cc"},
		{names: "attention-config -ac"},
		{names: "diffusion-config -dc"},
		{names: "swa-bounded-replay", kind: toggle}, // what vLLM takes --sw for
	},
		unabbreviated(retiredVLLM),
		harmless(word, `config host port uds root-path grpc-port api-server-count|-asc shutdown-timeout middleware
			ssl-keyfile ssl-certfile ssl-ca-certs ssl-cert-reqs ssl-ciphers allowed-origins allowed-methods allowed-headers
			h11-max-incomplete-event-size h11-max-header-count sse-keep-alive-interval fingerprint-mode fingerprint-value
			log-level uvicorn-log-level logging-config log-config-file max-log-len disable-access-log-for-endpoints
			otlp-traces-endpoint show-hidden-metrics-for-version kv-cache-metrics-sample custom-histogram-buckets kv-events-config
			chat-template chat-template-content-format default-chat-template-kwargs response-role reasoning-effort-map
			tool-call-parser tool-parser-plugin tool-server tool-strict-level reasoning-parser reasoning-parser-plugin reasoning-config
			structured-outputs-config generation-config override-generation-config max-logprobs logprobs-mode seed
			tokenizer tokenizer-mode tokenizer-revision revision code-revision hf-token config-format prefix-caching-hash-algo
			load-format download-dir model-loader-extra-config safetensors-load-strategy safetensors-prefetch-num-threads
			safetensors-prefetch-block-size pt-load-map-location max-parallel-loading-workers
			allowed-local-media-path media-io-kwargs mm-processor-kwargs mm-processor-cache-gb
			mm-processor-cache-type
			distributed-executor-backend distributed-timeout-seconds master-addr master-port nnodes|-n node-rank|-r device-ids
			data-parallel-size-local|-dpl data-parallel-rank|-dpn data-parallel-start-rank|-dpr data-parallel-address|-dpa
			data-parallel-rpc-port|-dpp data-parallel-backend|-dpb all2all-timeout-seconds`),
		// These add or save one small collective in a layer of decode context parallelism.
		harmless(word, `dcp-comm-backend dcp-kv-cache-interleave-size cp-kv-cache-interleave-size`),
		harmless(toggle, `dcp-q-replicate`),
		harmless(list, `api-key served-model-name allowed-media-domains ignore-patterns collect-detailed-traces`),
		harmless(toggle, `headless grpc trust-remote-code trust-request-chat-template enable-auto-tool-choice allow-credentials
			exclude-tools-when-tool-choice-none return-tokens-as-token-ids skip-tokenizer-init use-tqdm-on-load enable-ssl-refresh
			release-weight-page-cache
			enable-prompt-tokens-details enable-force-include-usage enable-per-request-metrics enable-server-load-tracking
			enable-tokenizer-info-endpoint enable-request-id-headers disable-fastapi-docs enable-offline-docs enable-sleep-mode
			disable-log-stats enable-log-requests enable-log-outputs enable-log-deltas log-error-stack disable-uvicorn-access-log
			aggregate-engine-logging enable-logging-iteration-details kv-cache-metrics cudagraph-metrics enable-mfu-metrics
			fail-on-environ-validation data-parallel-hybrid-lb|-dph data-parallel-external-lb|-dpe
			data-parallel-multi-port-external-lb|-dpm`),
	),
}

// retiredVLLM holds flags that vLLM 0.32 no longer has. Without a row, --device would be taken for an
// abbreviation, and a toggle would swallow the model after it.
var retiredVLLM = slices.Concat(
	harmless(toggle, `enable-reasoning worker-use-ray engine-use-ray use-v2-block-manager`),
	harmless(word, `swap-space guided-decoding-backend`),
	[]flag{
		{names: "device", neutral: "auto cuda"},
		{names: "task", neutral: "auto generate"},
		{names: "num-scheduler-steps"},
		{names: "max-seq-len-to-capture"},
		{names: "preemption-mode"},
		{names: "tokenizer-pool-size"},
		{names: "tokenizer-pool-type"},
		{names: "calculate-kv-scales", kind: toggle},
		{names: "multi-step-stream-outputs", kind: toggle},
		{names: "disable-frontend-multiprocessing", kind: toggle},
		{names: "disable-logprobs-during-spec-decoding", kind: toggle},
	})

// retiredOption returns the option of an argument with which vLLM 0.32 does not start, or "".
func retiredOption(a Argument) string {
	switch {
	case a.Name == "enable-log-requests" && strings.HasPrefix(a.Words[0].Text(), "--disable"):
		return "--disable-log-requests"
	case slices.ContainsFunc(retiredVLLM, func(f flag) bool { return f.name() == a.Name }):
		return "--" + a.Name
	}
	return ""
}

// combineVLLM implements [engineSyntax.combine]. --tensor-parallel-size counts the GPUs of one rank.
func combineVLLM(t *translation) error {
	n, err := t.counts("data-parallel-size")
	if err != nil {
		return err
	}
	ranks, experts := n[0], t.left["enable-expert-parallel"] != ""
	if t.model != nil {
		experts = t.model.MoE()
	}
	if !experts { // only ranks that share experts step together (DPEngineCoreProc)
		t.take("data-parallel-size")
		t.Replicas, ranks = ranks, 1
	}
	if every := t.left["prefix-cache-retention-interval"]; every != "" {
		t.set("prefix-cache-retention-interval", "engine.vllm.prefix_cache_retention_interval", strings.Replace(every, "None", "-1", 1))
	}
	exchangeVLLM(t, ranks)
	offloadVLLM(t, float64(ranks))
	speculateVLLM(t)
	return nil
}

// exchangeVLLM translates the all-to-all of expert layers. Without the ranks for one, --enable-dbo
// overlaps all-reduces, which is unmodelled.
func exchangeVLLM(t *translation, ranks int) {
	switch method := t.left["all2all-backend"]; {
	case method == oneSided:
		t.set("all2all-backend", "latency.all2all_backend", "nvlink_one_sided")
	case method == "" && t.left["enable-expert-parallel"] != "":
		t.ownExchange("all2all-backend", ranks*int(t.peek("tensor-parallel-size", 1)), ranks)
	}
	if t.left["enable-dbo"] != "" && ranks > 1 && strings.HasPrefix(t.left["all2all-backend"], "deepep") {
		t.set("enable-dbo", "latency.two_batch_overlap", true)
	}
}

// oneSided is both engines' name for FlashInfer's one-sided all-to-all.
const oneSided = "flashinfer_nvlink_one_sided"
