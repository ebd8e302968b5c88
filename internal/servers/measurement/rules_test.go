package measurement

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

func TestFiguresSayWhichShareMetABound(t *testing.T) {
	var f Figures
	f.setFromRequests([]request{
		{inputTokens: 10, outputTokens: 3, ttftMs: 100, e2eMs: 140},
		{inputTokens: 30, outputTokens: 5, ttftMs: 300, e2eMs: 340},
	})

	expect.Same(t, "figures", []float64{f.InputTokens, f.OutputTokens, f.TTFT.Mean, f.TPOT.Min, f.TPOT.Max, f.E2E.Min}, []float64{20, 4, 200, 10, 20, 140})
	expect.Says(t, "requests", f.Judge(&metrics.SLA{TTFTMs: new(100.0), E2EMs: new(340.0)}), "TTFT is within 100 ms for 50*E2E is within 340 ms for 100")

	f = Figures{Completed: 9, Failed: 1}
	f.TTFT = metrics.Distribution{Min: 1, Median: 10, P90: 30, P99: 50}
	for ms, want := range map[float64]string{
		0.5: "0 0",
		9:   "0 0.5",
		10:  "0.5 0.9",
		49:  "0.9 0.99",
		50:  "0.99 1",
	} {
		expect.Same(t, ms, fmt.Sprint(f.attainmentRange(f.latencies()[0], ms)), want)
	}
	expect.Says(t, "a summary", f.Judge(&metrics.SLA{TTFTMs: new(10.0), ITLMs: new(1.0)}), "50 % to 90 %*an unknown share")
	expect.Says(t, "failures", f.Findings(), "1 of 10 requests failed")
	expect.Same(t, "none", len(new(Figures).Findings()), 0)

	// The span has 12 tokens in the 2 s from 100 to 2,100 ms.
	var s Span
	s.Add(300, 2100, 7)
	s.Add(100, 500, 3)
	s.Add(200, 400, 2)
	expect.Same(t, "tokens a second", s.OutputRate(), 6)
}

// everySecond indexes calls that start one second apart and take two.
func everySecond(n int) *logIndex {
	o := &logIndex{sessions: make([]uint64, n), durationsMs: []float32{2000}}
	for i := range n {
		o.startsMs = append(o.startsMs, float64(5000+1000*i))
	}
	return o
}

func TestAWindowLeavesOutEarlyAndLateCalls(t *testing.T) {
	for want, w := range map[string]metrics.Window{
		"0 0 <nil>":                  {},
		"2 5 <nil>":                  {WarmUp: &metrics.WarmUp{Seconds: new(2.0)}, Seconds: new(3.0)},
		"4 4 <nil>":                  {WarmUp: &metrics.WarmUp{Tasks: new(4)}, Seconds: new(1.5)},
		"10 requests*start within 9": {WarmUp: &metrics.WarmUp{Tasks: new(10)}},
	} {
		o := everySecond(10)
		err := o.applyWindow(w)
		expect.Says(t, want, fmt.Sprint(o.numBeforeWindow, o.numAfterWindow, err), want)
	}
}

func TestASegmentHasThreeDurationsBeforeItAndOneAfter(t *testing.T) {
	lengths := trace.Of(trace.Header{Depth: trace.Lengths})
	o := everySecond(4)
	o.numBeforeWindow, o.numAfterWindow = 1, 1
	expect.Same(t, "a short log", o.chooseRoles(lengths), []callRole{roleLoadOnly, roleCompared, roleCompared, roleLoadOnly})

	// Eight segments of 1,000 begin at the odd sixteenths of 16,000 calls.
	roles := everySecond(17_000).chooseRoles(lengths)
	expect.Same(t, "before the first",
		roles[993:1001],
		[]callRole{roleSkipped, roleLoadOnly, roleLoadOnly, roleLoadOnly, roleLoadOnly, roleLoadOnly, roleLoadOnly, roleCompared})
	expect.Same(t, "after the last", roles[15_999:16_002], []callRole{roleCompared, roleLoadOnly, roleSkipped})

	for segment, want := range map[int]string{2: "[0 0 0 0 0 1 0 1]", 6: "[0 0 1 1 0 1 0 1]"} {
		o := &logIndex{sessions: []uint64{1, 1, 1, 1, 0, 1, 2, 1, 1, 0, 0, 0, 0, 0}}
		roles := make([]callRole, 14)
		o.addEarlierTurns(roles, 8, 8+segment)
		expect.Same(t, segment, roles[:8], want)
	}

	expect.Same(t, "reasons", FormatReasons(map[string]int{"b": 1, "a": 1, "c": 5}), "c: 5; a: 1; b: 1")
}

func TestTimesFollowFromTheFirstAndTheLastToken(t *testing.T) {
	for _, c := range []struct {
		ttftMs, e2eMs float64
		tokens        int32
		want          string
	}{
		{10, 100, 4, "{10 30 100}"},
		{10, 100, 1, "{10 NaN 100}"},
		{0, 100, 4, "{NaN NaN 100}"},
		{0, 0, 4, "{NaN NaN NaN}" + reasonUntimed},
		{99, 100, 3, "{NaN NaN 100}"},
		{99, 100, 2, "{99 1 100}"},
		{98, 100, 5, "{98 0.5 100}"},
		{101, 100, 3, "{NaN NaN 100}"},
		{102, 100, 3, "{NaN NaN NaN}" + reasonReversed},
	} {
		expect.Same(t, c, fmt.Sprint(deriveTimes(c.ttftMs, c.e2eMs, c.tokens)), c.want)
	}

	for want, all := range map[string][]Times{
		"": {
			{1, 1, 9},
			{1, 1000, 9},
			{math.NaN(), math.NaN(), 4000},
		},
		"a token takes*false": {
			{1, 0.9, 9},
			{1, 1001, 9},
			{math.NaN(), math.NaN(), 3},
		},
		"the first token*true ": {{0.9, 1, 9}},
	} {
		for _, times := range all {
			var c timeSet
			c.add(times, "", 4)
			expect.Says(t, times, strings.TrimPrefix(fmt.Sprint(c.warning()), fmt.Sprint(TimingWarning{})), want)
		}
	}
}

func TestDraftsAreReadOnlyWhereTheyCanBeTrue(t *testing.T) {
	for text, want := range map[string]Drafts{
		`{"accept_length":1,"spec_decode_per_position_acceptance_rates":[1,1]}`:                        {true, 2, 1, 0},
		`{"accept_length":0.9,"mean_itl_ms":24,"mean_tpot_ms":10,"server_info":{"stream_interval":2}}`: {},
		`{"mean_itl_ms":25,"mean_tpot_ms":10,"server_info":{"stream_interval":2}}`:                     {ChunkTokens: 2.5},
		`{"mean_itl_ms":10,"mean_tpot_ms":10,"server_info":{"stream_interval":1}}`:                     {ChunkTokens: 1},
		`{"mean_itl_ms":10,"mean_tpot_ms":0,"server_info":{"speculative_algorithm":"EAGLE"}}`:          {Used: true},
	} {
		expect.Same(t, text, draftsOfServingBenchmark(gjson.Parse(text)), want)
	}

	expect.Same(t, "records", draftsOfAIPerfRecords([]byte(
		`{"metrics":{"spec_decode_acceptance_length":{"value":2},"inter_chunk_latency":{"value":[1,1]},"output_sequence_length":{"value":7}}}
{"metrics":{"inter_chunk_latency":{"value":[]},"output_sequence_length":{"value":50}}}
{"metrics":{"spec_decode_acceptance_length":{"value":3},"inter_chunk_latency":{"value":[1]},"output_sequence_length":{"value":4}}}`)), Drafts{true, 0, 2.5, 3})
}

func TestAPaceBecomesArrivals(t *testing.T) {
	inf, usual := math.Inf(1), workload.Defaults().Process
	for pace, want := range map[Pace]string{
		{inf, 0, 0}: "burst trace false", {inf, 2, 0}: usual + " concurrency false", {3, 0, inf}: "constant trace true",
		{3, 0, 0.5}: "gamma trace true", {3, 2, 1}: usual + " concurrency true", {3, 0, 0}: usual + " trace true",
	} {
		s := pace.arrival()
		expect.Same(t, pace, fmt.Sprint(s.Process, " ", s.Mode, " ", s.Rate != nil), want)
	}

	pace, requests := Pace{Concurrency: 2}, []request{{inputTokens: 1, outputTokens: 2, e2eMs: 50}, {inputTokens: 1, outputTokens: 2, e2eMs: 20}, {inputTokens: 1, outputTokens: 1, ttftMs: 40, e2eMs: 40}, {inputTokens: 1, outputTokens: 2, e2eMs: 5}}
	part, err := pace.withStarts(Part{traceOf(requests, prefixReuse{}, Images{}), pace.arrival()}, requests, 0)
	expect.NoError(t, err)

	var startsMs []float64
	expect.NoError(t, eachCall(part.Trace, func(c timedCall) error {
		startsMs = append(startsMs, c.startMs)
		return nil
	}))
	// The third request starts when the second ends, and the fourth when the first ends.
	expect.Same(t, "two clients", startsMs, []float64{0, 0, 20, 50})
}

func TestOutputsVaryIfTheTailOrIdleClientsShowIt(t *testing.T) {
	nan := math.NaN()
	// Two clients send four requests of 1 s each. Over 4.4 s, they were idle for 0.4 of a request.
	for _, c := range []struct{ mean, seconds, meanTTFT, p99TTFT, p99E2E, want float64 }{
		{100, 4.4, 10, 20, 1020, 0},
		{100, 4.4, 10, 20, 2742, 100},
		{100.5, 4.4, 10, 20, 1020, 10},
		{100.5, 9, 10, 20, 1020, 13},
		{100, 4.4, 10, nan, nan, 10},
		{100, 4.05, 10, nan, nan, 0},
		{100, 4.4, 500, nan, nan, 0},
	} {
		r := benchmarkResult{
			numCompleted: 8,
			outputLen:    lengthStats{mean: c.mean},
			outputRate:   8 * c.mean / c.seconds,
		}
		r.latencies = metrics.Latencies{
			TTFT: metrics.Distribution{Mean: c.meanTTFT, P99: c.p99TTFT},
			TPOT: metrics.Distribution{P99: 10},
			E2E:  metrics.Distribution{Mean: 1000, P99: c.p99E2E},
		}

		r.setLengthSpread(nil, Pace{Concurrency: 2})
		expect.Same(t, c, r.outputLen.stdDev, c.want)
	}

	r := benchmarkResult{inputLen: lengthStats{mean: 10}, outputLen: lengthStats{mean: 30}}
	r.setLengthSpread(new(0.5), Pace{})
	expect.Same(t, "a stated spread", []float64{r.inputLen.stdDev, r.outputLen.stdDev}, []float64{5, 15})

	skewed := lengthStats{mean: 110, median: 100}
	expect.Same(t, "the ends of skewed lengths",
		[]int32{skewed.atQuantile(0), skewed.atQuantile(0.5), skewed.atQuantile(1)},
		[]int32{80, 100, 160})
}

func TestASamplePairsTheTimesOfTheSameRequests(t *testing.T) {
	var calls []*trace.Task
	for i, finish := range []string{"", "", "", trace.FinishFailed, trace.FinishCancelled} {
		id, ms := fmt.Sprint(i), float64(i)*1000
		recorded := &trace.Recorded{
			StartMs:      ms,
			FirstTokenMs: ms + 11 + float64(i),
			EndMs:        ms + 51 + float64(i),
		}
		calls = append(calls, &trace.Task{
			ID:        id,
			ReleaseMs: ms,
			Nodes: []trace.Node{{
				ID:           id,
				OutputTokens: 3,
				Extends:      -1,
				Details:      &trace.Details{Recorded: recorded, Finish: finish},
			}},
		})
	}
	log := trace.Of(trace.Header{}, calls...)

	faster := workload.Defaults()
	faster.Speedup = 2
	expect.Same(t, "comparable", []bool{Comparable(log, workload.Defaults()), Comparable(log, faster)}, []bool{true, false})

	s, err := NewSample(log, &metrics.SLA{TTFTMs: new(12.0)})
	expect.NoError(t, err)
	for _, id := range []string{"0", "1", "2", "3", "4", "unknown"} {
		r := &metrics.Row{
			Status:          metrics.Completed,
			FirstMs:         10,
			LastMs:          70,
			EndMs:           70,
			OutputTokens:    3,
			RequestedTokens: 3,
		}
		r.Request = id
		s.Add(r)
	}

	var summary metrics.Summary
	s.Describe(&summary, true)

	l := summary.Logged
	expect.Same(t, "medians", fmt.Sprint(l.Requests, *l.TTFT, *l.TPOT, *l.E2E), "3 {12 10} {20 30} {52 70}")
	expect.Same(t, "attainment", fmt.Sprint(l.Attainment.Requests, l.Attainment.Measured, l.Attainment.Simulated), "4 0.5 1")
	expect.Says(t, "advice", l.Advice, "reprise fit")

	shiftEndsToStarts(calls[:2])
	expect.Same(t, "stamps at the end",
		[]float64{calls[0].ReleaseMs, calls[1].ReleaseMs},
		[]float64{0, 999})
}

func TestAFitIsAdvisedOnlyWhereItWouldChangeTheMedianThatMisses(t *testing.T) {
	misses, agrees := &metrics.MedianPair{MeasuredMs: 100, SimulatedMs: 111}, &metrics.MedianPair{MeasuredMs: 100, SimulatedMs: 109}
	for name, c := range map[string]struct {
		pool       metrics.Deployment
		ttft, tpot *metrics.MedianPair
		want       bool
	}{
		"both agree":                         {metrics.Deployment{}, agrees, agrees, false},
		"TTFT misses":                        {metrics.Deployment{}, misses, agrees, true},
		"TTFT misses after a fit":            {metrics.Deployment{Correction: 1.2}, misses, agrees, false},
		"TTFT misses after another's fit":    {metrics.Deployment{Correction: 1.2, CorrectionAssumed: true}, misses, agrees, true},
		"TPOT misses, although it is fitted": {metrics.Deployment{Correction: 1.2}, agrees, misses, true},
	} {
		summary := &metrics.Summary{
			Deployments: []metrics.Deployment{c.pool},
			Logged:      &metrics.Logged{TTFT: c.ttft, TPOT: c.tpot},
		}
		expect.Equal(t, name, fitWouldHelp(summary), c.want)
	}
}
