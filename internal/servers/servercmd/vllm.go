package servercmd

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/tunable"
)

// vllm follows EngineArgs and FrontendArgs of vLLM 0.32 to 0.36, and its FlexibleArgumentParser.
var vllm = &engineSyntax{
	name: "vllm",
	modules: []string{
		"vllm.entrypoints.openai.api_server", "vllm.entrypoints.launchers.api_server.entry",
		"vllm.entrypoints.api_server", "vllm.entrypoints.grpc_server", "dynamo.vllm",
	},
	modelFlag:      "model",
	negatesToggles: true,
	sizeSuffixes: map[string]float64{
		"k": 1e3,
		"m": 1e6,
		"g": 1e9,
		"t": 1e12,
		"K": 1 << 10,
		"M": 1 << 20,
		"G": 1 << 30,
		"T": 1 << 40,
	},
	variablePattern: lazyregexp.New(`^VLLM_\w+$`),
	combine:         combineVLLM,
	compose:         composeVLLM,
	replicasFlag:    "data-parallel-size",
	adapters: adapterSyntax{
		slotsFlag:           "max-loras",
		hostFlag:            "max-cpu-loras",
		listFlag:            "lora-modules",
		defaultSlots:        1,
		hostDefaultsToSlots: true,
	},
	combinedKeys: map[string]string{
		enableLoRAFlag:       tunable.MaxLoRAs,
		"kv-offloading-size": cacheSection,
		"kv-transfer-config": cacheSection,
		"kv-transfer-config.kv_connector_extra_config.cpu_bytes_to_use": cacheSection,
		"speculative-config":                        speculationSection,
		"speculative-config.method":                 speculationSection,
		"speculative-config.num_speculative_tokens": speculationSection,
		"spec-method":                               speculationSection,
		"spec-tokens":                               speculationSection,
		"enforce-eager":                             graphKey,
		"moe-backend":                               moeKey,
		"enable-dbo":                                "latency.two_batch_overlap",
		"prefix-cache-retention-interval":           "engine.vllm.prefix_cache_retention_interval",
	},
	flags: slices.Concat([]flagSpec{
		{names: "model", configKey: "latency.model_name"},
		{names: "quantization -q", configKey: "latency.weights", neutralValues: "None"},
		{names: "kv-cache-dtype", configKey: "latency.kv_cache_dtype", neutralValues: "auto"},
		{
			names:         "mamba-ssm-cache-dtype",
			configKey:     "latency.mamba_ssm_cache_dtype",
			choices:       "float32 float16 bfloat16",
			neutralValues: "auto",
		},
		{names: "max-model-len", kind: kindSize, configKey: "engine.max_model_len", neutralValues: "-1 auto"},
		{names: "hf-overrides", kind: kindObject},
		{names: ropeScalingFlag, kind: kindObject},
		{names: "language-model-only", kind: kindToggle, configKey: textOnlyKey, neutralValues: "false"},
		{names: mediaLimitsFlag},
		{names: "mm-encoder-tp-mode", configKey: encoderModeKey, choices: "data", neutralValues: "weights"},
		{names: engramFlag, kind: kindObject},
		{names: "enforce-eager", kind: kindToggle, neutralValues: "false"},
		{names: "max-cudagraph-capture-size", kind: kindInteger, configKey: graphKey, neutralValues: "None"},
		{names: "moe-backend", neutralValues: "auto"},

		{names: "tensor-parallel-size -tp", kind: kindInteger, configKey: "engine.tensor_parallel_size"},
		{
			names:         "decode-context-parallel-size -dcp",
			kind:          kindInteger,
			configKey:     "engine.decode_context_parallel_size",
			neutralValues: "1",
		},
		{
			names:         "pipeline-parallel-size -pp",
			kind:          kindInteger,
			configKey:     "latency.pipeline_parallel_size",
			neutralValues: "1",
		},
		{names: "data-parallel-size -dp", kind: kindInteger, configKey: "engine.dp_size"},
		{
			names:         "enable-expert-parallel -ep",
			kind:          kindToggle,
			configKey:     "latency.enable_expert_parallel",
			neutralValues: "false",
		},
		{
			names:         "all2all-backend",
			configKey:     "latency.all2all_backend",
			choices:       "allgather_reducescatter deepep_high_throughput deepep_low_latency",
			neutralValues: "auto",
		},
		{names: "enable-dbo", kind: kindToggle, neutralValues: "false"},
		{
			names:         "expert-placement-strategy",
			configKey:     "latency.experts.placement",
			choices:       "round_robin",
			neutralValues: "linear",
		},

		{names: "block-size", kind: kindInteger, configKey: "engine.block_size"},
		{
			names:     "gpu-memory-utilization device-memory-utilization",
			kind:      kindNumber,
			configKey: "engine.gpu_memory_utilization",
		},
		{
			names:         "num-gpu-blocks-override",
			kind:          kindInteger,
			configKey:     "engine.num_gpu_blocks",
			neutralValues: "None",
		},
		{
			names:         "kv-cache-memory-bytes",
			kind:          kindSize,
			configKey:     "engine.kv_cache_memory_bytes",
			neutralValues: "None",
		},
		{names: "enable-prefix-caching", kind: kindToggle, configKey: "engine.enable_prefix_caching"},
		{names: "prefix-cache-retention-interval", neutralValues: "0"},
		{names: "kv-offloading-size", kind: kindNumber, neutralValues: "None 0"},
		{names: "kv-offloading-backend", neutralValues: "native"},
		{names: "kv-transfer-config", kind: kindObject},

		{names: "max-num-seqs", kind: kindInteger, configKey: "engine.max_num_seqs"},
		{names: "max-num-batched-tokens", kind: kindSize, configKey: "engine.max_num_batched_tokens"},
		{names: "enable-chunked-prefill", kind: kindToggle, configKey: "engine.enable_chunked_prefill"},
		{names: "prefill-schedule-interval", kind: kindInteger, configKey: "engine.prefill_schedule_interval"},
		{names: "async-scheduling", kind: kindToggle, configKey: "engine.vllm.async_scheduling"},
		{names: "async-scheduling-depth", kind: kindInteger, configKey: "engine.vllm.async_scheduling_depth"},
		{names: "scheduling-policy", configKey: "engine.vllm.policy", choices: "fcfs priority"},
		{names: "watermark", kind: kindNumber, configKey: "engine.vllm.watermark"},
		{names: "scheduler-reserve-full-isl", kind: kindToggle, configKey: "engine.vllm.scheduler_reserve_full_isl"},
		{
			names:     "long-prefill-token-threshold",
			kind:      kindInteger,
			configKey: "engine.vllm.long_prefill_token_threshold",
		},
		{
			names:     "long-prefill-token-threshold-adaptive",
			kind:      kindToggle,
			configKey: "engine.vllm.long_prefill_token_threshold_adaptive",
		},
		{
			names:         "max-num-active-seqs",
			kind:          kindInteger,
			configKey:     "engine.vllm.max_num_active_seqs",
			neutralValues: "None",
		},
		{
			names:         "max-num-scheduled-tokens",
			kind:          kindSize,
			configKey:     "engine.vllm.max_num_scheduled_tokens",
			neutralValues: "None",
		},
		{names: "pp-microbatch-min-tokens", kind: kindInteger, configKey: "engine.vllm.pp_microbatch_min_tokens"},
		{
			names:     "cache-aware-admission-window",
			kind:      kindInteger,
			configKey: "engine.vllm.cache_aware_admission_window",
		},
		{
			names:     "cache-aware-admission-threshold",
			kind:      kindNumber,
			configKey: "engine.vllm.cache_aware_admission_threshold",
		},

		{names: "speculative-config -sc", kind: kindObject},
		{names: "spec-method"},
		{names: "spec-model"},
		{names: "spec-tokens", kind: kindInteger},

		{names: enableLoRAFlag, kind: kindToggle, neutralValues: "false"},
		{names: "max-loras", kind: kindInteger, configKey: tunable.MaxLoRAs},
		{names: loRARankFlag, kind: kindInteger, configKey: tunable.MaxLoRARank},
		{names: "max-cpu-loras", kind: kindInteger, neutralValues: "None"},
		{names: "lora-modules", kind: kindList},

		// These are unmodelled, unless they have a neutral value.
		{names: "dtype", neutralValues: "auto half float16 bfloat16"},
		{names: "runner", neutralValues: "auto generate"},
		{names: "model-impl", neutralValues: "auto vllm"},
		{names: "prefill-context-parallel-size -pcp", kind: kindInteger, neutralValues: "1"},
		{names: "cpu-offload-gb", kind: kindNumber, neutralValues: "0"},
		{names: "stream-interval", kind: kindInteger, neutralValues: "1"},
		{names: "optimization-level -O", neutralValues: "2"},
		{names: "performance-mode", neutralValues: "balanced"},
		{names: loRATargetsFlag, kind: kindList, neutralValues: "all"},
		{names: "lora-dtype", neutralValues: "auto float16 bfloat16"},
		{names: "enable-eplb", kind: kindToggle, neutralValues: "false"},
		{names: "dbo-decode-token-threshold", kind: kindInteger, neutralValues: "32"},
		{names: "dbo-prefill-token-threshold", kind: kindInteger, neutralValues: "512"},
		{names: "disable-custom-all-reduce", kind: kindToggle, neutralValues: "false"},
		{names: "compilation-config -cc"},
		{names: "attention-config -ac"},
		{names: "diffusion-config -dc"},
		{names: "swa-bounded-replay", kind: kindToggle}, // what vLLM takes --sw for
	},
		requireFullNames(retiredVLLM),
		harmlessFlags(kindWord, `config host port uds root-path grpc-port api-server-count|-asc shutdown-timeout middleware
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
		harmlessFlags(kindWord, `dcp-comm-backend dcp-kv-cache-interleave-size cp-kv-cache-interleave-size`),
		harmlessFlags(kindToggle, `dcp-q-replicate`),
		harmlessFlags(kindList,
			`api-key served-model-name allowed-media-domains ignore-patterns collect-detailed-traces`),
		harmlessFlags(kindToggle, `headless grpc trust-remote-code trust-request-chat-template enable-auto-tool-choice allow-credentials
			exclude-tools-when-tool-choice-none return-tokens-as-token-ids skip-tokenizer-init use-tqdm-on-load enable-ssl-refresh
			release-weight-page-cache enable-scale-out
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
	harmlessFlags(kindToggle, `enable-reasoning worker-use-ray engine-use-ray use-v2-block-manager`),
	harmlessFlags(kindWord, `swap-space guided-decoding-backend`),
	[]flagSpec{
		{names: "device", neutralValues: "auto cuda"},
		{names: "task", neutralValues: "auto generate"},
		{names: "num-scheduler-steps"},
		{names: "max-seq-len-to-capture"},
		{names: "preemption-mode"},
		{names: "tokenizer-pool-size"},
		{names: "tokenizer-pool-type"},
		{names: "calculate-kv-scales", kind: kindToggle},
		{names: "multi-step-stream-outputs", kind: kindToggle},
		{names: "disable-frontend-multiprocessing", kind: kindToggle},
		{names: "disable-logprobs-during-spec-decoding", kind: kindToggle},
	})

// retiredOption returns the option of an argument with which vLLM 0.32 does not start, or "".
func retiredOption(a Argument) string {
	switch {
	case a.Name == "enable-log-requests" && strings.HasPrefix(a.Words[0].Text(), "--disable"):
		return "--disable-log-requests"
	case slices.ContainsFunc(retiredVLLM, func(f flagSpec) bool { return f.name() == a.Name }):
		return "--" + a.Name
	}
	return ""
}

// combineVLLM implements [engineSyntax.combine]. --tensor-parallel-size counts the GPUs of one rank.
func combineVLLM(t *translator) error {
	n, err := t.peekCounts("data-parallel-size")
	if err != nil {
		return err
	}

	// If the model is unknown, --enable-expert-parallel shows that it has experts.
	ranks, isMoE := n[0], t.remaining["enable-expert-parallel"] != ""
	if t.model != nil {
		isMoE = t.model.MoE()
	}
	if !isMoE { // only ranks that share experts step together (DPEngineCoreProc)
		t.take("data-parallel-size")
		t.Replicas, ranks = ranks, 1
	}

	if interval := t.remaining["prefix-cache-retention-interval"]; interval != "" {
		t.setKey("prefix-cache-retention-interval", "engine.vllm.prefix_cache_retention_interval",
			strings.Replace(interval, "None", "-1", 1))
	}

	translateAllToAllVLLM(t, ranks)
	translateOffloadVLLM(t, float64(ranks))
	return nil
}

// translateAllToAllVLLM translates the all-to-all of expert layers. With a single data-parallel rank, --enable-dbo
// overlaps all-reduces instead, which is unmodelled.
func translateAllToAllVLLM(t *translator, ranks int) {
	switch method := t.remaining["all2all-backend"]; {
	case method == oneSidedBackend:
		t.setKey("all2all-backend", "latency.all2all_backend", "nvlink_one_sided")
	case method == "" && t.remaining["enable-expert-parallel"] != "":
		t.keepDefaultAllToAll("all2all-backend", ranks*int(t.peekNumber("tensor-parallel-size", 1)), ranks)
	}
	if t.remaining["enable-dbo"] != "" && ranks > 1 && strings.HasPrefix(t.remaining["all2all-backend"], "deepep") {
		t.setKey("enable-dbo", "latency.two_batch_overlap", true)
	}
}

// oneSidedBackend is both engines' name for FlashInfer's one-sided all-to-all.
const oneSidedBackend = "flashinfer_nvlink_one_sided"
