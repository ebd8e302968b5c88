package metrics

import (
	"slices"
)

// Queues finds the standing queues in the windows of a run, from its rows alone. The zero value is ready to use.
type Queues struct {
	open, all []waits   // by window: the requests whose SLO leaves their wait open, and all requests
	backlogs  []backlog // by bucket
	grows     *bool     // nil until it is needed
}

// Add counts a request that has ended in a window. Requests must come in order of arrival.
func (q *Queues) Add(window int, r *Row, sla *SLA) {
	if r.Status == Rejected || r.Bucket < 0 {
		return
	}
	for len(q.backlogs) <= int(r.Bucket) {
		q.backlogs = append(q.backlogs, backlog{})
	}
	q.backlogs[r.Bucket].add(r)
	q.grows = nil
	for len(q.all) <= window {
		q.all = append(q.all, newWaits())
		q.open = append(q.open, newWaits())
	}
	if r.Status == Completed {
		q.all[window].add(r, true)
		q.open[window].add(r, sla.leavesWaitOpen(r.Class))
	}
}

// Stands reports whether a window has a [Queue]. In a saturated run all waits count, because they would outgrow any SLO.
func (q *Queues) Stands(window int) bool {
	if window >= len(q.all) {
		return false
	}
	if q.grows == nil {
		q.grows = new(slices.ContainsFunc(q.backlogs, func(b backlog) bool { return new(b.judge()).holds() }))
	}
	return q.open[window].queue() != nil || *q.grows && q.all[window].queue() != nil
}

// Restate gives a stored summary the [Queue] of window 0, whose requests were held against another SLO than its own.
func (q *Queues) Restate(s *Summary) {
	if q.open == nil {
		return
	}
	s.restated = true
	s.queuesForSlots = false
	s.Queue = q.open[0].queue()
	s.openWaitMs = q.open[0].waitMs / max(1, q.all[0].calls)
	s.SetLoad(s.Load)
}
