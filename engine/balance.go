package engine

import "cmp"

// Balanced is a rank whose prompts a [Group] can line up with those of the other ranks.
type Balanced interface {
	// Pending reports whether the next pass could compute a prompt, and whether it would decode.
	Pending() (prompt, decodes bool)
}

// balance holds prompts back until every rank of a group has one (TensorRT-LLM 1.2 PyExecutor._balance_adp_requests). A
// prompt on any rank slows the step of all ranks, so it is cheaper to compute the ranks' prompts in the same step. The
// counters advance in steps without a waiting prompt too.
type balance struct {
	timeout, batching int // timeout_iters and batching_wait_iters
	waited            int // consecutive steps in which some rank had no prompt, modulo timeout
	batched           int // steps in which every rank had a prompt, modulo batching + 1
}

// balanceBy turns balancing on if the settings ask for it. The ranks must then be [Balanced].
func (g *Group) balanceBy(s *AttentionDP) {
	if s.EnableBalance {
		timeout := *cmp.Or(s.TimeoutIters, new(50))
		batching := *cmp.Or(s.BatchingWaitIters, new(10))
		g.balance = &balance{timeout: max(1, timeout), batching: batching}
	}
}

// holds counts a step and reports whether that step must compute no prompt. Prompts wait only while all ranks have
// something to decode, and are let go whenever the counter of the case at hand wraps around to 0.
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
	case !allDecode: // a rank has only a prompt, and would idle if it waited
		b.waited = 0
		return false
	case allPrompts: // wait a few more steps, so that further prompts can gather
		b.waited, b.batched = 0, (b.batched+1)%(b.batching+1)
		return b.batched > 0
	}
	b.skip(1) // only some ranks have a prompt, or none has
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
