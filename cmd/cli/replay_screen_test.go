package cli

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// terminalOutput runs a command line in dir, and returns both its outputs for a terminal of 80 columns.
func terminalOutput(t *testing.T, dir, line string) string {
	t.Helper()
	cmd := exec.Command("reprise", strings.Fields(line)...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "COLUMNS=80")

	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, output)
	}
	return string(output)
}

// A busy machine can add these to any replay.
var (
	warningParagraphs = regexp.MustCompile(`(?m)^\n(! .*\n(  .*\n)*)+`)
	tpotBoundRow      = regexp.MustCompile(`(?m)^ +at most .*\n`)
	wrappedRangeEnd   = regexp.MustCompile(`(?m)^ {40,}\S.*\)\n`)
)

// expectHeight checks the rows that some output fills in a terminal, apart from those that a busy machine adds.
func expectHeight(t *testing.T, output string, maxRows int) {
	t.Helper()
	counted := output
	for _, added := range []*regexp.Regexp{warningParagraphs, tpotBoundRow, wrappedRangeEnd} {
		counted = added.ReplaceAllString(counted, "")
	}

	rows := 0
	for line := range strings.Lines(counted) {
		rows += 1 + (screen.TextWidth(strings.TrimRight(line, "\n"))-1)/screen.DefaultWidth
	}

	if rows > maxRows {
		t.Errorf("%d rows, want at most %d:\n%s", rows, maxRows, output)
	}
}

func TestAReplayFitsOneScreen(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	expect.NoError(t, writeStarter(dir, true))
	server := startServeWith(t, "--model", "tiny")
	common := " --slo ttft<=1h,tpot<=1h --max-lag 1h --target " + server

	for _, work := range []string{
		"examples/agents.jsonl -n 2 --concurrency 2 --tools none --out repeated",
		"--input 1000 --output 10 --concurrency 4 --limit 20 --out generated",
		"examples/agents.jsonl -n 5 --concurrency 2 --tools none --think none --out sides --against " + server,
	} {
		expectHeight(t, terminalOutput(t, dir, "replay "+work+common), 24)
	}
}

func TestAPredictionOfUsersFitsOneScreenAndIsComparedLater(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	expect.NoError(t, writeStarter(dir, true))
	server := startServeWith(t, "--model", "llama-3.1-8b")
	// A busy machine may serve too few requests to confirm 99 %, which lengthens the first sentence.
	work := "examples/agents.jsonl --users 9 --duration 3s --slo ttft<=1h,tpot<=1h --attain 50% --gpu h100 --model llama-3.1-8b --instances 3"

	replayed := terminalOutput(t, dir, "replay "+work+" --max-lag 1h --out measured --target "+server)
	expectHeight(t, replayed, 34) // two of them name the fleet and the served model

	terminalOutput(t, dir, "simulate "+work+" --out same")
	terminalOutput(t, dir, "simulate "+work+" --tools none --out other")
	for base, isSameWork := range map[string]bool{"measured/prediction": true, "same": true, "other": false} {
		compared := terminalOutput(t, dir, "compare "+base+" measured")
		expect.Equal(t, base+" did the same work", strings.Contains(compared, "the same load for the same time"), isSameWork)
	}
}

func TestAWrongPredictionOfATimedLoopIsOfTheSameWork(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	expect.NoError(t, writeStarter(dir, true))
	terminalOutput(t, dir, "simulate examples/agents.jsonl --gpu h100 --model llama-3.1-8b --concurrency 2 --duration 1s --tools none --out run")

	printed := terminalOutput(t, dir, "replay run --json -q --max-lag 1h --target "+startServeWith(t, "--model", "tiny"))

	facts := gjson.Get(printed, "prediction.[same_work,base.live,new.live]")
	expect.Equal(t, "same work, and which sides are live", facts.Raw, "[true,false,true]")
	expect.Equal(t, "a temporary folder is named", gjson.Get(printed, "repetitions.0.dir").Exists(), false)
}

func TestARecommendationWithPoolsIsReplayedAndFitted(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	printedCommand := func(output, name string) string {
		t.Helper()
		match := regexp.MustCompile(`reprise (` + name + ` .*)`).FindStringSubmatch(output)
		if match == nil {
			t.Fatalf("no command %s in\n%s", name, output)
		}
		return match[1]
	}

	// The model is slow, so that the delays of a busy machine stay far below what a fit refuses.
	terminalOutput(t, dir, "trace generate --tasks 20 --turns 1 --rate 4 --input 500 --output 40 --out log.jsonl")
	recommended := terminalOutput(t, dir, "recommend log.jsonl --model qwen3-32b --gpu h200 --tp 1 --slo ttft<=1h --vary seed=1"+
		" --set cluster.prefill.num_instances=1 --set cluster.decode.num_instances=1 --out fleet -v")
	expect.Says(t, "recommendation", recommended, "1 prefill instance with TP1; 1 decode instance with TP1")

	server := startServeWith(t, filepath.Join(dir, "fleet", "config.yaml"), "--speed", "1")
	replay := strings.Replace(printedCommand(recommended, "replay"), "URL", server, 1)
	replayed := terminalOutput(t, dir, replay+" --max-lag 1h --out measured")
	t.Log("\n" + replayed)

	expect.Says(t, "replay", replayed, "20 of 20 had the planned lengths*predicted*measured*range for real servers*mean TTFT")
	expect.Equal(t, "the work differs", strings.Contains(replayed, "work differs"), false)
	expectHeight(t, replayed, 34) // two of them name the fleet and the served model
	_, prediction, _ := strings.Cut(replayed, "  predicted  ")
	expectHeight(t, prediction, 12)

	fitted := terminalOutput(t, dir, printedCommand(replayed, "fit"))
	expect.Says(t, "fit", fitted, "of 20 requests*predicted after the fit")
	expect.Equal(t, "the fit lists unread columns", strings.Contains(fitted, "not read"), false)
	terminalOutput(t, dir, "simulate fleet --fitted measured-fitted.json")

	compared := terminalOutput(t, dir, "compare measured/prediction measured")
	expect.Says(t, "comparison", compared, "a replay does not record its GPUs")

	repeated := terminalOutput(t, dir, replay+" --max-lag 1h --limit 2 --out measured --overwrite")
	expect.Says(t, "replay over the fitted run", repeated, "2 of 2 had the planned lengths")
}

func TestTheCorrectionOfAReplayIsNamedOutsideItsFolder(t *testing.T) {
	for dir, want := range map[string]string{
		"measured":   "measured-fitted.json",
		"runs/live/": "runs/live-fitted.json",
		".":          "../fitted.json",
		"..":         "../../fitted.json",
	} {
		expect.Equal(t, dir, fittedFileBeside(dir), want)
	}
}
