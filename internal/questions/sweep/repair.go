package sweep

import (
	"sort"

	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// ContextStep is the unit in which a [Repair] lowers the context.
const ContextStep = deploy.ContextStep

// Repair describes the servers of a pool that do not start, and what may be lowered so that they do.
type Repair struct {
	// Start returns the pool with limits on the sequences of a pass and on the context, or nil if its
	// servers would not start. An argument of 0 leaves that limit unchanged.
	Start func(sequences, context int) *run.Pool

	// FixedSequences forbids lowering the limit on sequences.
	FixedSequences bool
	Context        int // the current context length in tokens; 0 if it must not be lowered
	LongestCall    int // tokens of the longest call, which the context must still hold
	// Longest asks for the longest context that fits even if the server has a little less memory than estimated,
	// and not for the shortest that holds every call.
	Longest bool
}

// Limits lowers the sequences to a power of two, and then the context, as far as is needed for the servers to start. It
// returns 0 for a limit that stays unchanged. ok is false if no limits let the servers start.
func (r Repair) Limits() (sequences, context int, ok bool) {
	minSequences, minContext := 1, (r.LongestCall+ContextStep-1)/ContextStep*ContextStep
	if r.FixedSequences {
		minSequences = 0
	}
	if minContext >= r.Context {
		minContext = 0
	}
	if minSequences+minContext == 0 || r.Start(minSequences, minContext) == nil {
		return 0, 0, false
	}

	// Find the most sequences with which the servers start at the shortest context.
	pool := r.Start(0, minContext)
	for next := 1024; pool == nil; next /= 2 {
		sequences = next
		pool = r.Start(sequences, minContext)
	}

	// Keep the context if fewer sequences are enough.
	if r.Start(sequences, 0) != nil {
		return sequences, 0, true
	}
	if !r.Longest {
		return sequences, minContext, true
	}

	// Try the estimate of the longest context, and bisect below it if the servers do not start.
	maxContext := max(minContext, pool.LoweredContext(r.Context))
	if r.Start(sequences, maxContext) != nil {
		return sequences, maxContext, true
	}
	steps := sort.Search((maxContext-minContext)/ContextStep, func(i int) bool {
		return r.Start(sequences, minContext+(i+1)*ContextStep) == nil
	})
	return sequences, minContext + steps*ContextStep, true
}
