package studypage

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

const seedAxis = "seed"

// withoutSeed returns the axes that describe a system or its load. Nobody can deploy a seed.
func withoutSeed(axes []string) []string {
	return lists.Filter(axes, func(axis string) bool { return axis != seedAxis })
}

// variesSeed reports whether the trials of a sweep have several seeds. Their differences are then partly chance, so
// no sentence ranks them.
func variesSeed(records []study.Record) bool {
	return varies(records, seedAxis)
}

// BestRow returns the trial that a sweep's page presents, and its name. The row is nil if no trial passes.
func BestRow(s *study.Sweep) (row *study.Row, name string) {
	records := SweepRecords(s)
	best, _ := bestTrial(s, records)
	if best == nil {
		return nil, ""
	}
	return rowOf(s, records, best), cmp.Or(placeOf(s, withoutSeed(s.Axes), best).Name(), placeOf(s, s.Axes, best).Name())
}

func rowOf(s *study.Sweep, records []study.Record, record study.Record) *study.Row {
	return &s.Rows.Rows[slices.IndexFunc(records, func(r study.Record) bool { return maps.Equal(r, record) })]
}

// RowToRepeat is [BestRow] for the configuration in a sweep's folder. If the seed varies, that has the first seed, and
// it exists as long as any trial passes.
func RowToRepeat(s *study.Sweep) (row *study.Row, name string) {
	records := SweepRecords(s)
	passing := withoutSuperseded(s, lists.Filter(records, meetsSLO))
	if !variesSeed(records) || len(passing) == 0 {
		return BestRow(s)
	}

	best, _ := bestTrial(s, records)
	if best == nil {
		best = cheapestTrial(s, passing, costColumn(s, records, passing))
	}
	name = cmp.Or(placeOf(s, withoutSeed(s.Axes), best).Name(), placeOf(s, s.Axes, records[0]).Name())
	return withFirstSeed(s, rowOf(s, records, best)), name
}

// withFirstSeed returns the row that differs from another only in having the sweep's first seed. A search for the
// highest load may not have run it, and the result then has only the settings.
func withFirstSeed(s *study.Sweep, row *study.Row) *study.Row {
	isSeed := func(setting study.Member) bool { return setting.Key == seedAxis }
	firstSettings := s.Rows.Rows[0].Settings
	settings := slices.Clone(row.Settings)
	seedIndex, firstSeedIndex := slices.IndexFunc(settings, isSeed), slices.IndexFunc(firstSettings, isSeed)
	if seedIndex < 0 || firstSeedIndex < 0 { // the axis names variants
		return row
	}
	settings[seedIndex] = firstSettings[firstSeedIndex]

	// The last such row is the longer run, if there is one.
	for i, other := range slices.Backward(s.Rows.Rows) {
		if reflect.DeepEqual(other.Settings, settings) {
			return &s.Rows.Rows[i]
		}
	}
	return &study.Row{Settings: settings, Trial: &study.Trial{}}
}

func loadAxisOf(s *study.Sweep) string {
	if i := slices.IndexFunc(s.Axes, func(axis string) bool { return loadAxes[axis] != "" }); i >= 0 {
		return s.Axes[i]
	}
	return ""
}

// bestTrial picks the cheapest trial that passes, at the highest load if the load varies. It returns nil if there is
// none. The second result describes that choice.
func bestTrial(s *study.Sweep, records []study.Record) (best study.Record, how string) {
	loadAxis := loadAxisOf(s)
	if loadAxis != "" {
		how = " at the highest sustainable load"
	}

	passing := withoutSuperseded(s, lists.Filter(records, meetsSLO))
	if variesSeed(records) {
		passing = worstSeeds(s, passing, records, loadAxis)
	}
	if len(passing) == 0 {
		return nil, ""
	}

	// Without an SLO, a closed loop passes at any concurrency, also beyond the peak of its throughput.
	if agentX := newAgentXSweep(s.Axes, passing); agentX != nil && s.Target.SLA == nil {
		return agentX.fastestTrial(), "the run with the highest throughput"
	}

	costKey := costColumn(s, records, passing)
	best = cheapestTrial(s, passing, costKey)
	switch {
	case math.IsNaN(best.Number(costKey)):
		return best, "the run" + cmp.Or(how, " with the highest SLO attainment")
	case costKey == "gpus":
		return best, "the passing setup with the fewest GPUs" + how
	case costKey == summarykey.USD:
		return best, "the passing setup that is cheapest for the whole job" + how
	}
	return best, "the passing setup that is cheapest per hour" + how
}

// fastestTrial returns the trial with the highest throughput, whether or not it passes. It is nil if none has one.
func fastestTrial(s *study.Sweep, records []study.Record) study.Record {
	throughput := func(r study.Record) float64 { return r.Number(summarykey.OutputThroughput) }
	measured := lists.Filter(records, func(r study.Record) bool { return throughput(r) > 0 })
	if len(measured) == 0 {
		return nil
	}

	if agentX := newAgentXSweep(s.Axes, measured); agentX != nil {
		return agentX.fastestTrial()
	}
	return slices.MaxFunc(measured, func(a, b study.Record) int { return cmp.Compare(throughput(a), throughput(b)) })
}

// PeakBelowBest names the load at which the fleet of [BestRow] has its highest throughput, if that is a lower load and
// the sweep has no verdicts. Otherwise it returns "".
func PeakBelowBest(s *study.Sweep) string { return peakBelowBest(s, SweepRecords(s)) }

func peakBelowBest(s *study.Sweep, records []study.Record) string {
	best, _ := bestTrial(s, records)
	loadAxis := loadAxisOf(s)
	if best == nil || hasVerdicts(s) || loadAxis == "" {
		return ""
	}

	peak := fastestTrial(s, seriesOf(s, records, best))
	if peak == nil || peak.Number(loadAxis) >= best.Number(loadAxis) {
		return ""
	}
	return placeOf(s, []string{loadAxis}, peak).Name()
}

// costColumn returns the column that ranks the passing trials among all records: the total cost of a job, the price of
// an hour, or the GPUs if some trial has no price.
func costColumn(s *study.Sweep, records, passing []study.Record) string {
	allHave := func(trials []study.Record, column string) bool {
		return page.All(trials, func(r study.Record) bool { return r.Number(column) > 0 })
	}

	switch {
	case isJobToFinish(s, records) && allHave(lists.Filter(records, hasRun), summarykey.USD):
		return summarykey.USD
	case allHave(passing, hourlyCostColumn):
		return hourlyCostColumn
	}
	return "gpus"
}

// hasJobCosts reports whether a sweep shows the end and the total cost of its trials. Besides a job, a simulated load
// test does if each concurrency ran the same fixed number of requests.
func hasJobCosts(s *study.Sweep, records []study.Record) bool {
	if s.Job || s.Live || loadAxisOf(s) != concurrencyAxis || isSearched(s) {
		return s.Job
	}

	ran := lists.Filter(records, hasRun)
	jobs := lists.Filter(s.Points, func(p study.Point) bool { return p.Job != nil && !p.Slower })
	return len(ran) > 0 && len(jobs) == len(ran) && !varies(ran, summarykey.NumRequests)
}

// isJobToFinish reports whether all trials at one load ran the same job, after which their GPUs are released. Clients
// with a fixed number of requests and no deadline are instead the benchmark of a service, which is paid by the hour.
func isJobToFinish(s *study.Sweep, records []study.Record) bool {
	if !s.Job || variesTraffic(s) {
		return false
	}

	// A variant may change the traffic too.
	loadAxis := loadAxisOf(s)
	if loadAxis == "" && varies(lists.Filter(records, hasRun), summarykey.NumRequests) && !variesSeed(records) {
		return false
	}

	// A sweep of loads does not store whether it has clients.
	return hasDeadline(s, records) || (loadAxis == "" && !hasFixedClients(s))
}

// hasDeadline reports whether the SLO limits the time of a task, and every passing trial has ended within that time.
// A client's clock starts only when it sends a task, so a job can pass and still outlast the limit.
func hasDeadline(s *study.Sweep, records []study.Record) bool {
	sla := cmp.Or(s.Target.SLA, &metrics.SLA{})
	limitMs := sla.MakespanMs
	if s.Load == nil || s.Load.SingleCalls {
		limitMs = cmp.Or(limitMs, sla.E2EMs)
	}
	if limitMs == nil {
		return false
	}

	endsInTime := func(r study.Record) bool { return r.Number(summarykey.DurationMs) <= *limitMs }
	return page.All(lists.Filter(records, meetsSLO), endsInTime)
}

// cheapestTrial ranks trials by their load if that varies, then by the cost in costKey, and then by their results. It
// returns the first.
func cheapestTrial(s *study.Sweep, passing []study.Record, costKey string) study.Record {
	loadAxis := loadAxisOf(s)
	return slices.MinFunc(passing, func(a, b study.Record) int {
		return cmp.Or(
			cmp.Compare(b.Number(loadAxis), a.Number(loadAxis)),
			cmp.Compare(a.Number(costKey), b.Number(costKey)),
			compareResults(s, a, b),
		)
	})
}

// compareResults is negative if trial a did better than b.
func compareResults(s *study.Sweep, a, b study.Record) int {
	time := func(r study.Record) float64 { return optional.IfNaN(r.Number(tieBreakFigure(s).key), math.Inf(1)) }
	return cmp.Or(cmp.Compare(recordScore(b), recordScore(a)), cmp.Compare(time(a), time(b)))
}

// tieBreakFigure returns the time that decides between trials of equal cost and attainment: the end of a job, the mean
// TPOT under --drafts, or else the TTFT that the table of trials shows.
func tieBreakFigure(s *study.Sweep) trialFigure {
	switch {
	case s.Job:
		return jobEndFigure
	case s.VariesDrafts:
		return trialFigure{key: summarykey.MeanTPOTMs, name: "mean TPOT", format: human.Duration}
	case s.Target.SLA == nil:
		return meanTTFTFigure
	}
	return latencyFigure(&s.Target, "ttft")
}

// worstSeeds keeps the worst passing trial of each system at each load, so that no system wins by a lucky seed. It
// drops a load if another seed misses the target there or below.
func worstSeeds(s *study.Sweep, passing, all []study.Record, loadAxis string) (worst []study.Record) {
	systemAxes := lists.Filter(withoutSeed(s.Axes), func(axis string) bool { return axis != loadAxis })
	missesBySystem := map[string][]study.Record{}
	for _, r := range all {
		if system := recordName(systemAxes, r); r["meets"] == "false" {
			missesBySystem[system] = append(missesBySystem[system], r)
		}
	}

	indexByName := map[string]int{}
	for _, r := range passing {
		refutes := func(miss study.Record) bool {
			return miss[seedAxis] != r[seedAxis] && (loadAxis == "" || miss.Number(loadAxis) <= r.Number(loadAxis))
		}
		name := recordName(withoutSeed(s.Axes), r)
		switch i, isKnown := indexByName[name]; {
		case slices.ContainsFunc(missesBySystem[recordName(systemAxes, r)], refutes):
		case !isKnown:
			indexByName[name] = len(worst)
			worst = append(worst, r)
		case compareResults(s, r, worst[i]) > 0:
			worst[i] = r
		}
	}
	return worst
}
