package cli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidwall/gjson"
	"mvdan.cc/sh/v3/shell"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The first command that a sweep prints must give the figures of the failed trial, and the second must simulate changes.
func TestASweepPrintsTheCommandsThatExplainAFailedTrial(t *testing.T) {
	slow.Skip(t)
	const (
		fleet   = "--model llama-3.1-8b --gpu a100 "
		traffic = "--input 500 --output 100 --duration 40s "
	)

	for name, c := range map[string]struct {
		sweep     string
		wantRow   int
		wantFlags string // in the command that simulates it
		wantCure  string // the start of the first change of explain, which must meet the SLO; "" for any change
	}{
		"a batch limit, without an SLO": {sweep: fleet + traffic + "--max-num-seqs 4,64 --rate 8",
			wantFlags: "--max-num-seqs 4", wantCure: "--max-num-seqs"},
		"the lowest load of those that fail alike": {sweep: fleet + traffic + "--rate 3,1,2 --slo 'tpot<=1ms'",
			wantRow: 1, wantFlags: "--rate 1"},
		"a price for each GPU": {sweep: "--model llama-3.1-8b --gpu h100,a100 --price h100=3,a100=1.5 " + traffic + "--rate 1 --slo 'tpot<=10ms'",
			wantRow: 1, wantFlags: "--price 1.5"},
		"clients, and the names of a benchmark's flags": {sweep: fleet + "--isl 500,4000 --osl 20 --num-prompts 40 --vary concurrency=8 --slo 'ttft<=1s'",
			wantRow: 1, wantFlags: "--isl 4000"},
		"a switch, a key and a flag that is overridden": {
			sweep:     fleet + traffic + "--enable-prefix-caching true,false --tp 2 --vary tp=1 --vary engine.block_size=32 --rate 1 --slo 'tpot<=1ms' --fail-on 'lost>1%'",
			wantFlags: "--tp 1"},
		"a log, in a search": {sweep: fleet + "gateway.csv --limit 60 --scale max --slo 'tpot<=1ms' --attain 90%",
			wantFlags: "gateway.csv"},
		"the load of a file stays": {sweep: "capped.yaml --rate 20,40 --slo 'tpot<=1ms'", wantFlags: "--set arrival.rate=20"},
	} {
		user := newSweepUser(t)
		_, remarks := user.run("reprise sweep --jobs 1 --out grid " + c.sweep)
		_, printed, _ := strings.Cut(remarks, "what would help")
		commands := strings.Split(strings.TrimSpace(printed), "\n")[1:]
		if len(commands) != 2 {
			t.Fatalf("%s: the sweep does not print two commands:\n%s", name, remarks)
		}

		summary, _ := user.run(commands[0] + " --json")
		diagnosis, _ := user.run(commands[1] + " --json")

		expect.Says(t, name, commands[0], c.wantFlags)
		stored, err := os.ReadFile(filepath.Join(user.dir, "grid", "sweep.json"))
		expect.NoError(t, err)
		row := gjson.GetBytes(stored, "rows").Array()[c.wantRow]
		for _, figure := range []string{"num_requests", "mean_ttft_ms", "p99_tpot_ms"} {
			expect.Equal(t, name+": "+figure, gjson.Get(summary, figure).Raw, row.Get(figure).Raw)
		}

		best := gjson.Get(diagnosis, "changes.0")
		expect.Equal(t, name+": a change was simulated", best.Exists(), true)
		if c.wantCure != "" {
			expect.Says(t, name, best.Get("flags").Str, c.wantCure)
			expect.Equal(t, name+": it meets the SLO", best.Get("meets").Bool(), true)
		}
	}
}

// sweepUser runs commands in a folder with a log and a configuration.
type sweepUser struct {
	t   *testing.T
	dir string
}

func newSweepUser(t *testing.T) sweepUser {
	const capped = `latency: {model: roofline, model_name: llama-3.1-8b, gpu: a100}
trace: {input: 500, output: 100}
arrival: {mode: concurrency, concurrency: 4}
limits: {requests: 60}
`
	user := sweepUser{t: t, dir: t.TempDir()}
	log, err := os.ReadFile(filepath.Join("..", "..", "examples", "gateway.csv"))
	expect.NoError(t, err)
	expect.NoError(t, os.WriteFile(filepath.Join(user.dir, "gateway.csv"), log, 0o644))
	expect.NoError(t, os.WriteFile(filepath.Join(user.dir, "capped.yaml"), []byte(capped), 0o644))
	return user
}

// run runs a line as a shell would split it. The command must succeed.
func (u sweepUser) run(line string) (stdout, stderr string) {
	words, err := shell.Fields(line, nil)
	expect.NoError(u.t, err)

	var remarks bytes.Buffer
	process := exec.Command(words[0], words[1:]...)
	process.Dir = u.dir
	process.Stderr = &remarks
	output, err := process.Output()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", line, err, &remarks)
	}
	return string(output), remarks.String()
}
