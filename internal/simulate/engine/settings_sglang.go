package engine

// SGLang holds the settings of backend sglang, named as SGLang's server arguments and environment
// variables. Settings shared by all backends keep their common names: block_size is page_size, and
// max_num_seqs is max_running_requests.
type SGLang struct {
	SchedulePolicy        string  `yaml:"schedule_policy" json:"schedule_policy" doc:"order of waiting requests; fifo means fcfs. The aisimulate rules know fifo and lpm" enum:"fcfs,fifo,lpm,dfs-weight,lof,hrrn,shortest-prefill-first"`
	ChunkedPrefillSize    int     `yaml:"chunked_prefill_size" json:"chunked_prefill_size" doc:"prefill budget over all DP ranks, replacing max_num_batched_tokens; -1: no chunking"`
	MaxPrefillTokens      int     `yaml:"max_prefill_tokens" json:"max_prefill_tokens" doc:"tokens at which a prefill batch closes"`
	Conservativeness      float64 `yaml:"schedule_conservativeness" json:"schedule_conservativeness" doc:"scales the memory reserved for outputs; raise it to avoid retractions"`
	ClipMaxNewTokens      int     `yaml:"clip_max_new_tokens" json:"clip_max_new_tokens" doc:"maximum output tokens reserved per request"`
	PrefillDecodeInterval int     `yaml:"prefill_decode_interval" json:"prefill_decode_interval" doc:"forward passes without prefill after each with prefill. The aisimulate rules support only the keys up to this one"`

	IntervalMinBatch   int    `yaml:"prefill_decode_interval_min_bs" json:"prefill_decode_interval_min_bs" doc:"minimum running requests for that interval"`
	DisableOverlap     bool   `yaml:"disable_overlap_schedule" json:"disable_overlap_schedule" doc:"schedule a forward pass only after the previous one ends"`
	MixedChunk         bool   `yaml:"enable_mixed_chunk" json:"enable_mixed_chunk" doc:"let running requests decode in prefill batches"`
	EvictionPolicy     string `yaml:"radix_eviction_policy" json:"radix_eviction_policy" doc:"eviction order" enum:"lru,lfu,slru,priority,tlru"`
	RefreshWaiting     bool   `yaml:"waiting_prefix_refresh" json:"waiting_prefix_refresh" doc:"under lru, keep the cached prefixes of waiting requests recent; always on from SGLang 1.0.2"`
	RetractionPolicy   string `yaml:"retraction_policy" json:"retraction_policy" doc:"retract the request with the fewest outputs, or the least urgent" enum:"length,priority"`
	MaxQueuedRequests  *int   `yaml:"max_queued_requests" json:"max_queued_requests" doc:"maximum waiting requests per DP rank" null:"no limit"`
	PrefillMaxRequests *int   `yaml:"prefill_max_requests" json:"prefill_max_requests" doc:"maximum requests per prefill batch" null:"no limit"`
	MinFreeSlotsDelay  *int   `yaml:"min_free_slots_delay" json:"min_free_slots_delay" doc:"delay prefills until this many slots are free" null:"no delay"`
	AutoTruncate       bool   `yaml:"allow_auto_truncate" json:"allow_auto_truncate" doc:"truncate long prompts instead of rejecting them"`
	ReservedDecode     int    `yaml:"num_reserved_decode_tokens" json:"num_reserved_decode_tokens" doc:"tokens that a decode pool keeps free per request"`

	SLRUProtectedThreshold *int `yaml:"slru_protected_threshold,omitempty" json:"slru_protected_threshold,omitempty" doc:"slru: requests that must have used a prefix to protect it" empty:"2"`
	TLRUThreshold          int  `yaml:"tlru_threshold,omitempty" json:"tlru_threshold,omitempty" doc:"tlru: uncached tokens that a conversation's next prompt may have; it must be above the estimate"`
	TLRUNextPromptEstimate int  `yaml:"tlru_next_prompt_estimate,omitempty" json:"tlru_next_prompt_estimate,omitempty" doc:"tlru: tokens that the next prompt is expected to add"`

	MaxTotalTokens *int `yaml:"max_total_tokens,omitempty" json:"max_total_tokens,omitempty" doc:"maximum tokens in a DP rank's KV cache, for deriving num_gpu_blocks" empty:"what fits"`

	Priorities          bool `yaml:"enable_priority_scheduling" json:"enable_priority_scheduling" doc:"serve requests by their priority"`
	LowValuesFirst      bool `yaml:"schedule_low_priority_values_first" json:"schedule_low_priority_values_first" doc:"smaller priorities are more urgent, as in vLLM. SGLang's own default is false"`
	DisablePreemption   bool `yaml:"disable_priority_preemption" json:"disable_priority_preemption" doc:"never preempt for priority"`
	PreemptionThreshold int  `yaml:"priority_scheduling_preemption_threshold" json:"priority_scheduling_preemption_threshold" doc:"preempt only above this priority difference"`

	IgnoreEOS    bool `yaml:"ignore_eos" json:"ignore_eos" doc:"clients send ignore_eos, so admission reserves whole outputs"`
	MaxNewTokens *int `yaml:"max_new_tokens" json:"max_new_tokens" doc:"limit that clients send; shorter outputs end with a stop token" null:"the output length"`

	SyncAfterPrefill bool    `yaml:"disable_overlap_after_prefill" json:"disable_overlap_after_prefill" doc:"sglang-1.0: wait for a prefill's result before scheduling"`
	AgingFactor      float64 `yaml:"shortest_prefill_aging_factor" json:"shortest_prefill_aging_factor" doc:"sglang-1.0, shortest-prefill-first: tokens discounted from a waiting prompt per prompt token computed"`
	MaxRunningCap    *int    `yaml:"max_running_requests_cap" json:"max_running_requests_cap" doc:"sglang-1.0: lower cap on running requests, divided by dp_size" null:"max_num_seqs"`

	WindowRatio   float64 `yaml:"swa_full_tokens_ratio" json:"swa_full_tokens_ratio" doc:"tokens in the pool of sliding-window layers, per token in that of full attention"`
	NoWindowPool  bool    `yaml:"disable_hybrid_swa_memory" json:"disable_hybrid_swa_memory" doc:"cache sliding-window layers like full attention"`
	StateRatio    float64 `yaml:"mamba_full_memory_ratio" json:"mamba_full_memory_ratio" doc:"memory for Mamba states, per byte of KV cache"`
	MaxStates     *int    `yaml:"max_mamba_cache_size" json:"max_mamba_cache_size" doc:"Mamba states over all DP ranks" null:"by that ratio"`
	TrackInterval int     `yaml:"mamba_track_interval" json:"mamba_track_interval" doc:"tokens between the Mamba states that a decoding request saves"`
}

// defaultSGLang returns the defaults of SGLang 1.0 ServerArgs on a GPU of 60 to 160 GiB.
func defaultSGLang() SGLang {
	return SGLang{
		SchedulePolicy:      "fcfs",
		ChunkedPrefillSize:  8192,
		MaxPrefillTokens:    16384,
		Conservativeness:    1,
		ClipMaxNewTokens:    4096,
		EvictionPolicy:      "lru",
		RefreshWaiting:      true,
		RetractionPolicy:    "length",
		ReservedDecode:      512,
		LowValuesFirst:      true,
		PreemptionThreshold: 10,
		WindowRatio:         0.8,
		StateRatio:          0.9,
		TrackInterval:       256,
	}
}
