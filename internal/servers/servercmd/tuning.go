package servercmd

import (
	"path"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// The lists below classify the flags and variables that set no key. They hold patterns of [path.Match] for names in
// lower case with dashes, and the first list that matches decides. A name in no list may change capacity or scheduling,
// and so is reported as unmodelled.
const (
	// significantNames resemble the names in the later lists, but change memory, scheduling or the work of a pass.
	significantNames = `*-cache-dtype *-ssm-dtype *indexer-dtype *fp4-indexer* *offload* *-cache-backend *-storage-backend *-linker-backend
		moe-a2a-backend all2all-backend speculative-moe-a2a-backend elastic-ep-backend disaggregation-*-backup
		*-memory-profiler-* *-simulat* *-online-compress *-swa-* *-radix-* *-unified-cache-*
		*-req-waiting-timeout *-req-running-timeout *-dp-chunk-size *-max-dispatch-tokens-* *-max-tokens-per-rank`

	// inertNames change no result. They concern a server's start, health checks, reports and wire formats, or
	// videos, which no simulated request has.
	inertNames = `*-timeout *-timeout-* *-heartbeat-* *-health-* *-warmup* *-prewarm* *-precompile pre-warm-* *-check
		*-port *-ib-device *-cmd *-args *-pid *-python *-version *-thinking *-reasoning-effort *-bootstrap-room
		weight-loader-* *-weight-load-mode enable-ep-weight-filter shuffle-safetensors-files model-checksum delete-ckpt-* modelexpress-*
		speculative-draft-load-format speculative-draft-model-revision *-metrics *-metrics-* *-nvtx-* profiler-config jit-monitor-*
		*-request-id-* *-buckets *-debug-sample-rate dyn-*-parser dyn-*-thinking-mode no-disable-hybrid-kv-cache-manager
		video-pruning-*`

	// kernelNames choose or tune kernels, CUDA graphs, collectives, transports and host code.
	kernelNames = `*-backend *-backend-* *-attention-mode attention-config compilation-config kernel-config optimization-level ir-op-priority
		*cuda-graph* *cudagraph* *torch-compile* *autotune* *kernel* *-jit-* *gemm* *flashinfer* *flashmla* *triton* *cutlass* *cutedsl*
		*tilelang* *marlin* *aiter* *-rocm* *trtllm* *-fuse* fuse* *-fusion* *mega*moe* *-mega-* *matmul* *-topk-v2 *-opt-* *-multi-stream*
		*allreduce* *all-reduce* *-allgather *-gatherv *-reduce-scatter *nccl* *symm-mem* *mscclpp* *-direct-dcp-* dcp-comm-backend
		deepep-config *-dispatch *-dispatch-dtype *-dispatch-type *-dispatcher-* *-combine-dtype *-mori-* *-moe-precision *-fp8-nextn-moe
		*-quant-8bit* *-stream-token-threshold *-plan-stream *-layout *-dummy-inputs *-max-logits-mb *-per-expert-fp4-moe
		*-threads *-custom-mem-pool *-staging-* *-message-queue-* *-v2-model-runner *-spec-v2 *-rust-frontend *-cumem-allocator
		numa-* gc-* stream-interval scheduler-recv-interval *tokenizer* renderer-num-workers enable-dp-attention-local-control-broadcast
		speculative-config.attention-backend speculative-config.*-backend speculative-config.draft-sample-method
		*-stochastic-rounding *-philox-rounds *-oink-ops
		engram-config.lookup engram-config.replication engram-config.dp-shared-memory engram-config.use-thp`
)

func matchesAny(patterns, name string) bool {
	name = strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "--"), "_", "-"))
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are well-formed
		return matches
	})
}

// classifyUnmodelled drops what is inert from Unmodelled, and moves what tunes kernels to Tuning. A field of an
// object is classified by itself, and then listed under its flag's name.
func (t *translator) classifyUnmodelled(c *Command) {
	var unmodelled []string
	for _, name := range t.Unmodelled {
		option, _, _ := strings.Cut(name, ".")
		switch {
		case matchesAny(significantNames, name), c.hasSignificantValue(option):
			unmodelled = append(unmodelled, option)
		case matchesAny(inertNames, name):
		case matchesAny(kernelNames, name):
			t.Tuning = append(t.Tuning, option)
		case option == "--"+specConfigFlag && c.drafter(t.model).method != "": // the drafts themselves are simulated
			unmodelled = append(unmodelled, name)
		default:
			unmodelled = append(unmodelled, option)
		}
	}

	t.Unmodelled = sortedUnique(unmodelled)
	t.Tuning = sortedUnique(t.Tuning)
}

// hasSignificantValue reports whether a flag that mostly tunes kernels may turn CUDA graphs off, or changes
// the format of the indexer's cache.
func (c *Command) hasSignificantValue(option string) bool {
	name := strings.TrimPrefix(option, "--")
	text := c.normalizedArgs(name)
	switch name {
	case levelFlag, compilationFlag:
		hasUnreadMode := c.graphsOffFlag() == "" && strings.Contains(text, "cudagraph_modenone") // as in invalid JSON
		return hasUnreadMode || c.mayLosePiecewiseGraphs(name)
	case "attention-config":
		return strings.Contains(text, "indexer_kv_dtype") || strings.Contains(text, "indexer_cache")
	case "cuda-graph-backend-decode":
		return strings.Contains(text, "disabled")
	}
	return false
}

// normalizedArgs returns all arguments of a flag in lower case and without punctuation, so that a field reads the
// same in JSON and after a dot.
func (c *Command) normalizedArgs(name string) string {
	var text string
	for _, a := range c.arguments {
		if flag, _, _ := strings.Cut(a.Name, "."); flag == name {
			text += script.Join(a.Words...).Text()
		}
	}
	return strings.NewReplacer(`"`, "", " ", "", ":", "", "=", "", "-", "_").
		Replace(strings.ToLower(text + c.flagValues[name]))
}

// LacksFullGraphs reports whether vLLM's cudagraph_mode is NONE or PIECEWISE, which are also the defaults of
// -O0 and -O1.
func (c *Command) LacksFullGraphs() bool {
	if mode, isStated := c.compilationFields()[graphModeField]; isStated {
		return isNoGraphMode(mode) || strings.EqualFold(mode, "PIECEWISE") || mode == "1"
	}
	return slices.Contains([]string{"0", "1"}, c.optimizationLevel())
}
