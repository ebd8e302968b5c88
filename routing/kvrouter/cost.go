package kvrouter

import (
	"math"
	"math/bits"
	"slices"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/routing"
)

// choose picks the target of a request, whose block hashes must be in k.words, by the cost
//
//	cost = prefill_load_scale × max(prefill blocks − credit, 0) + decode blocks
//	       + decode_active_request_weight × active requests
func (k *router) choose(q *request, nowMs float64) (*rankLoad, string) {
	candidates := k.candidates(q.rank)
	least := int64(math.MaxInt64)
	for _, a := range candidates {
		a.shared = 0 // match sets it only where blocks are shared
		least = min(least, a.prefillTokens(nowMs))
	}
	k.blocks.match(k.blockHashes)
	k.costs = k.costs[:0]
	for _, a := range candidates {
		t := k.terms(q, a, a.prefillTokens(nowMs), least)
		cost := float64(k.PrefillLoadScale*max(t.PrefillBlocks-t.Credit, 0)) + float64(t.DecodeBlocks)
		cost += float64(k.DecodeActiveRequestWeight * float64(t.Requests))
		k.costs = append(k.costs, cost)
		q.decision.Weigh(int(a.target), cost, t)
	}
	if k.Temperature > 0 {
		return candidates[k.sample()], "sampled_by_cost"
	}
	return candidates[k.lowest()], "lowest_cost"
}

// terms returns the cost terms of a target. active is its prefill load in tokens, and least is the
// minimum over all candidates.
func (k *router) terms(q *request, a *rankLoad, active, least int64) routing.Terms {
	size := int64(k.env.BlockSize)
	t := routing.Terms{PrefillTokens: active, Requests: a.requests}
	if k.TrackPrefillTokens {
		t.PrefillBlocks = float64(active+q.tokens) / float64(size)
	}
	if k.TrackActiveBlocks {
		t.DecodeBlocks = a.blocks + q.tokens/size - a.shared // the rank's active blocks, plus the prompt's new ones
	}
	if k.OverlapScoreCredit > 0 {
		t.Overlap = q.overlapOn(a)
	}
	decay := 1.0
	if k.OverlapScoreCreditDecay > 0 && t.Overlap > 0 { // a rank with a longer prefill backlog gets less credit
		promptBlocks := (q.tokens + size - 1) / size
		excess := float64(active-least) / float64(size) / float64(promptBlocks)
		decay = 1 / (1 + float64(k.OverlapScoreCreditDecay*excess))
	}
	t.HostOverlap = q.hostOverlapOn(a)
	t.Credit = float64(k.OverlapScoreCredit*decay*float64(t.Overlap)) + float64(k.HostCacheHitWeight*float64(t.HostOverlap))
	return t
}

// lowest returns the index of the lowest cost. Unless ties go to the lowest id, the n-th equal cost replaces the best
// with probability 1/n (reservoir sampling), so that each is equally likely.
func (k *router) lowest() int {
	best := 0
	ties := uint64(1)
	draw := k.Ties != "lowest_id"
	for i := 1; i < len(k.costs); i++ {
		switch {
		case k.costs[i] < k.costs[best]:
			best, ties = i, 1
		case k.costs[i] == k.costs[best] && draw:
			ties++
			if k.draws.below(ties) == 0 {
				best = i
			}
		}
	}
	return best
}

// sample draws an index from the softmax of −cost ÷ (range of costs × temperature).
func (k *router) sample() int {
	low, high := slices.Min(k.costs), slices.Max(k.costs)
	for i, cost := range k.costs {
		k.costs[i] = 0
		if cost > low {
			k.costs[i] = (low - cost) / (high - low) / k.Temperature
		}
	}
	uniform := float64(k.draws.next()>>11) / (1 << 53) // in [0, 1)
	return arrival.Softmax(k.costs, uniform)
}

// wyrand is the generator of the Rust crate fastrand, with which Dynamo breaks ties.
type wyrand struct {
	seed  *arrival.Rand // nil after the first draw
	state uint64
}

// stateOffset maps the default seed, 42, to the generator state with which Dynamo's deterministic replay begins,
// 0xD1A05EED. Other seeds give other states.
var stateOffset = 0xD1A05EED ^ routing.Draws(42).Uint64()

func (w *wyrand) next() uint64 {
	if w.seed != nil {
		w.state, w.seed = w.seed.Uint64()^stateOffset, nil
	}
	w.state += 0x2D358DCCAA6C78A5
	hi, lo := bits.Mul64(w.state, w.state^0x8BB84B93962EACC9)
	return hi ^ lo
}

// below returns a uniform value in [0, n) (Lemire, "Fast random integer generation in an interval",
// 2019).
func (w *wyrand) below(n uint64) uint64 {
	for {
		// -n%n is 2⁶⁴ mod n. A draw with a lower lo would bias the result, and lo >= n only saves that division.
		if hi, lo := bits.Mul64(w.next(), n); lo >= n || lo >= -n%n {
			return hi
		}
	}
}
