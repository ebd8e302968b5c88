//go:build linux

package suite

// Loads holds the sizes of all requests and servers. Lengths are in tokens.
type Loads struct {
	// Context and MaxSeqs are the limits of the two servers that are timed.
	Context, MaxSeqs int

	Exactness  ExactnessLoad
	Batches    BatchLoad
	Agent      AgentLoad
	Prediction PredictionLoad
}

// ExactnessLoad is a burst of calls for which a server has neither the cache nor the token budget.
type ExactnessLoad struct {
	Calls, MaxPrompt, Output int
	Context, TokenBudget     int
}

// BatchLoad has calls that start together, and then decode in the same steps.
type BatchLoad struct {
	Sizes          []int // ascending
	Prompt, Output int

	// The largest batch also touches FewExperts and ManyExperts in each layer, if the model has OfExperts.
	FewExperts, ManyExperts, OfExperts int
}

// AgentLoad is one task whose calls each continue the one before, after a tool.
type AgentLoad struct {
	Turns, FirstPrompt, ToolResult, Output int
	ToolMs                                 float64
}

// PredictionLoad has the loads whose latencies are predicted.
type PredictionLoad struct {
	LonePrompts []int
	LoneOutput  int

	// The closed loops and the open one have requests of Prompt and Output tokens.
	Clients        []int // ascending
	Prompt, Output int
	RateSeconds    float64

	// FitClients is the heaviest load of the fit.
	FitClients int
}

// GPULoads are the loads for a GPU.
var GPULoads = Loads{
	Context: 32768,
	MaxSeqs: 256,
	// A hybrid model's blocks have about 1,000 tokens. Each output is longer, so every call needs a block as it decodes.
	Exactness: ExactnessLoad{Calls: 16, MaxPrompt: 2800, Output: 1200, Context: 4096, TokenBudget: 2048},
	// The numbers of experts are those of section 4.2 of the AgentReplay paper, for random prompts and for real ones.
	Batches: BatchLoad{Sizes: []int{1, 8, 32}, Prompt: 16, Output: 200, FewExperts: 95, ManyExperts: 117, OfExperts: 256},
	Agent:   AgentLoad{Turns: 6, FirstPrompt: 2000, ToolResult: 500, Output: 50, ToolMs: 50},
	Prediction: PredictionLoad{
		LonePrompts: []int{32, 256, 1000, 4000, 16000},
		LoneOutput:  30,
		Clients:     []int{1, 8, 32, 128},
		Prompt:      1000,
		Output:      100,
		RateSeconds: 8,
		FitClients:  32,
	},
}
