package recommend

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// oneRouterAndBudget leaves a search only the GPUs, the layout and the number of instances to choose.
var oneRouterAndBudget = []string{"cluster.router.mode=least_loaded", "engine.max_num_batched_tokens=2048"}

// randomQuestion returns a small question in the default space, on one or two GPU types.
func randomQuestion(t *testing.T, seed uint64) questionArgs {
	r := rand.New(rand.NewPCG(seed, 3))
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	gpus := []string{pick("h100-sxm", "a100-sxm-80"), "l40s"}[:1+r.IntN(2)]
	traffic := randomTrace{seed: seed, numRequests: 40, meanGapMs: 60 + r.IntN(200), promptScale: 2000 + r.IntN(3000)}

	return questionArgs{
		trace:  traffic.write(t),
		attain: 0.9,
		prices: map[string]float64{"h100-sxm": 3, "a100-sxm-80": 1.5, "l40s": 1},
		set: []string{hardwareOf(gpus[0], pick("llama-3.1-8b", "qwen3-30b-a3b")), "engine.backend=" + pick("vllm", "sglang"),
			fmt.Sprintf("sla={ttft_ms: %d, tpot_ms: %d}", 400+r.IntN(1200), 12+r.IntN(40))},
		change: func(q *Question) {
			q.GPUs = gpus
			q.MaxGPUs = 4
		},
	}
}

// Every candidate that costs less than the winner runs whole, with every router.
func TestAProvenAnswerToADrawnQuestionIsTheCheapestOfAll(t *testing.T) {
	slow.Skip(t)

	questions := uint64(4)
	numMultiGPU := 0
	if testing.Short() {
		questions = 1
	}

	for seed := range questions {
		s, err := randomQuestion(t, seed).prepare(t)
		if err != nil {
			t.Fatal(err)
		}

		selection := search.NewSelection(s.space, s.Effort)
		answer := &study.Recommendation{}
		_, err = selection.Run(t.Context(), 0, answer)
		given := selection.Settled().Given()
		winner := given.Leader()
		if err != nil || !answer.Search.Proven {
			t.Fatalf("seed %d: proven %v: %v", seed, answer.Search.Proven, err)
		}
		if winner != nil && winner.NumGPUs() > 1 {
			numMultiGPU++
		}

		for _, shape := range s.space.Shapes() {
			for c := range search.UpTo(s.MaxGPUs).Below(winner).All(shape) {
				if o, err := given.Run(t.Context(), c, false); err != nil || o.Passed {
					fleet := search.FleetOf(s.space.Scope(), winner)
					t.Errorf("seed %d: %v %v passes for less than %+v: %v", seed, shape.Labels(), c.Counts, fleet, err)
				}
			}
		}
	}

	if !testing.Short() && numMultiGPU < 2 {
		t.Errorf("only %d questions need several GPUs", numMultiGPU)
	}
}

func TestARedundantCandidateRunsAsThatOfTheUsualRouter(t *testing.T) {
	s, err := questionArgs{
		trace:  "../../../examples/gateway.csv",
		change: func(q *Question) { q.MaxGPUs = 2 },
		set: []string{
			hardwareOf("h100-sxm", "llama-3.1-8b"), "sla.ttft_ms=200", "limits.requests=100",
			tunable.TensorParallel + "=1", "engine.max_num_batched_tokens=8192",
		},
	}.prepare(t)
	if err != nil {
		t.Fatal(err)
	}

	given := search.New(s.space)
	redundant := 0
	kindOf := func(shape *space.Shape) space.Kind { return shape.Kind }
	for _, shapes := range space.GroupBy(s.space.Shapes(), kindOf) {
		var first *search.Outcome
		for _, shape := range shapes {
			o, err := given.Run(t.Context(), space.Smallest(shape), false)
			if err != nil {
				t.Fatal(err)
			}

			first = cmp.Or(first, o)
			redundant += space.OneIf(o.IsRedundant())
			sameLatency := o.Figure("mean_e2e_latency_ms") == first.Figure("mean_e2e_latency_ms")
			if o.Status != study.OK || !sameLatency || o.Attained() != first.Attained() {
				t.Errorf("%v differs from %v", shape.Labels(), first.Labels())
			}
		}
	}

	if want := len(s.space.Shapes()) - 2; redundant != want {
		t.Errorf("%d candidates are redundant, want %d", redundant, want)
	}
}

// A call every 100 ms holds an instance for a drawn time, so the size that is needed follows on paper.
func TestASizerFindsTheLeastSizeFromAnyGuess(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 4))
	for range 4 {
		tokens := 5 + 10*r.IntN(40)
		a := steadyQuestion(t)
		a.set[0] = "sla.ttft_ms=20"
		a.trace = writeRequestLog(t, 100, func(i int) (int, int, int) {
			return 100 * i, 8, tokens
		})
		a.change = allowManyGPUs
		s, err := a.prepare(t)
		if err != nil {
			t.Fatal(err)
		}

		shape := s.space.Shapes()[0]
		want := int(math.Ceil(float64(tokens) / 10))
		for _, guess := range []int{1, want - 1, want, 1 + r.IntN(128)} {
			sizer := search.New(s.space)
			o, err := sizer.Resize(t.Context(), shape, shape.WithCounts(guess), search.UpTo(128))
			if err != nil || o.NumGPUs() != want {
				t.Errorf("%d tokens, from %d: %v instances, want %d: %v", tokens, guess, o.Counts, want, err)
			}
		}
	}
}

func TestTheMostUsersFitAndAFewMoreDoNot(t *testing.T) {
	slow.Skip(t)

	// With no users, the question asks for the most that fit.
	answerFor := func(users int) *Answer {
		_, got := questionArgs{trace: "../../../examples/agents.jsonl", vary: []string{tunable.Router + "=least_loaded"},
			set: []string{"sla.ttft_ms=3000", fmt.Sprint(sweep.Users, "=", cmp.Or(users, 1)), "metrics={warm_up: {seconds: 60}, window_s: 300}",
				"latency={model: fixed, prefill_ms: 200, decode_ms: 50}", "engine.max_num_seqs=4"},
			change: func(q *Question) {
				q.MaxGPUs = 2
				if users == 0 {
					q.Maximize = sweep.Users
				}
			}}.mustAnswer(t)
		return got
	}

	most := answerFor(0)
	if most.MaxLoad == nil || *most.MaxLoad < 8 || most.Headroom != nil {
		t.Fatalf("%v users, margin %v, on %+v", most.MaxLoad, most.Headroom, most.Best)
	}
	expect.Equal(t, "users of the best fleet", *most.Best.Load.Users, int(*most.MaxLoad))

	if more := answerFor(int(1.1**most.MaxLoad) + 1); more.Best != nil {
		t.Errorf("a tenth more than %v users fit too", *most.MaxLoad)
	}
}
