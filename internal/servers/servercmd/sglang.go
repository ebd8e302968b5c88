package servercmd

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
)

// sglang follows ServerArgs of SGLang 0.5.23 to 1.0.2.
var sglang = &engineSyntax{
	name:      "sglang",
	modules:   []string{"sglang.launch_server", "dynamo.sglang"},
	modelFlag: "model-path",
	sizeSuffixes: map[string]float64{
		"k":  1e3,
		"M":  1e6,
		"G":  1e9,
		"T":  1e12,
		"Ki": 1 << 10,
		"Mi": 1 << 20,
		"Gi": 1 << 30,
		"Ti": 1 << 40,
	},
	variablePattern: lazyregexp.New(`^SGL(?:ANG)?_\w+$`),
	combine:         combineSGLang,
	compose:         composeSGLang,
	replicasFlag:    "dp-size",
	adapters: adapterSyntax{
		slotsFlag:    "max-loras-per-batch",
		hostFlag:     "max-loaded-loras",
		listFlag:     "lora-paths",
		defaultSlots: 8,
		listEnables:  true,
	},
	combinedKeys: map[string]string{
		enableLoRAFlag:                  tunable.MaxLoRAs,
		dpEncoderFlag:                   encoderModeKey,
		decodeCacheFlag:                 tunable.PrefixCaching,
		evictionConfigFlag:              evictionKey,
		"tp-size":                       "engine.tensor_parallel_size",
		"dp-size":                       "engine.dp_size",
		"hicache-size":                  cacheSection,
		"hicache-ratio":                 cacheSection,
		"hicache-write-policy":          hostWriteKey,
		"moe-a2a-backend":               "latency.all2all_backend",
		"speculative-algorithm":         speculationSection,
		"speculative-num-steps":         speculationSection,
		"speculative-num-draft-tokens":  speculationSection,
		"speculative-dflash-block-size": speculationSection,
		"speculative-dspark-block-size": speculationSection,
		"disable-cuda-graph":            graphKey,
		"disable-decode-cuda-graph":     graphKey,
		"disable-prefill-cuda-graph":    prefillGraphKey,
		"moe-runner-backend":            moeKey,
	},
	flags: slices.Concat([]flagSpec{
		{names: "model-path model", configKey: "latency.model_name"},
		{names: "quantization", configKey: "latency.weights", neutralValues: "unquant"},
		{names: "attention-backend"}, // the AITER backend takes memory
		{names: "disable-cuda-graph", kind: kindToggle, neutralValues: "false"},
		{names: "disable-decode-cuda-graph", kind: kindToggle, neutralValues: "false"},
		{names: "disable-prefill-cuda-graph disable-piecewise-cuda-graph", kind: kindToggle, neutralValues: "false"},
		{names: "cuda-graph-backend-prefill"},
		{names: "cuda-graph-max-bs-prefill", kind: kindInteger, configKey: prefillGraphKey},
		{names: "flashinfer-mxfp4-moe-precision", neutralValues: "default"},
		{names: "cuda-graph-max-bs-decode cuda-graph-max-bs", kind: kindInteger, configKey: graphKey},
		{names: "moe-runner-backend", neutralValues: "auto"},
		{names: "kv-cache-dtype", configKey: "latency.kv_cache_dtype", neutralValues: "auto"},
		{
			names:         "mamba-ssm-dtype",
			configKey:     "latency.mamba_ssm_cache_dtype",
			choices:       "float32 float16 bfloat16",
			neutralValues: "None",
		},
		{names: "context-length", kind: kindSize, configKey: "engine.max_model_len"},
		{names: "json-model-override-args", kind: kindObject},
		{names: "language-model-only", kind: kindToggle, configKey: textOnlyKey, neutralValues: "false"},
		{names: dpEncoderFlag + " no-" + dpEncoderFlag, kind: kindToggle, neutralValues: "false"},
		{names: "mm-feature-transport", configKey: "latency.mm_feature_transport", choices: "cpu cuda_ipc cuda_vmm"},
		{names: engramFlag, kind: kindObject, neutralValues: "null"},
		{names: pleOffloadFlag + " no-" + pleOffloadFlag, kind: kindToggle},
		{names: pleBackendFlag, neutralValues: "pinned"},

		{names: "tp-size tensor-parallel-size", kind: kindInteger},
		{names: "dp-size data-parallel-size", kind: kindInteger},
		{names: "attn-dp-size attention-data-parallel-size", kind: kindInteger, configKey: "engine.dp_size"},
		{
			names:         "dcp-size decode-context-parallel-size",
			kind:          kindInteger,
			configKey:     "engine.decode_context_parallel_size",
			neutralValues: "1",
		},
		{names: "enable-dp-attention", kind: kindToggle, neutralValues: "false"},
		{
			names:         "pp-size pipeline-parallel-size",
			kind:          kindInteger,
			configKey:     "latency.pipeline_parallel_size",
			neutralValues: "1",
		},
		{
			names:         "ep-size expert-parallel-size ep",
			kind:          kindInteger,
			configKey:     "latency.expert_parallel_size",
			neutralValues: "1",
		},
		{names: "moe-a2a-backend", neutralValues: "none"},
		{names: redundantFlag, kind: kindInteger, configKey: "latency.experts.redundant", neutralValues: "0"},
		{names: "deepep-mode", neutralValues: "auto"},
		{names: "enable-two-batch-overlap", kind: kindToggle, neutralValues: "false"},

		{names: "page-size", kind: kindInteger, configKey: "engine.block_size"},
		{names: "mem-fraction-static", kind: kindNumber, configKey: "engine.gpu_memory_utilization"},
		{names: "max-total-tokens", kind: kindSize, configKey: "engine.sglang.max_total_tokens"},
		{names: "disable-radix-cache", kind: kindToggle, configKey: "engine.enable_prefix_caching", inverted: true},
		{names: decodeCacheFlag, kind: kindToggle, neutralValues: "false"},
		{names: evictionFlag, configKey: evictionKey, choices: "lru lfu slru priority tlru"},
		{names: evictionConfigFlag, neutralValues: "null"},
		{names: "enable-hierarchical-cache enable-hicache", kind: kindToggle, neutralValues: "false"},
		{names: "hicache-ratio", kind: kindNumber},
		{names: "hicache-write-policy", neutralValues: "write_through"},
		{names: "hicache-storage-backend", neutralValues: "None"},
		{names: "hicache-storage-prefetch-policy", neutralValues: "timeout wait_complete"},
		{names: "hicache-size", kind: kindInteger, neutralValues: "0"},
		{names: "swa-full-tokens-ratio", kind: kindNumber, configKey: "engine.sglang.swa_full_tokens_ratio"},
		{names: "disable-hybrid-swa-memory", kind: kindToggle, configKey: "engine.sglang.disable_hybrid_swa_memory"},
		{names: "mamba-full-memory-ratio", kind: kindNumber, configKey: "engine.sglang.mamba_full_memory_ratio"},
		{names: "max-mamba-cache-size", kind: kindInteger, configKey: "engine.sglang.max_mamba_cache_size"},
		{names: "mamba-radix-cache-strategy", neutralValues: "auto"},
		{names: "mamba-track-interval", kind: kindInteger, configKey: "engine.sglang.mamba_track_interval"},

		{names: "max-running-requests", kind: kindInteger, configKey: "engine.max_num_seqs"},
		{names: "max-running-requests-cap", kind: kindInteger, configKey: "engine.sglang.max_running_requests_cap"},
		{names: "max-queued-requests", kind: kindInteger, configKey: "engine.sglang.max_queued_requests"},
		{names: "chunked-prefill-size", kind: kindInteger, configKey: "engine.sglang.chunked_prefill_size"},
		{names: "max-prefill-tokens", kind: kindSize, configKey: "engine.sglang.max_prefill_tokens"},
		{names: "prefill-max-requests", kind: kindInteger, configKey: "engine.sglang.prefill_max_requests"},
		{names: "prefill-decode-interval", kind: kindInteger, configKey: "engine.sglang.prefill_decode_interval"},
		{
			names:     "prefill-decode-interval-min-bs",
			kind:      kindInteger,
			configKey: "engine.sglang.prefill_decode_interval_min_bs",
		},
		{
			names:     "schedule-policy",
			configKey: "engine.sglang.schedule_policy",
			choices:   "fcfs lpm dfs-weight lof hrrn shortest-prefill-first",
		},
		{
			names:     "shortest-prefill-aging-factor",
			kind:      kindNumber,
			configKey: "engine.sglang.shortest_prefill_aging_factor",
		},
		{names: "schedule-conservativeness", kind: kindNumber, configKey: "engine.sglang.schedule_conservativeness"},
		{names: "retraction-policy", configKey: "engine.sglang.retraction_policy", choices: "length priority"},
		{names: "disable-overlap-schedule", kind: kindToggle, configKey: "engine.sglang.disable_overlap_schedule"},
		{names: "enable-mixed-chunk", kind: kindToggle, configKey: "engine.sglang.enable_mixed_chunk"},
		{names: "min-free-slots-delay", kind: kindInteger, configKey: "engine.sglang.min_free_slots_delay"},
		{names: "allow-auto-truncate", kind: kindToggle, configKey: "engine.sglang.allow_auto_truncate"},
		{names: "num-reserved-decode-tokens", kind: kindInteger, configKey: "engine.sglang.num_reserved_decode_tokens"},
		{names: "enable-priority-scheduling", kind: kindToggle, configKey: "engine.sglang.enable_priority_scheduling"},
		{
			names:     "schedule-low-priority-values-first",
			kind:      kindToggle,
			configKey: "engine.sglang.schedule_low_priority_values_first",
		},
		{names: defaultPriorityFlag, kind: kindInteger},
		{names: sglangMediaLimitsFlag},
		{
			names:     "disable-priority-preemption",
			kind:      kindToggle,
			configKey: "engine.sglang.disable_priority_preemption",
		},
		{
			names:     "priority-scheduling-preemption-threshold",
			kind:      kindInteger,
			configKey: "engine.sglang.priority_scheduling_preemption_threshold",
		},

		{names: "speculative-algorithm"},
		{names: "speculative-num-steps", kind: kindInteger},
		{names: "speculative-num-draft-tokens", kind: kindInteger},
		{names: "speculative-dflash-block-size", kind: kindInteger},
		{names: "speculative-dspark-block-size", kind: kindInteger},
		{names: "speculative-draft-model-path speculative-draft-model"},

		// The older names come first, because all versions take them.
		{names: enableLoRAFlag, kind: kindToggle, neutralValues: "false"},
		{names: "max-loras-per-batch max-device-loras", kind: kindInteger, configKey: tunable.MaxLoRAs},
		{names: loRARankFlag, kind: kindInteger, configKey: tunable.MaxLoRARank},
		{names: "max-loaded-loras max-host-loras", kind: kindInteger},
		{names: "lora-paths", kind: kindList},

		// These are unmodelled, unless they have a neutral value.
		{names: loRATargetsFlag, kind: kindList, neutralValues: "all"},
		{names: overlapLoadingFlag, kind: kindToggle, neutralValues: "false"},
		{names: "lora-drain-wait-threshold", kind: kindNumber, neutralValues: "0"},
		{names: "device-lora-eviction-policy lora-eviction-policy", neutralValues: "lru"},
		{names: "speculative-eagle-topk", kind: kindInteger, neutralValues: "1"},
		{names: "dtype", neutralValues: "auto half float16 bfloat16"},
		{names: "model-impl", neutralValues: "auto sglang"},
		{names: "device", neutralValues: "cuda"},
		{names: "attn-cp-size attention-context-parallel-size", kind: kindInteger, neutralValues: "1"},
		{names: "load-balance-method", neutralValues: "auto round_robin"},
		{names: "disaggregation-mode", neutralValues: "null"},
		{names: "cpu-offload-gb", kind: kindInteger, neutralValues: "0"},
		{names: "stream-interval", kind: kindInteger, neutralValues: "1"},
	},
		harmlessFlags(kindWord, `config model-type host port grpc-port nccl-port fastapi-root-path api-key admin-api-key served-model-name
			ssl-keyfile ssl-certfile ssl-ca-certs ssl-keyfile-password weight-version warmups file-storage-path
			log-level log-level-http log-requests-level log-requests-format decode-log-interval crash-dump-folder
			otlp-traces-endpoint otlp-service-name kv-events-config extra-metric-labels export-metrics-to-file-dir
			watchdog-timeout soft-watchdog-timeout dist-timeout dist-init-addr|nccl-init-addr nnodes node-rank base-gpu-id gpu-id-step
			chat-template hf-chat-template-name completion-template default-chat-template-kwargs reasoning-parser tool-call-parser
			tool-server grammar-backend constrained-json-whitespace-pattern sampling-defaults preferred-sampling-params random-seed
			tokenizer-path tokenizer-mode tokenizer-backend tokenizer-worker-num detokenizer-worker-num revision
			load-format model-loader-extra-config download-dir ple-offload-dir mm-process-config
			hicache-storage-backend-extra-config disaggregation-bootstrap-port disaggregation-ib-device`),
		// These add or save one small collective in a layer of decode context parallelism.
		harmlessFlags(kindWord, `dcp-comm-backend`),
		harmlessFlags(kindToggle, `dcp-replicate-q-proj|no-dcp-replicate-q-proj`),
		harmlessFlags(kindList, `log-requests-target uvicorn-access-log-exclude-prefixes bucket-time-to-first-token bucket-inter-token-latency
			bucket-e2e-request-latency prompt-tokens-buckets generation-tokens-buckets allowed-media-domains`),
		harmlessFlags(kindToggle, `dry-run trust-remote-code trust-request-chat-template skip-tokenizer-init skip-server-warmup grpc-mode
			enable-http2 enable-ssl-refresh enable-cache-report stream-response-default-include-usage incremental-streaming-output
			log-requests enable-metrics enable-mfu-metrics enable-metrics-for-all-schedulers enable-request-time-stats-logging
			enable-trace export-metrics-to-file show-time-cost sleep-on-idle enable-p2p-check weight-loader-disable-mmap
			enable-memory-saver enable-custom-logit-processor constrained-json-disable-any-whitespace use-ray`),
	),
}

// combineSGLang implements [engineSyntax.combine]. Under attention data parallelism, --tp-size and
// --max-running-requests count all ranks.
func combineSGLang(t *translator) error {
	sizes, err := t.peekCounts("tp-size", "pp-size", "dp-size", "attn-dp-size", "page-size")
	if err != nil {
		return err
	}
	gpus := sizes[0]
	stages := sizes[1]
	replicas := sizes[2]
	ranks := sizes[3]

	t.take("dp-size")
	if t.take("enable-dp-attention") != "" && ranks == 1 { // the flags of version 0.5
		t.setKey("dp-size", "engine.dp_size", replicas)
		ranks, replicas = replicas, 1
	}
	t.Replicas = replicas

	if gpus%ranks != 0 {
		return invalidValue("--tp-size", gpus, fmt.Sprintf("a multiple of the %d attention DP ranks", ranks))
	}
	if t.remaining["tp-size"] != "" {
		t.setKey("tp-size", "engine.tensor_parallel_size", gpus/ranks)
	}

	replicateExperts(t, gpus)
	translateAllToAllSGLang(t, gpus, ranks)
	translateOffloadSGLang(t, float64(gpus*stages))
	translateVariablesSGLang(t)
	translateDecodeCache(t)
	adjustSchedulerSGLang(t, ranks, stages)

	// Only the strategy that auto picks is modelled, so naming that one changes nothing.
	autoStrategy := "extra_buffer"
	if t.remaining["disable-overlap-schedule"] == "true" && t.peekNumber("page-size", 1) == 1 {
		autoStrategy = "no_buffer"
	}
	if t.remaining["mamba-radix-cache-strategy"] == autoStrategy {
		t.take("mamba-radix-cache-strategy")
	}
	return nil
}

const (
	redundantFlag  = "ep-num-redundant-experts"
	maxRunningFlag = "max-running-requests"
)

// replicateExperts gives redundant experts the placement of SGLang's load balancer. Without expert parallelism
// they are unmodelled.
func replicateExperts(t *translator, gpus int) {
	isParallel := t.peekNumber("ep-size", 1) > 1 || (t.remaining["moe-a2a-backend"] != "" && gpus > 1)
	switch {
	case t.remaining[redundantFlag] == "":
	case isParallel:
		t.Settings = append(t.Settings, Setting{"--" + redundantFlag, "latency.experts.placement", "balanced"})
	default:
		t.take(redundantFlag)
		t.Unmodelled = append(t.Unmodelled, "--"+redundantFlag)
	}
}

// translateAllToAllSGLang translates expert parallelism and its all-to-all, which spans all GPUs.
func translateAllToAllSGLang(t *translator, gpus, ranks int) {
	const flag, key = "moe-a2a-backend", "latency.all2all_backend"
	backend := t.remaining[flag]
	if backend == "" && t.peekNumber("ep-size", 0) != float64(gpus) {
		return
	}

	t.setKey("ep-size", "latency.enable_expert_parallel", true)
	switch backend {
	case "":
		t.keepDefaultAllToAll(flag, gpus, ranks)
	case oneSidedBackend, "flashinfer": // its name in 0.5
		t.setKey(flag, key, "nvlink_one_sided")
	case "megamoe", "flashinfer_megamoe":
		// These kernels exchange the tokens over NVLink themselves, without DeepEP (create_moe_dispatcher).
		// The flag stays untranslated, because their overlap with the experts is not modelled.
		t.Settings = append(t.Settings, Setting{"--" + flag, key, "nvlink_one_sided"})
	case "deepep":
		modes := map[string]string{"normal": "_high_throughput", "low_latency": "_low_latency"}
		t.setKey(flag, key, backend+modes[t.take("deepep-mode")])
		if t.remaining["enable-two-batch-overlap"] != "" {
			t.setKey("enable-two-batch-overlap", "latency.two_batch_overlap", true)
		}
	}
}

func adjustSchedulerSGLang(t *translator, ranks, stages int) {
	if maxRunning := int(t.peekNumber(maxRunningFlag, 0)); maxRunning > 0 {
		t.setKey(maxRunningFlag, "engine.max_num_seqs", max(1, maxRunning/ranks))
	}

	// The budget of a prefill batch grows to hold one rank's chunk.
	const defaultPrefillTokens = 16384
	if chunk := int(t.peekNumber("chunked-prefill-size", 0)) / ranks; chunk > int(t.peekNumber("max-prefill-tokens", defaultPrefillTokens)) {
		t.setKey("max-prefill-tokens", "engine.sglang.max_prefill_tokens", chunk)
	}

	if t.remaining["disable-radix-cache"] == "true" && deploy.PolicyNeedsCache(t.remaining["schedule-policy"]) {
		t.take("schedule-policy")
	}
	if stages > 1 {
		t.remaining["disable-overlap-schedule"] = "true"
	}
	if t.remaining["enable-priority-scheduling"] == "true" && t.remaining["schedule-low-priority-values-first"] == "" {
		t.remaining["schedule-low-priority-values-first"] = "false" // unlike the key's default
	}
}
