package compare

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// Columns are the columns of per_request.csv that a comparison reads.
var Columns = runs.Columns{Texts: []string{"adapter", "bucket", "class", "reason"}, Numbers: slices.Concat(
	[]string{
		"input_tokens", "output_tokens", "requested_output_tokens", "cached_tokens", "ttft_ms", "tpot_ms", "e2e_ms",
		"second_token_ms", ceilingColumn,
	},
	partColumns)}

// Failures selects how lost requests count.
type Failures string

const (
	FailuresAuto     Failures = "auto"     // they are infinitely slow, and a side that loses more cannot win
	FailuresInfinite Failures = "infinite" // like auto, but [Figure].Infinite is set even if none is lost
	FailuresIgnore   Failures = "ignore"   // they are left out
)

// Options configure a comparison. The zero value selects the defaults.
type Options struct {
	Primary  []string // keys of the figures that get a verdict
	Show     float64  // relative change for which more runs are advised; default 0.03
	Failures Failures
	Gates    []Gate // their figures are primary too
	By       Grouping
	// Percentile, such as p99, chooses the latencies that get a verdict if Primary is empty. The default is p90.
	Percentile string
	// SameWorkload is set by a caller that ran both sides itself, with the same workload.
	SameWorkload bool
}

// resampleSeed makes resampling repeatable: the same runs give the same result.
const resampleSeed = 42

// comparedRun is a run with the data that the comparison derives from it. Here and in all arrays of two, side 0 is the
// base side and side 1 the new side.
type comparedRun struct {
	*runs.Run
	requestCoverage
	side              int
	equivalentBaseRun *comparedRun // a base run whose trace is another file with the same times and lengths, or nil
	partner           *comparedRun // the other side's run with the same trace and seed; nil unless all runs have one
	referenceRows     []int32      // for each request, its row in [comparison.referenceRun], or −1
	numPaired         int          // requests that have a row in the reference run
	tasks             []runs.Task
	taskSample        *runs.TaskSample // nil unless amounts are per task and the run cut some tasks
	workFacts         []runFact
	// usesPrefixHitRatio is set if the cached tokens are inferred from the prefixes that the run's prompts share.
	usesPrefixHitRatio bool
	// figureValues holds the value of each figure, and its resampled values under Stretches.
	figureValues map[figureVariant]stats.Resampled
}

// figureVariant identifies a figure and its treatment of failures.
type figureVariant struct {
	key            string
	lostAsInfinite bool
}

type comparison struct {
	Result
	options        Options
	allRuns        []*comparedRun // base, then new
	runsBySide     [2][]*comparedRun
	overlap        workOverlap
	lostAsInfinite bool             // lost requests count as infinitely slow
	bootstrap      *stats.Bootstrap // nil unless the method Stretches gives intervals
	intervalAdvice string           // how to get the intervals that these runs do not give, or ""
	pairsBySample  [][]int          // indexes into each side's runs; nil unless the runs pair up
}

// Runs compares two sides. The runs must have been read with [Columns].
func Runs(base, new []*runs.Run, o Options) (*Result, error) {
	c, err := newComparison(base, new, o)
	if err != nil {
		return nil, err
	}
	checkGates(c)
	return &c.Result, nil
}

// newComparison runs every step of a comparison except [checkGates].
func newComparison(base, new []*runs.Run, options Options) (*comparison, error) {
	c := &comparison{options: options, Result: Result{Schema: "reprise.compare", Version: 1, Level: stats.Level,
		Show: cmp.Or(options.Show, 0.03), Warnings: []string{}, Regressions: []string{}}}

	base = c.withoutInterrupted(base)
	new = c.withoutInterrupted(new)
	for side, list := range [][]*runs.Run{base, new} {
		if err := validateSide(list); err != nil {
			return nil, err
		}
		for _, r := range list {
			compared := &comparedRun{Run: r, side: side}
			compared.computeCoverage()
			c.runsBySide[side] = append(c.runsBySide[side], compared)
		}
	}

	// Match the runs of the two sides. Pairing may reorder each side, so allRuns is built afterwards.
	c.findEquivalentRuns()
	obstacle := c.pairRuns()
	c.allRuns = slices.Concat(c.runsBySide[:]...)
	c.IsTimedLoop = (options.SameWorkload || c.sharesLoadWithReplay()) &&
		!slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return !r.Timed() })
	c.excuseTimeLimit()

	c.Base = describeSide(base, new)
	c.New = describeSide(new, base)
	if c.Pairing != nil {
		c.Base.setCounts(base...)
		c.New.setCounts(new...)
	}

	// Choose the figures first, because prepareRun loads the tasks only if a figure needs them.
	c.findOverlap()
	c.lostAsInfinite = options.Failures == FailuresInfinite ||
		(options.Failures != FailuresIgnore && slices.ContainsFunc(c.allRuns, (*comparedRun).hasFailures))
	c.fallBackToPrefixHits()
	c.chooseFigures()
	if err := c.forEachRun(c.prepareRun); err != nil {
		return nil, err
	}

	// Decide whether the runs allow a verdict, and by which statistical method.
	c.Changed = c.changedSettings()
	c.MixesVersions = c.mixesVersions()
	c.StaleBaseline = c.whyBaselineIsStale()
	c.compareWork()
	c.noteLessWork()
	c.chooseMethod(obstacle)
	c.describeLogs()
	c.checkDraftReuse()

	if err := c.forEachRun(c.computeFigures); err != nil {
		return nil, err
	}
	c.estimateAll()
	c.adviseOnIntervals()

	c.Parts, c.Pairs = c.breakdown(), c.requestPairs()
	c.Classes = c.classGroups()
	c.collectFindings()

	groups, err := c.requestGroups()
	if err != nil {
		return nil, fmt.Errorf("--by: %w", err)
	}
	c.Groups = groups
	return c, nil
}

// withoutInterrupted drops a side's interrupted repetitions and adds their names to c.Interrupted. If no run would
// remain, it keeps them all.
func (c *comparison) withoutInterrupted(side []*runs.Run) (complete []*runs.Run) {
	var names []string
	for _, r := range side {
		if r.IsRepetition() && r.Info.Interrupted {
			names = append(names, r.Name)
		} else {
			complete = append(complete, r)
		}
	}

	if complete == nil {
		return side
	}
	c.Interrupted = append(c.Interrupted, names...)
	return complete
}

func validateSide(side []*runs.Run) error {
	if len(side) == 0 {
		return usererr.New("one side of the comparison has no run").
			Remedy("Name runs both before and after --, as in: reprise compare BASE -- NEW")
	}

	seen := map[string]bool{}
	for _, r := range side {
		dir, err := filepath.Abs(r.Dir)
		switch {
		case err != nil:
			return err
		case r.IsLive() != side[0].IsLive():
			return usererr.New("%s and %s cannot be on the same side, because one is simulated and one is live",
				side[0].Dir, r.Dir).
				Remedy("Put the simulated runs before -- and the live runs after it, or remove one kind.")
		case r.IsLive() && seen[dir]:
			return usererr.New("%s is named twice on one side, but a live run counts as only one sample", r.Dir).
				Remedy("Name each run once. For more samples, repeat the replay with -n 5")
		}
		seen[dir] = true
	}
	return nil
}

func describeSide(side, other []*runs.Run) Side {
	r := side[0]
	s := Side{
		Live: r.IsLive(),
		Log:  r.IsLive() && r.Info.Live == nil && !r.Live.Exists(),
	}
	s.setCounts(r)
	s.Name = r.Name
	s.Measured = new(r.Measured())
	s.Findings = FindingsOf(side)
	s.EqualLengths = r.Summary.Get(summarykey.LoadEqualLengths).Bool()
	for _, r := range side {
		s.Runs = append(s.Runs, r.Name)
	}

	// Several runs are named after their folder if all are repetitions in it, and the other side has none there.
	isSibling := func(o *runs.Run) bool {
		return o.IsRepetition() && filepath.Dir(o.Dir) == filepath.Dir(r.Dir)
	}
	switch {
	case len(side) == 1:
	case !slices.ContainsFunc(other, isSibling) &&
		!slices.ContainsFunc(side, func(o *runs.Run) bool { return !isSibling(o) }):
		s.Name = r.FolderName()
	default:
		s.Name = fmt.Sprintf("%s and %d more", r.Name, len(side)-1)
		s.LacksName = true
	}
	return s
}

// setCounts sets the side's request and token counts to their sums over the given runs.
func (s *Side) setCounts(list ...*runs.Run) {
	sum := func(path string) (total Number) {
		for _, r := range list {
			total += Number(r.Figure(path))
		}
		return total
	}
	s.Offered = sum(summarykey.AccountingOffered)
	s.Completed = sum(summarykey.AccountingCompleted)
	s.InputTokens = sum(summarykey.TotalInputTokens)
	s.OutputTokens = sum(summarykey.TotalOutputTokens)
}

func (c *comparison) forEachRun(work func(*comparedRun) error) error {
	return runs.Parallel(len(c.allRuns), func(i int) error {
		return work(c.allRuns[i])
	})
}

func (r *comparedRun) hasFailures() bool { return r.Lost > r.numCutOff }

// prepareRun pairs a run's requests with those of its reference run, loads its tasks if a figure needs them, and
// collects its workload facts.
func (c *comparison) prepareRun(r *comparedRun) (err error) {
	r.referenceRows = runs.PairRequests(c.referenceRun(r).Run, r.Run)
	for _, row := range r.referenceRows {
		if row >= 0 {
			r.numPaired++
		}
	}

	if slices.ContainsFunc(c.Figures, func(f Figure) bool { return f.latency == Makespan }) {
		r.tasks, err = r.Tasks()
		if err != nil {
			return err
		}
	}

	if c.Unit == PerTask {
		r.taskSample, err = r.TaskSampleIfCut()
		if err != nil {
			return err
		}
	}

	r.workFacts, err = c.collectWorkFacts(r)
	return err
}

// chooseFigures lists the primary figures, then the others that apply to these runs.
func (c *comparison) chooseFigures() {
	primary := c.options.explicitPrimary()
	if len(c.options.Primary) == 0 {
		defaults := c.defaultPrimary()
		if c.adaptsPrimary() {
			defaults = c.withObjectives(defaults)
		}

		withDefaults := Options{Primary: defaults, Gates: c.options.Gates}.explicitPrimary()
		// Too few live runs for all of them may still suffice for the gates.
		if len(primary) == 0 ||
			!c.Base.Live ||
			hasEnoughRuns(len(c.runsBySide[0]), len(c.runsBySide[1]), len(withDefaults)) {
			primary = withDefaults
		}
	}

	var others []Figure
	for _, m := range allMeasures() {
		// The chosen tail percentile takes the place of p90 among the figures that are printed by default.
		if m.quantile == 0.9 && !c.isTail(&m) {
			m.Common = false
		} else if c.isTail(&m) {
			m.Common = m.latency != ITL
		}
		if m.perUnit {
			m.subject = m.Subject() + " per " + c.Unit
			m.Label += " per " + c.Unit
		}

		switch {
		case slices.Contains(primary, m.Key):
			c.Figures = append(c.Figures, Figure{Measure: m, Primary: true})
		case c.measureApplies(&m):
			mattersHere := (m.Key == cacheHitRatioKey && c.reuseMatters()) || (m.perUnit && c.overlap.onlyTasks)
			m.Common = m.Common || mattersHere
			others = append(others, Figure{Measure: m})
		}
	}
	c.Figures = append(c.Figures, others...)
	c.markObjectives()
}

// reuseMatters reports whether the cache hit ratio may explain a difference. With live runs it always may, because a
// real server's cache can be off, or warm.
func (c *comparison) reuseMatters() bool {
	const minChange = 0.02 // as a fraction of the input tokens
	hits := c.summaryMeanBySide(cacheHitRatioPath)
	return c.Base.Live || c.New.Live || math.Abs(hits[1]-hits[0]) >= minChange
}

func (c *comparison) measureApplies(m *Measure) bool {
	switch m.Key {
	case goodputKey, attainmentKey:
		return slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool {
			return r.Good >= 0 && !r.Targets().OnlyObjectives()
		})
	case durationKey:
		return c.isBatchJob()
	case modelTimeKey:
		return c.overlap.onlyTasks
	case uncachedTokensKey:
		return c.overlap.onlyTasks &&
			!slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return math.IsNaN(r.summaryValue(m)) })
	case gpuHoursKey, costKey:
		return !slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return !(r.summaryValue(m) > 0) })
	}
	return (m.latency != Makespan || c.Unit == PerTask) && c.allSummariesHave(m.Key)
}

// allSummariesHave reports whether the runs that are only a benchmark's summary all state the figure with the given
// key. Summaries without a completed call are ignored.
func (c *comparison) allSummariesHave(key string) bool {
	measures := allMeasures()
	m := &measures[slices.IndexFunc(measures, func(m Measure) bool { return m.Key == key })]
	return !slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool {
		return r.IsSummary() && r.Calls > r.Lost && math.IsNaN(r.summaryValue(m))
	})
}
