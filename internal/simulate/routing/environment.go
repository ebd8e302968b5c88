package routing

import "github.com/reprise-sim/reprise/internal/workload/arrival"

// Environment holds the values that a placement can use without a view.
type Environment struct {
	Draws       *arrival.Rand // see [Draws]; nil if the pool was given none
	BlockSize   int           // tokens in a KV block
	BatchTokens int           // token budget of a pass; 0: unknown
	// PrefillMs returns the time to prefill the given number of tokens. The parameter before is the length of the
	// cached prefix. PrefillMs is nil, or returns false, if the latency model has no estimate.
	PrefillMs func(tokens, before int64) (float64, bool)
}

// Draws returns the placements' random stream for a seed.
func Draws(seed uint64) *arrival.Rand { return arrival.NewRand(seed, "local_router") }

// Prepared is a placement that needs its environment. Prepare is called once, before the first
// topology change.
type Prepared interface{ Prepare(Environment) }

// Subscriber is a placement that may subscribe to KV events. If KVEvents returns true, the placement's view is
// [Overlapping], and an event takes effect lagMs after the end of the pass that caused it.
type Subscriber interface {
	KVEvents() (lagMs float64, ok bool)
}

// Overlapping is a view that is fed by KV events. A placement that reads it needs [Overlap], or is a [Subscriber].
type Overlapping interface {
	// Overlap returns the number of leading full blocks of the prompt that each target holds on its
	// device. Unlike [View.Prefix], it includes the block of the last token.
	Overlap() []int32
}

// Offloading is an [Overlapping] view that also knows the targets' host memory.
type Offloading interface {
	// OverlapWithHost returns the result of the preceding call of Overlap, plus the blocks that follow
	// in each target's host memory. It is empty without host memory.
	OverlapWithHost() []int32
}
