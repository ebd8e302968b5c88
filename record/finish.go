package record

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// Format is the source format named in the header of a recorded trace.
const Format = "record"

// Result summarizes the conversion of a journal to a trace.
type Result struct {
	Tasks, Calls, Tools int // in the trace
	WithIDs             int // calls whose prompt and output have token ids
	Experts             int // calls with expert ids
	LeftOut             map[string]int
	Failure             string   // reason of the first call left out as failed
	Incomplete          []string // what is missing, one line each
	Notes               []string
	tables              []string // the server's route tables that were copied into the trace
	// Lost counts journal entries that could not be written, Damaged lines that could not be read.
	Lost, Damaged int
}

// Finish converts a journal to a trace at path, even if its recorder was killed. It also writes the
// call log to path + [CallsSuffix], and any expert ids to a sidecar file. Expert ids missing from
// responses are read from routesDir, the vLLM plug-in's folder, unless it is "". The journal is
// kept.
func Finish(journalPath, path, routesDir string) (*Result, error) {
	return FinishContext(context.Background(), journalPath, path, routesDir)
}

// FinishContext is [Finish], but stops waiting for files in routesDir when ctx ends.
func FinishContext(ctx context.Context, journalPath, path, routesDir string) (*Result, error) {
	j, err := journal.Open(journalPath)
	if err != nil {
		return nil, err
	}
	return finish(j, journal.BlobPath(journalPath), path, Format, &tables{dir: routesDir, began: time.Now(), cancel: ctx.Done()})
}

// finish writes a journal's trace and sidecar files.
func finish(j *journal.Journal, blobPath, path, format string, kept *tables) (*Result, error) {
	g := graph.Build(j)
	result := summarize(g)
	routed, err := addExperts(g, blobPath, path, kept)
	if err != nil {
		return nil, err
	}
	result.Experts, result.tables = routed.calls, routed.tables.read
	result.Notes = append(result.Notes, routed.notes...)
	calls, err := draftCalls(filepath.Dir(path), &j.Start, g, result)
	if err != nil {
		return nil, errors.Join(err, routed.abort())
	}
	date, _, _ := strings.Cut(j.Start.Started, "T")
	err = writeTrace(path, g.Tasks, trace.Header{
		Model: g.Model, Tokenizer: j.Start.Tokenizer, Template: j.Start.Template, Server: j.Server, Date: date,
		Source:     trace.Origin{Format: format, Digest: j.Digest},
		Incomplete: strings.Join(result.Incomplete, "; "),
	})
	if err != nil {
		return nil, errors.Join(err, routed.abort(), os.Remove(calls))
	}
	if err = errors.Join(routed.close(), os.Rename(calls, path+CallsSuffix)); err != nil {
		_ = os.Remove(calls) // fails harmlessly if it was renamed
		return nil, errors.Join(err, os.Remove(path))
	}
	return result, nil
}

// Discard removes a finished journal and the server's route tables for it.
func Discard(journalPath string, r *Result) error {
	for _, path := range r.tables {
		_ = os.Remove(path) // the server owns the folder and may deny this
	}
	return errors.Join(os.Remove(journalPath), os.Remove(journal.BlobPath(journalPath)))
}

// writeTrace writes tasks in the native format, readable only by the owner.
func writeTrace(path string, tasks []*trace.Task, h trace.Header) error {
	w, err := trace.Create(path, h)
	if err != nil {
		return err
	}
	for _, t := range tasks {
		if err := w.Write(t); err != nil {
			return errors.Join(err, w.Abort())
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.Chmod(path, 0o600)
}

func severalAnswers(calls int) string {
	if calls == 1 {
		return "1 call asked for several answers: the trace has the first"
	}
	return fmt.Sprintf("%d calls asked for several answers: the trace has the first of each", calls)
}

// failure returns the reason why a call failed.
func failure(c *journal.Call) string {
	if c.Status >= http.StatusBadRequest {
		return fmt.Sprint("status ", c.Status)
	}
	return c.Reason
}

// summarize counts the contents of a recording.
func summarize(g *graph.Recording) *Result {
	r := &Result{Tasks: len(g.Tasks), LeftOut: map[string]int{}, Incomplete: g.Incomplete(), Notes: slices.Clone(g.Notes),
		Lost: g.Lost, Damaged: len(g.Damage.Lines)}
	for _, t := range g.Tasks {
		for i := range t.Nodes {
			switch n := &t.Nodes[i]; n.Kind {
			case trace.LLM:
				r.Calls++
				if n.Input != nil && n.Output != nil {
					r.WithIDs++
				}
			case trace.Tool:
				r.Tools++
			}
		}
	}
	several, corrected := 0, 0
	for i := range g.Calls {
		c := &g.Calls[i]
		if c.Corrected {
			corrected++
		}
		if c.LeftOut != "" {
			r.LeftOut[c.LeftOut]++
			if c.LeftOut == journal.Failed && r.Failure == "" {
				r.Failure = failure(c.Call)
			}
		} else if c.Choices > 1 {
			several++
		}
	}
	if several > 0 {
		r.Notes = append(r.Notes, severalAnswers(several))
	}
	if corrected > 0 {
		r.Notes = append(r.Notes, human.Plural(corrected, "call")+" reported input tokens without the cached ones: the trace adds them to the prompt")
	}
	if len(g.Calls) == 0 && g.Lost == 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("no calls came (other requests: %d): point the agent's base URL at the recorder", g.Unrecorded))
	}
	return r
}
