package recommend

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/trial"
)

func hardwareOf(gpu, model string) string {
	return fmt.Sprintf("latency={gpu: %s, model_name: %s}", gpu, model)
}

func roomy(q *Question) { q.MaxGPUs = 128 }

// sparse has few calls in 20 minutes, so that its confirmation is quick.
func sparse(t *testing.T) string { return varied(t, 1, 12, 30000, 2000) }

// The search runs without its proof, and must still find the cheapest of all candidates.
func TestPoolsThatAreSizedApartGiveTheCheapestPair(t *testing.T) {
	if testing.Short() {
		t.Skip("it tries every candidate")
	}
	for name, a := range map[string]ask{
		"calls":  {trace: varied(t, 3, 150, 60, 4000), set: []string{"sla={ttft_ms: 500, tpot_ms: 6}"}},
		"agents": {trace: "../../../examples/agents.jsonl", set: []string{"sla={ttft_ms: 60, tpot_ms: 5}", "arrival={rate: 20, scale: 3}"}},
	} {
		a.set = append(a.set, hardwareOf("h100-sxm", "llama-3.1-8b"), tunable.Router+"=least_loaded", "engine.max_num_batched_tokens=8192", "cluster={prefill: {}, decode: {}}")
		a.change = func(q *Question) { q.MaxGPUs = 16 }
		s, err := a.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		given := search.New(s.space)
		if _, err := given.Explore(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		found := given.Leader()
		if proven, err := given.Prove(t.Context(), s.MaxTrials); err != nil || !proven || found == nil || found.NumGPUs() < 3 || given.Leader().NumGPUs() != found.NumGPUs() {
			t.Errorf("%s: found %+v, but the proof %+v: %v", name, search.FleetOf(s.space.Scope(), found), search.FleetOf(s.space.Scope(), given.Leader()), err)
		}
	}
}

func TestTheMostTrafficFitsAndALittleMoreDoesNot(t *testing.T) {
	a := overloaded(t)
	a.trace = varied(t, 5, 60, 60000, 8)
	a.set[1] = "latency={model: fixed, prefill_ms: 10000, decode_ms: 10}"
	a.attain = 0.9
	at := func(load float64) *Answer {
		own := a
		own.set = append(slices.Clone(a.set), fmt.Sprint(sweep.Scale, "=", cmp.Or(load, 1)))
		own.change = func(q *Question) {
			q.MaxGPUs = 2
			if load == 0 {
				q.Maximize = sweep.Scale
			}
		}
		_, got := own.answer(t)
		return got
	}
	most := at(0)
	if most.MaxLoad == nil || *most.MaxLoad < 4 || most.Best == nil || !strings.Contains(string(most.Config("")), fmt.Sprint("scale: ", *most.MaxLoad)) {
		t.Fatalf("%v, %+v:\n%s", most.MaxLoad, most.Confirmation, most.Config(""))
	}
	if more := at(1.1 * *most.MaxLoad); more.Best != nil {
		t.Errorf("a tenth more than %v fits too", *most.MaxLoad)
	}
}

func TestTheConfigurationDropsWhatEveryPoolReplaces(t *testing.T) {
	for own, want := range map[string]bool{"cluster.decode.engine.tensor_parallel_size=2": false, "cluster.decode.engine.max_num_seqs=64": true} {
		s, err := ask{trace: sparse(t), vary: []string{"seed=1"}, change: roomy, set: []string{hardwareOf("h100-sxm", "llama-3.1-8b"), "sla.ttft_ms=1000", tunable.TensorParallel + "=8",
			"cluster.prefill={num_instances: 1, engine: {tensor_parallel_size: 1}}", "cluster.decode.num_instances=1", own}}.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		p, err := s.lab.Point(s.space.Scope().Fixed)
		if err != nil {
			t.Fatal(err)
		}
		if text := string(withoutOverridden(p).YAML("")); strings.Contains(text, "tensor_parallel_size: 8") != want {
			t.Errorf("with %s, the common size should stay: %v\n%s", own, want, text)
		}
	}
}

func TestALeverWinsOnlyIfItIsAdmitted(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs two whole searches")
	}
	a := ask{trace: sparse(t), prices: map[string]float64{"h100-sxm": 2, "h200-sxm": 3},
		set:    []string{hardwareOf("h200-sxm", "llama-3.1-70b"), "sla={ttft_ms: 3000, tpot_ms: 100}", "engine.max_model_len=32768", tunable.Router + "=round_robin", "engine.max_num_batched_tokens=8192"},
		change: func(q *Question) { q.GPUs = []string{"h100-sxm", "h200-sxm"} }}
	_, plain := a.answer(t)
	i := slices.IndexFunc(plain.CheaperIf, func(s study.Saving) bool { return slices.Equal(s.Levers, []string{"fp8"}) })
	if *plain.Best.USDPerHour != 4 || i < 0 || len(plain.Comparisons) != 4 || plain.Comparisons[2].Fleet.GPUs != 2 {
		t.Fatalf("best %+v, cheaper if %+v, comparisons %+v", plain.Best, plain.CheaperIf, plain.Comparisons)
	}
	gpus := a.change
	a.change = func(q *Question) {
		gpus(q)
		q.Levers = []string{"fp8", "mtp"}
	}
	_, got := a.answer(t)
	if *got.Best.USDPerHour != *plain.CheaperIf[i].Fleet.USDPerHour || !strings.Contains(got.Best.System, "fp8 weights") || !got.Findings.Has("no_effect") {
		t.Errorf("best %+v, want %+v; %v", got.Best, plain.CheaperIf[i].Fleet, got.Findings)
	}
}

// A search is stopped after a drawn number of trials, again and again, and so in each of its phases.
func TestAStoppedSearchGoesOnToTheSameAnswer(t *testing.T) {
	if testing.Short() {
		t.Skip("it repeats a whole search")
	}
	a := ask{trace: sparse(t), change: func(q *Question) { q.MaxGPUs = 4 },
		set: []string{hardwareOf("a100-sxm-80", "qwen3-32b"), "sla={ttft_ms: 3000, tpot_ms: 30}", tunable.Router + "=round_robin", "engine.max_num_batched_tokens=8192"}}
	_, whole := a.answer(t)
	want, _ := json.Marshal(whole.Recommendation)
	dir, r := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	for stops, last := 0, 0; ; stops++ {
		a.jobs = 1 + r.IntN(4)
		a.store = &trial.Store{Dir: dir}
		s, err := a.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		last += 1 + r.IntN(12)
		s.lab.Runner.Progress = func(done int) {
			if done == last {
				stop()
			}
		}
		got, err := s.Run(ctx)
		stop()
		if errors.Is(err, context.Canceled) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		text, _ := json.Marshal(got.Recommendation)
		if string(text) != string(want) || string(got.Results.CSV()) != string(whole.Results.CSV()) || stops < 3 || a.store.Reused() == 0 {
			t.Errorf("after %d stops:\n%s\nwant\n%s", stops, text, want)
		}
		return
	}
}

func TestUsersNeedNoTimesInTheTrace(t *testing.T) {
	s, err := ask{trace: requests(t, 5, func(int) (int, int, int) { return 0, 8, 8 }), set: []string{"sla.ttft_ms=1000", "arrival.users=3"}}.prepare(t)
	if err != nil || !s.space.Scope().Traffic.ClosedLoop {
		t.Errorf("%v, want a closed loop", err)
	}
}

func TestUsersAbortOnlyTrialsThatWouldFail(t *testing.T) {
	a := ask{trace: "../../../examples/agents.jsonl", vary: []string{tunable.Router + "=least_loaded"},
		set: []string{"sla.ttft_ms=3000", "arrival.users=12", "metrics={warm_up: {seconds: 60}, window_s: 300}", "latency={model: fixed, prefill_ms: 200, decode_ms: 50}", "engine.max_num_seqs=1"}}
	s, err := a.prepare(t)
	if err != nil {
		t.Fatal(err)
	}
	given, statuses := search.New(s.space), map[study.Status]int{}
	for _, n := range []int{2, 4, 6, 8, 12} {
		c := s.space.Shapes()[0].WithCounts(n)
		tried, err := given.Try(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		statuses[tried.Status]++
		if whole, err := given.RunWhole(t.Context(), c); err != nil || whole.Passed != tried.Passed {
			t.Errorf("%d instances: %s, but attain %v: %v", n, tried.Status, whole.Attained(), err)
		}
	}
	if statuses[study.Aborted] == 0 || statuses[study.OK] == 0 {
		t.Errorf("%v, want trials of both kinds", statuses)
	}
}

func TestASplitIsSearchedAtLeastAtItsSmallestSize(t *testing.T) {
	_, got := ask{trace: sparse(t), set: []string{hardwareOf("h100-sxm", "llama-3.1-8b"), "sla.ttft_ms=1000", tunable.TensorParallel + "=4", tunable.Router + "=round_robin"}}.answer(t)
	if split := got.Comparisons[1].Fleet; got.Best.GPUs != 4 || split == nil || split.GPUs != 8 {
		t.Errorf("best %+v, split %+v", got.Best, split)
	}
}

func TestAContextThatTheSearchExtendsGetsAFinding(t *testing.T) {
	for own, want := range map[string]bool{"seed=1": true, "latency.max_position_embeddings=131072": false} {
		_, got := ask{trace: requests(t, 3, func(i int) (int, int, int) { return 200000 * i, 50000, 2 }), vary: []string{"seed=1"},
			set: []string{hardwareOf("h200-sxm", "qwen3-32b"), "sla.ttft_ms=60000", tunable.Context + "=131072", own}}.answer(t)
		if got.Findings.Has("beyond_context") != want {
			t.Errorf("with %s: %v", own, got.Findings)
		}
	}
}
