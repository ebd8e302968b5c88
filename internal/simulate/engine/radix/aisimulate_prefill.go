package radix

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// sortsQueue reports whether the queue is sorted by longest cached prefix (lpm). A long queue stays in its order.
func (p *aisimulatePlanner) sortsQueue() bool { return p.usesLPM && len(p.waiting) <= maxSortedQueue }

// sortQueue applies the lpm policy. A request that begins with the same uncached tokens as an earlier one goes last.
// The lookups leave the tree unchanged.
func (p *aisimulatePlanner) sortQueue() {
	if !p.sortsQueue() || len(p.waiting) < 2 {
		return
	}

	clear(p.inBatch)
	for _, req := range p.waiting {
		req.hitLen = p.pool.Peek(req.claim.Content, req.seqLen())
		req.deprioritized = p.inBatch.checkAndAdd(req, p.pool.Up(inBatchThreshold))
	}
	slices.SortStableFunc(p.waiting, func(a, b *request) int {
		return cmp.Or(deprioritizedLast(a, b), b.hitLen-a.hitLen)
	})
}

// planPrefill admits waiting requests in order until one does not fit. The expected outputs of the running requests are
// set aside first. A request then needs room for its chunk and, with its last chunk, for its output.
func (p *aisimulatePlanner) planPrefill(b *batch, fx *engine.Effects) {
	if len(p.waiting) == 0 {
		return
	}

	expectedOutput := 0.0 // output that running requests will still generate, scaled by the new-token ratio
	for _, req := range p.running {
		expectedOutput += float64(float64(min(req.outputsLeft(), p.outputClip)) * p.newTokenRatio.current)
	}
	room := float64(p.pool.Available()) - expectedOutput

	budgetSpent := 0 // of the chunk budget
	numSeen := 0     // requests at the front of the queue that have been handled
	for ; numSeen < len(p.waiting) && len(p.running)+len(b.entries) < p.maxRunning && budgetSpent < p.chunkSize; numSeen++ {
		req := p.waiting[numSeen]
		start := p.chunkStart(req)
		chunkLen := req.seqLen() - start
		output := min(req.outputsLeft(), p.outputClip)
		if chunkLen > p.chunkSize-budgetSpent { // only a part fits, which is cut to whole pages
			chunkLen = p.pool.Down(p.chunkSize - budgetSpent)
			output = 0
			if chunkLen == 0 {
				break
			}
		}

		charge := p.pool.Up(chunkLen)
		fits := float64(charge+output) < room && budgetSpent+charge <= min(p.maxPrefillTokens, p.chunkSize)
		if !fits || !p.allocateChunk(req, start, chunkLen, fx) {
			break
		}

		if req.state == stateLoading { // it has taken pages for a load from a lower tier, and computes nothing yet
			room -= float64(req.claim.Held() - start)
			continue
		}

		b.addChunk(req, chunkLen)
		room -= float64(charge + output)
		budgetSpent += charge
	}

	// Of the requests that were seen, only the partly prefilled ones stay in the queue.
	p.waiting = dequeue(p.waiting, numSeen, func(req *request) bool {
		return req.state == stateRunning && req.kvLen < req.seqLen()
	})
}

// chunkStart returns where the next chunk of req begins. The last token is always computed, unless
// the request asks for no output.
func (p *aisimulatePlanner) chunkStart(req *request) int {
	if req.state == stateRunning { // partially prefilled
		return req.kvLen
	}
	return p.pool.Peek(req.claim.Content, req.seqLen()-min(1, req.maxNewTokens))
}

// allocateChunk gives req the pages for tokens [start, start+n) and admits it if it is waiting, or starts a load
// instead. It returns false if neither the chunk nor a load fits.
func (p *aisimulatePlanner) allocateChunk(req *request, start, n int, fx *engine.Effects) bool {
	if req.state == stateRunning {
		return p.pool.Allocate(&req.claim, start+n)
	}

	p.pool.Lock(&req.claim, p.pool.Match(req.claim.Content, start))
	if p.loadAndWait(req, fx) {
		return true
	}

	if !p.pool.Allocate(&req.claim, start+n) {
		p.pool.Release(&req.claim)
		return false
	}

	req.kvLen = start
	p.admit(req, start, fx)
	return true
}

// loadAndWait starts a load, if there is something to load. The request leaves the queue until [Rank.Loaded].
func (p *aisimulatePlanner) loadAndWait(req *request, fx *engine.Effects) bool {
	if p.reserveLoad(req, nil, fx) == 0 {
		return false
	}
	p.awaitLoad(req)
	return true
}

// sampleFirstTokens ends a prefill pass by sampling the first token of each finished prompt. That token needs a KV slot
// unless it is also the last. If the KV slots of the whole batch do not fit, those tokens wait for the next decode
// pass.
func (p *aisimulatePlanner) sampleFirstTokens(b *batch, fx *engine.Effects) {
	need := 0
	for i := range b.entries {
		switch entry := &b.entries[i]; {
		case entry.isPartial:
			p.cacheRequest(entry.request, entry.kvLen, p.passes.numScheduled)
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
		if entry := &b.entries[i]; !entry.isPartial && entry.outputsLeft() > 1 {
			p.sampler.sample(b, entry, fx)
			p.allocateOutputs(entry.request, 1)
		}
	}
}
