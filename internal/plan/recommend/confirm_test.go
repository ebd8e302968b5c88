package recommend

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// A call every 10 s holds an instance for a little longer, so that one instance falls behind slowly.
func overloadedQuestion(t *testing.T) questionArgs {
	return questionArgs{attain: 0.99, vary: []string{tunable.Router + "=round_robin"},
		set: []string{"sla.ttft_ms=12000", "latency={model: fixed, prefill_ms: 200, decode_ms: 10000}", "engine.max_num_seqs=1"},
		trace: writeRequestLog(t, 40, func(i int) (int, int, int) {
			return 10000 * i, 8, 2
		})}
}

func TestAFleetThatPassesOnlyBecauseTheTraceEndsIsReplaced(t *testing.T) {
	a := overloadedQuestion(t)

	_, got := a.mustAnswer(t)
	confirmation := got.Confirmation
	if got.Best.GPUs != 2 || !confirmation.Holds || confirmation.Replaced == nil {
		t.Fatalf("best %+v, confirmation %+v", got.Best, confirmation)
	}
	expect.Equal(t, "span of the copies", confirmation.SpanMs, 1200e3)
	expect.Equal(t, "GPUs of the replaced fleet", confirmation.Replaced.GPUs, 1)
	expect.Equal(t, "the replaced fleet passes", confirmation.Replaced.Meets, false)
	expect.Equal(t, "proven", got.Search.Proven, false)
	if got.OneFewer.Meets || got.Comparisons[0].Fleet.GPUs != 2 {
		t.Errorf("the replaced fleet still counts: %+v, %+v", got.OneFewer, got.Comparisons[0].Fleet)
	}

	// With one GPU, no fleet can replace the one that fails.
	a.change = func(q *Question) { q.MaxGPUs = 1 }
	_, got = a.mustAnswer(t)
	if got.Best != nil || got.Closest.GPUs != 1 || got.Closest.Meets {
		t.Errorf("best %+v, closest %+v", got.Best, got.Closest)
	}
	if got.Confirmation.Holds || *got.Confirmation.Attainment > 0.6 || !got.Findings.Has("not_confirmed") {
		t.Errorf("confirmation %+v, findings %v", got.Confirmation, got.Findings)
	}
	if got.Headroom != nil || got.ToBuy != nil || len(got.Comparisons) > 0 {
		t.Errorf("a fleet that does not hold has the margin %v, the purchase %v, and is compared as %+v", got.Headroom, got.ToBuy, got.Comparisons)
	}
}

// Several sequences on one instance cost as much as the fleet that failed, and hold.
func TestARunnerUpThatHoldsBeatsALargerWinner(t *testing.T) {
	a := overloadedQuestion(t)
	a.set = a.set[:2]
	a.vary = append(a.vary, "engine.max_num_seqs=1,8")
	a.set[0] = "sla.ttft_ms=20000"

	_, got := a.mustAnswer(t)

	hasEightSequences := slices.Contains(assignmentsOf(got.Best.Settings), "engine.max_num_seqs=8")
	if got.Best.GPUs != 1 || !hasEightSequences || !got.Confirmation.Holds {
		t.Fatalf("best %+v, confirmation %+v", got.Best, got.Confirmation)
	}
	if other := got.Alternatives[0]; other.Fleet.GPUs != 2 {
		t.Errorf("%s %s needs %v GPUs, want 2", other.Axis, other.Value, other.Fleet.GPUs)
	}
}

// The slower variant never leads, but falls behind on the copies.
func TestARivalOnTheScreenHoldsOnTheCopies(t *testing.T) {
	a := overloadedQuestion(t)
	a.set[1] = "latency={model: fixed, prefill_ms: 200}"
	a.vary = append(a.vary, "latency.decode_ms=5000,10000")

	_, got := a.mustAnswer(t)

	if got.Best.GPUs != 1 || got.Confirmation.Replaced != nil || got.Alternatives[0].Fleet.GPUs != 2 {
		t.Errorf("best %+v, rival %+v", got.Best, got.Alternatives[0].Fleet)
	}
}

// An instance serves a call in 8 s, and one arrives every 10 s. So a quarter more fills it.
func TestTheMarginHoldsOnTheCopies(t *testing.T) {
	a := overloadedQuestion(t)
	a.set[0] = "sla.ttft_ms=100000"
	a.set[1] = "latency={model: fixed, prefill_ms: 200, decode_ms: 7800}"
	a.trace = writeRequestLog(t, 20, func(i int) (int, int, int) {
		return 10000 * i, 8, 2
	})

	s, got := a.mustAnswer(t)

	// For comparison, find the margin on the trace without copies.
	once := newAnswer(s.space, 0)
	given := search.New(s.space)
	best, _ := given.Try(t.Context(), space.Smallest(s.space.Shapes()[0]))
	if _, err := narrowHeadroom(t.Context(), given, search.AllLoads(best), best, once); err != nil {
		t.Fatal(err)
	}

	if *got.Headroom >= *once.Headroom || *got.Headroom < 1.2 {
		t.Errorf("a margin of %v, and %v on the trace once", *got.Headroom, *once.Headroom)
	}
	last := got.Loads[len(got.Loads)-1]
	if last.Meets || !last.Repeated || math.Abs(last.Factor-*got.Headroom-0.05) > 1e-9 {
		t.Errorf("a margin of %v; last load %+v", *got.Headroom, last)
	}
}

// Each second brings 100 output tokens and 200 in all, and the last call ends half the trace's span late.
func TestTheSteadyPriceIsThatOfAnHourOverItsTokens(t *testing.T) {
	a := questionArgs{vary: []string{"seed=1"}, set: []string{"sla.ttft_ms=1000", "latency={model: fixed, prefill_ms: 100, decode_ms: 100}", "cluster.usd_per_gpu_hour=3.6"},
		trace: writeRequestLog(t, 20, func(i int) (int, int, int) {
			return 1000 * i, 100, 100
		})}

	_, got := a.mustAnswer(t)

	// A second costs $0.001, so a million output tokens cost $10, and a million of all tokens $5.
	perOutput, perTotal := *got.Confirmation.USDPerMillion, *got.Confirmation.USDPerMillionTokens
	if math.Abs(perOutput-10) > 1e-6 || math.Abs(perTotal-5) > 1e-6 {
		t.Errorf("$%v and $%v, want 10 and 5", perOutput, perTotal)
	}
	expect.Equal(t, "price of the best fleet", *got.Best.USDPerMillion, perOutput)

	// The trace alone takes 29 s for the tokens of 20 s, which makes $14.50.
	if price := *got.Comparisons[0].Fleet.USDPerMillion; price < 14 {
		t.Errorf("$%v in the comparison, want at least 14", price)
	}
}

// Long prompts stall the answers of others, unless the budget cuts them.
func TestALeverIsPricedWithTheBudgetThatItNeeds(t *testing.T) {
	a := questionArgs{attain: 0.99, change: func(q *Question) { q.MaxGPUs = 1 },
		set: []string{hardwareOf("h200-sxm", "llama-3.1-70b"), "sla={ttft_ms: 20000, tpot_ms: 100}", tunable.Router + "=round_robin"},
		trace: writeRequestLog(t, 6, func(i int) (int, int, int) {
			return 300000*(i/2) + 20*(i%2), 100 + 30000*(i%2), 20
		})}

	_, got := a.mustAnswer(t)

	i := slices.IndexFunc(got.CheaperIf, func(s study.Saving) bool {
		return slices.Equal(s.Levers, []string{"fp8"})
	})
	if got.Best != nil || i < 0 {
		t.Fatalf("best %+v, cheaper if %+v", got.Best, got.CheaperIf)
	}
	expect.Says(t, "settings with FP8", assignmentsOf(got.CheaperIf[i].Fleet.Settings), "max_num_batched_tokens=512")
}

// A task sends a call of 10 s every 110 s, 40 times, and one starts every 100 s. So 44 tasks are under way in
// the end, and keep 4 instances busy. In the first 20 minutes there are only 12. The limit keeps the search itself from
// repeating the trace.
func TestTasksThatOutlastTheTraceAreRepeatedUntilTheirLoadHasBuiltUp(t *testing.T) {
	slow.Skip(t)

	var text strings.Builder
	for task := range 4 {
		for turn := range 40 {
			delay := strings.Repeat(`"delay":100000,`, min(turn, 1))
			fmt.Fprintf(&text, `{"session_id":"s%d",%s"input_length":8,"output_length":2}`+"\n", task, delay)
		}
	}

	a := overloadedQuestion(t)
	a.attain = 0.9
	a.trace = filepath.Join(t.TempDir(), "sessions.jsonl")
	a.set = append(a.set, "arrival.rate=0.01", "limits.requests=160")
	if err := os.WriteFile(a.trace, []byte(text.String()), 0o666); err != nil {
		t.Fatal(err)
	}

	_, got := a.mustAnswer(t)

	if got.Best.GPUs < 4 || got.Best.Load.Reached || !got.Confirmation.LoadReached {
		t.Errorf("%v GPUs under %+v; confirmation %+v", got.Best.GPUs, *got.Best.Load, got.Confirmation)
	}
}

// 25 calls of 10 s arrive within 6 s, so three instances with ten places each would serve them at once. But if that rate
// lasts, 40 calls are under way on average.
func TestASampleThatIsTooShortForItsRateIsSizedAsAService(t *testing.T) {
	text := "timestamp_ms,input_tokens,output_tokens\n"
	for i := range 25 {
		text += fmt.Sprintf("%d,8,400\n", 1000*i)
	}
	a := questionArgs{
		trace: filepath.Join(t.TempDir(), "sample.csv"),
		set: []string{"latency={model: fixed, prefill_ms: 25, decode_ms: 25}", "engine.max_num_seqs=10",
			"arrival={rate: 4, process: constant}", "sla.ttft_ms=1000"},
		vary: []string{"cluster.router.mode=round_robin"},
	}
	expect.NoError(t, os.WriteFile(a.trace, []byte(text), 0o666))

	_, got := a.mustAnswer(t)

	expect.Equal(t, "GPUs", got.Best.GPUs, 5)
	expect.Equal(t, "the load is reached", got.Best.Load.Reached, true)
	expect.Equal(t, "a first choice has failed", got.Confirmation.Replaced != nil, false)
	expect.Equal(t, "the headroom is known", got.Headroom != nil, true)
	expect.Equal(t, "the answer says that it has repeats", got.Findings.Has("short_trace"), true)
}

// On servers that are a tenth slower, 4.6 calls a second of 11 s need 50.6 places. Five instances have 50, so
// their queue grows too slowly to show within the repeats.
func TestABriefAnswerForASampleSizesSlowerServersAsAService(t *testing.T) {
	a := questionArgs{
		trace: writeRequestLog(t, 25, func(i int) (int, int, int) { return 1000 * i, 8, 400 }),
		set: []string{"latency={model: fixed, prefill_ms: 1, decode_ms: 25}", "engine.max_num_seqs=10",
			"arrival={rate: 4.6, process: constant}", "sla.ttft_ms=5000"},
		vary: []string{"cluster.router.mode=round_robin"},
		change: func(q *Question) {
			q.Large = true
			q.ModelError = 0.1
		},
	}

	_, got := a.mustAnswer(t)

	expect.Equal(t, "the answer is brief", got.Search.Brief, true)
	expect.Equal(t, "GPUs", got.Best.GPUs, 5)
	expect.Equal(t, "GPUs if slower", got.Sensitivity.Slower.GPUs, 6)
}

// Whatever ten draws give, a call a second brings 360,000 output tokens an hour.
func TestTheSteadyPriceHasTheRateThatWasAskedFor(t *testing.T) {
	for seed := range 2 {
		a := questionArgs{
			vary:  []string{fmt.Sprint("seed=", seed)},
			trace: writeRequestLog(t, 10, func(i int) (int, int, int) { return i, 100, 100 }),
			set:   []string{"sla.ttft_ms=1000", "latency={model: fixed, prefill_ms: 100, decode_ms: 100}", "cluster.usd_per_gpu_hour=3.6", "arrival.rate=1"},
		}

		_, got := a.mustAnswer(t)

		if got.Confirmation.SpanMs != 1200e3 || math.Abs(*got.Confirmation.USDPerMillion-10) > 1e-6 {
			t.Errorf("seed %d: %v ms at $%v", seed, got.Confirmation.SpanMs, *got.Confirmation.USDPerMillion)
		}
	}
}

// One sequence at a time passes only the given traffic, with any router. Eight hold on one instance.
func TestAfterAReplacementTheOtherValuesAreSizedBesideTheNewFleet(t *testing.T) {
	a := overloadedQuestion(t)
	a.set = []string{"sla.ttft_ms=20000", a.set[1]}
	a.vary = []string{"seed=1,2,3", "engine.max_num_seqs=1,8"}
	a.change = func(q *Question) { q.MaxTrials = 0 }

	_, got := a.mustAnswer(t)

	for _, other := range got.Alternatives {
		seedNeedsMore := other.Axis == "seed" && other.Fleet.GPUs != 1
		if seedNeedsMore || got.Best.GPUs != 1 || got.Confirmation.Replaced == nil {
			t.Errorf("%s %s needs %v GPUs, and the best fleet %v", other.Axis, other.Value, other.Fleet.GPUs, got.Best.GPUs)
		}
	}
}

func TestAFleetThatFailsGivesWayToOneOfEqualCost(t *testing.T) {
	a := overloadedQuestion(t)
	a.vary = []string{"latency.decode_ms=10000,9000"}

	_, got := a.mustAnswer(t)

	if c := got.Confirmation; got.Best.GPUs != 1 || !c.Holds || c.Replaced == nil {
		t.Errorf("best %+v, confirmation %+v", got.Best, c)
	}

	passesLongerRun := func(r study.Row) bool {
		return r.Longer && r.Meets(&got.Target) && *r.GPUs == 1
	}
	if !slices.ContainsFunc(got.Results.Rows, passesLongerRun) {
		t.Error("the results lack the longer run")
	}
}

func TestTodaysFleetFailsIfTheConfirmationHasRejectedIt(t *testing.T) {
	for instances, meets := range map[string]bool{"1": false, "2": true} {
		a := overloadedQuestion(t)
		a.set = append(a.set, "cluster.num_instances="+instances)

		_, got := a.mustAnswer(t)

		if today := got.Baseline; *today.Attainment != 1 || today.Meets != meets || (today.Reason == "") != meets {
			t.Errorf("%s instances: %+v", instances, today)
		}
	}
}
