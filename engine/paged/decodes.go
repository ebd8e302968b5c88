package paged

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/latency"
)

// decodes is the set of decoding requests. Each computes one token per pass, so a pass needs only
// sums over them (docs/design/schedulers.md 10).
type decodes struct {
	all     *requestTable
	n       int   // members
	context int64 // sum of their known tokens at the start of the next pass
	ends    marks // the members by the pass of their last token
	// starts orders the members by request.start. All grow by one token per pass, so the order never changes and the
	// first is the longest. Entries of former members are removed lazily.
	starts marks
	// short has the starts of the members that were shorter than the latency model's sliding window when last seen. In
	// the sliding-window layers, only these members get more expensive with each pass.
	short []mark
}

// mark is a heap entry that ties a member to a pass, such as its last one. Stale entries are
// dropped when they reach the top.
type mark struct {
	pass  int
	order int // request.order; it tells a member from a later user of the same slot
	slot  int32
}

func (a mark) before(b mark) bool {
	return a.pass < b.pass || a.pass == b.pass && a.order < b.order
}

// isOf reports whether q, the request in the mark's slot, still decodes in the admission that was marked.
func (a mark) isOf(q *request) bool { return q.state == decoding && q.order == a.order }

// start returns the pass at which a member's length would have been 0. Its length in pass p is p − start.
func (q *request) start() int { return q.joinPass - int(q.numTokens()) }

// noteStart pushes a new member onto starts, and compacts the heap if it is mostly stale.
func (d *decodes) noteStart(s int32) {
	if len(d.starts) > 2*d.n+16 { // a small heap is not worth compacting
		old := d.starts
		d.starts = old[:0]
		for _, e := range old {
			if d.isStart(e) {
				d.starts.push(e)
			}
		}
	}
	d.starts.push(mark{d.all.requests[s].start(), d.all.requests[s].order, s})
}

// isStart reports whether an entry of starts is still valid.
func (d *decodes) isStart(e mark) bool {
	q := d.all.requests[e.slot]
	return e.isOf(q) && q.start() == e.pass
}

// longest returns the largest sequence length in the decode set, or 0 if the set is empty.
func (d *decodes) longest() int64 {
	if d.n == 0 {
		return 0
	}
	for !d.isStart(d.starts[0]) {
		d.starts.pop()
	}
	return int64(d.all.pass - d.starts[0].pass)
}

// sumWindows fills in the tokens that the sliding-window layers read in a pass of all members: a whole window each,
// less what the short members lack. It returns the passes until the next member fills its window.
func (d *decodes) sumWindows(c *latency.Pass) (passes int) {
	passes = math.MaxInt
	c.WindowDecodes = int64(d.n) * c.Window
	d.short = slices.DeleteFunc(d.short, func(e mark) bool {
		missing := int(c.Window) - (d.all.pass - e.pass)
		if missing > 0 {
			c.WindowDecodes = c.WindowDecodes - int64(missing)
			passes = min(passes, missing)
		}
		return missing <= 0
	})
	c.WindowOpen = int64(len(d.short))
	return passes
}

// nextEnding returns the first pass in which a member gets its last token.
func (d *decodes) nextEnding() (pass int, ok bool) {
	for len(d.ends) > 0 {
		e := d.ends[0]
		if q := d.all.requests[e.slot]; e.isOf(q) && q.lastDecode() == e.pass {
			return e.pass, true
		}
		d.ends.pop()
	}
	return 0, false
}

// marks is a binary heap of marks, earliest first.
type marks []mark

func (h *marks) push(e mark) {
	a := append(*h, e)
	i := len(a) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(a[parent]) {
			break
		}
		a[i] = a[parent]
		i = parent
	}
	a[i] = e
	*h = a
}

func (h *marks) pop() mark {
	a := *h
	top := a[0]
	e := a[len(a)-1]
	a = a[:len(a)-1]
	*h = a
	if len(a) == 0 {
		return top
	}
	i := 0
	for {
		c := 2*i + 1
		if c >= len(a) {
			break
		}
		if c+1 < len(a) && a[c+1].before(a[c]) {
			c++
		}
		if !a[c].before(e) {
			break
		}
		a[i] = a[c]
		i = c
	}
	a[i] = e
	return top
}
