package experts

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/trace"
)

// Along wraps dst so that writing a task also copies its expert ids from from to a new file at path.
// Closing the result closes from.
func Along(dst trace.Sink, path string, from *File) (trace.Sink, error) {
	to, err := Create(filepath.Join(filepath.Dir(path), ".new."+filepath.Base(path)))
	if err != nil {
		return nil, errors.Join(err, from.Close())
	}
	return &along{dst, path, from, to}, nil
}

type along struct {
	trace.Sink
	path string
	from *File
	to   *Writer
}

func (a *along) Write(t *trace.Task) error {
	for i := range t.Nodes {
		d := t.Nodes[i].Details
		if d == nil || d.Experts == nil {
			continue
		}
		_, known := a.from.tables[d.Experts.Key]
		if _, written := a.to.tensors[d.Experts.Key]; !known || written {
			continue
		}
		table, err := a.from.Table(d.Experts.Key)
		if err == nil {
			err = a.to.Add(d.Experts.Key, table)
		}
		if err != nil {
			return err
		}
	}
	return a.Sink.Write(t)
}

// Close commits both files or neither. Earlier ones stay until both are whole.
func (a *along) Close() error {
	if err := errors.Join(a.to.Close(), a.from.Close()); err != nil {
		return errors.Join(err, a.Sink.Abort())
	}
	if err := a.Sink.Close(); err != nil {
		return errors.Join(err, os.Remove(a.to.path))
	}
	return os.Rename(a.to.path, a.path)
}

func (a *along) Abort() error { return errors.Join(a.to.Abort(), a.from.Close(), a.Sink.Abort()) }
