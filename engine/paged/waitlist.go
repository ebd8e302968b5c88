package paged

import (
	"cmp"
	"slices"
)

// waitlist holds the requests that wait for admission.
type waitlist struct {
	queue
	all          *requestTable
	promptTokens int64 // prompt tokens of waiting and loading requests
	// blocked: the head of the queue was refused for a reason that lasts until a running request ends or
	// loses its blocks. While it is set, a stretch ignores the queue. False is always safe and only costs
	// time. A wrong true lets a stretch run past an admission, so a refusal that holds for just one pass
	// must leave it false.
	blocked    bool
	candidates []candidate // scratch space for sortByCachedPrefix
}

// add queues a new request.
func (w *waitlist) add(s int32) {
	w.push(s)
	w.promptTokens += int64(w.all.requests[s].prompt)
}

// requeue queues a preempted request.
func (w *waitlist) requeue(s int32) {
	w.restore(s)
	w.promptTokens += int64(w.all.requests[s].prompt)
}

// take removes the head.
func (w *waitlist) take() { w.promptTokens -= int64(w.all.requests[w.pop()].prompt) }

// withdraw removes a request wherever it is.
func (w *waitlist) withdraw(s int32) {
	w.remove(s)
	w.promptTokens -= int64(w.all.requests[s].prompt)
}

// candidate is a waiting request and its number of cached tokens.
type candidate struct{ slot, hit int32 }

// sortByCachedPrefix orders the first kv.sortWindow waiting requests by cached prefix, longest first, once KV usage
// reaches kv.sortUsage. Preempted requests keep their places (vLLM 0.35 _reorder_waiting_by_cached_prefix).
func (w *waitlist) sortByCachedPrefix(kv *manager) {
	usage := 1 - float64(kv.available())/float64(kv.size())
	if w.len() < 2 || usage < kv.sortUsage {
		return
	}
	queue := w.queue.(*fcfsQueue) // the priority policy has no window
	n := min(kv.sortWindow, queue.len())
	sorted := w.candidates[:0]
	for i := range n {
		if s := *queue.at(i); !w.all.requests[s].admittedBefore {
			hit, _ := kv.lookUp(w.all.requests[s])
			sorted = append(sorted, candidate{s, hit.tokens})
		}
	}
	slices.SortStableFunc(sorted, func(a, b candidate) int { return cmp.Compare(b.hit, a.hit) })
	w.candidates = sorted
	for i := range n {
		if s := queue.at(i); !w.all.requests[*s].admittedBefore {
			*s = sorted[0].slot
			sorted = sorted[1:]
		}
	}
}
