// Package readerkit holds the code shared by readers of public formats. A reader defines a [Format] that
// parses rows and builds tasks; [trace.OpenRows] does the rest.
package readerkit

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// Options are the user's settings for a reader. Zero values select the format's defaults.
type Options struct {
	BlockSize     int
	IDs, IDsCover string
	Prompts       string
	Sessions      bool
	OutputTokens  int
	Plain         bool // every row is a request
}

// Format describes a format of JSON rows. R is a parsed row.
type Format[R any] struct {
	// Header has the format's name and its rules for block ids, times and prompts.
	Header trace.Header
	// Cut overrides [trace.CutOf]. Optional.
	Cut func(head []byte) trace.Cut
	// JSON converts a row to JSON before Parse. Optional.
	JSON func(row []byte, at trace.Place) ([]byte, error)
	// Begin sees the first row of each file and reports whether it is a header. Optional.
	Begin func(p *Pass, v jsonrow.Value) bool
	// Parse reads a row. Faults of v need not be returned.
	Parse func(p *Pass, v jsonrow.Value, row *R) error
	Label func(row *R) trace.Label
	Build func(p *Pass, rows []R, t *trace.Task) error

	first    *Pass        // the validation pass, which alone sees the rows that are left out
	originMs float64      // set by the validation pass
	sizeFrom *trace.Input // the file whose header stated the block size, or nil
}

// Tasks returns a format with one task per row.
func Tasks(h trace.Header, parse func(p *Pass, v jsonrow.Value, t *trace.Task) error) *Format[trace.Task] {
	return &Format[trace.Task]{
		Header: h,
		Parse:  parse,
		Label:  func(t *trace.Task) trace.Label { return trace.Label{Named: true, TimeMs: t.ReleaseMs} },
		Build:  func(_ *Pass, rows []trace.Task, t *trace.Task) error { *t = rows[0]; return nil },
	}
}

// Open validates the inputs and returns their trace.
func (f *Format[R]) Open(inputs []*trace.Input, o Options) (trace.Trace, error) {
	h := &f.Header
	h.BlockSize = cmp.Or(o.BlockSize, h.BlockSize)
	h.IDs = cmp.Or(o.IDs, h.IDs)
	h.IDsCover = cmp.Or(o.IDsCover, h.IDsCover)
	t, err := trace.OpenRows(inputs, &jsonRows[R]{f})
	if err != nil {
		return nil, err
	}
	return shift(t, f.originMs), nil
}

// jsonRows implements [trace.RowFormat].
type jsonRows[R any] struct {
	*Format[R]
}

func (f *jsonRows[R]) Name() string { return f.Header.Format }

func (f *jsonRows[R]) Cut(head []byte) trace.Cut {
	if f.Format.Cut == nil {
		return trace.CutOf(head)
	}
	return f.Format.Cut(head)
}

func (f *jsonRows[R]) Begin(first []byte, at trace.Place) (bool, error) {
	if f.Format.Begin == nil {
		return false, nil
	}
	p := Pass{At: at, Header: f.Header, sizeFrom: f.sizeFrom}
	v := p.tree.Parse(first)
	header := !p.Failed() && f.Format.Begin(&p, v)
	f.Header = p.Header
	f.sizeFrom = p.sizeFrom
	return header, p.refusal()
}

func (f *jsonRows[R]) NewReader() trace.RowReader[R] { return f.newReader() }

func (f *Format[R]) newReader() *reader[R] {
	p := newPass(f.Header)
	p.sizeFrom = f.sizeFrom
	if f.first == nil {
		f.first = p
	}
	return &reader[R]{f, p}
}

// reader implements [trace.RowReader].
type reader[R any] struct {
	format *Format[R]
	*Pass
}

func (r *reader[R]) Parse(line []byte, at trace.Place, row *R, slab *trace.Slab) (err error) {
	r.At, r.Slab = at, slab
	if r.format.JSON != nil {
		line, err = r.format.JSON(line, at)
		if err != nil {
			return err
		}
	}
	if v := r.tree.Parse(line); !r.Failed() {
		err = r.format.Parse(r.Pass, v, row)
		if err == nil && r.samplesRow() {
			for name, value := range r.tree.Unasked {
				r.unread.See(name, value)
			}
		}
	}
	return cmp.Or(r.refusal(), err)
}

func (r *reader[R]) Label(row *R) trace.Label { return r.format.Label(row) }

func (r *reader[R]) Build(rows []R, t *trace.Task, slab *trace.Slab) error {
	r.Slab = slab
	return r.built(t, r.format.Build(r.Pass, rows, t))
}

func (r *reader[R]) Describe(h *trace.Header, report *trace.Report) error {
	if !math.IsInf(r.originMs, 1) {
		r.format.originMs = r.originMs
	}
	report.Failed = r.format.first.failed
	return r.describe(h, report)
}
