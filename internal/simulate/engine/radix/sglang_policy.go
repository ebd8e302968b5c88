package radix

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
)

// schedulePolicy is a value of schedule_policy.
type schedulePolicy struct {
	// sort orders the queue and returns how many of its first requests may be admitted.
	sort                func(s *queueSorter, queue []*request) int
	needsCache          bool
	followsArrival      bool // without priorities, it leaves the queue as it is
	leavesLongQueue     bool // likewise, for a queue of more than maxSortedQueue
	opensWindows        bool // see lpmWindow
	favorsShortPrefills bool // short prompts may take budget from a partially prefilled one
}

var policyByName = map[string]schedulePolicy{
	"fcfs":                   {sort: (*queueSorter).sortFirstCome, followsArrival: true},
	"fifo":                   {sort: (*queueSorter).sortFirstCome, followsArrival: true},
	"lof":                    {sort: (*queueSorter).sortLongestOutput},
	"lpm":                    {sort: (*queueSorter).sortLongestPrefix, needsCache: true, leavesLongQueue: true, opensWindows: true},
	"dfs-weight":             {sort: (*queueSorter).sortDFSWeight, needsCache: true},
	"hrrn":                   {sort: (*queueSorter).sortResponseRatio, needsCache: true, leavesLongQueue: true},
	"shortest-prefill-first": {sort: (*queueSorter).sortShortestPrefill, needsCache: true, favorsShortPrefills: true},
}

// queueSorter orders the waiting queue before each prefill batch (SchedulePlanner.calc_priority). A lookup in the radix
// tree counts as a use, so a policy also decides which prefixes are evicted first.
type queueSorter struct {
	policy   schedulePolicy
	settings *engine.SGLang
	version  *versionRules
	pool     *kvcache.Radix

	tokenClock    int  // prompt tokens computed so far; waiting requests age by it
	numEnqueued   int  // requests that have entered the queue
	isSorted      bool // no request has entered since sortOnce last sorted
	numRefreshes  int  // calls of refreshPrefixes that were not skipped; every recheckInterval-th takes effect
	numLongSorts  int  // sorts of a long queue under lpm without a window; see lpmWindow
	numLPMSorts   int  // all sorts under lpm
	hasOpenWindow bool // lpm ranks only a window at the front of the queue
	hasNextWindow bool // the window after that one is chosen; see rankNextWindow
	inBatch       inBatchPrefixes
}

// recordEnqueue notes that req has been appended to the queue.
func (s *queueSorter) recordEnqueue(req *request) {
	s.numEnqueued++
	s.isSorted = false
	req.queueState = queueState{enqueueSeq: s.numEnqueued, enqueueClock: s.tokenClock, matchedLen: req.matchedLen}
}

// recheckInterval is how many sorts pass between two refreshes of prefixes, and between two checks for an lpm window.
const recheckInterval = 32

func (s *queueSorter) sort(queue []*request) int { return s.policy.sort(s, queue) }

// keepsOrder reports whether a sort of a queue would neither move nor look up any request, apart from the periodic
// checks: refreshPrefixes, and lpmWindow.
func (s *queueSorter) keepsOrder(queueLen int) bool {
	ranksHead := s.policy.opensWindows && s.version.ranksLongQueue
	isTooLong := s.policy.leavesLongQueue && !ranksHead && queueLen > maxSortedQueue && !s.hasOpenWindow
	followsArrival := s.policy.followsArrival || isTooLong
	return s.isSorted || (followsArrival && !s.settings.Priorities)
}

// sortsBeforeRecheck returns how many such sorts pass before one makes a periodic check.
func (s *queueSorter) sortsBeforeRecheck() int {
	untilRecheck := func(count int) int { return (recheckInterval - count%recheckInterval) % recheckInterval }

	sorts := unlimited
	if s.refreshesPrefixes() {
		sorts = untilRecheck(s.numRefreshes)
	}
	if s.policy.opensWindows && s.version.hasLPMWindow {
		sorts = min(sorts, untilRecheck(s.numLongSorts))
	}
	return sorts
}

// skipSorts has the effect of n such sorts, at most sortsBeforeRecheck.
func (s *queueSorter) skipSorts(n int) {
	s.numRefreshes += n
	s.numLongSorts += n
}

// missingPriority returns the priority of a request that was sent without one. Whether low or high values go first, it
// is less urgent than any other, by more than any threshold (Scheduler._set_or_validate_priority).
func missingPriority(sglang *engine.SGLang) int {
	const beyondAll = math.MaxInt / 2
	switch {
	case !sglang.Priorities:
		return 0
	case sglang.LowValuesFirst:
		return beyondAll
	}
	return -beyondAll
}

// priority returns the priority of req such that smaller is more urgent; 0 without priorities.
func (s *queueSorter) priority(req *request) int {
	switch {
	case !s.settings.Priorities:
		return 0
	case s.settings.LowValuesFirst:
		return req.priority
	}
	return -req.priority
}

func (s *queueSorter) byPriority(a, b *request) int {
	return cmp.Or(s.priority(a)-s.priority(b), a.enqueueSeq-b.enqueueSeq)
}

func (s *queueSorter) sortFirstCome(queue []*request) int {
	if s.settings.Priorities {
		s.sortOnce(queue, s.byPriority)
	}
	return s.refreshPrefixes(queue)
}

func (s *queueSorter) sortLongestOutput(queue []*request) int {
	s.sortOnce(queue, func(a, b *request) int {
		return cmp.Or(s.priority(a)-s.priority(b), b.maxNewTokens-a.maxNewTokens)
	})
	return s.refreshPrefixes(queue)
}

// sortOnce sorts the queue unless it is still sorted. It suits an order that only new entries can disturb.
func (s *queueSorter) sortOnce(queue []*request, order func(a, b *request) int) {
	if !s.isSorted {
		slices.SortStableFunc(queue, order)
		s.isSorted = true
	}
}

// refreshPrefixes keeps the cached prefixes of waiting requests from being evicted, where the policy does not look them
// up. It acts only under waiting_prefix_refresh with LRU eviction. Every recheckInterval-th call marks the prefixes of
// the first maxSortedQueue requests as used, from back to front, so that the head's prefix is evicted last. It returns
// len(list), for the policies to pass on.
func (s *queueSorter) refreshPrefixes(list []*request) int {
	if len(list) > 0 && s.refreshesPrefixes() {
		s.numRefreshes++
		if s.numRefreshes%recheckInterval == 1 {
			for _, req := range slices.Backward(list[:min(len(list), maxSortedQueue)]) {
				s.pool.Refresh(req.claim.Content, req.seqLen(), &req.bookmark)
			}
		}
	}
	return len(list)
}

func (s *queueSorter) refreshesPrefixes() bool {
	return s.settings.RefreshWaiting && s.pool.Eviction == kvcache.LRU
}

// matchPrefixes looks up each request's hit, which also marks it as used.
func (s *queueSorter) matchPrefixes(list []*request) {
	for _, req := range list {
		req.hitLen = s.pool.Match(req.claim.Content, req.seqLen()).Len()
	}
}

// deprioritizeDuplicates marks each request that shares its first, uncached tokens with an earlier request. The marked
// one goes last, so that it can hit those tokens once they are computed (in-batch prefix caching).
func (s *queueSorter) deprioritizeDuplicates(list []*request) {
	clear(s.inBatch)
	for _, req := range list {
		n := s.inBatchKeyLen(req)
		req.deprioritized = n > 0 && s.inBatch.checkAndAdd(req, n)
	}
}

// inBatchKeyLen returns how many leading tokens req must share with another request to wait for it, or 0 if it never
// waits. If the usual number is cached already, SGLang 1.0.2 asks for as many again.
func (s *queueSorter) inBatchKeyLen(req *request) int {
	if !s.version.comparesPastHit || req.hitLen != inBatchThreshold {
		return inBatchThreshold
	}
	if n := s.pool.Up(2 * inBatchThreshold); n < req.seqLen() {
		return n
	}
	return 0
}

// sortLongestPrefix is lpm: the longest cached prefix first. Of a long queue it ranks only the most urgent requests, an
// open window (see lpmWindow), or else the head. Before SGLang 1.0.2, it leaves the head as it is.
func (s *queueSorter) sortLongestPrefix(queue []*request) int {
	numRanked := len(queue)     // leading requests that are sorted by their hits
	numCandidates := len(queue) // leading requests that may be admitted
	s.numLPMSorts++
	if s.settings.Priorities {
		slices.SortFunc(queue, s.byPriority)
		numRanked = min(numRanked, maxSortedQueue)
	} else if n := s.lpmWindow(queue); n > 0 {
		numRanked = n
		numCandidates = n
	} else if numRanked > maxSortedQueue && s.version.ranksLongQueue {
		s.refreshPrefixes(queue[maxSortedQueue:])
		s.rankHead(queue[:maxSortedQueue])
		return numCandidates
	} else if numRanked > maxSortedQueue {
		numRanked = 0
	}

	s.refreshPrefixes(queue[numRanked:])
	s.rankByPrefix(queue[:numRanked])
	orderNextWindow(queue[numRanked:])
	return numCandidates
}

// rankHead sorts the head of a long queue by cached prefixes. Requests that have stayed in it for more than
// maxSortedQueue sorts in a row go first, in their present order.
func (s *queueSorter) rankHead(head []*request) {
	var starved []*request
	for _, req := range head {
		if req.lastHeadSort != s.numLPMSorts-1 {
			req.numHeadSorts = 0
		}
		req.lastHeadSort = s.numLPMSorts
		req.numHeadSorts++
		if req.numHeadSorts > maxSortedQueue {
			starved = append(starved, req)
		}
	}

	s.rankByPrefix(head)
	if len(starved) > 0 {
		others := slices.DeleteFunc(head, func(req *request) bool { return req.numHeadSorts > maxSortedQueue })
		copy(head, append(starved, others...))
	}
}

// rankByPrefix sorts requests by their cached prefixes, the longest first.
func (s *queueSorter) rankByPrefix(ranked []*request) {
	s.matchPrefixes(ranked)
	s.deprioritizeDuplicates(ranked)

	slices.SortStableFunc(ranked, func(a, b *request) int {
		if a.deprioritized && b.deprioritized && !s.settings.Priorities { // duplicates keep their order
			return 0
		}
		cachedA := a.seqLen() - a.uncachedLen()
		cachedB := b.seqLen() - b.uncachedLen()
		return cmp.Or(s.priority(a)-s.priority(b), deprioritizedLast(a, b), cachedB-cachedA)
	})
}

// sortDFSWeight is dfs-weight: requests under one subtree of the cache run together, the most popular subtree first.
func (s *queueSorter) sortDFSWeight(queue []*request) int {
	unsorted := slices.Clone(queue)
	tips := make([]*kvcache.Prefix, len(queue))
	for i, req := range unsorted {
		tips[i] = s.pool.Match(req.claim.Content, req.seqLen())
	}

	for i, from := range s.pool.HeaviestFirst(tips) {
		queue[i] = unsorted[from]
	}

	if s.settings.Priorities {
		slices.SortStableFunc(queue, func(a, b *request) int { return cmp.Compare(s.priority(a), s.priority(b)) })
	}
	return len(queue)
}

// sortResponseRatio is hrrn: the longest wait per uncached token first. A long queue stays in its order.
func (s *queueSorter) sortResponseRatio(queue []*request) int {
	if len(queue) > maxSortedQueue {
		return s.refreshPrefixes(queue)
	}

	s.matchPrefixes(queue)
	s.deprioritizeDuplicates(queue)

	ratio := func(req *request) float64 {
		uncached := req.uncachedLen() - req.outputsDone // of the prompt alone
		switch {
		case req.deprioritized:
			return math.Inf(-1)
		case uncached <= 0:
			return math.Inf(1)
		}
		return float64(s.tokenClock-req.enqueueClock) / float64(uncached)
	}

	slices.SortStableFunc(queue, func(a, b *request) int {
		return cmp.Or(cmp.Compare(ratio(b), ratio(a)), cmp.Compare(a.ID, b.ID))
	})
	return len(queue)
}

// sortShortestPrefill is shortest-prefill-first: the fewest uncached tokens first, less a credit for waiting.
func (s *queueSorter) sortShortestPrefill(queue []*request) int {
	s.matchPrefixes(queue)
	if s.version.shortestLeads { // SGLang 1.0: of the requests with the same start, the shortest goes first
		slices.SortStableFunc(queue, func(a, b *request) int {
			return cmp.Or(s.priority(a)-s.priority(b), a.uncachedLen()-b.uncachedLen())
		})
	}

	s.deprioritizeDuplicates(queue)
	slices.SortFunc(queue, func(a, b *request) int {
		byWork := cmp.Compare(s.agedWork(a, a.uncachedLen()), s.agedWork(b, b.uncachedLen()))
		return cmp.Or(s.priority(a)-s.priority(b), deprioritizedLast(a, b), byWork, a.enqueueSeq-b.enqueueSeq)
	})
	return len(queue)
}

// agedWork returns a request's uncached tokens (work) less its credit for waiting, by shortest_prefill_aging_factor.
func (s *queueSorter) agedWork(req *request, work int) float64 {
	return float64(work) - float64(s.settings.AgingFactor*float64(s.tokenClock-req.enqueueClock))
}
