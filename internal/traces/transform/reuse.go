package transform

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// Reuse measures the reusable share of a workload: the blocks of its prompts that an earlier prompt
// had, which is the hit rate of a cache without a limit.
type Reuse struct {
	cut          tasks.Blocks
	trie         tasks.Trie[struct{}]
	blocks, hits int
}

// NewReuse starts a measurement of the tasks of a trace with this header.
func NewReuse(h trace.Header) *Reuse {
	const tokenBlock = 16 // for a trace without blocks of its own
	return &Reuse{cut: tasks.Blocks{Size: cmp.Or(h.BlockSize, tokenBlock)}}
}

// Add counts the prompts of a task.
func (r *Reuse) Add(t *trace.Task) {
	for _, words := range r.cut.Of(t) {
		r.blocks += len(words)
		r.hits += r.trie.Add(words, struct{}{}, func(int, *struct{}) {})
	}
}

// Share returns the share so far, and false if no prompt had content.
func (r *Reuse) Share() (float64, bool) { return float64(r.hits) / float64(r.blocks), r.blocks > 0 }
