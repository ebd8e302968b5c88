package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// A request that hits in a lower cache tier, such as host memory, leaves the queue. Until its load completes,
// it holds blocks but no running slot (vLLM's WAITING_FOR_REMOTE_KVS).

// loads tracks the requests in the loading and loaded states. For each of them, manager.owedToLoads includes the blocks
// that it needs (blocksOf) beyond those that it holds (request.reserved).
type loads struct {
	*rules
	*requestTable
	kv      *manager
	waiting *waitlist

	lower engine.Lower // nil: no tiers below the pool
	n     int          // requests in either state
	ready []int32      // finished loads, in order of completion
}

// Attach implements [engine.Tiered].
func (l *loads) Attach(lower engine.Lower) {
	l.lower = lower
	l.kv.watch(lower != nil)
}

// begin starts the load of the head of the queue, whose blocks are reserved.
func (l *loads) begin() {
	q := l.requests[l.waiting.pop()] // unlike take, pop leaves the prompt in waiting.promptTokens
	q.state = loading
	l.n++
	l.kv.owedToLoads += l.blocksOf(q) - q.reserved
	l.lower.Begin(q.row)
}

// blocksOf returns how many blocks a loading request holds or is owed: enough for its known tokens and first output.
func (l *loads) blocksOf(q *request) int32 {
	if l.reservesOutput { // guaranteed_no_evict: for its whole output
		return l.kv.peakBlocks(q.prompt + q.maxOutputs)
	}
	return l.kv.peakBlocks(int32(l.peakTokens(q.numTokens(), min(1, q.maxOutputs))))
}

// slot returns where a loading request is in the roster.
func (l *loads) slot(row int32) int {
	return slices.IndexFunc(l.requests, func(q *request) bool { return q.state == loading && q.row == row })
}

// Share makes a loading request swap its own copies of its first blocks for any that have been cached meanwhile, as by
// another request's load of the same prefix. vLLM lets such a request wait for the other load, and then hit
// (OffloadingConnectorScheduler).
func (l *loads) Share(row, blocks int32) { l.kv.share(l.requests[l.slot(row)], blocks) }

// Loaded implements [engine.Tiered] (vLLM _update_waiting_for_remote_kv).
func (l *loads) Loaded(row int32, blocks int32) {
	s := l.slot(row)
	q := l.requests[s]
	q.state = loaded
	q.computed = l.kv.usable(blocks)
	had := q.reserved
	l.kv.loaded(q)
	l.kv.owedToLoads += had - q.reserved // a load that ended early may return blocks, which it is owed again
	l.ready = append(l.ready, int32(s))
	l.waiting.blocked = false
}

// remove takes a request out of either state.
func (l *loads) remove(s int32) {
	q := l.requests[s]
	if i := slices.Index(l.ready, s); i >= 0 {
		l.ready = slices.Delete(l.ready, i, i+1)
	}
	l.n--
	l.kv.owedToLoads -= l.blocksOf(q) - q.reserved
	l.waiting.promptTokens -= int64(q.prompt)
}

// cancel undoes begin.
func (l *loads) cancel(s int32) {
	q := l.requests[s]
	if q.state == loading {
		l.lower.Forget(q.row)
	}
	l.remove(s)
	l.kv.unreserve(q)
}

// Look implements [engine.Tiered].
func (l *loads) Look(fx *engine.Effects) { l.kv.report(fx) }
