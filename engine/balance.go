package engine

import "cmp"

// Balanced is a rank whose prompts a [Group] can line up with those of the other ranks.
type Balanced interface {
	// Pending reports whether the next pass could compute a prompt, and whether it would decode.
	Pending() (prompt, decodes bool)
}

// balance holds prompts back until all ranks have one, so that they share the steps that prompts slow
// down (TensorRT-LLM 1.2 PyExecutor._balance_adp_requests). Its counters run whether a prompt waits or not.
type balance struct {
	timeout, batching int // timeout_iters and batching_wait_iters
	waited            int // consecutive steps in which some rank had no prompt, modulo timeout
	batched           int // steps in which all ranks had one, modulo batching + 1
}

// balanceBy turns balancing on if the settings ask for it. The ranks must then be [Balanced].
func (g *Group) balanceBy(s *AttentionDP) {
	if s.EnableBalance {
		timeout := *cmp.Or(s.TimeoutIters, new(50))
		batching := *cmp.Or(s.BatchingWaitIters, new(10))
		g.balance = &balance{timeout: max(1, timeout), batching: batching}
	}
}

// holds counts a step and reports whether it holds its prompts back. It does so only while all ranks have something to
// decode, and lets the prompts go whenever the counter in use wraps around to 0.
func (b *balance) holds(members []member) bool {
	allPrompts := true
	allDecode := true
	empty := true
	for i := range members {
		prompt, decodes := members[i].Rank.(Balanced).Pending()
		allPrompts = allPrompts && prompt
		allDecode = allDecode && (decodes || !prompt) // an idle rank decodes a dummy request
		empty = empty && !prompt && !decodes
	}
	switch {
	case empty:
		return false
	case !allDecode:
		b.waited = 0
		return false
	case allPrompts:
		b.waited, b.batched = 0, (b.batched+1)%(b.batching+1)
		return b.batched > 0
	}
	b.skip(1)
	return b.waited > 0
}

// skip counts n steps in which all ranks decode, and not all have a prompt.
func (b *balance) skip(n int) { b.waited = (b.waited + n) % b.timeout }

// promptPending reports whether some rank has a prompt that it could compute.
func (g *Group) promptPending() bool {
	for i := range g.members {
		if prompt, _ := g.members[i].Rank.(Balanced).Pending(); prompt {
			return true
		}
	}
	return false
}
