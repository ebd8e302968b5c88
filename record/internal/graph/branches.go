package graph

import "slices"

// openBranches returns the parallel conversations that the call it may have waited for, each by its final call. Such a
// call is in the same family and had ended when it started, nothing waits for it yet, and no later call quotes its
// answer. Sub-agents of a known tool call are left out, because they report to their own parent.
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

// areRelated reports whether o's session is that of the call it, a child of it or a sibling. In a family that no header
// names, all calls are related.
func (b *builder) areRelated(it, o *item) bool {
	parent := b.families.parents[o.session]
	return it.family.unnamed || o.session == it.session || parent == it.session || parent == b.families.parents[it.session]
}

// joinedWith returns the calls that a new conversation waits for besides before. The order in which parallel
// branches end holds only on one server, so it waits for all of them, and so do the others that follow before.
func (b *builder) joinedWith(it, before *item) []*item {
	for _, o := range b.openBranches(it) {
		if o != before && !slices.Contains(before.beside, o) {
			before.beside = append(before.beside, o)
		}
	}
	return before.beside
}

// joinSideCalls joins the calls of other agents that ran beside the previous call and outlasted it, such as a
// guardrail, if the gap ends just after them. Otherwise its tools may or may not have waited for them.
func (b *builder) joinSideCalls(g *gap) {
	for _, o := range b.openBranches(g.it) {
		isBeside := o.start < g.before.end && o.end > g.before.end && !arePeers(o, g.before)
		g.unassigned = g.unassigned || isBeside
		if isBeside && g.endsJustAfter(o.end) {
			g.join(o)
			g.waitedMs = max(g.waitedMs, o.end)
		}
	}
}
