package paged

import (
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/latency/capacity"
)

// rules is a rule set as data: the differences between the schedulers, and the settings that only some of them have.
// The functions at the end of this file show which engine sets each field. docs/design/schedulers.md names the sources.
type rules struct {
	blockSize   int32
	maxModelLen int32 // 0: no limit
	chunking    bool  // enable_chunked_prefill
	caching     bool  // enable_prefix_caching

	pricedWindow int64 // as in [engine.Settings]

	maxRunning int   // requests
	budget     int32 // tokens per pass
	depth      int   // maximum passes in flight
	nullBlocks int32 // blocks that are never allocated

	// refusesInPass: the scheduler, not the front end, rejects a request that can never be served.
	refusesInPass bool
	// endsWithoutTokens: a request for zero output tokens runs instead of being rejected.
	endsWithoutTokens bool
	// cutsOutput: the output is truncated to fit the KV pool.
	cutsOutput bool

	// admitsAtZeroBudget: a request that needs no token is admitted without budget.
	admitsAtZeroBudget bool
	// unchunkedWhole: without chunking, all known tokens must fit the budget, not only the prompt.
	unchunkedWhole bool
	// usesFullHit: a fully cached prompt computes nothing, instead of its last block.
	usesFullHit bool
	// reserveFullISL: all known tokens must fit at admission, not only the first chunk
	// (vLLM's scheduler_reserve_full_isl).
	reserveFullISL bool
	// reservesOutput: the whole output must fit too, so no request is ever preempted.
	reservesOutput bool
	watermark      int32 // blocks kept free at an admission while others run
	// byPriority: the queue is ordered by priority, and a preempted request returns to
	// its place instead of the front.
	byPriority bool
	// sortWindow is the number of waiting requests to sort by cached prefix while KV usage is at least
	// sortUsage; 0 disables sorting.
	sortWindow int
	sortUsage  float64
	// chunkCap is long_prefill_token_threshold, the most tokens of one request in a pass; 0: no cap. If adaptive is
	// set, the cap is at least fairShare divided by the number of requests.
	chunkCap, fairShare int32
	adaptive            bool
	// ownCadence: the rank counts the steps of prefill_schedule_interval itself, because it is in no [engine.Group].
	ownCadence bool
	// detachedCheckpoints: a request does not hold the Mamba state that is saved inside its chunk.
	detachedCheckpoints bool

	victim victim
	// selfEndsWalk: a request that preempts itself ends the scheduling of running requests.
	selfEndsWalk bool
	// recomputeIsPrefill: recomputed output tokens cost prefill time.
	recomputeIsPrefill bool

	speculationRules
	pipeline
	// reservesSingly selects AISimulate's hand-offs: a decode pool makes one reservation at a time, ahead of preempted
	// requests, and computes no prompt token. vLLM instead reserves for all requests that fit once the queue is empty,
	// and recomputes the last prompt token.
	reservesSingly bool
}

// speculationRules are all zero for plain decoding at a depth of 1 or 2.
type speculationRules struct {
	drafts int32 // num_speculative_tokens
	// tokensOnSchedule: a pass's tokens are drawn when it is scheduled, as in AISimulate (burst.go).
	tokensOnSchedule bool
	// tokensOnCompletion: a pass's tokens are known only when it completes (verify.go). This holds for vLLM's
	// speculation, and even without drafts for pipelines and for depths above 2.
	tokensOnCompletion bool
	lookahead          int32 // KV slots for the draft model, beyond the tokens of a pass
	// dropsHitBlock: the last block of a cache hit is computed again for the draft model.
	dropsHitBlock bool
	// hashesNextToken: a block's identity includes the token after it.
	hashesNextToken bool
	// registersOnUpdate: accepted tokens are cached when their pass completes, not only when the next
	// is scheduled.
	registersOnUpdate bool
}

// victim selects the running request to preempt.
type victim uint8

const (
	lastRunning victim = iota
	firstRunning
	worstRunning // largest (priority, arrival)
)

// peakTokens returns the most KV slots that a request with a prompt and an output limit needs to make progress when it
// runs alone.
func (r *rules) peakTokens(prompt, limit int32) int64 {
	n := int64(prompt) + int64(limit)
	if !r.tokensOnSchedule && limit > 0 { // the last token is never computed
		n += int64(r.drafts+r.lookahead) - 1
	}
	if r.maxModelLen > prompt {
		n = min(n, int64(r.maxModelLen))
	}
	return n
}

// oneByOne reports whether requests are scheduled individually, outside the decode set.
func (r *rules) oneByOne() bool { return r.tokensOnSchedule || r.tokensOnCompletion }

// rulesOf returns the rules of resolved settings.
func rulesOf(s *engine.Settings) rules {
	r := versionOf(s).rules(s)
	r.blockSize = int32(s.BlockSize)
	r.maxModelLen = int32(optional.Or(s.MaxModelLen, 0))
	r.chunking = s.EnableChunkedPrefill
	r.caching = s.EnablePrefixCaching
	r.pricedWindow = s.PricedWindow
	r.addStages(s)
	return r
}

// aisimulate is the vLLM model of AISimulate 0.13 (engine/scheduler/vllm/core.rs).
func aisimulate(s *engine.Settings) rules {
	r := rules{
		maxRunning: s.MaxNumSeqs, budget: int32(s.MaxNumBatchedTokens), depth: 1,
		refusesInPass: true, endsWithoutTokens: true, admitsAtZeroBudget: true, reserveFullISL: true, reservesSingly: true,
	}
	if s.AISimulate.PreemptionMode == "fifo" {
		r.victim = firstRunning
	}
	if spec := s.Speculative; spec != nil {
		r.drafts = int32(spec.NumTokens)
		r.tokensOnSchedule = true
		r.dropsHitBlock = spec.HasDraftModel()
	}
	return r
}

// trtllm is the TensorRT-LLM model of AISimulate 0.13 (engine/scheduler/vllm/policy.rs).
// AISimulate lacks max_utilization, which follows TensorRT-LLM's capacity scheduler.
func trtllm(s *engine.Settings) rules {
	r := aisimulate(s)
	r.cutsOutput = true
	r.usesFullHit = true
	r.dropsHitBlock = false
	if s.TRTLLM.CapacityPolicy == maxUtilization {
		r.reserveFullISL = false
		r.selfEndsWalk = true
		r.recomputeIsPrefill = true
	} else {
		r.reservesOutput = true
	}
	return r
}

// vllm032 is Scheduler.schedule of vLLM 0.32 (v1/core/sched/scheduler.py).
func vllm032(s *engine.Settings) rules {
	v := &s.VLLM
	r := rules{
		maxRunning: optional.Or(v.MaxNumActiveSeqs, s.MaxNumSeqs),
		budget:     int32(optional.Or(v.MaxNumScheduledTokens, s.MaxNumBatchedTokens)),
		depth:      1, nullBlocks: 1,
		unchunkedWhole: true, recomputeIsPrefill: true, selfEndsWalk: true,
		watermark:      int32(math.Floor(v.Watermark * float64(s.NumGPUBlocks))),
		reserveFullISL: v.ReserveFullISL,
		chunkCap:       int32(v.LongPrefillTokenThreshold),
		fairShare:      int32(s.MaxNumBatchedTokens),
		adaptive:       v.LongPrefillAdaptive && v.LongPrefillTokenThreshold > 0,
	}
	if v.AsyncScheduling {
		r.depth = 2
	}
	if v.Policy == "priority" {
		r.victim = worstRunning
		r.byPriority = true
	}
	if spec := s.Speculative; spec != nil {
		r.drafts = int32(spec.NumTokens)
		r.tokensOnCompletion = true
		if spec.HasDraftModel() {
			r.lookahead = r.drafts
			r.dropsHitBlock = true
		} else {
			r.depth = 1 // n-gram drafts switch asynchronous scheduling off
		}
		r.registersOnUpdate = r.depth > 1
	}
	return r
}

// vllm035 applies the changes between vLLM 0.32 and 0.35.
func vllm035(s *engine.Settings) rules {
	r := vllm032(s)
	v := &s.VLLM
	r.selfEndsWalk = !r.byPriority
	r.ownCadence = s.DPSize == 1 && s.PrefillScheduleInterval > 1
	r.hashesNextToken = r.dropsHitBlock // with a draft model, hashing the next token replaces dropping a block
	r.dropsHitBlock = false
	if v.AsyncScheduling {
		r.depth = optional.Or(v.AsyncDepth, 2)
	}
	// The sums over decoding requests allow for one token in flight, not for several.
	r.tokensOnCompletion = r.tokensOnCompletion || r.depth > 2
	r.registersOnUpdate = r.tokensOnCompletion
	if !s.EnableChunkedPrefill {
		r.chunkCap = 0
		r.adaptive = false
	} else if !s.Layout.Has(capacity.State) || !s.EnablePrefixCaching {
		r.leastChunk = int32(optional.Or(v.MicrobatchMinTokens, 4096))
	}
	if s.EnablePrefixCaching && !r.byPriority {
		r.sortWindow = v.CacheAwareWindow
		r.sortUsage = optional.Or(v.CacheAwareThreshold, 0.5)
	}
	return r
}

// vllm036 applies the changes between vLLM 0.35 and 0.36 (MambaManager).
func vllm036(s *engine.Settings) rules {
	r := vllm035(s)
	r.detachedCheckpoints = true
	return r
}
