package report

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"
	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/text/screen"
)

func TestNoTableBreaksInsideANumber(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		width, columns := rapid.IntRange(60, 140).Draw(t, "width"), rapid.IntRange(1, 14).Draw(t, "columns")
		sentence := rapid.Custom(func(t *rapid.T) string {
			return strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"faster", "no difference", "37.5 ms", "混合"}), 0, 20).Draw(t, "words"), " ")
		})
		table := Table{Title: sentence.Draw(t, "title"), Note: sentence.Draw(t, "note"), Head: cells("")}
		for range columns {
			table.Head = append(table.Head, Cell{Text: rapid.SampledFrom([]string{"", "new", "slowest tenth: base"}).Draw(t, "head")})
		}
		var numbers []string
		for range rapid.IntRange(1, 4).Draw(t, "rows") {
			row := cells("p90 time per output token")
			for range columns {
				numbers = append(numbers, fmt.Sprintf("−%d,%03d tok/s", rapid.IntRange(1, 999).Draw(t, "number"), len(numbers)))
				row = append(row, Cell{Text: numbers[len(numbers)-1]})
			}
			table.add(append(row, Cell{Text: sentence.Draw(t, "verdict"), Style: good})...)
		}
		lines := table.lines(width, rapid.Bool().Draw(t, "colour"))
		text := strings.Join(lines, "\n")
		if slices.ContainsFunc(lines, func(line string) bool { return screen.Columns(line) > width }) ||
			slices.ContainsFunc(numbers, func(n string) bool { return strings.Count(text, n) != 1 }) ||
			strings.Count(text, "37.5") != strings.Count(text, "37.5 ms") {
			t.Fatalf("want each number once and whole, in %d columns:\n%s", width, text)
		}
	})
}

func TestATableIsNarrowedOnlyAsFarAsNeeded(t *testing.T) {
	table := Table{Head: cells("", "input tokens", "new")}
	table.add(append(cells("p90 time to first token", "1,000", "2,000"), Cell{Text: "no difference shown", Style: words})...)
	for width, want := range map[int]string{
		68: "                          input tokens     new|p90 time to first token          1,000   2,000   no difference shown",
		60: "                          input|                         tokens    new|p90 time to first token   1,000  2,000  no difference shown",
		30: "           input|          tokens    new|p90 TTFT   1,000  2,000|  no difference shown",
		21: "           input|          tokens|p90 TTFT   1,000||            new|p90 TTFT  2,000|  no difference shown",
	} {
		if got := strings.Join(table.lines(width, false), "|"); got != want {
			t.Errorf("%d columns:\n%s\nwant\n%s", width, got, want)
		}
	}
}

func TestEveryFormatShowsACautionOnceAndAPageBeforeTheFigures(t *testing.T) {
	dir := simulate(t, "run", "mooncake.yaml", "limits.requests=5")
	rep := reportOf(t, dir, simulate(t, "other", "mooncake.yaml", "limits.requests=5"))
	for i, list := range []string{`{"code":"shared","text":"Both."},{"code":"own","text":"One <img>."}`, `{"code":"shared","text":"Both."}`} {
		rep.runs[i].Summary = gjson.Parse(`{"findings":[` + list + `],` + rep.runs[i].Summary.Raw[1:])
	}
	var text, md, page bytes.Buffer
	check(t, cmp.Or(WriteText(&text, rep.Tables(), false), WriteMarkdown(&md, rep.Tables()), rep.WriteHTML(&page)))
	for format, own := range map[*bytes.Buffer]string{&text: "run: One <img>. [own]", &md: "run: One &lt;img>.", &page: "run: One &lt;img&gt;."} {
		top, _, _ := strings.Cut(format.String(), "output throughput")
		if format == &text { // a terminal shows its last lines
			_, top, _ = strings.Cut(format.String(), "output throughput")
		}
		if !strings.Contains(top, own) || !strings.Contains(top, "all runs: Both.") || strings.Count(format.String(), "Both.") != 1 {
			t.Errorf("want each finding once, with its runs:\n%s", top)
		}
	}
}

func TestTheSetupGivesTheSizeOfTheFleetAtATime(t *testing.T) {
	for _, c := range []struct{ cluster, fleet, faults string }{
		{"{num_instances: 2}", "2 instances, round_robin", ""},
		{"{num_instances: null, prefill: {num_instances: 1}, decode: {num_instances: 2}}", "3 instances (prefill 1, decode 2), round_robin", ""},
		{"{num_instances: 2, faults: [{kind: restart, at_ms: 500, instance: 1, for_ms: 0}, {kind: crash, at_ms: 1e9, instance: 0}]}", "",
			"restart of instance 1 at 500 ms; crash of instance 0 at 278 h; 1 missed, because the run had ended or the instance did not exist"},
		{"{num_instances: 3, scaling: {policy: queue, interval_ms: 100, cooldown_ms: 0}}", "1 to 3 instances, %.1f on average, round_robin, scaled by the queue policy", ""},
	} {
		r := reportOf(t, simulate(t, "run", "mooncake.yaml", "trace.path="+manyRequests(t, 60), "engine.block_size=64", "cluster="+c.cluster, "cluster.router.mode=round_robin")).runs[0]
		facts := r.setup()
		fleet := strings.Replace(c.fleet, "%.1f", fmt.Sprintf("%.1f", r.Figure("scaling.mean_instances")), 1)
		if fleet != "" && facts[3][1] != fleet || facts[4][1] != c.faults {
			t.Errorf("%s: %q", c.cluster, facts[3:5])
		}
	}
}
