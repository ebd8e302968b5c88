package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// batch is a pass in flight, or consecutive decode passes with the same requests.
type batch struct {
	from, to  int // passes [from, to) are not complete
	entries   []batchEntry
	prefills  int // leading entries that are prefill chunks
	cost      latency.Pass
	continued int // as in [engine.Pass]
}

// batchEntry is the share of one request in a pass.
type batchEntry struct {
	*request
	before, tokens int32 // computes tokens [before, before+tokens)
	outputs        int32 // output tokens
	accepted       int32 // accepted drafts
	verified       bool  // the pass verifies drafts for it
	partial        bool  // a prefill chunk that is not the prompt's last
}

// addChunk adds the next n tokens of a sequence to the batch.
func (b *batch) addChunk(q *request, n int) {
	moreFollow := q.kvLen+n < q.seqLen()
	b.entries = append(b.entries, batchEntry{request: q, before: int32(q.kvLen), tokens: int32(n), partial: moreFollow})
	b.prefills++
	b.cost.AddPrefill(int64(n), int64(q.kvLen))
	b.cost.AddImages(int64(n), int64(q.kvLen), q.Images, q.ImageTokens, q.InputTokens)
	if q.lastPass < 0 { // its first chunk ever
		b.cost.ImageUnpacked += int64(q.ImageTokens)
	}
	q.kvLen += n
	q.lastPass = b.from
}

// extendRun adds the batch's token to the open run of q, or begins a new run with it. A run is a request's tokens of
// consecutive passes, which are reported as one event.
func (b *batch) extendRun(q *request, fx *engine.Effects) {
	if q.continues(b.from) {
		q.runTo++
		b.continued++
		return
	}
	q.flushTokens(fx)
	q.runFrom = b.from
	q.runTo = b.to
}

// burst returns the event for the tokens of a pass under speculation.
func (entry *batchEntry) burst(pass int) engine.Event {
	e := engine.Event{Kind: engine.Burst, N: entry.outputs, Pass: pass}
	if entry.verified {
		e.Drafted = entry.tokens - 1
		e.Accepted = entry.accepted
	}
	return e
}

// validIn reports whether the results of b still count for the request: it has neither ended nor been retracted since.
func (q *request) validIn(b *batch) bool { return q.state == running && q.admittedIn <= b.from }

// passQueue numbers a rank's passes and holds the batches of those in flight. A pass in which the rank
// rests while its group computes has a number and no batch.
type passQueue struct {
	scheduled, done int      // passes [done, scheduled) are in flight
	batches         []*batch // oldest first
	spare           []*batch // for reuse
}

func (p *passQueue) inFlight() int { return p.scheduled - p.done }

// newBatch returns an empty batch for the next passes. It must go to push or recycle.
func (p *passQueue) newBatch(passes int) *batch {
	if len(p.spare) == 0 {
		p.spare = append(p.spare, new(batch))
	}
	b := p.spare[len(p.spare)-1]
	p.spare = p.spare[:len(p.spare)-1]
	*b = batch{from: p.scheduled, to: p.scheduled + passes, entries: b.entries[:0]}
	return b
}

func (p *passQueue) push(b *batch) {
	p.batches = append(p.batches, b)
	p.scheduled += b.to - b.from
}

func (p *passQueue) recycle(b *batch) { p.spare = append(p.spare, b) }

func (p *passQueue) dropOldest() {
	p.recycle(p.batches[0])
	p.batches = slices.Delete(p.batches, 0, 1)
}

// rotate makes the oldest batch the newest, and returns it.
func (p *passQueue) rotate() *batch {
	b := p.batches[0]
	for i := 1; i < len(p.batches); i++ {
		p.batches[i-1] = p.batches[i]
	}
	p.batches[len(p.batches)-1] = b
	return b
}

// sampler decides how many tokens a request gets in a pass. It does so when the pass is scheduled, but the
// planner acts only on [request.outputsDone], as the engine learns of a token only from the result.
type sampler struct {
	drafts     int // speculative tokens for each request and pass
	acceptance engine.Acceptance
}

// lookahead returns the KV slots that a speculating request holds beyond its sequence: a token and its
// drafts for two verifications, as one may be in flight.
func (s *sampler) lookahead() int { return 2 * (s.drafts + 1) }

// addDecode adds a request that generates one token and verifies drafts for more. It returns the
// number of output tokens.
func (s *sampler) addDecode(b *batch, q *request, drafts int, fx *engine.Effects) int {
	length := q.promptLen + q.outputsPlanned
	b.entries = append(b.entries, batchEntry{request: q, before: int32(length - 1), tokens: int32(1 + drafts)})
	b.cost.AddDecode(int64(length))
	b.cost.DecodeNew += int64(drafts)
	q.lastPass = b.from
	entry := &b.entries[len(b.entries)-1]
	entry.verified = drafts > 0 && q.outputsPlanned < q.outputLen
	if entry.verified {
		entry.accepted = s.acceptance.Tokens(&q.Request, int32(q.outputsPlanned), int32(drafts)) - 1
	}
	s.sample(b, entry, fx)
	return int(entry.outputs)
}

// sample assigns an entry its output tokens. An entry beyond the end of the output gets none. Such entries exist
// because the overlap scheduler sees the end one pass late.
func (s *sampler) sample(b *batch, entry *batchEntry, fx *engine.Effects) {
	q := entry.request
	entry.outputs = min(1+entry.accepted, int32(q.outputLen-q.outputsPlanned))
	q.outputsPlanned += int(entry.outputs)
	b.cost.Sampled++
	if entry.outputs > 0 && s.drafts == 0 && !q.cancelled { // with drafts, Burst events report the tokens instead
		b.extendRun(q, fx)
	}
}
