package metrics

import "math"

// Loss records the effect of crashes on a request.
type Loss struct {
	Retries int32   // times it was placed again
	Ms      float64 // from each loss to its next token, or to its end
	Tokens  int64   // prompt and output tokens of the admitted attempts that were lost

	AtMs     float64 // time of the first loss
	Instance int32   // instance of the first loss

	open       bool  // no token has come since the last loss
	admissions int32 // at the last retry
	sinceMs    float64
	handoff    *Handoff // the hand-off that led to the first token
}

// Lose records that the request's instance died at atMs. It resolves the delivered tokens to times,
// so that the request can continue in another pass log. Their gaps count if it resumes.
func (r *Row) Lose(instance int32, atMs float64, resumes bool, log *PassLog, gaps *Gaps, keepTokens bool) {
	status := Failed
	if resumes {
		status = Completed
	}
	var few [2]tokenRun
	runs := few[:0]
	for _, n := range r.runs {
		n.each(func(n tokenRun) { runs = append(runs, n) })
	}
	runs = append(runs, r.run)
	r.runs, r.run = nil, tokenRun{}
	for _, n := range runs {
		n = log.seen(n, atMs)
		if n.n > 0 {
			r.Tokens(n.from, n.n)
		}
	}
	r.settleAll(status, atMs, log, gaps, keepTokens)
	if r.Loss == nil {
		r.Loss = &Loss{AtMs: atMs, Instance: instance}
	}
	if l := r.Loss; !l.open {
		l.open, l.sinceMs = true, atMs
	}
	if r.OutputTokens > 0 && r.Loss.handoff == nil {
		r.Loss.handoff = r.Handoff
	}
	if r.Admissions == 0 {
		r.Tiers.unknown()
	}
}

// LoseParts counts the time after a loss as recomputation. Before the first token, all time since
// the first admission is lost.
func (r *Row) LoseParts(at Mark) {
	if r.Parts.phase == unmeasured {
		return
	}
	if r.OutputTokens == 0 {
		r.Parts, at = Parts{}, Mark{AtNs: Nanoseconds(r.AdmitMs)}
	}
	if r.Parts.phase == decoding && r.Parts.since.AtNs > at.AtNs { // already counted up to the end of a lost pass
		r.Parts.recompute = max(0, r.Parts.recompute-(r.Parts.since.AtNs-at.AtNs))
	}
	r.Parts.Preempt(at)
}

// Retry records that a lost request is placed again.
func (r *Row) Retry() {
	r.Loss.Retries++
	if r.Admissions > r.Loss.admissions { // a request that only waited has lost no computation
		r.Loss.admissions = r.Admissions
		r.Loss.Tokens += int64(r.InputTokens + r.OutputTokens)
	}
	r.Instance, r.Rank = -1, 0
	if r.Admissions == 0 {
		r.SubmitMs = math.NaN()
	}
}

// Resumed reports whether the request continued after a crash. It did not if its only retry found
// no instance.
func (r *Row) Resumed() bool {
	if r.Loss == nil {
		return false
	}
	stranded := r.Reason == NoInstance && r.Instance < 0
	return r.Loss.Retries > 1 || r.Loss.Retries == 1 && !stranded
}

// close ends the current interval of lost time.
func (l *Loss) close(atMs float64) {
	if l != nil && l.open {
		l.Ms, l.open = l.Ms+(atMs-l.sinceMs), false
	}
}

// restoreHandoff restores the hand-off that led to the first token, so that the parts of TTFT add up.
func (r *Row) restoreHandoff() {
	if r.Loss != nil && r.Loss.handoff != nil {
		r.Handoff = r.Loss.handoff
	}
}

// seen truncates a run to the passes that end by atMs and discards the gaps of later passes.
func (l *PassLog) seen(r tokenRun, atMs float64) tokenRun {
	for ; r.n > 0 && l.End(r.from+int(r.n)-1) > atMs; r.n-- {
		if r.n > 1 {
			l.uncount(tokenRun{from: r.from + int(r.n) - 2, n: 2})
		}
	}
	return r
}

// Delay adds ms to the end times of pass first and all later passes.
func (l *PassLog) Delay(first int, ms float64) {
	for i := first - l.base; i < l.n-l.base; i++ {
		l.chunks[i/logChunkLen].ends[i%logChunkLen] += ms
	}
}
