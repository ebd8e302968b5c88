package fit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// closedLoop returns the summary of simulated servers under some clients, with the named figures.
func closedLoop(t *testing.T, clients int, set []string, figures ...string) string {
	t.Helper()
	requests := slices.Repeat([]loggedRequest{{input: 1000, output: 100}}, max(10, 4*clients))
	set = append(set, fmt.Sprintf("arrival={mode: concurrency, concurrency: %d}", clients))
	times := simulateLog(t, logOf(t, requests), nil, set...).Summary.Latencies

	all := map[string]float64{
		"median_ttft_ms": times.TTFT.Median,
		"mean_ttft_ms":   times.TTFT.Mean,
		"median_tpot_ms": times.TPOT.Median,
		"mean_tpot_ms":   times.TPOT.Mean,
	}
	summary := jsonObject{
		"completed":           len(requests),
		"max_concurrency":     clients,
		"total_input_tokens":  1000 * len(requests),
		"total_output_tokens": 100 * len(requests),
	}
	for _, name := range figures {
		summary[name] = all[name]
	}

	text, _ := json.Marshal(summary)
	return writeTempFile(t, "result.json", string(text))
}

func correctAll(t *testing.T, set []string, paths ...string) *Outcome {
	t.Helper()
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: set})
	if err != nil {
		t.Fatal(err)
	}

	c, err := PrepareCorrection(base, paths, measurement.Pace{})
	if err != nil {
		t.Fatal(err)
	}
	o, err := c.Solve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return o
}

var bothMedians = []string{"median_ttft_ms", "median_tpot_ms"}

// slowPrompts describes servers whose passes with prompts take 1.5 times as long, behind a gateway of 200 ms.
func slowPrompts() []string {
	return smallServer("latency.speedup=0.6666667", "latency.decode_speedup=1.5", "latency.request_us=200000")
}

func TestTwoLoadsCorrectTheCurveOfEverySetup(t *testing.T) {
	slow.Skip(t)
	lone := closedLoop(t, 1, slowPrompts(), bothMedians...)
	busy := closedLoop(t, 32, slowPrompts(), bothMedians...)

	o := correctAll(t, smallServer(), lone, busy)

	expect.NoError(t, o.Refusal)
	expect.Equal(t, "misfit", o.Misfit(), "")
	expectWithin(t, "µs per request", o.Card.Requests.RequestUs, 200_000, 0.15)
	for _, p := range o.Card.Requests.Points { // one factor leaves each about a tenth off
		if !isNear(p.Predicted.TPOTMs, p.Measured.TPOTMs, 0.02) {
			t.Errorf("%+v", p)
		}
	}

	log := logOf(t, slices.Repeat([]loggedRequest{{input: 1000, output: 100}}, 48))
	tpotMs := func(set []string, more ...string) float64 {
		set = slices.Concat(set, more, []string{"arrival={mode: concurrency, concurrency: 12}"})
		return simulateLog(t, log, nil, set...).Summary.Latencies.TPOT.Mean
	}
	fitted := append(smallServer(), fittedBy(t, o)...)
	if got, want := tpotMs(fitted), tpotMs(slowPrompts()); !isNear(got, want, 0.06) { // two loads hardly tell decodes from prompts
		t.Errorf("TPOT between the loads: %v, want %v", got, want)
	}

	o.Card.Parts = o.Card.Parts[:1]
	o.Card.Weights = o.Card.Weights[:1]
	factorAlone := append(smallServer(), fittedBy(t, o)...)
	for _, change := range []string{
		"cluster.num_instances=2", "engine.tensor_parallel_size=2", "latency.weights=fp8", "latency.gpu=h200-sxm", "engine.backend=sglang",
	} {
		if tpotMs(fitted, change) == tpotMs(factorAlone, change) {
			t.Errorf("%s: the scales do not apply", change)
		}
	}
}

func TestOnlyLoadsWithATPOTGiveScales(t *testing.T) {
	withoutTPOT := closedLoop(t, 1, slowPrompts(), "median_ttft_ms")
	withTPOT := closedLoop(t, 8, slowPrompts(), bothMedians...)

	o := correctAll(t, smallServer(), withoutTPOT, withTPOT)

	if len(o.Card.Weights) != 1 {
		t.Error(o.Card.Weights)
	}
}

func TestASummaryMayMixMeansAndMedians(t *testing.T) {
	set := smallServer("latency.speedup=0.8", "latency.request_us=40000")
	for _, figures := range [][]string{{"median_ttft_ms", "mean_tpot_ms"}, {"mean_ttft_ms", "median_tpot_ms"}} {
		o := correctAll(t, smallServer(), closedLoop(t, 1, set, figures...))

		load := o.Loads[0]
		expect.Equal(t, figures[0], strings.HasPrefix(figures[0], load.StatisticOf("TTFT")), true)
		expect.Equal(t, figures[1], strings.HasPrefix(figures[1], load.StatisticOf("TPOT")), true)
		point := o.Card.Requests.Points[0]
		expectWithin(t, "factor from "+figures[1], o.Card.Weights[0], 1.25, 0.01)
		expectWithin(t, "predicted "+figures[0], point.Predicted.TTFTMs, point.Measured.TTFTMs, 0.03)
	}
}

func TestRandomTokensAreNoFasterServer(t *testing.T) {
	slow.Skip(t)
	moe := smallServer("latency.model_name=qwen3-30b-a3b")
	result := closedLoop(t, 32, append(moe, "latency.routing=random"), bothMedians...)

	o := correctAll(t, moe, result)
	expect.Equal(t, "random routing", o.RandomRouting, true)
	expectWithin(t, "factor", o.Card.Weights[0], 1, 0.04)
	expect.Equal(t, "routing of later runs", o.Card.Settings.Routing, "")

	o = correctAll(t, append(moe, "latency.routing=recorded"), result)
	if o.RandomRouting || o.Card.Weights[0] > 0.94 {
		t.Errorf("factor %v as text", o.Card.Weights[0])
	}
}
