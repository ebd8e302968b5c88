package ui

import (
	"encoding/json"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/advice"
)

func TestAnErrorNamesFieldsAndKeepsTheRemediesThatThePageCanFollow(t *testing.T) {
	for _, c := range []struct {
		problem study.Problem
		want    string
	}{
		{study.Problem{Flag: "--tp", Text: "--tp must divide 32.\n  Use 1 or 2."}, "“Tensor parallel” must divide 32. Use 1 or 2."},
		{study.Problem{Flag: "--tp", Text: "it is odd."}, "“Tensor parallel”: it is odd."},
		{study.Problem{Key: tpField.key, Flag: "--server-command", Text: "--tp is odd."}, "“Launch line”: --tp is odd."},
		{study.Problem{Text: "--server-command: --model is empty."}, "“Launch line”: --model is empty."},
		{study.Problem{Text: "--deployment: a.yaml:1: --tp is odd."}, "a.yaml:1: --tp is odd."},
		{study.Problem{Key: "seed", Text: "seed is odd.\n  Add --engine sglang."}, "seed is odd. Add sglang under “Engine”."},
		{study.Problem{Key: "a.b", Text: "a.b: did you mean engine.dp_size?"}, "a.b: did you mean engine.dp_size?"},
		{study.Problem{Text: "No.\n  Use --set engine.kv_cache_memory_bytes=2147483648."}, "No. Use 2 under “KV cache size”."},
		{study.Problem{Text: "No.\n  Add --set a.b=true."}, "No. Add “a.b: true” in a configuration file."},
		{study.Problem{Text: "No.\n  Lower --rate instead."}, "No. Lower “Your peak load” instead."},
		{study.Problem{Text: "No.\n  Export all rows, or add --rows plain.\n  Add --rows logged. Try again."}, "No. Export all rows. Try again."},
		{study.Problem{Text: "No.\n  Start SGLang with --enable-metrics."}, "No. Start SGLang with --enable-metrics."},
		{study.Problem{Text: "No.\n  Run: reprise trace generate --input 9"}, "No. Run: reprise trace generate --input 9"},
		{study.Problem{Text: "two rows:\n  a.csv:2: \"--gpu\" needs --rows."}, `Two rows: a.csv:2: "--gpu" needs --rows.`},
		{study.Problem{Text: "No.\n  Add --gpu l4.\n  Or wait.", Advice: advice.On(gpuField.key, "Add --gpu l4.")}, "No. Or wait. Go to “GPU”"},
	} {
		reply, err := json.Marshal(study.Failure{Schema: study.FailureSchema, Problems: []study.Problem{c.problem}})
		check(t, err)

		got := visible(open(t, replying(string(reply))).post("/answer")["result-a"])
		if want := "✕ Cannot run " + c.want; got != want {
			t.Errorf("%q: got %q, want %q", c.problem.Text, got, want)
		}
	}
}

func TestAStoredReasonLosesItsFlagsToo(t *testing.T) {
	wording := (&catalogue{programFlags: []string{"--rows"}}).errorWording(values{}, "a")
	got := wording.rewordReason("arrival.rate is too high. Lower it, or add --rows plain")
	if want := "“Your peak load” is too high.\nLower it."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAWrongLoadOrSLOIsMarkedInItsField(t *testing.T) {
	site := open(t, replying("{}"))
	wantIn(t, site.post("/answer", "cached", "120")["headline"], "but is 120 %.", `data-faulty="cached"`)
	wantIn(t, site.post("/answer", "tpot", "0")["headline"], "“Per token (TPOT)” must be above 0.", `data-faulty="tpot"`)
	wantIn(t, site.post("/answer", "axis", "users", "load", "1.5")["headline"], "a whole number of users", `data-faulty="load"`)
}
