package recommend

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// risingQuestion has 100 requests that come 4 s apart, and then 600 that come laterGapMs apart. Each keeps an instance busy
// for 1 s. The limit ends with the first 100, for which one instance is enough.
func risingQuestion(t *testing.T, laterGapMs int, change func(*Question)) questionArgs {
	log := writeRequestLog(t, 700, func(i int) (ms, input, output int) {
		return 4000*min(i, 100) + laterGapMs*max(0, i-100), 10, 1
	})
	question := serialQuestion(log, "sla.ttft_ms=3000", "limits.requests=100")
	question.change = change
	return question
}

func TestAFleetThatFailsOnLaterTrafficIsSoughtWithoutTheLimit(t *testing.T) {
	_, answer := risingQuestion(t, 400, nil).mustAnswer(t)

	expect.Equal(t, "GPUs for 2.5 busy instances", answer.Best.GPUs, 3)
	expect.Equal(t, "GPUs for the part", answer.DroppedLimit.Fleet.GPUs, 1)
	expect.Equal(t, "a caution", answer.Findings.Has("later_traffic"), false)
	expect.Equal(t, "a limit in the file", strings.Contains(string(answer.Config(t.TempDir())), "limits:"), false)
}

// One instance keeps up with a request every 1.1 s, unless it is 15 % slower.
func TestLaterTrafficMustHoldWithTheMargin(t *testing.T) {
	for margin, wantGPUs := range map[float64]float64{0: 1, 0.15: 2} {
		_, answer := risingQuestion(t, 1100, func(q *Question) { q.Margin = margin }).mustAnswer(t)

		expect.Equal(t, margin, answer.Best.GPUs, wantGPUs)
		expect.Equal(t, margin, answer.DroppedLimit != nil, wantGPUs > 1)
	}
}

func TestThereIsNoAnswerIfOnlyThePartHasAFleet(t *testing.T) {
	_, answer := risingQuestion(t, 400, func(q *Question) { q.MaxGPUs = 2 }).mustAnswer(t)

	expect.Equal(t, "best fleet", answer.Best, nil)
	expect.Equal(t, "GPUs for the part", answer.DroppedLimit.Fleet.GPUs, 1)
}

func TestAHighestLoadThatFailsOnLaterTrafficIsSoughtWithoutTheLimit(t *testing.T) {
	limited := risingQuestion(t, 1500, func(q *Question) {
		q.Maximize = sweep.Scale
		q.MaxGPUs = 2
	})
	whole := limited
	whole.set = limited.set[:len(limited.set)-1]
	_, want := whole.mustAnswer(t)

	_, answer := limited.mustAnswer(t)

	expect.Equal(t, "highest load", *answer.MaxLoad, *want.MaxLoad)
	expect.Same(t, "axes of the part's load", answer.DroppedLimit.Axes, []string{sweep.Scale})
}

func TestAnInterruptedSearchDoesNotOfferThePartsFleet(t *testing.T) {
	s := mustPrepareStudy(t, risingQuestion(t, 400, nil))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s.trialBuilder.DropsLimit = func(*study.DroppedLimit) { interrupt() }

	_, err := s.Run(ctx)

	best, _ := s.SoFar()
	expect.Equal(t, "an error", err != nil, true)
	expect.Equal(t, "best so far", best, nil)
	expect.Equal(t, "GPUs of the failed fleet", s.DroppedLimit().Fleet.GPUs, 1)
}

// The limit ends with 100 requests that keep 1.7 instances busy, so the user's single GPU is too few for them already.
func TestAShortfallMustHoldOnLaterTraffic(t *testing.T) {
	for _, c := range []struct {
		name       string
		laterGapMs int
		neededGPUs int
		dropsLimit bool
	}{
		{name: "the same traffic", laterGapMs: 600, neededGPUs: 2},
		{name: "too much for the needed fleet", laterGapMs: 280, neededGPUs: 4, dropsLimit: true},
		{name: "too much only for the served load", laterGapMs: 502, neededGPUs: 2, dropsLimit: true},
	} {
		log := writeRequestLog(t, 700, func(i int) (ms, input, output int) {
			return 600*min(i, 100) + c.laterGapMs*max(0, i-100), 10, 1
		})
		question := serialQuestion(log, "sla.ttft_ms=3000", "limits.requests=100")
		question.change = func(q *Question) { q.MaxGPUs, q.UserMaxGPUs = 1, 1 }
		s, answer := question.mustAnswer(t)

		expect.NoError(t, s.FillShortfall(t.Context(), answer))

		// One instance serves a request a second.
		capacity := float64(c.laterGapMs) / 1000
		expect.Equal(t, c.name+": needed GPUs", *answer.Shortfall.NeededGPUs, c.neededGPUs)
		expect.Equal(t, c.name+": the limit is dropped", answer.DroppedLimit != nil, c.dropsLimit)
		expect.Equal(t, c.name+": the served load fits", *answer.Shortfall.ServedLoad <= 1.1*capacity, true)
	}
}

// For two hours the load swells slowly to 4 busy instances, and ebbs again. After an idle half hour it jumps to 3 at once,
// which a fixed fleet serves, but not a pool whose servers take 3 minutes to start.
func TestAnAutoscalerMustHoldOnLaterTraffic(t *testing.T) {
	slow.Skip(t)
	const serviceMs, partMs = 10_000, 7_500_000
	var arrivalsMs []int
	for ms, due := 0, 1.0; ms < partMs+3_000_000; ms += 100 {
		busyInstances := 0.3
		if distance := math.Abs(float64(ms)/partMs - 0.5); distance < 0.3 {
			busyInstances += 3.7 * (1 - distance/0.3)
		} else if ms > partMs+1_800_000 {
			busyInstances = 3
		}

		if due += busyInstances * 100 / serviceMs; due >= 1 {
			arrivalsMs = append(arrivalsMs, ms)
			due--
		}
	}
	log := writeRequestLog(t, len(arrivalsMs), func(i int) (ms, input, output int) { return arrivalsMs[i], 10, 1 })
	question := serialQuestion(log, "latency.prefill_ms=10000", "sla.ttft_ms=25000", "arrival.profile.duration_s=7500",
		"cluster.router.mode=least_tokens", "cluster.scaling.startup_ms=180000")
	question.attain = 0.98
	question.change = func(q *Question) { q.TunesAutoscaler = true }

	_, answer := question.mustAnswer(t)

	if answer.DroppedLimit == nil {
		t.Fatal("the limit was kept")
	}
	expect.Equal(t, "the part's answer is an autoscaler", answer.DroppedLimit.AutoscaledGPUs > 0, true)
	expect.Equal(t, "a limit in the file", strings.Contains(string(answer.Config(t.TempDir())), "duration_s"), false)
}
