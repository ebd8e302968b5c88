package trace

import (
	"bytes"
	"iter"

	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
)

// Cutter is a [RowFormat] that chooses how its files are split. The default is [linefile.CutOf].
type Cutter interface {
	Cut(head []byte) linefile.Cut
}

// HeadRows iterates over the rows in an [Input.Head]. The last row may be incomplete.
// A row is valid until the next iteration.
func HeadRows(head []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		rows := linefile.NewRows(bytes.NewReader(head), linefile.CutOf(head))
		defer rows.Release()
		for {
			if row, err := rows.Next(); err != nil || !yield(row.Text) {
				return
			}
		}
	}
}

func (t *rowTrace[R]) chooseCut(in *Input) error {
	if in.inheritsCut {
		return nil
	}

	head, err := in.Head()
	if c, ok := t.format.(Cutter); ok {
		in.rowCut = c.Cut(head)
	} else {
		in.rowCut = linefile.CutOf(head)
	}
	return err
}
