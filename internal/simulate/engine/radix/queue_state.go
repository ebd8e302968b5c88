package radix

import "github.com/reprise-sim/reprise/internal/simulate/kvcache"

// Constants of SGLang 1.0 SchedulePlanner.
const (
	maxSortedQueue   = 128 // longest queue for which lpm and hrrn match prefixes
	inBatchThreshold = 32  // shared uncached tokens that make a request wait for another's prefill
)

// queueState is the scheduling policies' state for a waiting request.
type queueState struct {
	enqueueSeq      int              // its number in the order of entry
	enqueueClock    int              // queueSorter.tokenClock at that time
	hitLen          int              // cached tokens at the latest lookup
	matchedLen      int              // sequence length at the last admission attempt
	deprioritized   bool             // it goes last, because another waiting request will compute its first tokens
	inWindow        bool             // see queueSorter.lpmWindow
	nextWindowPlace int32            // from 1; 0 if it is not in the next window; see queueSorter.rankNextWindow
	lastHeadSort    int              // the latest sort that ranked it in the head of a long queue; see queueSorter.rankHead
	numHeadSorts    int              // such sorts in a row
	bookmark        kvcache.Bookmark // where the latest refresh ended in the radix tree
}

// uncachedLen returns how many tokens the prefill has to compute.
func (req *request) uncachedLen() int { return max(1, req.seqLen()-req.hitLen) }

// inBatchPrefixes holds hashes of the leading tokens of waiting requests with little or no cache hit.
type inBatchPrefixes map[uint64]bool

// checkAndAdd records the first n tokens of req, and returns true if an earlier waiting request began with the same
// tokens. It ignores a request with a long cache hit or with fewer than n tokens.
func (p inBatchPrefixes) checkAndAdd(req *request, n int) bool {
	if req.hitLen > inBatchThreshold || req.seqLen() < n {
		return false
	}
	head := req.claim.Content.Hash(0, n)
	seen := p[head]
	p[head] = true
	return seen
}

// deprioritizedLast orders the requests that wait for another's prefill behind all others.
func deprioritizedLast(a, b *request) int { return falseFirst(a.deprioritized, b.deprioritized) }

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
