package measured

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// verdicts counts the requests that miss a target in a log and in its simulation.
type verdicts struct {
	sla                 *metrics.SLA // nil: nothing is judged
	requests, partial   int          // partial: the log lacks the time for one of their bounds
	measured, simulated int          // misses
}

// add judges a request twice: by its measured times and by its simulated row. Both use only the bounds for which
// the log has a time, so a log without TTFT leaves that bound out on both sides. A request that the end of the run
// cut off is not judged.
func (v *verdicts) add(t Times, r *metrics.Row) {
	if v.sla == nil || r.Status == metrics.Unfinished {
		return
	}
	all := v.sla.For(r.Class)
	if r.RequestedTokens < 2 && all.ITLMs != nil { // it has no TPOT, and so meets that bound
		t.TPOTMs = 0
	}
	missed := false
	judge := func(bound *float64, ms float64) *float64 {
		if bound == nil || math.IsNaN(ms) {
			return nil
		}
		missed = missed || ms > *bound
		return bound
	}
	judged := metrics.SLA{TTFTMs: judge(all.TTFTMs, t.TTFTMs), ITLMs: judge(all.ITLMs, t.TPOTMs), E2EMs: judge(all.E2EMs, t.E2EMs)}
	if judged == (metrics.SLA{}) && judged != all {
		return
	}
	v.requests++
	if judged != all {
		v.partial++
	}
	if missed {
		v.measured++
	}
	served := r.Status == metrics.Completed && r.Reason != metrics.ContextClipped
	if !served || judged != (metrics.SLA{}) && !judged.Good(r) {
		v.simulated++
	}
}

// describe adds both attainments to a summary that has the log's medians. If the same fleet has probably served
// both sides, it adds a finding where they contradict each other: one side has at least twice the misses of the
// other, and the difference is at least 10 requests and 1 % of all.
func (v *verdicts) describe(s *metrics.Summary, sameFleet bool) {
	const leastRequests = 10
	boundsRequests := v.sla != nil && (v.sla.For("") != metrics.SLA{} || v.sla.OwnTargets() != nil)
	if v.requests == 0 || !boundsRequests {
		return
	}
	share := func(misses int) float64 { return float64(v.requests-misses) / float64(v.requests) }
	pair := &metrics.AttainmentPair{Measured: share(v.measured), Simulated: share(v.simulated), Requests: v.requests, Partial: 2*v.partial > v.requests}
	s.Logged.Attainment = pair
	fewer, more := min(v.measured, v.simulated), max(v.measured, v.simulated)
	pair.Differs = sameFleet && more >= 2*fewer && more-fewer >= leastRequests && 100*(more-fewer) >= v.requests
	if !pair.Differs {
		return
	}
	meaning := "those misses have a cause that the simulation lacks, and another fleet may have them too. Look for it before you change the fleet"
	if v.simulated > v.measured {
		meaning = "the simulation is too pessimistic, and may ask for too large a fleet. Check the fleet's description, and correct the times with reprise fit"
	}
	s.Findings.Add("log_differs", "By its own times the log attains %s, and the same requests attain %s in the simulation. If this fleet wrote the log, %s.",
		human.Attainment(pair.Measured), human.Attainment(pair.Simulated), meaning)
}
