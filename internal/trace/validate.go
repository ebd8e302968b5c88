package trace

import (
	"crypto/sha256"
	"io"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// validationPass is the first pass over a trace. It reads every row once, sequentially.
type validationPass[R any] struct {
	*taskCounter[R]
	numRows       int // rows read
	leftOut       []LeftOut
	outOfOrder    int
	clockRestarts int
	rowFaults     Refusal
	task          Task // most recently built

	seenTasks map[uint64]struct{} // hashed ids of the tasks seen
	scattered bool                // some task's rows are not contiguous
	unsorted  bool                // tasks are not in release order
}

func (t *rowTrace[R]) validate() (*validationPass[R], error) {
	pass := &validationPass[R]{
		taskCounter: newTaskCounter(t.format.NewReader()),
		seenTasks:   map[uint64]struct{}{},
	}
	for _, in := range t.inputs {
		if err := pass.validateFile(in); err != nil {
			return nil, err
		}
	}

	if err := pass.rowFaults.orNil(); err != nil {
		return nil, err
	}
	if pass.numRows == 0 {
		return nil, usererr.New("the trace has %w", ErrNoRequests).At(t.inputNames()).
			Remedy("Name a file that has a row for each request, or check the export that wrote this one.")
	}

	// If tasks are scattered, those built so far are fragments, and their errors do not count. They are checked again
	// after indexing.
	if pass.scattered {
		return pass, nil
	}

	if err := pass.taskFaults.orNil(); err != nil {
		return nil, err
	}
	if pass.report.Tasks == 0 {
		return nil, allLeftOutError(pass.leftOut).At(t.inputNames())
	}
	return pass, nil
}

// needsIndex reports whether tasks need grouping or sorting.
func (p *validationPass[R]) needsIndex() bool { return p.scattered || p.unsorted }

// validateFile checks the rows of one file, and sets the file's digest and firstMs.
func (p *validationPass[R]) validateFile(in *Input) error {
	sum := sha256.New()
	walker, err := newFileWalker(in, p.reader, p, true, sum)
	if err != nil {
		return err
	}
	defer walker.close()

	walker.checksum, in.firstMs = in.checksum, math.Inf(1)
	lastRowMs, lastReleaseMs := math.Inf(-1), math.Inf(-1)
	var restarts restartDetector
	for {
		group, err := walker.nextGroup()
		if err == io.EOF {
			in.setDigest(digestText(sum))
			p.clockRestarts += restarts.numRestarts()
			return nil
		}
		if err != nil {
			return err
		}

		p.numRows += len(group.rows)
		if ms := group.label.TimeMs; !math.IsNaN(ms) {
			if ms < lastRowMs {
				p.outOfOrder++
			}
			lastRowMs = ms
		}

		p.startTask(&group.label)
		if releaseMs, ok := p.validateTask(walker); ok {
			p.unsorted = p.unsorted || releaseMs < lastReleaseMs
			lastReleaseMs, in.firstMs = releaseMs, min(in.firstMs, releaseMs)
			if !math.IsNaN(group.label.TimeMs) {
				restarts.add(group.label.TimeMs, recordedEndMs(&p.task))
			}
		}
	}
}

// startTask records the start of a group, and detects scattered tasks.
func (p *validationPass[R]) startTask(l *Label) {
	if l.Task == "" {
		return
	}
	id := token.Identity(l.Task)
	if _, ok := p.seenTasks[id]; ok {
		p.scattered = true
	}
	p.seenTasks[id] = struct{}{}
}

// validateTask builds, checks and counts the task of the group that w has read. releaseMs is -Inf for an untimed task.
func (p *validationPass[R]) validateTask(w *fileWalker[R]) (releaseMs float64, ok bool) {
	p.task = Task{}
	if !p.checkAndCount(&p.task, w.buildTask(&p.task), &w.group) {
		return 0, false
	}
	return releaseKey(p.task.ReleaseMs), true
}

func (p *validationPass[R]) onBadRow(f *Fault) error {
	p.numRows++
	p.rowFaults.add(f)
	return nil
}

func (p *validationPass[R]) onSkippedRow(reason string) error {
	p.numRows++
	for i := range p.leftOut {
		if p.leftOut[i].Reason == reason {
			p.leftOut[i].Rows++
			return nil
		}
	}
	p.leftOut = append(p.leftOut, LeftOut{reason, 1})
	return nil
}

func allLeftOutError(leftOut []LeftOut) *usererr.Error {
	var reasons []string
	for _, l := range leftOut {
		reasons = append(reasons, human.Counted(l.Rows, "row")+": "+l.Reason)
	}
	return usererr.New("the trace has %w", ErrNoRequests).
		Because("all rows were left out (%s)", strings.Join(reasons, "; "))
}
