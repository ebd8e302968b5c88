package compare

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

func comparedRunOf(r *runs.Run) *comparedRun { return sidesOf(r, r).allRuns[0] }

func TestAmountsArePerRequestOrPerTask(t *testing.T) {
	const totals = `"total_input_tokens":80,"total_output_tokens":40,"accounting":{"offered":4,"completed":4}`
	for _, c := range []struct {
		key, unit, tasks string
		want             float64
	}{
		{inputTokensKey, PerRequest, "", 80 / 4},
		{inputTokensKey, PerTask, "", 80 / 2},
		{outputTokensKey, PerRequest, "", 40 * 1.5 / 4},
		{modelTimeKey, PerTask, `,"mean_in_model_ms":7`, 7},
		{modelTimeKey, PerTask, `,"mean_in_model_ms":0`, 30 / 2},
	} {
		r := runFromRows(t, `"traces":[{}]`, totals+`,"tasks":{"released":2`+c.tasks+"}",
			"status,arrival_ms,end_ms", "completed,10,40", "completed,40,40", "completed,40,40", "completed,40,40")
		r.Info.Traces[0].OtherChoiceShare = 0.5
		sides := sidesOf(r, r)
		sides.Unit = c.unit
		f := figureOf(c.key, 0, 0)

		expect.Same(t, c, sides.amountPerUnit(sides.allRuns[0], &f.Measure), c.want)
	}
}

func TestCutTasksDoNotLowerTheAmountsPerTask(t *testing.T) {
	const (
		header    = "task_id,calls,status,resumed,input_tokens,output_tokens,in_model_ms\n"
		whole     = "a,2,completed,false,300,30,3\n"
		resumed   = "b,1,completed,true,60,6,0.6\n"
		cut       = "b,2,unfinished,false,60,6,0.6\n"
		longCut   = "c,10,unfinished,false,60,6,0.6\n"
		failed    = "b,2,failed,false,60,6,0.6\n"
		cancelled = `,"profile":{"cancelled_calls":1}`
	)

	// The run has three calls. A mean one has 120 input tokens, 12 output tokens and 1.2 ms in the model.
	for name, c := range map[string]struct {
		tasks, profile string
		inputTokens    float64
	}{
		"cut at the start":     {whole + resumed, "", 300},
		"cut at the end":       {whole + cut, "", 300},
		"cancelled at the end": {whole + failed, cancelled, 300},
		"the long one is cut":  {whole + longCut, "", (300 + 10*120) / 2},
		"all are cut":          {cut + longCut, "", (2 + 10) * 120 / 2},
		"failed, but not cut":  {whole + failed, "", 360 / 2},
		"all are resumed":      {resumed + resumed, "", 360 / 2},
	} {
		summary := fmt.Sprintf(`"total_input_tokens":360,"total_output_tokens":36,%q:0.25,"tasks":{"released":2%s}`,
			cacheHitRatioPath, c.profile)
		r := runFromRows(t, "", summary, "status,arrival_ms,end_ms", "completed,0,1", "completed,1,3", "completed,0,0.6")
		tasksCSV := []byte(header + c.tasks)
		expect.NoError(t, os.WriteFile(r.Path(rundir.TasksFile), tasksCSV, 0o666))
		sides := sidesOf(r, r)
		sides.Unit = PerTask
		expect.NoError(t, sides.prepareRun(sides.allRuns[0]))

		for key, want := range map[string]float64{
			inputTokensKey:    c.inputTokens,
			uncachedTokensKey: c.inputTokens * 0.75,
			outputTokensKey:   c.inputTokens / 10,
			modelTimeKey:      c.inputTokens / 100,
		} {
			f := figureOf(key, 0, 0)
			got := sides.amountPerUnit(sides.allRuns[0], &f.Measure)
			expect.Near(t, name+": "+key, got, want)
		}
	}
}

func TestRatesCoverTheWindowAndAttainmentTheLostCallsToo(t *testing.T) {
	r := comparedRunOf(runFromRows(t, "", `"sla":{"ttft_ms":10},"measured":{"windowed":true,"start_ms":1000,"end_ms":1100,"calls":5,"lost":3}`,
		"status,arrival_ms,end_ms,ttft_ms,input_tokens,cached_tokens,output_tokens",
		"completed,0,500,1,99,99,99", "completed,1000,1020,10,30,10,7", "completed,1030,1060,11,10,0,3", "failed,1070,1080,,99,99,99"))
	r.figureValues = map[figureVariant]stats.Resampled{}

	r.resampleRates(&stats.Bootstrap{}, []uint8{0, 0, 3, 7})

	// Two of five calls completed in the window of 100 ms, with 7 + 3 output tokens. One of them met the SLO.
	for key, want := range map[string]float64{
		outputThroughputKey:  10.0 / 100,
		requestThroughputKey: 2.0 / 100,
		goodputKey:           1.0 / 100,
		attainmentKey:        1.0 / 5,
		cacheHitRatioKey:     10.0 / 40,
	} {
		expect.Near(t, key, r.figureValues[figureVariant{key: key}].All, want)
	}
}

func TestARequestIsGoodIfItIsWholeAndWithinEveryBound(t *testing.T) {
	for clipped, want := range []string{"[true false false false true false]", "[true false false false false false]"} {
		r := comparedRunOf(runFromRows(t, "", fmt.Sprintf(`"sla":{"ttft_ms":1,"itl_ms":2,"e2e_ms":3},"measured":{"calls":6,"clipped":%d}`, clipped),
			"status,ttft_ms,tpot_ms,e2e_ms,output_tokens,requested_output_tokens",
			"completed,1,2,3,5,5", "completed,2,2,3,5,5", "completed,1,3,3,5,5", "completed,1,2,4,5,5", "completed,1,2,3,4,5", "failed,1,2,3,5,5"))
		expect.Same(t, clipped, r.meetsSLOByRow(), want)
	}
}

func TestAReplayedWordWithItsEndTokenNeedsNoTPOT(t *testing.T) {
	r := comparedRunOf(runFromRows(t, "", `"sla":{"itl_ms":2},"measured":{"calls":3}`,
		"status,ttft_ms,second_token_ms,tpot_ms,output_tokens",
		"completed,1,,,2",  // a word and the end token
		"completed,1,1,,2", // a word after a token of reasoning
		"completed,1,,,3"))
	r.Info.Live = new(rundir.Live)

	expect.Same(t, "good", r.meetsSLOByRow(), "[true false false]")
}

func TestLostCallsCountInAPercentileWithOrWithoutARow(t *testing.T) {
	for _, c := range []struct {
		measured string
		rows     []string
		want     float64
	}{
		{`"calls":3,"lost":0`, []string{"completed,1", "completed,2", "completed,3"}, 2},
		{`"calls":5,"lost":2`, []string{"completed,1", "completed,2", "completed,3"}, 3},
		{`"calls":1,"lost":1`, []string{"failed,"}, inf},
		{`"calls":2,"lost":1`, []string{"failed,", "completed,"}, math.NaN()},
	} {
		rows := append([]string{"status,ttft_ms"}, c.rows...)
		r := comparedRunOf(runFromRows(t, "", `"measured":{`+c.measured+"}", rows...))

		sample := r.latencySample(TTFT, make([]uint8, len(c.rows)), inf)
		median := (&stats.Bootstrap{}).Quantile(sample, 0.5)

		expect.Same(t, c, median.All, c.want)
	}
}

func TestARequestThatTheEndCutOffKeepsItsTTFT(t *testing.T) {
	const summary = `"tasks":{"profile":{"cut_off_ms":100}},"measured":{"calls":4,"lost":3}`
	r := comparedRunOf(runFromRows(t, "", summary, "status,reason,arrival_ms,end_ms,ttft_ms,e2e_ms",
		"completed,,0,20,5,20", "unfinished,time_cap,10,100,7,90", "unfinished,time_cap,20,100,,80", "failed,stalled,30,100,9,70"))

	expect.Same(t, "TTFT", r.latencies(TTFT, inf), "[5 7 +Inf +Inf]")
	expect.Same(t, "E2E", r.latencies(E2E, inf), "[20 +Inf +Inf +Inf]")
	expect.Same(t, "without failures", r.latencies(TTFT, math.NaN()), "[5 NaN NaN NaN]")
}

func TestATaskThatTheEndCutOffHasNoMakespan(t *testing.T) {
	const profile = `"tasks":{"profile":{"cut_off_ms":100}},`
	for _, c := range []struct{ summary, want string }{
		{profile + `"measured":{"calls":2,"lost":1}`, "[50 +Inf NaN]"},
		{profile + `"measured":{"calls":3,"lost":2}`, "[50 +Inf NaN]"},
		{`"measured":{"calls":3,"lost":2}`, "[50 +Inf +Inf]"},
	} {
		r := comparedRunOf(runFromRows(t, "", c.summary, "status,arrival_ms,end_ms", "completed,0,50", "failed,0,10", "unfinished,50,100"))
		r.tasks = []runs.Task{
			{Completed: true, MakespanMs: 50},
			{FirstRow: 1},
			{FirstRow: 2},
		}
		expect.Same(t, c.summary, r.makespans(inf), c.want)
	}

	for lost, want := range []string{"[NaN]", "[+Inf]"} { // its next call was never sent
		r := comparedRunOf(runFromRows(t, "", fmt.Sprintf(`"measured":{"calls":2,"lost":%d}`, lost), "status,arrival_ms,end_ms", "completed,0,50"))
		r.tasks = []runs.Task{{}}
		expect.Same(t, lost, r.makespans(inf), want)
	}
}

func TestCallsAtTheEdgesOfARunAreLost(t *testing.T) {
	r := comparedRunOf(runFromRows(t, "", "", "status,arrival_ms,end_ms", "rejected,0,0", "completed,1,2"))
	expect.Same(t, "at once, without a warm-up", r.lostByRow, "[true false]")

	r = comparedRunOf(runFromRows(t, `"config":{"metrics":{"window_s":1}}`, "", "status,arrival_ms,end_ms", "completed,1,2", "failed,1000,1500"))
	expect.Same(t, "on the window's end", r.lostByRow, "[false true]")
}

func TestTheEffortOfASideIsTheMeanOfItsRuns(t *testing.T) {
	const header = "status,input_tokens,output_tokens,requested_output_tokens"
	first := runFromRows(t, "", `"measured":{"calls":3,"lost":1,"clipped":1},"accounting":{"offered":3,"rejected":2,"failed":1}`,
		header, "completed,10,5,5", "completed,20,2,6", "failed,30,0,7")
	second := runFromRows(t, "", `"measured":{"calls":1},"accounting":{"offered":1,"rejected":0,"failed":0}`, header, "completed,1,1,1")

	// The clipped call lacks 6 − 2 tokens, and the failed one all of its 30 + 7.
	want := sideShortfalls{
		calls:            shortfall{2.0 / 2, 4.0 / 2},
		tokens:           shortfall{(4 + 37) / 2.0, (15 + 26 + 37 + 2) / 2.0},
		rejectedOrFailed: shortfall{3.0 / 2, 4.0 / 2},
	}
	expect.Same(t, "effort", shortfallsOf(sidesOf(first, second).allRuns), want)

	for level, want := range []float64{37, 4 + 37} { // at level 0 the model chooses the lengths
		first.Info.Live = &rundir.Live{Level: level}
		expect.Same(t, level, shortfallsOf([]*comparedRun{comparedRunOf(first)}).tokens.missed, want)
	}

	expect.Same(t, "a larger share of as many", shortfall{2, 4}.exceeds(shortfall{2, 8}), false)
	expect.Same(t, "none of none", shortfall{}.exceeds(shortfall{}), false)
}

func TestFailuresIgnoreExcusesLostCallsButNoMissingTasks(t *testing.T) {
	for _, c := range []struct {
		failures Failures
		shared   workOverlap
		want     string
	}{
		{FailuresAuto, workOverlap{}, "so no verdict favours it"},
		{FailuresIgnore, workOverlap{}, "can make it look faster"},
		{FailuresIgnore, workOverlap{fewerTasks: "did less", onlyTasks: true}, "so no verdict favours it"},
		{FailuresAuto, workOverlap{fewerCalls: "did less"}, "so no verdict favours it"},
		{FailuresAuto, workOverlap{fewerCalls: "did less", onlyTasks: true}, "--failures ignore lets that side win"},
		{FailuresIgnore, workOverlap{fewerCalls: "did less", onlyTasks: true}, "check that the tasks still do their job"},
	} {
		sides := bareComparison(1)
		sides.options.Failures = c.failures
		sides.overlap = c.shared
		sides.New.LessWork = "did less"

		sides.warnOfLessWork()

		expect.Same(t, c, len(sides.Findings), 1)
		expect.Says(t, c, sides.Findings, "The new side did less*"+c.want)
	}
}

func TestClassesAndGroupsAverageLatenciesGeometricallyAndCountsPlainly(t *testing.T) {
	entries := gjson.Parse(`[{"p90_ttft_ms":1,"attainment":0.1},{"p90_ttft_ms":4,"attainment":0.4}]`).Array()
	latency, attainment := figureOf("p90_ttft", 0, 0), figureOf(attainmentKey, 0, 0)
	expect.Near(t, "a class's latency", classMean(entries, &latency.Measure), 2)
	expect.Near(t, "its attainment", classMean(entries, &attainment.Measure), 0.25)

	const header = "status,input_tokens,ttft_ms"
	oneCall := runFromRows(t, "", "", header, "completed,9,1")
	fourCalls := runFromRows(t, "", `"measured":{"calls":4,"good":0}`,
		header, "completed,9,1", "completed,9,1", "completed,9,1", "completed,9,13")
	c := sidesOf(oneCall, fourCalls)
	c.allRuns = append(c.allRuns, &comparedRun{
		Run:             c.allRuns[1].Run,
		requestCoverage: c.allRuns[1].requestCoverage,
	})
	c.options.By.ByLength = true
	c.Figures = []Figure{
		figureOf("mean_ttft", 0, 0),
		latency,
		figureOf("p50_ttft", 0, 0),
		figureOf("p90_itl", 0, 0),
		attainment,
	}
	c.Figures[0].Primary = true

	groups, err := c.requestGroups()
	expect.NoError(t, err)

	var got []string
	for _, f := range groups[0].Figures {
		got = append(got, fmt.Sprintf("%s %.3g %.3g", f.Key, f.Base, f.New))
	}
	// The base has both runs: (1 + 4) / 2, √(1 × 4) and √(1 × 13). The first has no SLO.
	expect.Same(t, groups[0].Name, got, "[requests 2.5 4 mean_ttft 2 4 p90_ttft 3.61 13 attainment NaN 1]")
	expect.Same(t, "the first power of four", groups[0].Name, "0 to 256 tokens")
}

func TestGroupsNeedTheRowsOfEveryRun(t *testing.T) {
	rows := runFromRows(t, "", "", "status,input_tokens", "completed,1")
	for info, want := range map[string]string{"": "has no per_request.csv", `"kind":"live"`: "Use a detailed result"} {
		c := sidesOf(runFromRows(t, info, ""), rows)
		c.options.By.ByLength = true
		_, err := c.requestGroups()
		expect.Says(t, info, err, want)
	}

	c := sidesOf(rows, runFromRows(t, `"config":{"cluster":{"buckets":[{"input_length_max":0},{"input_length_max":7}]}}`, ""))
	names, _ := c.lengthGroups()
	expect.Same(t, "the limits of the second run", names, "[0 to 7 tokens from 8 tokens]")
}

func TestEachPairTakesItsBucketsFromTheSideThatHasSeveral(t *testing.T) {
	const two = `"per_bucket":[{"name":"a"},{"name":"b"}]`
	runInBuckets := func(summary string, buckets ...string) *runs.Run {
		rows := []string{"status,bucket"}
		for _, name := range buckets {
			rows = append(rows, "completed,"+name)
		}
		return runFromRows(t, "", summary, rows...)
	}

	c := sidesOf(runInBuckets(`"per_bucket":[{"name":"x"}]`, "x"), runInBuckets(two, "a"))
	second := sidesOf(runInBuckets("", "x", "x"), runInBuckets(two, "b")).allRuns
	second[0].partner, second[1].partner = second[1], second[0]
	c.allRuns = append(c.allRuns, second...)

	names, groupOf, err := c.bucketGroups()

	expect.NoError(t, err)
	expect.Same(t, "names", names, "[bucket a of new bucket b of new no bucket of new]")
	expect.Same(t, "groups of the first base run", groupOf(c.allRuns[0]), "[0]")
	expect.Same(t, "groups of the second base run", groupOf(second[0]), "[1 2]")
	expect.Same(t, "groups of its partner", groupOf(second[1]), "[1]")
}

func TestPartsAreAveragedOverTheRunsOfASide(t *testing.T) {
	taking := func(ms ...int) *runs.Run {
		rows := []string{"status,e2e_ms"}
		for _, one := range ms {
			rows = append(rows, fmt.Sprint("completed,", one))
		}
		return runFromRows(t, "", "", rows...)
	}
	base := []*runs.Run{taking(10, 30), taking(20, 60)}
	changed := []*runs.Run{taking(1, 3, 99)}

	r, err := Runs(base, changed, Options{})

	expect.NoError(t, err)
	total := r.Parts.Total
	expect.Equal(t, "the base mean", total.Base, 30)
	expect.Equal(t, "the new mean of the paired requests", total.New, 2)
	expect.Equal(t, "the mean of the slowest in each base run", total.SlowestBase, 45)
	expect.Equal(t, "the slowest of the new run", total.SlowestNew, 99)
	expect.Same(t, "three runs have no pairs", r.Pairs == nil, true)

	before, after := taking(10, 10, 10), taking(11, 13, 12, 99)
	pairs := mustCompare(t, before, after, Options{}).Pairs
	expect.Same(t, "the largest loss first", pairs.Lost,
		[]Pair{{"r2", 10, 13}, {"r3", 10, 12}, {"r1", 10, 11}})

	pairs = mustCompare(t, taking(30, 10), taking(35, 20), Options{}).Pairs
	expect.Same(t, "whatever its E2E", pairs.Lost[0].Request, "r2")
}

func TestTheCoarsestRunDecidesTheDetail(t *testing.T) {
	const header = "status,e2e_ms,ttft_ms,queue_ms"
	phases := runFromRows(t, "", "", header, "completed,9,1,1", "failed,9,,", "completed,,,")
	client := runFromRows(t, "", "", header, "completed,9,1,")
	onlyE2E := runFromRows(t, "", "", header, "completed,9,,")
	expect.Equal(t, "all have a queue time", DetailOf(phases), detailPhases)
	expect.Equal(t, "one has no queue time", DetailOf(client, phases), detailClient)
	expect.Equal(t, "one has no TTFT", DetailOf(onlyE2E, client), detailNone)

	live := runFromRows(t, `"kind":"live"`, "", "status,e2e_ms,ttft_ms,lag_ms,router_queue_ms,arrival_ms,submit_ms", "completed,100,30,1,2,0,20")
	expect.Same(t, "a client's lag and a policy's wait",
		SplitLatency(live, detailClient, []int32{0}),
		PartMeans{partRouting: 3, partOwnPrefill: 27, partDecode: 70})
	expect.Same(t, "undivided",
		SplitLatency(live, detailNone, []int32{0}),
		PartMeans{partRouting: 3, partRest: 97})

	retried := runFromRows(t, `"kind":"live"`, "", "status,e2e_ms,ttft_ms,lag_ms,arrival_ms,submit_ms,attempts", "completed,100,30,1,5,25,2")
	expect.Same(t, "a wait to retry is no prefill",
		SplitLatency(retried, detailClient, []int32{0}),
		PartMeans{partRouting: 20, partOwnPrefill: 10, partDecode: 70})
	expect.Same(t, "its label", PartNamesOf(live, retried)[partRouting].Label, "retries and dispatch")

	queued := runFromRows(t, "", "", "status,e2e_ms,ttft_ms,queue_ms", "completed,100,30,5")
	expect.Same(t, "a queue is no prefill",
		SplitLatency(queued, detailPhases, []int32{0}),
		PartMeans{partQueue: 5, partOwnPrefill: 25, partDecode: 70})
}

func TestVariationIsTheRatioOfTwoCoefficients(t *testing.T) {
	free := []Totals{
		{ModelMs: 5, ToolMs: 1, Turns: 1},
		{ModelMs: 7, ToolMs: 3, Turns: 1},
		{ModelMs: 13, ToolMs: 1, Turns: 1},
	}
	replayed := []Totals{
		{ModelMs: 8, ToolMs: 1, Turns: 1},
		{ModelMs: 9, ToolMs: 1, Turns: 2},
		{ModelMs: 10, ToolMs: 1, Turns: 3},
	}

	v, err := CompareVariation(free, replayed)
	expect.NoError(t, err)

	cumulative := v.Figures[slices.IndexFunc(v.Figures, func(s Spread) bool { return s.Key == "cumulative_ms" })]
	expect.Near(t, "10 ± 4 against 10 ± 1", float64(cumulative.Factor), 4)
	expect.Same(t, "turns that never vary when free", v.Figures[0].Factor.Known(), false)

	var totals Totals
	totals.add(&trace.Node{Details: &trace.Details{}})
	expect.Same(t, "a call without recorded times", totals.ModelMs, math.NaN())

	totals, err = TotalsOfRun(runFromRows(t, `"kind":"live"`, "", "status,model_ms,first_admit_ms,last_token_ms", "completed,7,0,99").Dir)
	expect.NoError(t, err)
	expect.Same(t, "a replay states its model time", totals.ModelMs, 7)
}

// twoTaskRun returns a simulation of two tasks with two calls each. The second task takes lastMs.
func twoTaskRun(t *testing.T, summary string, lastMs float64, lastStatus string) *runs.Run {
	rows := fmt.Sprintf("request_id,task_id,status,arrival_ms,end_ms,e2e_ms\na,x,completed,0,4,4\nb,x,completed,4,10,6\nc,y,completed,100,101,1\nd,y,%s,101,%v,1\n", lastStatus, 100+lastMs)
	completed := strings.Count(rows, "completed")
	dir := runFromRows(t, "", human.Join(",", summary, fmt.Sprintf(`"accounting":{"offered":4,"completed":%d}`, completed))).Dir
	path := filepath.Join(dir, rundir.RequestsFile)
	expect.NoError(t, os.WriteFile(path, []byte(rows), 0o666))

	r, err := runs.Open(dir, Columns)
	expect.NoError(t, err)
	return r
}

func TestMakespansComeFromTheSummaryOrElseFromTheRows(t *testing.T) {
	withSummary := twoTaskRun(t, `"tasks":{"p99_makespan_ms":33}`, 30, "completed")
	r := mustCompare(t, withSummary, twoTaskRun(t, "", 70, "completed"), Options{})
	c := &comparison{Result: *r}

	// The tasks take 10 and 30 ms in the base, and 10 and 70 ms in the new run.
	for key, want := range map[string]string{"mean_makespan": "20 40", "p90_makespan": "30 70", "p99_makespan": "33 70"} {
		f := c.figureByKey(key)
		expect.Same(t, key, fmt.Sprintf("%.3g %.3g", f.Base, f.New), want)
	}
	expect.Same(t, "amounts", c.figureByKey(inputTokensKey).Label, "input tokens per task")
	expect.Same(t, "other labels", c.figureByKey("p90_makespan").Label, "p90 task time")

	for failures, want := range map[Failures]string{FailuresAuto: "+Inf", FailuresIgnore: "10"} {
		base, changed := twoTaskRun(t, "", 30, "completed"), twoTaskRun(t, "", 70, "failed")
		c.Result = *mustCompare(t, base, changed, Options{Failures: failures})
		expect.Same(t, "a task that lost a call", fmt.Sprintf("%.3g", c.figureByKey("p90_makespan").New), want)
	}

	for failures, want := range map[Failures]bool{FailuresAuto: false, FailuresInfinite: true} {
		base, changed := twoTaskRun(t, "", 30, "completed"), twoTaskRun(t, "", 70, "completed")
		c.Result = *mustCompare(t, base, changed, Options{Failures: failures})
		expect.Same(t, "without failures", c.figureByKey("p90_makespan").Infinite != nil, want)
	}
}

func TestRejectionsInTheWarmUpCountUnlessTheOtherSideLostMoreLater(t *testing.T) {
	rejecting := runFromRows(t, "", `"measured":{"calls":4},"accounting":{"offered":9,"rejected":2,"failed":0}`)
	losing := runFromRows(t, "", `"measured":{"calls":4,"lost":1},"accounting":{"offered":9,"rejected":0,"failed":1}`)
	c := sidesOf(rejecting, losing)
	c.noteLessWork()
	expect.Equal(t, "less work of the base", c.Base.LessWork, "")
	expect.Equal(t, "less work of the new side", c.New.LessWork, "lost or cut short 1 of 4 calls, against 0")

	r := comparedRunOf(runFromRows(t, "", "", "status,input_tokens,output_tokens,requested_output_tokens", "completed,10,7,5"))
	expect.Same(t, "a longer answer owes nothing", shortfallsOf([]*comparedRun{r}).tokens, shortfall{0, 15})
}

func TestUnderAnSLOForTasksMakespansAreOfThoseThatStartInTheWindow(t *testing.T) {
	const summary = `"sla":{"makespan_ms":9},"tasks":{"profile":{"cut_off_ms":110}},"measured":{"windowed":true,"start_ms":5,"end_ms":110,"calls":2}`
	for complete, want := range map[string]string{"true": "[30]", "false": "[+Inf]"} {
		r := comparedRunOf(twoTaskRun(t, summary, 30, "completed"))
		rows := "task_id,complete,start_ms,makespan_ms,measured,resumed\nx,true,0,10,true,false\ny," + complete + ",100,30,false,false\n"
		err := os.WriteFile(filepath.Join(r.Dir, rundir.TasksFile), []byte(rows), 0o666)
		expect.NoError(t, err)
		r.tasks, err = r.Tasks()
		expect.NoError(t, err)

		expect.Same(t, complete, fmt.Sprint(r.makespans(math.Inf(1))), want)
	}
}

func TestClosedLoopsThatDoNotPairUpAreToldToUseSeeds(t *testing.T) {
	timed := twoTaskRun(t, `"tasks":{"profile":{}}`, 30, "completed")
	c := sidesOf(timed, timed)
	c.overlap.sameRequests = true
	expect.Says(t, "one trace", c.whyUnpaired(), "five seeds")

	c.overlap.sameRequests = false
	expect.Says(t, "two traces", c.whyUnpaired(), "different requests")
}
