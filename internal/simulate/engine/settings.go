package engine

import "github.com/reprise-sim/reprise/internal/models/capacity"

// Settings are the keys of `engine:`. Zero values are not defaults;
// start from [Defaults].
type Settings struct {
	Backend string `yaml:"backend" json:"backend" doc:"engine to simulate" enum:"vllm,sglang,trtllm"`
	Rules   string `yaml:"rules" json:"rules" doc:"scheduler version; a bare name means the newest" empty:"the backend's default" enum:",vllm,vllm-0.36,vllm-0.35,vllm-0.32,sglang,sglang-1.0,sglang-1.0.1,sglang-0.5,aisimulate,aisimulate-0.13"`

	BlockSize                 int      `yaml:"block_size" json:"block_size" doc:"tokens per KV block (sglang: 1, trtllm: 32)"`
	NumGPUBlocks              int      `yaml:"num_gpu_blocks" json:"num_gpu_blocks" doc:"KV blocks per data-parallel rank (the vllm rules reserve one); with latency.gpu, as many as fit"`
	MaxModelLen               *int     `yaml:"max_model_len" json:"max_model_len" doc:"maximum tokens of prompt plus output" null:"the model's context, or no limit without a GPU and a model"`
	MaxNumSeqs                int      `yaml:"max_num_seqs" json:"max_num_seqs" doc:"maximum concurrent requests under continuous batching; with latency.gpu, the default is the engine's"`
	MaxNumBatchedTokens       int      `yaml:"max_num_batched_tokens" json:"max_num_batched_tokens" doc:"token budget of a forward pass; with latency.gpu, the default is the engine's"`
	DPSize                    int      `yaml:"dp_size" json:"dp_size" doc:"attention data-parallel ranks per instance"`
	TensorParallelSize        int      `yaml:"tensor_parallel_size" json:"tensor_parallel_size" doc:"GPUs per DP rank; it affects speed only if the latency model describes a GPU"`
	DecodeContextParallelSize *int     `yaml:"decode_context_parallel_size,omitempty" json:"decode_context_parallel_size,omitempty" doc:"GPUs of a DP rank that divide the cached tokens among them, so that a block spans that many times block_size" empty:"1"`
	EnablePrefixCaching       bool     `yaml:"enable_prefix_caching" json:"enable_prefix_caching" doc:"reuse the blocks of equal prefixes"`
	EnableChunkedPrefill      bool     `yaml:"enable_chunked_prefill" json:"enable_chunked_prefill" doc:"chunked prefill: spread prompts over forward passes"`
	KVCacheBytesPerToken      *float64 `yaml:"kv_cache_bytes_per_token" json:"kv_cache_bytes_per_token" doc:"KV bytes per token, over all layers and GPUs" null:"from latency.model_name"`
	GPUMemoryUtilization      float64  `yaml:"gpu_memory_utilization" json:"gpu_memory_utilization" doc:"usable fraction of GPU memory; with latency.gpu, the default is the engine's"`
	KVCacheMemoryBytes        int64    `yaml:"kv_cache_memory_bytes,omitempty" json:"kv_cache_memory_bytes,omitempty" doc:"KV cache on each GPU, for deriving num_gpu_blocks" empty:"what gpu_memory_utilization leaves"`
	PrefillScheduleInterval   int      `yaml:"prefill_schedule_interval" json:"prefill_schedule_interval" doc:"vllm: prefill only every n-th forward pass; needs dp_size above 1 before vllm-0.35"`

	MaxLoRAs    int `yaml:"max_loras,omitempty" json:"max_loras,omitempty" doc:"slots for LoRA adapters: how many adapters a DP rank runs at once; under sglang, the base model takes a slot too" empty:"adapters are not simulated"`
	MaxLoRARank int `yaml:"max_lora_rank,omitempty" json:"max_lora_rank,omitempty" doc:"LoRA rank for which each of these slots has room" empty:"16"`

	VLLM       VLLM       `yaml:"vllm" json:"vllm" doc:"settings of the vllm rules"`
	AISimulate AISimulate `yaml:"aisimulate" json:"aisimulate" doc:"settings of the aisimulate rules for backend vllm"`
	TRTLLM     TRTLLM     `yaml:"trtllm" json:"trtllm" doc:"settings of backend trtllm"`
	SGLang     SGLang     `yaml:"sglang" json:"sglang" doc:"settings of backend sglang"`

	Speculative *Speculative `yaml:"speculative" json:"speculative" doc:"speculative decoding, such as MTP or EAGLE" null:"off"`

	// Layout describes the cache of a model with sliding windows or Mamba states. It is derived from the GPU and the
	// model, and is not a configuration key. If it is nil, all blocks belong to full attention.
	Layout *capacity.Layout `yaml:"-" json:"-"`
	// Stages is the number of pipeline stages; 0 means 1. It is derived from latency.pipeline_parallel_size, and is not
	// a configuration key.
	Stages int `yaml:"-" json:"-"`
	// PricedWindow is the sliding window with which the latency model times the passes ([latency.Pass.Window]). It is
	// derived from that model, and is not a configuration key.
	PricedWindow int64 `yaml:"-" json:"-"`
}

// DCP returns the decode context-parallel size. Ranks do not read it: a simulation multiplies the configured BlockSize
// by this size before it creates them.
func (s *Settings) DCP() int {
	if s.DecodeContextParallelSize == nil {
		return 1
	}
	return max(1, *s.DecodeContextParallelSize)
}

// TRTLLM holds the settings of TensorRT-LLM, named as in its SchedulerConfig.
type TRTLLM struct {
	CapacityPolicy string `yaml:"capacity_scheduler_policy" json:"capacity_scheduler_policy" doc:"reserve blocks for the whole output, or pause requests when blocks run out" enum:"guaranteed_no_evict,max_utilization"`

	AttentionDP AttentionDP `yaml:"attention_dp_config" json:"attention_dp_config" doc:"how data-parallel ranks synchronize their prefills"`
}

// AttentionDP holds the settings of TensorRT-LLM's AttentionDpConfig.
type AttentionDP struct {
	EnableBalance     bool `yaml:"enable_balance" json:"enable_balance" doc:"hold prompts back until every DP rank has one"`
	TimeoutIters      *int `yaml:"timeout_iters" json:"timeout_iters" doc:"forward passes after which they run anyway" null:"50"`
	BatchingWaitIters *int `yaml:"batching_wait_iters" json:"batching_wait_iters" doc:"further forward passes to wait for more prompts, once every DP rank has one" null:"10"`
}

// VLLM holds the settings of the vLLM rule sets, named as in vLLM's SchedulerConfig.
type VLLM struct {
	AsyncScheduling           bool    `yaml:"async_scheduling" json:"async_scheduling" doc:"schedule the next forward pass while the current one runs; off by default before vLLM 0.14"`
	Policy                    string  `yaml:"policy" json:"policy" doc:"order of waiting requests and of preemption" enum:"fcfs,priority"`
	Watermark                 float64 `yaml:"watermark" json:"watermark" doc:"fraction of blocks kept free at admission"`
	ReserveFullISL            bool    `yaml:"scheduler_reserve_full_isl" json:"scheduler_reserve_full_isl" doc:"admit a request only if all its known tokens fit"`
	LongPrefillTokenThreshold int     `yaml:"long_prefill_token_threshold" json:"long_prefill_token_threshold" doc:"maximum tokens per request in a shared forward pass; 0: no limit"`
	LongPrefillAdaptive       bool    `yaml:"long_prefill_token_threshold_adaptive" json:"long_prefill_token_threshold_adaptive" doc:"raise that limit to a fair share of the budget"`
	MaxNumActiveSeqs          *int    `yaml:"max_num_active_seqs" json:"max_num_active_seqs" doc:"lower cap on running requests" null:"max_num_seqs"`
	MaxNumScheduledTokens     *int    `yaml:"max_num_scheduled_tokens" json:"max_num_scheduled_tokens" doc:"second, smaller budget of a forward pass" null:"max_num_batched_tokens"`

	AutoFit bool `yaml:"auto_fit_max_model_len,omitempty" json:"auto_fit_max_model_len,omitempty" doc:"unless max_model_len is set, shorten the context to what the KV cache holds (--max-model-len auto)"`

	AsyncDepth          *int     `yaml:"async_scheduling_depth" json:"async_scheduling_depth" doc:"from vllm-0.35: forward passes in flight under async_scheduling" null:"2"`
	CacheAwareWindow    int      `yaml:"cache_aware_admission_window" json:"cache_aware_admission_window" doc:"from vllm-0.35: among this many waiting requests, admit the longest cached prefix first; 0: off"`
	CacheAwareThreshold *float64 `yaml:"cache_aware_admission_threshold" json:"cache_aware_admission_threshold" doc:"from vllm-0.35: KV usage from which that window applies" null:"0.5"`
	RetentionInterval   int      `yaml:"prefix_cache_retention_interval" json:"prefix_cache_retention_interval" doc:"from vllm-0.35: also cache sliding-window layers, and in 0.35 Mamba layers, every N tokens; 0: off; -1: at every block, as null does in vLLM"`
	MicrobatchMinTokens *int     `yaml:"pp_microbatch_min_tokens,omitempty" json:"pp_microbatch_min_tokens,omitempty" doc:"from vllm-0.35, pipeline stages: cut the waiting prompt tokens into a chunk for each stage, of at least this size; 0: off" empty:"4096"`
}

// AISimulate holds the settings of the AISimulate rule set.
type AISimulate struct {
	PreemptionMode string `yaml:"preemption_mode" json:"preemption_mode" doc:"backend vllm: preempt the newest or the oldest request" enum:"lifo,fifo"`
}

// Defaults returns the default settings, which select backend vllm.
func Defaults() Settings {
	return Settings{
		Backend:                 "vllm",
		BlockSize:               64,
		NumGPUBlocks:            16384,
		MaxNumSeqs:              256,
		MaxNumBatchedTokens:     8192,
		DPSize:                  1,
		TensorParallelSize:      1,
		EnablePrefixCaching:     true,
		EnableChunkedPrefill:    true,
		GPUMemoryUtilization:    0.9,
		PrefillScheduleInterval: 1,
		VLLM:                    VLLM{AsyncScheduling: true, Policy: "fcfs", ReserveFullISL: true},
		AISimulate:              AISimulate{PreemptionMode: "lifo"},
		TRTLLM:                  TRTLLM{CapacityPolicy: "guaranteed_no_evict"},
		SGLang:                  defaultSGLang(),
	}
}
