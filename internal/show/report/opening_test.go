package report

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// onH100 simulates 40 requests on two instances of two GPUs, at $2 a GPU-hour.
func onH100(t *testing.T, name string, set ...string) string {
	return simulateExample(t, name, "mooncake.yaml", append([]string{"limits.requests=40", "latency={gpu: h100, model_name: llama-3.1-8b}",
		"engine.tensor_parallel_size=2", "cluster.num_instances=2", "cluster.usd_per_gpu_hour=2"}, set...)...)
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in %.2000s", part, text)
		}
	}
}

func TestTheFirstScreenAnswers(t *testing.T) {
	const loose = "sla={ttft_ms: 100000}"
	met := onH100(t, "met", loose)
	missed := onH100(t, "missed", "sla={ttft_ms: 1}")
	large := onH100(t, "large", loose, "cluster.num_instances=4")
	chosen := onH100(t, "chosen", loose, "sla.attain=0.99")

	for _, c := range []struct{ dirs, want []string }{
		{
			dirs: []string{met},
			want: []string{
				"{Simulated llama-3.1-8b on 4 × H100-SXM at ",
				"The SLO is met, but the run is too short to be sure: 100.0 % of 40 requests met TTFT ≤ 100 s and TPOT ≤ 50 ms. Confirming 99 % takes at least 299 requests, and this run has 40. Send 1,000 or more. Only the log's first 11.2 s ran. good",
				"$8.00 an hour", "SLO 100 s",
			},
		},
		{dirs: []string{missed}, want: []string{"The SLO is missed: 0.0 % of 40 requests", "(99 % required). The p99 TTFT is over its limit. Only the log's first 11.2 s ran. bad"}},
		{
			dirs: []string{simulateExample(t, "plain", "sessions.yaml")},
			want: []string{"not a prediction for a GPU", "at concurrency 2", "The job of ", "run it with an SLO", "mean task time"},
		},
		{
			dirs: []string{large, met},
			want: []string{
				"met against large", "With 2 instances instead of 4, ", "the hourly price falls by 50 %",
				"$16.00 → $8.00 an hour", "differ in instances", "$16.00",
			},
		},
		{
			dirs: []string{met, onH100(t, "host", loose, "cluster.cache.l1_ratio=2")},
			want: []string{"They differ in CPU offload.", "CPU offload of 2 × the KV cache"},
		},
		{dirs: []string{met, missed}, want: []string{"The SLO is missed in missed."}},
		{dirs: []string{large, chosen}, want: []string{"large and chosen meet the SLO, and chosen costs least: $8.00 an hour"}},
		{dirs: []string{missed, chosen}, want: []string{"Only chosen meets the SLO: attainment is 0.0 % in missed and 100.0 % in chosen", "different SLOs"}},
		{
			dirs: []string{met, onH100(t, "busy", loose, "arrival.speedup=9")},
			want: []string{"in busy than in met (", "but the two ran at different loads"},
		},
	} {
		wantAll(t, fmt.Sprint(*reportOf(t, c.dirs...).opening()), c.want...)
	}
}

func TestFleetsOfFixedSizeAreComparedByThePriceOfAnHour(t *testing.T) {
	const burst = "arrival.speedup=1000" // so the smaller fleet runs for longer
	base := onH100(t, "base", burst, "cluster.num_instances=1", "cluster.usd_per_gpu_hour=5")

	// The two GPUs of the base cost $10 an hour, and the four of the new fleet $8 or $10.
	for price, want := range map[string]string{"2": ", the hourly price falls by 20 %. The SLO is missed in base and new.", "2.5": ""} {
		changed := onH100(t, "new", burst, "cluster.usd_per_gpu_hour="+price)
		groups, err := runs.OpenGroups([][]string{{base}, {changed}}, Columns)
		mustSucceed(t, err)
		rep, err := New(groups, Options{})
		mustSucceed(t, err)

		reason := strings.Join(rep.opening().Answer.Reasons, " ")
		namesMoney := strings.Contains(reason, "cost") || strings.Contains(reason, "hourly price")
		if !strings.HasSuffix(reason, want) || namesMoney != (want != "") {
			t.Errorf("at $%s: %q: want %q", price, reason, want)
		}
	}
}

func TestTheSystemToTakeLeadsAComparison(t *testing.T) {
	const target = "sla={ttft_ms: 100000, attain: 0.99}"
	small := onH100(t, "small", target)
	large := onH100(t, "large", target, "cluster.num_instances=4")
	busy := onH100(t, "busy", target, "cluster.num_instances=4", "arrival.speedup=9")
	twin := onH100(t, "twin", target, "cluster.cache.l1_ratio=2")

	for other, leads := range map[string]bool{large: true, busy: false, twin: false} {
		a := reportOf(t, small, other).opening().Answer
		if strings.Contains(a.Headline, "meet the SLO, and small costs least") != leads {
			t.Errorf("against %s: %q", other, a.Headline)
		}
	}
}

// Each system is named after its first run, which meets the SLO, while its second run is slower and misses it.
func TestAFigureOfSeveralRunsIsNotGivenToTheFirst(t *testing.T) {
	const slower = "latency.speedup=0.001"
	const objective = "sla={ttft_ms: null, itl_ms: null, objectives: [{metric: ttft, statistic: mean, limit_ms: 10000}]}"
	twoSystems := func(sla string) (*Report, []system) {
		dirs := []string{onH100(t, "a1", sla), onH100(t, "a2", sla, slower), onH100(t, "b1", sla)}
		rep := reportOf(t, dirs...)
		return rep, []system{{name: "a1", runs: rep.runs[:2]}, {name: "b1", runs: rep.runs[2:]}}
	}

	rep, systems := twoSystems("sla={ttft_ms: 10000}")
	wantAll(t, describeSLOFigures(systems, true), "attainment is 0.0 % in a2 and 100.0 % in b1, the worst run of each setup")
	wantAll(t, rep.describeAttainments(systems), "50.0 % in a1 (mean of 2 runs) and 100.0 % in b1.")

	_, systems = twoSystems(objective)
	wantAll(t, describeSLOFigures(systems, true), " in a2 and ")
	wantAll(t, fmt.Sprint(describeOtherMisses(systems, false)), "In a2, mean TTFT")
}

func TestAChangeIsWordedWhole(t *testing.T) {
	for _, c := range []struct{ changed, base, want string }{
		{"3 × the recorded load", "2 × the recorded load", "3 × the recorded load instead of 2"},
		{"2 instances", "1 instance", "2 instances instead of 1 instance"},
		{"2 decode instances, 2 prefill instances", "1 decode instance, 3 prefill instances",
			"2 decode instances and 2 prefill instances instead of 1 decode instance and 3 prefill instances"},
	} {
		got := insteadOf(strings.Split(c.changed, ", "), strings.Split(c.base, ", "))
		if got != c.want {
			t.Errorf("%q: want %q", got, c.want)
		}
	}
}

func TestPlotsOverTimeMarkTargetsAndTheFaultsThatOccurred(t *testing.T) {
	rep := reportOf(t, onH100(t, "run", "sla={ttft_ms: 2000}", "cluster.faults=[{at_ms: 2000, instance: 1, kind: crash}, {at_ms: 9000000, instance: 0, kind: hang}]"))
	p := rep.timePlots()[0]

	var svg bytes.Buffer
	mustSucceed(t, p.WriteSVG(&svg))

	wantAll(t, svg.String(), "SLO 2 s", ">crash<", "at 0:02")
	if len(p.Events) != 1 {
		t.Errorf("marks: %v", p.Events)
	}
}

func TestTailsAreThoseOfTheRequestsThatArrivedTogether(t *testing.T) {
	arrivalsMs := []float64{0, 10, 20, 30, 3000}
	values := []float64{9, 1, math.NaN(), 5, 2}

	line, band := binnedQuantiles(arrivalsMs, values, 0.99, 0, 3000)

	expect.Same(t, "line", line, "[[500 9] [2500 2]]")
	expect.Same(t, "band", band, "[[500 9] [2500 2] [2500 2] [500 5]]")
}

func TestLabelsShowDetailsOnlyToTellRunsApart(t *testing.T) {
	with := func(name string, set ...string) string {
		return simulateExample(t, name, "mooncake.yaml", append(set, "limits.requests=5")...)
	}
	split := func(gbps string) string {
		return simulateExample(t, gbps, "split.yaml", "limits.requests=5", "cluster.transfer.gbps="+gbps)
	}

	rep := reportOf(t, with("a", "cluster.num_instances=1"), split("10"), split("20"))

	labels := rep.settingLabels(func(key string) bool { return strings.HasPrefix(key, "cluster.") })

	if got := labels[0].String(); !strings.HasPrefix(got, "1 instance") {
		t.Errorf("one pool: %q", got)
	}
	if got := labels[1].String(); !strings.HasPrefix(got, "5 decode instances, 3 prefill instances") {
		t.Errorf("two pools: %q", got)
	}
	fasterLink := labels[2].String()
	if !strings.HasSuffix(fasterLink, "transfer.gbps 20") || strings.Contains(fasterLink, "latency_ms") {
		t.Errorf("two pools with a faster link: %q", fasterLink)
	}
}

func TestTheRateOfGeneratedTrafficIsLabelledInRequests(t *testing.T) {
	r := reportOf(t, simulateExample(t, "a", "mooncake.yaml", "limits.requests=5")).runs[0]

	ofTrace, _ := r.describeSetting("arrival.rate", "5")
	r.Summary = gjson.Parse(`{"load":{"assumed":{}}}`)
	generated, _ := r.describeSetting("arrival.rate", "5")

	expect.Equal(t, "a trace", ofTrace, "5 arrivals/s")
	expect.Equal(t, "generated", generated, "5 requests/s")
}

func TestRepetitionsShareANameAndAColour(t *testing.T) {
	root := t.TempDir()
	for side, instances := range map[string]string{"old": "1", "larger": "2"} {
		mustSucceed(t, os.Mkdir(filepath.Join(root, side), 0o777))
		for _, name := range []string{"repetition-1", "repetition-2"} {
			dir := simulateExample(t, name, "sessions.yaml", "cluster.num_instances="+instances)
			mustSucceed(t, os.Rename(dir, filepath.Join(root, side, name)))
		}
	}

	rep := reportOf(t, filepath.Join(root, "old"), filepath.Join(root, "larger"))
	o := rep.opening()

	wantAll(t, fmt.Sprint(*o), "larger against old", "old, mean of 2 runs", "mean task time")
	wantNone(t, fmt.Sprint(o.Answer.Headline, o.Findings), "repetition")
	wantAll(t, reportOf(t, filepath.Join(root, "old")).Tables()[1].Title, "As a mean of 2 runs, p99 TTFT is ")
	expect.Equal(t, "the colour of old's second run", rep.runs[1].colour, 1)
	expect.Equal(t, "the colour of larger's first run", rep.runs[2].colour, 2)
}

func TestAnAttainmentHasOneValueOnAPage(t *testing.T) {
	if share := 0.98996; page.FormatAttainment(&share) != "98.9 %" || formatQuantity(share, "share") != "98.9 %" {
		t.Errorf("%s and %s", page.FormatAttainment(&share), formatQuantity(share, "share"))
	}
}

func TestThePageBeginsWithWhatFailedAndLeavesFlatLinesOut(t *testing.T) {
	plots, flat := reportOf(t, onH100(t, "run", "sla={ttft_ms: 100000, itl_ms: 1}")).pagePlots()

	var keys []string
	for _, p := range plots {
		keys = append(keys, p.Key)
	}
	got := strings.Join(keys, " ")
	if !strings.HasPrefix(got, "tpot-time offered running ttft-time") || strings.Contains(got, "instances") {
		t.Error(got)
	}

	wantAll(t, flat, "instances in the fleet (2)")
}

func TestTheWarmUpIsShadedAndSetsNoAxis(t *testing.T) {
	p := page.Plot{
		X: page.Axis{Unit: page.ClockTime, To: 9000},
		Series: []page.Series{{
			Line:         [][2]float64{{0, 900}, {4000, 3}, {9000, 7}},
			MeasuredFrom: 3000,
		}},
	}
	if low, high := p.Extent(1); low != 3 || high != 7 {
		t.Errorf("the axis covers %v to %v", low, high)
	}

	p = reportOf(t, onH100(t, "run", "metrics.warm_up.seconds=3")).timePlots()[0]
	expect.Same(t, "phases", p.Phases, "[{warm-up 0 3000}]")
	expect.Equal(t, "measured from", p.Series[0].MeasuredFrom, 3000)
}

func TestManySystemsAreOneTable(t *testing.T) {
	var dirs []string
	for n := 1; n <= 5; n++ {
		dir := onH100(t, fmt.Sprint("n", n), fmt.Sprint("cluster.num_instances=", n), "limits.requests=5")
		dirs = append(dirs, dir)
	}
	rep := reportOf(t, dirs...)

	for name, tables := range map[string][]page.Table{
		"report":  rep.Tables(),
		"compare": Comparisons{rep.comparisons, rep}.Tables(false),
	} {
		tables = slices.DeleteFunc(tables, func(t page.Table) bool { return t.Rows == nil })
		if len(tables) != 1 || len(tables[0].Rows) != 5 {
			t.Errorf("%s: %v", name, tables)
		}
	}

	wantAll(t, rep.opening().Answer.Headline, "Depending on instances, p99 TTFT is ")
}

func TestThePageHasTheSummarysTaskTime(t *testing.T) {
	rep := reportOf(t, simulateExample(t, "users", "mooncake.yaml", "trace.path=../../../examples/sessions.jsonl", "trace.block_size=16", "arrival.users=3",
		"metrics.warm_up.seconds=0", "metrics.window_s=40"))

	run := rep.runs[0]
	seconds := run.Figure("load.task_s")
	if got := run.taskMs(); got != 1000*seconds || got == run.Figure("tasks.mean_makespan_ms") {
		t.Errorf("%v ms, and the summary has %v s", got, seconds)
	}
}

func TestAGrowingQueueIsNamedOnce(t *testing.T) {
	rep := reportOf(t, simulateExample(t, "slow", "mooncake.yaml", "limits.requests=300", "engine.max_num_seqs=1", "cluster.num_instances=1", "sla={ttft_ms: 1}"))

	o := rep.opening()

	wantAll(t, fmt.Sprint(o.Findings.Of(metrics.Caution)), "was overloaded from")
	wantAll(t, o.Answer.Headline, "The SLO is missed")
	wantNone(t, fmt.Sprint(o.Answer), "keep up", "overloaded")
}

func wantNone(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) {
			t.Errorf("want no %q in %.2000s", part, text)
		}
	}
}

func TestAComparisonShowsTheLargestChangesFirst(t *testing.T) {
	figure := func(label, unit string, base, changed compare.Number, primary bool) compare.Figure {
		missing := compare.Number(math.NaN())
		e := compare.Estimate{
			Base:        base,
			New:         changed,
			Ratio:       changed / base,
			BaseSpread:  missing,
			NewSpread:   missing,
			Low:         missing,
			LongerTrace: 9,
		}
		if e.Ratio.Infinite() {
			e.Ratio = missing
		}
		return compare.Figure{
			Measure:  compare.Measure{Label: label, Unit: unit, Common: true},
			Primary:  primary,
			Estimate: e,
		}
	}

	table := largestChanges(&compare.Result{Figures: []compare.Figure{
		figure("p90 up a tenth", "ms", 100, 110, true),
		figure("p90 up a half", "ms", 100, 150, true),
		figure("p90 lost", "ms", 100, compare.Number(math.Inf(1)), true),
		figure("p99", "ms", 100, 900, false),
		figure("steady", "", 100, 100.5, false),
		figure("hits down by 40 %", "share", 0.5, 0.3, false),
	}})

	var labels []string
	for _, row := range table.Rows {
		labels = append(labels, row[0].Text)
	}
	if want := []string{"p90 lost", "hits down by 40 %", "p90 up a half", "p90 up a tenth"}; !slices.Equal(labels, want) {
		t.Errorf("%q, want %q", labels, want)
	}
	wantNone(t, fmt.Sprint(table), "as long")
}

func htmlOf(t *testing.T, dirs ...string) string {
	var html strings.Builder
	mustSucceed(t, reportOf(t, dirs...).WriteHTML(&html))
	return html.String()
}

func TestACardShowsThePercentileThatItsSLOJudges(t *testing.T) {
	// Of 40 requests, one that is late misses 99 % and leaves p90 within the limit.
	unjudged := reportOf(t, onH100(t, "unjudged")).runs[0]
	limitMs := (unjudged.Figure("p90_ttft_ms") + unjudged.Figure("p99_ttft_ms")) / 2
	tight := onH100(t, "tight", fmt.Sprintf("sla={ttft_ms: %g}", limitMs))
	loose := onH100(t, "loose", "sla={ttft_ms: 100000}")
	half := onH100(t, "half", "sla={ttft_ms: 100000, attain: 0.5}")

	wantAll(t, htmlOf(t, tight, loose),
		`<b class="bad">`+human.Duration(unjudged.Figure("p99_ttft_ms"))+`</b><span>p99 TTFT</span>`,
		`✗</b><span>within the SLO</span>`)
	wantAll(t, htmlOf(t, tight, half), human.Duration(unjudged.Figure("median_ttft_ms"))+`</b><span>p50 TTFT</span>`)
}

func TestAHitRateIsRoundedAsInTheBarOfThePromptTokens(t *testing.T) {
	hitRatio := compare.Rates[len(compare.Rates)-1]
	summary := gjson.Parse(`{"` + hitRatio.Summary + `":0.4937}`)

	inTile := summaryMetric{path: hitRatio.Summary, unit: hitRatio.Unit}.cellOf(summary, "", &run{}).Text
	inComparison := formatValue(&compare.Figure{Measure: hitRatio}, 0.4937)

	expect.Equal(t, "hit rates", []string{inTile, inComparison}, []string{"49.4 %", "49.4 %"})
}

func TestAComparisonHasOnePercentileAndFoldsTheRest(t *testing.T) {
	two := onH100(t, "two", "sla={ttft_ms: 2000}")
	four := onH100(t, "four", "sla={ttft_ms: 2000}", "cluster.num_instances=4")

	_, body, _ := strings.Cut(htmlOf(t, two, four), "<body>")
	shown, folded, _ := strings.Cut(body, `class="folded"`)
	wantAll(t, shown, "What changed most from two to four", "p90 TTFT", "Where the time goes")
	changes, _, _ := strings.Cut(shown, `class="cards"`) // a card has the percentile of its SLO
	wantNone(t, changes, "p99")
	wantNone(t, shown, "Over time")
	wantAll(t, folded, "90th percentile of the time to first token")

	before, _, _ := strings.Cut(htmlOf(t, two), `<section id="time">`)
	wantAll(t, before, "Where the time goes", "Confirming 99\u00a0%")
	wantNone(t, before, `class="folded"`)
}

func TestARunShowsItsRangeAndItsMemoryAlsoFromAnOlderFolder(t *testing.T) {
	dir := onH100(t, "run")
	rep := reportOf(t, dir)
	high := rep.runs[0].Figure("expected.mean_tpot_ms.high")
	wantAll(t, rep.opening().Answer.Range, "Real servers likely have", " to "+human.Duration(high)+".")
	wantAll(t, htmlOf(t, dir), "weights 8.0") // 8.03 billion parameters of two bytes, on two GPUs

	path := filepath.Join(dir, "summary.json")
	text, err := os.ReadFile(path)
	mustSucceed(t, err)
	older := strings.NewReplacer(`"expected"`, `"a"`, `"memory"`, `"b"`, `"cache_holds"`, `"c"`).Replace(string(text))
	mustSucceed(t, os.WriteFile(path, []byte(older), 0o666))

	wantAll(t, reportOf(t, dir).opening().Answer.Range, "mean TPOT: expect ")
	wantNone(t, htmlOf(t, dir), `id="memory"`)
}

func TestNoLimitStandsBesideAnotherPercentileThanItJudges(t *testing.T) {
	hasLimit := func(rep *Report) (inTile, overTime bool) {
		inTile = slices.ContainsFunc(rep.tiles(rep.runs[:1]), func(tile page.Tile) bool { return strings.HasPrefix(tile.Remark, "SLO ") })
		overTime = slices.ContainsFunc(rep.latencyPlots(page.Axis{To: 60e3})[0].Series, func(s page.Series) bool { return s.Dashed })
		return inTile, overTime
	}
	usual := onH100(t, "usual", "sla={ttft_ms: 2000}")

	for name, c := range map[string]struct {
		dirs             []string
		inTile, overTime bool
	}{
		"99 %":   {dirs: []string{usual}, inTile: true, overTime: true},
		"97 %":   {dirs: []string{onH100(t, "lax", "sla={ttft_ms: 2000, attain: 0.97}")}},
		"99.9 %": {dirs: []string{onH100(t, "strict", "sla={ttft_ms: 2000, attain: 0.999}")}},
		"a comparison, which plots the p90": {
			dirs:   []string{usual, onH100(t, "four", "sla={ttft_ms: 2000}", "cluster.num_instances=4")},
			inTile: true,
		},
	} {
		inTile, overTime := hasLimit(reportOf(t, c.dirs...))

		expect.Equal(t, name, []bool{inTile, overTime}, []bool{c.inTile, c.overTime})
	}
}

func TestAFixedFleetsHourlyPriceIsThatOfItsGPUs(t *testing.T) {
	// The two GPUs are paid for a minute, but the last request has ended after half of it.
	summary := `{"duration_ms":30000,"gpu_hours":0.03333,"scaling":{"usd":0.09999,"pools":[{"mean_instances":1}]},` +
		`"deployments":[{"instances":1,"tensor_parallel_size":2,"dp_size":1,"pipeline_parallel_size":1}]}`

	perHour, _ := new(Report).meanCosts([]*run{{Run: &runs.Run{Summary: gjson.Parse(summary)}}})

	expect.Near(t, "US$ an hour", perHour, 6)
}
