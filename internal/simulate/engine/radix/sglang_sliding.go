package radix

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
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

	window     int // earlier tokens that a token attends to; 0 for a model without such layers
	keptTokens int // the window, rounded up to pages under prefix caching: what retiring leaves
}

// windowPoolTokens returns the size of the window pool (SGLang 1.0 HybridSWAPoolConfigurator).
func windowPoolTokens(s *engine.Settings) int {
	tokens := int(float64(s.NumGPUBlocks*s.BlockSize) * s.SGLang.WindowRatio)
	return tokens - tokens%s.BlockSize
}

func (w *slidingWindows) enable(s *engine.Settings, window int) {
	w.pool.AddWindows(window, windowPoolTokens(s))
	w.window = window
	w.keptTokens = window
	if !w.pool.Disabled { // a cached prefix ends on a page, and needs its whole window
		w.keptTokens = w.pool.Up(window)
	}
}

func (w *slidingWindows) enabled() bool { return w.window > 0 }

// retire frees the window pages that req no longer needs at a position, but only once they amount to at least the given
// number of tokens (retire_window_rows).
func (w *slidingWindows) retire(req *request, position, minTokens int) {
	if position-w.window >= req.claim.Retired()+minTokens {
		w.pool.Retire(&req.claim, position-w.keptTokens)
	}
}

// retireDecoding runs before a decode pass allocates. It skips a request in that request's first decode pass.
func (w *slidingWindows) retireDecoding(decoding []*request) {
	for _, req := range decoding {
		if req.hybrid.hasDecoded {
			w.retire(req, req.seqLen()-1, retireInterval)
		}
		req.hybrid.hasDecoded = true
	}
}

// retireUncached frees old windows before a prefill pass allocates, when there is no prefix cache whose inserts would
// free them. Under overlap (depth above 1) it spares the chunk in flight (ScheduleBatch.maybe_evict_swa).
func (w *slidingWindows) retireUncached(b *batch, depth, chunkSize int) {
	for _, entry := range b.entries {
		position := int(entry.offset)
		entry.hybrid.numChunks++
		if depth > 1 {
			if entry.hybrid.numChunks <= 2 {
				continue
			}
			if chunkSize < unlimited {
				position -= chunkSize
			}
		}
		w.retire(entry.request, position, 1)
	}
}

// cacheTokens inserts tokens [0, tokens) of req into the tree. final is true if req has ended. If req has a branching
// point, up to which the tree had pages but no window, the tokens before that point are inserted first. Their window is
// then cached for later requests with the same prefix (SWAComponent.prepare_for_caching_req).
func (w *slidingWindows) cacheTokens(req *request, tokens, pass int, final bool) {
	if branch := req.hybrid.branchPoint; branch > req.claim.Shared() && branch <= tokens {
		req.hybrid.branchPoint = 0
		w.cacheTokens(req, branch, pass, final)
		if !final {
			w.retire(req, tokens-1, 1)
		}
		midPrefill := !final && tokens < req.promptLen
		if branch == tokens || midPrefill { // the tokens after the branching point wait for a later insert
			return
		}
	}

	if !final {
		w.retire(req, tokens-1, 1)
	}
	w.cache.insert(req, tokens, pass)
}

// tokensNeeded returns the window tokens that admission expects a request to take, given its input,
// its output and the chunk limit (estimate_swa_kv_tokens).
func (w *slidingWindows) tokensNeeded(input, output, chunk int) int {
	input = w.pool.Up(input)
	window := w.window
	// The part of a chunk that exceeds the window, the window itself as far as it fills, and a spare page.
	return max(0, min(input, chunk)-window) + min(input+output, window) + w.pageSize
}

// retireThrough has the effect of retireDecoding on req at each position in [first, last], for a stretch. After the
// earliest retirement the others follow at a fixed period, so only the earliest and the latest are carried out.
func (w *slidingWindows) retireThrough(req *request, first, last int) {
	first = max(first, req.claim.Retired()+retireInterval+w.window)
	if first > last {
		return
	}
	w.retire(req, first, retireInterval)

	gap := max(retireInterval+w.window, w.pageSize+w.keptTokens) // from the retired position to the next retirement
	period := w.pool.Down(gap - w.keptTokens)                    // tokens that each later retirement frees
	if next := req.claim.Retired() + gap; next <= last {
		w.retire(req, last-(last-next)%period, retireInterval)
	}
}

// shortageReason returns the reason for rejecting a request that needs the given number of window tokens.
func (w *slidingWindows) shortageReason(tokens int) string {
	return fmt.Sprintf("needs_blocks: %d of %d for sliding windows",
		w.pool.Up(tokens)/w.pageSize, w.pool.Side().Size()/w.pageSize)
}

// windowTokensLeft returns the window tokens that the batch has not reserved.
func (a *prefillAdder) windowTokensLeft() int {
	if !a.slidingWindows.enabled() {
		return unlimited
	}
	return a.pool.Side().Available() - a.reservedWindows
}

// windowLimit returns the longest chunk for which the windows of a waiting request fit, or 0 if it must wait. The chunk
// is cut below the budget only if even an empty window pool would be too small (SWAPrefillBudget.check_prefill).
func (a *prefillAdder) windowLimit(req *request) int {
	output := min(max(req.outputsLeft(), 0), a.outputClip)
	switch need := a.slidingWindows.tokensNeeded(req.seqLen()-req.hitLen, output, a.chunkLeft); {
	case need < a.windowTokensLeft():
		return a.chunkLeft
	case need < a.pool.Side().Size()-a.lockedWindows || a.chunkSize == unlimited:
		return 0
	}
	return min(a.chunkLeft, a.pool.Down(max(0, a.windowTokensLeft()-a.slidingWindows.tokensNeeded(0, output, 0))))
}
