package sheet

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/trace"
)

// minOngoingSessions is the number of sessions that tells running traffic from chance.
const minOngoingSessions = 10

// earlyCall is a call of a log's first ten minutes.
type earlyCall struct {
	trace.History
	offsetMs    float64 // since the first call
	inputTokens int32
}

// earlyCalls holds the early calls of a log, in their order.
type earlyCalls []earlyCall

// firstRows holds the first rows of the sessions in a log without cached tokens.
type firstRows struct {
	p95ThinkMs      float64
	meanAddedTokens int32        // of a later turn
	early           []*earlyCall // within that think time
	laterInputs     []int32      // of the others, sorted
}

// firstRows is empty if no call continues a session.
func (e earlyCalls) firstRows() (rows firstRows) {
	var gapsMs []float64
	var addedTokens int64
	for _, c := range e {
		if !c.BeforeLog && c.Tokens > c.Common {
			gapsMs = append(gapsMs, c.AgeMs)
			addedTokens += int64(c.inputTokens - c.Tokens)
		}
	}
	if len(gapsMs) == 0 {
		return rows
	}

	slices.Sort(gapsMs)
	rows.p95ThinkMs = gapsMs[len(gapsMs)*95/100]
	rows.meanAddedTokens = int32(addedTokens / int64(len(gapsMs)))

	for i, c := range e {
		if c.BeforeLog && c.offsetMs <= rows.p95ThinkMs {
			rows.early = append(rows.early, &e[i])
		} else if c.BeforeLog {
			rows.laterInputs = append(rows.laterInputs, c.inputTokens)
		}
	}
	slices.Sort(rows.laterInputs)
	return rows
}

// guessHistories finds the ongoing sessions in a log without cached tokens. They appear within one think time,
// and have longer prompts than the sessions that begin later. Each adds as many tokens as the mean later turn.
func (e earlyCalls) guessHistories() {
	rows := e.firstRows()
	if len(rows.laterInputs) < minOngoingSessions {
		return
	}

	long := slices.DeleteFunc(rows.early, func(c *earlyCall) bool {
		return c.inputTokens <= rows.laterInputs[len(rows.laterInputs)*9/10]
	})
	if 3*len(long) < len(rows.early) { // a tenth of new sessions are that long too
		return
	}
	for _, c := range long {
		c.Tokens = c.inputTokens - rows.meanAddedTokens
	}
}

// withWarmStart returns a copy in which sessions begin at a steady rate, if they appear at least twice as often in the
// first think time as later. The surplus, those with the longest prompts, then began before the log. A load test that
// starts all its users looks the same, so this is only a sensitivity case.
func (e earlyCalls) withWarmStart() earlyCalls {
	e = slices.Clone(e)
	rows := e.firstRows()
	expectedNew := 0
	if later := len(rows.laterInputs); later > 0 {
		expectedNew = int(float64(later) * rows.p95ThinkMs /
			(e[len(e)-1].offsetMs - rows.p95ThinkMs))
	}
	if 2*expectedNew > len(rows.early) {
		return e
	}

	slices.SortStableFunc(rows.early, func(a, b *earlyCall) int {
		return cmp.Compare(a.inputTokens, b.inputTokens)
	})
	for _, c := range rows.early[expectedNew:] {
		c.Tokens = c.inputTokens - rows.meanAddedTokens
	}
	return e
}

// ongoingSessions returns how many sessions began before the log, and [trace.Report].OpeningMs. Both are 0 unless their
// histories crowd the first half of the early calls' period, and add a tenth to its prefills.
func (e earlyCalls) ongoingSessions() (sessions int, openingMs float64) {
	const thinkTimes = 4
	var excessTokens, prefillTokens int64
	spanMs := e[len(e)-1].offsetMs
	for _, c := range e {
		historyTokens := int64(c.Tokens - c.Common)
		if !c.BeforeLog || historyTokens <= 0 {
			historyTokens = 0
		} else {
			sessions++
			openingMs = min(spanMs, thinkTimes*c.offsetMs)
		}

		// Only the surplus of the first half's histories over those of the second half counts.
		if 2*c.offsetMs < spanMs {
			excessTokens += historyTokens
			prefillTokens += int64(c.inputTokens - c.Tokens)
		} else {
			excessTokens -= historyTokens
		}
	}

	if sessions < minOngoingSessions || 10*excessTokens <= prefillTokens || openingMs == 0 {
		return 0, 0
	}
	return sessions, openingMs
}

// mayStartWarm reports whether the times of the first rows suggest ongoing sessions, although their lengths do not.
func (h *hitCounts) mayStartWarm() bool {
	if h.numOngoingSessions > 0 || len(h.earlyCalls) == 0 {
		return false
	}
	sessions, _ := h.earlyCalls.withWarmStart().ongoingSessions()
	return sessions > 0
}

// attachHistory gives call i of the log its history, if it is early and has one.
func (e earlyCalls) attachHistory(n *trace.Node, i int) {
	if i >= len(e) || e[i].Tokens <= e[i].Common {
		return
	}

	details := trace.Details{}
	if n.Details != nil {
		details = *n.Details
	}
	details.History = &e[i].History
	n.Details = &details
}
