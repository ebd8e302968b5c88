//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/experts"
)

// recordCrowd records a crowd whose client forces random tokens and experts on the server. Both
// servers run the same model, so only such a recording shows that the other one was forced.
func recordCrowd(t *testing.T, s *Server, carrier string, calls []routedCall, flags ...string) (path string, said map[string][]int) {
	t.Helper()
	recorder := startRecorder(t, s, flags...)
	said = map[string][]int{}
	for i, c := range calls {
		said[fmt.Sprint(i)] = c.output
	}

	runConcurrently(t, len(calls), len(calls), func(i int) error {
		c := calls[i]
		name := fmt.Sprint("across", i)
		if err := writeRouteTable(s, name, c.randomRoutes()); err != nil {
			return err
		}

		limit := len(c.output)
		if s == SGLang {
			limit = crowdLimit
		}
		_, err := recorder.postChecked(fmt.Sprintf("/s/s%d%s", i, completionsPath), jsonObject{
			"prompt":     c.prompt,
			"max_tokens": limit,
			"stream":     i%2 == 0,
			carrier:      jsonObject{"reprise_tokens": c.output, "reprise_routes": name},
		})
		return err
	})

	recorder.signalAndWait(t, syscall.SIGINT)
	return recorder.out, said
}

// replayCrowd replays a crowd with its experts, and checks that the server had to recompute some of it.
func replayCrowd(t *testing.T, path string, said map[string][]int, s *Server, evictions string) replayResult {
	t.Helper()
	before := s.sumMetric(t, evictions)

	run := replayOf(t, path, s, "--experts", "exact", "--routes-dir", s.Routes)

	checkSaid(t, run, said)
	f := run.Fidelity
	want := expertsOf(t, path, run)
	if run.Force != "plugin" || f.VerifiedTokens != f.PlannedTokens || f.ForcedExperts != want {
		t.Errorf("force %s, %+v, want %d experts", run.Force, f, want)
	}
	if s.sumMetric(t, evictions) == before {
		t.Errorf("%s did not grow", evictions)
	}
	return run
}

// checkTables expects each call's random experts among the tables.
func checkTables(t *testing.T, where string, calls []routedCall, tables []*experts.Table) {
	t.Helper()
	for i, c := range calls {
		want := c.randomRoutes()
		if !slices.ContainsFunc(tables, func(got *experts.Table) bool { return tablesEqual(got, want) }) {
			t.Errorf("the experts of call %d are not among the %d tables %s", i, len(tables), where)
		}
	}
}

// tablesOf reads a recording's experts.
func tablesOf(t *testing.T, path string) (tables []*experts.Table) {
	t.Helper()
	file, err := experts.Open(experts.Find(path))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	for _, key := range file.Keys() {
		table, err := file.Table(key)
		if err != nil {
			t.Fatal(err)
		}
		tables = append(tables, table)
	}
	return tables
}

func TestRecordedOnVLLMForcedOnSGLang(t *testing.T) {
	calls := callsOverflowingKV(200)
	path, said := recordCrowd(t, startServer(t, MoEV1), "vllm_xargs", calls, "--routes-dir", MoEV1.Routes)
	checkTables(t, "of the recording", calls, tablesOf(t, path))

	f := replayCrowd(t, path, said, startServer(t, SGLang), retractionsMetric).Fidelity
	if f.VerifiedExperts != f.PlannedExperts {
		t.Errorf("SGLang returned %d of the %d recorded choices of experts", f.VerifiedExperts, f.PlannedExperts)
	}
}

// Under overlap scheduling, SGLang computes the last token of a turn that ends before its limit. That position is beyond
// the turn's table, so it has the model's own experts. SGLang 1.0.2 does not cache it (drop_inflight_sampled_tail), and
// the next turn computes it again with the recorded ones.
func TestATurnThatEndsBeforeItsLimitIsFaithfulOnSGLang(t *testing.T) {
	vllm := startServer(t, MoEV1)
	prompt := newSampler(41).tokenIDs(40)
	free := vllm.mustPost(t, completionsPath, jsonObject{"prompt": prompt, "max_tokens": 6, "temperature": 0, "cache_salt": "early-trial"})

	recorder := startRecorder(t, vllm, "--routes-dir", vllm.Routes)
	first := recorder.mustPost(t, "/s/a"+completionsPath, jsonObject{"prompt": prompt, "max_tokens": 30, "temperature": 0, "cache_salt": "early",
		"stop_token_ids": free.ids[len(free.ids)-1:]})

	next := routedCall{
		slices.Concat(prompt, first.ids, newSampler(42).tokenIDs(10)),
		newSampler(43).outputIDs(4),
	}
	expect.NoError(t, writeRouteTable(vllm, "early", next.randomRoutes()))
	recorder.mustPost(t, "/s/a"+completionsPath, jsonObject{
		"prompt":     next.prompt,
		"max_tokens": len(next.output),
		"cache_salt": "early",
		"vllm_xargs": jsonObject{"reprise_tokens": next.output, "reprise_routes": "early"},
	})
	recorder.signalAndWait(t, syscall.SIGINT)

	s := startServer(t, SGLang)
	run := replayOf(t, recorder.out, s, "--experts", "exact", "--routes-dir", s.Routes)

	expect.Equal(t, "cached tokens", run.calls["a/1"].Cached, len(prompt)+len(first.ids)-1)
	want := next.numPositions() * moeLayers
	expect.Equal(t, "planned experts", run.Fidelity.PlannedExperts, want)
	expect.Equal(t, "forced experts", run.Fidelity.ForcedExperts, want)
	expect.Equal(t, "verified experts", run.Fidelity.VerifiedExperts, want)
	expect.Equal(t, "experts that the plug-in counted", run.Servers[0].Counters["experts_forced"], want)
}

func TestRecordedOnSGLangForcedOnVLLM(t *testing.T) {
	calls := callsOverflowingKV(300)
	path, said := recordCrowd(t, startServer(t, SGLang), "custom_params", calls)
	checkTables(t, "of the recording", calls, tablesOf(t, path))

	s := startServer(t, MoEV1)
	replayCrowd(t, path, said, s, "vllm:num_preemptions_total")

	// This server returns no experts, but keeps those of each call under its id, before it runs the next.
	s.mustPost(t, completionsPath, jsonObject{"prompt": []int{5}, "max_tokens": 1})
	kept, err := filepath.Glob(filepath.Join(s.Routes, "cmpl-*.npy"))
	if err != nil {
		t.Fatal(err)
	}

	var used []*experts.Table
	for _, name := range kept {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		table, err := experts.DecodeNPY(raw)
		if err != nil {
			t.Fatal(err)
		}
		used = append(used, table)
	}
	checkTables(t, "that vLLM used", calls, used)
}

func TestVLLMAgainstSGLangIsTheSameWork(t *testing.T) {
	sglang, vllm := startServer(t, SGLang), startServer(t, MoEV1)
	recorder := startRecorder(t, sglang)
	said := agentTurns(t, recorder, 2, true)
	recorder.signalAndWait(t, syscall.SIGINT)

	out := filepath.Join(t.TempDir(), "ab")
	o := mustRunReprise(t, "replay", recorder.out, "--target", vllm.URL, "--against", sglang.URL,
		"-n", "2", "--out", out)

	if !strings.Contains(o.stdout, "same work") {
		t.Errorf("the comparison says\n%s\n%s", o.stdout, o.stderr)
	}
	runs, err := filepath.Glob(filepath.Join(out, "*", "*", "live.json"))
	if err != nil || len(runs) != 4 {
		t.Fatalf("runs %v, %v; want two on each side", runs, err)
	}
	for _, run := range runs {
		checkSaid(t, readRun(t, filepath.Dir(run)), said)
	}
}
