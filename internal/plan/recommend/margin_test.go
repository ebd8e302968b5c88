package recommend

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// withMargin asks for the fleet of [steadyQuestion], whose calls keep 2.5 instances busy at the predicted speed.
func withMargin(t *testing.T, margin float64, maxGPUs int, set ...string) questionArgs {
	question := steadyQuestion(t)
	question.set = append(question.set, set...)
	question.change = func(q *Question) {
		q.Margin = margin
		q.MaxGPUs = maxGPUs
	}
	return question
}

func TestAMarginSizesForSlowerServersAndDescribesThePredictedOnes(t *testing.T) {
	_, answer := withMargin(t, 0.5, 8, "cluster.num_instances=3").mustAnswer(t)

	sensitivity := answer.Sensitivity
	expect.Equal(t, "GPUs for 3.75 busy instances", answer.Best.GPUs, 4)
	expect.Equal(t, "factor", sensitivity.Factor, 1.5)
	expect.Equal(t, "without the margin", sensitivity.AsPredicted.GPUs, 3)
	expect.Equal(t, "on faster servers", sensitivity.Faster.GPUs, 2)

	expect.Near(t, "predicted TPOT", *answer.Best.Latency.TPOTMs, 10)
	expect.Near(t, "TPOT on slower servers", *sensitivity.Slower.Latency.TPOTMs, 15)
	expect.Near(t, "TPOT with one fewer", *answer.OneFewer.Latency.TPOTMs, 15)
	for _, load := range answer.Loads {
		expect.Near(t, "TPOT of the headroom", *load.TPOTMs, 10)
	}

	expect.Equal(t, "today meets the SLO", answer.Baseline.Meets, true)
	expect.Equal(t, "today lacks the margin", answer.Baseline.LacksMargin, true)
	expect.Equal(t, "a slowdown in config.yaml", bytes.Contains(answer.Config(""), []byte("speedup")), false)
	expect.Says(t, "results.csv", string(answer.Results.CSV()), "margin*,4,0.5,ok*,4,0,ok*"+answer.Best.Digest)
}

func TestAMarginEqualsASearchOnSlowerServers(t *testing.T) {
	slow.Skip(t)

	for seed := range uint64(3) {
		question := randomQuestion(t, seed)
		question.vary = oneRouterAndBudget
		slowed := question
		slowed.set = append(slices.Clone(question.set), "latency.speedup=0.5")
		withMargin := question
		withMargin.change = func(q *Question) {
			if question.change != nil {
				question.change(q)
			}
			q.Margin = 1
		}

		_, want := slowed.mustAnswer(t)
		_, got := withMargin.mustAnswer(t)

		expect.Equal(t, "GPUs", gpusOf(got.Best), gpusOf(want.Best))
		gotFleet := cmp.Or(got.AsSized(), got.Closest)
		wantFleet := cmp.Or(want.Best, want.Closest)
		expect.Equal(t, "attainment", *gotFleet.Attainment, *wantFleet.Attainment)
	}
}

func TestAMarginIsNeverDroppedToFindAFleet(t *testing.T) {
	_, answer := withMargin(t, 0.5, 3).mustAnswer(t)

	expect.Equal(t, "best", answer.Best, nil)
	expect.Equal(t, "margin", answer.Margin, 0.5)
}

// Three conversations start 2 s apart. With calls of 1 s, their second, fourth and sixth calls arrive together, and the
// last of these takes 3 s on one instance. With calls of 2 s, no calls overlap.
func TestAFleetWithAMarginMeetsTheSLOAtThePredictedSpeedToo(t *testing.T) {
	const call = `{"session_id": "%d", "%s": %d, "input_length": 8, "output_length": 1}` + "\n"
	var lines string
	for session, pausesS := range [][]int{{99}, {10, 10, 75}, {10, 10, 10, 10, 51}} {
		lines += fmt.Sprintf(call, session, "timestamp", 2000*session)
		for _, pauseS := range pausesS {
			lines += fmt.Sprintf(call, session, "delay", 1000*pauseS)
		}
	}
	path := filepath.Join(t.TempDir(), "conversations.jsonl")
	expect.NoError(t, os.WriteFile(path, []byte(lines), 0o666))

	question := serialQuestion(path, "sla.ttft_ms=2500", "engine.vllm.async_scheduling=false")
	question.attain = 1
	sp := mustPrepareStudy(t, question).space

	for bothSpeeds, wantPass := range map[bool]bool{false: true, true: false} {
		selection := search.NewSelection(sp, search.Effort{Margin: 1, BothSpeeds: bothSpeeds})
		candidate := sp.Shapes()[0].WithCounts(1)

		oneInstance, err := selection.Settled().Given().Try(t.Context(), candidate)

		expect.NoError(t, err)
		expect.Equal(t, fmt.Sprint("at both speeds: ", bothSpeeds), oneInstance.Passed, wantPass)
	}
}
