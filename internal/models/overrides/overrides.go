// Package overrides holds the defaults that vLLM and SGLang change for single architectures, in one table.
//
// [For] looks a server up. Its callers apply the result to the settings that the user has left open. The combinations
// that an engine refuses are listed in package deploy.
package overrides

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hardware"
)

// Server holds what the engines' hooks look at. A row that needs an unknown field does not apply.
type Server struct {
	Backend string
	// Version is the engine's, such as 0.5.12. Without it or older Rules, the engine is the newest.
	Version, Rules string
	Model          *arch.Model   // may be nil
	GPU            *hardware.GPU // may be nil
	// AttentionBackend is the one that the server's command names, or "".
	AttentionBackend string
	HasDrafts        bool
	HasHostCache     bool
}

// Defaults holds what an engine changes for a server. A zero field changes nothing.
type Defaults struct {
	// The scheduler.
	MaxRunning            int  // requests, over all data-parallel ranks
	DraftsLimitRunning    bool // speculative decoding is the cause of MaxRunning
	RaisesDraftLimit      bool // MaxRunning is only the floor of a limit that depends on the number of drafts
	MinTokenBudget        int  // the largest image or video, if it cannot be split over passes
	PrefillDecodeInterval int
	NoOverlapWithCaching  bool // the prefix cache turns overlap scheduling off
	DraftSteps            int  // of EAGLE and MTP
	DraftTopK             int  // the branches of each step, if they make a tree

	// The KV cache.
	BlockSize          int // under vLLM, the smallest that the kernels take
	FP8Cache           bool
	IgnoresStateFormat bool // the flag for the format of recurrent states has no effect
	NoPrefixCache      bool
	EvictionPolicy     string
	WindowRatio        float64
	// Both cache sliding windows like full attention. DisableHybridSWA sets the key for that, so that a stored run keeps
	// its cache. NoWindowPool acts without the key, which the stored runs of its models lack: give it no further rows.
	DisableHybridSWA, NoWindowPool bool
	// UnsplitHostCache gives each of SGLang's pools the whole of --hicache-size.
	UnsplitHostCache bool

	// The memory and the layout.
	MemoryFraction    float64
	NoImageReserve    bool
	FeaturesStayOnGPU bool // preprocessed images reach the scheduler in GPU memory, on a single node
	NgramsOnHost      bool
	ExpertParallel    bool // over all GPUs of a pipeline stage

	// The kernels.
	NoPromptGraphs bool
	GraphTokens    int // vLLM's largest CUDA graph, whatever its max_num_seqs
	// FP8ExpertGroup must divide the width of a shard of an expert in fp8-block. With 0, no width is known to fail.
	FP8ExpertGroup int
}

// For returns the defaults of a server.
func For(s Server) (defaults Defaults) {
	s.Model = cmp.Or(s.Model, unknownModel)
	s.GPU = cmp.Or(s.GPU, unknownGPU)

	for _, row := range rowsByBackend[s.Backend] {
		if row.appliesTo(&s) {
			row.apply(&defaults)
		}
	}
	return defaults
}

// HasFixedDraftLimit reports whether a version of SGLang is known to run the same number of requests with drafts on
// every GPU.
func HasFixedDraftLimit(version string) bool { return upTo(1, 0, 1)(&Server{Version: version}) }

var (
	unknownModel = &arch.Model{}
	unknownGPU   = &hardware.GPU{}
)
