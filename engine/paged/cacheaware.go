package paged

import (
	"cmp"
	"slices"
)

// candidate is a waiting request and its number of cached tokens.
type candidate struct{ slot, hit int32 }

// sortWindow orders the first waiting requests by cached prefix, longest first.
// Preempted ones keep their places (vLLM 0.35 _reorder_waiting_by_cached_prefix).
func (r *Rank) sortWindow() {
	usage := 1 - float64(r.kv.available())/float64(r.kv.size())
	if r.waiting.len() < 2 || usage < r.windowUsage {
		return
	}
	queue := r.waiting.(*fcfsQueue) // the priority policy has no window
	n := min(r.window, queue.len())
	sorted := r.candidates[:0]
	for i := range n {
		if s := *queue.at(i); !r.requests[s].again {
			hit, _ := r.kv.lookUp(r.requests[s])
			sorted = append(sorted, candidate{s, hit.tokens})
		}
	}
	slices.SortStableFunc(sorted, func(a, b candidate) int { return cmp.Compare(b.hit, a.hit) })
	r.candidates = sorted
	for i := range n {
		if s := queue.at(i); !r.requests[*s].again {
			*s, sorted = sorted[0].slot, sorted[1:]
		}
	}
}
