package metrics

import "slices"

// First records the pass of the first token. It pins that pass and all later ones until the row ends.
func (r *Row) First(pass int, log *PassLog) {
	r.first = pass
	r.pinned = true
	log.Pin(pass)
}

// End closes the row at atMs and resolves its runs of tokens into times. Passes of the log that end
// after atMs do not count for a row that did not complete: their tokens were scheduled but never
// delivered. log is nil for a request that reached no instance. Gaps between runs (a token that
// came after a preemption) go to gaps; the gaps of a row that did not complete are removed from the
// log. gaps is nil under [Ledger].NoGaps.
func (r *Row) End(s Status, reason string, atMs float64, log *PassLog, gaps *Gaps, keepTokens bool) {
	r.Status = s
	r.Reason = reason
	r.EndMs = atMs
	r.settleAll(s, atMs, log, gaps, keepTokens)
	r.Loss.close(atMs)
}

// settleAll resolves all runs and unpins the log.
func (r *Row) settleAll(s Status, atMs float64, log *PassLog, gaps *Gaps, keepTokens bool) {
	for _, n := range r.runs {
		if n.stride > 1 && s == Completed && r.OutputTokens > 1 && !keepTokens {
			r.resolveStrided(n, log, gaps)
		} else {
			n.each(func(n tokenRun) { r.settle(n, s, atMs, log, gaps, keepTokens) })
		}
	}
	if r.run.n > 0 {
		r.settle(r.run, s, atMs, log, gaps, keepTokens)
	}
	if r.Bursts != nil {
		r.settleBursts(s, log, gaps, keepTokens)
	}
	if r.pinned {
		log.Unpin(r.first)
		r.pinned = false
	}
	r.run, r.runs = tokenRun{}, nil
}

// EndAt closes the row at atMs with explicit token times, for callers without a pass log. The times
// must ascend; those after atMs are ignored. The caller may reuse tokenMs.
func (r *Row) EndAt(s Status, reason string, atMs float64, tokenMs []float64, gaps *Gaps, keepTokens bool) {
	r.Status = s
	r.Reason = reason
	r.EndMs = atMs
	seen, _ := slices.BinarySearchFunc(tokenMs, atMs, func(t, at float64) int {
		if t <= at {
			return -1
		}
		return 1
	})
	tokenMs = tokenMs[:seen]
	if seen > 0 {
		r.FirstMs, r.LastMs = tokenMs[0], tokenMs[seen-1]
	}
	if seen > 1 {
		r.SecondMs = tokenMs[1]
	}
	r.OutputTokens = int32(seen)
	if s == Completed {
		for i := 1; i < seen; i++ {
			gaps.AddAt(tokenMs[i]-tokenMs[i-1], tokenMs[i])
		}
	}
	if keepTokens {
		r.TokenMs = slices.Clone(tokenMs)
	}
}

// settle resolves the delivered tokens of a run.
func (r *Row) settle(n tokenRun, s Status, atMs float64, log *PassLog, gaps *Gaps, keepTokens bool) {
	if s != Completed {
		log.uncount(n)
		for n.n > 0 && log.End(n.from+int(n.n)-1) > atMs {
			n.n--
		}
	}
	if n.n > 0 {
		r.resolve(n, s, log, gaps, keepTokens)
	}
}

// resolve adds one run of tokens to the row's times.
func (r *Row) resolve(n tokenRun, s Status, log *PassLog, gaps *Gaps, keepTokens bool) {
	from := log.End(n.from)
	r.Loss.close(from)
	switch {
	case r.OutputTokens == 0:
		r.FirstMs = from
		if n.n > 1 {
			r.SecondMs = log.End(n.from + 1)
		}
	case r.OutputTokens == 1:
		r.SecondMs = from
	}
	if r.OutputTokens > 0 && s == Completed && gaps != nil {
		gaps.AddAt(from-r.LastMs, from)
	}
	r.LastMs = log.End(n.from + int(n.n) - 1)
	r.OutputTokens += n.n
	if keepTokens {
		for p := n.from; p < n.from+int(n.n); p++ {
			r.TokenMs = append(r.TokenMs, log.End(p))
		}
	}
}

// resolveStrided is [Row.resolve] for the tokens of a strided run, of a completed row that has had two.
func (r *Row) resolveStrided(n tokenRun, log *PassLog, gaps *Gaps) {
	r.Loss.close(log.End(n.from))
	if gaps != nil {
		gaps.addStrided(r.LastMs, n, log)
	}
	r.LastMs = log.End(n.lastPass())
	r.OutputTokens += n.n
}
