package metrics

import "github.com/reprise-sim/reprise/internal/base/text/human"

// Deployment says what the instances of one pool ran.
type Deployment struct {
	Name      string `json:"name"`      // such as prefill or "short decode"; "" for the only pool
	Instances int    `json:"instances"` // at the start
	Model     string `json:"model"`     // "" if none was named
	GPU       string `json:"gpu"`       // "" if none was named

	// PricedGPU is set if the pool has no price, because the one in the user's file is for this other GPU.
	PricedGPU string `json:"priced_gpu,omitempty"`

	// InstancesAssumed is set if an autoscaled pool starts at a guessed size: one that a pilot run has chosen, or a
	// smaller one than its triggers ask for in the first minutes of traffic.
	InstancesAssumed bool `json:"instances_assumed,omitempty"`
	// AssumedStartupMs is the time that an autoscaler's new instances take, unless the user has stated it.
	AssumedStartupMs float64 `json:"assumed_startup_ms,omitempty"`
	// MinInstances and MaxInstances are the bounds of an autoscaler. MaxInstances is 0 for a pool without one, and for a
	// schedule or a Planner, whose limits are not those of one pool.
	MinInstances int `json:"min_instances,omitempty"`
	MaxInstances int `json:"max_instances,omitempty"`

	TensorParallel        int    `json:"tensor_parallel_size"`
	DataParallel          int    `json:"dp_size"`
	PipelineParallel      int    `json:"pipeline_parallel_size"`
	ExpertParallel        int    `json:"expert_parallel_size"`
	DecodeContextParallel int    `json:"decode_context_parallel_size,omitempty"` // 0 means 1
	Layout                string `json:"layout"`                                 // these sizes for display, such as DP8 EP8

	Engine    string `json:"engine,omitempty"`  // such as vllm
	Weights   string `json:"weights,omitempty"` // their number formats; "" without a named model
	Rules     string `json:"rules"`             // rule set of the scheduler, such as vllm-0.35
	Blocks    int    `json:"num_gpu_blocks"`    // KV blocks of one rank
	BlockSize int    `json:"block_size"`
	Router    string `json:"router"`

	// These limits are configured, or are the defaults of the rule set.
	MaxModelLen  int     `json:"max_model_len,omitempty"` // 0 if the context is unknown
	MaxNumSeqs   int     `json:"max_num_seqs,omitempty"`
	TokenBudget  int     `json:"token_budget,omitempty"`           // of a forward pass; SGLang's chunked_prefill_size
	MemoryShare  float64 `json:"gpu_memory_utilization,omitempty"` // 0 unless it sizes the KV cache
	KVCacheDtype string  `json:"kv_cache_dtype,omitempty"`         // "" without a named model

	// These are set for a limit that is below the engine's default, with which the server would not start.
	MaxModelLenLowered bool `json:"max_model_len_lowered,omitempty"`
	MaxNumSeqsLowered  bool `json:"max_num_seqs_lowered,omitempty"`

	// CacheTokens is the capacity of one rank's KV cache. It is 0 for a model with sliding windows or recurrent states,
	// and in a summary read from JSON.
	CacheTokens int64 `json:"-"`
	// Tiered is set if there is a cache tier below GPU memory. It is false in a summary read from JSON.
	Tiered bool `json:"-"`

	// Correction is the factor from reprise fit that scales the pool's pass times, or 0 if none applies.
	Correction float64 `json:"correction,omitempty"`
	// CorrectionTerms are further factors for the lightest pass, for decode work and for prefill. They are 0 if the
	// correction has none.
	CorrectionTerms [3]float64 `json:"correction_terms,omitzero"`
	// CorrectionAssumed is set if Correction was measured on another GPU or engine.
	CorrectionAssumed bool `json:"correction_assumed,omitempty"`
	// CacheOrigin is "measured" if the KV cache size was reported by the server that reprise fit measured, and
	// "extrapolated" if that size was adapted to other settings.
	CacheOrigin string `json:"cache_origin,omitempty"`
	// CalibratedAs names the engine whose published measurements calibrate the pool's pass times; "" if there is none.
	CalibratedAs string `json:"calibrated_as,omitempty"`
	// LinkStated is set if a GPU file replaces the PCIe link that the catalogue assumes for this GPU. It is not set
	// if a group of GPUs is larger than the file's NVLink bridges join.
	LinkStated bool `json:"link_stated,omitempty"`

	Memory *Memory `json:"memory,omitempty"`      // nil without a named GPU and model
	Holds  *Holds  `json:"cache_holds,omitempty"` // nil without Memory or without a completed request
	// ContextThatFits is a context length with which vLLM would start, if the KV cache is too small for the configured
	// length. It is a multiple of 1,024, and leaves 1 GB spare if the cache size is an estimate.
	ContextThatFits int `json:"context_that_fits,omitempty"`
}

// GPUsPerInstance returns the number of GPUs in each of the pool's instances.
func (d *Deployment) GPUsPerInstance() int {
	return d.TensorParallel * d.DataParallel * d.PipelineParallel
}

// DescribeMemory gives the weights and the KV cache on one GPU, and how many requests of the run's mean length
// the pool holds. It returns "" without a named GPU and model.
func (d *Deployment) DescribeMemory() string {
	if d.Memory == nil {
		return ""
	}
	text := human.GB(d.Memory.Weights) + " of weights and " + human.GB(d.Memory.Cache) + " of KV cache per GPU"
	if d.Holds != nil {
		owner := "fleet"
		if d.Name != "" {
			owner = "pool"
		}
		text += "; the " + owner + "'s KV cache holds " + human.Counted(d.Holds.Requests, "request") + " of mean length"
	}
	return human.Join(": ", d.Name, text)
}

// Memory is the use of the fullest GPU of an instance, in bytes. The fields from Weights on add up to Total,
// unless the model does not fit.
type Memory struct {
	Total  float64 `json:"total"`
	Usable float64 `json:"usable"` // by the engine

	Weights     float64 `json:"weights"`
	Activations float64 `json:"activations"`
	Runtime     float64 `json:"runtime"`   // driver context and collective buffers
	Positions   float64 `json:"positions"` // RoPE table
	States      float64 `json:"states"`    // recurrent states and sliding windows outside the KV blocks
	Cache       float64 `json:"cache"`     // the KV blocks
	Free        float64 `json:"free"`
}

// Holds says how many requests of a run's mean length fit into the KV cache at once, if they share no prefix
// and all are at their last token.
type Holds struct {
	Tokens   int `json:"request_tokens"`
	PerRank  int `json:"per_rank"`
	Requests int `json:"requests"` // over all ranks of the pool's initial instances
}
