package runscreen

import (
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestFiguresHaveFourDigits(t *testing.T) {
	for v, want := range map[float64]string{
		9.5:         "9.500",
		10:          "10.00",
		100:         "100.0",
		-999:        "-999.0",
		1000:        "1,000",
		999_999_999: "999,999,999",
		1e9:         "1.000e+09",
	} {
		expect.Same(t, v, formatNumber(v), want)
	}
}

func TestASmallCostIsNotShownAsZero(t *testing.T) {
	scaling := metrics.Scaling{FleetUse: metrics.FleetUse{Cost: metrics.Cost{GPUHours: 0.00025}}}

	expect.Equal(t, "cost", describeCost(&scaling), "0.00025 GPU-hours for the whole run")
}

func TestAWaitThatTheTableLacksIsExplainedByTheWindow(t *testing.T) {
	for _, c := range []struct {
		name     string
		windowed bool
		waitMs   float64
		want     string
	}{
		{name: "a longer wait", windowed: true, waitMs: 201, want: "only from 5 to 20 s into the run; requests that the table leaves out waited up to 201 ms"},
		{name: "the longest TTFT", windowed: true, waitMs: 200},
		{name: "no window", waitMs: 201},
	} {
		s := summaryOfTenRequests()
		s.Measured = metrics.Measurement{Windowed: c.windowed, StartMs: 5000, EndMs: 20_000}
		s.PerBucket = []metrics.BucketSummary{{WorstPeriod: &metrics.Period{LongestWaitMs: c.waitMs}}}

		expect.Equal(t, c.name, summaryView{Summary: s, brief: true}.describeWindow(), c.want)
	}
}

func TestTheFleetsChangesAndCostAreListed(t *testing.T) {
	for want, f := range map[string]metrics.Faults{
		"1 crash, 2 hangs": {Crashes: 1, Hangs: 2},
		"1 restart":        {Restarts: 1},
		"2 missed: the run had ended, or the instance did not exist":  {Missed: 2},
		"1 slowdown, 1 missed: p99 TTFT 9.000 ms in the minute after": {Slowdowns: 1, Missed: 1, P99TTFTAfterMs: new(9.0)},
		"2 crashes: 3 requests computed again (40 tokens), 1 request failed, p99 TTFT 9.000 ms in the minute after, 2.000 ms before": {
			Crashes:          2,
			Resumed:          3,
			RecomputedTokens: 40,
			Failed:           1,
			P99TTFTAfterMs:   new(9.0),
			P99TTFTBeforeMs:  new(2.0),
		},
	} {
		expect.Same(t, "faults", formatFacts(fleetRows(&metrics.Summary{Faults: &f})), "faults: "+want+"|")
	}

	scaling := &metrics.Scaling{FleetUse: metrics.FleetUse{
		Min:  2,
		Max:  2,
		Mean: 2.5,
		Cost: metrics.Cost{GPUHours: 3},
	}}
	expect.Same(t, "fixed", formatFacts(fleetRows(&metrics.Summary{Scaling: scaling})), "")

	warm := &metrics.Summary{Scaling: scaling, Deployments: []metrics.Deployment{{Instances: 2, InstancesAssumed: true}}}
	expect.Says(t, "an assumed size that stays", formatFacts(fleetRows(warm)), "scaling: the start at 2 instances is assumed")

	scaling.Max = 3
	expect.Says(t, "an assumed size", formatFacts(fleetRows(warm)), "2.5 on average; the start at 2 instances is assumed")
	warm.Load = &metrics.Load{Speedup: 1, SpanS: 1200}
	expect.Says(t, "its remedy", formatFacts(fleetRows(warm)), "is assumed; to be sure, begin the log 10 min earlier")
	expect.Same(t, "scaled", formatFacts(fleetRows(&metrics.Summary{Scaling: scaling})), "scaling: 2 to 3 instances, 2.5 on average|")
	expect.Same(t, "no tokens", describeCost(scaling), "3.000 GPU-hours for the whole run")

	scaling.PerMillionOutputTokens = &metrics.Cost{GPUHours: 4}
	expect.Same(t, "no price", describeCost(scaling), "4.000 GPU-hours per million output tokens; 3.000 GPU-hours total")

	scaling.USD = new(6.0)
	scaling.PerMillionOutputTokens.USD = new(8.0)
	expect.Same(t, "priced", describeCost(scaling), "$8.000 per million output tokens; $6.000 (3.000 GPU-hours) for the whole run")

}

func TestTheRowOnScalingNamesEachGuessOnce(t *testing.T) {
	run := &metrics.Summary{Deployments: []metrics.Deployment{
		{Name: "prefill", Instances: 1, InstancesAssumed: true, AssumedStartupMs: 180_000},
		{Name: "decode", Instances: 3, InstancesAssumed: true, AssumedStartupMs: 180_000},
	}}

	rows := fleetRows(run)

	expect.Equal(t, "row", rows[0][1], "the start-up time of 180 s is assumed (cluster.scaling.startup_ms); "+
		"the start at 1 prefill instance and 3 decode instances is assumed")
}

func TestTiersAndStoresAreSummedOverTheBuckets(t *testing.T) {
	one := metrics.BucketSummary{
		Name:              "a",
		Requests:          2,
		L0Blocks:          10,
		L1Blocks:          20,
		RemoteBlocks:      5,
		MissBlocks:        15,
		RemoteStaleBlocks: 3,
		LoadWaitMs:        14,
		LengthMatchRate:   0.25,
		Utilisation:       0.75,
	}
	idle := metrics.BucketSummary{MissBlocks: math.NaN()}

	expect.Says(t, "tiers", tierLine([]metrics.BucketSummary{one, idle, one}, false, false), "GPU 20 %, CPU 40 %, remote 10 %; 30 % of the prompt blocks were computed; 6 were evicted*7.000 ms per request")

	onlyGPU := []metrics.BucketSummary{{L0Blocks: 4, MissBlocks: 2}}
	halfMissed := []metrics.BucketSummary{{L0Blocks: 2, MissBlocks: 2}}
	onlyStale := []metrics.BucketSummary{{MissBlocks: 2, RemoteStaleBlocks: 1}}
	expect.Says(t, "nothing loaded", tierLine(onlyGPU, false, false), "")
	expect.Says(t, "an idle tier", tierLine(halfMissed, true, false), "50 % of the prompt blocks were computed")
	expect.Says(t, "only stale blocks", tierLine(onlyStale, false, false), "1 were evicted")

	view := summaryView{Summary: &metrics.Summary{PerBucket: []metrics.BucketSummary{one, one}}}
	expect.Same(t, "shares", strings.Fields(view.bucketPercentTable(80)[1]), "[a 20.0 40.0 10.0 30.0 25.0 75.0]")

	one.Storage = &metrics.StorageSummary{Stores: 1, GiB: 8, UsedGiB: 2, WrittenGiB: 1, ReadGiB: 3}
	const msPerGiB = float64(1<<30) / 1e6 // at 1 GB/s
	expect.Same(t, "one store", storeLine([]metrics.BucketSummary{one}, msPerGiB, false), "2.000 of 8.000 GiB used; 1.000 GiB written, 3.000 GiB read, or 1.000 and 3.000 GB/s on average")
	expect.Says(t, "two stores", storeLine([]metrics.BucketSummary{one, one}, msPerGiB, false), "4.000 of 16.00 GiB used in 2 stores (each bucket*2.000 and 6.000 GB/s")
}

func TestPreemptionsSayHowManyRequestsTheCacheHolds(t *testing.T) {
	summary := &metrics.Summary{Preemptions: 7, InputTokens: 300, OutputTokens: 100, Accounting: metrics.Accounting{Completed: 4}}
	expect.Same(t, "unknown", preemptionLine(summary), "7")

	summary.Deployments = []metrics.Deployment{{Instances: 1, DataParallel: 1, CacheTokens: 480}}
	expect.Same(t, "one rank", preemptionLine(summary), "7 (KV cache size: 480 tokens, or about 5 requests)")

	summary.Deployments[0].DataParallel = 2
	expect.Says(t, "two ranks", preemptionLine(summary), "480 tokens per DP rank")

	summary.Accounting.Completed = 0
	expect.Same(t, "none completed", preemptionLine(summary), "7")
}

func TestRatesCoverTheElapsedTimeIfRequestsHung(t *testing.T) {
	summary := func(a metrics.Accounting) *metrics.Summary {
		return &metrics.Summary{
			Accounting:  a,
			DurationMs:  1000,
			RequestRate: 8,
			Goodput:     &metrics.Goodput{RequestRate: 4, OutputRate: 40},
			Elapsed:     &metrics.Elapsed{Ms: 4000, RequestRate: 2},
		}
	}

	for want, a := range map[string]metrics.Accounting{
		"8.000 requests/s*over 1.000 s|goodput: 4.000 requests/s, 40.00 output tok/s|": {},
		"2.000 requests/s*over 4.000 s|goodput: 1.000 requests/s, 10.00 output tok/s|": {Failed: 1, Unfinished: 1},
	} {
		facts := summaryView{Summary: summary(a)}.rateRows()
		expect.Says(t, "lines", formatFacts(facts), want)
		expect.Same(t, "none is lost", len(facts), 2)
	}
}

func TestTheLinesOnTasksGiveSecondsAndOnlyWhatWasMeasured(t *testing.T) {
	summary := &metrics.TaskSummary{
		Windowed: true,
		StartMs:  2000,
		EndMs:    5000,
		Moved:    metrics.Distribution{N: 1},
		Reuse:    []metrics.TurnReuse{{}},
		Profile:  &metrics.Profile{},
	}

	var labels []string
	for _, f := range taskSummaryRows(summary, nil, false) {
		labels = append(labels, f[0])
	}
	expect.Same(t, "labels", labels, "[tasks profile window]")
	expect.Says(t, "window", formatFacts(taskSummaryRows(summary, nil, false)), "2.000 to 5.000 s")
	expect.Same(t, "nothing moved", len(taskSummaryRows(new(metrics.TaskSummary), nil, false)), 1)
}

func TestTheRowOnALogGivesWhatItMeasured(t *testing.T) {
	logged := &metrics.Logged{TTFT: &metrics.MedianPair{MeasuredMs: 200, SimulatedMs: 300}, E2E: &metrics.MedianPair{MeasuredMs: 400, SimulatedMs: 500}}
	summary := &metrics.Summary{Measured: metrics.Measurement{Calls: 10, Good: 9}, Logged: logged}
	expect.Same(t, "plain", formatFacts(loggedRows(summary, false)), "your log: measured: median TTFT 200 ms and E2E 400 ms|")

	logged.TPOT = &metrics.MedianPair{MeasuredMs: 600, SimulatedMs: 700}
	logged.Advice = "Fit it."
	logged.Attainment = &metrics.AttainmentPair{Measured: 0.5, Simulated: 0.9}
	expect.Says(t, "as the headline", formatFacts(loggedRows(summary, false)), `SLO attainment 50.0 %, median TTFT 200 ms and TPOT 600 ms|`)

	logged.Attainment = &metrics.AttainmentPair{Measured: 0.5, Simulated: 0.8, Partial: true, Class: "chat"}
	expect.Says(t, "verbose", formatFacts(loggedRows(summary, true)), "chat on the limits that it measured (simulated: 80.0 %); in all classes*TTFT of 300 ms and TPOT of 700 ms.|: Fit it.|")
}

func TestHungRequestsCountAsInfinitelySlow(t *testing.T) {
	inf := math.Inf(1)
	summary := &metrics.Summary{
		Measured: metrics.Measurement{Calls: 5, Lost: 2},
		Elapsed: &metrics.Elapsed{
			TTFT: metrics.Percentiles{50, 60, 70, 80, inf},
			E2E:  metrics.Percentiles{100, inf, inf, inf, inf},
		},
	}

	rows := summaryView{Summary: summary}.rateRows()

	expect.Says(t, "rows", formatFacts(rows), "TTFT is p50 50.0 ms, p90 70.0 ms, p99 ∞*E2E is p50 100 ms, p90 ∞")
}

func TestTheCapacityHasARowOnlyAsALowerBound(t *testing.T) {
	summary := summaryOfTenRequests()
	summary.Capacity = &metrics.Capacity{}
	expect.Equal(t, "full servers", describeCapacityBound(summary), "")

	summary.Capacity.LowerBound = true
	expect.Says(t, "idle servers", unwrappedScreen(t, summary, false), "capacity at least 0.5 requests/s; only a lower bound")
}

func TestSpeculationSaysWhereItsAcceptanceComesFrom(t *testing.T) {
	summary := &metrics.Summary{
		Speculation:      &metrics.Speculation{Drafted: 24, Accepted: 12},
		AcceptanceLength: 2.5,
		RankWait:         &metrics.RankWait{Ms: 2000, Share: 0.25},
	}

	expect.Same(t, "facts", formatFacts(engineRows(summary)), "speculation: mean acceptance length 2.500; 12 of 24 draft tokens accepted|"+
		"DP ranks: waited 2.000 s for the slowest rank, which is 25.0 % of their time in forward passes|")

	for code, want := range map[string]string{"assumed_acceptance": "is assumed", "acceptance_missing": "is assumed where none was recorded"} {
		summary.Findings = metrics.Findings{{Code: code}}
		expect.Same(t, code, engineRows(summary)[0][1], "mean acceptance length 2.500; the acceptance rate "+want)
	}
}

func TestEachPoolHasARow(t *testing.T) {
	summary := &metrics.Summary{PerPool: []metrics.PoolSummary{
		{Pool: "prefill", Instances: 2},
		{Pool: "decode", Instances: 1, Requests: 2, BusyShare: 0.75, GPUHours: 2, Queue: metrics.Distribution{P99: 32}},
	}}

	expect.Same(t, "decode", strings.Fields(poolTable(summary, 80)[2]), "[decode 1 2 75.0 % 32.00 ms 2.000]")
}

func TestATasksTimeIsSplitIntoModelToolsAndWaiting(t *testing.T) {
	tasks := &metrics.TaskSummary{
		Released: 1, Completed: 1, Measured: 1,
		PerHour: 400, PerUser: 450, PerGPU: 100, Interactivity: 0.5,
		Makespan: metrics.Distribution{N: 1, Mean: 8000, P90: 9000},
		InModel:  metrics.Distribution{Mean: 4000},
		InTools:  metrics.Distribution{Mean: 1500},
		Waiting:  metrics.Distribution{Mean: 2500},
		Moved:    metrics.Distribution{N: 3, Min: 1, Median: 2, P95: 3, P99: 4, Max: 5},
		Reuse:    []metrics.TurnReuse{{Turns: "0"}, {Turns: "10-19", Ratio: 0.25}, {Turns: "50+", Ratio: 0.5}},
	}

	expect.Same(t, "rows", formatFacts(taskSummaryRows(tasks, nil, false)), "tasks: 1 started: 1 completed, 0 failed, 0 unfinished|"+
		"task time: mean 8.000 s (model 4.000, tools 1.500, waiting 2.500), p90 9.000 s|"+
		"tasks/hour: 400.0; 450.0 per user, 100.0 per GPU; E2E interactivity 0.500 tokens/s|"+
		"calls moved: against the recording: min 1.000, p50 2.000, p95 3.000, p99 4.000, max 5.000 ms|"+
		"turn reuse: turn 0: 0 %, 10-19: 25 %, 50+: 50 %|")
}

func TestAProfileNamesItsOvertimeAndItsShortenedPauses(t *testing.T) {
	profile := &metrics.Profile{StartMs: 1000, CutOffMs: 9000, Rounds: 2, Sent: 4, Completed: 2, Cancelled: 1, CallsPerS: 0.5}

	const line = "8.000 s, 2 rounds of the trace: 4 calls sent, 2 completed (0.500/s), 1 cancelled"
	expect.Same(t, "plain", describeProfile(profile), line)

	profile.OvertimeMs = 2000
	profile.TaskShifts.Count = 1
	profile.GlobalShifts.Count = 2
	expect.Same(t, "stretched", describeProfile(profile), line+"; 2.000 s were added for tasks to end; the limit on think times shortened 3 pauses")
}

func TestTheLoggedHitRateStandsBesideTheSimulatedOne(t *testing.T) {
	for name, c := range map[string]struct {
		simulated                  float64
		turnsMayOverlap, hasAdvice bool
	}{
		"eleven points lower":   {simulated: 0.64, turnsMayOverlap: true, hasAdvice: true},
		"nine points lower":     {simulated: 0.66, turnsMayOverlap: true},
		"lower for other cause": {simulated: 0},
	} {
		s := summaryOfTenRequests()
		s.Load = &metrics.Load{Scale: 2, Speedup: 1, Concurrency: new(16)}
		s.FirstReuse, s.LoggedReuse = c.simulated, new(0.75)
		s.TurnsMayOverlap = c.turnsMayOverlap

		screen := unwrappedScreen(t, s, false)

		expect.Says(t, name, screen, "of input tokens; 75.0 % in the whole log")
		expect.Equal(t, name+": advice", strings.Contains(screen, "--users 8 --think none"), c.hasAdvice)
	}
}
