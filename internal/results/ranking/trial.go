package ranking

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// Figure is a number by which trials are ranked.
type Figure int

// The figures.
const (
	Load             Figure = iota // the product of the values on the axes of the load
	GPUs                           // the mean, if the fleet scales
	HourlyCost                     // in US$
	JobCost                        // in US$ for the whole run
	GPUHours                       // for the whole run
	TokenCost                      // in US$ for a million output tokens
	Throughput                     // in output tokens per second
	ThroughputPerGPU               // the same for one GPU
	AgentXTotal                    // the throughput as the scenario agentx counts it
	AgentXPerGPU                   // the same for one GPU
	Work                           // 0 if lost work puts the trial out, and else 1; see [weighLostWork]
	UsedBudget                     // [slo.SureTightness]: 1 is the limit of the SLO
	JobEnd                         // in ms, like the latencies below
	MeanE2E
	MeanTTFT
	TailTTFT // at the percentile of the SLO
	numFigures
)

var columnsByFigure = [numFigures]string{
	GPUs:             "gpus",
	HourlyCost:       "usd_per_hour",
	JobCost:          summarykey.USD,
	GPUHours:         summarykey.GPUHours,
	TokenCost:        study.PriceColumn,
	Throughput:       summarykey.OutputThroughput,
	ThroughputPerGPU: study.PerGPUColumn,
	AgentXTotal:      summarykey.AgentXTotal,
	AgentXPerGPU:     summarykey.AgentXTotalPerGPU,
	JobEnd:           summarykey.DurationMs,
	MeanE2E:          summarykey.MeanE2EMs,
	MeanTTFT:         summarykey.MeanTTFTMs,
}

// Column returns the column of a sweep's results.csv that holds the figure, or "" if none does.
func (f Figure) Column(s *study.Sweep) string {
	switch f {
	case Load:
		return s.LoadAxis()
	case TailTTFT:
		return s.Target.FigureOf("ttft")
	}
	return columnsByFigure[f]
}

// Columns returns the metrics that [Of] reads from a record.
func Columns(s *study.Sweep) []string {
	columns := []string{
		study.LowestColumn, study.CompletedColumn, summarykey.NumRequests, summarykey.RequestThroughput,
		summarykey.TotalInputTokens, summarykey.TotalOutputTokens,
		s.Target.FigureOf("tpot"), s.Target.FigureOf("e2e_latency"),
	}
	for figure := range numFigures {
		columns = append(columns, figure.Column(s))
	}
	return columns
}

// HigherIsBetter is false for costs and times.
func (f Figure) HigherIsBetter() bool {
	return slices.Contains([]Figure{Load, Throughput, ThroughputPerGPU, AgentXTotal, AgentXPerGPU, Work}, f)
}

// compare is negative if trial a is better than b. A trial that lacks the figure is worse than any that has it.
func (f Figure) compare(a, b *Trial) int {
	if f.HigherIsBetter() {
		return cmp.Compare(b.Value(f), a.Value(f))
	}
	return cmp.Compare(-b.Value(f), -a.Value(f))
}

func (f Figure) isKnownIn(t *Trial) bool { return !math.IsNaN(t.Value(f)) }

// isPositiveInAll reports whether all trials have the figure, and none has it as 0.
func (f Figure) isPositiveInAll(trials []*Trial) bool {
	return !slices.ContainsFunc(trials, func(t *Trial) bool { return !(t.Value(f) > 0) })
}

func (f Figure) variesIn(trials []*Trial) bool {
	return slices.ContainsFunc(trials, func(t *Trial) bool { return f.compare(t, trials[0]) != 0 })
}

// outcome is the verdict on a trial.
type outcome int

const (
	undecided outcome = iota // it did not reach its load, or did not show whether it meets the SLO
	fails
	passes
)

// Trial is a row of a sweep's results.
type Trial struct {
	Index int // among the rows
	study.DetailedRecord

	setup, seed string // the setup is the trial's place on the axes other than the load and the seed
	outcome     outcome
	hasRun      bool // to its end
	hasStarted  bool // and on servers that would start; the figures of any other trial are hypothetical
	numRequests float64
	axisLoad    float64 // the value on [study.Sweep.LoadAxis], or 0
	numClients  float64 // the users or the concurrent clients, or 0 for timed arrivals
	figures     [numFigures]float64

	// The trial fails, but takes part in the choice; see [excuseQueues] and [excuseSmallLosses].
	hasExcusedQueue, hasExcusedLoss bool
}

func newTrial(s *study.Sweep, index int, r study.DetailedRecord) *Trial {
	t := &Trial{
		Index:          index,
		DetailedRecord: r,
		setup:          setupOf(s, r.Record),
		seed:           r.Record[study.SeedAxis],
		outcome:        map[string]outcome{"true": passes, "false": fails}[r.Record["meets"]],
		hasRun:         r.Record["status"] == string(study.OK),
		numRequests:    r.Number(summarykey.NumRequests),
		axisLoad:       optional.IfNaN(r.Number(s.LoadAxis()), 0),
		numClients:     countClients(s, r.Record),
	}
	t.hasStarted = t.hasRun && r.Record["reason"] != study.WouldNotStart

	for figure := range numFigures {
		t.figures[figure] = r.Number(figure.Column(s))
	}
	for _, axis := range s.LoadAxes() {
		if axis != s.LoadAxis() {
			t.figures[Load] *= optional.IfNaN(r.Number(axis), 1)
		}
	}
	t.figures[UsedBudget] = slo.SureTightness(r.Result(), s.Target.Attain, t.numRequests)
	t.figures[Work] = 1
	return t
}

// countClients returns [Trial].numClients.
func countClients(s *study.Sweep, r study.Record) float64 {
	if s.HasFixedClients() {
		return float64(*cmp.Or(s.Load.Users, s.Load.Concurrency))
	}

	for _, axis := range s.LoadAxes() {
		if axis == "arrival.users" || axis == "arrival.concurrency" {
			return optional.IfNaN(r.Number(axis), 0)
		}
	}
	return 0
}

// setupOf joins the labels on the axes other than the load and the seed.
func setupOf(s *study.Sweep, r study.Record) (setup string) {
	for _, axis := range s.Axes {
		if axis != s.LoadAxis() && axis != study.SeedAxis {
			setup += r[axis] + "\x00"
		}
	}
	return setup
}

// Value returns a figure, or NaN if the trial lacks it.
func (t *Trial) Value(f Figure) float64 { return t.figures[f] }

// Passes reports whether the column "meets" is true, or [ignorePlannedEnd] has passed the trial.
func (t *Trial) Passes() bool { return t.outcome == passes }

// HasVerdict reports whether the trial is known to pass or to fail.
func (t *Trial) HasVerdict() bool { return t.outcome != undecided }

// point is a setup at a load. It has several trials if the seed varies, or if a search has made a longer run.
type point struct {
	setup string
	load  float64 // 0 if no axis sets the load
}

func (t *Trial) point() point { return point{setup: t.setup, load: t.axisLoad} }

// IsAtSamePoint reports whether two trials have the same setup and the same load. other may be nil.
func (t *Trial) IsAtSamePoint(other *Trial) bool { return other != nil && t.point() == other.point() }

// onePerPoint keeps the last trial of each setup at each load, which is the longer run if there is one.
func onePerPoint(trials []*Trial) []*Trial {
	lastByPoint := map[point]*Trial{}
	for _, t := range trials {
		lastByPoint[t.point()] = t
	}
	return lists.Filter(trials, func(t *Trial) bool { return lastByPoint[t.point()] == t })
}
