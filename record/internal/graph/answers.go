package graph

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// continued finds the call whose conversation a request continues, among the calls that fits accepts, or returns nil.
// Sliding windows, edits and compaction change the start of a conversation, but the model's responses are repeated
// verbatim. So the call that wrote the last assistant message wins over the call with the longest prefix of messages.
func (x *index) continued(it *pendingNode, fits func(*pendingNode) bool) (*pendingNode, string) {
	t := it.call.Talk
	known, evidence := x.byMessages(t.Chain, t.Roles, fits)
	last := strings.LastIndexByte(t.Roles, 'a')
	// The prefix match is certain if it reaches up to and including the request's last assistant message.
	if known != nil && last >= 0 && last < len(t.Chain) && known.call.Talk.Next == t.Chain[last] {
		return known, evidence
	}
	// Said has the digests of the last assistant messages. The client may have written the newest ones itself, so go
	// back until some call has produced one.
	for said := t.Said; len(said) > 0; said = said[:len(said)-1] {
		var author *pendingNode
		author, it.ambiguous = x.author(said, fits)
		if author == nil {
			continue
		}
		// An author that had to be sought further back loses to a prefix match with a more recent call.
		knownIsNewer := known != nil && len(said) < len(t.Said) && known.start > author.start
		if it.ambiguous || author == known || knownIsNewer {
			break
		}
		return author, Repeated
	}
	return known, evidence
}

// author returns the call that produced the last of the given responses. Among several such calls, it picks the one
// whose request has most of the earlier responses, and reports any tie.
func (x *index) author(said []uint64, fits func(*pendingNode) bool) (best *pendingNode, tied bool) {
	earlier, most := said[:len(said)-1], -1
	for _, o := range x.byAnswer[said[len(said)-1]] {
		if !fits(o) {
			continue
		}
		if n := sharedHistory(earlier, o.call.Talk.Said); n > most {
			best = o
			most = n
			tied = false
		} else if n == most {
			tied = true
		}
	}
	return best, tied
}

// sharedHistory returns the length of the common suffix. Equal lists get one more, so that they win over a mere suffix.
func sharedHistory(a, b []uint64) (n int) {
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	if n == len(a) && n == len(b) {
		n++
	}
	return n
}

// noteUncertain warns about calls with an uncertain predecessor or wait, and says how to avoid that.
func (b *builder) noteUncertain() {
	var orphans, guessed []*pendingNode
	for _, it := range b.calls {
		t, who := it.call.Talk, b.who(it)
		switch {
		case b.journal.FromSpans: // spans have no headers
		case t == nil || who.Session != "" || who.Task != "": // no messages, or the client named the call's place
		case it.evidence == First && (strings.Contains(t.Joined().Roles, "a") || who.Previous != ""):
			orphans = append(orphans, it)
		case it.ambiguous:
			guessed = append(guessed, it)
		}
	}

	b.noteItems(lists.Filter(b.calls, func(it *pendingNode) bool { return it.mayHideCall }), "call",
		"the wait before %s may include the calls of another agent, which no server can then shorten (first: %s): marks give the true times")
	b.noteItems(lists.Filter(b.calls, func(it *pendingNode) bool { return it.isWaitAssumed }), "call",
		"a replay makes %s wait for a side call between two turns (first: %s): the recording cannot show whether the agent did")
	b.noteItems(orphans, "call", "%s with assistant messages but no known predecessor (first: %s): each starts a new task at a fixed time")
	b.noteItems(guessed, "call", "%s with an uncertain predecessor (first: %s): several calls gave the same outputs")
	if len(orphans)+len(guessed) > 0 {
		b.note(`to settle the order, send the header X-Reprise-Session: OpenAI(default_headers={"X-Reprise-Session": name})`)
	}
}
