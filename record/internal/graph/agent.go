package graph

// agent is a conversation, across compactions, and its place among the others of its task.
type agent struct {
	parent  *agent // nil for a main agent
	starter *item  // the parent's call that gave it its latest prompt
	via     string // id of the tool call that did so; "" if unknown
	first   *item
	last    *item // its latest call so far
	// delegates is set once it has asked for a sub-agent.
	delegates bool
	// reports holds the final calls of its descendants for which it has not waited yet.
	reports []report
}

// report is a final call, and the child of an agent from which it descends.
type report struct {
	call  *item
	child *agent
}

// maxDepth limits how many levels above a sub-agent may wait for it.
const maxDepth = 8

// forks reports whether a call starts a sub-agent with a copy of its parent's conversation.
func (b *builder) forks(it *item) bool {
	return it.continues != nil && b.counts[it.session] == 1 && b.families.parents[it.session] == it.continues.session
}

// dependency returns a call behind the edges of it, preferably of its own session, or nil.
func (it *item) dependency() *item {
	if o := it.followed(); o != nil && o.session == it.session {
		return o
	}
	if len(it.after) == 0 {
		return nil
	}
	return it.after[0].from.source()
}

// enlist assigns the call it to an agent: that of the conversation that it continues, or else a new one. before is the
// call that it follows, or nil.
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
	default:
		it.agent = &agent{parent: before.agent, starter: before, first: it}
		before.agent.delegates = true
	}
}

// announce makes a placed call known to later ones. Its tool arguments may become the prompts of sub-agents. If it is
// its agent's final call, it becomes a report for which each ancestor may wait.
func (b *builder) announce(it *item) {
	it.agent.last = it
	if it.call.Talk != nil {
		b.offer(it)
	}
	if !b.future.isLast(it) {
		return
	}
	if b.future.ends(it) {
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
