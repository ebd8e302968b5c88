package measurement

import (
	"cmp"
	"math/rand/v2"

	"github.com/reprise-sim/reprise/trace"
)

// repeats says which requests of a benchmark have the same prompt. With the zero value, none do.
type repeats struct {
	entries  int            // the number of different prompts
	sampling string         // "shuffle" for a new order in each round, "random" for draws, or else one fixed order
	listed   map[string]int // the prompt of each request by its id, if the file tells
}

// order returns the number of the prompt with which each of n conversations starts.
func (r repeats) order(n int) []int {
	draw := rand.New(rand.NewPCG(1, 1))
	var order []int
	for i := 0; i < n; i = len(order) {
		switch {
		case r.entries == 0:
			order = append(order, i)
		case r.sampling == "random":
			order = append(order, draw.IntN(r.entries))
		case r.sampling == "shuffle" && i >= r.entries:
			order = append(order, draw.Perm(r.entries)...)
		default:
			order = append(order, i%r.entries)
		}
	}
	return order[:n]
}

// start is the first prompt of a session.
type start struct {
	entry, tokens int
	session       string // the first one that sent it
}

// starts returns the start of each session, or of each call without one, and reports whether some are equal.
func (r repeats) starts(calls []*trace.Task) (bySession map[string]start, repeated bool) {
	bySession = map[string]start{}
	senders := map[int]string{}
	order := r.order(len(calls))
	for _, c := range calls {
		n := &c.Nodes[0]
		session := cmp.Or(n.Session, n.ID)
		if _, known := bySession[session]; known {
			continue
		}
		entry, listed := r.listed[n.ID]
		if !listed {
			entry = len(r.listed) + order[len(bySession)]
		}
		senders[entry] = cmp.Or(senders[entry], session)
		bySession[session] = start{entry: entry, tokens: int(n.InputTokens), session: senders[entry]}
	}
	return bySession, len(senders) < len(bySession)
}
