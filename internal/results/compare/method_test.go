package compare

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// runWithArrivals returns a simulation whose requests arrive at the given times and take 1 ms.
func runWithArrivals(t *testing.T, summary string, atMs ...float64) *runs.Run {
	rows := []string{"status,arrival_ms,end_ms"}
	for _, ms := range atMs {
		rows = append(rows, fmt.Sprintf("completed,%v,%v", ms, ms+1))
	}
	return runFromRows(t, "", summary, rows...)
}

// readSides is [sidesOf] with the requests paired.
func readSides(t *testing.T, base, changed *runs.Run) *comparison {
	c := sidesOf(base, changed)
	expect.NoError(t, c.forEachRun(c.prepareRun))
	return c
}

func TestFourLiveRunsASideAllowAVerdict(t *testing.T) {
	for _, c := range []struct {
		base, changed int
		want          string
	}{
		{base: 4, changed: 9, want: "repeats: ."},
		{base: 9, changed: 3, want: "repeats: 3 runs on a side are too few"},
		{base: 1, changed: 9, want: "single: One run per side"},
	} {
		sides := markLive(bareComparison(9))
		sides.runsBySide[0] = sides.runsBySide[0][:c.base]
		sides.runsBySide[1] = sides.runsBySide[1][:c.changed]

		sides.chooseMethod("")

		expect.Says(t, c, fmt.Sprint(sides.Method, ": ", sides.NoVerdict, "."), c.want)
	}
}

func TestSimulationsNeedNineTenthsOfTheirRequestsInCommon(t *testing.T) {
	for _, c := range []struct {
		theirs, mine, paired int
		partner, timed       bool
		want                 bool
	}{
		{theirs: 100, mine: 90, paired: 90, partner: false, timed: false, want: false},
		{theirs: 100, mine: 89, paired: 89, partner: false, timed: false, want: true},
		{theirs: 89, mine: 100, paired: 89, partner: false, timed: false, want: true},
		{theirs: 100, mine: 0, paired: 0, partner: false, timed: false, want: false},
		{theirs: 100, mine: 50, paired: 50, partner: true, timed: true, want: false},
		{theirs: 100, mine: 50, paired: 50, partner: true, timed: false, want: true},
		{theirs: 100, mine: 50, paired: 50, partner: false, timed: true, want: true},
	} {
		sides := bareComparison(1)
		r := sides.allRuns[1]
		sides.allRuns[0].Requests.Len, r.Requests.Len = c.theirs, c.mine
		r.numPaired = c.paired
		if c.partner {
			r.partner = sides.allRuns[0]
		}
		if c.timed {
			r.Summary = gjson.Parse(`{"tasks":{"profile":{}}}`)
		}

		expect.Same(t, c, sides.tooFewPaired(r), c.want)
	}
}

func TestIntervalsNeed200RequestsInEightStretches(t *testing.T) {
	eight := []float64{0, 150, 250, 350, 450, 550, 650, 1000}
	for _, c := range []struct {
		summary string
		atMs    []float64
		want    string
	}{
		{`"measured":{"calls":201,"lost":1}`, eight, ""},
		{`"measured":{"calls":200,"lost":1}`, eight, "completed only 199 measured requests"},
		{`"measured":{"calls":200}`, slices.Delete(slices.Clone(eight), 1, 2), "only 7 of the ten"},
	} {
		r := runWithArrivals(t, c.summary, c.atMs...)
		expect.Says(t, c, readSides(t, r, r).fewRequestsReason(), c.want)
	}

	r := runFromRows(t, "", "", "status,arrival_ms", "completed,0")
	expect.Says(t, "no ends", sidesOf(r, r).fewRequestsReason(), "has no per_request.csv with")
}

func TestARequestBelongsToTheStretchOfItsArrivalInTheBase(t *testing.T) {
	base := runWithArrivals(t, "", 1000, 1250, 2000)
	changed := runWithArrivals(t, "", 5000, 5001, 5002, 5550)
	sides := readSides(t, base, changed)
	segments := sides.segmentsByRow(sides.allRuns[1])
	expect.Same(t, "the last has no partner", segments, []uint8{0, 2, 9, 5})

	r := sidesOf(runWithArrivals(t, `"measured":{"windowed":true,"end_ms":20,"calls":2}`, 10, 20, 21), runWithArrivals(t, "")).allRuns[0]
	expect.Same(t, "arrivals up to the window's end", r.numArrived(), 2)
}

func TestAGrowingQueueMakesStretchesDependent(t *testing.T) {
	rows := []string{"status,arrival_ms,end_ms"}
	for i := range 50 {
		rows = append(rows, fmt.Sprintf("completed,%d,%d", i, 100+i))
	}
	growing := func(saturated bool) *runs.Run {
		return runFromRows(t, "", fmt.Sprintf(`"saturated":{"state":%v}`, saturated), rows...)
	}

	expect.Says(t, "saturated", sidesOf(growing(true), growing(false)).autocorrelationReason(), "is overloaded")
	expect.Says(t, "not", sidesOf(growing(false), growing(false)).autocorrelationReason(), "change too slowly")
}

func TestThreeSamplesAllowAPairedVerdict(t *testing.T) {
	for pairing, want := range map[Pairing]string{{3, OfSeeds}: "between runs; .", {2, OfTraces}: "sample of the traffic; 2 traces are too few"} {
		c := bareComparison(1)
		c.Pairing = &pairing
		c.choosePairedMethod()
		expect.Says(t, pairing, c.Assumption+"; "+c.NoVerdict+".", want)
	}

	for config, want := range map[string]string{`{"trace":{"path":["a"]}}`: "five traces", `{}`: "five seeds"} {
		c := bareComparison(1)
		c.allRuns[0].Info.Config = []byte(config)
		expect.Says(t, config, c.adviseSamples(), want)
	}
}

func TestAnotherFileWithTheSameRequestsIsATwin(t *testing.T) {
	const header = "status,input_tokens,requested_output_tokens,arrival_ms"
	const closed = `"config":{"arrival":{"mode":"concurrency"}}`
	one := func(info, row string) *runs.Run { return runFromRows(t, info, "", header, "completed,"+row) }

	for name, c := range map[string]struct {
		base, changed *runs.Run
		want          bool
	}{
		"equal":            {one("", "5,6,7"), one("", "5,6,7"), true},
		"another prompt":   {one("", "5,6,7"), one("", "4,6,7"), false},
		"another arrival":  {one("", "5,6,7"), one("", "5,6,8"), false},
		"in a closed loop": {one(closed, "5,6,7"), one(closed, "5,6,8"), true},
		"a live base":      {one(`"kind":"live"`, "5,6,7"), one("", "5,6,7"), false},
		"a live change":    {one("", "5,6,7"), one(`"kind":"live"`, "5,6,7"), false},
		"no rows":          {runFromRows(t, "", ""), runFromRows(t, "", ""), false},
		"fewer rows":       {runFromRows(t, "", "", header, "completed,5,6,7", "completed,5,6,7"), one("", "5,6,7"), false},
	} {
		all := sidesOf(c.base, c.changed).allRuns
		expect.Same(t, name, all[1].hasRequestsOf(all[0]), c.want)
	}
}

func TestATwinWithTheSameContentComesBeforeOneWithTheSameShape(t *testing.T) {
	for _, c := range []struct {
		trace      rundir.Trace
		logs       []int
		twin       int
		priorities bool
	}{
		{
			trace:      rundir.Trace{Digest: "x", Shape: "s", Content: "1"},
			logs:       nil,
			twin:       0,
			priorities: true,
		},
		{
			trace:      rundir.Trace{Digest: "x", Shape: "s", Content: "2"},
			logs:       nil,
			twin:       1,
			priorities: true,
		},
		{
			trace:      rundir.Trace{Digest: "x", Shape: "s", Content: "3"},
			logs:       nil,
			twin:       0,
			priorities: false,
		},
		{
			trace:      rundir.Trace{Digest: "x", Shape: "other", Content: "1"},
			logs:       nil,
			twin:       -1,
			priorities: false,
		},
		{
			trace:      rundir.Trace{Digest: "b", Shape: "s", Content: "1"},
			logs:       nil,
			twin:       -1,
			priorities: false,
		},
		{
			trace:      rundir.Trace{Digest: "x", Shape: "s", Content: "1"},
			logs:       []int{2},
			twin:       -1,
			priorities: false,
		},
		{
			trace:      rundir.Trace{Digest: "x", Shape: "s", Content: "1"},
			logs:       []int{0, 1},
			twin:       -1,
			priorities: false,
		},
	} {
		sides := bareComparison(2)
		sides.allRuns[0].Info.Traces[0] = rundir.Trace{Digest: "a", Shape: "s", Content: "1"}
		sides.allRuns[1].Info.Traces[0] = rundir.Trace{Digest: "b", Shape: "s", Content: "2"}
		r := sides.allRuns[2]
		r.Info.Traces[0] = c.trace
		for _, i := range c.logs {
			sides.allRuns[i].Info.Kind = rundir.KindLive
		}

		sides.findEquivalentRuns()

		expect.Equal(t, c, slices.Index(sides.allRuns, r.equivalentBaseRun), c.twin)
		expect.Equal(t, c, r.differsOnlyInPriorities(), c.priorities)
	}
}

func TestASideIsNamedByItsFolderIfItHoldsAllOfItsRepetitions(t *testing.T) {
	runsIn := func(dirs ...string) (list []*runs.Run) {
		for _, dir := range dirs {
			list = append(list, &runs.Run{Dir: dir, Name: dir})
		}
		return list
	}
	rep := stored.RepetitionDir

	for want, c := range map[string][2][]*runs.Run{
		rep("a", 1): {runsIn(rep("a", 1)), runsIn("b")},
		"a": {
			runsIn(rep("a", 1), rep("a", 2)),
			runsIn(rep("b", 1), "a/other"),
		},
		rep("a", 1) + " and 1 more": {
			runsIn(rep("a", 1), rep("a", 2)),
			runsIn(rep("a", 3)),
		},
		rep("a", 1) + " and 2 more": {
			runsIn(rep("a", 1), rep("a", 2), "b"),
			runsIn("c"),
		},
	} {
		expect.Same(t, "name", describeSide(c[0], c[1]).Name, want)
	}

	expect.Same(t, "a simulation is no log", describeSide(runsIn("a"), nil).Log, false)
	expect.Says(t, "a simulation twice", validateSide(runsIn("a", "a")), "")

	var s Side
	s.setCounts(runFromRows(t, "", `"total_input_tokens":5`), runFromRows(t, "", `"total_input_tokens":7`))
	expect.Same(t, "paired runs are summed", s.InputTokens, 12)
}

func TestThroughputIsPrimaryIfTheArrivalsDoNotDecideIt(t *testing.T) {
	const burst = `{"arrival":{"process":"burst"}}`
	for _, c := range []struct {
		kind, config, summary string
		want                  bool
	}{
		{want: false},
		{config: `{"arrival":{"mode":"concurrency"}}`, want: true},
		{summary: `{"saturated":{"state":true}}`, want: true},
		{kind: "live", config: burst, want: true},
		{config: burst, want: false},
		{kind: "live", want: false},
	} {
		sides := bareComparison(1)
		r := sides.allRuns[1]
		r.Info.Kind = c.kind
		r.Info.Config = []byte(c.config)
		r.Summary = gjson.Parse(c.summary)

		expect.Same(t, c, slices.Contains(sides.defaultPrimary(), outputThroughputKey), c.want)
	}

	sides := bareComparison(1)
	sides.Unit = PerTask
	expect.Same(t, "tasks", sides.defaultPrimary(), "[p90_makespan p90_tpot p90_ttft]")

	summary := runFromRows(t, `"kind":"live"`, `"p90_ttft_ms":1,"median_tpot_ms":1,"accounting":{"offered":1,"completed":1}`)
	expect.Same(t, "what a summary states", sidesOf(summary, summary).defaultPrimary(), "[p50_tpot p90_ttft]")
}

func TestFewLiveRunsJudgeOnlyTheGatedFigures(t *testing.T) {
	gates := Options{Gates: []Gate{{Key: "p50_ttft"}}}
	for _, c := range []struct {
		sides *comparison
		o     Options
		want  int
	}{
		{bareComparison(1), gates, 4},
		{markLive(bareComparison(5)), gates, 4},
		{markLive(bareComparison(4)), gates, 1},
		{markLive(bareComparison(4)), Options{}, 3},
	} {
		c.sides.options = c.o
		c.sides.chooseFigures()

		numPrimary := slices.IndexFunc(c.sides.Figures, func(f Figure) bool { return !f.Primary })
		expect.Same(t, len(c.sides.allRuns), numPrimary, c.want)
	}
}

func TestAFigureIsListedIfTheRunsHaveIt(t *testing.T) {
	copySummary := func(c *comparison) { c.allRuns[0].Summary = c.allRuns[1].Summary }

	for _, c := range []struct {
		key    string
		change func(*comparison)
		want   string
	}{
		{goodputKey, func(*comparison) {}, "listed"},
		{goodputKey, func(c *comparison) {
			c.allRuns[0].Good, c.allRuns[1].Good = -1, -1
		}, "left out"},
		{gpuHoursKey, func(*comparison) {}, "left out"},
		{gpuHoursKey, copySummary, "shown"},
		{"p90_makespan", func(*comparison) {}, "left out"},
		{"p90_makespan", func(c *comparison) { c.Unit = PerTask }, "shown"},
		{"p50_itl", func(*comparison) {}, "listed"},
		{"p75_ttft", func(c *comparison) { c.overlap.onlyTasks, c.New.Live = true, true }, "listed"},
		{inputTokensKey, func(*comparison) {}, "listed"},
		{inputTokensKey, func(c *comparison) { c.overlap.onlyTasks = true }, "shown"},
		{cacheHitRatioKey, copySummary, "listed"},
		{cacheHitRatioKey, func(c *comparison) {
			copySummary(c)
			c.Base.Live = true
		}, "shown"},
		{cacheHitRatioKey, func(c *comparison) {
			copySummary(c)
			c.New.Live = true
		}, "shown"},
		{cacheHitRatioKey, func(*comparison) {}, "shown"}, // two points apart
	} {
		sides := bareComparison(1)
		for i, r := range sides.allRuns {
			r.Summary = gjson.Parse(fmt.Sprintf(`{"gpu_hours":%d,%q:%v}`, i, cacheHitRatioPath, 0.02*float64(i)))
		}
		c.change(sides)

		sides.chooseFigures()

		got := "left out"
		i := slices.IndexFunc(sides.Figures, func(f Figure) bool { return f.Key == c.key })
		if i >= 0 {
			got = map[bool]string{true: "shown", false: "listed"}[sides.Figures[i].Common]
		}
		expect.Same(t, c.key, got, c.want)
	}
}

func TestRunsThatDoNotPairUpStillHaveStretchesIfTheyDidTheSameWork(t *testing.T) {
	for sameWork, want := range map[bool]Method{true: Stretches, false: SideBySide} {
		c := bareComparison(1)
		c.overlap.sameRequests = true
		c.SameWork = sameWork

		c.chooseMethod("one has no partner")

		expect.Equal(t, sameWork, c.Method, want)
		expect.Equal(t, sameWork, c.bootstrap, nil)
		expect.Says(t, sameWork, c.NoVerdict, "one has no partner")
	}

	c := markLive(bareComparison(5))
	c.Changed = []Difference{{What: "metrics.window_s"}}
	c.chooseMethod("")
	expect.Says(t, "other windows", c.NoVerdict, "different warm-ups or windows")
}

func TestRunsPairUpByTheSeedsThatAllOfThemHave(t *testing.T) {
	c := bareComparison(1)
	c.allRuns[0].Info.Config = []byte(`{"seed":1,"router_seed":2,"instances":3}`)
	c.allRuns[1].Info.Config = []byte(`{"seed":4,"instances":5}`)
	draws := pairingKeys(c.allRuns)
	expect.Same(t, "draws", draws[c.allRuns[0]]+draws[c.allRuns[1]], " 1 4")

	// Two seeds are two samples if the figures of either side vary.
	for hours, want := range map[[4]int]bool{
		{1, 1, 1, 1}: false,
		{1, 2, 1, 1}: true,
		{1, 1, 1, 2}: true,
	} {
		c := bareComparison(2)
		for i, r := range c.allRuns {
			r.Info.Config = fmt.Appendf(nil, `{"seed":%d}`, i%2)
			r.Summary = gjson.Parse(fmt.Sprintf(`{"gpu_hours":%d}`, hours[i]))
		}

		c.pairRuns()
		expect.Same(t, hours, c.Pairing != nil, want)
	}
}

func TestIntervalsNameTheLatencyModelIfTheKernelsDiffer(t *testing.T) {
	for key, want := range map[string]bool{"latency.weights": true, "cluster.decode.latency.gpu": true, "cluster.router.mode": false} {
		c := bareComparison(1)
		c.Changed = []Difference{{What: key, Base: "a", New: "b"}}

		c.Method = Repeats
		c.noteKernelChanges()
		expect.Same(t, "live", c.ModelError.Applies(), false)

		c.Method = Paired
		c.noteKernelChanges()
		expect.Same(t, key, c.ModelError.Applies(), want)
	}
}

func TestSeedsThatChangedNothingAreNotAdvisedAgain(t *testing.T) {
	c := bareComparison(2)
	expect.Says(t, "one seed", c.adviseSamples(), "five seeds")

	c.runsBySide[0][1].Info.Seed++
	expect.Says(t, "two seeds", c.adviseSamples(), "trace.spread")
}

func TestSeedsAreAdvisedOnlyWhereTheyCanGiveAVerdict(t *testing.T) {
	for load, want := range map[string]string{`{"rate":5}`: OfSeeds, `{"users":5}`: OfSeeds, `{"concurrency":5}`: ""} {
		c := bareComparison(1)
		c.Base.EqualLengths = true
		c.allRuns[0].Summary = gjson.Parse(`{"load":` + load + `}`)

		expect.Equal(t, "with equal lengths under "+load, c.varyingSamples(), want)
	}

	// More runs do not reduce the latency model's error of 25 %.
	for newMs, want := range map[float64]string{85: "too few", 75: "too few. Use seeds."} {
		f := figureOf("p90_ttft", 100, newMs)
		f.Primary, f.Ratio = true, Number(newMs/100)
		c := bareComparison(1, f)
		c.ModelError.Keys = []string{"latency.gpu"}
		c.NoVerdict, c.intervalAdvice = "too few", "Use seeds."

		c.adviseOnIntervals()

		expect.Equal(t, newMs, c.NoVerdict, want)
	}
}

func TestRunsOfTwoVersionsMixVersionsUnlessOneIsALog(t *testing.T) {
	for name, c := range map[string]struct {
		change func(c *comparison, info *rundir.Info)
		want   bool
	}{
		"one version":  {change: func(*comparison, *rundir.Info) {}},
		"another name": {change: func(_ *comparison, info *rundir.Info) { info.Tool.Version = "2" }, want: true},
		"a replay": {want: true, change: func(_ *comparison, info *rundir.Info) {
			info.Tool.Version = "2"
			info.Kind = rundir.KindLive
			info.Live = new(rundir.Live)
		}},
		"a log": {change: func(_ *comparison, info *rundir.Info) {
			info.Tool.Version = "2"
			info.Kind = rundir.KindLive
		}},
	} {
		sides := bareComparison(1)
		for _, r := range sides.allRuns {
			r.Info.Tool.Version = "1"
		}
		c.change(sides, &sides.allRuns[1].Info)

		expect.Equal(t, name, sides.mixesVersions(), c.want)
	}
}

func TestARunThatMeasuredTheCommonStartHasAnotherWarmUp(t *testing.T) {
	const byDefault = `"load":{"warm_up_per_client":2,"warm_up_s":18}`
	for name, c := range map[string]struct {
		otherLoad   string
		wantDiffers bool
	}{
		"no warm-up":          {otherLoad: `"load":{"warm_up_s":null}`, wantDiffers: true},
		"the same one stated": {otherLoad: `"load":{"warm_up_s":18}`},
		"that of more slots":  {otherLoad: `"load":{"warm_up_per_client":2,"warm_up_s":30}`},
	} {
		sides := readSides(t, runWithArrivals(t, byDefault, 0, 1), runWithArrivals(t, c.otherLoad, 0, 1))

		sides.chooseMethod("")

		expect.Equal(t, name, sides.NoVerdict == "the sides have different warm-ups or windows", c.wantDiffers)
	}
}
