package radix

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// policy is a value of schedule_policy.
type policy struct {
	// sort orders the queue and returns how many of its first requests may be admitted.
	sort       func(s *queueSorter, queue []*request) int
	needsCache bool
	byWork     bool // short prompts may take budget from a partially prefilled one
}

var policies = map[string]policy{
	"fcfs":                   {sort: (*queueSorter).firstCome},
	"fifo":                   {sort: (*queueSorter).firstCome},
	"lof":                    {sort: (*queueSorter).longestOutput},
	"lpm":                    {sort: (*queueSorter).longestPrefix, needsCache: true},
	"dfs-weight":             {sort: (*queueSorter).dfsWeight, needsCache: true},
	"hrrn":                   {sort: (*queueSorter).highestResponseRatio, needsCache: true},
	"shortest-prefill-first": {sort: (*queueSorter).shortestPrefill, needsCache: true, byWork: true},
}

// queueSorter orders the waiting queue before each prefill batch (SchedulePlanner.calc_priority). A lookup in the radix
// tree counts as a use, so a policy also decides which prefixes are evicted first.
type queueSorter struct {
	policy   policy
	settings *engine.SGLang
	version  *version
	pool     *kvcache.Radix

	clock     int  // prompt tokens computed so far; waiting requests age by it
	enqueued  int  // requests that have entered the queue
	sorted    bool // no request has entered since sortOnce last sorted
	refreshes int  // calls of refresh that were not skipped; every recheckEvery-th takes effect
	longSorts int  // sorts of a long queue under lpm without a window; see lpmWindow
	windowed  bool // lpm ranks only a window at the front of the queue
	inBatch   inBatchPrefixes
}

// enter notes that q has been appended to the queue.
func (s *queueSorter) enter(q *request) {
	s.enqueued++
	s.sorted = false
	q.queued = queued{enqueueSeq: s.enqueued, enqueueClock: s.clock, matchedLen: q.matchedLen}
}

// recheckEvery is how many sorts pass between two refreshes of prefixes, and between two checks for an lpm window.
const recheckEvery = 32

func (s *queueSorter) sort(queue []*request) int { return s.policy.sort(s, queue) }

// missingPriority returns the priority of a request without one. It is the last in either direction, by more than
// any threshold (Scheduler._set_or_validate_priority).
func missingPriority(g *engine.SGLang) int {
	const beyondAll = math.MaxInt / 2
	switch {
	case !g.Priorities:
		return 0
	case g.LowValuesFirst:
		return beyondAll
	}
	return -beyondAll
}

// priority returns the priority of q such that smaller is more urgent; 0 without priorities.
func (s *queueSorter) priority(q *request) int {
	switch {
	case !s.settings.Priorities:
		return 0
	case s.settings.LowValuesFirst:
		return q.priority
	}
	return -q.priority
}

func (s *queueSorter) byPriority(a, b *request) int {
	return cmp.Or(s.priority(a)-s.priority(b), a.enqueueSeq-b.enqueueSeq)
}

func (s *queueSorter) firstCome(queue []*request) int {
	if s.settings.Priorities {
		s.sortOnce(queue, s.byPriority)
	}
	return s.refresh(queue)
}

func (s *queueSorter) longestOutput(queue []*request) int {
	s.sortOnce(queue, func(a, b *request) int { return cmp.Or(s.priority(a)-s.priority(b), b.maxNew-a.maxNew) })
	return s.refresh(queue)
}

// sortOnce applies an order that only new entries can disturb.
func (s *queueSorter) sortOnce(queue []*request, order func(a, b *request) int) {
	if !s.sorted {
		slices.SortStableFunc(queue, order)
		s.sorted = true
	}
}

// refresh keeps the cached prefixes of waiting requests from being evicted, where the policy does not look them up. At
// every recheckEvery-th call it marks those prefixes as used, from back to front, so that the head's prefix is evicted
// last. It returns len(list), for the policies to pass on.
func (s *queueSorter) refresh(list []*request) int {
	if len(list) > 0 && s.refreshesPrefixes() {
		s.refreshes++
		if s.refreshes%recheckEvery == 1 {
			for _, q := range slices.Backward(list[:min(len(list), longQueue)]) {
				s.pool.Refresh(q.claim.Content, q.seqLen(), &q.bookmark)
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
	for _, q := range list {
		q.hit = s.pool.Match(q.claim.Content, q.seqLen()).Len()
	}
}

// deprioritizeDuplicates marks each request that shares its first, uncached tokens with an earlier request. The marked
// one goes last, so that it can hit those tokens once they are computed (in-batch prefix caching).
func (s *queueSorter) deprioritizeDuplicates(list []*request) {
	clear(s.inBatch)
	for _, q := range list {
		q.deprioritized = s.inBatch.repeats(q, inBatchThreshold)
	}
}

// longestPrefix is lpm: the longest cached prefix first. Of a long queue it ranks only the most urgent requests, an
// open window (see lpmWindow), or none.
func (s *queueSorter) longestPrefix(queue []*request) int {
	ranked := len(queue)     // leading requests that are sorted by their hits
	candidates := len(queue) // leading requests that may be admitted
	if s.settings.Priorities {
		slices.SortFunc(queue, s.byPriority)
		ranked = min(ranked, longQueue)
	} else if n := s.lpmWindow(queue); n > 0 {
		ranked = n
		candidates = n
	} else if ranked > longQueue {
		ranked = 0
	}
	list := queue[:ranked]
	s.refresh(queue[ranked:])
	s.matchPrefixes(list)
	s.deprioritizeDuplicates(list)
	slices.SortStableFunc(list, func(a, b *request) int {
		if a.deprioritized && b.deprioritized && !s.settings.Priorities { // duplicates keep their order
			return 0
		}
		cachedA := a.seqLen() - a.uncachedLen()
		cachedB := b.seqLen() - b.uncachedLen()
		return cmp.Or(s.priority(a)-s.priority(b), deprioritizedLast(a, b), cachedB-cachedA)
	})
	return candidates
}

// dfsWeight is dfs-weight: requests under one subtree of the cache run together, the most popular subtree first.
func (s *queueSorter) dfsWeight(queue []*request) int {
	before := slices.Clone(queue)
	tips := make([]*kvcache.Prefix, len(queue))
	for i, q := range before {
		tips[i] = s.pool.Match(q.claim.Content, q.seqLen())
	}
	for i, from := range s.pool.HeaviestFirst(tips) {
		queue[i] = before[from]
	}
	return len(queue)
}

// highestResponseRatio is hrrn: the longest wait per uncached token first. A long queue stays in its order.
func (s *queueSorter) highestResponseRatio(queue []*request) int {
	if len(queue) > longQueue {
		return s.refresh(queue)
	}
	s.matchPrefixes(queue)
	s.deprioritizeDuplicates(queue)
	ratio := func(q *request) float64 {
		uncached := q.uncachedLen() - q.outputsDone // of the prompt alone
		switch {
		case q.deprioritized:
			return math.Inf(-1)
		case uncached <= 0:
			return math.Inf(1)
		}
		return float64(s.clock-q.enqueueClock) / float64(uncached)
	}
	slices.SortStableFunc(queue, func(a, b *request) int { return cmp.Or(cmp.Compare(ratio(b), ratio(a)), cmp.Compare(a.ID, b.ID)) })
	return len(queue)
}

// shortestPrefill is shortest-prefill-first: the fewest uncached tokens first, less a credit for waiting.
func (s *queueSorter) shortestPrefill(queue []*request) int {
	s.matchPrefixes(queue)
	if s.version.shortestLeads { // SGLang 1.0: of the requests with the same start, the shortest goes first
		slices.SortStableFunc(queue, func(a, b *request) int {
			return cmp.Or(s.priority(a)-s.priority(b), a.uncachedLen()-b.uncachedLen())
		})
	}
	s.deprioritizeDuplicates(queue)
	slices.SortFunc(queue, func(a, b *request) int {
		byWork := cmp.Compare(s.aged(a, a.uncachedLen()), s.aged(b, b.uncachedLen()))
		return cmp.Or(s.priority(a)-s.priority(b), deprioritizedLast(a, b), byWork, a.enqueueSeq-b.enqueueSeq)
	})
	return len(queue)
}

// aged returns a request's uncached tokens (work) less its credit for waiting, by shortest_prefill_aging_factor.
func (s *queueSorter) aged(q *request, work int) float64 {
	return float64(work) - float64(s.settings.AgingFactor*float64(s.clock-q.enqueueClock))
}
