package graph

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// A mark is an event that the agent reports to the recorder: the start or end of a tool run, the identity of an
// upcoming call (invocation), the start of a sub-agent (spawn), or a wait for others (join). Marks and headers refer to
// items by name, and what they state wins over all inference. To place an item is to fix its family and its
// stated dependencies.

// marks turns the agent's tool marks into items and indexes the other marks for their calls.
func (b *builder) marks() {
	for i := range b.journal.Entries {
		m := b.journal.Entries[i].Mark
		if m == nil {
			continue
		}
		switch m.Kind {
		case journal.Invocation:
			b.invoked[m.Call] = m
		case journal.Spawn:
			b.spawns[m.Session] = m
		case journal.Join:
			b.joins[m.Session] = append(b.joins[m.Session], m)
		case journal.ToolStart:
			b.toolStart(m)
		case journal.ToolEnd:
			b.toolEnd(m)
		}
	}

	for _, it := range slices.Backward(b.calls) {
		for _, name := range it.ownNames() {
			b.firstCalls[name] = it
		}
	}
	b.waiting = slices.SortedFunc(slices.Values(b.tools), byStart)
}

// toolStart begins a tool run.
func (b *builder) toolStart(m *journal.Mark) {
	session := cmp.Or(m.Session, m.Task)
	it := &pendingNode{kind: trace.Tool, id: m.Tool, name: m.Name, session: session, start: m.Ms, end: m.Ms, mark: m, open: true}
	b.claim(it, m.Tool)
	it.order, b.tools = len(b.tools), append(b.tools, it)
}

// toolEnd ends the latest unfinished run with the mark's name. An end before the start counts as no time.
func (b *builder) toolEnd(m *journal.Mark) {
	for _, it := range slices.Backward(b.names[m.Tool]) {
		if it.endMark == nil {
			it.end, it.endMark = max(it.start, m.Ms), m
			return
		}
	}
	b.note("the mark tool_end of %q: no run of that name has begun", m.Tool)
}

// note adds a warning, unless it is a duplicate.
func (b *builder) note(format string, args ...any) {
	if s := fmt.Sprintf(format, args...); !b.noted[s] {
		b.noted[s] = true
		b.recording.Notes = append(b.recording.Notes, s)
	}
}

// noteItems adds a warning about items, if there are any. The format takes their count with the noun, and the first id.
func (b *builder) noteItems(items []*pendingNode, noun, format string) {
	if len(items) > 0 {
		b.note(format, human.Plural(len(items), noun), items[0].id)
	}
}

// linkStated adds the dependencies that a call's header, its invocation mark or its session's earlier join marks name.
func (b *builder) linkStated(it *pendingNode) {
	b.placeTools(it.start)
	names := b.who(it).After
	joins := b.joins[it.session]
	for len(joins) > 0 && joins[0].Ms <= it.start {
		names = append(names[:len(names):len(names)], joins[0].Of...)
		joins = joins[1:]
	}
	b.joins[it.session] = joins

	if others := b.resolve(it, names); len(others) > 0 {
		it.evidence = Stated
		it.wait(false, others...)
	}
}

// resolve looks up items by name. The name of a session means its last item.
func (b *builder) resolve(it *pendingNode, names []string) (others []*pendingNode) {
	for _, name := range names {
		o := b.named(it, name)
		if o == nil {
			o = b.lastOf(it, name)
		}
		switch {
		case o == nil:
			b.note("%s waits for %q, which is not in the recording", it.id, name)
		case o.family != it.family:
			b.note("%s waits for %q, which is in another task", it.id, name)
		case !slices.Contains(others, o):
			others = append(others, o)
		}
	}
	return others
}

// named returns the latest placed item with a name that started no later than the item being placed. An item of the
// same family is preferred.
func (b *builder) named(it *pendingNode, name string) (found *pendingNode) {
	for _, o := range b.names[name] {
		if o == it || o.start > it.start || o.family == nil {
			continue
		}
		if found == nil || o.family == it.family || found.family != it.family {
			found = o
		}
	}
	return found
}

// lastOf returns a session's last item that had ended when the item being placed started.
func (b *builder) lastOf(it *pendingNode, session string) (found *pendingNode) {
	fam := b.families.bySession[session]
	if fam == nil {
		return nil
	}
	for _, o := range fam.nodes {
		hadEnded := o.session == session && o.end <= it.start
		if hadEnded && (found == nil || o.end >= found.end) {
			found = o
		}
	}
	return found
}

// placeTools places the remaining tool runs that had started by a time. A run that depends on a
// call starting at the same time is placed after that call.
func (b *builder) placeTools(at float64) {
	n := sort.Search(len(b.waiting), func(i int) bool { return b.waiting[i].start > at })
	due := slices.SortedFunc(slices.Values(b.waiting[:n]), func(a, b *pendingNode) int { return a.order - b.order })
	for _, it := range due {
		if !b.blocked(it) {
			b.placeTool(it)
		}
	}
	// A placed run has a family. The blocked ones stay at the front of the queue.
	left := slices.DeleteFunc(b.waiting[:n], func(it *pendingNode) bool { return it.family != nil })
	b.waiting = b.waiting[n-len(left):]
	copy(b.waiting, left)
}

// blocked reports whether a tool run depends on a call that has started but is not yet placed.
func (b *builder) blocked(it *pendingNode) bool {
	for _, name := range it.mark.After {
		if o := b.firstCalls[name]; o != nil && o.placed == 0 && o.start <= it.start {
			return true
		}
	}
	return false
}

// ownNames returns the client's name for a call and the server's response id.
func (it *pendingNode) ownNames() []string { return []string{it.call.Who.Call, it.call.Response} }

// placeTool finds a tool run's family and dependencies.
func (b *builder) placeTool(it *pendingNode) {
	m := it.mark
	if o := b.first(m.After); o != nil {
		it.session = cmp.Or(it.session, o.session)
	}
	if it.session == "" {
		it.session, it.family = b.families.anonymous("", "")
	} else {
		it.family = b.families.of(it.session, m.Task, b.statedParent(it.session, ""))
	}
	it.parentSession = b.families.parents[it.session]

	if others := b.resolve(it, m.After); len(others) > 0 {
		it.wait(false, others...)
	} else if o := it.family.lastStarted(it.session, it.start); o != nil {
		it.wait(true, o)
	}
	it.asker = it.source()
	if it.asker != nil {
		it.asker.hasMarkedRuns = true
	}
	b.put(it)
}

// first returns the first placed item with one of the names.
func (b *builder) first(names []string) *pendingNode {
	for _, name := range names {
		for _, o := range b.names[name] {
			if o.family != nil {
				return o
			}
		}
	}
	return nil
}

// linkSpawn applies a spawn mark to the first call of its session. A mark that names a dependency settles the call's
// edges. Any other says only that the parent's latest call is among its causes.
func (b *builder) linkSpawn(it *pendingNode) {
	s := b.spawns[it.session]
	if s == nil || b.counts[it.session] > 1 || it.evidence == Stated || !it.opensConversation() {
		return
	}
	if others := b.resolve(it, s.After); len(others) > 0 {
		it.evidence = Stated
		it.wait(false, others[0])
	} else if o := it.family.lastStarted(s.Parent, s.Ms); o != nil {
		it.isSpawned = true
		it.inputs = append(it.inputs, o)
		it.wait(false, o)
	}
}

// lastStarted returns the last call of a session that had started by a time, or nil.
func (f *sessionTree) lastStarted(session string, ms float64) *pendingNode {
	for _, o := range slices.Backward(f.calls) {
		if o.session == session && o.start <= ms {
			return o
		}
	}
	return nil
}

// finishTools places the tool runs after the last call. A run without an end mark takes no time.
func (b *builder) finishTools() {
	b.placeTools(math.Inf(1))
	for _, it := range b.tools {
		if it.endMark == nil {
			b.note("the tool run %q has no end: its duration is set to 0", it.id)
		}
	}
}
