package ui

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// noisy has a capacity of 3 at a load of 8. Its trial at 5 passes by chance, and that at 3 was repeated.
const noisy = `{"deployments":[{}],"knees":[{"meets":3,"fails":4,"slower":{"meets":1,"fails":2}}],"points":[
	{"load":1,"meets":true,"attainment":1,"ttft_ms":300,"tokens_per_s_per_user":60,"usd_per_million_output_tokens":9},
	{"load":2,"meets":true,"attainment":0.99,"ttft_ms":100,"tokens_per_s_per_user":50,"usd_per_million_output_tokens":5},
	{"load":3,"meets":true,"attainment":0.98,"ttft_ms":111},
	{"load":3,"meets":true,"attainment":0.96,"ttft_ms":400,"tokens_per_s_per_user":40,"usd_per_million_output_tokens":3},
	{"load":4,"meets":false,"attainment":0.94,"ttft_ms":500,"tokens_per_s_per_user":35,"usd_per_million_output_tokens":2},
	{"load":5,"meets":true,"attainment":0.97,"ttft_ms":600,"tokens_per_s_per_user":30,"usd_per_million_output_tokens":1.5},
	{"load":8,"purpose":"given","percentile":"p95","status":"ok","gpus":1,"meets":false,"attainment":0.7,"ttft_ms":900,"tokens_per_s_per_user":9,"usd_per_million_output_tokens":1},
	{"load":1,"slower":true,"meets":true,"attainment":0.97},{"load":2,"slower":true,"meets":false,"attainment":0.9}]}`

func noisySetup(t *testing.T) *setupResult {
	var s study.Sweep
	mustSucceed(t, json.Unmarshal([]byte(noisy), &s))
	return &setupResult{letter: "a", points: s.Points, knee: &s.Knees[0]}
}

func roundCurve(line [][2]float64) [][2]float64 {
	for i := range line {
		line[i][1] = math.Round(1e4*line[i][1]) / 1e4
	}
	return line
}

func TestACurveGoesOnToTheUsersLoadWithoutAZigzag(t *testing.T) {
	setup := noisySetup(t)

	// The falling pair of 300 and 100 ms becomes its mean.
	ttft := setup.curve(ttftMetric, false, 8)
	expect.Equal(t, "TTFT", roundCurve(ttft.Line), [][2]float64{
		{1, 200}, {2, 200}, {3, 400}, {4, 500}, {5, 600}, {8, 900},
	})

	attainment := setup.curve(attainmentMetric, false, 8)
	expect.Equal(t, "attainment", roundCurve(attainment.Line), [][2]float64{
		{1, 1}, {2, 0.99}, {3, 0.96}, {4, 0.94}, {5, 0.94}, {8, 0.7},
	})
	expect.Equal(t, "marks", attainment.Marks, []page.Mark{
		{Run: 1, At: [2]float64{3, 0.96}, Name: "capacity", Letter: "A"},
		{Run: 1, At: [2]float64{8, 0.7}},
	})
}

func TestSlowerServersAreDashedAndHaveTheirOwnCapacity(t *testing.T) {
	s := noisySetup(t).curve(attainmentMetric, true, 2)

	expect.Same(t, "dashed", s.Uncertain, true)
	expect.Equal(t, "marks", s.Marks, []page.Mark{
		{Run: 1, At: [2]float64{1, 0.97}, Hollow: true},
	})
}

func TestOnlyLoadsWithinTheCapacityHaveACost(t *testing.T) {
	got := noisySetup(t).costCurve(8).Line

	want := [][2]float64{{40, 3}, {50, 5}, {60, 9}}
	expect.Equal(t, "line", got, want)
}

func TestTheFirstChartSaysWhyACapacityEnds(t *testing.T) {
	for failure, isOverloaded := range map[string]bool{`"attainment":0.94`: false, `"attainment":1,"overloaded":true`: true} {
		sweep := strings.Replace(noisy, `"attainment":0.94`, failure, 1)

		got := startServer(t, fakeRunner(sweep)).postForm("/answer", "load", "8")["charts"]

		first := strings.Split(got, "<figure")[1]
		wantIn(t, visibleText(first), "Requests within the SLO", "SLO 95 %", "capacity: ", "0.7")
		expect.Same(t, failure, strings.Contains(first, "is overloaded"), isOverloaded)
	}
}

func TestChartsShowTheRunsOfASetupThatMissesByFar(t *testing.T) {
	const hopeless = `{"deployments":[{}],"knees":[{"fails":1}],"points":[{"load":1,"meets":false,"attainment":0.2,"tpot_ms":25},
		{"load":4,"purpose":"given","status":"ok","gpus":1,"meets":false,"attainment":0.1,"tpot_ms":50}]}`

	got := startServer(t, fakeRunner(hopeless)).postForm("/answer", "tpot", "5")

	figures := strings.Split(got["charts"], "<figure")
	wantIn(t, visibleText(figures[1]), " 0 % ")
	wantIn(t, visibleText(figures[4]), " 40 ms ")
}

func TestChartsSpeakOfBothTimesOnlyIfBothAreBound(t *testing.T) {
	for bound, want := range map[string]bool{"2000": true, "": false} {
		got := startServer(t, fakeRunner(noisy)).postForm("/answer", "load", "8", "ttft", bound)["charts"]
		expect.Same(t, "TTFT "+bound, strings.Contains(got, "both times"), want)
	}
}

// The trials have the p95, which an SLO for 97 % of the requests does not judge.
func TestALimitIsDrawnOnlyAtThePercentileThatItJudges(t *testing.T) {
	for share, want := range map[string]bool{"95": true, "97": false} {
		got := startServer(t, fakeRunner(sweepJSON(4, true))).postForm("/answer", "attain", share, "ttft", "300")

		expect.Equal(t, share+": has a line", strings.Contains(visibleText(got["charts"]), "SLO 300 ms"), want)
		expect.Equal(t, share+": is marked", strings.Contains(got["result-a"], `<b class="bad">`), want)
	}
}
