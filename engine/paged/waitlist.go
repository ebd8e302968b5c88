package paged

import (
	"cmp"
	"slices"
)

type waitlist struct {
	requestQueue
	table        *requestTable
	promptTokens int64 // prompt tokens of waiting and loading requests
	// headBlocked: the head of the queue was not admitted, for a reason that lasts until a running request ends or
	// loses its blocks. While it is set, a stretch ignores the queue. False is always safe and only costs time. A wrong
	// true lets a stretch run past an admission, so a reason that holds for just one pass must leave it false.
	headBlocked bool
	candidates  []sortCandidate // scratch space for sortByCachedPrefix
}

func (w *waitlist) add(slot int32) {
	w.push(slot)
	w.promptTokens += int64(w.table.requests[slot].promptLen)
}

// requeue queues a preempted request.
func (w *waitlist) requeue(slot int32) {
	w.restore(slot)
	w.promptTokens += int64(w.table.requests[slot].promptLen)
}

func (w *waitlist) removeHead() {
	w.promptTokens -= int64(w.table.requests[w.pop()].promptLen)
}

func (w *waitlist) withdraw(slot int32) {
	w.remove(slot)
	w.promptTokens -= int64(w.table.requests[slot].promptLen)
}

type sortCandidate struct{ slot, hitTokens int32 }

// sortByCachedPrefix orders the first kv.sortWindow waiting requests by cached prefix, longest first, once KV usage
// reaches kv.minSortUsage. Preempted requests keep their places (vLLM 0.35 _reorder_waiting_by_cached_prefix).
func (w *waitlist) sortByCachedPrefix(kv *kvManager) {
	usage := 1 - float64(kv.availableBlocks())/float64(kv.totalBlocks())
	if w.len() < 2 || usage < kv.minSortUsage {
		return
	}

	queue := w.requestQueue.(*fcfsQueue) // the priority policy has no window
	n := min(kv.sortWindow, queue.len())
	sorted := w.candidates[:0]
	for i := range n {
		if slot := *queue.entryAt(i); !w.table.requests[slot].admittedBefore {
			hit, _ := kv.lookUp(w.table.requests[slot])
			sorted = append(sorted, sortCandidate{slot, hit.tokens})
		}
	}
	slices.SortStableFunc(sorted, func(a, b sortCandidate) int { return cmp.Compare(b.hitTokens, a.hitTokens) })
	w.candidates = sorted

	// Write the sorted requests back into the queue, around the preempted ones.
	for i := range n {
		if slot := queue.entryAt(i); !w.table.requests[*slot].admittedBefore {
			*slot = sorted[0].slot
			sorted = sorted[1:]
		}
	}
}
