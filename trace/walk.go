package trace

import (
	"fmt"
	"hash"
	"io"

	"github.com/reprise-sim/reprise/internal/files/checksum"
	"github.com/reprise-sim/reprise/trace/internal/linefile"
)

// group holds consecutive rows of one file that belong to one task.
type group[R any] struct {
	label  Label
	rows   []R
	places []position
}

// position is a row's location and byte offset.
type position struct {
	Place
	offset int64
}

// observer is notified of rows that belong to no group. An error from it ends the walk.
type observer interface {
	bad(f *Fault) error
	skipped(reason string) error
}

// walk reads one file sequentially, group by group.
type walk[R any] struct {
	input  *Input
	reader RowReader[R]
	observer
	lines linefile.Rows
	file  io.Closer
	group group[R]
	// The rows read so far and their places. They form the current group, plus the first row of the
	// next group if ahead is set.
	rows   []R
	places []position
	label  Label // label of the last row read
	ahead  bool
	slabs  [2]*Slab        // for this group and the next; identical unless recycling
	text   int             // bytes of rows read
	seal   *checksum.Check // receives every line; nil except in validation
}

// newWalk starts at the first row of in. If recycle is set, a group is valid only until the next read.
// If sum is not nil, it receives the file's bytes.
func newWalk[R any](in *Input, reader RowReader[R], o observer, recycle bool, sum hash.Hash) (*walk[R], error) {
	r, err := in.file.Read(sum)
	if err != nil {
		return nil, err
	}
	w := &walk[R]{input: in, reader: reader, observer: o, lines: linefile.NewRows(r, in.cut), file: r}
	w.slabs[0] = newSlab(recycle)
	w.slabs[1] = w.slabs[0]
	if recycle {
		w.slabs[1] = newSlab(true)
	}
	return w, nil
}

// read returns the next group, or io.EOF.
func (w *walk[R]) read() (*group[R], error) {
	w.releaseGroup()
	if !w.ahead {
		if err := w.parse(); err != nil {
			return nil, err
		}
	}
	w.ahead = false
	g, n := &w.group, 1
	for g.label = w.label; g.label.Task != ""; n++ {
		err := w.parse()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if w.label.Task != g.label.Task {
			w.ahead = true
			break
		}
	}
	g.rows, g.places = w.rows[:n], w.places[:n]
	return g, nil
}

// releaseGroup releases the previous group. The memory of a read-ahead row stays valid until its own group
// is released.
func (w *walk[R]) releaseGroup() {
	if last := len(w.rows) - 1; w.ahead {
		w.rows[0], w.places[0] = w.rows[last], w.places[last]
		w.rows, w.places = w.rows[:1], w.places[:1]
	} else {
		w.rows, w.places = w.rows[:0], w.places[:0]
	}
	if w.slabs[0] != w.slabs[1] {
		w.slabs[0], w.slabs[1] = w.slabs[1], w.slabs[0]
		w.slabs[0].reset()
	}
}

// parse appends the next usable row.
func (w *walk[R]) parse() error {
	var none R
	w.rows = append(w.rows, none)
	row := &w.rows[len(w.rows)-1]
	for {
		line, err := w.lines.Next()
		if err != nil {
			w.rows = w.rows[:len(w.rows)-1]
			if err != io.EOF {
				err = fmt.Errorf("%v: %w", Place{w.input, w.lines.Number()}, err)
			}
			return err
		}
		if w.seal != nil {
			w.seal.Add(line.Text)
		}
		if line.Offset < w.input.first {
			continue
		}
		w.text += len(line.Text)
		at := Place{w.input, line.Number}
		err = w.reader.Parse(line.Text, at, row, w.slabs[0])
		if err == nil {
			w.places = append(w.places, position{at, line.Offset})
			w.label = w.reader.Label(row)
			return nil
		}
		*row = none
		err = w.observe(err)
		if err != nil {
			return err
		}
	}
}

// observe reports an unused row to the observer.
func (w *walk[R]) observe(err error) error {
	if err == ErrNoRow {
		return nil
	}
	switch err := err.(type) {
	case *Fault:
		return w.bad(err)
	case *Refusal: // a row that holds many requests
		for _, f := range err.Faults {
			if err := w.bad(f); err != nil {
				return err
			}
		}
		return nil
	case *leaveOut:
		return w.skipped(err.reason)
	}
	return err
}

// build assembles the task of the current group.
func (w *walk[R]) build(t *Task) error {
	return w.reader.Build(w.group.rows, t, w.slabs[0])
}

func (w *walk[R]) close() error {
	w.lines.Release()
	return w.file.Close()
}
