package radix

// microBatches splits the decode batch of a rank with pipeline stages (SchedulerPPMixin.event_loop_pp;
// docs/design/schedulers.md 11). A request decodes only when its last token has left the last stage.
type microBatches struct {
	stages int        // 0 or 1: no pipeline
	others []*request // the rest of the decode batch, between take and putBack
}

// take reduces the decode batch to one stage's share: the first requests that have no pass in flight. done counts the
// completed passes. putBack moves the share to the end, so the requests take turns.
func (m *microBatches) take(running []*request, done int) []*request {
	if m.stages <= 1 {
		return running
	}
	share := (len(running) + m.stages - 1) / m.stages
	taken := running[:0]
	for _, q := range running {
		if q.lastPass < done && len(taken) < share {
			taken = append(taken, q)
		} else {
			m.others = append(m.others, q)
		}
	}
	return taken
}

// putBack returns the whole decode batch, with what is left of the share at its end.
func (m *microBatches) putBack(taken []*request) []*request {
	if len(m.others) == 0 {
		return taken
	}
	all := append(m.others, taken...)
	m.others = taken[:0]
	return all
}
