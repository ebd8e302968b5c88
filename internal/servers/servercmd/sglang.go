package servercmd

import (
	"fmt"
	"regexp"
	"slices"
)

// sglang follows ServerArgs of SGLang 0.5.23 and 1.0.1.
var sglang = &engineSyntax{
	name:      "sglang",
	modules:   []string{"sglang.launch_server", "dynamo.sglang"},
	model:     "model-path",
	suffixes:  map[string]float64{"k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40},
	variables: regexp.MustCompile(`^SGL(?:ANG)?_\w+$`),
	combine:   combineSGLang,
	compose:   composeSGLang,
	replicas:  "dp-size",
	combined: map[string]string{
		dataEncoder: encoderModeKey, "tp-size": "engine.tensor_parallel_size", "dp-size": "engine.dp_size",
		"hicache-size": hostCache, "hicache-ratio": hostCache, "hicache-write-policy": writeKey, "moe-a2a-backend": "latency.all2all_backend",
		"speculative-algorithm": speculation, "speculative-num-steps": speculation, "speculative-num-draft-tokens": speculation,
		"speculative-dflash-block-size": speculation, "speculative-dspark-block-size": speculation,
		"disable-cuda-graph": graphKey, "disable-decode-cuda-graph": graphKey, "disable-prefill-cuda-graph": promptGraphKey, "moe-runner-backend": moeKey,
	},
	flags: slices.Concat([]flag{
		{names: "model-path model", key: "latency.model_name"},
		{names: "quantization", key: "latency.weights", neutral: "unquant"},
		{names: "attention-backend"}, // that of AITER takes memory
		{names: "disable-cuda-graph", kind: toggle, neutral: "false"},
		{names: "disable-decode-cuda-graph", kind: toggle, neutral: "false"},
		{names: "disable-prefill-cuda-graph disable-piecewise-cuda-graph", kind: toggle, neutral: "false"},
		{names: "cuda-graph-backend-prefill"},
		{names: "cuda-graph-max-bs-prefill", kind: integer, key: promptGraphKey},
		{names: "flashinfer-mxfp4-moe-precision", neutral: "default"},
		{names: "cuda-graph-max-bs-decode cuda-graph-max-bs", kind: integer, key: graphKey},
		{names: "moe-runner-backend", neutral: "auto"},
		{names: "kv-cache-dtype", key: "latency.kv_cache_dtype", neutral: "auto"},
		{names: "mamba-ssm-dtype", key: "latency.mamba_ssm_cache_dtype", values: "float32 float16 bfloat16", neutral: "None"},
		{names: "context-length", kind: size, key: "engine.max_model_len"},
		{names: "json-model-override-args", kind: object},
		{names: "language-model-only", kind: toggle, key: textOnlyKey, neutral: "false"},
		{names: dataEncoder + " no-" + dataEncoder, kind: toggle, neutral: "false"},
		{names: "mm-feature-transport", key: "latency.mm_feature_transport", values: "cpu cuda_ipc cuda_vmm"},

		{names: "tp-size tensor-parallel-size", kind: integer},
		{names: "dp-size data-parallel-size", kind: integer},
		{names: "attn-dp-size attention-data-parallel-size", kind: integer, key: "engine.dp_size"},
		{names: "dcp-size decode-context-parallel-size", kind: integer, key: "engine.decode_context_parallel_size", neutral: "1"},
		{names: "enable-dp-attention", kind: toggle, neutral: "false"},
		{names: "pp-size pipeline-parallel-size", kind: integer, key: "latency.pipeline_parallel_size", neutral: "1"},
		{names: "ep-size expert-parallel-size ep", kind: integer, key: "latency.expert_parallel_size", neutral: "1"},
		{names: "moe-a2a-backend", neutral: "none"},
		{names: redundantFlag, kind: integer, key: "latency.experts.redundant", neutral: "0"},
		{names: "deepep-mode", neutral: "auto"},
		{names: "enable-two-batch-overlap", kind: toggle, neutral: "false"},

		{names: "page-size", kind: integer, key: "engine.block_size"},
		{names: "mem-fraction-static", kind: number, key: "engine.gpu_memory_utilization"},
		{names: "max-total-tokens", kind: size, key: "engine.sglang.max_total_tokens"},
		{names: "disable-radix-cache", kind: toggle, key: "engine.enable_prefix_caching", inverted: true},
		{names: "radix-eviction-policy", key: "engine.sglang.radix_eviction_policy", values: "lru lfu slru priority"},
		{names: "enable-hierarchical-cache enable-hicache", kind: toggle, neutral: "false"},
		{names: "hicache-ratio", kind: number},
		{names: "hicache-write-policy", neutral: "write_through"},
		{names: "hicache-storage-backend", neutral: "None"},
		{names: "hicache-storage-prefetch-policy", neutral: "timeout wait_complete"},
		{names: "hicache-size", kind: integer, neutral: "0"},
		{names: "swa-full-tokens-ratio", kind: number, key: "engine.sglang.swa_full_tokens_ratio"},
		{names: "disable-hybrid-swa-memory", kind: toggle, key: "engine.sglang.disable_hybrid_swa_memory"},
		{names: "mamba-full-memory-ratio", kind: number, key: "engine.sglang.mamba_full_memory_ratio"},
		{names: "max-mamba-cache-size", kind: integer, key: "engine.sglang.max_mamba_cache_size"},
		{names: "mamba-radix-cache-strategy", neutral: "auto"},
		{names: "mamba-track-interval", kind: integer, key: "engine.sglang.mamba_track_interval"},

		{names: "max-running-requests", kind: integer, key: "engine.max_num_seqs"},
		{names: "max-running-requests-cap", kind: integer, key: "engine.sglang.max_running_requests_cap"},
		{names: "max-queued-requests", kind: integer, key: "engine.sglang.max_queued_requests"},
		{names: "chunked-prefill-size", kind: integer, key: "engine.sglang.chunked_prefill_size"},
		{names: "max-prefill-tokens", kind: size, key: "engine.sglang.max_prefill_tokens"},
		{names: "prefill-max-requests", kind: integer, key: "engine.sglang.prefill_max_requests"},
		{names: "prefill-decode-interval", kind: integer, key: "engine.sglang.prefill_decode_interval"},
		{names: "prefill-decode-interval-min-bs", kind: integer, key: "engine.sglang.prefill_decode_interval_min_bs"},
		{names: "schedule-policy", key: "engine.sglang.schedule_policy", values: "fcfs lpm dfs-weight lof hrrn shortest-prefill-first"},
		{names: "shortest-prefill-aging-factor", kind: number, key: "engine.sglang.shortest_prefill_aging_factor"},
		{names: "schedule-conservativeness", kind: number, key: "engine.sglang.schedule_conservativeness"},
		{names: "retraction-policy", key: "engine.sglang.retraction_policy", values: "length priority"},
		{names: "disable-overlap-schedule", kind: toggle, key: "engine.sglang.disable_overlap_schedule"},
		{names: "enable-mixed-chunk", kind: toggle, key: "engine.sglang.enable_mixed_chunk"},
		{names: "min-free-slots-delay", kind: integer, key: "engine.sglang.min_free_slots_delay"},
		{names: "allow-auto-truncate", kind: toggle, key: "engine.sglang.allow_auto_truncate"},
		{names: "num-reserved-decode-tokens", kind: integer, key: "engine.sglang.num_reserved_decode_tokens"},
		{names: "enable-priority-scheduling", kind: toggle, key: "engine.sglang.enable_priority_scheduling"},
		{names: "schedule-low-priority-values-first", kind: toggle, key: "engine.sglang.schedule_low_priority_values_first"},
		{names: defaultPriority, kind: integer},
		{names: sglangMediaLimits},
		{names: "disable-priority-preemption", kind: toggle, key: "engine.sglang.disable_priority_preemption"},
		{names: "priority-scheduling-preemption-threshold", kind: integer, key: "engine.sglang.priority_scheduling_preemption_threshold"},

		{names: "speculative-algorithm"},
		{names: "speculative-num-steps", kind: integer},
		{names: "speculative-num-draft-tokens", kind: integer},
		{names: "speculative-dflash-block-size", kind: integer},
		{names: "speculative-dspark-block-size", kind: integer},
		{names: "speculative-draft-model-path speculative-draft-model"},

		// These are unmodelled, unless they have a neutral value.
		{names: "speculative-eagle-topk", kind: integer, neutral: "1"},
		{names: "dtype", neutral: "auto half float16 bfloat16"},
		{names: "model-impl", neutral: "auto sglang"},
		{names: "device", neutral: "cuda"},
		{names: "attn-cp-size attention-context-parallel-size", kind: integer, neutral: "1"},
		{names: "load-balance-method", neutral: "auto round_robin"},
		{names: "disaggregation-mode", neutral: "null"},
		{names: "cpu-offload-gb", kind: integer, neutral: "0"},
		{names: "stream-interval", kind: integer, neutral: "1"},
	},
		harmless(word, `config model-type host port grpc-port nccl-port fastapi-root-path api-key admin-api-key served-model-name
			ssl-keyfile ssl-certfile ssl-ca-certs ssl-keyfile-password weight-version warmups file-storage-path
			log-level log-level-http log-requests-level log-requests-format decode-log-interval crash-dump-folder
			otlp-traces-endpoint otlp-service-name kv-events-config extra-metric-labels export-metrics-to-file-dir
			watchdog-timeout soft-watchdog-timeout dist-timeout dist-init-addr|nccl-init-addr nnodes node-rank base-gpu-id gpu-id-step
			chat-template hf-chat-template-name completion-template default-chat-template-kwargs reasoning-parser tool-call-parser
			tool-server grammar-backend constrained-json-whitespace-pattern sampling-defaults preferred-sampling-params random-seed
			tokenizer-path tokenizer-mode tokenizer-backend tokenizer-worker-num detokenizer-worker-num revision
			load-format model-loader-extra-config download-dir mm-process-config
			hicache-storage-backend-extra-config disaggregation-bootstrap-port disaggregation-ib-device`),
		// These add or save one small collective in a layer of decode context parallelism.
		harmless(word, `dcp-comm-backend`),
		harmless(toggle, `dcp-replicate-q-proj|no-dcp-replicate-q-proj`),
		harmless(list, `log-requests-target uvicorn-access-log-exclude-prefixes bucket-time-to-first-token bucket-inter-token-latency
			bucket-e2e-request-latency prompt-tokens-buckets generation-tokens-buckets allowed-media-domains`),
		harmless(toggle, `dry-run trust-remote-code trust-request-chat-template skip-tokenizer-init skip-server-warmup grpc-mode
			enable-http2 enable-ssl-refresh enable-cache-report stream-response-default-include-usage incremental-streaming-output
			log-requests enable-metrics enable-mfu-metrics enable-metrics-for-all-schedulers enable-request-time-stats-logging
			enable-trace export-metrics-to-file show-time-cost sleep-on-idle enable-p2p-check weight-loader-disable-mmap
			enable-memory-saver enable-custom-logit-processor constrained-json-disable-any-whitespace use-ray`),
	),
}

// combineSGLang implements [engineSyntax.combine]. Under attention data parallelism, --tp-size and
// --max-running-requests count all ranks.
func combineSGLang(t *translation) error {
	n, err := t.counts("tp-size", "pp-size", "dp-size", "attn-dp-size", "page-size")
	if err != nil {
		return err
	}
	gpus := n[0]
	stages := n[1]
	replicas := n[2]
	ranks := n[3]
	t.take("dp-size")
	if t.take("enable-dp-attention") != "" && ranks == 1 { // the spelling of 0.5
		t.set("dp-size", "engine.dp_size", replicas)
		ranks, replicas = replicas, 1
	}
	t.Replicas = replicas
	if gpus%ranks != 0 {
		return invalidValue("--tp-size", gpus, fmt.Sprintf("a multiple of the %d attention DP ranks", ranks))
	}
	if t.left["tp-size"] != "" {
		t.set("tp-size", "engine.tensor_parallel_size", gpus/ranks)
	}
	replicateExperts(t, gpus)
	exchangeSGLang(t, gpus, ranks)
	offloadSGLang(t, float64(gpus*stages))
	speculateSGLang(t)
	variablesSGLang(t)
	scheduleSGLang(t, ranks, stages)
	automatic := "extra_buffer" // the strategy that auto picks is the one that is modelled
	if t.left["disable-overlap-schedule"] == "true" && t.peek("page-size", 1) == 1 {
		automatic = "no_buffer"
	}
	if t.left["mamba-radix-cache-strategy"] == automatic {
		t.take("mamba-radix-cache-strategy")
	}
	return nil
}

const redundantFlag = "ep-num-redundant-experts"

// replicateExperts gives redundant experts the placement of SGLang's load balancer. Without expert parallelism
// they are unmodelled.
func replicateExperts(t *translation, gpus int) {
	isParallel := t.peek("ep-size", 1) > 1 || t.left["moe-a2a-backend"] != "" && gpus > 1
	switch {
	case t.left[redundantFlag] == "":
	case isParallel:
		t.Settings = append(t.Settings, Setting{"--" + redundantFlag, "latency.experts.placement", "balanced"})
	default:
		t.take(redundantFlag)
		t.Unmodelled = append(t.Unmodelled, "--"+redundantFlag)
	}
}

// exchangeSGLang translates expert parallelism and its all-to-all, which spans all GPUs.
func exchangeSGLang(t *translation, gpus, ranks int) {
	const flag, key = "moe-a2a-backend", "latency.all2all_backend"
	backend := t.left[flag]
	if backend == "" && t.peek("ep-size", 0) != float64(gpus) {
		return
	}
	t.set("ep-size", "latency.enable_expert_parallel", true)
	switch backend {
	case "":
		t.ownExchange(flag, gpus, ranks)
	case oneSided, "flashinfer": // its name in 0.5
		t.set(flag, key, "nvlink_one_sided")
	case "megamoe", "flashinfer_megamoe":
		// These kernels exchange the tokens over NVLink themselves, without DeepEP (create_moe_dispatcher).
		// The flag stays untranslated, because their overlap with the experts is not priced.
		t.Settings = append(t.Settings, Setting{"--" + flag, key, "nvlink_one_sided"})
	case "deepep":
		modes := map[string]string{"normal": "_high_throughput", "low_latency": "_low_latency"}
		t.set(flag, key, backend+modes[t.take("deepep-mode")])
		if t.left["enable-two-batch-overlap"] != "" {
			t.set("enable-two-batch-overlap", "latency.two_batch_overlap", true)
		}
	}
}

// cachePolicies look at the radix cache. Without one, SGLang runs fcfs in their place (SchedulePlanner).
var cachePolicies = []string{"lpm", "dfs-weight", "hrrn", "shortest-prefill-first"}

// scheduleSGLang applies the adjustments that SGLang makes to its scheduler's arguments.
func scheduleSGLang(t *translation, ranks, stages int) {
	if most := int(t.peek("max-running-requests", 0)); most > 0 {
		t.set("max-running-requests", "engine.max_num_seqs", max(1, most/ranks))
	}
	const prefillTokens = 16384 // the default
	if chunk := int(t.peek("chunked-prefill-size", 0)) / ranks; chunk > int(t.peek("max-prefill-tokens", prefillTokens)) {
		t.set("max-prefill-tokens", "engine.sglang.max_prefill_tokens", chunk)
	}
	if t.left["disable-radix-cache"] == "true" && slices.Contains(cachePolicies, t.left["schedule-policy"]) {
		t.take("schedule-policy")
	}
	if stages > 1 {
		t.left["disable-overlap-schedule"] = "true"
	}
	if t.left["enable-priority-scheduling"] == "true" && t.left["schedule-low-priority-values-first"] == "" {
		t.left["schedule-low-priority-values-first"] = "false" // unlike the key's default
	}
}
