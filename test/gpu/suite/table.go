//go:build linux

package suite

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

// section orders the rows of the table.
type section int

const (
	exactnessSection section = iota
	costSection
	paperSection
	cacheSection
	ttftSection
	tpotSection
	targetSection
)

// row is one check, and what it is compared with.
type row struct {
	section          section
	check, reference string
}

// Table has a row for each check, and a column for each model.
type Table struct {
	GPU, VLLMVersion string

	modelNames []string
	rows       []row
	cells      map[cellKey]string
}

type cellKey struct{ check, modelName string }

func (t *Table) addModel(name string) { t.modelNames = append(t.modelNames, name) }

func (t *Table) set(r row, modelName, cell string) {
	if t.cells == nil {
		t.cells = map[cellKey]string{}
	}
	t.cells[cellKey{r.check, modelName}] = cell

	if slices.Contains(t.rows, r) {
		return
	}

	// A row that only this model has follows the last one that this model has filled.
	after := len(t.rows)
	for after > 0 && t.Cell(t.rows[after-1].check, modelName) == "" {
		after--
	}
	t.rows = slices.Insert(t.rows, after, r)
}

// Cell returns a model's result in a check, or "" if it has none.
func (t *Table) Cell(check, modelName string) string { return t.cells[cellKey{check, modelName}] }

// String returns the table in Markdown, with what a reader must know about it.
func (t *Table) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "vLLM %s on %s, with dummy weights. ", cmp.Or(t.VLLMVersion, "of an unknown version"), t.GPU)
	text.WriteString("These choose their experts about evenly.\n")
	text.WriteString("The loads are predicted with latency.routing=uniform before the fit, and with random after it.\n")
	text.WriteString("Times are medians. An error is that of the prediction, relative to the measurement.\n\n")

	columns := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	writeLine := func(cells []string) { fmt.Fprintf(columns, "| %s\t|\n", strings.Join(cells, "\t| ")) }
	writeLine(append([]string{"check", "against"}, t.modelNames...))
	writeLine(slices.Repeat([]string{"---"}, 2+len(t.modelNames)))

	bySection := func(a, b row) int { return cmp.Compare(a.section, b.section) }
	for _, r := range slices.SortedStableFunc(slices.Values(t.rows), bySection) {
		cells := []string{r.check, r.reference}
		for _, name := range t.modelNames {
			cells = append(cells, t.Cell(r.check, name))
		}
		writeLine(cells)
	}

	// A strings.Builder does not fail.
	_ = columns.Flush()
	return text.String()
}

func formatMs(ms float64) string {
	if ms >= 100 {
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%#.3g ms", ms)
}

// formatErrors puts the errors of predictions behind the text of a measurement.
func formatErrors(measuredText string, measured float64, predictions ...float64) string {
	var percentages []string
	for _, predicted := range predictions {
		percentages = append(percentages, fmt.Sprintf("%+.0f %%", percentAbove(predicted, measured)))
	}
	return fmt.Sprintf("%s (%s)", measuredText, strings.Join(percentages, ", "))
}

func percentAbove(value, base float64) float64 { return 100 * (value/base - 1) }
