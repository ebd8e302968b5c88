package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The server takes one request at a time, for 400 ms, so it serves 2.5 a second.
func TestALiveSweepBracketsTheCapacityOfAServer(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	server := startServe(t, "--speed", "1", "--instances", "1", "--set", "engine.max_num_seqs=1", "--set", "latency={prefill_ms: 10, decode_ms: 10}")
	dir := t.TempDir()
	trace, out := filepath.Join(dir, "load.jsonl"), filepath.Join(dir, "sweep")
	reprise := func(want int, args ...string) string {
		t.Helper()
		var stdout, stderr strings.Builder
		if code := run(args, nil, &stdout, &stderr); code != want {
			t.Fatalf("%q: exit %d\n%s%s", args, code, &stdout, &stderr)
		}
		return stdout.String()
	}
	reprise(exitOK, "trace", "generate", "--tasks", "8", "--input", "8", "--output", "40", "--out", trace)

	sweep := []string{
		"sweep", trace, "--target", server, "--tokens", "length", "--arrival", "constant",
		"--vary", "rate=40,2,20,80", "--slo", "ttft<=1800ms", "--out", out, "--json",
	}
	first := reprise(exitOK, sweep...)
	if got := gjson.Get(first, "[knees.0.meets,knees.0.fails,rows.#.status]").Raw; got != `[2,20,["ok","ok","ok","skipped"]]` {
		t.Errorf("knee and rows: %s", got)
	}
	if _, err := os.Stat(filepath.Join(out, "rate-20", "per_request.csv")); err != nil {
		t.Error(err)
	}

	reprise(exitBadInput, sweep...)
	if again := reprise(exitOK, append(sweep, "--resume")...); again != first {
		t.Errorf("--resume gives other figures:\n%s\n%s", first, again)
	}
}

func TestAnInterruptedSweepKeepsItsTrials(t *testing.T) {
	out := filepath.Join(t.TempDir(), "sweep")
	cmd := exec.Command("reprise", "sweep", "../../examples/mooncake.yaml", "--vary", "seed=1..1000", "--out", out)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	stored := func() []string {
		files, _ := filepath.Glob(filepath.Join(out, "trials", "*.json"))
		return files
	}
	deadline := time.Now().Add(time.Minute)
	for stored() == nil && time.Now().Before(deadline) {
		time.Sleep(10 * time.Millisecond)
	}
	_ = cmd.Process.Signal(os.Interrupt)
	_ = cmd.Wait() // the exit code is checked below

	code := cmd.ProcessState.ExitCode()
	if code != exitInterrupted || !strings.Contains(stderr.String(), "repeat the command to go on") || stored() == nil {
		t.Errorf("exit %d with %d trials: %s", code, len(stored()), &stderr)
	}
	for _, file := range stored() {
		text, _ := os.ReadFile(file)
		unfinished := gjson.GetBytes(text, "trial.summary.accounting.unfinished").Int()
		if gjson.GetBytes(text, "trial.status").Str != "ok" || unfinished > 0 {
			t.Errorf("%s holds a part of a run: %s", file, text)
		}
	}
}
