package measurement

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// sloComparison checks each request of a log against the SLO twice: with its logged latencies, and with its simulated
// ones. If the two attainments are far apart, the simulation does not explain the log.
type sloComparison struct {
	sla           *metrics.SLA           // if nil, nothing is counted
	countsByClass map[string]*missCounts // the only key is "", unless classes have their own SLOs
	objectives    objectiveComparison
}

// missCounts counts the SLO misses of one class of requests.
type missCounts struct {
	requests        int
	partlyTimed     int // the log lacks one of the latencies that the SLO limits
	loggedMisses    int // includes the failed requests
	simulatedMisses int
	loggedFailures  int
	numUnsimulated  int // failed without output, so the simulation lacks them
}

// failedTimes are the latencies of a failed request, which exceed every limit.
var failedTimes = Times{math.Inf(1), math.Inf(1), math.Inf(1)}

// classKey returns the key under which the requests of a class are counted. It is "" unless classes have their own SLOs.
func classKey(sla *metrics.SLA, class string) string {
	if sla.OwnTargets() == nil {
		return ""
	}
	return metrics.ClassName(class)
}

func (c *sloComparison) countsFor(class string) *missCounts {
	key := classKey(c.sla, class)
	if c.countsByClass[key] == nil {
		c.countsByClass[key] = &missCounts{}
	}
	return c.countsByClass[key]
}

// attainments returns the fraction of the requests that meet the SLO, in the log and in the simulation.
func (m *missCounts) attainments() (logged, simulated float64) {
	numSimulated := m.requests - m.numUnsimulated
	logged = float64(m.requests-m.loggedMisses) / float64(m.requests)
	simulated = float64(numSimulated-m.simulatedMisses) / float64(numSimulated)
	return logged, simulated
}

// differs reports whether one side has at least twice the misses of the other,
// and the gap is at least 10 requests and 1 % of all.
func (m *missCounts) differs() bool {
	const minGap = 10 // chance explains a smaller one
	fewer := min(m.loggedMisses, m.simulatedMisses)
	more := max(m.loggedMisses, m.simulatedMisses)
	gap := more - fewer
	return more >= 2*fewer && gap >= minGap && 100*gap >= m.requests
}

// add counts one request, unless the end of the run cut it off or the log lacks every latency that its SLO limits. A
// row with the status Open represents a request that was not simulated.
func (c *sloComparison) add(logged Times, simulated *metrics.Row) {
	if c.sla == nil || simulated.Status == metrics.Unfinished {
		return
	}
	c.objectives.add(logged, simulated)

	fullSLO := c.sla.For(simulated.Class)
	failed := logged == failedTimes

	// A request for a single token has no TPOT, and so meets that limit.
	if simulated.RequestedTokens < 2 && fullSLO.ITLMs != nil {
		logged.TPOTMs = 0
	}

	// Apply to both sides only the limits that the log can check.
	slo := checkableLimits(fullSLO, logged)
	hasLimits := slo != metrics.SLA{}
	partlyTimed := slo != fullSLO
	if partlyTimed && !hasLimits {
		return
	}

	counts := c.countsFor(simulated.Class)
	counts.requests++
	if partlyTimed {
		counts.partlyTimed++
	}
	if failed {
		counts.loggedFailures++
	}
	if failed || exceedsLimits(slo, logged) {
		counts.loggedMisses++
	}

	served := simulated.Status == metrics.Completed && !simulated.CutShort()
	switch {
	case simulated.Status == metrics.Open:
		counts.numUnsimulated++
	case !served, hasLimits && !slo.Good(simulated):
		counts.simulatedMisses++
	}
}

// checkableLimits returns the limits of slo for which a latency was logged. SLA.ITLMs is the limit on TPOT.
func checkableLimits(slo metrics.SLA, logged Times) (checkable metrics.SLA) {
	if !math.IsNaN(logged.TTFTMs) {
		checkable.TTFTMs = slo.TTFTMs
	}
	if !math.IsNaN(logged.TPOTMs) {
		checkable.ITLMs = slo.ITLMs
	}
	if !math.IsNaN(logged.E2EMs) {
		checkable.E2EMs = slo.E2EMs
	}
	return checkable
}

func exceedsLimits(slo metrics.SLA, logged Times) bool {
	exceeds := func(ms float64, limit *float64) bool { return limit != nil && ms > *limit }
	return exceeds(logged.TTFTMs, slo.TTFTMs) ||
		exceeds(logged.TPOTMs, slo.ITLMs) ||
		exceeds(logged.E2EMs, slo.E2EMs)
}

// addToSummary sets the attainments in summary.Logged, which must exist. sameFleet says that the simulated fleet probably
// wrote the log; only then is a difference a contradiction, which gets a finding.
func (c *sloComparison) addToSummary(summary *metrics.Summary, sameFleet bool) {
	if results := c.objectives.loggedResults(); results != nil {
		summary.Logged.Objectives = &results
	}

	// A class of which only failures were counted has no latencies to compare.
	maps.DeleteFunc(c.countsByClass, func(_ string, m *missCounts) bool { return m.loggedFailures == m.requests })
	limitsRequests := c.sla != nil && (c.sla.Limits("") != metrics.SLA{} || c.sla.OwnTargets() != nil)
	if len(c.countsByClass) == 0 || !limitsRequests {
		return
	}

	class := c.classToReport(sameFleet)
	counts := c.countsByClass[class]
	pair := &metrics.AttainmentPair{
		Class:    class,
		Requests: counts.requests,
		Partial:  2*counts.partlyTimed > counts.requests,
		Differs:  sameFleet && counts.differs(),
	}
	pair.Measured, pair.Simulated = counts.attainments()
	summary.Logged.Attainment = pair

	difference, isSimulationWorse := c.objectives.contradiction()
	if pair.Differs {
		difference = fmt.Sprintf("SLO attainment is %s by the log's own times, but %s",
			human.Attainment(pair.Measured)+human.InClass(class), human.Attainment(pair.Simulated))
		isSimulationWorse = counts.simulatedMisses > counts.loggedMisses
	}
	pair.Differs = sameFleet && difference != ""
	if !pair.Differs {
		return
	}

	meaning := "those misses have a cause that the simulation lacks, and another fleet may have them too. " +
		"Look for it before you change the fleet"
	if isSimulationWorse {
		meaning = "the simulation is too pessimistic, and may ask for too large a fleet. " +
			"Check the fleet's configuration, and correct the times with reprise fit"
	}
	summary.Findings.Add("log_differs",
		"%s in the simulation of the same requests. If this fleet wrote the log, %s.", difference, meaning)
}

// classToReport returns the class with the lowest attainment on either side. Classes with a contradiction go first.
func (c *sloComparison) classToReport(sameFleet bool) string {
	classes := slices.Sorted(maps.Keys(c.countsByClass))
	differing := lists.Filter(classes, func(class string) bool { return c.countsByClass[class].differs() })
	if sameFleet && len(differing) > 0 {
		classes = differing
	}

	attainment := func(class string) float64 { return math.Min(c.countsByClass[class].attainments()) }
	return slices.MinFunc(classes, func(a, b string) int {
		return cmp.Compare(attainment(a), attainment(b))
	})
}
