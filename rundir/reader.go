package rundir

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// CellError is a cell of a CSV file that cannot be read.
type CellError struct {
	File  string
	Line  int
	Field string // name of the column
	Value string
	Want  string
}

func (e *CellError) Error() string { return e.Message().Error() }

// Message returns the error as a statement.
func (e *CellError) Message() *usererr.Error {
	return usererr.Invalid(e.Field, e.Value, e.Want).At(fmt.Sprintf("%s:%d", e.File, e.Line))
}

// RequestReader reads the lines of per_request.csv.
type RequestReader struct {
	csv     *table.Resaved
	name    string
	buckets []string
	columns []*column // in file order; nil for an unknown column
	live    bool      // the file has live columns
	parts   bool      // the file has the [RequestParts] columns
	close   func() error
	loss    metrics.Loss   // scratch
	images  metrics.Images // likewise
}

// NewRequestReader starts reading. name appears in errors, and buckets lists the bucket names by
// id. Columns are found by name. Unknown columns are ignored, and those of live runs are optional.
func NewRequestReader(r io.Reader, name string, buckets []string) (*RequestReader, error) {
	t, err := table.OpenResaved(name, r, columns[0].name)
	if err != nil {
		return nil, err
	}
	in := &RequestReader{csv: t, name: name, buckets: buckets, close: func() error { return nil }}
	in.columns = make([]*column, len(t.Names))
	for i := range columns {
		at := t.Column(columns[i].name)
		if at < 0 {
			return nil, table.MissingColumn(columns[i].name).At(name + ":1")
		}
		in.columns[at] = &columns[i]
	}
	for i := range liveColumns {
		if at := t.Column(liveColumns[i].name); at >= 0 {
			in.columns[at], in.live = &liveColumns[i], true
		}
	}
	for i := range partColumns {
		if at := t.Column(partColumns[i].name); at >= 0 {
			in.columns[at], in.parts = &partColumns[i], true
		}
	}
	for _, c := range slices.Concat(handoffColumns, speculationColumns, fleetColumns, faultColumns,
		tierColumns, storeColumns, imageColumns, classColumns) {
		if at := t.Column(c.name); at >= 0 {
			in.columns[at] = &c
		}
	}
	return in, nil
}

// Close closes the underlying file, if any.
func (in *RequestReader) Close() error { return in.close() }

// Next reads the next line into r. It returns io.EOF at the end.
func (in *RequestReader) Next(r *Record) error {
	cells, err := in.csv.Next()
	if err != nil {
		return err
	}
	*r = Record{Split: RequestParts{Present: in.parts}}
	in.loss, r.Loss = noLoss, &in.loss
	r.Images = &in.images
	if in.live {
		r.Live = new(LiveCall)
	}
	for i, c := range in.columns {
		if c == nil {
			continue
		}
		if want := parse(in.csv.Header, cells[i], c.value(r)); want != "" {
			return in.cellError(i, c.name, cells[i], want)
		}
		if c.name == "bucket" {
			r.Bucket = int32(slices.Index(in.buckets, r.BucketName))
			if r.Bucket < 0 && r.BucketName != "" {
				return in.cellError(i, c.name, r.BucketName, "a bucket of the run ("+usererr.Or(in.buckets)+")")
			}
		}
	}
	r.keepLoss()
	r.keepImages()
	if h := r.Handoff; h != nil && h.PrefillInstance < 0 && r.CachedTokens >= 0 { // admitted in a bucket without a pair
		r.Handoff = nil
	}
	if r.CachedTokens >= 0 {
		r.Admissions = 1
	} else {
		r.CachedTokens, r.CachedMax = 0, 0
	}
	return nil
}

// cellError returns the error for cell i of the current line.
func (in *RequestReader) cellError(i int, field, value, want string) error {
	return &CellError{in.name, in.csv.LineOf(i), field, value, want}
}

// parse sets a field from its cell. For an invalid cell it returns what was expected.
func parse(h *table.Header, cell string, field any) (want string) {
	switch v := field.(type) {
	case *float64:
		return parseFloat(h, cell, v)
	case *int32:
		return parseInt(h, cell, v)
	case *optional:
		*v = -1
		if cell == "" {
			return ""
		}
		return parseInt(h, cell, (*int32)(v))
	case *string:
		*v = table.UnescapeFormula(string(textfile.UTF8([]byte(cell))))
	case *metrics.Status:
		var ok bool
		*v, ok = metrics.ParseStatus(strings.ToLower(strings.TrimSpace(cell)))
		if !ok {
			return "a known word such as completed"
		}
	case *metrics.Match:
		i := slices.Index(matchNames[:], table.Truth(cell))
		if i < 0 {
			return "true, false or empty"
		}
		*v = metrics.Match(i)
	case *Verdict:
		i := slices.Index(verdictNames[:], table.Truth(cell))
		if i < 0 {
			return "true, false or empty"
		}
		*v = Verdict(i)
	}
	return ""
}

func parseFloat(h *table.Header, cell string, v *float64) (want string) {
	*v = math.NaN()
	if cell == "" {
		return ""
	}
	x, ok := h.Number(cell)
	if !ok {
		return "a finite number or empty"
	}
	*v = x
	return ""
}

func parseInt(h *table.Header, cell string, v *int32) (want string) {
	n, ok := h.Number(cell)
	if !ok || n < 0 || n > math.MaxInt32 || n != math.Trunc(n) {
		return "a whole number from 0 to 2,147,483,647"
	}
	*v = int32(n)
	return ""
}
