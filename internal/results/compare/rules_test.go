package compare

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// runFromRows opens a run with some members of run.json and summary.json. rows are the lines of per_request.csv, whose
// requests are numbered. Its counts are those of the rows, unless the summary has its own.
func runFromRows(t *testing.T, info, summary string, rows ...string) *runs.Run {
	t.Helper()
	var table string
	completed := 0
	for i, row := range rows {
		table += fmt.Sprintf("r%d,r%[1]d,%s\n", i, row)
		completed += strings.Count(row, "completed")
	}
	table = strings.Replace(table, "r0,r0", "request_id,task_id", 1)

	if !strings.Contains(summary, `"accounting"`) {
		summary = human.Join(",", summary, fmt.Sprintf(`"accounting":{"offered":%d,"completed":%d}`, max(0, len(rows)-1), completed))
	}
	// Of two equal keys, the later one counts.
	summary = strings.Replace(summary, `"measured":{`, `"measured":{"windowed":false,"start_ms":0,"end_ms":1,"lost":0,"clipped":0,"good":-1,`, 1)

	files := map[string]string{
		rundir.InfoFile:    "{" + human.Join(",", `"schema":"reprise.run","version":1`, info) + "}",
		rundir.SummaryFile: `{"schema":"reprise.summary","version":1,` + summary + "}",
	}
	if rows != nil {
		files[rundir.RequestsFile] = table
	}
	dir := t.TempDir()
	for name, text := range files {
		expect.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666))
	}

	r, err := runs.Open(dir, Columns)
	expect.NoError(t, err)
	return r
}

func mustCompare(t *testing.T, base, changed *runs.Run, o Options) *Result {
	t.Helper()
	r, err := Runs([]*runs.Run{base}, []*runs.Run{changed}, o)
	expect.NoError(t, err)
	return r
}

// sidesOf returns a comparison that has nothing but its runs.
func sidesOf(base, changed *runs.Run) *comparison {
	c := &comparison{allRuns: []*comparedRun{{Run: base}, {Run: changed, side: 1}}}
	for side, r := range c.allRuns {
		r.computeCoverage()
		c.runsBySide[side] = []*comparedRun{r}
	}
	c.Base.Log, c.New.Log = base.IsLog(), changed.IsLog()
	return c
}

// benchmarkRun returns a log of a stated rate, or of none for 0. Its prompts arrive gapMs apart.
func benchmarkRun(t *testing.T, rate, gapMs float64, prompts ...int) *runs.Run {
	rows := []string{"status,arrival_ms,end_ms,input_tokens,ttft_ms,tpot_ms,e2e_ms"}
	for i, n := range prompts {
		rows = append(rows, fmt.Sprintf("completed,%v,1e6,%d,100,10,200", gapMs*float64(i), n))
	}
	return runFromRows(t, fmt.Sprintf(`"kind":"live","config":{"arrival":{"rate":%v}}`, rate), `"p90_ttft_ms":100`, rows...)
}

func TestLogsDidTheSameWorkOnlyWithEqualPromptsAtOneLoad(t *testing.T) {
	summary := func(tokens int) *runs.Run {
		return runFromRows(t, `"kind":"live"`, fmt.Sprintf(`"total_input_tokens":%d,"accounting":{"offered":1,"completed":1}`, tokens))
	}

	for name, c := range map[string]struct {
		base, changed *runs.Run
		want          bool
	}{
		"one rate":              {benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 2, 999, 6, 5), true},
		"another rate":          {benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 4, 1, 5, 6), false},
		"one stopped earlier":   {benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 2, 1, 5), true},
		"a failed request":      {benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 2, 1, 0, 5), true},
		"a length twice":        {benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 2, 1, 5, 5), false},
		"starts within 100 ms":  {benchmarkRun(t, 0, 1000, 5, 6), benchmarkRun(t, 0, 1100, 5, 6), true},
		"beyond that":           {benchmarkRun(t, 0, 1000, 5, 6), benchmarkRun(t, 0, 1101, 5, 6), false},
		"within 1 % of the log": {benchmarkRun(t, 0, 100_000, 5, 6), benchmarkRun(t, 0, 101_000, 5, 6), true},
		"other prompts":         {benchmarkRun(t, 0, 1000, 5, 6), benchmarkRun(t, 0, 1000, 5, 7), false},
		"means within 1 %":      {summary(1000), summary(1010), true},
		"means beyond it":       {summary(1000), summary(1011), false},
	} {
		all := sidesOf(c.base, c.changed).allRuns
		expect.Same(t, name, all[0].hasPromptsOf(all[1]), c.want)
	}

	gated := Options{Gates: []Gate{{"p90_ttft", 0.05}}}
	r := mustCompare(t, benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 2, 1, 5, 6), gated)
	expect.Says(t, "the same work", fmt.Sprint(r.SameWork, r.NoVerdict), "true*measure each side five times")

	r = mustCompare(t, benchmarkRun(t, 2, 1, 5, 6), benchmarkRun(t, 4, 1, 5, 6), gated)
	expect.Says(t, "other loads", fmt.Sprint(r.SameWork, r.NoVerdict), "false*from one of the traffic")
}

func TestBenchmarksAreComparedLoadByLoad(t *testing.T) {
	at := func(rates ...float64) (list []*runs.Run) {
		for _, rate := range rates {
			list = append(list, benchmarkRun(t, rate, 1, 5))
		}
		return list
	}

	results, err := Systems(at(8, 2, 4, 2), at(2, 8, 9), Options{})
	expect.NoError(t, err)
	expect.Same(t, "loads and repeats", fmt.Sprintln(len(results), results[0].Load, len(results[0].Base.Runs), results[1].Load), "2 2 requests/s 2 8 requests/s\n")
	expect.Says(t, "left over", results[0].Findings, "at 4 requests/s or *at 9 requests/s")

	_, err = Systems(at(1, 2), at(3), Options{})
	expect.Same(t, "none in common", errors.Is(err, ErrNoCommonLoad), true)

	simulated := func(seed, instances int) *runs.Run {
		return runFromRows(t, fmt.Sprintf(`"config":{"seed":%d,"cluster":{"num_instances":%d}}`, seed, instances), "")
	}
	expect.Same(t, "systems", fmt.Sprint(sameSystem(simulated(1, 2), simulated(2, 2)), sameSystem(simulated(1, 2), simulated(1, 3))), "true false")
}

func TestLogsMixLoadsBeyondWhatRepeatsVary(t *testing.T) {
	for _, c := range []struct {
		rows  []string
		other float64
		want  bool
	}{
		{nil, 5, false},
		{nil, 5.1, true},
		{[]string{"status", "completed"}, 16, false},
		{[]string{"status", "completed"}, 0.9, true},
	} {
		log := func(rate float64) *runs.Run {
			return runFromRows(t, `"kind":"live"`, fmt.Sprint(`"request_throughput_rps":`, rate), c.rows...)
		}
		expect.Same(t, c, mixesLoads(sidesOf(log(4), log(c.other)).allRuns), c.want)
	}

	r := &comparedRun{Run: runFromRows(t, `"kind":"live"`, `"total_output_tokens":30,"per_instance":[{},{}],"per_class":[{"name":"a","requests":1}]`, "status,input_tokens", "completed,5", "completed,5")}
	expect.Same(t, "traffic", r.trafficFacts(), "[{median prompt tokens 5} {p99 prompt tokens 5} {mean output tokens 15} {servers 2} {classes a 50 %}]")
}

func TestPromptsThatAreFasterThanTheirTPOTExplainsMayBeCached(t *testing.T) {
	for _, c := range []struct {
		ttftMs, tpotMs float64
		summary, want  string
	}{
		{49, 10, "", "new side"},
		{50, 10, "", ""},
		{49, 20, "", "new side"},
		{25, 5, "", ""},
		{24, 5, "", "new side"},
		{201, 10, "", "base side"},
		{1, 10, `"` + cacheHitRatioPath + `":0`, ""},
	} {
		log := func(ttftMs, tpotMs float64) *runs.Run {
			return runFromRows(t, `"kind":"live"`, c.summary, "status,ttft_ms,tpot_ms", fmt.Sprintf("completed,%v,%v", ttftMs, tpotMs))
		}
		sides := sidesOf(log(100, 10), log(c.ttftMs, c.tpotMs))

		sides.warnOfWarmCache()

		expect.Says(t, c, strings.Trim(fmt.Sprint(sides.Findings), "[]"), c.want)
	}
}

func TestAStreamFrozeIfItPausedASecondAndFiveTimesAsLong(t *testing.T) {
	for _, c := range []struct {
		baseMs, newMs float64
		verdict       Verdict
		want          string
	}{
		{200, 1000, "", "new side"},
		{201, 1000, "", ""},
		{1, 999, "", ""},
		{1, 1000, Slower, ""},
		{1000, 1, Slower, "base side"},
		{1000, 1, Faster, ""},
	} {
		sides := sidesOf(runFromRows(t, "", fmt.Sprint(`"max_itl_ms":`, c.baseMs)), runFromRows(t, "", fmt.Sprint(`"max_itl_ms":`, c.newMs)))
		sides.Figures = []Figure{{Estimate: Estimate{Verdict: c.verdict}}}

		sides.warnOfPauses()

		expect.Says(t, c, strings.Trim(fmt.Sprint(sides.Findings), "[]"), c.want)
	}

	sides := sidesOf(runFromRows(t, "", ""), runFromRows(t, `"kind":"live","config":{"cache_salt":"task"}`, ""))
	sides.warnOfSalt()
	expect.Says(t, "salt", sides.Findings, "share cached prefixes in base, but in new")
}

func TestAFindingOfSomeRunsSaysInHowManyItWasFound(t *testing.T) {
	with := func(findings string) *runs.Run {
		return runFromRows(t, "", `"findings":[{"code":"overload","text":"All."}`+findings+`]`)
	}
	some := `,{"code":"rejected","text":"Some."}`

	found := FindingsOf([]*runs.Run{with(""), with(some), with(some)})

	expect.Same(t, "codes", len(found), 2)
	expect.Says(t, "texts", found, "overload All. caution*Some. Found in 2 of 3 runs")
}

func TestGatesReadTheirFigureAndLimit(t *testing.T) {
	for text, want := range map[string]string{
		"p90_ttft=5%":                "{p90_ttft 0.05} <nil>",
		"median_e2e_latency_ms= 0 %": "{p50_e2e 0} <nil>",
		"p90_ttft":                   "FIGURE=PERCENT",
		"p90_ttft=5":                 "0% or more with a percent sign",
		"p90_ttft=-1%":               "0% or more with a percent sign",
		"p90_ttft=inf%":              "0% or more with a percent sign",
		"p90_ttft=x%":                "0% or more with a percent sign",
		"nothing=5%":                 "nothing",
	} {
		expect.Says(t, text, fmt.Sprint(ParseGate(text)), want)
	}

	// Two sides of n runs have 2n over n orders, of which two are as extreme as can be: 2 of 70, and 2 of 252.
	gates := []Gate{{Key: "p90_ttft"}, {Key: "p90_tpot"}}
	expect.Same(t, "runs", []int{Options{}.RunsForGates(), Options{Gates: gates[:1]}.RunsForGates(), Options{Gates: gates}.RunsForGates()}, []int{0, 4, 5})

	for key, want := range map[string][2]string{costKey: {"only simulations", "only simulations"}, goodputKey: {"needs an SLO", "<nil>"}, attainmentKey: {"needs an SLO", "<nil>"}, "p90_ttft": {"<nil>", "<nil>"}} {
		expect.Says(t, key, fmt.Sprint(Gate{Key: key}.CheckLive(nil)), want[0])
		expect.Says(t, key, fmt.Sprint(Gate{Key: key}.CheckLive(&metrics.SLA{TTFTMs: new(1.0)})), want[1])
	}
}

func TestAGateOnAttainmentHoldsForEachClass(t *testing.T) {
	attaining := func(chat float64) *runs.Run {
		return runFromRows(t, "", fmt.Sprintf(
			`"sla":{"ttft_ms":1},"measured":{"calls":10,"good":9},"per_class":[{"name":"chat","attainment":%v,"measured":{"calls":5},"p90_ttft_ms":8}]`, chat))
	}
	for chat, want := range map[float64]string{0.45: "[]", 0.4: "[attainment of the class chat is lower: −20.0 %, limit 10 %]"} {
		expect.Same(t, chat, mustCompare(t, attaining(0.5), attaining(chat), Options{Gates: []Gate{{attainmentKey, 0.1}}}).Regressions, want)
	}

	recorded := func(hits float64) *runs.Run {
		r := runFromRows(t, `"traces":[{"digest":"a"}]`, `"`+cacheHitRatioPath+`":0.5`)
		r.Info.Traces[0].RecordedHitRatio = &hits
		return r
	}
	expect.Says(t, "recorded hits", mustCompare(t, recorded(0.8), recorded(0.4), Options{Gates: []Gate{{cacheHitRatioKey, 0.1}}}).Regressions, "on the recorded server: 80 % → 40 %")
}

func TestRequestsAreGroupedByLengthOrByTheirBucket(t *testing.T) {
	for text, want := range map[string]string{
		"Bucket":             "{true false []} <nil>",
		"length":             "{false true []} <nil>",
		"prompt-length=5, 6": "{false true [5 6]} <nil>",
		"bucket=5":           "Use bucket or prompt-length",
		"length=5,5":         "ascending",
		"length=0":           "ascending",
		"length=x":           "ascending",
	} {
		expect.Says(t, text, fmt.Sprint(ParseGrouping(text)), want)
	}

	const info = `"config":{"cluster":{"buckets":[{"input_length_max":100},{}]}}`
	const header = "status,arrival_ms,end_ms,bucket,input_tokens,ttft_ms"
	base := runFromRows(t, info, `"sla":{"ttft_ms":30},"per_bucket":[{"name":"a"},{"name":"b"}],"measured":{"calls":3,"good":2}`,
		header, "completed,0,1,a,100,10", "completed,1,2,b,101,30", "completed,2,3,a,300,50")
	changed := runFromRows(t, info, `"sla":{"ttft_ms":30},"measured":{"calls":3,"lost":1,"good":1}`,
		header, "completed,0,1,x,100,20", "completed,1,2,x,101,31", "failed,2,3,x,300,")

	for _, c := range []struct {
		by   Grouping
		want string
	}{
		{Grouping{ByLength: true}, "0 to 100 tokens: 1→1 0→0 10→20 1→1; from 101 tokens: 2→2 0→1 40→+Inf 0.5→0; "},
		{Grouping{ByLength: true, Limits: []float64{5, 300}}, "6 to 300 tokens: 3→3 0→1 30→+Inf 0.67→0.33; "},
		{Grouping{ByBucket: true}, "bucket a of base: 2→2 0→1 30→+Inf 0.5→0.5; bucket b of base: 1→1 0→0 30→31 1→0; "},
	} {
		got := ""
		for _, g := range mustCompare(t, base, changed, Options{By: c.by, Primary: []string{"mean_ttft"}}).Groups {
			got += g.Name + ":"
			for _, f := range g.Figures {
				if !strings.HasPrefix(f.Key, "p90") {
					got += fmt.Sprintf(" %.2g→%.2g", f.Base, f.New)
				}
			}
			got += "; "
		}
		expect.Same(t, c.by, got, c.want)
	}

	_, err := Runs([]*runs.Run{changed}, []*runs.Run{changed}, Options{By: Grouping{ByBucket: true}})
	expect.Says(t, "one bucket", err, "no run has several buckets")
}

func TestAWindowCoversTheCallsThatWereDueInIt(t *testing.T) {
	r := &comparedRun{Run: runFromRows(t, `"config":{"metrics":{"window_s":1}}`, `"measured":{"windowed":true,"start_ms":1000,"end_ms":2000,"calls":6,"lost":4}`,
		"status,arrival_ms,end_ms",
		"completed,700,1000", "failed,799,1000", "completed,800,1001", "failed,800,1000", "unfinished,1699,2000", "unfinished,1700,2000",
		"failed,1998,1999", "completed,1999,2000", "failed,2001,9000")}

	r.computeCoverage()

	var marks string
	for i := range r.servedByRow {
		marks += map[[2]bool]string{{}: "-", {true, false}: "s", {false, true}: "l"}[[2]bool{r.servedByRow[i], r.lostByRow[i]}]
	}
	expect.Same(t, "served and lost, and lost without a row", fmt.Sprint(marks, " ", r.numLostWithoutRow), "--sll-ls- 1")
	expect.Same(t, "arrivals in time, and the first since the warm-up", fmt.Sprint(r.numArrived(), r.sinceStart("arrival_ms")[0]), "8 -300")
}

func TestASideDidLessIfItLeftMoreCallsOrTokens(t *testing.T) {
	const header = "status,input_tokens,output_tokens,requested_output_tokens"
	whole := "completed,10,5,5"
	for want, c := range map[string][2]*runs.Run{
		"": {
			runFromRows(t, "", "", header, whole, "failed,10,0,5"),
			runFromRows(t, "", "", header, whole, whole, "failed,10,0,5", "failed,10,0,5"),
		},
		"lost or cut short 1 of 2 calls, against 0": {
			runFromRows(t, "", "", header, whole, whole),
			runFromRows(t, "", "", header, whole, "failed,10,0,5"),
		},
		"left 25 tokens unserved, against 15": {
			runFromRows(t, "", "", header, whole, "failed,10,0,5"),
			runFromRows(t, "", "", header, whole, "failed,20,0,5"),
		},
		"left 2 tokens unserved, against 0": {runFromRows(t, "", "", header, whole), runFromRows(t, "", "", header, "completed,10,3,5")},
		"rejected or failed 3 calls in the whole run, against 0": {
			runFromRows(t, "", `"measured":{"calls":1},"accounting":{"offered":4,"rejected":0,"failed":0}`), runFromRows(t, "", `"measured":{"calls":1},"accounting":{"offered":4,"rejected":2,"failed":1}`)},
	} {
		sides := sidesOf(c[0], c[1])

		sides.noteLessWork()

		expect.Same(t, "new", sides.New.LessWork, want)
		expect.Same(t, "base", sides.Base.LessWork, "")
	}

	r := mustCompare(t, runFromRows(t, "", "", header, whole, whole), runFromRows(t, "", "", header, "completed,11,4,4"), Options{})
	expect.Says(t, "given fewer", fmt.Sprint(r.New.LessWork, r.Work, r.Method), "was given 1 calls, against 2*{requests with other token counts 0 1}*side_by_side")
}

func TestE2EIsSplitAsFinelyAsARunAllows(t *testing.T) {
	// The parts of each case add up to an E2E of 1,000 ms.
	for _, c := range []struct {
		info, header, row string
		detail            Detail
		want              PartMeans
	}{
		{"", "arrival_ms,submit_ms,queue_ms,load_wait_ms,reload_wait_ms,prefetch_ms,own_prefill_ms,others_prefill_ms,decode_ms,recompute_ms,reserve_ms,transfer_ms,decode_queue_ms",
			"1000,1010,50,30,7,3,100,200,400,40,1,2,4", detailFull, PartMeans{7, 30, 23, 100, 200, 7, 400, 40, 193}},
		{"", "arrival_ms,submit_ms,queue_ms,load_wait_ms,ttft_ms,transfer_ms", "1000,1010,50,60,300,5", detailPhases, PartMeans{10, 0, 50, 235, 0, 5, 700, 0, 0}},
		{`"kind":"live"`, "lag_ms,server_queue_ms,server_prefill_ms,server_decode_ms", "1,20,300,600", detailPhases, PartMeans{1, 20, 0, 300, 0, 0, 600, 0, 79}},
		{`"kind":"live"`, "lag_ms,ttft_ms,server_prefill_ms,server_decode_ms", "1,900,50,100", detailPhases, PartMeans{1, 849, 0, 50, 0, 0, 100, 0, 0}},
		{`"kind":"live"`, "lag_ms,queue_ms,ttft_ms", "1,50,300", detailClient, PartMeans{1, 0, 0, 299, 0, 0, 700, 0, 0}},
		{`"kind":"live"`, "lag_ms", "1", detailNone, PartMeans{1, 0, 0, 0, 0, 0, 0, 0, 999}},
	} {
		row := "completed,1000," + c.row
		r := runFromRows(t, c.info, "", "status,e2e_ms,"+c.header, row, row)

		expect.Same(t, c.header, DetailOf(r), c.detail)
		expect.Same(t, c.header, SplitLatency(r, c.detail, []int32{0, 1}), c.want)
	}
}

func TestTheSameRequestsArePairedByTheirE2E(t *testing.T) {
	with := func(ms ...string) *runs.Run {
		rows := []string{"status,e2e_ms"}
		for _, one := range ms {
			rows = append(rows, cmp.Or(map[string]string{"": "failed,"}[one], "completed,"+one))
		}
		return runFromRows(t, "", "", rows...)
	}

	base := with("10", "30", "30", "20", "99")
	expect.Same(t, "the slowest",
		Slowest(base, 0.01, 0.4, 0.6),
		[][]int32{{4}, {4, 1}, {4, 1, 2}})

	r := mustCompare(t, base, with("15", "30", "28", "40", ""), Options{})
	expect.Same(t, "pairs", *r.Pairs, Pairs{
		Slower: 2,
		Faster: 1,
		Equal:  1,
		P5:     -2,
		P50:    5,
		P95:    20,
		Lost:   []Pair{{"r4", 20, 40}, {"r1", 10, 15}},
	})
	total := r.Parts.Total
	expect.Same(t, "means of those that completed in both", []float64{total.Base, total.New, total.SlowestBase, total.SlowestNew}, []float64{22.5, 28.25, 99, 40})
}

func TestRecordedWaitsAreNamedIfTheyChangeAMakespanByOnePercent(t *testing.T) {
	tasks := func(waitMs, toolsMs float64) *runs.Run {
		return runFromRows(t, "", fmt.Sprintf(`"tasks":{"mean_waiting_ms":%v,"mean_in_tools_ms":%v,"mean_in_model_ms":500}`, waitMs, toolsMs))
	}

	expect.Says(t, "10 of 1,000 ms", sidesOf(tasks(200, 300), tasks(204, 294)).recordedTimeNote(), "")
	expect.Says(t, "11", sidesOf(tasks(200, 300), tasks(205, 294)).recordedTimeNote(), "200 ms → 205 ms in recorded waits, 300 ms → 294 ms with only tools running")
}

func TestTotalsSumCallsAndTools(t *testing.T) {
	call := trace.Node{
		InputTokens:  5,
		OutputTokens: 2,
		Extends:      -1,
		Details:      &trace.Details{Recorded: &trace.Recorded{StartMs: 10, EndMs: 40}},
	}
	tool := trace.Node{Kind: trace.Tool, DurationMs: 7, Extends: -1}
	totals, err := TotalsOfRecording(trace.Of(trace.Header{}, &trace.Task{Nodes: []trace.Node{call, tool, call, tool}}))
	expect.NoError(t, err)
	expect.Same(t, "a recording", totals,
		Totals{Turns: 2, InputTokens: 10, OutputTokens: 4, ToolCalls: 2, ModelMs: 60, ToolMs: 14})

	totals, err = TotalsOfRun(runFromRows(t, "", "", "status,first_admit_ms,last_token_ms", "completed,10,40", "failed,0,99", "completed,5,6").Dir)
	expect.NoError(t, err)
	expect.Same(t, "a run", fmt.Sprint(totals.Turns, totals.ModelMs), "2 31")

	_, err = CompareVariation(make([]Totals, 2), make([]Totals, 1))
	expect.Says(t, "one repetition", err, "at least 2")
}

func TestAVerdictFollowsTheDirectionOfItsFigure(t *testing.T) {
	for key, want := range map[string][2]Verdict{
		"p90_ttft":          {Faster, Slower},
		outputThroughputKey: {Lower, Higher},
		costKey:             {Cheaper, Costlier},
	} {
		all := allMeasures()
		f := Figure{Measure: all[slices.IndexFunc(all, func(m Measure) bool { return m.Key == key })]}
		f.AdjustedP = stats.Level

		for i, log := range []float64{-1, 1} {
			f.change.Log = log
			expect.Same(t, key, f.verdict(), want[i])

			f.Base, f.New = 1, Number(math.Exp(log))
			expect.Same(t, key, fmt.Sprint(want[i].Worse(), want[i].Better()), fmt.Sprint(Gate{}.exceededBy(&f), !Gate{}.exceededBy(&f)))
		}
	}

	for p, want := range map[string]string{"": "p90_e2e", "p95": "p95_e2e"} {
		r := mustCompare(t, runFromRows(t, "", ""), runFromRows(t, "", ""), Options{Percentile: p})
		expect.Same(t, "the first primary figure", r.Figures[0].Key, want)
	}
}
