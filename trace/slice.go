package trace

import (
	"context"
	"io"
	"math"
	"strconv"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Slice skips offset tasks of src and yields the next n. Tasks stay whole and keep their times.
// Closing the slice closes src.
func Slice(src Source, offset, n int) Source {
	return &slice{src: src, skip: offset, left: n}
}

type slice struct {
	src        Source
	skip, left int
}

func (s *slice) Next() (*Task, error) {
	for ; s.skip > 0; s.skip-- {
		if _, err := s.src.Next(); err != nil {
			return nil, err
		}
	}
	if s.left <= 0 {
		return nil, io.EOF
	}
	s.left--
	return s.src.Next()
}

func (s *slice) Close() error { return s.src.Close() }

// Between yields the tasks of src released in [fromMs, toMs). Tasks stay whole, even if they
// continue past toMs, and keep their times. A task without a time is an error. Closing it closes
// src.
func Between(src Source, fromMs, toMs float64) Source {
	return &between{src, fromMs, toMs}
}

type between struct {
	src      Source
	from, to float64
}

func (s *between) Next() (*Task, error) {
	for {
		t, err := s.src.Next()
		if err != nil {
			return nil, err
		}
		switch {
		case math.IsNaN(t.ReleaseMs):
			return nil, usererr.New("tasks cannot be chosen by time, because task %s has no time", t.ID)
		case t.ReleaseMs >= s.to:
			return nil, io.EOF
		case t.ReleaseMs >= s.from:
			return t, nil
		}
	}
}

func (s *between) Close() error { return s.src.Close() }

// Until wraps src so that Next returns ctx's error once ctx is done. Closing it closes src.
func Until(ctx context.Context, src Source) Source { return &until{src, ctx} }

type until struct {
	src Source
	ctx context.Context
}

func (s *until) Next() (*Task, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	return s.src.Next()
}

func (s *until) Close() error { return s.src.Close() }

// Redact strips messages, tool arguments and tool results from src. A replay needs only ids and times.
// Closing the result closes src.
func Redact(src Source) Source { return redacted{src, map[string]string{"": ""}} }

type redacted struct {
	src       Source
	instances map[string]string // the number that stands for each name, which may be an address
}

func (s redacted) Next() (*Task, error) {
	t, err := s.src.Next()
	if err != nil {
		return nil, err
	}
	for i := range t.Nodes {
		if d := t.Nodes[i].Details; d != nil {
			d.Messages = nil
			d.Args = nil
			d.Result = nil
			s.numberInstance(d.Recorded)
		}
	}
	return t, nil
}

func (s redacted) numberInstance(r *Recorded) {
	if r == nil {
		return
	}
	if _, seen := s.instances[r.Instance]; !seen {
		s.instances[r.Instance] = strconv.Itoa(len(s.instances))
	}
	r.Instance = s.instances[r.Instance]
}

func (s redacted) Close() error { return s.src.Close() }
