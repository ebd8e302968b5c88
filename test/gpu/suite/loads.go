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
	// WarmUp is not measured. It has the kinds of passes that the other loads have, because vLLM compiles some kernels
	// only when a pass first needs them.
	WarmUp []ClosedLoop

	// The rates of the open loops follow from the throughput of the closed loop with the most clients.
	Closed []ClosedLoop
	Open   []OpenLoop
}

// Lengths are the mean lengths of a load's requests.
type Lengths struct {
	Prompt, Output int
	Spread         float64 // their coefficient of variation
}

// ClosedLoop has clients that each send a request when their last one has ended.
type ClosedLoop struct {
	Lengths
	Clients, Requests int
}

// OpenLoop has Poisson arrivals for about Seconds, at a Fraction of the server's capacity for its lengths.
type OpenLoop struct {
	Lengths
	Fraction, Seconds float64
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
		WarmUp: []ClosedLoop{
			{Lengths: varied(60, 4), Clients: 1, Requests: 8},
			{Lengths: varied(200, 12), Clients: 6, Requests: 18},
			{Lengths: varied(300, 30), Clients: 160, Requests: 160},
			{Lengths: varied(5000, 8), Clients: 2, Requests: 4},
		},
		Closed: []ClosedLoop{
			{Lengths: equal(32, 30), Clients: 1, Requests: 7},
			{Lengths: equal(256, 30), Clients: 1, Requests: 7},
			{Lengths: equal(1000, 30), Clients: 1, Requests: 5},
			{Lengths: equal(4000, 30), Clients: 1, Requests: 5},
			{Lengths: equal(16000, 30), Clients: 1, Requests: 3},
			{Lengths: equal(1000, 100), Clients: 1, Requests: 3},
			{Lengths: equal(1000, 100), Clients: 8, Requests: 24},
			{Lengths: equal(1000, 100), Clients: 32, Requests: 96},
			{Lengths: equal(1000, 100), Clients: 128, Requests: 384},
			{Lengths: varied(300, 200), Clients: 8, Requests: 24},
			{Lengths: varied(1500, 200), Clients: 48, Requests: 120},
			{Lengths: varied(8000, 200), Clients: 6, Requests: 16},
		},
		Open: []OpenLoop{
			{Lengths: varied(200, 200), Fraction: 0.4, Seconds: 4},
			{Lengths: varied(1000, 100), Fraction: 0.3, Seconds: 5},
			{Lengths: equal(1000, 100), Fraction: 0.6, Seconds: 5},
			{Lengths: varied(3000, 300), Fraction: 0.5, Seconds: 6},
		},
	},
}

// equal lengths keep the clients of a closed loop in lockstep, as many benchmarks do.
func equal(prompt, output int) Lengths { return Lengths{Prompt: prompt, Output: output} }

// varied lengths mix prompts with decodes, as real traffic does.
func varied(prompt, output int) Lengths { return Lengths{Prompt: prompt, Output: output, Spread: 0.5} }
