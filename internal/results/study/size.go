package study

// ModelSize is the memory that a model needs on any hardware. Sizes are bytes.
type ModelSize struct {
	Model   string  `json:"model"`
	Weights float64 `json:"weights"`
	// Quantized holds the weights in fp8 and int4, where those formats are smaller than the checkpoint's.
	Quantized map[string]float64 `json:"quantized_weights,omitempty"`
	Context   int                `json:"context"`
	Cache     float64            `json:"kv_cache"` // the KV cache of one request with Context tokens

	GGUF string `json:"gguf,omitempty"` // the quantization of a GGUF checkpoint, such as Q4_K_M
	// CacheType is the data type assumed for Cache, such as q8_0, if the command of llama.cpp or Ollama names one.
	CacheType string `json:"kv_cache_type,omitempty"`
	// Speeds holds the output tokens per second of a single request to the GGUF checkpoint, by the name of the GPU.
	Speeds map[string]float64 `json:"tokens_per_s,omitempty"`

	Text string `json:"text"` // a description of the other fields for the user
}

// Smallest holds the smallest instances of a model on one GPU type.
type Smallest struct {
	GPU    string  `json:"gpu"`
	Memory float64 `json:"memory"` // bytes of one GPU

	Server
	// Given reports that the layout is the user's, and was not searched for.
	Given bool `json:"given_layout,omitempty"`
	// WeightsNote is as in [Fleet].
	WeightsNote string `json:"weights_note,omitempty"`
	// Quantized holds the smallest instance for each format of [ModelSize].Quantized.
	Quantized map[string]Instance `json:"quantized,omitempty"`

	// Refused is the layout of the user's command or deployment, with the reason why it does not start as it stands.
	Refused *Instance `json:"refused_layout,omitempty"`
	// AllGPUs uses all the GPUs that the user has, if Server takes fewer.
	AllGPUs *Server `json:"all_gpus,omitempty"`
	// If the user's GPUs hold the weights but not the context, Shorter has the longest context that they do hold.
	// FP8Cache then holds the asked context with a KV cache in FP8, or has a Reason. It is nil if the cache is in FP8.
	Shorter  *Server `json:"shorter_context,omitempty"`
	FP8Cache *Server `json:"fp8_kv_cache,omitempty"`

	// FlagRemedy says which flags make the server start on the user's GPUs. The JSON has it as a finding.
	FlagRemedy string `json:"-"`
}

// Server is an instance with its context limit and its speed.
type Server struct {
	Instance
	LongestContext int     `json:"longest_context,omitempty"`
	TokensPerS     float64 `json:"tokens_per_s,omitempty"` // of output, for a single user
	Tight          bool    `json:"tight_memory,omitempty"` // the memory estimate's error matters to the KV cache's size
}

// Instance is a layout with which a server starts. If there is none, only Reason is set.
type Instance struct {
	GPUs     int            `json:"gpus,omitempty"`
	Layout   string         `json:"layout,omitempty"`
	Settings map[string]int `json:"settings,omitempty"` // the keys of the layout, and engine.max_num_seqs if it had to be lowered
	Reason   string         `json:"reason,omitempty"`
}
