package frommeans

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// chatTraffic has conversations of two calls, each of which takes 2.1 s and is followed by a pause of 30.
func chatTraffic() *Traffic {
	return &Traffic{Input: 1000, Output: 80, Cached: 0.5, Spread: 1, PauseS: 30}
}

func loadOf(change func(*workload.Settings)) *workload.Settings {
	a := workload.Defaults()
	change(&a)
	return &a
}

func sevenSlots(a *workload.Settings) { a.Mode, a.Concurrency = workload.ModeConcurrency, new(7) }
func sevenUsers(a *workload.Settings) { a.Mode, a.Users = workload.ModeConcurrency, new(7) }
func steadyRate(a *workload.Settings) { a.Rate = new(2.0) }
func atOnce(a *workload.Settings)     { a.Process = "burst" }

func TestJobsAndBenchmarksHaveAFixedNumberOfRequests(t *testing.T) {
	for _, c := range []struct {
		load     func(*workload.Settings)
		requests int
		want     string // a benchmark, stated lengths, refused
	}{
		{sevenSlots, 1, "true true false"}, {sevenSlots, 1000, "true true false"}, {sevenSlots, 1001, "true true false"}, {sevenSlots, maxCalls, "true true false"},
		{sevenSlots, maxCalls + 1, "false true false"},
		{sevenSlots, 0, "false false false"}, {sevenUsers, 5, "false false false"}, {steadyRate, 5, "false false false"}, {func(*workload.Settings) {}, 5, "false false true"},
		{atOnce, 1, "false true false"}, {atOnce, maxCalls, "false true false"}, {atOnce, maxCalls + 1, "false true true"},
	} {
		a, limits := loadOf(c.load), workload.Limits{Requests: &c.requests}
		expect.Same(t, c.requests, fmt.Sprint(IsBenchmark(a, metrics.Window{}, limits), DefaultsToFixedLengths(a, metrics.Window{}, limits), CheckLoad(a, limits) != nil), c.want)
	}
	expect.Same(t, "with a window", IsBenchmark(loadOf(sevenSlots), metrics.Window{Seconds: new(1.0)}, workload.Limits{Requests: new(5)}), false)

	traffic := chatTraffic()
	traffic.AsJob()
	job, err := traffic.Job(40, 1)
	expect.NoError(t, err)

	r := job.Report()
	expect.Same(t, "a job", fmt.Sprint(traffic.SystemPrompt, r.Calls, r.Untimed, r.Independent), "500 40 40 true")
}

func TestARunWarmsUpForThreeConversations(t *testing.T) {
	for want, load := range map[string]func(*workload.Settings){
		"51 900 951 25500": sevenSlots, // four times as slow: 3 × 4 × 4.2 s, and 3,000 calls of 2.1 s in 7 slots
		"0 13758 0 0":      sevenUsers,
		"193 1500 0 0":     steadyRate,
	} {
		a, w := loadOf(load), metrics.Window{}
		_, err := chatTraffic().Load(a, &w, 1, true)
		expect.NoError(t, err)
		warmUp, profile := cmp.Or(w.WarmUp, &metrics.WarmUp{Seconds: new(0.0)}), cmp.Or(a.Profile, &workload.Profile{})
		expect.Same(t, "warm-up, window, duration, ramp", fmt.Sprint(*warmUp.Seconds, *w.Seconds, *cmp.Or(profile.DurationS, new(0.0)), chatTraffic().RampMs(a, &w)), want)
	}

	for durationS, wantMs := range map[float64]float64{10: 1000, 100: 2100} {
		a := loadOf(sevenSlots)
		a.Profile = &workload.Profile{DurationS: &durationS}
		expect.Near(t, "a ramp without a warm-up", chatTraffic().RampMs(a, &metrics.Window{WarmUp: &metrics.WarmUp{Seconds: new(0.0)}}), wantMs)
	}

	// The warm-up has 385.2 calls.
	for requests, want := range map[int]bool{1540: true, 1541: false} {
		expect.Same(t, requests, chatTraffic().WarmUpWithin(loadOf(steadyRate), metrics.Window{}, workload.Limits{Requests: &requests}) != nil, want)
	}

	short := metrics.Window{Seconds: new(1.0)}
	expect.Same(t, "a limit that is never reached", chatTraffic().WarmUpWithin(loadOf(steadyRate), short, workload.Limits{Requests: new(1540)}) != nil, false)

	when := callTiming{startsMs: []float64{10}, hasPauses: true, untilMs: 15}
	expect.Same(t, "calls that can start in time", len(when.sentCalls(0, []sampledCall{{pauseMs: 5}, {pauseMs: 1}, {}})), 2)
}

func TestLengthsAreCutAtEightMeansOrAtTheContext(t *testing.T) {
	traffic := chatTraffic()
	expect.Same(t, "without a context", fmt.Sprint(traffic.maxLengths()), "8000 640")

	traffic.Context, traffic.ImageTokens = 2200, 40
	expect.Same(t, "with one", fmt.Sprint(traffic.maxLengths()), "2000 160")

	for want, change := range map[string]func(*Traffic){
		"":                            func(t *Traffic) { t.Context, t.SystemPrompt = 1080, 505 },
		"the context length is 1,079": func(t *Traffic) { t.Context = 1079 },
		"at least 52%":                func(t *Traffic) { t.SystemPrompt = 515 },
		"shared_prefix":               func(t *Traffic) { t.SystemPrompt = 1000 },
		"Use fewer images":            func(t *Traffic) { t.Images, t.ImageTokens, t.Context = 1, 21, 1100 },
		"less than 80%":               func(t *Traffic) { t.Images, t.ImageTokens, t.SystemPrompt = 1, 250, 1000 },
	} {
		traffic := chatTraffic()
		change(traffic)
		expect.Says(t, want, traffic.Validate(), want)
	}
}

func TestARunSaysWhatWasAssumedAndWhatThatMayHaveCaused(t *testing.T) {
	for want, load := range map[string]func(*workload.Settings){
		"at once":            sevenSlots,
		"think time of 30 s": sevenUsers,
		"without bursts*30 to 7,000 tokens*50 % of the tokens repeat": steadyRate,
		"from the start": atOnce,
	} {
		traffic := chatTraffic()
		traffic.promptRange = [2]int{30, 7000}
		expect.Says(t, want, traffic.Finding(loadOf(load), 0.5).Text, want)
	}

	for ttft, want := range map[metrics.Distribution]bool{
		{Median: 99, P99: 101}:  true,
		{Median: 100, P99: 101}: false,
		{Median: 99, P99: 100}:  false,
	} {
		s := &metrics.Summary{
			Load:     &metrics.Load{},
			Goodput:  &metrics.Goodput{SLA: metrics.SLA{TTFTMs: new(100.0)}},
			Measured: metrics.Measurement{Calls: 10, Good: 9},
		}
		s.Latencies.TTFT = ttft
		chatTraffic().Describe(loadOf(func(a *workload.Settings) { a.Rate, a.Scale, a.Process, a.CV = new(2.0), new(3.0), "gamma", new(2.0) }), s)
		expect.Same(t, ttft, fmt.Sprint(s.Findings.Has("long_prompts"), *s.Load.Rate, s.Load.Assumed.Bursts, s.Load.Assumed.FromTurns), fmt.Sprint(want, 6, true, true))
	}

	for ttftMs, overloaded := range map[float64]bool{50: false, 51: true} {
		s := &metrics.Summary{
			Load:     &metrics.Load{Rate: new(1.0), Level: 0.5},
			Findings: metrics.Findings{{Code: "load_not_reached"}},
		}
		s.PerBucket = []metrics.BucketSummary{{WorstPeriod: &metrics.Period{ToMs: 1}}}
		s.Latencies.TTFT.Mean, s.Latencies.E2E.Mean = ttftMs, 100

		ExplainShortfall(s)
		expect.Same(t, ttftMs, []bool{s.Load.Reached, strings.Contains(fmt.Sprint(s.Findings), "only 50 %"), s.Findings.Has("load_not_reached")}, []bool{overloaded, !overloaded, !overloaded})
	}
}
