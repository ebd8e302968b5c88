package ui

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/results/study"
)

func TestAnErrorNamesFieldsAndLosesOnlyItsAdvice(t *testing.T) {
	for _, c := range []struct {
		problem study.Problem
		want    string
	}{
		{study.Problem{Flag: "--tp", Text: "--tp must divide 32.\n  Use 1 or 2."}, "“Tensor parallel” must divide 32. Use 1 or 2."},
		{study.Problem{Text: "--instances cannot be used with cluster.prefill (--prefill-tp)."}, "“Replicas” cannot be used with cluster.prefill."},
		{study.Problem{Flag: "--tp", Text: "it is odd."}, "“Tensor parallel”: it is odd."},
		{study.Problem{Text: "it needs --server-command or --deployment."}, "It needs “Launch line” or a dropped file."},
		{study.Problem{Key: "seed", Text: "seed is odd.\n  Add --engine sglang."}, "seed is odd. Add “Engine” sglang."},
		{study.Problem{Key: "a.b", Text: "a.b: did you mean engine.dp_size?"}, "a.b: did you mean engine.dp_size?"},
		{study.Problem{Text: "No.\n  Use --set engine.kv_cache_memory_bytes=2147483648."}, "No. Use “KV cache size” 2."},
		{study.Problem{Text: "No.\n  Add --set a.b=true."}, "No. Add “a.b: true” in a configuration file."},
		{study.Problem{Text: "No.\n  Use --weights int4 --tp 2 --max-model-len 8192, or wait."}, "No. Use “Weights” int4 and “Tensor parallel” 2 and “Max context” 8192, or wait."},
		{study.Problem{Text: "No.\n  Lower --rate instead."}, "No. Lower “Your peak load” instead."},
		{study.Problem{Text: "No.\n  Wait, or add --rows plain."}, "No. Wait, or add --rows plain."},
		{study.Problem{Text: "No.\n  Add --a.\n  Wait.\n  Add --b.", Advice: advice.On("", "Add --a.\nAdd --b.")}, "No. Wait."},
		{study.Problem{Text: "two rows:\n  a.csv:2: \"--gpu\" needs --rows."}, `Two rows: a.csv:2: "--gpu" needs --rows.`},
		{study.Problem{Text: "No.\n  Add --gpu l4.\n  Or wait.", Advice: advice.On(gpuField.configKey, "Add --gpu l4.")}, "No. Or wait. Go to “GPU”"},
	} {
		reply, err := json.Marshal(study.Failure{
			Schema:   study.FailureSchema,
			Problems: []study.Problem{c.problem},
		})
		mustSucceed(t, err)

		got := visibleText(startServer(t, fakeRunner(string(reply))).postForm("/answer")["result-a"])
		if want := "✕ Cannot run " + c.want; got != want {
			t.Errorf("%q: got %q, want %q", c.problem.Text, got, want)
		}
	}
}

func TestARefusedTrialLosesItsAdvice(t *testing.T) {
	point := &study.Point{Reason: "--vary rate is too high. Add --rows plain. Lower it", ReasonAdvice: advice.On("", "Add --rows plain")}

	var html strings.Builder
	mustSucceed(t, (&checkedForm{}).renderRefusedTrial("a", point).Render(&html))

	wantIn(t, html.String(), "“Your peak load” is too high. Lower it")
}

func TestTheFlagsOfALaunchLineGetNoLabel(t *testing.T) {
	form := formValues{launchLineField.forSetup("b").name: {"vllm serve M --tp 3"}}

	for letter, want := range map[string]string{"a": "“Tensor parallel” is odd", "b": "--tp is odd"} {
		if got := form.namedFields(letter).rewordForPage("--tp is odd", advice.Advice{}); got != want {
			t.Errorf("setup %s: got %q, want %q", letter, got, want)
		}
	}
}

func TestAWrongLoadOrSLOIsMarkedInItsField(t *testing.T) {
	site := startServer(t, fakeRunner("{}"))

	wantIn(t, site.postForm("/answer", "cached", "120")["headline"], "but is 120 %.", `data-faulty="cached"`)
	wantIn(t, site.postForm("/answer", "tpot", "0")["headline"], "“Per token (TPOT)” must be above 0.", `data-faulty="tpot"`)
	wantIn(t, site.postForm("/answer", "axis", "users", "load", "1.5")["headline"], "a whole number of users", `data-faulty="load"`)
}
