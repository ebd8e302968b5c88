package screen

import (
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// Columns returns the width of a text on a screen.
func Columns(s string) int { return text.StringWidthWithoutEscSequences(s) }

// grid lays out a table's cells on a screen. Cells are never broken, except for long names and a last
// column of words.
type grid struct {
	heads, rows      [][]Cell // heads has a row for each line of the head
	width, gap       int
	colour, numbered bool
	short            *strings.Replacer
}

// leastGap is the space between columns, unless less of it saves dividing the table.
const leastGap = 2

// leastProse is the narrowest column in which words are wrapped. With less room, they go below their row.
const leastProse = 24

// leastRemark is the room for a last column without a head. It holds a verdict such as "slower".
const leastRemark = 6

// longName is the width from which the names of rows may be broken.
const longName = 30

func newGrid(t *Table, width int) *grid {
	printable := func(row []Cell) []Cell {
		row = slices.Clone(row)
		for i := range row {
			row[i].Text = human.Printable(row[i].Text)
		}
		return row
	}
	g := &grid{width: width, gap: max(t.Gap, leastGap), colour: t.Colour, numbered: t.Numbered, short: t.Short}
	if t.Head != nil {
		g.heads = [][]Cell{printable(t.Head)}
	}
	for _, row := range t.Rows {
		g.rows = append(g.rows, printable(row))
	}
	return g
}

func (g *grid) all() [][]Cell { return slices.Concat(g.heads, g.rows) }

func (g *grid) columns() (n int) {
	for _, row := range g.all() {
		n = max(n, len(row))
	}
	return n
}

func columnWidth(rows [][]Cell, column int) (width int) {
	for _, row := range rows {
		if column < len(row) {
			width = max(width, Columns(row[column].Text))
		}
	}
	return width
}

// isProse reports whether a column is the last one and holds words. A short one with a head, such as
// a yes or no, stays in its row like a figure.
func (g *grid) isProse(column int) bool {
	if column == 0 || column < g.columns()-1 {
		return false
	}
	isShort := columnWidth(g.heads, column) > 0 && columnWidth(g.all(), column) <= leastRemark
	return !isShort && slices.ContainsFunc(g.all(), func(row []Cell) bool { return column < len(row) && row[column].Style != "" })
}

// need returns the width of the whole table, if a last column of words gets at most prose.
func (g *grid) need(gap, prose int) int {
	need := -gap
	for i := range g.columns() {
		width := columnWidth(g.all(), i)
		if g.isProse(i) {
			width = min(width, prose)
		}
		need += gap + width
	}
	return need
}

// narrow makes the table narrower step by step, until it fits.
func (g *grid) narrow() {
	prose := leastProse
	shortenRemarks := func() {
		if g.heads != nil && columnWidth(g.heads, g.columns()-1) == 0 {
			prose = leastRemark
		}
	}
	breakNames := func() { g.breakNames(g.need(g.gap, prose) - g.width) }
	for _, step := range []func(){func() { g.gap = leastGap }, g.wrapHead, g.abbreviate, shortenRemarks, g.squeeze, breakNames} {
		if g.need(g.gap, prose) <= g.width {
			return
		}
		step()
	}
}

// squeeze leaves one space between the columns, if the table then fits.
func (g *grid) squeeze() {
	if g.heads != nil && g.need(1, math.MaxInt) <= g.width {
		g.gap = 1
	}
}

// breakNames saves up to excess columns by continuing long names on further lines.
func (g *grid) breakNames(excess int) {
	if g.heads == nil {
		return
	}
	room := max(min(longName, g.width/2), columnWidth(g.rows, 0)-excess, 2)
	var rows [][]Cell
	for _, row := range g.rows {
		rows = append(rows, row)
		if len(row) == 0 || Columns(strings.TrimSpace(row[0].Text)) <= room {
			continue
		}
		lines := cut(row[0].Text, room)
		row[0].Text = lines[0]
		for _, line := range lines[1:] {
			rows = append(rows, []Cell{{Text: line}})
		}
	}
	g.rows = rows
}

// cut breaks a text between words, and inside those that are wider than width.
func cut(s string, width int) (lines []string) {
	for _, line := range human.Wrap(s, width) {
		piece := ""
		for _, r := range line {
			if Columns(piece+string(r)) > width {
				lines = append(lines, piece)
				piece = ""
			}
			piece += string(r)
		}
		lines = append(lines, piece)
	}
	return lines
}

// wrapHead breaks the heads that are wider than their figures, and aligns them at the bottom.
func (g *grid) wrapHead() {
	if g.heads == nil {
		return
	}
	head := g.heads[0]
	g.heads = nil
	for i, c := range head {
		lines := human.Wrap(c.Text, max(columnWidth(g.rows, i), (Columns(c.Text)+1)/2))
		for len(g.heads) < len(lines) {
			g.heads = slices.Insert(g.heads, 0, make([]Cell, len(head)))
		}
		for k, line := range lines {
			g.heads[len(g.heads)-len(lines)+k][i] = Cell{Text: line, Style: c.Style}
		}
	}
}

func (g *grid) abbreviate() {
	for _, row := range g.rows {
		if len(row) > 0 && g.short != nil {
			row[0].Text = g.short.Replace(row[0].Text)
		}
	}
}

// parts divides the columns into as few parts as fit the screen, of even widths.
func (g *grid) parts() [][]int {
	fewest := g.divide(g.width)
	if len(fewest) == 1 {
		return fewest
	}
	return g.divide(sort.Search(g.width, func(width int) bool { return len(g.divide(width)) <= len(fewest) }))
}

// names returns the columns that name the rows, and their width: the first, and as many of the
// columns of words after it as leave room for any other column.
func (g *grid) names() (columns []int, width int) {
	columns, width = []int{0}, columnWidth(g.all(), 0)
	var head []Cell
	if g.heads != nil {
		head = g.heads[len(g.heads)-1]
	}
	for i := 1; i < len(head)-1 && head[i].Style != ""; i++ {
		wider := width + g.gap + columnWidth(g.all(), i)
		widest := 0
		for k := i + 1; k < len(head); k++ {
			if !g.isProse(k) {
				widest = max(widest, columnWidth(g.all(), k))
			}
		}
		if wider+g.gap+widest > g.width {
			break
		}
		columns, width = append(columns, i), wider
	}
	return columns, width
}

// divide fills parts of a width with columns. Each part begins with the names of the rows.
func (g *grid) divide(width int) [][]int {
	names, first := g.names()
	parts, used := [][]int{slices.Clone(names)}, first
	for i := len(names); i < g.columns(); i++ {
		need := g.gap + columnWidth(g.all(), i)
		if i > len(names) && !g.isProse(i) && used+need > width {
			parts, used = append(parts, slices.Clone(names)), first
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], i)
		used += need
	}
	return parts
}

// lines prints some of the columns.
func (g *grid) lines(columns []int) (lines []string) {
	widths, prose := make([]int, len(columns)), g.isProse(columns[len(columns)-1])
	for k, i := range columns {
		widths[k] = columnWidth(g.all(), i)
	}
	for n, row := range g.all() {
		var line string
		var below []string
		for k, i := range columns {
			switch {
			case i >= len(row):
			case prose && k == len(columns)-1:
				line, below = g.addProse(line, row[i])
			default:
				line += g.pad(row[i], widths[k], i == 0 && !g.numbered) + strings.Repeat(" ", g.gap)
			}
		}
		line = strings.TrimRight(line, " ")
		if line != "" || n >= len(g.heads) {
			lines = append(lines, line)
		}
		lines = append(lines, below...)
	}
	return lines
}

// addProse ends a line with words, and returns the further lines that they need.
func (g *grid) addProse(line string, c Cell) (string, []string) {
	indent := Columns(line)
	if indent+Columns(c.Text) <= g.width {
		return line + g.ink(c.Text, c.Style), nil
	}
	room := g.width - indent
	beside := room >= leastProse && !slices.ContainsFunc(human.Wrap(c.Text, room), func(part string) bool { return Columns(part) > room })
	if !beside {
		indent = 2
	}
	var below []string
	for i, part := range human.Wrap(c.Text, g.width-indent) {
		if i == 0 && beside {
			line += g.ink(part, c.Style)
		} else {
			below = append(below, strings.Repeat(" ", indent)+g.ink(part, c.Style))
		}
	}
	return line, below
}

func (g *grid) pad(c Cell, width int, left bool) string {
	space := strings.Repeat(" ", width-Columns(c.Text))
	if left || c.Style != "" {
		return g.ink(c.Text, c.Style) + space
	}
	return space + c.Text
}

var colours = map[string]text.Color{Good: text.FgGreen, Bad: text.FgRed}

func (g *grid) ink(s, style string) string {
	if ink, ok := colours[style]; ok && g.colour {
		return ink.Sprint(s)
	}
	return s
}
