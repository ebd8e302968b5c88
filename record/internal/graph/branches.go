package graph

import "slices"

// A workflow may run several conversations in parallel, such as a guardrail beside an agent, and go on when all have
// ended. Each of them is a branch. If no later prompt quotes a branch's answer, only the timing shows who waited for
// it. Without an edge from each branch, a replay on another server could go on while one of them is still running.

// openBranches returns the final calls of the branches for which a call may have waited. Such a branch is in the call's
// family and had ended when the call started, nothing waits for it yet (open), and no later call quotes its answer.
// Sub-agents of a known tool call (via) are left out, because they report to their own parent.
func (b *builder) openBranches(it *item) (ended []*item) {
	f := it.family
	f.branches = slices.DeleteFunc(f.branches, func(o *item) bool { return !o.open || o.agent.via != "" })
	for _, o := range f.branches {
		if o.end <= it.start && b.future.lastQuoted[o.said()] <= it.order && b.areRelated(it, o) {
			ended = append(ended, o)
		}
	}
	return ended
}

// areRelated reports whether o belongs to the session of the call being placed, to a child of that session or to a
// sibling. In a family that no header names, all calls are related.
func (b *builder) areRelated(it, o *item) bool {
	parent := b.families.parents[o.session]
	return it.family.unnamed || o.session == it.session || parent == it.session || parent == b.families.parents[it.session]
}

// joinedWith returns the branches for which a new conversation waits in addition to before, the preceding call. On
// another server the branches may end in another order, so the conversation waits for all of them. A branch ceases to
// be open once something waits for it, so before.beside keeps the list for other conversations that follow the same
// call.
func (b *builder) joinedWith(it, before *item) []*item {
	for _, o := range b.openBranches(it) {
		if o != before && !slices.Contains(before.beside, o) {
			before.beside = append(before.beside, o)
		}
	}
	return before.beside
}

// joinSideCalls handles the branches that ran beside the call before a gap and ended inside the gap. The call after the
// gap waits for such a branch if it started just after the branch's end. In any case the gap is marked as unassigned,
// because one of its tools may have waited for the branch.
func (b *builder) joinSideCalls(g *gap) {
	for _, o := range b.openBranches(g.it) {
		// Peers have the same preamble or tools. They look like two users of one agent, who do not wait for each other.
		isBeside := o.start < g.before.end && o.end > g.before.end && !arePeers(o, g.before)
		g.unassigned = g.unassigned || isBeside
		if isBeside && g.endsJustAfter(o.end) {
			g.join(o)
			g.waitedMs = max(g.waitedMs, o.end)
		}
	}
}
