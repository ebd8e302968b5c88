package radix

import "github.com/reprise-sim/reprise/kvcache"

// Constants of SGLang 1.0 SchedulePlanner.
const (
	longQueue  = 128 // longest queue for which lpm and hrrn match prefixes
	sharedHead = 32  // shared uncached tokens that make a request wait for another's prefill
)

// queued is the scheduling policies' state for a waiting request.
type queued struct {
	entry      int              // enqueue sequence number
	entryClock int              // sglang.clock at that time
	hit        int              // cached tokens at the latest lookup
	lookedUp   int              // sequence length at the last admission attempt
	follows    bool             // another waiting request will compute its first tokens
	inWindow   bool             // see sglang.window
	bookmark   kvcache.Bookmark // of the latest refresh
}

// work returns how many tokens the prefill has to compute.
func (q *request) work() int { return max(1, q.known()-q.hit) }

// heads holds hashes of the leading tokens of waiting requests with little or no cache hit.
type heads map[uint64]bool

// repeats records the first n tokens of q and reports whether they were seen before.
func (h heads) repeats(q *request, n int) bool {
	if q.hit > sharedHead || q.known() < n {
		return false
	}
	head := q.claim.Content.Hash(0, n)
	seen := h[head]
	h[head] = true
	return seen
}

func leadersFirst(a, b *request) int { return falseFirst(a.follows, b.follows) }

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
