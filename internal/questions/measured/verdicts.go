package measured

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// verdicts counts the requests that miss a target in a log and in its simulation.
type verdicts struct {
	sla    *metrics.SLA      // nil: nothing is judged
	counts map[string]*tally // by class if classes have their own targets, and otherwise all under ""
}

// tally holds the verdicts on some requests.
type tally struct {
	requests, partial   int // partial: the log lacks the time for one of their bounds
	measured, simulated int // misses
	failed              int // in the log
}

// tallyOf returns the tally to which a request of a class belongs.
func (v *verdicts) tallyOf(class string) *tally {
	name := ""
	if v.sla.OwnTargets() != nil {
		name = metrics.ClassName(class)
	}
	if v.counts[name] == nil {
		v.counts[name] = &tally{}
	}
	return v.counts[name]
}

// share returns the attainment with some misses.
func (n *tally) share(misses int) float64 { return float64(n.requests-misses) / float64(n.requests) }

// differs reports whether one side has at least twice the misses of the other, and the difference is at least 10
// requests and 1 % of all.
func (n *tally) differs() bool {
	const leastRequests = 10
	fewer, more := min(n.measured, n.simulated), max(n.measured, n.simulated)
	return more >= 2*fewer && more-fewer >= leastRequests && 100*(more-fewer) >= n.requests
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
	n := v.tallyOf(r.Class)
	n.requests++
	if judged != all {
		n.partial++
	}
	if missed {
		n.measured++
	}
	served := r.Status == metrics.Completed && r.Reason != metrics.ContextClipped
	if !served || judged != (metrics.SLA{}) && !judged.Good(r) {
		n.simulated++
	}
}

// addFailed judges a request that failed in the log, and so missed every bound there.
func (v *verdicts) addFailed(r *metrics.Row) {
	if v.sla == nil || r.Status == metrics.Unfinished {
		return
	}
	n := v.tallyOf(r.Class)
	n.requests++
	n.measured++
	n.failed++
	if bounds := v.sla.For(r.Class); r.Status != metrics.Completed || !bounds.Good(r) {
		n.simulated++
	}
}

// describe adds both attainments to a summary that has the log's medians. If the same fleet has probably served
// both sides, it adds a finding where they contradict each other. If classes have their own targets, the
// attainments are those of the lowest class, or of the lowest one in which the sides contradict each other.
func (v *verdicts) describe(s *metrics.Summary, sameFleet bool) {
	boundsRequests := v.sla != nil && (v.sla.For("") != metrics.SLA{} || v.sla.OwnTargets() != nil)
	maps.DeleteFunc(v.counts, func(_ string, n *tally) bool { return n.failed == n.requests }) // the log can judge no other
	if len(v.counts) == 0 || !boundsRequests {
		return
	}
	classes := slices.Sorted(maps.Keys(v.counts))
	agrees := func(class string) bool { return !sameFleet || !v.counts[class].differs() }
	if differing := slices.DeleteFunc(slices.Clone(classes), agrees); len(differing) > 0 {
		classes = differing
	}
	lower := func(n *tally) float64 { return n.share(max(n.measured, n.simulated)) }
	class := slices.MinFunc(classes, func(a, b string) int { return cmp.Compare(lower(v.counts[a]), lower(v.counts[b])) })
	n := v.counts[class]
	pair := &metrics.AttainmentPair{Class: class, Measured: n.share(n.measured), Simulated: n.share(n.simulated), Requests: n.requests,
		Partial: 2*n.partial > n.requests, Differs: !agrees(class)}
	s.Logged.Attainment = pair
	if !pair.Differs {
		return
	}
	meaning := "those misses have a cause that the simulation lacks, and another fleet may have them too. Look for it before you change the fleet"
	if n.simulated > n.measured {
		meaning = "the simulation is too pessimistic, and may ask for too large a fleet. Check the fleet's description, and correct the times with reprise fit"
	}
	s.Findings.Add("log_differs", "By its own times the log attains %s, and the same requests attain %s in the simulation. If this fleet wrote the log, %s.",
		human.Attainment(pair.Measured)+human.InClass(class), human.Attainment(pair.Simulated), meaning)
}
