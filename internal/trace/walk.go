package trace

import (
	"fmt"
	"hash"
	"io"

	"github.com/reprise-sim/reprise/internal/base/files/checksum"
	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
)

// rowGroup holds consecutive rows of one file that belong to one task.
type rowGroup[R any] struct {
	label  Label
	rows   []R
	places []rowPosition
}

type rowPosition struct {
	Place
	offset int64
}

// rowObserver is notified of rows that belong to no group. An error from it ends the walk.
type rowObserver interface {
	onBadRow(f *Fault) error
	onSkippedRow(reason string) error
}

// fileWalker reads one file sequentially, group by group.
type fileWalker[R any] struct {
	input  *Input
	reader RowReader[R]
	rowObserver
	lines linefile.Rows
	file  io.Closer
	group rowGroup[R]
	// The rows read so far and their places. They form the current group, plus the first row of the
	// next group if hasLookahead is set.
	rows         []R
	places       []rowPosition
	lastLabel    Label
	hasLookahead bool
	slabs        [2]*Slab           // for this group and the next; identical unless recycling
	numBytes     int                // bytes of rows read
	checksum     *checksum.Verifier // receives every line; nil except in validation
}

// newFileWalker starts at the first row of in. If recycle is set, a group is valid only until the next read.
// If sum is not nil, it receives the file's bytes.
func newFileWalker[R any](
	in *Input, reader RowReader[R], o rowObserver, recycle bool, sum hash.Hash,
) (*fileWalker[R], error) {
	r, err := in.file.Read(sum)
	if err != nil {
		return nil, err
	}

	w := &fileWalker[R]{
		input:       in,
		reader:      reader,
		rowObserver: o,
		lines:       linefile.NewRows(r, in.rowCut),
		file:        r,
	}
	w.slabs[0] = newSlab(recycle)
	w.slabs[1] = w.slabs[0]
	if recycle {
		w.slabs[1] = newSlab(true)
	}
	return w, nil
}

// nextGroup returns the next group, or io.EOF.
func (w *fileWalker[R]) nextGroup() (*rowGroup[R], error) {
	w.releaseGroup()
	if !w.hasLookahead {
		if err := w.parseNextRow(); err != nil {
			return nil, err
		}
	}
	w.hasLookahead = false

	// Read on until a row of another task appears, which is kept for the next group.
	// A row without a task id is a group by itself.
	group, numRows := &w.group, 1
	for group.label = w.lastLabel; group.label.Task != ""; numRows++ {
		err := w.parseNextRow()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if w.lastLabel.Task != group.label.Task {
			w.hasLookahead = true
			break
		}
	}

	group.rows, group.places = w.rows[:numRows], w.places[:numRows]
	return group, nil
}

// releaseGroup releases the previous group. The memory of a read-ahead row stays valid until its own group
// is released.
func (w *fileWalker[R]) releaseGroup() {
	if last := len(w.rows) - 1; w.hasLookahead {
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

// parseNextRow appends the next usable row.
func (w *fileWalker[R]) parseNextRow() error {
	var zero R
	w.rows = append(w.rows, zero)
	row := &w.rows[len(w.rows)-1]

	for {
		line, err := w.lines.Next()
		if err != nil {
			w.rows = w.rows[:len(w.rows)-1]
			if err != io.EOF {
				err = fmt.Errorf("%v: %w", Place{w.input, w.input.linesBefore + w.lines.Number()}, err)
			}
			return err
		}

		// The checksum covers the header too, although the header is not parsed as a row.
		if w.checksum != nil {
			w.checksum.Add(line.Text)
		}
		if line.Offset < w.input.dataOffset {
			continue
		}

		w.numBytes += len(line.Text)
		place := Place{w.input, w.input.linesBefore + line.Number}
		err = w.reader.Parse(line.Text, place, row, w.slabs[0])
		if err == nil {
			w.places = append(w.places, rowPosition{place, line.Offset})
			w.lastLabel = w.reader.Label(row)
			return nil
		}

		// The row is unusable, so its slot is cleared for the next line.
		*row = zero
		err = w.reportUnusedRow(err)
		if err != nil {
			return err
		}
	}
}

// reportUnusedRow tells the observer why a row was not used. It returns any error that is not about the row.
func (w *fileWalker[R]) reportUnusedRow(err error) error {
	if err == ErrNoRow {
		return nil
	}
	switch err := err.(type) {
	case *Fault:
		return w.onBadRow(err)
	case *Refusal: // a row that holds many requests
		for _, f := range err.Faults {
			if err := w.onBadRow(f); err != nil {
				return err
			}
		}
		return nil
	case *leaveOutError:
		return w.onSkippedRow(err.reason)
	}
	return err
}

func (w *fileWalker[R]) buildTask(t *Task) error {
	return w.reader.Build(w.group.rows, t, w.slabs[0])
}

func (w *fileWalker[R]) close() error {
	w.lines.Release()
	return w.file.Close()
}
