package graph

import "slices"

// gap is the time between the call before and the next call of its agent, it. It collects what the agent waited for in
// that time.
//
// At first, each tool result in the request is taken for a tool run. If a sub-agent produced the result, the sub-agent
// "stands for" that tool call: the call leaves results, and the sub-agent's final call enters ends. That matters in a
// replay, where a faster server shortens a sub-agent but not a tool run.
type gap struct {
	it, before *item
	prompted   bool    // the request has a new user message
	results    []int   // before's tool calls whose results it brings, and for which no sub-agent stands
	ends       []*item // calls of other agents that it waits for
	waitedMs   float64 // the end of the last sub-agent that stands for a tool call; 0 if there is none
	waits      []*item // the tool runs or the pause that were inferred for it
	unassigned bool    // another agent ran, and it is not known which tool waited for it
	// heard lists the tool results that quote a response; "" is any other message.
	heard map[response][]string
}

const (
	// noticeMs is the longest time from the end of a sub-agent to a message that is taken for its notice
	// although it does not quote the answer.
	noticeMs = 5000
	// An agent needs at most quickMs to go on after a sub-agent, and up to slowMs after a long one.
	quickMs, slowMs = 250, 1000
)

// awaited finds the calls of other agents that a call waits for. Only its agent's own descendants can
// stand for its tool calls.
func (b *builder) awaited(it, before *item) *gap {
	g := b.newGap(it, before)
	brought := len(g.results) > 0
	for _, i := range slices.Clone(g.results) { // another branch of the conversation has had these results
		for _, o := range b.waits[toolCall{before, g.toolID(i)}] {
			b.replace(g, g.toolID(i), o)
		}
	}
	// Go through the final calls of the agent's descendants. A report is deleted once it is settled, and stays if a
	// later call of the agent may still wait for it.
	var unnamed []*item // sub-agents of before whose tool call is unknown
	it.agent.reports = slices.DeleteFunc(it.agent.reports, func(r report) bool {
		if r.call.end > it.start {
			return false
		}
		if b.hear(g, r) {
			return true
		}
		switch {
		case r.call.agent.last != r.call || b.future.idles(r.call): // the sub-agent goes on, so this was not its answer
			return true
		case b.future.heardAfter(r.call, it): // a later call quotes the answer
			return false
		case r.child.starter == before && r.child.via == "":
			if r.call.open {
				unnamed = append(unnamed, r.call)
			}
			return true
		}
		return b.guess(g, r) || r.call.agent != r.child
	})
	b.standIn(g, unnamed...)
	b.joinSideCalls(g)
	b.others(g, brought)
	return g
}

// newGap notes what the request of it brings: a user message, results of before's tool calls, and quoted responses.
func (b *builder) newGap(it, before *item) *gap {
	g := &gap{it: it, before: before}
	t := it.call.Talk
	if t == nil {
		return g
	}
	g.prompted = newUser(before.call.Talk, t, it.matchedBy)
	for _, id := range t.Answers {
		if i := issued(before, id); i >= 0 && it.matchedBy != Dropped && !slices.Contains(g.results, i) {
			g.results = append(g.results, i)
		}
	}
	for _, q := range slices.Concat(t.Quotes, t.Parts) {
		if g.heard == nil {
			g.heard = map[response][]string{}
		}
		if said := b.bySeq[q.Of].said(); q.Arg == "" {
			g.heard[said] = append(g.heard[said], q.Result)
		}
	}
	return g
}

func (g *gap) toolID(i int) string { return g.before.call.Talk.Tools[i].ID }

// reactionMs returns how soon after the end of a conversation the gap must end to count as a reaction to it. That is a
// tenth of the gap, between quickMs and slowMs. It shrinks with the number of conversations in the gap, because one of
// many ends near the gap's end by chance.
func (g *gap) reactionMs(conversations int) float64 {
	all := g.it.start - g.before.end
	return min(max(quickMs, all/10), slowMs, all/float64(4*max(1, conversations)))
}

func (g *gap) endsJustAfter(ms float64) bool { return g.it.start-ms < g.reactionMs(1) }

// join makes the call wait for o.
func (g *gap) join(o *item) {
	if !slices.Contains(g.ends, o) {
		g.ends = append(g.ends, o)
	}
}

// replace lets the final call of a sub-agent stand for a tool call, if the request brings its result.
func (b *builder) replace(g *gap, id string, o *item) {
	g.join(o)
	i := issued(g.before, id)
	if i < 0 || !slices.Contains(g.it.call.Talk.Answers, id) {
		return
	}
	g.results = slices.DeleteFunc(g.results, func(k int) bool { return k == i })
	g.waitedMs = max(g.waitedMs, o.end)
	if key := (toolCall{g.before, id}); !slices.Contains(b.waits[key], o) {
		b.waits[key] = append(b.waits[key], o)
	}
}

// hear joins a descendant whose answer the request quotes, and reports whether it does.
func (b *builder) hear(g *gap, r report) bool {
	places := g.heard[r.call.said()]
	if len(places) == 0 {
		return false
	}
	g.join(r.call)
	inResult := slices.ContainsFunc(places, func(id string) bool { return id != "" })
	if !inResult && g.endsJustAfter(r.call.end) { // the answer comes in a notice, after a result without it
		b.standIn(g, r.call)
	}
	for _, id := range places {
		b.replace(g, id, r.call)
	}
	return true
}

// guess joins a descendant whose answer no call quotes, because it is short or was rewritten. It reports
// whether it did.
func (b *builder) guess(g *gap, r report) bool {
	o, child := r.call, r.child
	if child.starter == g.before && g.it.call.Talk != nil && slices.Contains(g.it.call.Talk.Answers, child.via) {
		done := child.last.end <= g.it.start && b.future.isLast(child.last) && !b.future.idles(child.last)
		if done && (o.open || o == child.last) {
			b.replace(g, child.via, o)
		}
		return done
	}
	if o.agent != child {
		return false
	}
	if g.endsJustAfter(o.end) {
		b.standIn(g, o)
	}
	isLastChance := b.future.ends(g.it)
	noticed := g.prompted && (len(g.results) > 0 || g.it.start-max(o.end, g.before.end) <= noticeMs)
	endedInGap := g.waitedMs > 0 && o.end > g.before.end // and the agent is known to have waited for a sub-agent
	if noticed || isLastChance || g.it.call.Talk == nil || endedInGap {
		g.join(o)
	}
	return slices.Contains(g.ends, o)
}

// standIn joins sub-agents whose tool calls are unknown. They stand for the remaining ones if there are enough
// of them. Otherwise any of these may have waited for them.
func (b *builder) standIn(g *gap, ends ...*item) {
	var ids []string
	for _, i := range g.results {
		ids = append(ids, g.toolID(i))
	}
	for i, o := range ends {
		g.join(o)
		if len(ids) > len(ends) {
			g.waitedMs = max(g.waitedMs, o.end)
			g.unassigned = true
		} else if len(ids) > 0 {
			b.replace(g, ids[min(i, len(ids)-1)], o)
		}
	}
}

// others joins the calls that are not known to descend from the agent: one that sent it a prompt, those that
// a message quotes, and conversations that ran inside a tool. brought is set if the request has tool results.
func (b *builder) others(g *gap, brought bool) {
	it := g.it
	if t := it.call.Talk; t != nil {
		b.message(g)
		for i, q := range slices.Concat(t.Quotes, t.Parts) {
			isPart := i >= len(t.Quotes)
			said := b.bySeq[q.Of].said()
			isPartInMessage := isPart && q.Result == "" // left to adoptQuoted
			saidIt := func(o *item) bool { return o.said() == said }
			if q.Arg != "" || isPartInMessage || slices.ContainsFunc(g.ends, saidIt) {
				continue
			}
			ready := func(o *item) bool { return o.open && o != g.before && o.end <= it.start }
			if q.Result != "" {
				b.adopt(g, q.Result, b.quoted(q, func(o *item) bool { return ready(o) && g.encloses(o.agent) }))
			} else if o := b.quoted(q, func(o *item) bool { return ready(o) && o.family == it.family }); o != nil {
				g.join(o)
			}
		}
		b.adoptQuoted(g)
	}
	if brought || len(g.ends) > 0 {
		return
	}
	for _, o := range it.family.since(g.before.end) { // agents that take turns
		ready := o != g.before && o.open && o.end <= it.start && b.future.isLast(o)
		if ready && g.takesTurnsWith(o.agent) {
			g.join(o)
		}
	}
}

// takesTurnsWith reports whether the gap's agent may follow another one without having started it. That is a main
// agent, an ancestor, or another descendant of the agent whose call before started the gap's agent.
func (g *gap) takesTurnsWith(other *agent) bool {
	own := g.it.agent
	if other.parent == nil || other.above(own) {
		return true
	}
	return own.starter == g.before && g.before.agent.above(other)
}

// message joins the call of another agent whose tool call sent the new prompt.
func (b *builder) message(g *gap) {
	a := g.it.agent
	if !g.prompted || g.it.origin != nil || g.it.matchedBy == Dropped {
		return
	}
	d := b.delegation(g.it, func(by *item) bool { return by.family == g.it.family && by.agent != a })
	if d == nil {
		return
	}
	g.join(d.by)
	if d.by.agent == a.parent {
		a.starter = d.by
		a.via = d.tool
	}
}

// encloses reports whether a is a main agent that began in the gap, and that no header assigns to another task.
func (g *gap) encloses(a *agent) bool {
	first := a.first
	unassigned := first.family == g.it.family || first.family.unnamed
	beganInGap := first.start >= g.before.end && first.placed > g.before.placed
	return a.parent == nil && len(first.after) == 0 && beganInGap && unassigned
}

// adopt makes a conversation whose answer is a tool's result a sub-agent of that tool call. Frameworks that
// wrap the argument in a prompt of their own leave no other trace. o is its final call, or nil.
func (b *builder) adopt(g *gap, id string, o *item) {
	if o == nil || o.agent == g.it.agent || o.agent.above(g.it.agent) || issued(g.before, id) < 0 {
		return
	}
	b.makeChild(g, id, o)
	b.replace(g, id, o)
}

// adoptQuoted makes sub-agents of the conversations that ran inside the gap and whose answers a user message
// quotes, wholly or in their results, one for each quote. An agent without tool calls delegates so, often under
// its own system prompt.
func (b *builder) adoptQuoted(g *gap) {
	explained := map[response]int{} // quotes for which the call already waits
	for _, o := range g.ends {
		explained[o.said()]++
	}
	isOwn := func(o *item) bool { return o.agent == g.it.agent }
	ranInside := func(o *item) bool {
		hasEnded := o.open && o.end <= g.it.start && b.future.ends(o)
		return hasEnded && o.family != g.it.family && g.encloses(o.agent)
	}
	for _, q := range slices.Concat(g.it.call.Talk.Quotes, g.it.call.Talk.Parts) {
		said := b.bySeq[q.Of].said()
		explained[said]--
		isInMessage := q.Arg == "" && q.Result == ""
		if !isInMessage || explained[said] >= 0 || b.quoted(q, isOwn) != nil {
			continue
		}
		if o := b.quoted(q, ranInside); o != nil {
			b.makeChild(g, "", o)
			b.hear(g, report{o, o.agent})
		}
	}
}

// makeChild makes the agent of call o a sub-agent that began after the gap's first call, through the tool
// call id, or through none if id is empty.
func (b *builder) makeChild(g *gap, id string, o *item) {
	if o.family != g.it.family {
		b.families.merge(g.it.family, o.family)
	}
	a := o.agent
	a.parent = g.it.agent
	a.starter = g.before
	a.via = id
	a.first.evidence = Quoted
	a.first.wait(true, g.before)
}

// hiddenUntil returns the end of a sub-agent if the call followed it at once, or else 0. The other tools of
// the gap then ended at some unknown time before.
func (g *gap) hiddenUntil() float64 {
	if g.waitedMs > 0 && g.endsJustAfter(g.waitedMs) {
		return g.waitedMs
	}
	return 0
}
