package compare

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Columns are the columns of per_request.csv that a comparison reads.
var Columns = runs.Columns{Texts: []string{"bucket", "class", "reason"}, Numbers: slices.Concat(
	[]string{"input_tokens", "output_tokens", "requested_output_tokens", "cached_tokens", "ttft_ms", "tpot_ms", "e2e_ms"}, partColumns)}

// Failures selects how lost requests count.
type Failures string

const (
	FailuresAuto     Failures = "auto"     // as infinitely slow, and a side that loses more cannot win
	FailuresInfinite Failures = "infinite" // the same, and [Figure].Infinite is set even if none is lost
	FailuresIgnore   Failures = "ignore"   // not at all
)

// Options configure a comparison. The zero value selects the defaults.
type Options struct {
	Primary  []string // keys of the figures that get a verdict
	Show     float64  // relative change for which more runs are advised; default 0.03
	Failures Failures
	Gates    []Gate // their figures are primary too
	By       Grouping
	// Percentile is that of the latencies that get a verdict without Primary; default p90.
	Percentile string
	// SameWorkload is set by a caller that has itself given both sides one workload.
	SameWorkload bool
}

// seed makes draws repeatable: the same runs give the same result.
const seed = 42

// run is a run with its derived data.
type run struct {
	*runs.Run
	coverage
	side              int
	equivalentBaseRun *run    // a base run whose trace is another file with the same times and lengths, or nil
	partner           *run    // the other side's run with the same trace and seed; nil unless all runs have one
	inFirst           []int32 // for each request, its row in [comparison.reference], or −1
	paired            int     // requests that have such a row
	tasks             []runs.Task
	facts             []fact
	// hitsByPrefixes is set if the prefixes that its prompts share stand for its cached tokens.
	hitsByPrefixes bool
	// figures holds the value of each figure, and its draws under Stretches.
	figures map[variant]stats.Drawn
}

// variant identifies a figure and its treatment of failures.
type variant struct {
	key      string
	infinite bool
}

type comparison struct {
	Result
	options  Options
	all      []*run // base, then new
	sides    [2][]*run
	shared   shared
	infinite bool         // lost requests count as infinitely slow
	draws    *stats.Draws // nil unless stretches give intervals
	samples  [][]int      // the pairs of each sample, as indexes of a side; nil unless the runs pair up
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

// newComparison does all of a comparison but its gates.
func newComparison(base, new []*runs.Run, o Options) (*comparison, error) {
	c := &comparison{options: o, Result: Result{Schema: "reprise.compare", Version: 1, Level: stats.Level,
		Show: cmp.Or(o.Show, 0.03), Warnings: []string{}, Regressions: []string{}}}
	base = c.withoutInterrupted(base)
	new = c.withoutInterrupted(new)
	for side, list := range [][]*runs.Run{base, new} {
		if err := checkSide(list); err != nil {
			return nil, err
		}
		for _, r := range list {
			one := &run{Run: r, side: side}
			one.cover()
			c.sides[side] = append(c.sides[side], one)
		}
	}
	c.findTwins()
	obstacle := c.pairRuns()
	c.all = slices.Concat(c.sides[:]...)
	c.IsTimedLoop = (o.SameWorkload || c.repeatsAReplaysLoad()) && !slices.ContainsFunc(c.all, func(r *run) bool { return !r.Timed() })
	c.excuseTimeLimit()
	c.Base = describe(base, new)
	c.New = describe(new, base)
	if c.Pairing != nil {
		c.Base.count(base...)
		c.New.count(new...)
	}
	c.settle()
	c.infinite = o.Failures == FailuresInfinite || o.Failures != FailuresIgnore && slices.ContainsFunc(c.all, (*run).hasFailures)
	c.standInForCachedTokens()
	c.chooseFigures()
	if err := c.each(c.read); err != nil {
		return nil, err
	}
	c.Changed = c.changedSettings()
	c.compareWork()
	c.weighWork()
	c.chooseMethod(obstacle)
	c.describeLogs()
	c.weighDrafts()
	if err := c.each(c.measure); err != nil {
		return nil, err
	}
	c.estimateAll()
	c.Parts, c.Pairs = c.breakdown(), c.pairs()
	c.Classes = c.classes()
	c.examine()
	groups, err := c.groups()
	if err != nil {
		return nil, fmt.Errorf("--by: %w", err)
	}
	c.Groups = groups
	return c, nil
}

// withoutInterrupted leaves out and names the interrupted repetitions of a side, unless it has no other runs.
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

func checkSide(side []*runs.Run) error {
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
			return usererr.New("%s and %s cannot be on the same side, because one is simulated and one is live", side[0].Dir, r.Dir).
				Remedy("Put the simulated runs before -- and the live runs after it, or remove one kind.")
		case r.IsLive() && seen[dir]:
			return usererr.New("%s is named twice on one side, but a live run counts as only one sample", r.Dir).
				Remedy("Name each run once. For more samples, repeat the replay with -n 5")
		}
		seen[dir] = true
	}
	return nil
}

func describe(side, other []*runs.Run) Side {
	r := side[0]
	s := Side{Live: r.IsLive(), Log: r.IsLive() && r.Info.Live == nil && !r.Live.Exists()}
	s.count(r)
	s.Name = r.Name
	s.Measured = new(r.Measured())
	s.Findings = FindingsOf(side)
	for _, r := range side {
		s.Runs = append(s.Runs, r.Name)
	}
	beside := func(o *runs.Run) bool { return o.IsRepetition() && filepath.Dir(o.Dir) == filepath.Dir(r.Dir) }
	switch {
	case len(side) == 1:
	case !slices.ContainsFunc(other, beside) && !slices.ContainsFunc(side, func(o *runs.Run) bool { return !beside(o) }):
		s.Name = r.FolderName()
	default:
		s.Name = fmt.Sprintf("%s and %d more", r.Name, len(side)-1)
	}
	return s
}

// count sets the counts of a side to the sums over some runs.
func (s *Side) count(list ...*runs.Run) {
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

func (c *comparison) each(work func(*run) error) error {
	return runs.Parallel(len(c.all), func(i int) error { return work(c.all[i]) })
}

func (r *run) hasFailures() bool { return r.Lost > r.cutOff }

// read pairs a run's requests with those of its reference and collects its workload facts.
func (c *comparison) read(r *run) (err error) {
	r.inFirst = runs.Pair(c.reference(r).Run, r.Run)
	for _, row := range r.inFirst {
		if row >= 0 {
			r.paired++
		}
	}
	if slices.ContainsFunc(c.Figures, func(f Figure) bool { return f.latency == Makespan }) {
		r.tasks, err = r.Tasks()
		if err != nil {
			return err
		}
	}
	r.facts, err = c.work(r)
	return err
}

// chooseFigures lists the primary figures, then the others that apply to these runs.
func (c *comparison) chooseFigures() {
	primary := c.options.named()
	if len(c.options.Primary) == 0 {
		all := Options{Primary: c.defaultPrimary(), Gates: c.options.Gates}.named()
		// Too few live runs for all of them may still suffice for the gates.
		if len(primary) == 0 || !c.Base.Live || enough(len(c.sides[0]), len(c.sides[1]), len(all)) {
			primary = all
		}
	}
	var others []Figure
	for _, m := range measures() {
		if m.quantile == 0.9 && !c.isTail(&m) { // another percentile takes its place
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
		case c.applies(&m):
			mattersHere := m.Key == cacheHits && c.reuseMatters() || m.perUnit && c.shared.onlyTasks
			m.Common = m.Common || mattersHere
			others = append(others, Figure{Measure: m})
		}
	}
	c.Figures = append(c.Figures, others...)
}

// reuseMatters reports whether the cache hit ratio may explain a difference. A server's cache may be off, or warm.
func (c *comparison) reuseMatters() bool {
	const leastChange = 0.02 // as a share of the input tokens
	hits := c.meanOfSides(cacheHitsPath)
	return c.Base.Live || c.New.Live || math.Abs(hits[1]-hits[0]) >= leastChange
}

func (c *comparison) applies(m *Measure) bool {
	switch m.Key {
	case goodput, attainment:
		return slices.ContainsFunc(c.all, func(r *run) bool { return r.Good >= 0 })
	case duration:
		return c.isBatchJob()
	case modelTime:
		return c.shared.onlyTasks
	case uncachedTokens:
		return c.shared.onlyTasks && !slices.ContainsFunc(c.all, func(r *run) bool { return math.IsNaN(r.value(m)) })
	case gpuHours, cost:
		return !slices.ContainsFunc(c.all, func(r *run) bool { return !(r.value(m) > 0) })
	}
	return (m.latency != Makespan || c.Unit == PerTask) && c.isStated(m.Key)
}

// isStated reports whether every benchmark's summary among the runs has a figure.
func (c *comparison) isStated(key string) bool {
	all := measures()
	m := &all[slices.IndexFunc(all, func(m Measure) bool { return m.Key == key })]
	return !slices.ContainsFunc(c.all, func(r *run) bool { return r.IsSummary() && r.Calls > r.Lost && math.IsNaN(r.value(m)) })
}

// named lists the keys of the figures that the options make primary.
func (o Options) named() []string {
	keys := slices.Clone(o.Primary)
	for _, g := range o.Gates {
		keys = append(keys, g.Key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// adaptsPrimary reports whether the default primary figures may follow the SLO and the kind of traffic. Those that
// stand beside a gate on live runs may not, because their number decides how significant a regression must be.
func (c *comparison) adaptsPrimary() bool {
	gatesLiveRuns := len(c.options.Gates) > 0 && c.Base.Live
	return len(c.options.Primary) == 0 && !gatesLiveRuns
}

// percentile names the statistic that stands for a latency's tail.
func (c *comparison) percentile() string {
	if c.options.Percentile == "" || !c.adaptsPrimary() {
		return "p90"
	}
	return c.options.Percentile
}

func (c *comparison) isTail(m *Measure) bool { return strings.HasPrefix(m.Key, c.percentile()+"_") }

// isBatchJob reports whether every run is a batch job that was served to its end.
func (c *comparison) isBatchJob() bool {
	return !slices.ContainsFunc(c.all, func(r *run) bool { return !r.IsBatchJob() || r.Lost > 0 })
}

func (c *comparison) defaultPrimary() []string {
	if c.isBatchJob() && c.adaptsPrimary() { // its requests wait by design
		return []string{duration}
	}
	p := c.percentile()
	keys := []string{p + "_e2e", p + "_tpot", p + "_ttft"}
	if c.Unit == PerTask && !slices.ContainsFunc(c.all, func(r *run) bool { return r.OutlastedByTasks() }) {
		keys[0] = p + "_makespan"
	}
	// In an open loop below saturation the arrivals decide the throughput.
	if slices.ContainsFunc(c.all, func(r *run) bool {
		isLogOfBurst := r.IsLog() && math.IsInf(r.Load().Rate, 1)
		return r.Setting("arrival.mode").Str == "concurrency" || isLogOfBurst || r.Summary.Get(summarykey.Saturated).Bool()
	}) {
		keys = append(keys, outputThroughput)
	}
	for i, key := range keys {
		if !c.isStated(key) {
			keys[i] = strings.Replace(key, p, "p50", 1)
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !c.isStated(key) })
}
