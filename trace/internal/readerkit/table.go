package readerkit

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

func findHeader(head []byte, columns []string) *table.Header {
	keys := make([]string, len(columns))
	for i, name := range columns {
		keys[i] = table.Key(name)
	}
	return table.FindHeader(head, func(key string) bool { return slices.Contains(keys, key) })
}

// HasColumns reports whether head starts a table with all the columns.
func HasColumns(head []byte, columns ...string) bool {
	h := findHeader(head[:min(len(head), 1<<14)], columns)
	return h != nil && !slices.ContainsFunc(columns, func(name string) bool { return h.Column(name) < 0 })
}

// OpenTable is [Format.Open] for CSV files. Every row must fill the needed columns.
func (f *Format[R]) OpenTable(inputs []*trace.Input, needed []string, parse func(*Pass, *Cells, *R) error) (trace.Trace, error) {
	t := &tableRows[R]{f, parse, map[*trace.Input]layout{}}
	for _, in := range inputs {
		head, skipped, err := in.HeadAt()
		if err != nil {
			return nil, err
		}
		h := cmp.Or(findHeader(head, needed), &table.Header{Line: 1})
		for _, name := range needed {
			if len(head) > 0 && h.Column(name) < 0 {
				at := trace.Place{File: in, Line: skipped + int32(h.Line)}
				columns := fmt.Sprintf("%q", table.Shown(h.Names))
				message := table.MissingColumn(name).Remedy("Add it to the header, which has %s.", columns)
				return nil, at.Fault("header", columns, "a column "+name).Worded(message)
			}
		}
		t.files[in] = layout{h, skipped + int32(h.LastLine), needed}
	}
	return trace.OpenRows(inputs, t)
}

type layout struct {
	header   *table.Header
	lastLine int32 // last line of the header
	needed   []string
}

// tableRows implements [trace.RowFormat].
type tableRows[R any] struct {
	*Format[R]
	parse func(*Pass, *Cells, *R) error
	files map[*trace.Input]layout
}

func (t *tableRows[R]) Name() string                            { return t.Header.Format }
func (t *tableRows[R]) Cut([]byte) trace.Cut                    { return trace.Records }
func (t *tableRows[R]) Begin([]byte, trace.Place) (bool, error) { return false, nil }

func (t *tableRows[R]) NewReader() trace.RowReader[R] {
	return &tableReader[R]{reader: t.newReader(), rows: t}
}

type tableReader[R any] struct {
	*reader[R]
	rows  *tableRows[R]
	cells Cells
}

func (r *tableReader[R]) Parse(line []byte, at trace.Place, row *R, slab *trace.Slab) error {
	c := &r.cells
	if at.File != c.at.File {
		c.layout, c.index = r.rows.files[at.File], map[string]int{}
	}
	r.At = at
	r.Slab = slab
	c.at = at
	c.fault = nil
	if at.Line <= c.lastLine {
		return trace.ErrNoRow
	}
	var bad *table.Mismatch
	c.cells, bad = c.header.Cells(line, c.cells)
	switch {
	case bad != nil:
		return at.Fault("", bad.Found, bad.Want).Worded(bad.Message)
	case len(c.cells) == 0:
		return trace.ErrNoRow
	case table.IsTotal(c.cells):
		return trace.LeaveOut("a row of totals")
	}
	err := r.rows.parse(r.Pass, c, row)
	if err == nil && r.samplesRow() {
		c.see(&r.unread)
	}
	return cmp.Or(c.fault, err)
}

// see shows the cells of the columns that the reader has not asked for.
func (c *Cells) see(u *Unread) {
	asked := slices.Collect(maps.Values(c.index))
	for i, name := range c.header.Names {
		if !slices.Contains(asked, i) {
			u.See(name, []byte(c.cells[i]))
		}
	}
}

// Cells is a row of a table. Reading a bad cell records the row's fault.
type Cells struct {
	layout
	at    trace.Place
	index map[string]int
	cells []string
	fault error
}

// Text returns a cell, "" if the table lacks the column.
func (c *Cells) Text(column string) string {
	i, ok := c.index[column]
	if !ok {
		i = c.header.Column(column)
		c.index[column] = i
	}
	if i < 0 {
		return ""
	}
	switch c.cells[i] {
	case "NULL", "null", "NaN", "nan", "NA", "N/A", "n/a", "#N/A", "None", "-", `\N`: // how exporters write an empty cell
		return ""
	}
	return table.UnescapeFormula(c.cells[i])
}

// Fail records an invalid value in a column.
func (c *Cells) Fail(column, want string) { c.refuse(column, want, nil) }

// refuse is [Cells.Fail] with a message, which may be nil.
func (c *Cells) refuse(column, want string, message *usererr.Error) {
	if c.fault == nil {
		c.fault = c.at.Fault(column, strconv.Quote(c.Text(column)), want).Worded(message)
	}
}

func (c *Cells) absent(column string) bool {
	return c.Text(column) == "" && !slices.Contains(c.needed, column)
}

// Count returns a whole number, 0 for an empty optional cell.
func (c *Cells) Count(column string) int32 {
	if c.absent(column) {
		return 0
	}
	n, ok := c.header.Whole(c.Text(column), c.index[column])
	if !ok || n < 0 || n > math.MaxInt32 {
		c.Fail(column, "a whole number from 0 to 2,147,483,647")
		return 0
	}
	return int32(n)
}

// Time returns a time in ms, NaN for an empty optional cell.
func (c *Cells) Time(column string, unitMs float64) float64 {
	if c.absent(column) {
		return math.NaN()
	}
	v, ok := c.header.Number(c.Text(column))
	if c.header.Ambiguous(c.Text(column), c.index[column]) {
		c.refuse(column, table.WantUnambiguous, table.AmbiguousNumber(c.Text(column)))
	}
	if !ok || v < 0 || v*unitMs > trace.MaxMs {
		c.Fail(column, "a time of 0 or more")
	}
	return jsonrow.Micros(v * unitMs)
}
