package radix

import "slices"

// requestTable holds every request of a rank, whichever list it is in. All changes of a request's state
// go through it, which keeps the sums right.
type requestTable struct {
	all     []*request  // in no particular order
	count   [states]int // requests by state
	backlog int         // prompt tokens that are not computed yet
}

func (t *requestTable) add(q *request) {
	q.index = len(t.all)
	t.all = append(t.all, q)
	t.count[q.state]++
}

func (t *requestTable) remove(q *request) {
	t.move(q, gone)
	t.setComputed(q, q.promptLen)
	last := len(t.all) - 1
	t.all[last].index = q.index
	t.all[q.index] = t.all[last]
	t.all = slices.Delete(t.all, last, last+1)
}

func (t *requestTable) move(q *request, to state) {
	t.count[q.state]--
	t.count[to]++
	q.state = to
}

// setComputed records how many prompt tokens are computed and updates the backlog.
func (t *requestTable) setComputed(q *request, tokens int) {
	t.backlog -= q.uncomputed
	q.uncomputed = max(0, q.promptLen-tokens)
	t.backlog += q.uncomputed
}

// find returns the request of a row, nil if there is none.
func (t *requestTable) find(row int32) *request { return findIn(t.all, row) }

// findIn returns the request of a row in a list, or nil. It skips cancelled requests, which may linger.
func findIn(list []*request, row int32) *request {
	for _, q := range list {
		if q.Row == row && !q.cancelled {
			return q
		}
	}
	return nil
}
