package cli

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// runInProcess runs a command line in this process and returns its exit code and output.
func runInProcess(args ...string) (code int, stdout gjson.Result, stderr string) {
	var out, errs bytes.Buffer
	code = run(args, strings.NewReader(""), &out, &errs)
	return code, gjson.Parse(out.String()), errs.String()
}

// The new side has faster hardware and drops work in some way, so its completed calls look better.
func TestDroppingWorkNeverWins(t *testing.T) {
	slow.Skip(t)
	dir := t.TempDir()
	traces := []string{filepath.Join(dir, "requests.jsonl"), filepath.Join(dir, "tasks.jsonl")}
	for i, shape := range []string{"--tasks 300 --rate 5", "--tasks 100 --turns 3 --rate 2"} {
		args := append(strings.Fields("trace generate "+shape), "--out", traces[i],
			"--set", "input={distribution: lognormal, mean: 300, std: 300, max: 4000}", "--set", "output={distribution: lognormal, mean: 30, std: 20, max: 200}")
		if code, _, stderr := runInProcess(args...); code != exitOK {
			t.Fatal(stderr)
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	for _, drop := range []struct {
		format      string
		least, most int
	}{
		{format: "engine.max_model_len=%d", least: 200, most: 1000},
		{format: "limits.requests=%d", least: 100, most: 299},
		{format: "limits.max_sim_time_ms=%d", least: 6000, most: 12000},
		{
			format: "cluster.faults=[{at_ms: %d, instance: 0, kind: crash}, {at_ms: %[1]d, instance: 1, kind: crash}]",
			least:  6000,
			most:   12000,
		},
	} {
		for _, load := range []string{"", "--concurrency 1", "--set metrics.warm_up.seconds=3", "--set metrics.warm_up.tasks=5"} {
			simulate := []string{"simulate", pickRandom(random, traces), "--instances", "2", "--slo", "ttft<=100ms", "--json", "-q"}
			simulate = slices.Concat(simulate, strings.Fields(load))
			setting := fmt.Sprintf(drop.format, drop.least+random.IntN(drop.most-drop.least))
			speedup := fmt.Sprint("latency.speedup=", 1+random.IntN(3))
			dropping := slices.Concat(simulate, []string{"--set", setting, "--set", speedup})

			t.Run(setting+" "+load, func(t *testing.T) {
				checkDropping(t, random, simulate, dropping)
			})
		}
	}
}

func pickRandom(random *rand.Rand, list []string) string { return list[random.IntN(len(list))] }

// checkDropping runs two simulations, and checks that the second wins no verdict and passes no gate.
func checkDropping(t *testing.T, random *rand.Rand, full, dropping []string) {
	dir := t.TempDir()
	base, new := filepath.Join(dir, "base"), filepath.Join(dir, "new")
	_, whole, _ := runInProcess(append(full, "--out", base)...)
	_, part, stderr := runInProcess(append(dropping, "--out", new)...)
	hasFewerTokens := part.Get("total_output_tokens").Num < whole.Get("total_output_tokens").Num
	if whole.Get("measured.lost").Raw != "0" || !part.IsObject() || !hasFewerTokens {
		t.Fatalf("want only the new side to drop work: %s, %s %s", whole.Get("measured"), part.Get("measured"), stderr)
	}

	figure := pickRandom(random, []string{
		"p50_ttft", "p90_ttft", "p99_tpot", "p90_e2e", "mean_e2e", "p99_itl",
		"output_throughput", "goodput", "attainment", "gpu_hours",
	})
	code, result, _ := runInProcess("compare", base, new, "--json", "--fail-on-regression", figure+"=1000%")
	verdicts := result.Get("figures.#.verdict").Raw
	if code != exitRegression || strings.Contains(verdicts, "faster") || strings.Contains(verdicts, "higher") {
		t.Errorf("%s: exit code %d, verdicts %s", figure, code, verdicts)
	}

	_, result, _ = runInProcess("compare", new, base, "--json", "--primary", figure)
	verdicts = result.Get("figures.#.verdict").Raw
	if verdicts == "" || strings.Contains(verdicts, "lower") { // "slower" contains it too
		t.Errorf("%s with the sides swapped: verdicts %s", figure, verdicts)
	}

	if part.Get("accounting.reasons.not_released.limit").Exists() { // a single run cannot know that it should have been longer
		return
	}

	// No completed call comes near these limits.
	conditions := []string{"mean_e2e>1000s", "p99_itl>1000s", "output_throughput<0.001", "goodput<0", "attainment<100%", "lost>0"}
	if part.Get("measured.lost").Num > 0.11*part.Get("measured.calls").Num {
		conditions = append(conditions, "p90_ttft>1000s", "p90_tpot>1000s", "p90_e2e>1000s")
	}
	code, _, stderr = runInProcess(append(dropping, "--fail-on", strings.Join(conditions[:4], ","))...)
	_, _, more := runInProcess(append(dropping, "--fail-on", strings.Join(conditions[4:], ","))...)
	if code != exitRegression || strings.Count(stderr+more, "--fail-on ") != len(conditions) {
		t.Errorf("exit code %d, want all of %s to hold: %s%s", code, conditions, stderr, more)
	}
}
