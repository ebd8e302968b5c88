package graph

// agent is one conversation, and a node in its task's tree of agents and sub-agents. An agent stays the same when a
// compaction replaces its history by a summary.
type agent struct {
	parent  *agent // nil for a main agent
	starter *item  // the parent's call that gave this agent its latest prompt
	via     string // id of the tool call in starter that carried the prompt; "" if unknown
	first   *item
	last    *item // the agent's latest call so far
	// delegates is set once the agent has asked for a sub-agent.
	delegates bool
	// reports holds the final calls of the agent's descendants for which the agent has not waited yet.
	reports []report
}

// report is a sub-agent's final call, as one of its ancestors sees it. The field child is the direct child of that
// ancestor which made the call, or from which the caller descends.
type report struct {
	call  *item
	child *agent
}

// maxDepth limits how many levels above a sub-agent may wait for it.
const maxDepth = 8

// forks reports whether a call starts a sub-agent with a copy of its parent's conversation: the call is the first of
// its session, and continues a call of the parent session.
func (b *builder) forks(it *item) bool {
	return it.continues != nil && b.counts[it.session] == 1 && b.families.parents[it.session] == it.continues.session
}

// dependency returns the call that an item follows in its own session, or else the call behind its first edge, or nil.
func (it *item) dependency() *item {
	if o := it.followed(); o != nil && o.session == it.session {
		return o
	}
	if len(it.after) == 0 {
		return nil
	}
	return it.after[0].from.source()
}

// enlist assigns a call to an agent: to the agent whose conversation the call continues, or else to a new one. The
// parameter before is the preceding call, or nil.
func (b *builder) enlist(it, before *item) {
	switch {
	case it.continues != nil && !b.forks(it):
		it.agent = it.continues.agent
	case it.origin != nil && it.origin.asked != nil && it.origin.asked.by.family == it.family:
		// A tool call of the same task asked for this sub-agent.
		d := it.origin.asked
		it.agent = &agent{parent: d.by.agent, starter: d.by, via: d.tool, first: it}
	case before == nil:
		it.agent = &agent{first: it}
	case before.session == it.session && b.future.isLast(before) && preambleOf(it).system == preambleOf(before).system:
		// The same agent starts over with a new history, as after a compaction.
		it.agent = before.agent
	default: // any other new conversation counts as a sub-agent of the preceding call's agent
		it.agent = &agent{parent: before.agent, starter: before, first: it}
		before.agent.delegates = true
	}
}

// announce makes a placed call known to later calls. The arguments of its tool calls may become the prompts of
// sub-agents. An agent's final call also becomes a report, for which each ancestor of that agent may wait.
func (b *builder) announce(it *item) {
	it.agent.last = it
	if it.call.Talk != nil {
		b.offer(it)
	}
	if !b.future.isLast(it) { // a later request brings a result of this call's tools, so the agent goes on
		return
	}
	if b.future.ends(it) { // no user message resumes the conversation either
		it.family.branches = append(it.family.branches, it)
	}
	child := it.agent
	for depth := 0; child.parent != nil && depth < maxDepth; depth++ {
		child.parent.reports = append(child.parent.reports, report{it, child})
		child = child.parent
	}
}

// above reports whether a is an ancestor of other.
func (a *agent) above(other *agent) bool {
	for depth := 0; other != nil && depth < maxDepth; depth++ {
		other = other.parent
		if other == a {
			return true
		}
	}
	return false
}
