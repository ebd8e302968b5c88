package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// batch is a pass in flight, or consecutive decode passes with the same requests.
type batch struct {
	startPass, endPass int // passes [startPass, endPass) are not complete
	lastPartPass       int // of a stretch: the first pass that the latest call of [Rank.Skip] has added
	entries            []batchEntry
	numPrefills        int // leading entries that are prefill chunks
	cost               latency.Pass
	continuedTokens    int // as in [engine.Pass]
}

// batchEntry is one request's part of a pass.
type batchEntry struct {
	*request
	offset, tokens int32 // computes tokens [offset, offset+tokens)
	numOutputs     int32 // output tokens
	acceptedDrafts int32
	verifiesDrafts bool
	isPartial      bool // a prefill chunk that is not the prompt's last
}

// oldestPartEnd returns where the batch would end if the latest part of its stretch were a batch of its own.
func (b *batch) oldestPartEnd() int {
	if b.startPass < b.lastPartPass {
		return b.lastPartPass
	}
	return b.endPass
}

// addEntry adds an entry that computes tokens [offset, offset+tokens) of req. It fills the entry in place, which is
// several times faster than appending a literal.
func (b *batch) addEntry(req *request, offset, tokens int) *batchEntry {
	b.entries = append(b.entries, batchEntry{})
	entry := &b.entries[len(b.entries)-1]
	entry.request = req
	entry.offset = int32(offset)
	entry.tokens = int32(tokens)
	return entry
}

// addChunk adds the next n tokens of a sequence to the batch.
func (b *batch) addChunk(req *request, n int) {
	if req.lastPass < 0 { // its first chunk ever
		b.cost.ImageUnpacked += int64(req.ImageTokens)
	}
	b.addChunkCost(b.addChunkEntry(req, n))
}

// addChunkEntry is addChunk for a chunk that may still grow. The caller must pass the entry to addChunkCost afterwards.
func (b *batch) addChunkEntry(req *request, n int) *batchEntry {
	entry := b.addEntry(req, req.kvLen, n)
	entry.isPartial = req.kvLen+n < req.seqLen()
	b.numPrefills++

	req.kvLen += n
	req.lastPass = b.startPass
	return entry
}

func (b *batch) addChunkCost(entry *batchEntry) {
	tokens, before := int64(entry.tokens), int64(entry.offset)
	b.cost.AddPrefill(tokens, before)
	b.cost.AddImages(tokens, before, entry.Images, entry.ImageTokens, entry.InputTokens)
}

// extendRun adds the batch's token to the open run of req, or begins a new run with it. A run is a request's tokens of
// consecutive passes, which are reported as one event.
func (b *batch) extendRun(req *request, fx *engine.Effects) {
	if req.continuesRun(b.startPass) {
		req.runEndPass++
		b.continuedTokens++
		return
	}
	req.flushTokens(fx)
	req.runStartPass = b.startPass
	req.runEndPass = b.endPass
}

// validIn reports whether the results of b still count for the request: it has neither ended nor been retracted since.
func (req *request) validIn(b *batch) bool {
	return req.state == stateRunning && req.admitPass <= b.startPass
}

// passQueue numbers a rank's passes and holds the batches of those in flight. A pass in which the rank
// rests while its group computes has a number and no batch.
type passQueue struct {
	numScheduled, numDone int      // passes [numDone, numScheduled) are in flight
	batches               []*batch // oldest first
	freeBatches           []*batch
}

func (q *passQueue) inFlight() int { return q.numScheduled - q.numDone }

// lastPassBatch returns the batch of the last scheduled pass, or nil if that pass is complete or the rank rests in it.
func (q *passQueue) lastPassBatch() *batch {
	if n := len(q.batches); n > 0 && q.batches[n-1].endPass == q.numScheduled {
		return q.batches[n-1]
	}
	return nil
}

// newBatch returns an empty batch for the given number of upcoming passes. The caller must hand it to push or recycle.
func (q *passQueue) newBatch(passes int) *batch {
	if len(q.freeBatches) == 0 {
		q.freeBatches = append(q.freeBatches, new(batch))
	}

	b := q.freeBatches[len(q.freeBatches)-1]
	q.freeBatches = q.freeBatches[:len(q.freeBatches)-1]
	*b = batch{startPass: q.numScheduled, endPass: q.numScheduled + passes, entries: b.entries[:0]}
	return b
}

func (q *passQueue) push(b *batch) {
	q.batches = append(q.batches, b)
	q.numScheduled += b.endPass - b.startPass
}

func (q *passQueue) recycle(b *batch) { q.freeBatches = append(q.freeBatches, b) }

func (q *passQueue) dropOldest() {
	q.recycle(q.batches[0])
	q.batches = slices.Delete(q.batches, 0, 1)
}

// rotate makes the oldest batch the newest, and returns it.
func (q *passQueue) rotate() *batch {
	b := q.batches[0]
	for i := 1; i < len(q.batches); i++ {
		q.batches[i-1] = q.batches[i]
	}
	q.batches[len(q.batches)-1] = b
	return b
}

// tokenSampler decides how many tokens a request gets in a pass. It does so when the pass is scheduled, but the
// planner acts only on [request.outputsDone], as the engine learns of a token only from the result.
type tokenSampler struct {
	numDrafts  int // speculative tokens for each request and pass
	acceptance engine.Acceptance
}

// lookahead returns the KV slots that a speculating request holds beyond its sequence: a token and its
// drafts for two verifications, as one may be in flight.
func (s *tokenSampler) lookahead() int { return 2 * (s.numDrafts + 1) }

// addDecode adds a request that generates one token and verifies drafts for more. It returns the
// number of output tokens.
func (s *tokenSampler) addDecode(b *batch, req *request, drafts int, fx *engine.Effects) int {
	length := req.promptLen + req.outputsPlanned
	b.cost.AddDecode(int64(length))
	b.cost.DecodeNew += int64(drafts)
	req.lastPass = b.startPass

	entry := b.addEntry(req, length-1, 1+drafts)
	entry.verifiesDrafts = drafts > 0 && req.outputsPlanned < req.outputLen
	if entry.verifiesDrafts {
		entry.acceptedDrafts = s.acceptance.Tokens(&req.Request, int32(req.outputsPlanned), int32(drafts)) - 1
	}
	s.sample(b, entry, fx)
	return int(entry.numOutputs)
}

// sample assigns an entry its output tokens. An entry beyond the end of the output gets none. Such entries exist
// because the overlap scheduler sees the end one pass late.
func (s *tokenSampler) sample(b *batch, entry *batchEntry, fx *engine.Effects) {
	req := entry.request
	entry.numOutputs = min(1+entry.acceptedDrafts, int32(req.outputLen-req.outputsPlanned))
	req.outputsPlanned += int(entry.numOutputs)
	b.cost.Sampled++
	if entry.numOutputs > 0 && s.numDrafts == 0 && !req.cancelled { // with drafts, Burst events report the tokens instead
		b.extendRun(req, fx)
	}
}
