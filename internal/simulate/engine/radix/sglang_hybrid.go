package radix

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// secondPool describes the pool that a hybrid model has beside its pages. It returns the window of its sliding-window
// layers in tokens, or the number of its Mamba states. Both are 0 for full attention. SGLang's window leaves out the
// token itself.
func secondPool(s *engine.Settings) (window, states int) {
	if s.Layout == nil {
		return 0, 0
	}
	switch l := s.Layout.Layers[0]; l.Kind {
	case capacity.Window:
		return max(1, l.Window-1), 0
	case capacity.State:
		return 0, max(1, s.Layout.States)
	}
	return 0, 0
}

// addSecondPool gives the rank of a hybrid model its pool of windows or states.
func addSecondPool(r *Rank, s *engine.Settings) {
	switch window, states := secondPool(s); {
	case window > 0:
		r.slidingWindows.enable(s, window)
	case states > 0:
		r.pool.AddStates(states)
		r.recurrentStates.stateRules = newStateRules(s)
		r.maxRunning = min(r.maxRunning, StateCap(s))
	}
}

// StateCap returns how many requests a rank's pool of recurrent states lets run at once, or 0 if it
// has no such pool (SGLang 1.0 KVCacheConfigurator.resolve_max_num_reqs).
func StateCap(s *engine.Settings) int {
	_, states := secondPool(s)
	if states == 0 {
		return 0
	}
	return states / reservedStatesPerRequest(s)
}

// Holds returns how many decoding requests fit into the pools of a rank, if each has computed the given number of
// tokens and they share no pages. A request outgrows its window by up to retireInterval before it frees the excess.
func Holds(s *engine.Settings, tokens int) int {
	roundUp := func(tokens int) int { return (tokens + s.BlockSize - 1) / s.BlockSize * s.BlockSize }
	maxRequests := s.NumGPUBlocks * s.BlockSize / roundUp(tokens)
	switch window, states := secondPool(s); {
	case window > 0:
		windowsEach := roundUp(min(tokens, roundUp(window)+retireInterval))
		return min(maxRequests, windowPoolTokens(s)/windowsEach)
	case states > 0:
		return min(maxRequests, StateCap(s))
	}
	return maxRequests
}

// checkSecondPool rejects settings with which SGLang does not start: a second pool that is too small for one request,
// or a page size that does not suit the Mamba states.
func checkSecondPool(engineProblems, sglangProblems *setting.Problems, s *engine.Settings) {
	switch window, states := secondPool(s); {
	case window > 0:
		if neededTokens := window + s.BlockSize; windowPoolTokens(s) <= neededTokens {
			tooSmall := usererr.New(
				"%s is %v, which leaves %d tokens for the sliding-window pool, but one request needs more than %d",
				usererr.This, s.SGLang.WindowRatio, windowPoolTokens(s), neededTokens).
				Remedy("Raise it, or raise %s.", usererr.Key("engine.num_gpu_blocks"))
			sglangProblems.Add(setting.Invalid("swa_full_tokens_ratio", s.SGLang.WindowRatio, tooSmall))
		}
	case states > 0:
		if StateCap(s) <= 0 {
			minStates := reservedStatesPerRequest(s) * s.DPSize
			valid := fmt.Sprintf("at least %d, the Mamba states of one request per DP rank", minStates)
			tooSmall := usererr.Invalid(usererr.This, states*s.DPSize, valid).
				Remedy("Add %s, or leave it unset and raise %s.",
					usererr.This.To(minStates), usererr.Sibling("mamba_full_memory_ratio"))
			sglangProblems.Add(setting.Invalid("max_mamba_cache_size", states*s.DPSize, tooSmall))
		}

		chunk := s.Layout.StateChunk
		fitsGrid := !newStateRules(s).hasBuffer() || max(chunk, s.BlockSize)%min(chunk, s.BlockSize) == 0
		engineProblems.Check(fitsGrid, "block_size", s.BlockSize,
			fmt.Sprintf("a divisor or a multiple of %d, the grid on which SGLang saves Mamba states", chunk))
	}
}

// cacheTokens inserts tokens [0, tokens) of req into the tree. final is true if the request has ended. With full
// attention, the node is split at the end of the prompt (Favor), so that the output can be evicted separately.
func (p *sglangPlanner) cacheTokens(req *request, tokens, pass int, final bool) {
	switch {
	case p.pool.Disabled:
	case p.slidingWindows.enabled():
		p.slidingWindows.cacheTokens(req, tokens, pass, final)
	case p.recurrentStates.enabled():
		p.recurrentStates.cacheTokens(req, tokens, pass, final)
	default:
		p.cache.insert(req, tokens, pass)
		p.pool.Favor(&req.claim, req.promptLen)
	}
}

// uncheckedSettings names the chosen settings for which no test compares the decisions with real SGLang, or returns "".
func uncheckedSettings(s *engine.Settings) string {
	if window, states := secondPool(s); window+states > 0 && s.Speculative != nil {
		return "sliding-window or Mamba layers under speculative decoding"
	}
	return ""
}

// uncheckedSettings05 is [uncheckedSettings] for SGLang 0.5, for whose second pools no decisions are recorded.
func uncheckedSettings05(s *engine.Settings) string {
	if window, states := secondPool(s); window+states > 0 {
		return "sliding-window or Mamba layers"
	}
	return ""
}
