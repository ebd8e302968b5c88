package page

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/text/screen"
)

func TestNoTableBreaksInsideANumber(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		width, columns := rapid.IntRange(60, 140).Draw(t, "width"), rapid.IntRange(1, 14).Draw(t, "columns")
		sentence := rapid.Custom(func(t *rapid.T) string {
			return strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"faster", "no difference", "37.5 ms", "混合"}), 0, 20).Draw(t, "words"), " ")
		})
		table := Table{
			Title: sentence.Draw(t, "title"),
			Note:  sentence.Draw(t, "note"),
			Head:  Cells(""),
		}
		for range columns {
			table.Head = append(table.Head, Cell{Text: rapid.SampledFrom([]string{"", "new", "slowest tenth: base"}).Draw(t, "head")})
		}
		var numbers []string
		for range rapid.IntRange(1, 4).Draw(t, "rows") {
			row := Cells("p90 time per output token")
			for range columns {
				numbers = append(numbers, fmt.Sprintf("−%d,%03d tok/s", rapid.IntRange(1, 999).Draw(t, "number"), len(numbers)))
				row = append(row, Cell{Text: numbers[len(numbers)-1]})
			}
			table.Add(append(row, Cell{Text: sentence.Draw(t, "verdict"), Style: Good})...)
		}
		lines := table.lines(width, rapid.Bool().Draw(t, "colour"))
		text := strings.Join(lines, "\n")
		if slices.ContainsFunc(lines, func(line string) bool { return screen.TextWidth(line) > width }) ||
			slices.ContainsFunc(numbers, func(n string) bool { return strings.Count(text, n) != 1 }) ||
			strings.Count(text, "37.5") != strings.Count(text, "37.5 ms") {
			t.Fatalf("want each number once and whole, in %d columns:\n%s", width, text)
		}
	})
}

func TestATableIsNarrowedOnlyAsFarAsNeeded(t *testing.T) {
	table := Table{Head: Cells("", "input tokens", "new")}
	table.Add(append(Cells("p90 time to first token", "1,000", "2,000"), Cell{Text: "no difference shown", Style: Words})...)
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

func TestWholeCentsHaveTwoDecimals(t *testing.T) {
	for usd, want := range map[float64]string{
		0.7:    "$0.70",
		0.07:   "$0.07",
		0.526:  "$0.526",
		0.5501: "$0.550",
		12:     "$12.00",
	} {
		if got := Dollars(usd); got != want {
			t.Errorf("%v: %s: want %s", usd, got, want)
		}
	}
}
