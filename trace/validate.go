package trace

import (
	"crypto/sha256"
	"io"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/token"
)

// validation is the first pass over a trace. It reads every row once, sequentially.
type validation[R any] struct {
	*tally[R]
	rows       int // rows read
	leftOut    []LeftOut
	outOfOrder int
	refused    Refusal
	task       Task // most recently built

	tasks     map[uint64]struct{} // hashed ids of the tasks seen
	scattered bool                // some task's rows are not contiguous
	unsorted  bool                // tasks are not in release order
}

// validate checks all rows.
func (t *rowTrace[R]) validate() (*validation[R], error) {
	s := &validation[R]{tally: newTally(t.format.NewReader()), tasks: map[uint64]struct{}{}}
	for _, in := range t.inputs {
		if err := s.file(in); err != nil {
			return nil, err
		}
	}
	if err := s.refused.orNil(); err != nil {
		return nil, err
	}
	if s.rows == 0 {
		return nil, usererr.New("the trace has %w", ErrNoRequests).At(t.names()).
			Remedy("Name a file that has a row for each request, or check the export that wrote this one.")
	}
	if s.scattered { // the tasks built so far are fragments
		return s, nil
	}
	if err := s.faults.orNil(); err != nil {
		return nil, err
	}
	if s.report.Tasks == 0 {
		return nil, allLeftOut(s.leftOut).At(t.names())
	}
	return s, nil
}

// disordered reports whether tasks need grouping or sorting.
func (s *validation[R]) disordered() bool { return s.scattered || s.unsorted }

// file checks the rows of one file.
func (s *validation[R]) file(in *Input) error {
	sum := sha256.New()
	w, err := newWalk(in, s.reader, s, true, sum)
	if err != nil {
		return err
	}
	defer w.close()
	w.seal, in.firstMs = in.seal, math.Inf(1)
	lastMs, lastRelease := math.Inf(-1), math.Inf(-1)
	for {
		g, err := w.read()
		if err == io.EOF {
			in.setDigest(digestText(sum))
			return nil
		}
		if err != nil {
			return err
		}
		s.rows += len(g.rows)
		if ms := g.label.TimeMs; !math.IsNaN(ms) {
			if ms < lastMs {
				s.outOfOrder++
			}
			lastMs = ms
		}
		s.startTask(&g.label)
		if release, ok := s.check(w); ok {
			s.unsorted = s.unsorted || release < lastRelease
			lastRelease, in.firstMs = release, min(in.firstMs, release)
		}
	}
}

// startTask records the start of a group, and detects scattered tasks.
func (s *validation[R]) startTask(l *Label) {
	if l.Task == "" {
		return
	}
	id := token.Identity(l.Task)
	if _, ok := s.tasks[id]; ok {
		s.scattered = true
	}
	s.tasks[id] = struct{}{}
}

// check builds the task of the group that w has read.
func (s *validation[R]) check(w *walk[R]) (release float64, ok bool) {
	s.task = Task{}
	if !s.add(&s.task, w.build(&s.task), &w.group) {
		return 0, false
	}
	return releaseKey(s.task.ReleaseMs), true
}

func (s *validation[R]) bad(f *Fault) error {
	s.rows++
	s.refused.add(f)
	return nil
}

func (s *validation[R]) skipped(reason string) error {
	s.rows++
	for i := range s.leftOut {
		if s.leftOut[i].Reason == reason {
			s.leftOut[i].Rows++
			return nil
		}
	}
	s.leftOut = append(s.leftOut, LeftOut{reason, 1})
	return nil
}

// allLeftOut is the error for a trace whose rows were all left out.
func allLeftOut(leftOut []LeftOut) *usererr.Error {
	var reasons []string
	for _, l := range leftOut {
		reasons = append(reasons, human.Plural(l.Rows, "row")+": "+l.Reason)
	}
	return usererr.New("the trace has %w", ErrNoRequests).Because("all rows were left out (%s)", strings.Join(reasons, "; "))
}
