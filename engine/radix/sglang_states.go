package radix

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// recurrentStates applies the rules for a model's recurrent (Mamba) layers. Their states have a pool of
// their own, and a prefix is a hit only up to a position at which a state was saved. A request's branching
// point is where its prompt leaves the tree, if no state is cached there. It tries to save one at that point,
// for later requests with the same prefix.
type recurrentStates struct {
	pool       *kvcache.Radix
	cache      *prefixCache
	stateRules // zero for a model without such layers
}

// stateRules says how many states a request holds, and when it saves one.
type stateRules struct {
	statesPerRequest int // states of a running request: its current one, and buffers for saved ones
	// A request with buffers saves a state at multiples of grid tokens in a prefill, and at multiples of interval
	// tokens while it decodes.
	grid, interval int
}

// buffered reports whether a request can save a state while its current one moves on (extra_buffer).
func (s stateRules) buffered() bool { return s.statesPerRequest > 1 }

// hybridProgress is a request's progress towards positions at which later requests can resume.
type hybridProgress struct {
	branch  int  // the tree had pages up to here, but no window or state; 0: no such point
	saved   int  // position of the state in its buffer; 0: none
	chunks  int  // prefill passes since its admission, counted for windows without a cache
	decodes bool // it has decoded since its admission
}

// newStateRules follows the default mamba_radix_cache_strategy: extra_buffer under overlap or with
// pages of several tokens, and otherwise no_buffer.
func newStateRules(s *engine.Settings) stateRules {
	rules := stateRules{statesPerRequest: 1, grid: max(s.Layout.StateChunk, s.BlockSize)}
	rules.interval = s.SGLang.TrackInterval
	for rules.interval%rules.grid != 0 { // up to the least common multiple
		rules.interval += s.SGLang.TrackInterval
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

// statesPerRequest returns the states that SGLang sets aside for each running request: its own, the
// one that it has locked in the tree, and the next one that it inserts (_calculate_mamba_ratio).
func statesPerRequest(s *engine.Settings) int {
	if !s.EnablePrefixCaching {
		return 1
	}
	return newStateRules(s).statesPerRequest + 2
}

func (s *recurrentStates) enabled() bool { return s.statesPerRequest > 0 }

// noteBranch records the branching point of q: how far the tree has its pages, if that is beyond the resumable hit.
func (a *admission) noteBranch(q *request) {
	branch := a.pool.Peek(q.claim.Content, q.seqLen()-1)
	if a.recurrent.enabled() {
		branch -= branch % a.recurrent.grid
	}
	q.hybrid.branch = 0
	if branch > q.hit {
		q.hybrid.branch = branch
	}
}

// statesFit reports whether the state pool has room for q beside the requests of this batch. If q has a hit, it takes
// one state at once, for its copy of the cached one. The cap on running requests guarantees the room, unless hand-offs
// or loads hold states.
func (a *admission) statesFit(q *request) bool {
	need := a.recurrent.statesPerRequest
	for _, entry := range a.b.entries {
		need += a.recurrent.statesPerRequest - a.pool.Side().Owned(&entry.claim)
	}
	return need <= a.pool.Side().Available() && a.pool.HoldStates(&q.claim, min(q.hit, 1))
}

// branchCut returns the length of a chunk from position from to the branching point, or 0 if no cut is needed
// (_mamba_branch_cut). A chunk saves only one state. If no chunk after this one, of up to limit tokens, would save
// another, this one must save its last state. The state at the branching point then needs a chunk of its own.
func (s *recurrentStates) branchCut(q *request, from, limit int) int {
	if !s.buffered() {
		return 0
	}
	cut := q.hybrid.branch - from
	onGrid := cut > 0 && cut%s.grid == 0
	savesAfterBranch := q.seqLen()-q.hybrid.branch >= s.grid
	laterChunkSaves := q.seqLen()-from-limit >= s.grid
	if onGrid && savesAfterBranch && !laterChunkSaves {
		return cut
	}
	return 0
}

// startChunks gives the requests of a prefill batch their states, and notes which state each chunk will save. That is
// the last one on the grid, or the one at the branching point if a later chunk will save a further state.
func (s *recurrentStates) startChunks(b *batch) {
	grid := s.grid
	for _, entry := range b.entries {
		s.pool.HoldStates(&entry.claim, s.statesPerRequest)
		if !s.buffered() || int(entry.tokens) < grid {
			continue
		}
		entry.hybrid.saved = entry.kvLen - int(entry.tokens)%grid
		cut := entry.hybrid.branch - int(entry.before)
		branchesInChunk := cut > 0 && cut < int(entry.tokens) && cut%grid == 0
		laterChunkSaves := entry.seqLen()-entry.kvLen >= grid
		if branchesInChunk && laterChunkSaves {
			entry.hybrid.saved = entry.hybrid.branch
		}
	}
}

// trackDecodes notes the last state that q has saved while it decoded its latest n tokens.
func (s *recurrentStates) trackDecodes(q *request, n int) {
	computed := q.seqLen() - 1
	if past := computed % s.interval; past < n { // these n tokens have crossed a multiple of interval
		q.hybrid.saved = computed - past
	}
}

// cacheTokens inserts the tokens of q up to its saved state, which without a buffer is its current state. It does so
// only when q has ended (final), at its branching point, or before a hand-off (hybrid_cache_checkpoints_level 2).
func (s *recurrentStates) cacheTokens(q *request, tokens, pass int, final bool) {
	saved := q.hybrid.saved
	if !s.buffered() {
		saved = tokens
	}
	beforeHandoff := q.Hold && tokens >= q.promptLen
	switch {
	case final:
		s.cache.insert(q, max(saved, q.claim.Shared()), pass)
	case saved > 0 && (saved == q.hybrid.branch || beforeHandoff):
		q.hybrid.saved = 0
		if s.pool.HoldStates(&q.claim, s.statesPerRequest+1) { // the tree takes one state over, so q needs an extra one
			s.cache.insert(q, saved, pass)
			s.pool.HoldStates(&q.claim, s.statesPerRequest)
		}
	}
}
