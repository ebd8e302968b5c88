// Package table reads tables as people and spreadsheets save them.
//
// [Read] loads a small table whose cells are then read by column name; [Table.Err]
// reports every bad cell with file, line and column. Streaming readers use the
// parts: [FindHeader], [Header.Cells], [Header.Number], [Header.Whole] and [Date].
// Titles, comments, separators and number formats are recognized from the content.
package table

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Table is a CSV file held in memory.
type Table struct {
	file    string
	layout  *Header
	columns map[string]int // -1 caches a failed lookup
	header  []string
	rows    [][]string
	lines   []int
	errs    []error
	wrong   cell            // last cell reported
	absent  map[string]bool // missing columns already reported
}

// cell identifies a cell.
type cell struct {
	row    int
	column string
}

// errorCell matches a row that starts with a spreadsheet's error value, not with a comment.
var errorCell = regexp.MustCompile(`^#(N/A|NV|[A-Z/0]+[!?]|##+)[,;\t|]`)

// maxErrors limits the number of reported cells.
const maxErrors = 20

// Read parses a table. file names it in errors.
func Read(file string, r io.Reader) (*Table, error) {
	text, err := textfile.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	h := FindHeader(text, nil)
	if h == nil {
		return nil, usererr.New("the file holds no table").At(file).
			Remedy("Write the column names in the first line, and the rows below it.")
	}
	t := &Table{file: file, layout: h, columns: map[string]int{}, absent: map[string]bool{}, wrong: cell{row: -1}}
	if err := t.nameColumns(); err != nil {
		return nil, err
	}
	for line, record := range Records(text) {
		if line <= h.LastLine || record[0] == '#' && !errorCell.Match(record) {
			continue
		}
		row, bad := h.Cells(record, make([]string, 0, len(h.Names)))
		if bad != nil {
			return nil, bad.Message.At(place(file, line))
		}
		if len(row) > 0 {
			t.rows, t.lines = append(t.rows, row), append(t.lines, line)
		}
	}
	if last := len(t.rows) - 1; last > 0 && IsTotal(t.rows[last]) {
		t.rows = t.rows[:last]
	}
	return t, nil
}

// nameColumns normalizes the column names to snake_case.
func (t *Table) nameColumns() error {
	for i, name := range t.layout.Names {
		words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return strings.ContainsRune(" \u00a0\n()[]", r) })
		name = strings.Join(words, "_")
		if name == "" {
			continue
		}
		if _, twice := t.columns[name]; twice {
			return usererr.New("the column %q appears twice", name).At(t.file).Remedy("Remove or rename one of them.")
		}
		t.columns[name], t.header = i, append(t.header, name)
	}
	return nil
}

// index returns the position of a column in any spelling, or -1.
func (t *Table) index(column string) int {
	i, ok := t.columns[column]
	if !ok {
		i = t.layout.Column(column)
		t.columns[column] = i
	}
	return i
}

// Embedded parses an embedded file on first use. It panics if the file is invalid.
func Embedded[T any](file string, text []byte, read func(file string, text []byte) (T, error)) func() T {
	return sync.OnceValue(func() T {
		content, err := read(file, text)
		if err != nil {
			panic(err)
		}
		return content
	})
}

// Header lists the columns in order.
func (t *Table) Header() []string { return t.header }

// ShownHeader returns the column names for a message.
func (t *Table) ShownHeader() []string { return Shown(t.layout.Names) }

// Has reports whether the column exists.
func (t *Table) Has(column string) bool { return t.index(column) >= 0 }

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.rows) }

// Rows visits all rows in order.
func (t *Table) Rows() iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		for i := range t.rows {
			if !yield(&Row{t, i}) {
				return
			}
		}
	}
}

// Err returns the errors of all cells read so far.
func (t *Table) Err() error { return errors.Join(t.errs...) }

// Row gives access to a row's cells by column name.
type Row struct {
	t *Table
	i int
}

// Line returns the row's line number, from 1.
func (r *Row) Line() int { return r.t.lines[r.i] }

// Text returns a cell. A missing column is an error.
func (r *Row) Text(column string) string {
	i := r.t.index(column)
	if i < 0 {
		if !r.t.absent[column] {
			r.Refuse(column, MissingColumn(column).Remedy("Add it beside %s.", usererr.And(r.t.ShownHeader())))
		}
		r.t.absent[column] = true
		return ""
	}
	return r.t.rows[r.i][i]
}

// Word returns a cell, or "" if the column is missing.
func (r *Row) Word(column string) string {
	if !r.t.Has(column) {
		return ""
	}
	return r.Text(column)
}

// Number parses a cell as a finite number.
func (r *Row) Number(column string) float64 {
	text, h := r.Text(column), r.t.layout
	v, ok := h.Number(text)
	switch {
	case !ok:
		r.Fail(column, strconv.Quote(text), "a finite number")
	case h.Ambiguous(text, r.t.index(column)) && (h.Separator == ';') == strings.Contains(text, "."):
		r.Refuse(column, AmbiguousNumber(text))
	case h.Units != nil && otherTimeUnit(h.Units[r.t.index(column)], column):
		unit := h.Units[r.t.index(column)]
		r.Refuse(column, usererr.New("%s is %s %s, but the column's name does not state that unit", column, text, unit).
			Remedy("Convert the values to the unit in the column's name."))
	default:
		return v
	}
	return 0
}

// otherTimeUnit reports whether unit is a unit of time that the column's name does not state.
func otherTimeUnit(unit, column string) bool {
	return slices.Contains([]string{"s", "ms", "us", "ns"}, unit) && !slices.Contains(strings.Split(column, "_"), unit)
}

// Optional is like Number, but returns 0 for an empty cell or a missing column.
func (r *Row) Optional(column string) float64 {
	if r.Word(column) == "" {
		return 0
	}
	return r.Number(column)
}

// Int parses a cell as an integer.
func (r *Row) Int(column string) int {
	text := r.Text(column)
	n, ok := r.t.layout.Whole(text, r.t.index(column))
	if !ok {
		r.Number(column) // reports non-numeric text
		r.Fail(column, text, "a whole number")
	}
	return int(n)
}

// OptionalInt is like Int, but returns 0 for an empty cell or a missing column.
func (r *Row) OptionalInt(column string) int {
	if r.Word(column) == "" {
		return 0
	}
	return r.Int(column)
}

// Flag parses a cell as a boolean. An empty cell or a missing column is false.
func (r *Row) Flag(column string) bool {
	switch strings.ToLower(Truth(r.Word(column))) {
	case "yes", "true", "1":
		return true
	case "no", "false", "0", "":
	default:
		r.Fail(column, strconv.Quote(r.Word(column)), "yes, no or empty")
	}
	return false
}

// Fail records an invalid value: "COLUMN must be VALID, but is FOUND". The caller quotes text.
func (r *Row) Fail(column, found, valid string) {
	if found == "" || found == `""` {
		found = "empty"
	}
	r.Refuse(column, usererr.Invalid(column, usererr.Words("%s", found), valid))
}

// Refuse records an error of any kind, once per cell or missing column. [usererr.This] stands for the column.
func (r *Row) Refuse(column string, message *usererr.Error) {
	at := cell{r.i, column}
	if r.t.wrong == at || r.t.absent[column] {
		return
	}
	r.t.wrong = at
	if len(r.t.errs) < maxErrors {
		r.t.errs = append(r.t.errs, message.ForSetting(column).At(place(r.t.file, r.Line())))
	}
}

// MissingColumn is the error for a header that lacks a column.
func MissingColumn(column string) *usererr.Error {
	return usererr.New("the column %s is missing", column)
}

// place returns FILE:LINE.
func place(file string, line int) string { return file + ":" + strconv.Itoa(line) }
