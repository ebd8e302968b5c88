package graph

import (
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// contact is a sign that an unnamed task and another one are parts of one job: a call of one started just after a call
// of the other had ended.
type contact struct {
	firstCall *pendingNode // of the unnamed task
	otherCall *pendingNode
}

// timeline holds all calls of a recording.
type timeline struct{ byStart, byEnd []*pendingNode }

// gatherTasks merges the tasks that only their timing connects. The steps of a workflow touch in every job, whereas
// unrelated users do so by chance. So a contact counts only if most tasks of its kind have one.
func (b *builder) gatherTasks() {
	calls := timeline{b.calls, slices.SortedStableFunc(slices.Values(b.calls), byEnd)}
	firstCalls := lists.Filter(b.calls, (*pendingNode).opensUnnamedTask)
	var contacts []contact
	for _, first := range firstCalls {
		contacts = append(contacts, calls.contactsOf(first)...)
	}
	contacts = usualContacts(calls.withBranches(contacts), firstCalls)

	for range 2 { // forwards and backwards, because a chain of equal steps may touch its job at either end
		for _, c := range contacts {
			earlier, later := c.otherCall.family.calls[0], c.firstCall.family.calls[0]
			if earlier.order > later.order {
				earlier, later = later, earlier
			}
			if later.family.unnamed && !arePeers(earlier, later) {
				b.families.merge(earlier.family, later.family)
				later.isGathered = true
			}
		}
		slices.Reverse(contacts)
	}

	b.noteItems(lists.Filter(firstCalls, func(it *pendingNode) bool { return it.isGathered }), "conversation",
		"%s joined the task of another agent by timing alone (first: %s): if they are separate jobs, give each a name")
}

func (it *pendingNode) opensUnnamedTask() bool { return it.family.unnamed && it.family.calls[0] == it }

// contactsOf returns the contacts at the start and at the end of the task that first opens, the closer one first.
func (t timeline) contactsOf(first *pendingNode) (contacts []contact) {
	startGapMs := math.Inf(1)
	if n := t.countEndedBy(first.start); n > 0 {
		previous := t.byEnd[n-1]
		isTimed := previous.end-previous.start >= overheadMs
		startGapMs = first.start - previous.end
		if previous.family.unnamed && isTimed && startGapMs < t.contactMs(previous, previous.start, previous.end) {
			contacts = append(contacts, contact{first, previous})
		}
	}

	// At its end, a task touches a conversation that has been waiting. A named one must have waited all the time.
	last := lastToEnd(first.family.calls)
	following := startingFrom(t.byStart, last.end)
	if len(following) == 0 || following[0].continues == nil {
		return contacts
	}
	next := following[0]
	waitStartMs := next.continues.end
	limitMs := t.contactMs(last, waitStartMs, next.start)
	if next.start-last.end >= limitMs || (!next.family.unnamed && first.start < waitStartMs) {
		return contacts
	}
	contacts = append(contacts, contact{first, next})
	if next.start-last.end < startGapMs {
		slices.Reverse(contacts)
	}
	return contacts
}

// withBranches gives the contact at a task's end also to the tasks that started together with it in the same wait, and
// have no contact themselves. Of several parallel branches, only the slowest can touch the end of the wait.
func (t timeline) withBranches(contacts []contact) []contact {
	hasContact := map[*pendingNode]bool{}
	for _, c := range contacts {
		hasContact[c.firstCall] = true
	}

	for _, c := range contacts {
		next := c.otherCall
		if next.continues == nil || next.start < c.firstCall.end {
			continue
		}
		waitStartMs := next.continues.end
		for _, branch := range startingNear(t.byStart, c.firstCall.start, t.contactMs(c.firstCall, waitStartMs, next.start)) {
			isFree := branch.opensUnnamedTask() && !hasContact[branch]
			if isFree && branch.start >= waitStartMs && lastToEnd(branch.family.calls).end <= next.start {
				hasContact[branch] = true
				contacts = append(contacts, contact{branch, next})
			}
		}
	}
	return contacts
}

// contactMs returns how soon after o's end a call that has waited from startMs to endMs must start to touch o. The limit
// is at most a tenth of the mean time between the ends of other calls, so that chance contacts stay rare at any load.
func (t timeline) contactMs(o *pendingNode, startMs, endMs float64) float64 {
	limitMs := reactionMs(endMs - startMs)
	sinceMs := min(o.start, startMs)
	if otherEnds := t.countEndedBy(o.end) - t.countEndedBy(sinceMs) - 1; otherEnds > 0 {
		limitMs = min(limitMs, (o.end-sinceMs)/float64(10*otherEnds))
	}
	return limitMs
}

func (t timeline) countEndedBy(ms float64) int {
	return sort.Search(len(t.byEnd), func(i int) bool { return t.byEnd[i].end > ms })
}

// usualContacts keeps the contacts of those kinds of task of which most have one. A kind is a first call's preamble.
func usualContacts(contacts []contact, firstCalls []*pendingNode) []contact {
	tasksByPreamble := map[preamble]int{}
	for _, first := range firstCalls {
		tasksByPreamble[preambleOf(first)]++
	}
	kindOf := func(first *pendingNode) preamble {
		kind := preambleOf(first)
		if tasksByPreamble[kind] == 1 {
			kind.system = 1 // a system prompt may hold the text of one job, so all unique ones count as equal
		}
		return kind
	}

	// Each task starts with a vote against. What seems to be the start of a job, because another touches it, abstains.
	const abstains, agrees = 1, 2
	points := map[*sessionTree]int{}
	for _, c := range contacts {
		points[c.firstCall.family] = agrees
		points[c.otherCall.family] = max(points[c.otherCall.family], abstains)
	}

	votes := map[preamble]int{}
	for _, first := range firstCalls {
		votes[kindOf(first)] += points[first.family] - abstains
	}
	return slices.DeleteFunc(contacts, func(c contact) bool { return votes[kindOf(c.firstCall)] <= 0 })
}

// arePeers reports whether two calls look like those of two users of one agent: they have the same model, system prompt
// and tools, or at least the same non-empty list of tools.
func arePeers(a, b *pendingNode) bool {
	p, q := preambleOf(a), preambleOf(b)
	return p == q || (p.tools != 0 && p.tools == q.tools)
}
