package screen

import "strings"

// Table is a table of formatted cells. The first column names the rows.
type Table struct {
	Head []Cell
	Rows [][]Cell // nil separates groups of rows

	Gap    int               // between columns, while there is room; at least 2
	Short  *strings.Replacer // shortens the names of rows if there is not
	Colour bool              // for Good and Bad
}

// Cell is a cell of a table.
type Cell struct {
	Text  string
	Style string // "" for numbers
}

// Styles of cells. A cell with any style is aligned left.
const (
	Words = "words"
	Good  = "good"
	Bad   = "bad"
)

// Lines lays the table out within a width. A table that is too wide is divided between its columns.
func (t *Table) Lines(width int) (lines []string) {
	g := newGrid(t, width)
	if g.columns() == 0 {
		return nil
	}
	g.narrow()
	for i, columns := range g.parts() {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, g.lines(columns)...)
	}
	return lines
}
