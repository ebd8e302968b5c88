package radix

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// sorts reports whether the queue is sorted by longest cached prefix (lpm). A long queue stays in its order.
func (p *aisimulate) sorts() bool { return p.longestPrefix && len(p.waiting) <= longQueue }

// sort applies the lpm policy. Its lookups leave the tree unchanged.
func (p *aisimulate) sort() {
	if !p.sorts() || len(p.waiting) < 2 {
		return
	}
	clear(p.inBatch)
	for _, q := range p.waiting {
		q.hit = p.pool.Peek(q.claim.Content, q.seqLen())
		q.deprioritized = p.inBatch.repeats(q, p.pool.Up(inBatchThreshold)) // an earlier request has the same start
	}
	slices.SortStableFunc(p.waiting, func(a, b *request) int { return cmp.Or(deprioritizedLast(a, b), b.hit-a.hit) })
}

// prefill admits waiting requests in order until one does not fit. A request needs room for its chunk and, if that is
// its last, for its output, beyond what the running requests are expected to generate.
func (p *aisimulate) prefill(b *batch, fx *engine.Effects) {
	if len(p.waiting) == 0 {
		return
	}
	expected := 0.0 // output that running requests will still generate, scaled by the new-token ratio
	for _, q := range p.running {
		expected += float64(float64(min(q.outputsLeft(), p.outputClip)) * p.ratio.now)
	}
	room := float64(p.pool.Available()) - expected
	spent := 0 // tokens of the chunk budget
	seen := 0  // requests at the front of the queue that have been handled
	for ; seen < len(p.waiting) && len(p.running)+len(b.entries) < p.maxRunning && spent < p.chunkSize; seen++ {
		q := p.waiting[seen]
		start := p.chunkStart(q)
		n := q.seqLen() - start
		output := min(q.outputsLeft(), p.outputClip)
		if n > p.chunkSize-spent { // only a part fits, which is cut to whole pages
			n = p.pool.Down(p.chunkSize - spent)
			output = 0
			if n == 0 {
				break
			}
		}
		charge := p.pool.Up(n)
		fits := float64(charge+output) < room && spent+charge <= min(p.maxPrefill, p.chunkSize)
		if !fits || !p.allocateChunk(q, start, n, fx) {
			break
		}
		if q.state == loading { // it has taken pages for a load from a lower tier, and computes nothing yet
			room -= float64(q.claim.Held() - start)
			continue
		}
		b.addChunk(q, n)
		room -= float64(charge + output)
		spent += charge
	}
	// Of the requests that were seen, only the partly prefilled ones stay in the queue.
	p.waiting = dequeue(p.waiting, seen, func(q *request) bool { return q.state == running && q.kvLen < q.seqLen() })
}

// chunkStart returns where the next chunk of q begins. The last token is always computed, unless
// the request asks for no output.
func (p *aisimulate) chunkStart(q *request) int {
	if q.state == running { // partially prefilled
		return q.kvLen
	}
	return p.pool.Peek(q.claim.Content, q.seqLen()-min(1, q.maxNew))
}

// allocateChunk gives q the pages for n tokens from start, or starts a load instead. It returns false if neither fits.
func (p *aisimulate) allocateChunk(q *request, start, n int, fx *engine.Effects) bool {
	if q.state == running {
		return p.pool.Allocate(&q.claim, start+n)
	}
	p.pool.Lock(&q.claim, p.pool.Match(q.claim.Content, start))
	if p.loadAndWait(q, fx) {
		return true
	}
	if !p.pool.Allocate(&q.claim, start+n) {
		p.pool.Release(&q.claim)
		return false
	}
	q.kvLen = start
	p.admit(q, start, fx)
	return true
}

// loadAndWait starts a load, if there is something to load. The request leaves the queue until [Rank.Loaded].
func (p *aisimulate) loadAndWait(q *request, fx *engine.Effects) bool {
	if p.reserveLoad(q, fx) == 0 {
		return false
	}
	p.awaitLoad(q)
	return true
}

// firstTokens ends a prefill pass by sampling the first token of each finished prompt. That token needs a KV slot
// unless it is also the last. If the KV slots of the whole batch do not fit, those tokens wait for the next decode
// pass.
func (p *aisimulate) firstTokens(b *batch, fx *engine.Effects) {
	need := 0
	for i := range b.entries {
		switch entry := &b.entries[i]; {
		case entry.partial:
			p.cacheRequest(entry.request, entry.kvLen, p.passes.scheduled)
		case entry.outputsLeft() == 1:
			p.sampler.sample(b, entry, fx)
		case entry.outputsLeft() > 1:
			need += p.pool.Missing(&entry.claim, entry.kvLen+1)
			p.running = append(p.running, entry.request)
		}
	}
	if !p.pool.MakeRoom(need) {
		return
	}
	for i := range b.entries {
		if entry := &b.entries[i]; !entry.partial && entry.outputsLeft() > 1 {
			p.sampler.sample(b, entry, fx)
			p.allocateOutputs(entry.request, 1)
		}
	}
}
