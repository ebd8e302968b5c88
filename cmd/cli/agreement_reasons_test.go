package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// hiddenMiss is a run that misses its SLO, although its overall attainment and its objectives are within their limits.
type hiddenMiss struct {
	name, setup, slo string
	rate             string
	window           string // only searches and sweeps judge windows
	reason           string // a regular expression for the figure or the cause that every command must give
}

// hiddenMisses returns such a run for a class, a window, an overload and a lack of adapter slots.
func hiddenMisses(t *testing.T) []hiddenMiss {
	// Three of 600 requests have 20 output tokens, which take 10 s. So 99.5 % end within 8 s, but none of the class
	// "long" does, and about 98 % of the 160 that arrive in the first 20 s at 8 requests a second.
	text := []byte("timestamp,prompt_tokens,completion_tokens,kind\n")
	for row := range 600 {
		if row < 3 {
			text = fmt.Appendf(text, "%d,16,20,long\n", row)
		} else {
			text = fmt.Appendf(text, "%d,16,3,short\n", row)
		}
	}
	log := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(log, text, 0o600))

	const overload = "cannot keep up|overload|queue keeps growing"
	setup := log + " --class-column kind " + fixedServer
	return []hiddenMiss{
		{name: "class", setup: setup, slo: "e2e<=1h --slo long:e2e<=8s", rate: "8", reason: `\b0\.0 %`},
		{name: "window", setup: setup, slo: "e2e<=8s", rate: "8", window: "20s", reason: `\b9[78]\.\d %`},
		{name: "overload", setup: setup, slo: "tpot<=1s", rate: "20", reason: overload},
		{name: "overload under an objective", setup: setup, slo: "p95_tpot<=1s", rate: "20", reason: overload},
		{
			name:   "adapter slots",
			setup:  setup + " --adapters 20 --set engine.max_loras=1",
			slo:    "tpot<=1s",
			rate:   "8",
			reason: "adapter slot",
		},
	}
}

// expectSameReason checks the line in which each command says that the run misses.
func (m hiddenMiss) expectSameReason(t *testing.T) {
	gives := func(command, screen, linePattern string) {
		t.Helper()
		line := regexp.MustCompile(linePattern).FindString(strings.ReplaceAll(screen, "\u00a0", " "))
		if !regexp.MustCompile(m.reason).MatchString(line) {
			t.Errorf("%s says %q, want %q", command, line, m.reason)
		}
	}

	setup := m.setup + " --slo " + m.slo
	if m.window == "" {
		screen, _ := answerTo(t, "simulate", setup, "--rate", m.rate)
		gives("simulate", screen, `^.{400}`)
	} else {
		setup += " --window " + m.window
	}

	listed, _ := answerTo(t, "sweep", setup, "--vary rate="+m.rate)
	gives("a sweep of the rate", listed, `^.*? fleet \d`)

	dir := filepath.Join(t.TempDir(), "sweep")
	searched, _ := answerTo(t, "sweep", setup, "--vary rate="+m.rate+",max --out", dir)
	gives("a sweep with max", searched, `your load .*? fleet \d`)

	card := cardOf(t, textIn(t, filepath.Join(dir, "sweep.json")), m.rate)
	gives("the card", card, `(At your load,|Your load) [^\\]*`)

	recommended, _ := answerTo(t, "recommend", setup, "--slo ttft<=1h --rate", m.rate,
		"-v --duration 75s --instances 1 --max-gpus 1 --vary router=round_robin --vary engine.max_num_seqs=20")
	gives("today", recommended, `today .{160}`)
	gives("the closest fleet", recommended, `predicted .*? today`)
}

// expectSameRanges checks that real servers get a range for a p99 in every command, or near the capacity in none.
func expectSameRanges(t *testing.T) {
	const setup = "--gpu l40s --model qwen3-14b --instances 1 --slo p99_ttft<=2s"
	for _, load := range []struct {
		rate     string
		hasRange bool
	}{
		{rate: "0.5", hasRange: true},
		{rate: "2.3"}, // one such server is overloaded at about 2.6 requests a second
	} {
		trace := filepath.Join(t.TempDir(), "steady.jsonl")
		answerTo(t, "trace generate --tasks 1000 --input 500 --output 500 --rate", load.rate, "--out", trace)

		for _, command := range []string{
			"simulate",
			"sweep --vary seed=1",
			"recommend --vary tp=1 --vary router=round_robin --max-gpus 1",
		} {
			screen, _ := answerTo(t, command, trace, setup)
			hasRange := strings.Contains(screen, "likely have a p99 TTFT of")
			hasWarning := regexp.MustCompile(`real servers .*(may be overloaded|get no range)`).MatchString(screen)
			if hasRange != load.hasRange || hasWarning == load.hasRange {
				t.Errorf("%s at %s requests a second: range %v and warning %v in: %s",
					command, load.rate, hasRange, hasWarning, screen)
			}
		}
	}
}
