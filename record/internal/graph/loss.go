package graph

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// account counts a call that was answered, but is not in the trace or lacks its ids. If the lookup of its ids is still
// readable in the journal, it also lists that in Waiting.
func (b *builder) account(it *item) {
	r := b.recording
	c := it.call
	why := b.out[it]
	switch {
	case why == "" && b.unsettled[c.Seq]:
		r.Unsettled++
	case why == outLengths && b.lookedUp && b.hasResponse(c):
		r.PlayOnly++
	case why == journal.Damaged, why == outBatched, why == outLengths, why == outNothing && b.unsettled[c.Seq]:
		r.Dropped[why]++
	case c.Status == 0 || c.Status >= http.StatusBadRequest: // there was no answer
		return
	case c.Reason == journal.TooLarge, c.Reason == journal.Unreadable, c.Reason == journal.Fault, c.Reason == journal.Unsupported:
		r.Dropped[c.Reason]++
	default:
		return
	}
	if w := b.parked[c.Seq]; w != nil && !w.Encrypted && why != journal.Damaged {
		r.Waiting = append(r.Waiting, w)
	}
}

// hasResponse reports whether the journal has a call's response as it was sent.
func (b *builder) hasResponse(c *journal.Call) bool {
	_, tape := b.loader.Whole(c)
	return len(tape) > 0
}

// Missing returns the number of answered calls that are not in the trace. After a kill, the calls
// in flight do not count: their clients got no complete answer.
func (r *Recording) Missing() int {
	n := r.LostCalls + r.PlayOnly
	if r.Ended {
		n += r.InFlight
	}
	for _, calls := range r.Dropped {
		n += calls
	}
	return n
}

func inFlight(calls int) string {
	if calls == 1 {
		return "1 call was in flight at its end"
	}
	return fmt.Sprintf("%d calls were in flight at its end", calls)
}

// Incomplete returns one line for each way in which the recording is incomplete.
func (r *Recording) Incomplete() (why []string) {
	if r.LostCalls > 0 {
		why = append(why, fmt.Sprintf("%s could not be written: %s", human.Plural(r.LostCalls, "call"), r.Why))
	} else if r.Lost > 0 {
		why = append(why, fmt.Sprintf("%d entries could not be written: %s", r.Lost, r.Why))
	}
	for _, reason := range slices.Sorted(maps.Keys(r.Dropped)) {
		why = append(why, fmt.Sprintf("%s lost: %s", human.Plural(r.Dropped[reason], "answered call"), reason))
	}
	if r.PlayOnly > 0 {
		why = append(why, human.Plural(r.PlayOnly, "call")+" without token counts can be played (reprise record play), but not simulated or replayed")
	}
	if r.Unsettled > 0 {
		why = append(why, fmt.Sprintf("the token ids of %s were not looked up", human.Plural(r.Unsettled, "call")))
	}
	if r.Running {
		why = append(why, "the journal is still being written")
	} else if !r.Ended {
		why = append(why, "the recorder was stopped before it could end")
	}
	if r.InFlight > 0 {
		why = append(why, inFlight(r.InFlight))
	}
	if len(r.Damage.Lines) > 0 {
		why = append(why, r.Damage.String())
	}
	return why
}
