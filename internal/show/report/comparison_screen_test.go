package report

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func screenOf(t *testing.T, all bool, results ...*compare.Result) string {
	t.Helper()
	var b strings.Builder
	check(t, page.WriteText(&b, Comparisons(results, all), false))
	return b.String()
}

func TestAComparisonOpensWithItsAnswerAndItsCautions(t *testing.T) {
	run := func(name, speedup string) string {
		return onH100(t, name, "cluster.num_instances=1", "arrival.speedup=0.1", "limits.requests=60", "latency.speedup="+speedup)
	}
	r := reportOf(t, run("slow", "1"), run("quick", "2")).comparisons[0]
	r.Base.Findings = nil
	r.New.Findings = nil
	brief := screenOf(t, false, r)
	if !strings.HasPrefix(brief, "On this trace, quick does better than slow, judged by p90 E2E") || strings.Count(brief, "\n") > 30 {
		t.Error(brief)
	}
	wantAll(t, brief, "on other traffic: ")
	for _, detail := range []string{compare.TTFT.Definition[:20], "\n  tokenization ", "The same requests, paired"} {
		expect.Same(t, detail, strings.Contains(brief, detail), false)
		expect.Same(t, detail, strings.Contains(screenOf(t, true, r), detail), true)
	}

	r.New.Findings.Add("idle_instances", "Six instances were idle.")
	above, below, _ := strings.Cut(screenOf(t, false, r), "\n\n")
	expect.Same(t, "the caution is beside the answer", strings.Contains(above, "! new: Six instances"), true)
	expect.Same(t, "the caution is repeated", strings.Contains(below, "Six instances"), false)

	r.New.Findings.Add("would_not_start", "The server would not start.")
	expect.Same(t, "a void run wins", strings.Contains(screenOf(t, false, r), "does better"), false)
}

func TestGroupsAreShownForAnyNumberOfSystems(t *testing.T) {
	var results []*compare.Result
	r := reportOf(t, onH100(t, "a", "limits.requests=5"), onH100(t, "b", "limits.requests=5", "cluster.num_instances=2")).comparisons[0]
	r.Groups = []compare.Group{{Name: "long prompts"}}
	for range mostInFull + 1 {
		results = append(results, r)
		expect.Same(t, "groups", strings.Count(screenOf(t, false, results...), "long prompts"), len(results))
	}
	wantAll(t, screenOf(t, true, r), "routing and tokenization")
}

func TestOnlyNoticeablePartsAreNamed(t *testing.T) {
	b := &compare.Breakdown{Total: compare.Part{Base: 1000, New: 805}, Parts: []compare.Part{
		{Name: "queue", Base: 100, New: 200}, {Name: "prefill", Base: 400, New: 405}, {Name: "decode", Base: 500, New: 200}}}
	expect.Same(t, "parts", largestParts(b), "The mean E2E changes by −195 ms, mainly in decode (−300 ms) and queue (+100 ms).")
}
