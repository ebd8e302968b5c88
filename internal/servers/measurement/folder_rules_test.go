package measurement

import (
	"fmt"
	"math"
	"path/filepath"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// loggedCall has 100 prompt tokens and 3 of output, a TTFT of 21 ms and an E2E of 63.
func loggedCall(id string, startMs float64, change func(*trace.Details)) *trace.Task {
	d := &trace.Details{Recorded: &trace.Recorded{
		StartMs:      startMs,
		FirstTokenMs: startMs + 21,
		EndMs:        startMs + 63,
	}}
	if change != nil {
		change(d)
	}

	return &trace.Task{
		ID:        id,
		ReleaseMs: startMs,
		Nodes: []trace.Node{{
			ID:           id,
			InputTokens:  100,
			OutputTokens: 3,
			Extends:      -1,
			Details:      d,
		}},
	}
}

func TestALogBecomesARunThatCountsEachRequestOnce(t *testing.T) {
	log := trace.Of(trace.Header{Depth: trace.Lengths},
		loggedCall("a", 5000, func(d *trace.Details) {
			d.Recorded.Instance, d.Recorded.CachedTokens = "x", 500
		}),
		loggedCall("b", 5100, func(d *trace.Details) {
			d.Recorded.Instance, d.Recorded.CacheMiss = "y", true
		}),
		loggedCall("c", 5200, func(d *trace.Details) { d.Finish = trace.FinishFailed }),
		loggedCall("d", 5300, func(d *trace.Details) { d.Finish = trace.FinishCancelled }),
		loggedCall("e", 5400, func(d *trace.Details) { d.Finish = tasks.FinishCutOff }),
		loggedCall("f", 5500, func(d *trace.Details) {
			d.Recorded.FirstTokenMs, d.Recorded.EndMs = math.NaN(), math.NaN()
		}))

	var rows []string
	l := logRows{instanceByName: map[string]int32{}, write: func(r *metrics.Row) error {
		rows = append(rows, fmt.Sprint(r.ArrivalMs, r.FirstMs, r.EndMs,
			r.Status, r.Instance, r.CachedTokens, r.Admissions))
		return nil
	}}

	expect.NoError(t, l.addAll(log))
	expect.Same(t, "rows", rows, []string{
		"0 21 63 completed 0 100 1", "100 121 163 completed 1 0 1", "200 NaN 200 failed 0 0 0", "300 NaN 300 cancelled 0 0 0", "500 NaN 500 completed 0 0 0",
	})

	dir := filepath.Join(t.TempDir(), "run")
	expect.NoError(t, (&Source{Name: "log.csv", Trace: log}).WriteRun(dir, rundir.Tool{}))
	r, err := rundir.Open(dir)
	expect.NoError(t, err)

	s := &r.Summary
	expect.Same(t, "summary", fmt.Sprint(s.Accounting.Offered, s.Accounting.Completed, s.Accounting.Failed, len(s.PerInstance), s.ReuseRatio > 0), "5 3 1 2 true")
	expect.Says(t, "findings", s.Findings, "1 of the log's 5 requests have no measured time*cut off 1 of its 6 requests")
}

func TestASummaryBecomesARunWithTheRatesThatFollowFromIt(t *testing.T) {
	source := &Source{result: benchmarkResult{
		numCompleted: 10,
		numFailed:    2,
		inputLen:     lengthStats{mean: 30},
		outputLen:    lengthStats{mean: 5},
		outputRate:   20,
		reuse:        prefixReuse{cachedFraction: 0.25},
	}}

	s, err := source.summaryFromResult()
	expect.NoError(t, err)

	expect.Same(t, "counts", []int64{s.Accounting.Offered, s.Measured.Lost, s.InputTokens, s.OutputTokens}, []int64{12, 2, 300, 50})
	expect.Same(t, "rates", []float64{s.RequestRate, s.InputRate, s.TotalRate, s.DurationMs, s.ReuseRatio}, []float64{4, 120, 140, 2500, 0.25})

	for want, r := range map[string]benchmarkResult{
		"no measured times": {numCompleted: 1, numFailed: 1},
		"":                  {numFailed: 1},
	} {
		_, err := (&Source{result: r}).summaryFromResult()
		expect.Says(t, r.numCompleted, err, want)
	}
}

func TestInstancesAreSimulatedApartOnlyIfTheirNamesAreServers(t *testing.T) {
	for _, c := range []struct {
		named, measured int // rows
		options         Options
		want            string
	}{
		{18, 20, Options{}, "true []"},
		{10, 10, Options{Fleet: 2}, "true []"},
		{17, 20, Options{}, "false*more than a tenth"},
		{9, 9, Options{}, "false*too many"},
		{10, 10, Options{Fleet: 3}, "false*--instances 2"},
		{10, 10, Options{Pooled: true}, "false*as a whole"},
		{10, 10, Options{Pooled: true, isRunLog: true}, "false []"},
	} {
		var l Load
		apart := l.decideInstanceSplit(&logIndex{
			instances:       map[string]bool{"x": true, "y": true},
			numWithInstance: c.named,
			numMeasured:     c.measured,
		}, c.options)
		expect.Says(t, c, fmt.Sprint(apart, l.Findings), c.want)
	}

	var calls []*trace.Task
	for i, name := range []string{"y", "", "x", "y", "y", "y"} {
		calls = append(calls, loggedCall(fmt.Sprint(i), float64(min(i, 4)), func(d *trace.Details) { d.Recorded.Instance, d.Recorded.CachedTokens = name, 10 }))
	}

	l := Load{timesByID: map[string]Times{}}
	kept, err := l.collectCalls(trace.Of(trace.Header{}, calls...), []callRole{roleSkipped, roleLoadOnly, roleCompared, roleLoadOnly, roleCompared, roleCompared})
	expect.NoError(t, err)
	l.divideIntoParts(trace.Header{}, kept, true)

	expect.Same(t, "compared, duplicates, cached, parts", fmt.Sprint(l.Compared, l.Duplicates, l.Cached, len(l.Parts), l.Parts[1].Trace.Report().Calls), "3 2 0.1 2 3")
	expect.Same(t, "figures", fmt.Sprint(l.computeFigures().TPOT.Median), 21)
}

func TestCachedTokensBecomeACommonPrefix(t *testing.T) {
	for want, c := range map[int]struct {
		reuse  prefixReuse
		cached []int32
	}{
		7:  {prefixReuse{}, []int32{9, 7}},
		30: {prefixReuse{cachedFraction: 0.3, prefixTokens: 40}, []int32{0, 0}},
		40: {prefixReuse{cachedFraction: 0.24, prefixTokens: 40}, []int32{0, 0}},
	} {
		calls := []*trace.Task{loggedCall("a", 0, nil), loggedCall("b", 0, nil)}
		c.reuse.assignPrompts(calls, c.cached)
		expect.Same(t, c, lists.CommonPrefixLen(calls[0].Nodes[0].Input.Words(nil, 1), calls[1].Nodes[0].Input.Words(nil, 1)), want)
	}

	r := reuseOfGuideLLM(gjson.Parse(`{"requests":{"successful":[{"cached_tokens":1,"prompt_tokens":4},{"cached_tokens":2,"prompt_tokens":8}]}}`), gjson.Result{})
	expect.Same(t, "GuideLLM's share", r.cachedFraction, 0.25)

	// The standard deviation of a uniform distribution is its width over the root of 12.
	random := parseServingBenchmark(gjson.Parse(`{"completed":2,"total_input_tokens":150,"total_output_tokens":30,"dataset_name":"random","random_range_ratio":0.5}`))
	expect.Near(t, "prompts from 50 to 100", random.inputLen.stdDev, 50/math.Sqrt(12))
	expect.Near(t, "outputs from 10 to 20", random.outputLen.stdDev, 10/math.Sqrt(12))
}
