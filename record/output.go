package record

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// ErrNotWritten is wrapped by errors in writing a recording, as opposed to errors in its input.
var ErrNotWritten = errors.New("the trace is not written")

// Output says where and how a recording is written. Its files appear only once all are whole.
type Output struct {
	Path      string
	RoutesDir string // as in [Finish]
	PauseTool string // if set, replaces the [Options.PauseTool] of the recording
	// Protect keeps an existing file at Path if the recording has no calls, or if the recording is incomplete and that
	// file is not. The recording then goes beside the file, to [Result.Path].
	Protect bool
	// Begun, if set, receives a function that deletes the unfinished files.
	Begun func(abort func() error)
	// Progress, if set, receives the share of the work that is done, from any goroutine.
	Progress func(share float64)
}

// indexShare is roughly the share of the work that indexing the journal takes.
const indexShare = 0.25

// Finish is like [FinishContext]. Its memory use grows with the number of calls, not with their size.
func (o Output) Finish(ctx context.Context, journalPath string) (*Result, error) {
	j, err := journal.Open(journalPath, func(share float64) { o.report(indexShare * share) })
	if err != nil {
		return nil, err
	}
	defer j.Close()
	j.Start.PauseTool = cmp.Or(o.PauseTool, j.Start.PauseTool)
	return o.write(j, graph.Build(j), Format, &expertWriter{
		blobPath: journal.BlobPath(journalPath),
		tables:   tables{dir: o.RoutesDir, began: time.Now(), cancel: ctx.Done(), impossible: map[string]int{}},
	})
}

func (o Output) report(share float64) {
	if o.Progress != nil {
		o.Progress(share)
	}
}

// write writes a recording's trace, call log and expert ids as drafts, and publishes them once all are whole.
func (o Output) write(j *journal.Journal, g *graph.Recording, format string, routes *expertWriter) (*Result, error) {
	files, err := atomicfile.New(o.Path)
	if err != nil {
		return nil, notWritten{err}
	}
	defer files.Discard()
	if o.Begun != nil {
		o.Begun(files.Discard)
	}
	r := summarize(g)
	err = routes.write(g, files.Path(), r)
	if err == nil {
		err = o.writeBoth(files.Path(), j, g, r, format, routes)
	}
	if err == nil {
		r.Path = o.place(r)
		err = files.Publish(r.Path, companions()...)
	}
	if err != nil {
		return nil, notWritten{files.Explain(err)}
	}
	return r, nil
}

// notWritten makes an error match [ErrNotWritten] without changing its message.
type notWritten struct{ error }

func (e notWritten) Unwrap() []error { return []error{e.error, ErrNotWritten} }

// writeBoth writes the trace and the call log side by side.
func (o Output) writeBoth(path string, j *journal.Journal, g *graph.Recording, r *Result, format string, routes *expertWriter) error {
	var rows atomic.Int64
	written := func() {
		o.report(indexShare + float64((1-indexShare)*float64(rows.Add(1)))/float64(g.Size.Nodes+len(g.Calls)))
	}
	logged := make(chan error)
	go func() { logged <- writeCalls(path+CallsSuffix, j, g, r, written) }()
	date, _, _ := strings.Cut(j.Start.Started, "T")
	h := trace.Header{
		Model: g.Model, Tokenizer: j.Start.Tokenizer, Template: j.Start.Template, Server: j.Server, Drafts: g.Drafts, Date: date,
		Source:     trace.Origin{Format: format, Digest: j.Digest},
		Incomplete: strings.Join(r.Incomplete, "; "), Doubt: g.Doubt, Prioritized: j.Prioritized(),
	}
	if g.BlockSize > 0 {
		h.BlockSize = g.BlockSize
		h.IDs = trace.IDsGlobal
		h.IDsCover = trace.CoverFull
	}
	err := writeTrace(path, g, h, func(n *trace.Node) {
		n.Details.Experts = routes.nodes[n.ID]
		written()
	})
	return cmp.Or(err, <-logged)
}

// writeTrace writes the tasks in the native format, readable only by the owner. It passes each node
// to complete first.
func writeTrace(path string, g *graph.Recording, h trace.Header, complete func(*trace.Node)) error {
	w, err := trace.CreateRecording(path, h, g.Size.Nodes)
	if err != nil {
		return err
	}
	for t := range g.Tasks {
		err := w.WriteFilled(&t.Task, func(i int, n *trace.Node) error {
			complete(n)
			return t.Fill(i, n)
		})
		if err != nil {
			return errors.Join(err, w.Abort())
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.Chmod(path, 0o600)
}

// place returns the path that a recording gets: see [Output.Protect].
func (o Output) place(r *Result) string {
	if _, err := os.Stat(o.Path); !o.Protect || err != nil {
		return o.Path
	}
	wouldLoseData := r.Calls == 0 || len(r.Incomplete) > 0 && !isIncomplete(o.Path)
	if wouldLoseData {
		return atomicfile.Beside(o.Path)
	}
	return o.Path
}

// isIncomplete reports whether the file at path is a trace whose header says so.
func isIncomplete(path string) bool {
	in, err := trace.OpenInput(path)
	if err != nil {
		return false
	}
	head, _ := in.Head() // empty after an error
	return trace.SniffNative(head) && gjson.GetBytes(head, "incomplete").Str != ""
}
