package recommend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// Twenty minutes of long prompts that each hold an instance for over two seconds, five in a second.
func crowdedQuestion(t *testing.T) questionArgs {
	return questionArgs{
		trace: writeRequestLog(t, 6000, func(i int) (int, int, int) {
			return 200 * i, 64000, 2
		}),
		change: allowManyGPUs,
		set:    []string{"sla.ttft_ms=3000", "latency={model: fixed, prefill_ms: 1050, decode_ms: 1050}", "engine={max_num_seqs: 1, block_size: 4096, num_gpu_blocks: 64, max_num_batched_tokens: 65536}"},
	}
}

// Ten requests a second of 2.1 s each fill 21 instances, so a lasting rate needs 22, and 27 if those are a
// quarter slower. On this one minute, fewer pass, because the queue has no time to grow.
func TestABriefAnswerSizesSlowerServersOnCopiesIfTheTraceIsTooShort(t *testing.T) {
	slow.Skip(t)

	a := crowdedQuestion(t)
	a.trace = writeRequestLog(t, 600, func(i int) (int, int, int) {
		return 100 * i, 64000, 2
	})
	a.set[0] = "sla.ttft_ms=20000"
	a.change = func(q *Question) {
		q.MaxGPUs = 40
		q.ModelError = 0.25
	}

	_, got := a.mustAnswer(t)

	if slower := got.Sensitivity.Slower; !got.Search.Brief || got.Best.GPUs != 22 || slower.GPUs < 25 {
		t.Errorf("search %+v, %v GPUs, and %+v if slower", got.Search, got.Best.GPUs, slower)
	}
}

func TestALargeQuestionGetsABriefAnswerUnlessItIsThorough(t *testing.T) {
	if testing.Short() {
		t.Skip("it answers a large question")
	}

	s, err := crowdedQuestion(t).prepare(t)
	if err != nil {
		t.Fatal(err)
	}
	var named []*study.Fleet
	s.Answered = func(f *study.Fleet) { named = append(named, f) }

	brief, err := s.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !brief.Search.Brief || brief.Search.Proven || len(brief.Alternatives) > 0 || brief.Headroom == nil {
		t.Errorf("search %+v, alternatives %v, margin %v", brief.Search, brief.Alternatives, brief.Headroom)
	}
	expect.Equal(t, "skipped axes", brief.Search.Skipped, []string{tunable.Router})
	if len(named) != 1 || named[0].Digest != brief.Best.Digest || !brief.Confirmation.Holds {
		t.Errorf("%v were named, and the answer is %+v", named, brief.Best)
	}

	expect.Says(t, "announced script", named[0].Launch.Script, "#!/bin/sh")
	expect.Equal(t, "the answer has a launch", brief.Best.Launch != nil, false)

	s.Thorough = true
	thorough, err := s.Run(t.Context())
	expect.NoError(t, err)
	expect.Equal(t, "thorough: brief", thorough.Search.Brief, false)
	expect.Equal(t, "thorough: proven", thorough.Search.Proven, true)
	expect.Equal(t, "thorough: alternatives", len(thorough.Alternatives), 3)
	expect.Equal(t, "thorough: GPUs", thorough.Best.GPUs, brief.Best.GPUs)
}

func TestAnInterruptedSearchHasItsBestFleetButNoRefutedOne(t *testing.T) {
	seen := map[string]bool{}
	for lastTrial := 1; ; lastTrial++ {
		a := overloadedQuestion(t)
		a.jobs = 1
		s, err := a.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		s.trialBuilder.Runner.Progress = func(done int) {
			if done == lastTrial {
				stop()
			}
		}

		_, err = s.Run(ctx)
		stop()

		best, confirmed := s.SoFar()
		if best != nil {
			seen[fmt.Sprint(best.GPUs, confirmed)] = true
		}
		if !errors.Is(err, context.Canceled) || confirmed {
			break
		}
	}

	if !seen["1 false"] || !seen["2 true"] || seen["1 true"] {
		t.Errorf("GPUs and whether they were confirmed: %v", seen)
	}
}

// A call comes every ten minutes, and one comes with four others. The fleet then drains, unless the trace ends there.
func TestALongTraceNeedsNoCopiesIfTheFleetDrainsAfterItsPeak(t *testing.T) {
	for peak, wantCopies := range map[int]bool{1: false, 8: true} {
		a := overloadedQuestion(t)
		a.set[0] = "sla.ttft_ms=100000"
		a.trace = writeRequestLog(t, 13, func(i int) (int, int, int) {
			return 600_000 * (min(i, peak) + max(0, i-peak-4)), 8, 2
		})

		if _, got := a.mustAnswer(t); got.Best == nil || (got.Confirmation != nil) != wantCopies {
			t.Errorf("with the peak at call %d: %+v", peak, got.Confirmation)
		}
	}
}

// A long prompt needs few passes for its TTFT, and the answer beside it needs short ones for its TPOT.
func TestTheBudgetBetweenTwoThatMissDifferentBoundsIsTried(t *testing.T) {
	log := writeRequestLog(t, 4, func(i int) (int, int, int) {
		pair, isLong := i/2, i%2
		return 600000*pair + 15*isLong, 10 + 16000*isLong, 12 - 11*isLong
	})
	a := questionArgs{
		trace:  log,
		set:    []string{hardwareOf("h100-sxm", "llama-3.1-8b"), "sla={ttft_ms: 1, tpot_ms: 1}"},
		attain: 0.99,
		change: func(q *Question) { q.MaxGPUs = 1 },
	}

	// Set both bounds just above the latencies with a budget of 1,024 tokens.
	key, _ := tunable.TokenBudget("vllm")
	set := append(slices.Clone(a.set), key+"=1024")
	latencies := mustSimulate(t, config.Sources{Trace: []string{a.trace}, Set: set}).Latencies
	a.set[1] = fmt.Sprintf("sla={ttft_ms: %v, tpot_ms: %v}", 1.05*latencies.TTFT.Max, 1.05*latencies.TPOT.Max)

	_, got := a.mustAnswer(t)

	if got.Best == nil || !slices.Contains(assignmentsOf(got.Best.Settings), key+"=1024") {
		t.Errorf("best %+v, closest %+v", got.Best, got.Closest)
	}
}

// Four replicas are more than is needed, and other budgets attain more than the files' own.
func TestAtEqualCostOnlyWhatMustChangeIsEdited(t *testing.T) {
	file := filepath.Join(t.TempDir(), "chat.yaml")
	text := "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: chat}\nspec:\n  replicas: 4\n  template:\n    spec:\n      containers:\n" +
		"      - name: chat\n        command: [vllm, serve, Qwen/Qwen3-8B, --max-num-batched-tokens=6144]\n        resources: {limits: {nvidia.com/gpu: 1}}\n"
	if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}

	log := writeRequestLog(t, 20, func(i int) (int, int, int) {
		if i == 1 {
			return 15, 16010, 1 // This long prompt stalls the answer to the first call.
		}
		return 60000 * i, 10, 12
	})
	set := []string{"sla={ttft_ms: 5000, tpot_ms: 30}", "latency.gpu=h100-sxm"}
	base, err := config.LoadBase(config.Sources{
		Trace:       []string{log},
		Deployments: []string{file},
		Set:         set,
	})
	if err != nil {
		t.Fatal(err)
	}

	_, got := questionArgs{
		trace:  log,
		change: func(q *Question) { q.Base = base },
	}.mustAnswer(t)

	attainsMore := func(a study.Alternative) bool {
		return a.Fleet != nil && a.Fleet.GPUs == 1 && *a.Fleet.Attainment > *got.Best.Attainment
	}
	want := strings.Replace(text, "replicas: 4", "replicas: 1", 1)
	if !slices.ContainsFunc(got.Alternatives, attainsMore) || string(got.Edited) != want {
		t.Errorf("%v attains %v:\n%s", got.Best.System, *got.Best.Attainment, got.Edited)
	}
}

// The contexts of a few dozen users fill the cache, and beyond that every prompt is computed again.
func TestTheFrontierLooksBeforeACliff(t *testing.T) {
	var text strings.Builder
	for task := range 16 {
		for turn := range 40 {
			delay := strings.Repeat(`"delay":4000,`, min(turn, 1))
			fmt.Fprintf(&text, `{"session_id":"s%d",%s"input_length":2048,"output_length":8,"hash_ids":[%d,%d,%d,%d]}`+"\n",
				task, delay, 4*task, 4*task+1, 4*task+2, 4*task+3)
		}
	}

	a := questionArgs{
		trace:  filepath.Join(t.TempDir(), "sessions.jsonl"),
		vary:   []string{"seed=1"},
		change: func(q *Question) { q.Frontier = true },
		set:    []string{hardwareOf("l4", "llama-3.1-8b"), "engine={max_model_len: 4096, block_size: 64, num_gpu_blocks: 680}"},
	}
	if err := os.WriteFile(a.trace, []byte(text.String()), 0o666); err != nil {
		t.Fatal(err)
	}
	s, err := a.prepare(t)
	if err != nil {
		t.Fatal(err)
	}

	points, err := s.frontier.sweepShape(t.Context(), s.frontier.space.Shapes()[0])
	if err != nil {
		t.Fatal(err)
	}

	// A context takes 33 of the 680 blocks, so about 20 users fit.
	top := slices.MaxFunc(points, func(a, b *loadPoint) int {
		return cmp.Compare(a.tokensPerS, b.tokensPerS)
	})
	bySlots := func(a, b *loadPoint) int { return a.numSlots - b.numSlots }
	if top.numSlots <= 16 || top.numSlots >= 32 || !slices.IsSortedFunc(points, bySlots) {
		for _, r := range points {
			t.Errorf("%d users: %v tokens/s", r.numSlots, r.tokensPerS)
		}
	}
}

func TestAFleetThatAShortRunMayHaveEnlargedSaysSo(t *testing.T) {
	// A server takes 10 s for a request, so it serves 0.1 requests a second.
	for _, c := range []struct {
		name       string
		set        []string
		saysTooFew bool
	}{
		{"a part of the log", []string{"arrival.profile.duration_s=400"}, true},
		{"the whole log", nil, false},
		{"one GPU", []string{"arrival.profile.duration_s=2000", constantRate("0.05")}, false},
		{
			"one instance of two GPUs",
			[]string{"arrival.profile.duration_s=2000", constantRate("0.05"), "engine.tensor_parallel_size=2"},
			false,
		},
	} {
		_, answer := tenSecondQuestion(t, 8, c.set...).mustAnswer(t)

		expect.Equal(t, c.name+": has a fleet", answer.Best != nil, true)
		expect.Equal(t, c.name, answer.FewRequests > 0, c.saysTooFew)
	}
}

func TestASmallBatchJobIsNoShortRun(t *testing.T) {
	question := tenSecondQuestion(t, 8,
		"trace={input: 8, output: 2}", "arrival.process=burst", "limits={requests: 2, max_sim_time_ms: 60000}")
	question.trace = ""

	_, answer := question.mustAnswer(t)

	expect.Equal(t, "GPUs", answer.Best.GPUs, 2)
	expect.Equal(t, "few requests", answer.FewRequests, 0)
}
