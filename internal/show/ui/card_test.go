package ui

import (
	"cmp"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestRequestsAtOnceAreALoad(t *testing.T) {
	closed := strings.Replace(sweepJSON(4, true), `"arrival.rate":2`, `"arrival.mode":"concurrency","arrival.concurrency":2`, 1)
	s := startServer(t, fakeRunner(closed))

	got := s.postForm("/answer", "axis", "concurrency")

	wantIn(t, visibleText(got["headline"]), "can serve 4 concurrent requests")
	if strings.Contains(got["result-a"], "problem") {
		t.Error(got["result-a"])
	}
}

func TestACardSaysWhatTheProgramUsed(t *testing.T) {
	const used = `"rules":"vllm-0.35","max_model_len":4096,"max_num_seqs":7,"token_budget":512,"gpu_memory_utilization":0.92,"kv_cache_dtype":"fp8","memory"`
	sweep := strings.Replace(sweepJSON(8, true), `"memory"`, used, 1)

	got := startServer(t, fakeRunner(sweep)).postForm("/answer")

	wantIn(t, got["result-a"], "for 8 GPUs", "version=vllm-0.35", "context=4096", "seqs=7", "budget=512", "memory=0.92", "kv=fp8")
}

func TestASetupThatWouldNotStartHasNoCautionsOnItsLoad(t *testing.T) {
	got := startServer(t, fakeRunner(`{"points":[{"load":4,"purpose":"given","status":"ok","reason":"would not start"}],"findings":[
		{"code":"long_prompts","weight":"caution","text":"These misses."},{"code":"rejected","weight":"caution","text":"Rejected."},
		{"code":"tight_memory","weight":"caution","text":"Little is left."}]}`)).postForm("/answer")

	if notes := visibleText(got["result-a"]); notes != "✕ Would not start Little is left." {
		t.Error(notes)
	}
}

func TestTheSlowerFleetIsNamedIfItIsAnother(t *testing.T) {
	for changes, want := range map[string]string{`{}`: "need 2 GPUs.", `{"tp":"2"}`: "need 2 GPUs, but with tp 2: 1 × TP2."} {
		s := startServer(t, fakeSearchRunner(`{"best":{"gpus":2},"sensitivity":{"slower":{"gpus":2,"system":"1 × TP2"},"slower_changes":`+changes+`}}`, nil))
		wantIn(t, visibleText(s.postForm("/fleet")["fleet"]), want)
	}
}

func TestABenchmarkShowsItsFiguresOrAsksForItsCommand(t *testing.T) {
	for explained, want := range map[string]string{
		`{"loads":[{"tpot_ms":{"measured":20.6,"expected":16.6,"low":12.8,"high":25.6,"position":"within"}}]}`: "TPOT 20.6 ms 16.6 ms 12.8 ms to 25.6 ms within",
		`{"schema":"reprise.error","message":"No pace.","problems":[{"flag":"--rate"}]}`:                       "Paste the benchmark’s command too",
		`{"schema":"reprise.error","message":"No GPU.","problems":[{"flag":"--gpu"}]}`:                         "No GPU.",
	} {
		s := startServer(t, func(_ context.Context, args []string, _ io.Reader, stdout, _ io.Writer) error {
			answers := map[string]string{"trace": `{"format":"vllm-bench"}`, "explain": explained, "sweep": "{}"}
			_, err := io.WriteString(stdout, answers[args[0]])
			return err
		})
		_, id := s.dropFile("pasted.txt", "a")

		wantIn(t, visibleText(s.postForm("/answer", "benchmark", id)["explained"]), want)
	}
}

func TestALaunchLineOfSeveralLinesFlowsWithItsCommand(t *testing.T) {
	got := startServer(t, fakeRunner("{}")).postForm("/answer", "a.line", "vllm serve m \\\n -tp 2")
	wantIn(t, got["commands"], "</span> --server-command &#39;vllm serve m") // a span would be a block of its own
}

func TestAContextBeyondTheModelsOffersItsScaling(t *testing.T) {
	for code, offers := range map[string]bool{"beyond_context": true, "tight_memory": false} {
		s := startServer(t, fakeRunner(`{"points":[{"load":4,"purpose":"given","status":"ok","reason":"would not start"}],"findings":[{"code":"`+code+`"}]}`))

		card := s.postForm("/answer", "a.context", "131072")["result-a"]

		if strings.Contains(card, "a.rope=131072") != offers {
			t.Errorf("%s: %s", code, card)
		}
	}
}

func TestCautionsStayInViewAndNotesAreThoseOfTheUsersLoad(t *testing.T) {
	got := startServer(t, fakeRunner(`{"deployments":[{}],"not_read":["x"],"points":[
		{"load":4,"purpose":"given","status":"ok","gpus":1,"findings":[{"code":"a","weight":"note","text":"Mine."},{"code":"e","text":"E."}]},
		{"load":9,"findings":[{"code":"a","text":"A."},{"code":"b","text":"B."},{"code":"c","text":"C."},{"code":"e","text":"E."}]}],"findings":[
		{"code":"a","weight":"note","text":"With rate 9: A."},{"code":"b","weight":"note","text":"With rate 9: B."},
		{"code":"e","text":"With rate 4, and in 1 other trial: E."},{"code":"c","text":"With rate 9: C."},
		{"code":"d","weight":"note","text":"Of the sweep. State link_gbps.","advice":{"text":"State link_gbps."}}]}`)).postForm("/answer")

	_, rest, _ := strings.Cut(visibleText(got["result-a"]), "were not read: x. ")
	expect.Same(t, "findings", rest, "E. At 9 requests/s: C. Assumptions Mine. Of the sweep.")
}

func TestACardHasOneCapacityAndItsLowestScenario(t *testing.T) {
	const scenarios = `"depends_on":[{"condition":"if bursty","harder":true,"moves":true,"load":1.25},{"condition":"if equal","moves":true,"load":2000},
		{"condition":"if long","harder":true,"moves":true,"load":777},{"condition":"if idle","load":9999}],"knees"`

	for meets, reversal := range map[bool]string{
		true:  "It may miss the SLO if bursty, or if the servers are 25 % slower.",
		false: "It may meet the SLO if equal.",
	} {
		sweep := strings.Replace(sweepJSON(4, meets), `"knees"`, scenarios, 1)

		got := startServer(t, fakeRunner(sweep)).postForm("/answer")

		shown, folded, _ := strings.Cut(got["result-a"], "<details")
		wantIn(t, visibleText(shown), "Capacity 1,234.5 requests/s 1.25 if bursty", reversal)
		for _, capacity := range []string{"777", "3.75"} {
			wantIn(t, visibleText(folded), "The capacity is "+capacity+" requests/s if")
			expect.Same(t, capacity+" is in view", strings.Contains(visibleText(shown), capacity), false)
		}
	}
}

func TestALoweredContextReachesTheCardAndTheSearch(t *testing.T) {
	withPoolFields := func(fields string) string {
		return strings.Replace(sweepJSON(2, true), `"deployments":[{`, `"deployments":[{`+fields, 1)
	}
	s := startServer(t, fakeSearchRunner("{}", map[string]string{
		"--tp=2": withPoolFields(`"max_model_len":9216,"max_model_len_lowered":true,`),
	}))
	form := []string{"a.tp", "2", "b.gpu", "h100-sxm", "margin", "0"}

	got := s.postForm("/answer", form...)
	wantIn(t, visibleText(got["result-a"]), "Meets the SLO", "“Max context” was lowered to 9,216")
	wantIn(t, visibleText(got["headline"]), "Setup A (2 ×")

	wantIn(t, s.postForm("/fleet", form...)["fleet"], "That is setup A")
}

func TestAdviceIsAButtonOrIsLeftOut(t *testing.T) {
	for typed, want := range map[string]string{
		`"key":"engine.max_num_seqs","value":"7"`: "Too slow. Set “Max batch” to 7",
		`"key":"engine.max_num_seqs"`:             "Too slow. Go to “Max batch”",
		`"key":"latency.host_us"`:                 "Too slow.",
	} {
		s := startServer(t, fakeRunner(`{"findings":[{"text":"Too slow: give --flag.","advice":{"text":"give --flag",`+typed+`}}]}`))

		if got := visibleText(s.postForm("/answer")["result-a"]); got != "? No verdict "+want {
			t.Errorf("%s: %s", typed, got)
		}
	}
}

func TestACautionOfOtherLoadsIsThatOfTheOneNearestToTheCapacity(t *testing.T) {
	got := startServer(t, fakeRunner(`{"deployments":[{}],"knees":[{"meets":8}],"findings":[{"code":"c"}],"points":[{"load":4,"purpose":"given","status":"ok","gpus":1},
		{"load":1,"findings":[{"code":"c","text":"Low."}]},{"load":9,"findings":[{"code":"c","text":"Near."}]},{"load":16,"findings":[{"code":"c","text":"High."}]}]}`)).postForm("/answer")

	wantIn(t, visibleText(got["result-a"]), "At 9 requests/s: Near.")
}

func TestASetupThatMissesTheSLOGetsNoPriceAndNoPraiseForThatLoad(t *testing.T) {
	for _, meets := range []bool{true, false} {
		text := strings.NewReplacer(
			`"code":"other","weight":"void"`, `"code":"long_prompts","text":"It sacrifices."`,
			`"text":"A caution."`, `"code":"long_prompts"`,
			`"fails":1300`, `"fails":1300,"at":{"usd_per_million_output_tokens":7.77}`,
		).Replace(sweepJSON(4, meets))

		card := visibleText(startServer(t, fakeRunner(text)).postForm("/answer")["result-a"])

		wantIn(t, card, "At the SLO’s limit: $7.77 per million")
		expect.Same(t, card, strings.Contains(card, "$3.21"), meets)
		expect.Same(t, card, strings.Contains(card, "It sacrifices."), meets)
	}
}

// tooSmall is a sweep whose servers would start with a context of 6,144 tokens, or on two GPUs.
func tooSmall(longestRequest string) string {
	return `{"points":[{"load":4,"purpose":"given","status":"ok","reason":"would not start",
		"findings":[{"weight":"void","text":"No start.","advice":{"key":"engine.max_model_len","value":"6144"}}]}],
		"deployments":[{"context_that_fits":6144}],"longest_request":` + longestRequest + `,
		"layout":{"gpus":2,"layout":"TP2","settings":{"engine.tensor_parallel_size":2}}}`
}

func TestNoButtonOffersAContextBelowTheLongestRequest(t *testing.T) {
	for longest, offers := range map[string]bool{"6144": true, "6145": false} {
		s := startServer(t, func(_ context.Context, args []string, _ io.Reader, stdout, _ io.Writer) error {
			answers := map[string]string{"trace": `{"format":"vllm-bench"}`, "explain": `{"would_fit":[{"settings":["engine.max_model_len=6144"]}]}`}
			_, err := io.WriteString(stdout, cmp.Or(answers[args[0]], tooSmall(longest)))
			return err
		})
		_, id := s.dropFile("pasted.txt", "a")

		got := s.postForm("/answer", "a.tp", "1", "benchmark", id)

		wantIn(t, visibleText(got["result-a"]), "Use 2 GPUs")
		for _, part := range []string{"result-a", "explained"} {
			expect.Same(t, part+" with "+longest, strings.Contains(got[part], "a.context=6144"), offers)
		}
	}
}

func TestOnlyAnOpenLayoutBecomesTheSmallestThatHoldsTheRequests(t *testing.T) {
	const noFit = `{"schema":"reprise.error","shortage":{"layout":{"gpus":2,"layout":"TP2","settings":{"engine.tensor_parallel_size":2}}}}`
	for _, first := range []string{tooSmall("9000"), noFit} {
		cards := map[string]string{"sweep": first, "--tp=2": sweepJSON(2, true)}
		s := startServer(t, fakeSearchRunner("{}", cards))

		got := s.postForm("/answer", "a.tp", "")
		wantIn(t, visibleText(got["result-a"]), "Meets the SLO", "TP2 is the smallest layout")
		wantIn(t, visibleText(got["commands"]), "--tp 2")

		for _, stated := range [][]string{
			{"a.tp", "1"},
			{"a.line", "vllm serve m"},
			{"a.kvsize", "3"},
		} {
			shown := visibleText(s.postForm("/answer", append([]string{"a.tp", ""}, stated...)...)["commands"])
			expect.Same(t, shown, strings.Contains(shown, "--tp 2"), false)
		}
	}
}

func TestACapacityStandsBesideTheCostOfItsOwnFleet(t *testing.T) {
	const sweep = `{"points":[{"load":4,"purpose":"given","status":"ok","meets":true,"gpus":5.96,"usd_per_hour":14.9}],
		"knees":[{"meets":61,"fails":64,"at":{"gpus":16,"usd_per_hour":40}}],
		"deployments":[{"model":"m","instances":3,"min_instances":1,"max_instances":8}]}`

	got := startServer(t, fakeRunner(sweep)).postForm("/answer")

	wantIn(t, visibleText(got["result-a"]),
		"Capacity 61 requests/s Cost at capacity $40.00 an hour for 16 GPUs",
		"keeps 1 to 8 replicas. At your load, it runs a mean of 6 GPUs for $14.90 an hour.")
	wantIn(t, visibleText(got["headline"]), "At 61 requests/s, the autoscaler runs 16 GPUs for $40.00 an hour.")
}
