package ui

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/show/studypage"
)

// sweepJSON returns the JSON of a sweep on some GPUs, each of which costs $2.50.
func sweepJSON(gpus float64, meets bool) string {
	return fmt.Sprintf(`{"points":[
		{"load":2,"purpose":"search","status":"ok","ttft_ms":100,"tpot_ms":10,"findings":[{"code":"other","weight":"void"}]},
		{"load":4,"purpose":"given","status":"ok","meets":true,"gpus":%g},
		{"load":4,"purpose":"given","status":"ok","meets":%t,"percentile":"p95","ttft_ms":321,"tpot_ms":12.3,"gpus":%[1]g,"usd_per_hour":%[3]g,"usd_per_million_output_tokens":3.21},
		{"load":4,"purpose":"given","slower":true,"status":"ok","meets":false,"ttft_ms":900,"tpot_ms":60}],
		"rows":[{"settings":{"arrival.rate":2,"a.key":"text"}}],
		"knees":[{"meets":1234.5,"fails":1300,"slower":{"meets":3.75,"fails":4}}],
		"findings":[{"text":"A caution.","weight":"caution"}],
		"deployments":[{"model":"llama-3.1-70b","memory":{"total":80e9,"weights":35e9,"cache":40e9}}]}`, gpus, meets, 2.5*gpus)
}

func TestEveryFieldReachesTheCommandThatIsShown(t *testing.T) {
	s := startServer(t, fakeRunner("{}"))

	got := s.postForm("/answer",
		"model", "qwen3-32b", "input", "11", "output", "12", "spread", "0", "cached", "13",
		"images", "2", "size", "640x480", "bursts", "6", "load", "14",
		"ttft", "15", "tpot", "", "attain", "99",
		"a.gpu", "l4", "a.tp", "2", "a.instances", "3", "a.price", "0.8",
		"a.engine", "sglang", "a.weights", "fp8", "a.kv", "bf16", "a.dp", "4", "a.ep", "8", "a.pp", "5",
		"a.context", "16", "a.seqs", "17", "a.budget", "18", "a.memory", "0.9",
		"a.router", "least_loaded", "a.version", "vllm-0.32", "a.kvsize", "2.5")

	const want = "sweep --model=qwen3-32b --gpu=l4 --tp=2 --instances=3 --price=0.8 --engine=sglang --set=engine.rules=vllm-0.32 " +
		"--gpu-memory-utilization=0.9 --weights=fp8 --kv-cache-dtype=bf16 --max-model-len=16 " +
		"--set=engine.dp_size=4 --ep=8 --pp=5 " +
		"--max-num-seqs=17 --set=engine.sglang.chunked_prefill_size=18 --set=engine.kv_cache_memory_bytes=2684354560 --router=least_loaded " +
		"--input=11 --output=12 --set=trace.spread=0 --cached=13% --images=2 --image-size=640x480 --arrival=gamma --cv=6 --slo=ttft<=15ms --attain=99% " +
		"--vary=rate=14,max --model-error=25%"
	if ran := strings.Join(s.takeCommands()[0].args, " "); ran != want+" --json --progress=json --quiet" {
		t.Errorf("ran %s", ran)
	}

	quoted := strings.Replace(want, "ttft<=15ms", "'ttft<=15ms'", 1)
	typed := regexp.MustCompile(`(--[\w-]+)=`).ReplaceAllString(quoted, "$1 ")
	wantIn(t, visibleText(got["commands"]), "reprise "+typed+" Copy")
}

func TestAFieldThatDoesNotApplyIsRefused(t *testing.T) {
	s := startServer(t, fakeRunner(`{"format":"csv"}`))
	_, log := s.dropFile("log.csv", "a")

	for _, form := range [][]string{
		{"log", log, "input", "5"},
		{"log", log, "load", "5"},
		{"axis", "concurrency", "bursts", "2"},
		{"scale", "2"},
	} {
		got := s.postForm("/answer", form...)

		lastField := form[len(form)-2]
		wantIn(t, visibleText(got["headline"]), fmt.Sprintf("no field %q", lastField))
	}
}

func TestACardShowsTheFiguresOfTheJSON(t *testing.T) {
	got := startServer(t, fakeRunner(sweepJSON(4, true))).postForm("/answer")

	wantIn(t, visibleText(got["result-a"]), "Meets the SLO", "TTFT 321 ms", "TPOT 12.3 ms", "Capacity 1,234.5 requests/s", "3.75 if the servers are 25 % slower",
		"$10.00 an hour", "$3.21 per million", "weights 35.0")
	wantIn(t, visibleText(got["headline"]), "Setup A (4 × H100-SXM) can serve 4 requests/s for $10.00 an hour")
	firstLine, err := studypage.ReadSweepHeadline([]byte(sweepJSON(4, true)))
	if err != nil || firstLine == "" {
		t.Fatal(firstLine, err)
	}
	wantIn(t, visibleText(got["headline"]), firstLine+". Simulated for")
	wantIn(t, visibleText(got["result-a"]), "A caution.", "It may miss the SLO if the servers are 25 % slower")
	wantIn(t, visibleText(got["charts"]), "SLO 2 s", "SLO 50 ms", "your load")
}

func TestTheHeadlineNamesTheCheapestSetupThatMeetsTheSLO(t *testing.T) {
	answers := map[string]string{
		"--tp=1": sweepJSON(1, false), "--tp=2": sweepJSON(2, true), "--tp=4": sweepJSON(4, true),
		"--tp=8": strings.Replace(sweepJSON(0.5, true), `"percentile"`, `"findings":[{"weight":"void"}],"percentile"`, 1),
	}
	s := startServer(t, func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
		return fakeRunner(answers[args[3]])(ctx, args, stdin, stdout, stderr)
	})

	// Each digit of tp is one setup.
	for _, c := range []struct{ tp, want string }{
		{"412", "Setup C (2 × H100-SXM) can serve"},
		{"841", "Setup B (4 × H100-SXM) can serve"},
		{"11", "No setup here meets"},
		{"1", "Setup A (1 × H100-SXM) misses"},
		{"8", "has no verdict"},
	} {
		var form []string
		for i, tp := range c.tp {
			form = append(form, allSetupLetters[i]+".gpu", "h100-sxm", allSetupLetters[i]+".tp", string(tp))
		}

		wantIn(t, visibleText(s.postForm("/answer", form...)["headline"]), c.want)
	}
}

func TestTheVerdictComesBeforeTheCommandEnds(t *testing.T) {
	s := startServer(t, func(ctx context.Context, _ []string, _ io.Reader, _, stderr io.Writer) error {
		io.WriteString(stderr, "reprise: a remark\n"+`{"event":"trial","point":{"load":4,"purpose":"given",`)
		io.WriteString(stderr, `"status":"ok","meets":true,"gpus":4},"deployments":[{}]}`+"\n")
		return errors.New("killed")
	})

	_, lines := s.sendRequest(s.newRequest("POST", "/answer", nil))

	cardAt := strings.Index(lines, "searching")
	remarkAt := strings.Index(lines, "a remark")
	if cardAt < 0 || remarkAt < cardAt {
		t.Errorf("want a card that is searching, and then the remark: %s", lines)
	}
}

// buttonSettings returns what the buttons in some HTML set.
func buttonSettings(markup string) (all []url.Values) {
	for _, m := range regexp.MustCompile(`data-set="([^"]*)"`).FindAllStringSubmatch(markup, -1) {
		v, _ := url.ParseQuery(html.UnescapeString(m[1]))
		all = append(all, v)
	}
	return all
}

func TestARefusalMarksItsFieldAndAShortageOffersWhatStarts(t *testing.T) {
	got := startServer(t, fakeRunner(`{"schema":"reprise.error","message":"Too many.","problems":[{"key":"engine.dp_size"},{"key":"arrival.rate"}]}`)).postForm("/answer")
	wantIn(t, got["result-a"], "Too many.", `data-faulty="a.dp"`, `data-faulty="load"`)

	got = startServer(t, fakeRunner(`{"schema":"reprise.error","shortage":{"excess":60.6e9,"fits":[{"key":"latency.weights","value":"fp8"}],"starts":[
		{"key":"engine.tensor_parallel_size","value":2,"gpus":2},{"key":"latency.weights","value":"int4"}]}}`)).postForm("/answer")
	wantIn(t, visibleText(got["result-a"]), "Does not fit", "too much 60.6", "Use 2 GPUs")
	wantIn(t, fmt.Sprint(buttonSettings(got["result-a"])), "[map[a.tp:[2]] map[a.weights:[int4]]]")

	got = startServer(t, fakeRunner(`{"schema":"reprise.error","shortage":{"starts":[{"key":"engine.tensor_parallel_size","value":8,"gpus":8}],
		"layout":{"gpus":16,"settings":{"engine.tensor_parallel_size":8,"latency.pipeline_parallel_size":2}}}}`)).postForm("/answer")
	wantIn(t, visibleText(got["result-a"]), "Use 16 GPUs")
	wantIn(t, fmt.Sprint(buttonSettings(got["result-a"])), "[map[a.pp:[2] a.tp:[8]]]")

	got = startServer(t, fakeRunner(`{"schema":"reprise.error","problems":[{"text":"No room.\n  Use --max-num-seqs 8, for a tight fit."}],
		"shortage":{"starts":[{"key":"engine.tensor_parallel_size","value":2,"gpus":2},{"key":"engine.max_num_seqs","value":8}]}}`)).postForm("/answer")
	wantIn(t, visibleText(got["result-a"]), "Set “Max batch” to 8 Use 2 GPUs", "Use “Max batch” 8, for a tight fit.")

	got = startServer(t, fakeRunner(`{"points":[{"load":4,"purpose":"given","status":"ok","reason":"would not start"}],"deployments":[{"context_that_fits":52096}]}`)).postForm("/answer")
	wantIn(t, fmt.Sprint(buttonSettings(got["result-a"])), "[map[a.context:[52096]]]")
}

func TestTheProgramSaysWhatAFileIs(t *testing.T) {
	const refused = `{"schema":"reprise.error","message":"%s: no log"}`
	for _, c := range []struct{ content, validate, explain, want string }{
		{content: `{"schema":"reprise.latency"}`, validate: refused, explain: refused, want: `"kind":"fitted"`},
		{content: "", validate: `{"format":"csv","files":["%s"]}`, explain: refused, want: `"kind":"log"`},
		{content: "", validate: `{"format":"vllm-bench","files":["%s"]}`, explain: refused, want: `"kind":"benchmark"`},
		{content: "", validate: refused, explain: `{"name":"%s"}`, want: `"kind":"benchmark"`},
		{content: "", validate: refused, explain: refused, want: "mine.csv: no log"},
	} {
		s := startServer(t, func(_ context.Context, args []string, _ io.Reader, stdout, _ io.Writer) error {
			formats := map[string]string{"trace": c.validate, "explain": c.explain}
			path := args[len(args)-2]
			_, err := fmt.Fprintf(stdout, formats[args[0]], path)
			return err
		})

		wantIn(t, s.postUpload("mine.csv", c.content), c.want)
	}
}

func TestAResultOfAFailedCommandIsNoAnswer(t *testing.T) {
	s := startServer(t, func(_ context.Context, _ []string, _ io.Reader, stdout, stderr io.Writer) error {
		io.WriteString(stdout, sweepJSON(4, true))
		io.WriteString(stderr, "reprise: a trial failed\n")
		return errors.New("exit status 1")
	})

	wantIn(t, visibleText(s.postForm("/answer")["result-a"]), "Cannot run a trial failed")
}

func TestSetupsOfEqualCostTie(t *testing.T) {
	got := startServer(t, fakeRunner(sweepJSON(4, true))).postForm("/answer", "b.gpu", "l4")

	wantIn(t, visibleText(got["headline"]), "A and B tie for the lowest cost.")
}

func TestACloseLeadIsDoubtedOnlyInAPredictedCost(t *testing.T) {
	for _, c := range []struct {
		name, gpuOfB, costOfA, costOfB string
		isDoubted                      bool
	}{
		{"a job at 1.2 times the cost", "l4", `"job":{"usd":1}`, `"job":{"usd":1.2}`, true},
		{"a job at 1.3 times the cost", "l4", `"job":{"usd":1}`, `"job":{"usd":1.3}`, false},
		{"a job on the same hardware", "h100", `"job":{"usd":1}`, `"job":{"usd":1.2}`, false},
		{"the price of an hour", "l4", `"job":null`, `"job":null`, false},
	} {
		result := func(gpus float64, gpu, cost string) string {
			edits := strings.NewReplacer(`"percentile"`, cost+`,"percentile"`, `"model"`, `"gpu":"`+gpu+`","model"`)
			return edits.Replace(sweepJSON(gpus, true))
		}
		cards := map[string]string{"sweep": result(5, "h100", c.costOfA), "--instances=6": result(6, c.gpuOfB, c.costOfB)}
		form := []string{"b.gpu", c.gpuOfB, "b.instances", "6"}
		if c.costOfA != `"job":null` {
			form = append(form, "axis", "batch")
		}

		got := startServer(t, fakeSearchRunner("", cards)).postForm("/answer", form...)

		headline := visibleText(got["headline"])
		wantIn(t, headline, "A is the cheapest.")
		if strings.Contains(headline, "The lead over B is within the prediction error.") != c.isDoubted {
			t.Errorf("%s: %s", c.name, headline)
		}
	}
}
