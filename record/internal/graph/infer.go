package graph

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// infer finds the dependencies of a call for which no header or mark states any. The call follows the call whose
// conversation it continues, or the calls that started it as a sub-agent, or else the latest call that had ended. It
// also waits for whatever explains the gap since then: sub-agents, tool runs or think time.
func (b *builder) infer(it *item) {
	before := it.continues
	it.evidence = it.matchedBy
	if before == nil || b.forks(it) { // a fork repeats its parent's messages, but starts a conversation of its own
		if b.linkOrigin(it) {
			b.enlist(it, it.dependency())
			return
		}
		before, it.evidence = b.latest(it), Order
	}
	b.enlist(it, before)
	if before == nil {
		it.evidence = First
		return
	}
	w := b.awaited(it, before)
	if it.evidence == Order { // a new conversation also waits for the parallel ones that have ended
		for _, o := range b.joinedWith(it, before) {
			w.join(o)
		}
	}
	runs := markedRuns(it, before)
	if len(runs) == 0 {
		runs = b.between(w)
		w.waits = runs
	}
	if len(w.waits) > 0 {
		w.heard = nil // frees memory: the gap is kept only for adoptEnclosed
		b.gaps = append(b.gaps, w)
	}
	// An edge from before is needed only if no other dependency leads to it.
	others := slices.Concat(w.ends, runs)
	if !slices.ContainsFunc(others, func(o *item) bool { return o.dependsOn(before, map[*item]bool{}) }) {
		others = append(others, before)
	}
	it.wait(true, others...)
}

// linkOrigin makes a conversation's first call depend on the calls that spawned it, and reports
// whether there are any.
func (b *builder) linkOrigin(it *item) bool {
	if spawned := b.spawnedBy(it); spawned != nil {
		it.evidence = Stated
		it.wait(false, spawned)
		return true
	}
	calls := slices.DeleteFunc(slices.Clone(b.origin(it).calls), func(o *item) bool { return o.family != it.family })
	if len(calls) == 0 {
		return false
	}
	if asked := it.origin.asked; asked != nil { // a tool call has this prompt as an argument
		launch := &gap{it: it, before: asked.by}
		b.joinSideCalls(launch)
		calls = append(calls, launch.ends...)
	} else {
		calls = append(calls, b.joinedWith(it, slices.MaxFunc(calls, byEnd))...)
	}
	it.evidence = Quoted
	it.wait(true, calls...)
	return true
}

// latest returns the call that ended last before a call started. It prefers the call's own session, then the parent
// session, then the rest of the family.
func (b *builder) latest(it *item) (found *item) {
	rank := func(o *item) int {
		switch o.session {
		case it.session:
			return 2
		case b.families.parents[it.session]:
			return 1
		}
		return 0
	}
	for _, o := range slices.Backward(it.family.calls) {
		if found != nil && rank(found) == 2 && o.start+it.family.longestMs < found.end {
			break // no earlier call ended later
		}
		if o.end > it.start {
			continue
		}
		if found == nil || cmp.Or(cmp.Compare(rank(o), rank(found)), cmp.Compare(o.end, found.end)) > 0 {
			found = o
		}
	}
	return found
}

// markedRuns returns the tool runs that the agent marked between two calls, and for which nothing waits yet.
func markedRuns(it, before *item) (runs []*item) {
	it.family.openTools = slices.DeleteFunc(it.family.openTools, func(o *item) bool { return !o.open || o.endMark == nil })
	return lists.Where(it.family.openTools, func(o *item) bool {
		return o.session == it.session && o.start >= before.start && o.end <= it.start
	})
}

// between infers the tool runs or the pause in a gap. It adds one run for each new tool result that no sub-agent
// explains, or think time if the request has a new message from the user rather than from an agent. A proxy sees only
// when all results were ready, so each duration is an upper bound.
func (b *builder) between(g *gap) (all []*item) {
	it, before := g.it, g.before
	for _, i := range g.results {
		all = append(all, b.run(g, i))
	}
	if len(all) > 0 || len(g.ends) > 0 || !g.prompted {
		return all
	}
	w := &item{kind: trace.Think, id: before.id + "/w", session: it.session, family: it.family, start: before.end, end: it.start}
	if name := b.journal.Start.PauseTool; name != "" { // the agent sends this tool's results as user messages
		if it.matchedBy == Dropped { // the agent rejected the response, so it ran no tool
			return nil
		}
		w.kind = trace.Tool
		w.id = before.id + "/t"
		w.name = name
	}
	w.wait(true, before)
	b.addInferred(w)
	return []*item{w}
}

// issued returns the index of a tool call id in o's response, or -1.
func issued(o *item, id string) int {
	if o.call.Talk != nil {
		for i, t := range o.call.Talk.Tools {
			if t.ID == id && id != "" {
				return i
			}
		}
	}
	return -1
}

// run returns the run of g.before's tool call i. Several calls may bring the same result, but the tool ran only once,
// so the first of them adds the run and the others share it.
func (b *builder) run(g *gap, i int) *item {
	it, before := g.it, g.before
	key := toolCall{before, before.call.Talk.Tools[i].ID}
	if r := b.runs[key]; r != nil {
		r.shared = true
		return r
	}
	r := &item{
		kind: trace.Tool, id: fmt.Sprintf("%s/t%d", before.id, i), name: before.call.Talk.Tools[i].Name,
		session: it.session, family: it.family,
		start: before.end, end: it.start,
		inferred: &toolUse{asker: before, user: it, index: i, unseenMs: g.hiddenUntil(), mayDelegate: g.unassigned},
	}
	if r.inferred.unseenMs > 0 { // a sub-agent hid the run's end, which estimateUnseen fills in
		r.end = r.start
	}
	r.wait(true, before)
	b.addInferred(r)
	b.runs[key] = r
	return r
}

// estimateUnseen gives a tool run whose end a sub-agent hid the median duration of that tool's other runs. If the run
// lasted until its result was sent, it would include the sub-agent's model time, which no server could then shorten.
func (b *builder) estimateUnseen() {
	var unseen, unsure []*item
	seen := map[string][]float64{}
	for _, it := range b.items {
		switch {
		case it.inferred != nil && it.inferred.unseenMs > 0:
			unseen = append(unseen, it)
		case it.inferred != nil && it.inferred.mayDelegate:
			unsure = append(unsure, it)
		case it.kind == trace.Tool:
			seen[it.name] = append(seen[it.name], it.end-it.start)
		}
	}
	for _, durations := range seen {
		slices.Sort(durations)
	}
	for _, it := range unseen {
		if durations := seen[it.name]; len(durations) > 0 {
			it.end = min(it.start+durations[(len(durations)-1)/2], it.inferred.unseenMs)
		}
	}
	if len(unseen) > 0 {
		b.note("the end of %s is unknown, because the agent also waited for a sub-agent (first: %s): each takes the median time of that tool's other runs, or none",
			human.Plural(len(unseen), "tool run"), unseen[0].id)
	}
	if len(unsure) > 0 {
		b.note("the time of %s may include the calls of another agent, which no server can then shorten (first: %s): marks give the true times",
			human.Plural(len(unsure), "tool run"), unsure[0].id)
	}
}

// addInferred adds an inferred item as a node.
func (b *builder) addInferred(it *item) {
	b.claim(it)
	b.put(it)
}

// newUser reports whether the second conversation has a user message after the response to the first. The evidence that
// links the two says where the new messages begin: after the last assistant message if the history was edited
// (Repeated), at the start if the server holds the history (Response), and otherwise after the first one's messages.
func newUser(before, now *journal.Talk, evidence string) bool {
	known := 0
	if evidence == Repeated {
		known = strings.LastIndexByte(now.Roles, 'a') + 1
	} else if evidence != Response {
		if before == nil {
			return false
		}
		known = min(before.Len(), len(now.Roles))
	}
	return strings.ContainsRune(now.Roles[known:], 'u')
}
