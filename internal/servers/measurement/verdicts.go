package measurement

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// sloComparison counts the requests that miss a target in a log and in its simulation.
type sloComparison struct {
	sla           *metrics.SLA           // nil: nothing is judged
	countsByClass map[string]*missCounts // by class if classes have their own targets, and otherwise all under ""
}

// missCounts holds the verdicts on some requests.
type missCounts struct {
	requests, partlyTimed         int // partial: the log lacks the time for one of their bounds
	loggedMisses, simulatedMisses int // misses
	failed                        int // in the log
	unsimulated                   int // failed without output, so the simulation lacks them
}

// countsFor returns the tally to which a request of a class belongs.
func (v *sloComparison) countsFor(class string) *missCounts {
	name := ""
	if v.sla.OwnTargets() != nil {
		name = metrics.ClassName(class)
	}
	if v.countsByClass[name] == nil {
		v.countsByClass[name] = &missCounts{}
	}
	return v.countsByClass[name]
}

// attainments returns the measured and the simulated share of the requests that meet the SLO.
func (n *missCounts) attainments() (measured, simulated float64) {
	ran := n.requests - n.unsimulated
	return float64(n.requests-n.loggedMisses) / float64(n.requests), float64(ran-n.simulatedMisses) / float64(ran)
}

// failedTimes holds the times of a failed request, which miss every bound.
var failedTimes = Times{math.Inf(1), math.Inf(1), math.Inf(1)}

// differs reports whether one side has at least twice the misses of the other, and the difference is at least 10
// requests and 1 % of all.
func (n *missCounts) differs() bool {
	const leastRequests = 10
	fewer, more := min(n.loggedMisses, n.simulatedMisses), max(n.loggedMisses, n.simulatedMisses)
	return more >= 2*fewer && more-fewer >= leastRequests && 100*(more-fewer) >= n.requests
}

// add judges a request twice: by its measured times and by its simulated row. Both use only the bounds for which
// the log has a time, so a log without TTFT leaves that bound out on both sides. A request that the end of the run
// cut off is not judged. A row that is still open stands for a request that was not simulated.
func (v *sloComparison) add(t Times, r *metrics.Row) {
	if v.sla == nil || r.Status == metrics.Unfinished {
		return
	}
	all := v.sla.For(r.Class)
	failed := t == failedTimes
	if r.RequestedTokens < 2 && all.ITLMs != nil { // it has no TPOT, and so meets that bound
		t.TPOTMs = 0
	}
	missed := failed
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
	n := v.countsFor(r.Class)
	n.requests++
	if judged != all {
		n.partlyTimed++
	}
	if missed {
		n.loggedMisses++
	}
	if failed {
		n.failed++
	}
	if r.Status == metrics.Open {
		n.unsimulated++
		return
	}
	served := r.Status == metrics.Completed && r.Reason != metrics.ContextClipped
	if !served || judged != (metrics.SLA{}) && !judged.Good(r) {
		n.simulatedMisses++
	}
}

// addToSummary adds both attainments to a summary that has the log's medians. If the same fleet has probably served
// both sides, it adds a finding where they contradict each other. If classes have their own targets, the
// attainments are those of the lowest class, or of the lowest one in which the sides contradict each other.
func (v *sloComparison) addToSummary(s *metrics.Summary, sameFleet bool) {
	boundsRequests := v.sla != nil && (v.sla.For("") != metrics.SLA{} || v.sla.OwnTargets() != nil)
	maps.DeleteFunc(v.countsByClass, func(_ string, n *missCounts) bool { return n.failed == n.requests }) // the log can judge no other
	if len(v.countsByClass) == 0 || !boundsRequests {
		return
	}
	classes := slices.Sorted(maps.Keys(v.countsByClass))
	agrees := func(class string) bool { return !sameFleet || !v.countsByClass[class].differs() }
	if differing := slices.DeleteFunc(slices.Clone(classes), agrees); len(differing) > 0 {
		classes = differing
	}
	lower := func(n *missCounts) float64 { return math.Min(n.attainments()) }
	class := slices.MinFunc(classes, func(a, b string) int { return cmp.Compare(lower(v.countsByClass[a]), lower(v.countsByClass[b])) })
	n := v.countsByClass[class]
	pair := &metrics.AttainmentPair{Class: class, Requests: n.requests, Partial: 2*n.partlyTimed > n.requests, Differs: !agrees(class)}
	pair.Measured, pair.Simulated = n.attainments()
	s.Logged.Attainment = pair
	if !pair.Differs {
		return
	}
	meaning := "those misses have a cause that the simulation lacks, and another fleet may have them too. Look for it before you change the fleet"
	if n.simulatedMisses > n.loggedMisses {
		meaning = "the simulation is too pessimistic, and may ask for too large a fleet. Check the fleet's configuration, and correct the times with reprise fit"
	}
	s.Findings.Add("log_differs", "SLO attainment is %s by the log's own times, but %s in the simulation of the same requests. If this fleet wrote the log, %s.",
		human.Attainment(pair.Measured)+human.InClass(class), human.Attainment(pair.Simulated), meaning)
}
