package radix

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/internal/lora"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Rank is one SGLang scheduler with its KV pages. It implements [engine.Rank].
//
// It owns the requests and the pool, and its methods move requests between the parts below. What runs in a pass is up
// to the planner. Every live request is in requests, whichever other list it is in.
type Rank struct {
	planner planner

	// These are fixed once New returns.
	pageSize         int
	contextLen       int // maximum sequence length
	maxRunning       int
	chunkSize        int   // token budget of a prefill pass (chunked_prefill_size), or unlimited
	maxPrefillTokens int   // max_prefill_tokens
	outputClip       int   // cap on a request's output estimate at admission
	prefillInterval  int   // prefill-free passes after each prefill
	depth            int   // passes that may be in flight
	inGroup          bool  // one of several data-parallel ranks
	inPipeline       bool  // its model is split into stages
	missingPriority  int   // the priority of a request that was sent without one
	latencyWindow    int64 // see [engine.Settings.PricedWindow]
	settlesLate      bool  // passes may stay unsettled after [Rank.Skip] returns

	requests requestTable
	waiting  []*request
	running  []*request // the decode batch
	handoffs handoffQueues

	adapterSlots lora.Slots

	pool            *kvcache.Radix
	cache           prefixCache
	slidingWindows  slidingWindows
	recurrentStates recurrentStates
	lowerTiers      engine.Lower // the host cache and the tiers below it; may be nil

	passes        passQueue
	unsettled     unsettledPasses
	sums          decodeSums
	sampler       tokenSampler
	newTokenRatio newTokenRatio
	intervalLeft  int            // passes for which prefills still have to wait
	inStep        bool           // between Schedule and Stepped
	rejections    engine.Effects // emitted when a pass completes
	crashReason   string         // empty unless the engine has crashed
}

// planner is the part of a rank in which SGLang and AISimulate differ. Both implementations embed
// the [Rank] that they plan for.
type planner interface {
	// rejectReason returns why a non-empty prompt can never be served, or "".
	rejectReason(call *engine.Request) string
	// setLengths sets a new request's output limit and length, and its rejectReason if it is too long.
	setLengths(req *request)
	enqueue(req *request)
	// defersAbort reports whether a cancelled running request keeps its pages until its next result.
	defersAbort() bool
	// wake signals an external change to the queue or the pool.
	wake()

	// plan fills the next batch. If it stays empty, retry reports whether another call may decide
	// differently.
	plan(b *batch, fx *engine.Effects) (retry bool)
	// afterStep is called after each plan; see [engine.Coupled].
	afterStep(prefills, computes bool)
	// cacheRequest inserts a request's leading tokens, computed in the given pass, into the tree.
	cacheRequest(req *request, tokens, pass int)
	// afterPrefill is called when a request's last chunk completes, unless its pages are then freed.
	afterPrefill(req *request, tokens, pass int)

	// stretchLimit returns how many of the next passes, at most limit, decode without other work.
	stretchLimit(limit int) int
	// decodeDemand returns the free tokens needed to run n decode passes without eviction.
	decodeDemand(n int) int
	// evictAhead performs the evictions of n such passes.
	evictAhead(n int)
	// afterPasses updates the planner's counters for n passes that were scheduled in bulk, or in which the rank rested.
	afterPasses(n int)

	// reserveHandoffs allocates pages for the hand-offs at the front of the queue.
	reserveHandoffs(fx *engine.Effects)
}

// unlimited means no limit. It leaves room for additions without overflow.
const unlimited = math.MaxInt / 2

var (
	_ engine.Rank       = (*Rank)(nil)
	_ engine.Rester     = (*Rank)(nil)
	_ engine.Coupled    = (*Rank)(nil)
	_ engine.Speculator = (*Rank)(nil)
)

// New creates an empty rank from settings that [Resolve] has accepted.
func New(s *engine.Settings) *Rank {
	sglang := &s.SGLang
	r := &Rank{
		pageSize: s.BlockSize, contextLen: optional.Or(s.MaxModelLen, math.MaxInt32), maxRunning: s.MaxNumSeqs,
		chunkSize: chunkSizeOf(s), maxPrefillTokens: sglang.MaxPrefillTokens, outputClip: sglang.ClipMaxNewTokens,
		prefillInterval: sglang.PrefillDecodeInterval, depth: 1, latencyWindow: s.PricedWindow,
		inGroup: s.DPSize > 1, inPipeline: s.Stages > 1,
	}

	if s.Speculative != nil {
		r.sampler = tokenSampler{numDrafts: s.Speculative.NumTokens, acceptance: s.Speculative.NewAcceptance(0)}
	}

	if version, isSGLang := versionByName[s.Rules]; isSGLang {
		r.planner = newSGLangPlanner(r, s, version)
	} else {
		r.planner = newAISimulatePlanner(r, s)
	}

	// Only the overlap scheduler keeps a batch in flight from one part of a stretch to the next. Sliding windows and
	// adapters need each request in each part.
	overlaps := r.depth > 1 && !r.inPipeline
	r.settlesLate = overlaps && !r.slidingWindows.enabled() && !r.adapterSlots.Enabled()
	return r
}

// setPool gives the rank and its parts their pages. The planner chooses the rules of the tree.
func (r *Rank) setPool(pages int, rules kvcache.RadixRules) {
	r.pool = kvcache.NewRadix(pages, r.pageSize, rules)
	r.cache = prefixCache{pool: r.pool, pageSize: r.pageSize, passes: &r.passes}
	r.slidingWindows = slidingWindows{pool: r.pool, pageSize: r.pageSize, cache: &r.cache}
	r.recurrentStates = recurrentStates{pool: r.pool, cache: &r.cache}
}

// Speculate implements [engine.Speculator].
func (r *Rank) Speculate(a engine.Acceptance) { r.sampler.acceptance = a }

// Depth implements [engine.Rank].
func (r *Rank) Depth() int { return r.depth }

// Refuse implements [engine.Rank].
func (r *Rank) Refuse(call *engine.Request) string {
	if call.InputTokens == 0 {
		return "empty_prompt"
	}
	return r.planner.rejectReason(call)
}

func tooLongReason(promptLen, maxLen int) string {
	return fmt.Sprintf("max_model_len: %d of %d", promptLen, maxLen)
}

func (r *Rank) pageShortageReason(tokens int) string {
	return fmt.Sprintf("needs_blocks: %d of %d", r.pool.Up(tokens)/r.pageSize, r.pool.Size()/r.pageSize)
}

// Submit implements [engine.Rank].
func (r *Rank) Submit(call *engine.Request) {
	req := r.newRequest(call, stateWaiting)
	r.requests.setComputed(req, 0)
	r.planner.enqueue(req)
}

// Cancel implements [engine.Rank]. Under SGLang's rules a running request keeps its
// pages until its next result, and is cached then.
func (r *Rank) Cancel(row int32, fx *engine.Effects) bool {
	r.settle()
	r.sums.clear()
	req := r.requests.find(row)
	// The request may have been rejected, with its event still to come.
	if req == nil {
		n := len(r.rejections.Events)
		r.rejections.Events = slices.DeleteFunc(r.rejections.Events, func(e engine.Event) bool { return e.Row == row })
		return len(r.rejections.Events) < n
	}
	if req.state == stateHeld {
		r.Release(row, fx)
		return true
	}

	r.flushOutputs(req, fx)
	req.cancelled = true
	req.Hold = false
	if req.state == stateRunning && r.planner.defersAbort() {
		return true
	}

	if req.state == stateLoading {
		r.lowerTiers.Forget(row)
	}
	if req.claim.Held() > 0 {
		r.planner.wake()
	}
	if req.state == stateRunning {
		r.running = slices.DeleteFunc(r.running, func(other *request) bool { return other == req })
	}

	r.removeRequest(req)
	r.waiting = slices.DeleteFunc(r.waiting, isGone)
	r.handoffs.dropGone()
	r.reserveIfIdle(fx)
	return true
}

// Abandon implements [engine.Rank].
func (r *Rank) Abandon(fx *engine.Effects) {
	r.settle()
	for _, req := range r.requests.live {
		r.flushOutputs(req, fx)
	}
}

// Stuck implements [engine.Rank]. The reason names what the request lacks: the prefill budget, the pool of the sliding
// windows, or else pages.
func (r *Rank) Stuck() (row int32, reason string, ok bool) {
	if r.crashReason != "" {
		return r.requests.live[0].row, r.crashReason, true
	}
	req := r.stuckRequest()
	if req == nil {
		return 0, "", false
	}

	need := r.pool.Up(req.seqLen()) + min(req.outputsLeft(), r.outputClip) + 1 // tokens that admission asks for
	fitsPool := need+r.pageSize < r.pool.Size()
	if n := min(r.pool.Up(req.seqLen()), r.chunkSize); fitsPool && n > r.maxPrefillTokens {
		return req.row, fmt.Sprintf("needs_budget: %d of %d", n, r.maxPrefillTokens), true
	}
	if fitsPool && r.slidingWindows.enabled() {
		windowTokens := r.slidingWindows.tokensNeeded(req.seqLen(), req.outputsLeft(), r.chunkSize)
		return req.row, r.slidingWindows.shortageReason(max(windowTokens, r.pool.Side().Size()+1)), true
	}
	return req.row, r.pageShortageReason(max(need, r.pool.Size()+1)), true
}

// stuckRequest returns the request to give up after an empty plan, or nil if a pass or a transfer may still free pages.
func (r *Rank) stuckRequest() *request {
	transfers := r.requests.countByState[stateLoading] +
		r.requests.countByState[stateReserved] +
		r.requests.countByState[stateHeld]
	if r.passes.inFlight() > 0 || transfers > 0 {
		return nil
	}
	for _, list := range [][]*request{r.running, r.waiting, r.requests.live} {
		if len(list) > 0 {
			return list[0]
		}
	}
	return nil
}

// Load implements [engine.Rank]: the gauges of the queue and the pool.
func (r *Rank) Load() engine.Load {
	return engine.Load{
		Waiting: len(r.requests.live) - r.requests.countByState[stateRunning] -
			r.requests.countByState[stateHeld] + len(r.rejections.Events),
		Running:       r.requests.countByState[stateRunning],
		BlocksUsed:    (r.pool.Size() - r.pool.Available()) / r.pageSize,
		BlocksCached:  r.pool.Evictable() / r.pageSize,
		BlocksTotal:   r.pool.Size() / r.pageSize,
		PrefillTokens: r.requests.backlogTokens,
	}
}

// Resident implements [engine.Rank].
func (r *Rank) Resident(prompt *token.Seq) int { return r.cache.hitLen(prompt) }

// tokenCapacity returns the total and the available tokens of the pool. With sliding windows every token needs room in
// the window pool too, so the smaller values of the two pools count.
func (r *Rank) tokenCapacity() (size, available int) {
	size = r.pool.Size()
	available = r.pool.Available()
	if r.slidingWindows.enabled() {
		return min(size, r.pool.Side().Size()), min(available, r.pool.Side().Available())
	}
	return size, available
}
