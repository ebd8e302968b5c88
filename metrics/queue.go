package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// Queue describes requests that wait longer than they are served, while their SLO does not limit that wait:
// `standing_queue` in summary.json. Such a load fails at any attainment, unless it is a job without an SLO.
type Queue struct {
	WaitMs    float64 `json:"mean_wait_ms"`
	ServiceMs float64 `json:"mean_service_ms"`
}

// String says why the load fails.
func (q *Queue) String() string {
	return "The load is too high, because requests wait " +
		human.Duration(q.WaitMs) + " on average and are served for only " +
		human.Duration(q.ServiceMs) + ": lower it, or allow that wait with an SLO on ttft or e2e."
}

// SetLoad adds the load of a run. Requests that all arrive at once are meant to wait, so they have no [Queue].
func (s *Summary) SetLoad(l *Load) {
	s.Load = l
	if allAtOnce := l != nil && l.Concurrency == nil && l.SpanS == 0; allAtOnce {
		s.Queue = nil
	}
	if s.Queue == nil && l != nil && l.SlotWaitMs > 0 {
		s.countSlotWait()
	}

	s.unboundedWaitMs = 0
	s.updateOverloadFindings()
}

// countSlotWait applies the rule of a [Queue] to arrivals that wait for a slot, since no SLO limits that wait.
func (s *Summary) countSlotWait() {
	w := waitSums{
		calls:  1,
		waitMs: s.Load.SlotWaitMs + s.unboundedWaitMs,
		e2eMs:  s.Load.SlotWaitMs + s.Latencies.E2E.Mean,
	}
	if !s.Load.SingleCalls && s.Tasks != nil && s.Tasks.Makespan.N > 0 { // a task keeps its slot between its calls
		w.e2eMs = s.Load.SlotWaitMs + s.Tasks.Makespan.Mean
	}
	s.Queue = w.standingQueue()
	s.queuesForSlots = s.Queue != nil
}

// allowsAnyWait reports whether a request would meet its SLO after any wait. s may be nil. A class without
// any bound, beside others that have one, is meant to wait.
func (s *SLA) allowsAnyWait(class string) bool {
	if s == nil {
		return true
	}
	b := s.For(class)
	return b.ITLMs != nil && b.TTFTMs == nil && b.E2EMs == nil && !s.BoundsTasks()
}

// waitSums sums the times of the completed requests whose SLO does not limit their wait.
type waitSums struct {
	calls, waitMs, e2eMs float64

	// A client sees no admission, so its wait is the TTFT less a prefill at the best speed that it has seen.
	minTTFTMs, minMsPerToken float64
}

func newWaitSums() waitSums { return waitSums{minTTFTMs: math.Inf(1), minMsPerToken: math.Inf(1)} }

// add updates the best prefill speed from a completed request, and counts the request if it is measured.
func (w *waitSums) add(r *Row, measured bool) {
	ms, _ := r.waitMs()
	if math.IsNaN(r.AdmitMs) && ms > 0 {
		tokens := float64(max(1, r.uncachedTokens()))
		w.minTTFTMs = min(w.minTTFTMs, ms)
		w.minMsPerToken = min(w.minMsPerToken, ms/tokens)
		ms -= max(w.minTTFTMs, float64(w.minMsPerToken*tokens))
	}

	if measured {
		w.calls++
		w.waitMs += ms - r.frontendMs()
		w.e2eMs += r.EndMs - r.ArrivalMs
	}
}

// frontendMs returns the time that routing, tokenizing and a request's own images took, without any queue. It is 0
// if that is unknown, as to a client or after a crash.
func (r *Row) frontendMs() float64 {
	if math.IsNaN(r.QueueMs()) || r.Loss != nil {
		return 0
	}

	ms := r.SubmitMs - r.ArrivalMs - r.RouterQueueMs - r.Tiers.PrefetchMs
	if r.Images != nil {
		ms -= r.Images.QueueMs - r.Images.HostMs
	}
	if h := r.Handoff; h != nil && h.ReservedMs <= r.SubmitMs { // it first waited for room on its decode instance
		ms = min(ms, r.SubmitMs-h.ReservedMs)
	}
	return max(0, ms)
}

// standingQueue returns nil unless the mean wait exceeds the mean time of service.
func (w *waitSums) standingQueue() *Queue {
	serviceMs := w.e2eMs - w.waitMs
	if w.waitMs > serviceMs {
		return &Queue{WaitMs: w.waitMs / w.calls, ServiceMs: serviceMs / w.calls}
	}
	return nil
}
