package study

// GPUFacts are the numbers of a GPU in the JSON of reprise catalog.
type GPUFacts struct {
	Generation string  `json:"generation"`
	Memory     float64 `json:"memory_bytes"`
	Bandwidth  float64 `json:"bandwidth_bytes_per_s"`
	Link       float64 `json:"link_bytes_per_s"`
	BF16       float64 `json:"bf16_flops"`
	FP8        float64 `json:"fp8_flops"` // 0 without that format
	FP4        float64 `json:"fp4_flops"`
	NodeGPUs   int     `json:"node_gpus"`
}

// ModelFacts are the numbers of a language model in the JSON of reprise catalog.
type ModelFacts struct {
	Parameters int64   `json:"parameters"`
	Active     int64   `json:"active_parameters"`
	Layers     int     `json:"layers"`
	MoE        bool    `json:"moe"`
	Experts    int     `json:"experts"` // routed experts per layer
	Images     bool    `json:"images"`
	Context    int     `json:"context_tokens"`     // 0 if unknown
	KVBytes    float64 `json:"kv_bytes_per_token"` // in bf16
	Weights    string  `json:"weights"`            // the checkpoint's formats
}
