package radix

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

func (p *reference) sorts() bool { return p.longestPrefix && len(p.waiting) <= longQueue }

// sort applies the lpm policy. Its lookups leave the tree unchanged.
func (p *reference) sort() {
	if !p.sorts() || len(p.waiting) < 2 {
		return
	}
	clear(p.heads)
	for _, q := range p.waiting {
		q.hit = p.pool.Peek(q.claim.Content, q.known())
		q.follows = p.heads.repeats(q, p.pool.Up(sharedHead))
	}
	slices.SortStableFunc(p.waiting, func(a, b *request) int { return cmp.Or(leadersFirst(a, b), b.hit-a.hit) })
}

// prefill admits waiting requests in order until one does not fit.
func (p *reference) prefill(b *batch, fx *engine.Effects) {
	if len(p.waiting) == 0 {
		return
	}
	owed := 0.0
	for _, q := range p.running {
		owed += float64(float64(min(q.left(), p.clip)) * p.ratio.now)
	}
	room, spent, seen := float64(p.pool.Available())-owed, 0, 0
	for ; seen < len(p.waiting) && len(p.running)+len(b.rows) < p.maxRunning && spent < p.chunk; seen++ {
		q := p.waiting[seen]
		start := p.start(q)
		n, output := q.known()-start, min(q.left(), p.clip)
		if n > p.chunk-spent {
			if n, output = p.pool.Down(p.chunk-spent), 0; n == 0 {
				break
			}
		}
		charge := p.pool.Up(n)
		if float64(charge+output) >= room || spent+charge > min(p.maxPrefill, p.chunk) || !p.take(q, start, n, fx) {
			break
		}
		if q.state == loading {
			room -= float64(q.claim.Held() - start)
			continue
		}
		b.addChunk(q, n)
		room -= float64(charge + output)
		spent += charge
	}
	p.dequeue(seen, func(q *request) bool { return q.state == running && q.slots < q.known() })
}

// start returns where the next chunk of q begins. The last token is always computed, unless
// the request asks for no output.
func (p *reference) start(q *request) int {
	if q.state == running {
		return q.slots
	}
	return p.pool.Peek(q.claim.Content, q.known()-min(1, q.maxNew))
}

// take allocates a chunk, or starts a load instead.
func (p *reference) take(q *request, start, n int, fx *engine.Effects) bool {
	if q.state == running {
		return p.pool.Allocate(&q.claim, start+n)
	}
	p.pool.Lock(&q.claim, p.pool.Match(q.claim.Content, start))
	if p.load(q, fx) {
		return true
	}
	if !p.pool.Allocate(&q.claim, start+n) {
		p.pool.Release(&q.claim)
		return false
	}
	q.slots = start
	p.admit(q, start, fx)
	return true
}

// firstTokens ends a prefill pass. A first token needs a slot unless it is also the last.
// If the slots of the batch do not fit, those tokens wait for the next decode pass.
func (p *reference) firstTokens(b *batch, fx *engine.Effects) {
	need := 0
	for i := range b.rows {
		switch w := &b.rows[i]; {
		case w.partial:
			p.cache(w.request, w.slots, p.pass)
		case w.left() == 1:
			p.sample(b, w, fx)
		case w.left() > 1:
			need += p.pool.Missing(&w.claim, w.slots+1)
			p.running = append(p.running, w.request)
		}
	}
	if !p.pool.MakeRoom(need) {
		return
	}
	for i := range b.rows {
		if w := &b.rows[i]; !w.partial && w.left() > 1 {
			p.sample(b, w, fx)
			p.place(w.request, 1)
		}
	}
}
