// Package report prints runs and comparisons as text, Markdown, CSV, SVG, an HTML page and llm-d's
// benchmark report.
//
// Numbers become a [Table] or a [Plot] once, and each format only lays those out.
package report

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

// Table is a table of formatted cells. Without a head it is a list of names and sentences.
type Table struct {
	Title string
	Head  []Cell
	Rows  [][]Cell // nil separates groups of rows
	Note  string
	Run   int // 1-based run that it describes; 0 for all
}

// Cell is a cell of a table.
type Cell struct {
	Text  string
	Help  string // definition
	Style string // "" for numbers
	Key   string // path of the number in summary.json
	Run   int    // as in Table
}

// Styles of cells. All of them are aligned left.
const (
	words   = "words"
	good    = "good"
	bad     = "bad"
	differs = "differs" // between runs
)

func cells(texts ...string) []Cell {
	row := make([]Cell, len(texts))
	for i, t := range texts {
		row[i].Text = t
	}
	return row
}

func (t *Table) add(row ...Cell) { t.Rows = append(t.Rows, row) }

// addText adds a labelled row of text, unless the text is empty.
func (t *Table) addText(name, sentence string) {
	if sentence != "" {
		t.add(Cell{Text: name}, Cell{Text: sentence, Style: words})
	}
}

// WriteText prints tables for a terminal. Colour marks verdicts only.
func WriteText(w io.Writer, tables []Table, colour bool) error {
	var blocks []string
	for _, t := range tables {
		var b strings.Builder
		if t.Title != "" {
			b.WriteString(textfile.Printable(t.Title) + "\n")
		}
		rows := t.Rows
		if t.Head != nil {
			rows = slices.Concat([][]Cell{t.Head}, rows)
		}
		alignRows(&b, rows, colour)
		if t.Note != "" {
			b.WriteString(textfile.Printable(t.Note) + "\n")
		}
		blocks = append(blocks, b.String())
	}
	_, err := io.WriteString(w, strings.Join(blocks, "\n"))
	return err
}

var colours = map[string]text.Color{good: text.FgGreen, bad: text.FgRed}

func alignRows(b *strings.Builder, rows [][]Cell, colour bool) {
	widths := map[int]int{}
	for _, row := range rows {
		for i, c := range row {
			widths[i] = max(widths[i], text.StringWidthWithoutEscSequences(textfile.Printable(c.Text)))
		}
	}
	for _, row := range rows {
		line := make([]string, len(row))
		for i, c := range row {
			shown := textfile.Printable(c.Text)
			pad := strings.Repeat(" ", widths[i]-text.StringWidthWithoutEscSequences(shown))
			if ink, ok := colours[c.Style]; ok && colour {
				shown = ink.Sprint(shown)
			}
			if line[i] = pad + shown; i == 0 || c.Style != "" {
				line[i] = shown + pad
			}
		}
		b.WriteString(strings.TrimRight(strings.Join(line, "   "), " ") + "\n")
	}
}

// markdown escapes text. An underscore inside a word has no meaning and stays as it is.
var markdown = strings.NewReplacer(`\`, `\\`, "|", `\|`, "*", `\*`, "`", "\\`", "[", `\[`, "]", `\]`, "~", `\~`, "$", `\$`,
	" _", ` \_`, "<", "&lt;", "&", "&amp;", "@", "@&#8203;")

func escapeMarkdown(s string) string {
	return strings.TrimSpace(markdown.Replace(" " + textfile.Printable(s)))
}

// WriteMarkdown prints tables for a pull request.
func WriteMarkdown(w io.Writer, tables []Table) error {
	var blocks []string
	for _, t := range tables {
		if t.Title != "" {
			blocks = append(blocks, "**"+escapeMarkdown(t.Title)+"**\n")
		}
		if blocks = append(blocks, t.markdown()); t.Note != "" {
			blocks = append(blocks, escapeMarkdown(t.Note)+"\n")
		}
	}
	_, err := io.WriteString(w, strings.Join(blocks, "\n"))
	return err
}

func (t *Table) markdown() string {
	var b strings.Builder
	if t.Head == nil {
		for _, row := range t.Rows {
			b.WriteString("- **" + escapeMarkdown(cmp.Or(row[0].Text, "and")) + "**: " + escapeMarkdown(row[1].Text) + "\n")
		}
		return b.String()
	}
	rule := make([]Cell, len(t.Head))
	for i, c := range t.Head {
		if rule[i].Text = "--:"; i == 0 || c.Style != "" {
			rule[i].Text = "---"
		}
	}
	for _, row := range slices.Concat([][]Cell{t.Head, rule}, t.Rows) {
		for _, c := range row {
			shown := escapeMarkdown(c.Text)
			if c.Style == good || c.Style == bad {
				shown = "**" + shown + "**"
			}
			b.WriteString("| " + shown + " ")
		}
		if row != nil {
			b.WriteString("|\n")
		}
	}
	return b.String()
}
