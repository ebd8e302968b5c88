package radix

import (
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
)

// recurrentStates applies the rules for a model's recurrent (Mamba) layers. Their states have a pool of their own, and
// a prefix is a hit only up to a position at which a state was saved. A request's branching point is where its prompt
// diverges from the tree, if no state is cached there. The request tries to save a state at that point, for later
// requests with the same prefix.
type recurrentStates struct {
	pool       *kvcache.Radix
	cache      *prefixCache
	stateRules // zero for a model without such layers

	cachesEachChunk, cachesPromptEnd bool // see [versionRules]
}

// stateRules says how many states a request holds, and when it saves one.
type stateRules struct {
	statesPerRequest int // states of a running request: its current one, and buffers for saved ones
	// A request with buffers saves a state at multiples of prefillGrid tokens in a prefill, and at multiples of
	// decodeInterval tokens while it decodes.
	prefillGrid, decodeInterval int
}

// hasBuffer reports whether a request can save a state while its current one moves on (extra_buffer).
func (s stateRules) hasBuffer() bool { return s.statesPerRequest > 1 }

// hybridProgress is a request's progress towards positions at which later requests can resume.
type hybridProgress struct {
	hasDecoded    bool // it has decoded since its admission
	branchPoint   int  // the tree had pages up to here, but no window or state; 0: no such point
	savedPosition int  // position of the state in its buffer; 0: none
	numChunks     int  // prefill passes since its admission, counted for windows without a cache
}

// newStateRules follows the default mamba_radix_cache_strategy: extra_buffer under overlap or with
// pages of several tokens, and otherwise no_buffer.
func newStateRules(s *engine.Settings) stateRules {
	rules := stateRules{statesPerRequest: 1, prefillGrid: max(s.Layout.StateChunk, s.BlockSize)}
	rules.decodeInterval = s.SGLang.TrackInterval
	for rules.decodeInterval%rules.prefillGrid != 0 { // up to the least common multiple
		rules.decodeInterval += s.SGLang.TrackInterval
	}

	switch {
	case !s.EnablePrefixCaching:
	case !s.SGLang.DisableOverlap: // two buffers under overlap
		rules.statesPerRequest += 2
	case s.BlockSize > 1:
		rules.statesPerRequest++
	}
	return rules
}

// reservedStatesPerRequest returns how many states SGLang sets aside for each running request: the request's own
// states, the state that it has locked in the tree, and the next state that it inserts (_calculate_mamba_ratio).
func reservedStatesPerRequest(s *engine.Settings) int {
	if !s.EnablePrefixCaching {
		return 1
	}
	return newStateRules(s).statesPerRequest + 2
}

func (s *recurrentStates) enabled() bool { return s.statesPerRequest > 0 }

// recordBranch records the branching point of req: how far the tree has its pages, if that is beyond the resumable hit.
func (a *prefillAdder) recordBranch(req *request) {
	branch := a.pool.Peek(req.claim.Content, req.seqLen()-1)
	if a.recurrentStates.enabled() {
		branch -= branch % a.recurrentStates.prefillGrid
	}

	req.hybrid.branchPoint = 0
	if branch > req.hitLen {
		req.hybrid.branchPoint = branch
	}
}

// statesFit returns true if the state pool has room for req beside the requests of this batch. If so, and req has a
// hit, req takes one state at once, for its copy of the cached state. The cap on running requests guarantees the room,
// unless hand-offs or loads hold states.
func (a *prefillAdder) statesFit(req *request) bool {
	need := a.recurrentStates.statesPerRequest
	for _, entry := range a.batch.entries {
		need += a.recurrentStates.statesPerRequest - a.pool.Side().Owned(&entry.claim)
	}
	return need <= a.pool.Side().Available() && a.pool.HoldStates(&req.claim, min(req.hitLen, 1))
}

// branchCut returns the length at which a chunk ends at the branching point, or 0 if the chunk need not be cut
// (_mamba_branch_cut). The uncut chunk covers at most tokens [from, from+limit). A chunk saves only one state. If no
// later chunk would save a state, this chunk must save the prompt's last one, so the state at the branching point needs
// a chunk of its own. SGLang 0.5 cuts no chunk.
func (s *recurrentStates) branchCut(req *request, from, limit int) int {
	if !s.hasBuffer() || s.cachesEachChunk {
		return 0
	}

	toBranch := req.hybrid.branchPoint - from
	onGrid := toBranch > 0 && toBranch%s.prefillGrid == 0
	savesAfterBranch := req.seqLen()-req.hybrid.branchPoint >= s.prefillGrid
	laterChunkSaves := req.seqLen()-from-limit >= s.prefillGrid
	if onGrid && savesAfterBranch && !laterChunkSaves {
		return toBranch
	}
	return 0
}

// startChunks gives the requests of a prefill batch their states, and notes which state each chunk will save. That is
// the last one on the grid, or the one at the branching point if a later chunk will save a further state. SGLang 0.5
// always prefers the branching point (_mamba_radix_cache_v2_req_prepare_for_extend).
func (s *recurrentStates) startChunks(b *batch) {
	grid := s.prefillGrid
	for _, entry := range b.entries {
		s.pool.HoldStates(&entry.claim, s.statesPerRequest)
		if !s.hasBuffer() || int(entry.tokens) < grid {
			continue
		}

		entry.hybrid.savedPosition = entry.kvLen - int(entry.tokens)%grid
		toBranch := entry.hybrid.branchPoint - int(entry.offset)
		branchesInChunk := toBranch > 0 && toBranch < int(entry.tokens) && toBranch%grid == 0
		laterChunkSaves := entry.seqLen()-entry.kvLen >= grid
		if branchesInChunk && (laterChunkSaves || s.cachesEachChunk) {
			entry.hybrid.savedPosition = entry.hybrid.branchPoint
		}
	}
}

// trackDecodes notes the last state that req has saved while it decoded its latest n tokens.
func (s *recurrentStates) trackDecodes(req *request, n int) {
	computed := req.seqLen() - 1
	past := int(uint32(computed) % uint32(s.decodeInterval)) // some processors divide 64 bits several times as slowly
	if past < n {                                            // these n tokens have crossed a multiple of decodeInterval
		req.hybrid.savedPosition = computed - past
	}
}

// cacheTokens inserts the tokens of req up to its saved state, which without a buffer is its current state. SGLang 0.5
// does so after each chunk too, but 1.0 only when req has ended (final), at its branching point, or before a hand-off
// (hybrid_cache_checkpoints_level 2). From 1.0.2 on, it also does so at the end of the prompt.
func (s *recurrentStates) cacheTokens(req *request, tokens, pass int, final bool) {
	saved := req.hybrid.savedPosition
	if !s.hasBuffer() {
		saved = tokens
	}

	beforeHandoff := req.Hold && tokens >= req.promptLen
	endsPrompt := s.cachesPromptEnd && tokens >= req.promptLen && saved <= req.promptLen
	switch {
	case final:
		s.cache.insert(req, max(saved, req.claim.Shared()), pass)
	case saved > 0 && (s.cachesEachChunk || saved == req.hybrid.branchPoint || beforeHandoff || endsPrompt):
		req.hybrid.savedPosition = 0

		// The tree takes one state over, so req needs an extra one.
		if s.reusesState(req, saved) || s.pool.HoldStates(&req.claim, s.statesPerRequest+1) {
			s.cache.insert(req, saved, pass)
			s.pool.HoldStates(&req.claim, s.statesPerRequest)
		}
	}
}

// reusesState reports whether req inserts without evicting, because no state is free and the tree has the one at this
// position already (MambaComponent._reuse_checkpoint of SGLang 1.0.2).
func (s *recurrentStates) reusesState(req *request, position int) bool {
	return s.cachesPromptEnd && s.pool.Side().Free() == 0 && s.pool.Resumable(req.claim.Content, position) == position
}
