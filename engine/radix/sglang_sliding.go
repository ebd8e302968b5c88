package radix

import (
	"fmt"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// retireInterval is how far a decoding request outgrows its window before it frees the excess
// (SGLANG_SWA_EVICTION_INTERVAL).
const retireInterval = 128

// slidingWindows applies the rules for a model's sliding-window layers (SGLang's SWA). Their KV has a pool
// of its own, in which a request frees, or retires, the tokens that have left its window.
type slidingWindows struct {
	pool     *kvcache.Radix
	pageSize int
	cache    *prefixCache

	window int // earlier tokens that a token attends to; 0 for a model without such layers
	kept   int // the window, rounded up to pages under prefix caching: what retiring leaves
}

// windowTokens returns the size of the window pool (SGLang 1.0 HybridSWAPoolConfigurator).
func windowTokens(s *engine.Settings) int {
	tokens := int(float64(s.NumGPUBlocks*s.BlockSize) * s.SGLang.WindowRatio)
	return tokens - tokens%s.BlockSize
}

func (w *slidingWindows) enable(s *engine.Settings, window int) {
	w.pool.AddWindows(window, windowTokens(s))
	w.window = window
	w.kept = window
	if !w.pool.Disabled { // a cached prefix ends on a page, and needs its whole window
		w.kept = w.pool.Up(window)
	}
}

func (w *slidingWindows) enabled() bool { return w.window > 0 }

// retire frees the window pages that q no longer needs at a position, but only once they amount to at least the given
// number of tokens (retire_window_rows).
func (w *slidingWindows) retire(q *request, position, least int) {
	if position-w.window >= q.claim.Retired()+least {
		w.pool.Retire(&q.claim, position-w.kept)
	}
}

// retireDecoding runs before a decode pass allocates. It skips a request in that request's first decode pass.
func (w *slidingWindows) retireDecoding(decoding []*request) {
	for _, q := range decoding {
		if q.hybrid.decodes {
			w.retire(q, q.seqLen()-1, retireInterval)
		}
		q.hybrid.decodes = true
	}
}

// retireUncached frees old windows before a prefill pass allocates, when there is no prefix cache whose inserts would
// free them. Under overlap (depth above 1) it spares the chunk in flight (ScheduleBatch.maybe_evict_swa).
func (w *slidingWindows) retireUncached(b *batch, depth, chunkSize int) {
	for _, entry := range b.entries {
		position := int(entry.before)
		entry.hybrid.chunks++
		if depth > 1 {
			if entry.hybrid.chunks <= 2 {
				continue
			}
			if chunkSize < unlimited {
				position -= chunkSize
			}
		}
		w.retire(entry.request, position, 1)
	}
}

// cacheTokens inserts the first tokens of q into the tree; final says that q has ended. If q has a branching point, up
// to which the tree had pages but no window, the tokens before that point are inserted first. Their window is then
// cached for later requests with the same prefix (SWAComponent.prepare_for_caching_req).
func (w *slidingWindows) cacheTokens(q *request, tokens, pass int, final bool) {
	if branch := q.hybrid.branch; branch > q.claim.Shared() && branch <= tokens {
		q.hybrid.branch = 0
		w.cacheTokens(q, branch, pass, final)
		if !final {
			w.retire(q, tokens-1, 1)
		}
		midPrefill := !final && tokens < q.promptLen
		if branch == tokens || midPrefill { // the tokens after the branching point wait for a later insert
			return
		}
	}
	if !final {
		w.retire(q, tokens-1, 1)
	}
	w.cache.insert(q, tokens, pass)
}

// need returns the window tokens that admission expects a request to take, given its input,
// its output and the chunk limit (estimate_swa_kv_tokens).
func (w *slidingWindows) need(input, output, chunk int) int {
	input = w.pool.Up(input)
	window := w.window
	// The part of a chunk that exceeds the window, the window itself as far as it fills, and a spare page.
	return max(0, min(input, chunk)-window) + min(input+output, window) + w.pageSize
}

// retireThrough has the effect of retireDecoding on q at each position from first to last, for a stretch. After the
// first retirement the others follow at a fixed period, so only the first and the last are carried out.
func (w *slidingWindows) retireThrough(q *request, first, last int) {
	first = max(first, q.claim.Retired()+retireInterval+w.window)
	if first > last {
		return
	}
	w.retire(q, first, retireInterval)
	gap := max(retireInterval+w.window, w.pageSize+w.kept) // from the retired position to the next retirement
	period := w.pool.Down(gap - w.kept)                    // tokens that each later retirement frees
	if next := q.claim.Retired() + gap; next <= last {
		w.retire(q, last-(last-next)%period, retireInterval)
	}
}

// shortage returns the reason for rejecting a request that needs so many window tokens.
func (w *slidingWindows) shortage(tokens int) string {
	return fmt.Sprintf("needs_blocks: %d of %d for sliding windows", w.pool.Up(tokens)/w.pageSize, w.pool.Side().Size()/w.pageSize)
}

// windowsLeft returns the window tokens that the batch has not reserved.
func (a *admission) windowsLeft() int {
	if !a.sliding.enabled() {
		return unlimited
	}
	return a.pool.Side().Available() - a.reservedWindows
}

// windowLimit returns the longest chunk for which the windows of a waiting request fit, or 0 if it must wait. The chunk
// is cut below the budget only if even an empty window pool would be too small (SWAPrefillBudget.check_prefill).
func (a *admission) windowLimit(q *request) int {
	output := min(max(q.outputsLeft(), 0), a.outputClip)
	switch need := a.sliding.need(q.seqLen()-q.hit, output, a.chunkLeft); {
	case need < a.windowsLeft():
		return a.chunkLeft
	case need < a.pool.Side().Size() || a.chunkSize == unlimited:
		return 0
	}
	return min(a.chunkLeft, a.pool.Down(max(0, a.windowsLeft()-a.sliding.need(0, output, 0))))
}
