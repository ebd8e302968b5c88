package kvrouter

import (
	"math"
	"math/bits"
	"slices"
)

// rankLoad is the load that the router has sent to one rank.
type rankLoad struct {
	worker, rank, target int32

	requests int32
	blocks   int64 // distinct full prompt blocks of active requests
	prefill  int64 // uncached prompt tokens of requests without a first token
	shared   int64 // scratch: leading blocks of a prompt that active requests hold

	// With prefill_load_model latency: the prefills with an estimate, oldest first, and
	// the time at which the oldest began.
	timed    []*request
	anchorMs float64
}

// booking is the load that one request adds to an account.
type booking struct {
	account   *rankLoad
	prefill   int64
	prefillNs uint64 // estimated duration; 0: none
	path      *run   // end of its blocks in the tree
	private   int64  // its blocks that are not in the tree, and so shared with no other request
}

// addLoad adds a request's load to an account. k.words must hold the hashes of the prompt's blocks.
func (k *router) addLoad(q *request, a *rankLoad, nowMs float64) {
	q.account = a
	a.requests++
	if k.TrackActiveBlocks {
		q.path = k.blocks.hold(k.blockHashes, a)
		q.private = max(q.tokens/int64(k.env.BlockSize)-int64(k.blockHashes.Len()), 0)
		a.blocks += q.private
	}
	if !k.TrackPrefillTokens {
		return
	}
	cached := k.cachedTokens(q, a)
	q.prefill = max(q.tokens-cached, 0)
	a.prefill += q.prefill
	if q.prefill == 0 || !k.decays() || k.env.PrefillMs == nil { // no estimate by which the load could decay
		return
	}
	if ms, ok := k.env.PrefillMs(q.prefill, cached); ok {
		q.prefillNs = max(nanoseconds(ms), 1)
		a.timed = append(a.timed, q)
		if len(a.timed) == 1 {
			a.anchorMs = nowMs
		}
	}
}

// unbook takes all that is left of a request's load off its account.
func (k *router) unbook(q *request, nowMs float64) {
	a := q.account
	a.endPrefill(q, nowMs)
	a.requests--
	a.blocks -= q.private
	k.blocks.release(q.path, a)
}

// endPrefill takes a request's prompt tokens off the account. A second call changes nothing.
func (a *rankLoad) endPrefill(q *request, nowMs float64) {
	if q.prefillNs > 0 {
		at := slices.Index(a.timed, q)
		a.timed = slices.Delete(a.timed, at, at+1)
		if at == 0 { // the next prefill begins now
			a.anchorMs = nowMs
		}
	}
	a.prefill -= q.prefill
	q.prefill, q.prefillNs = 0, 0
}

// prefillTokens returns the active prefill load. With prefill_load_model latency, the load falls at the estimated speed
// of the oldest prefill, and goes on falling after that prefill's own tokens are used up.
func (a *rankLoad) prefillTokens(nowMs float64) int64 {
	if len(a.timed) == 0 {
		return a.prefill
	}
	oldest := a.timed[0]
	// done = the oldest prefill's tokens × elapsed time ÷ its estimated time, with a product of 128 bits.
	hi, lo := bits.Mul64(uint64(oldest.prefill), nanoseconds(nowMs-a.anchorMs))
	if hi >= oldest.prefillNs { // the quotient would overflow
		return 0
	}
	done, _ := bits.Div64(hi, lo, oldest.prefillNs)
	return a.prefill - int64(min(done, uint64(a.prefill)))
}

func nanoseconds(ms float64) uint64 { return uint64(min(math.Round(ms*1e6), 1<<62)) }
