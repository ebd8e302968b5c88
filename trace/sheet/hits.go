package sheet

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/token"
)

// firstHits collects the cached tokens with which sessions start, during validation.
type firstHits struct {
	ofSessions map[uint64]firstHit // by hashed session
	alone      map[int32]int       // counts the rows without a session, by their hit
	step       int32               // the greatest common divisor of the hits
	hasZeros   bool                // some row states that it had no hit
}

type firstHit struct {
	timeMs        float64
	input, cached int32
}

func (h *firstHits) add(w *row) {
	h.hasZeros = h.hasZeros || w.cached == 0
	if w.cached < w.input-1 { // a hit on a whole prompt ends at or before its last token, and not with a block
		for n := w.cached; n > 0; {
			rest := h.step % n
			h.step = n
			n = rest
		}
	}
	if w.session == "" {
		h.alone[w.cached]++
		return
	}
	session := token.Identity(w.session)
	first, seen := h.ofSessions[session]
	isEarlier := cmp.Or(cmp.Compare(w.timeMs, first.timeMs), cmp.Compare(w.input, first.input)) < 0
	if !seen || isEarlier {
		h.ofSessions[session] = firstHit{w.timeMs, w.input, w.cached}
	}
}

// isUnreported reports whether an empty cell of a session means that its hit is unknown. Some servers write null
// for no hit, but those write no zeros, and report the session's other hits. h may be nil.
func (h *firstHits) isUnreported(session string) bool {
	if h == nil {
		return false
	}
	_, reports := h.ofSessions[token.Identity(session)]
	return h.hasZeros || !reports
}

// systemPrompt returns the longest hit with which a twentieth of the sessions start, and at least ten. If no
// hit is that common, it returns the shortest first hit above 0.
func (h *firstHits) systemPrompt() int32 {
	starts, sessions := map[int32]int{}, len(h.ofSessions)
	for _, first := range h.ofSessions {
		starts[first.cached-first.cached%blockSize]++
	}
	for cached := range h.histories() {
		delete(starts, cached)
	}
	for cached, rows := range h.alone {
		starts[cached-cached%blockSize] += rows
		sessions += rows
	}
	var longest, shortest int32
	for cached, n := range starts {
		isCommon := n >= 10 && 20*n >= sessions
		if isCommon {
			longest = max(longest, cached)
		}
		if cached > 0 {
			shortest = min(cmp.Or(shortest, cached), cached)
		}
	}
	return cmp.Or(longest, shortest)
}

// histories counts the first hits, in whole blocks, that can only be those of sessions under way. They exceed the hits
// of the last ten sessions, and most sessions start with one until they cease, within ten minutes. Unlike the hits
// on a system prompt that has gone out of use, they differ.
func (h *firstHits) histories() map[int32]int {
	all := slices.SortedFunc(maps.Values(h.ofSessions), func(a, b firstHit) int {
		return cmp.Or(cmp.Compare(a.timeMs, b.timeMs), cmp.Compare(a.cached, b.cached))
	})
	var lateBlocks int32
	for _, first := range all[max(0, len(all)-leastUnderWay):] {
		lateBlocks = max(lateBlocks, first.cached/blockSize)
	}
	longer := map[int32]int{}
	var sessions, alike, last int
	for i, first := range all {
		if blocks := first.cached / blockSize; blocks > lateBlocks {
			longer[blocks*blockSize]++
			alike = max(alike, longer[blocks*blockSize])
			sessions++
			last = i
		}
	}
	crowdStart := sessions >= leastUnderWay && 2*sessions > last && all[last].timeMs < all[0].timeMs+recentMs
	if !crowdStart || 2*alike >= sessions {
		return nil
	}
	return longer
}

// recentMs is how long after its arrival a call can be the source of a hit that names no session.
const recentMs = 10 * minuteMs

// tip is the last call of an inferred session.
type tip struct {
	*context
	session   string
	turn      int32
	timeMs    float64
	continued bool
}

// ending holds the calls whose prompt or answer has so many whole blocks, oldest first.
type ending struct {
	blocks int32
	tips   []*tip
}

// trim drops the calls at both ends that can no longer be continued.
func (e *ending) trim(nowMs float64) {
	isGone := func(t *tip) bool { return t.continued || t.timeMs < nowMs-recentMs }
	for len(e.tips) > 0 && isGone(e.tips[0]) {
		e.tips = e.tips[1:]
	}
	for len(e.tips) > 0 && isGone(e.tips[len(e.tips)-1]) {
		e.tips = e.tips[:len(e.tips)-1]
	}
}

// tips indexes the recent calls that no other has continued. It is sorted by blocks.
type tips []*ending

func (all tips) search(tokens int32) (int, bool) {
	return slices.BinarySearchFunc(all, tokens/blockSize, func(e *ending, blocks int32) int { return cmp.Compare(e.blocks, blocks) })
}

func (all *tips) add(t *tip) {
	for _, tokens := range []int32{t.input, t.length} {
		i, found := all.search(tokens)
		if !found {
			*all = slices.Insert(*all, i, &ending{blocks: tokens / blockSize})
		}
		e := (*all)[i]
		e.trim(t.timeMs)
		e.tips = append(e.tips, t)
	}
}

// take removes and returns the call that a hit continues, or nil. That is the latest or the oldest one whose
// prompt or answer ended within a step of the cache after the hit, or else the shortest that is long enough.
func (all *tips) take(cached, step int32, nowMs float64, oldest bool) (best *tip) {
	i, _ := all.search(cached)
	for i < len(*all) {
		e := (*all)[i]
		endsLater := e.blocks*blockSize >= cached+step
		if endsLater && best != nil {
			break
		}
		e.trim(nowMs)
		if len(e.tips) == 0 {
			*all = slices.Delete(*all, i, i+1)
			continue
		}
		t := e.tips[len(e.tips)-1]
		if oldest {
			t = e.tips[0]
		}
		isBetter := best == nil || (oldest && t.id < best.id) || (!oldest && t.id > best.id)
		if isBetter {
			best = t
		}
		i++
	}
	if best != nil {
		best.continued = true
	}
	return best
}
