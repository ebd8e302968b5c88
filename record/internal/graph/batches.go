package graph

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// maxUniqueSteps is the most consecutive steps with a system prompt of their own that an unnamed job is taken to have.
const maxUniqueSteps = 8

// withoutBatchContacts drops the contacts between consecutive jobs of a batch whose system prompts hold each job's own
// text. They send the same requests at the same times as the steps of one job would, so only their number tells.
func (t callTimeline) withoutBatchContacts(contacts []timingContact, firstCalls []*pendingNode) []timingContact {
	tasksByPreamble := countByPreamble(firstCalls)
	isUnique := func(first *pendingNode) bool { return tasksByPreamble[preambleOf(first)] == 1 }
	jobStarts := t.outsideWaits(lists.Filter(firstCalls, isUnique))
	if len(jobStarts) <= maxUniqueSteps || fansOut(jobStarts) {
		return contacts
	}

	isJob := map[*sessionTree]bool{}
	for _, first := range jobStarts {
		isJob[first.tree] = true
	}
	return slices.DeleteFunc(contacts, func(c timingContact) bool {
		return isJob[c.firstCall.tree] && isJob[c.otherCall.tree]
	})
}

// outsideWaits keeps the first calls of those tasks that did not run wholly between two turns of a conversation.
func (t callTimeline) outsideWaits(firstCalls []*pendingNode) []*pendingNode {
	// Element n is the earliest time since which one of the last n calls had been waiting.
	waitStartsMs := []float64{math.Inf(1)}
	for _, call := range slices.Backward(t.byStart) {
		earliestMs := waitStartsMs[len(waitStartsMs)-1]
		if call.continuedCall != nil {
			earliestMs = min(earliestMs, call.continuedCall.endMs)
		}
		waitStartsMs = append(waitStartsMs, earliestMs)
	}

	return lists.Filter(firstCalls, func(first *pendingNode) bool {
		laterCalls := startingFrom(t.byStart, lastToEnd(first.tree.calls).endMs)
		return first.startMs < waitStartsMs[len(laterCalls)]
	})
}

// fansOut reports whether more tasks ever ran at once than before the first of them ended. The parallel branches of a
// workflow do that, but not the workers of a batch. The tasks' first calls must be in the order of their starts.
func fansOut(firstCalls []*pendingNode) bool {
	var endsMs []float64
	for _, first := range firstCalls {
		endsMs = append(endsMs, lastToEnd(first.tree.calls).endMs)
	}
	slices.Sort(endsMs)

	// Each later task needs a worker that another has freed.
	for i, first := range startingFrom(firstCalls, endsMs[0]) {
		if first.startMs < endsMs[i] {
			return true
		}
	}
	return false
}
