package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/show/ui"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// fixedServer has 20 sequences and passes of 0.5 s. A request of 3 output tokens holds its sequence for 4 passes, since
// the scheduler runs one pass ahead. So it serves 10 requests a second.
const fixedServer = "--set latency.model=fixed --set latency.prefill_ms=0 --set latency.decode_ms=500 --set engine.max_num_seqs=20"

// answerTo runs a command that accepts its input, and returns its output on one line and whether its status is 0.
func answerTo(t *testing.T, parts ...string) (output string, passes bool) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	line := strings.Join(parts, " ")

	status := run(strings.Fields(line), strings.NewReader(""), &stdout, &stderr)
	if status != 0 && status != exitRegression {
		t.Fatalf("%s: status %d: %s", line, status, &stderr)
	}
	return strings.Join(strings.Fields(stdout.String()), " "), status == 0
}

func jsonAnswer(t *testing.T, parts ...string) gjson.Result {
	t.Helper()
	output, _ := answerTo(t, append(parts, "--json")...)
	return gjson.Parse(output)
}

// requestLog writes a log with a request each second, and returns its path.
func requestLog(t *testing.T, rows int, lengths func(row int) (prompt, output int)) string {
	text := []byte("timestamp,prompt_tokens,completion_tokens\n")
	for i := range rows {
		prompt, output := lengths(i)
		text = fmt.Appendf(text, "%d,%d,%d\n", i, prompt, output)
	}

	path := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

// cardOf returns what the page of "reprise ui" makes of the sweep behind a card.
func cardOf(t *testing.T, sweep, rate string) string {
	runCommand := func(_ context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (err error) {
		if args[0] == "sweep" {
			_, err = io.WriteString(stdout, sweep)
		} else {
			run(args, stdin, stdout, stderr)
		}
		return err
	}

	ctx, stop := context.WithCancel(t.Context())
	server, err := ui.Listen(ctx, ui.Options{Run: runCommand})
	expect.NoError(t, err)
	defer server.Close()
	defer stop()

	go server.Serve(ctx)
	return postTo(t, server, "answer", "load="+rate)
}

// sameQuestion is put to every command that accepts it.
type sameQuestion struct {
	setup, rate, slo string
	byWindows        bool // fleet is asked too
	meets            bool
	keepsUp          bool // only the latencies decide
}

func (q sameQuestion) expectCommandsAgree(t *testing.T) {
	says := func(command string, meets any) {
		t.Helper()
		if meets != q.meets {
			t.Errorf("%s says %v, want %v", command, meets, q.meets)
		}
	}

	gate := "--fail-on attainment<99%,overload,would_not_start"
	if hasObjectives := strings.Contains(q.slo, "_"); hasObjectives {
		gate = "--fail-on slo"
	}
	setup := q.setup + " --slo " + q.slo

	dir := filepath.Join(t.TempDir(), "run")
	screen, passes := answerTo(t, "simulate", setup, "--rate", q.rate, gate, "--out", dir)
	says("simulate", gjson.Get(textIn(t, filepath.Join(dir, "summary.json")), "meets").Value())
	says("the first line of simulate", strings.HasPrefix(screen, "The SLO is met"))
	says("the gate of simulate", passes)

	screen, _ = answerTo(t, "report", dir)
	says("report", strings.HasPrefix(screen, "The SLO is met"))

	explained := jsonAnswer(t, "explain", dir)
	says("explain", explained.Get("meets").Value())
	says("the first sentence of explain", strings.HasPrefix(explained.Get("text").Str, "The SLO is met"))

	if q.keepsUp {
		otherDir := filepath.Join(t.TempDir(), "other")
		answerTo(t, "simulate", q.setup, "--rate", q.rate, "--slo max_e2e<=1ms --out", otherDir)
		says("explain under another SLO", jsonAnswer(t, "explain", otherDir, "--slo", q.slo).Get("meets").Value())
	}

	listed := jsonAnswer(t, "sweep", setup, "--vary rate="+q.rate)
	says("a sweep of the rate", listed.Get("rows.0.meets").Value())
	screen, _ = answerTo(t, "sweep", setup, "--vary rate="+q.rate)
	says("the first line of a sweep", strings.HasPrefix(screen, "The SLO is met"))
	if !q.keepsUp {
		isOverloaded := strings.Contains(listed.Get("findings.#.code").Raw, "overload")
		says("the findings of a sweep", !isOverloaded && !listed.Get("knees.0.would_not_start").Bool())
	}

	says("a sweep of the fleet", jsonAnswer(t, "sweep", setup, "--rate", q.rate, "--vary instances=1").Get("rows.0.meets").Value())

	searched := jsonAnswer(t, "sweep", setup, "--vary rate="+q.rate+",max")
	for _, meets := range searched.Get(`points.#(purpose=="given")#.meets`).Array() {
		says("a sweep with max", meets.Value())
	}
	says("the card", strings.Contains(cardOf(t, searched.Raw, q.rate), "Meets the SLO"))

	if strings.Contains(q.slo, "ttft") {
		// A search that is short of GPUs goes on to find their highest load, which takes far longer than the verdict.
		maxGPUs := "--max-gpus 2"
		if q.keepsUp || q.meets {
			maxGPUs = "--max-gpus 1"
		}
		recommended := jsonAnswer(t, "recommend", setup, "--rate", q.rate, maxGPUs, "--instances 1 --vary router=round_robin")
		says("today", recommended.Get("baseline.meets").Value())
	}
	if q.byWindows {
		screen, passes = answerTo(t, "fleet", setup, "--rate", q.rate, "--instances 1,3 --window 30s", gate)
		says("fleet", strings.Contains(screen, "met the SLO in every window"))
		says("the sizes of fleet", strings.Contains(strings.ReplaceAll(screen, "\n", " "), "which is what the traffic needed"))
		says("the gate of fleet", passes)
	}
}

// Unless REPRISE_ALL_VERDICTS is set, a third of the combinations runs, which still has every pair of values.
func TestAllCommandsAgree(t *testing.T) {
	slow.Skip(t)
	const means = "--input 16 --output 3 --set trace.spread=0 --set metrics.window_s=60"
	log := requestLog(t, 600, func(int) (int, int) { return 16, 3 })

	for i, load := range []struct{ name, flags string }{
		{name: "log", flags: log},
		{name: "means", flags: means},
		{name: "cap", flags: log + " --concurrency 30"},
		{name: "idle limit", flags: means + " --limit 100000"},
	} {
		for j, slo := range []string{"tpot<=1s", "ttft<=1h", "ttft<=5s"} {
			for k, rate := range []string{"8", "10.15", "13"} {
				if (i+j)%3 != k && os.Getenv("REPRISE_ALL_VERDICTS") == "" {
					continue
				}

				q := sameQuestion{
					setup:     load.flags + " " + fixedServer,
					rate:      rate,
					slo:       slo,
					byWindows: load.name == "log",
					meets:     rate == "8",
				}
				t.Run(load.name+" "+slo+" "+rate, q.expectCommandsAgree)
			}
		}
	}

	// At this rate, most requests have a TTFT between 0.5 s and 1.5 s, and every gap is 0.5 s.
	for _, q := range []sameQuestion{
		{slo: "median_ttft<=3s,mean_e2e<=4s,p99_itl<=600ms", meets: true},
		{slo: "median_ttft<=400ms"},
		{slo: "mean_ttft<=400ms"},
		{slo: "ttft<=5s,p99_itl<=400ms"},
	} {
		q.setup = log + " " + fixedServer
		q.rate = "8"
		q.byWindows, q.keepsUp = true, true
		t.Run(q.slo, q.expectCommandsAgree)
	}

	const tooLongAContext = " --gpu l4 --model llama-3.1-8b --set engine.max_model_len=131072"
	q := sameQuestion{setup: log + tooLongAContext, rate: "1", slo: "ttft<=5s", byWindows: true}
	t.Run("would not start", q.expectCommandsAgree)

	for _, miss := range hiddenMisses(t) {
		t.Run("reason "+miss.name, miss.expectSameReason)
	}
	t.Run("ranges", expectSameRanges)
}
