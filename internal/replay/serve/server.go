package serve

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Options configures a [Server].
type Options struct {
	Model     string    // served name
	Tokenizer Tokenizer // nil means [Bytes]
	// Vocabulary is the number of token ids; 0 uses the tokenizer's.
	Vocabulary int
	// ContextTokens is the maximum length of prompt plus output.
	ContextTokens int
	// OutputTokens is the output length at which the simulated model stops by itself.
	OutputTokens int
	Seed         uint64 // for synthetic output
	Version      string // name and version of this program
	RoutesAsText bool   // the simulated MoE model chooses experts as for text, which /version then says
	BlockSize    int    // tokens per KV block
	Blocks       int    // KV blocks per instance
	CacheTokens  int    // KV cache tokens per instance; 0 means Blocks × BlockSize
	Caching      bool   // prefix caching is on
	Tiered       bool   // instances have caches outside of their GPUs
	Speculates   bool   // instances use speculative decoding
	// Simulates names the simulated engine and its rules for /version, such as "vllm/vllm-0.36". It may be empty.
	Simulates string
	// ModelAlias is a second name for Model, which requests may use but /v1/models does not list.
	ModelAlias string
	// Checkpoint is the Hugging Face id or the path of the served model. If it is empty, Model is used.
	Checkpoint string
	// MemoryShare is vLLM's gpu_memory_utilization. If it is 0, /metrics omits it.
	MemoryShare float64
	// LargestPriorityFirst says that the simulated engine serves larger priority values first, as SGLang does. vLLM
	// serves smaller values first.
	LargestPriorityFirst bool
	// Adapters are the LoRA adapters, which a request selects by their name as its model.
	Adapters []Adapter
	// SGLangAdapterNames also lets a request select one as "MODEL:ADAPTER", or with the field lora_path.
	SGLangAdapterNames bool
	// ImageTokens returns the number of tokens for an image of a size in pixels. If it is nil, images are rejected.
	ImageTokens func(width, height int) int
	// WorkerRoutes says what routers get from the engine of the user's server command.
	WorkerRoutes servercmd.WorkerRoutes
	// Events, if set, receives the content of calls for publishing KV events.
	Events *KVEvents
	// Now supplies response timestamps; nil means time.Now.
	Now func() time.Time
}

// Server is an [http.Handler] that serves vLLM's API from a [Backend].
type Server struct {
	backend      *Backend
	options      Options
	outputVocab  []uint32                  // the token ids of synthetic output
	distribution func() *tokenDistribution // the probabilities of outputVocab, computed on first use
	// needsSystemFirst reports whether the chat template requires system messages to come first.
	needsSystemFirst func() bool
	adaptersByName   map[string]loadedAdapter
	mux              *http.ServeMux
	lastRequestID    atomic.Int64
}

// NewServer returns a server and registers it as the listener of backend. Call it once per backend,
// before [Backend.Run].
func NewServer(backend *Backend, options Options) *Server {
	if options.Events != nil {
		options.Events.blocks.setHashers(backend.stepper.Instances())
	}

	if options.Tokenizer == nil {
		options.Tokenizer = Bytes{}
	}
	if options.Vocabulary == 0 {
		options.Vocabulary = options.Tokenizer.Vocabulary()
	}
	if options.Now == nil {
		options.Now = time.Now
	}

	s := &Server{
		backend:        backend,
		options:        options,
		outputVocab:    options.Tokenizer.Words(),
		adaptersByName: adaptersByName(options.Adapters),
		mux:            http.NewServeMux(),
	}
	s.distribution = sync.OnceValue(func() *tokenDistribution { return newDistribution(s.outputVocab) })
	s.needsSystemFirst = probeSystemFirst(options.Tokenizer)
	exporter := newMetricsExporter(backend, &options)
	backend.listener = exporter

	s.mux.HandleFunc("POST /v1/completions", s.generationHandler(openAIFormat{}, s.parseCompletions))
	s.mux.HandleFunc("POST /v1/chat/completions", s.generationHandler(openAIFormat{}, s.parseChat))
	s.mux.HandleFunc("POST /inference/v1/generate", s.generationHandler(openAIFormat{}, s.parseGenerate))
	s.mux.HandleFunc("POST /v1/responses", s.generationHandler(responsesErrors{}, s.parseResponses))
	s.mux.HandleFunc("POST /v1/messages", s.generationHandler(anthropicErrors{}, s.parseMessages))
	s.mux.HandleFunc("POST /v1/messages/count_tokens", jsonHandler(anthropicErrors{}, s.countTokens))
	s.mux.HandleFunc("POST /tokenize", jsonHandler(openAIFormat{}, s.tokenize))
	s.mux.HandleFunc("POST /detokenize", jsonHandler(openAIFormat{}, s.detokenize))
	s.mux.HandleFunc("GET /v1/models", s.handleModels)
	s.mux.HandleFunc("GET /version", s.handleVersion)
	s.mux.HandleFunc("GET /health", s.handleHealth)
	s.mux.HandleFunc("GET /openapi.json", s.handleOpenAPI)
	s.mux.Handle("GET /metrics", exporter.handler())
	s.addRenderRoutes()
	s.addWorkerPages()
	return s
}

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, pattern := s.mux.Handler(r); pattern == "" {
		w = &muxErrorWriter{w}
	}
	s.mux.ServeHTTP(w, r)
}

// muxErrorWriter rewrites the mux's 404 and 405 responses to vLLM's JSON format.
type muxErrorWriter struct{ http.ResponseWriter }

// WriteHeader implements [http.ResponseWriter].
func (w *muxErrorWriter) WriteHeader(code int) {
	w.Header().Set("Content-Type", "application/json")
	w.ResponseWriter.WriteHeader(code)
	fmt.Fprintf(w.ResponseWriter, `{"detail":%q}`, http.StatusText(code))
}

// Write discards the mux's plain-text body.
func (w *muxErrorWriter) Write(p []byte) (int, error) { return len(p), nil }

// nextID generates an id for a request that has none.
func (s *Server) nextID() string { return strconv.FormatInt(s.lastRequestID.Add(1), 10) }
