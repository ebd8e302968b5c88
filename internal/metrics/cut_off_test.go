package metrics

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestACallIsStalledIfItsOutputDoesNotExplainItsTime(t *testing.T) {
	// 100 tokens at twice the slowest TPOT explain 2 s beyond the slowest completed call.
	slowest := SlowestCalls{E2EMs: 5000, TPOTMs: 10}

	expect.Equal(t, "after 7 s", slowest.ShowsStall(7000, 100), false)
	expect.Equal(t, "just later", slowest.ShowsStall(7001, 100), true)
	expect.Equal(t, "without output", slowest.ShowsStall(5001, 0), true)
}

// The window lasts from 15 s to 60 s. The slowest completed call took 30 s, and none took over 50 ms for a token.
func TestACutOffCallIsLostOnlyIfItIsSureToBeLate(t *testing.T) {
	window := Measurement{Windowed: true, StartMs: 15_000, EndMs: 60_000}
	e2eLimit := &SLA{E2EMs: new(20_000.0)}
	fromWarmUp := CutOffCall{ArrivalMs: 9000, FirstMs: 10_000, EndMs: 60_000, OutputTokens: 1000}
	after25s := CutOffCall{ArrivalMs: 35_000, FirstMs: 36_000, EndMs: 60_000, OutputTokens: 500}

	for name, c := range map[string]struct {
		call     CutOffCall
		sla      *SLA
		isWhole  bool
		wantLost bool
	}{
		"younger than the slowest":     {call: after25s},
		"over its E2E limit":           {call: after25s, sla: e2eLimit, wantLost: true},
		"the same without a window":    {call: after25s, sla: e2eLimit, isWhole: true},
		"streaming since the warm-up":  {call: fromWarmUp, sla: e2eLimit},
		"that without a window":        {call: fromWarmUp, isWhole: true, wantLost: true},
		"within its E2E limit":         {call: CutOffCall{ArrivalMs: 45_000, FirstMs: 46_000, EndMs: 60_000}, sla: e2eLimit},
		"older than the slowest":       {call: CutOffCall{ArrivalMs: 20_000, FirstMs: 21_000, EndMs: 60_000, OutputTokens: 800}, wantLost: true},
		"stalled since the warm-up":    {call: CutOffCall{ArrivalMs: 9000, FirstMs: 10_000, EndMs: 60_000, OutputTokens: 100}, wantLost: true},
		"waiting since the warm-up":    {call: CutOffCall{ArrivalMs: 9000, FirstMs: math.NaN(), EndMs: 60_000}, wantLost: true},
		"outlasting a grace period":    {call: CutOffCall{ArrivalMs: 9000, FirstMs: 10_000, EndMs: 90_000, OutputTokens: 1600}, wantLost: true},
		"first token after the window": {call: CutOffCall{ArrivalMs: 59_000, FirstMs: 61_000, EndMs: 85_000}, sla: e2eLimit},
	} {
		rule := CutOffRule{Measured: &window, Slowest: SlowestCalls{E2EMs: 30_000, TPOTMs: 50}, LoadEndMs: 60_000, SLA: c.sla}
		if c.isWhole {
			rule.Measured = &Measurement{}
		}

		expect.Equal(t, name, rule.Loses(c.call), c.wantLost)
	}
}

// The window lasts 45 s. A long answer from the warm-up took 80 s, so no call that is cut off has outlasted it.
func TestACallThatWaitedLongerThanTheWindowIsLost(t *testing.T) {
	window := Measurement{Windowed: true, StartMs: 15_000, EndMs: 60_000}
	rule := CutOffRule{Measured: &window, Slowest: SlowestCalls{E2EMs: 80_000, TPOTMs: 50}, LoadEndMs: 60_000}

	expect.Equal(t, "a wait of 46 s", rule.Loses(CutOffCall{ArrivalMs: 20_000, FirstMs: 66_000, EndMs: 90_000}), true)
	expect.Equal(t, "a wait of 44 s", rule.Loses(CutOffCall{ArrivalMs: 20_000, FirstMs: 64_000, EndMs: 90_000}), false)
	expect.Equal(t, "no token in 50 s", rule.Loses(CutOffCall{ArrivalMs: 10_000, FirstMs: math.NaN(), EndMs: 60_000}), true)
}

// One call completes after 1.8 s. The other has its first token after 0.1 s, and is cut off after 1.5 s.
func TestAnE2ELimitLeavesTheOtherLatenciesAlone(t *testing.T) {
	sla := &SLA{E2EMs: new(1000.0), Objectives: &[]Objective{
		{Metric: "ttft", Statistic: "p99", LimitMs: 500},
		{Metric: "tpot", Statistic: "p99", LimitMs: 5000},
		{Metric: "e2e", Statistic: "p99", LimitMs: 5000},
	}}

	summary := summarizeInWindow(t, windowAfter(1.0, 2.0), sla, nil,
		requestSpec{arrival: 1100, tokens: []float64{1300, 2900}},
		requestSpec{arrival: 1500, tokens: []float64{1600, 2900}, end: 3000, status: Unfinished, reason: TimeCap})

	expect.Equal(t, "lost calls", summary.Measured.Lost, 1)
	expect.Equal(t, "objectives", len(summary.Objectives), 3)
	for _, result := range summary.Objectives {
		expect.Equal(t, result.Name(), result.Missed(), result.Metric == "e2e")
	}

	const p99 = len(PercentileLevels) - 1
	expect.Equal(t, "p99 TTFT with failures", summary.Elapsed.TTFT[p99], 200)
	expect.Equal(t, "p99 TPOT with failures", summary.Elapsed.TPOT[p99], 1600)
	expect.Equal(t, "p99 E2E with failures", summary.Elapsed.E2E[p99], math.Inf(1))
}

// One call completes after 0.3 s, with a TTFT of 0.2 s. The other has taken longer when the run ends.
func TestACallThatIsCutOffAfterItsFirstTokenKeepsItsTTFT(t *testing.T) {
	sla := &SLA{Objectives: &[]Objective{
		{Metric: "ttft", Statistic: "p99", LimitMs: 500},
		{Metric: "tpot", Statistic: "p99", LimitMs: 5000},
		{Metric: "e2e", Statistic: "p99", LimitMs: 5000},
	}}

	for name, test := range map[string]struct {
		tokensMs []float64
		ttftMs   float64
	}{
		"an early token": {tokensMs: []float64{1900, 2900}, ttftMs: 400},
		"a late token":   {tokensMs: []float64{2100, 2900}, ttftMs: 600},
		"no token":       {ttftMs: math.Inf(1)},
	} {
		summary := summarizeInWindow(t, windowAfter(1.0, 2.0), sla, nil,
			requestSpec{arrival: 1100, tokens: []float64{1300, 1400}},
			requestSpec{arrival: 1500, tokens: test.tokensMs, end: 3000, status: Unfinished, reason: TimeCap})

		const p99 = len(PercentileLevels) - 1
		expect.Equal(t, name+": lost calls", summary.Measured.Lost, 1)
		expect.Equal(t, name+": TTFT", summary.Elapsed.TTFT[p99], test.ttftMs)
		expect.Equal(t, name+": TPOT", summary.Elapsed.TPOT[p99], math.Inf(1))
		expect.Equal(t, name+": E2E", summary.Elapsed.E2E[p99], math.Inf(1))
		for _, result := range summary.Objectives {
			expect.Equal(t, name+": "+result.Name(), result.Missed(), result.Metric != "ttft" || test.ttftMs > 500)
		}
		if test.tokensMs != nil {
			expect.Equal(t, name+": the objective's value", *summary.Objectives[0].ValueMs, test.ttftMs)
		}
	}
}
