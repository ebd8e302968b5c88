package trace

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// nativeReader reads the rows of one pass.
type nativeReader struct {
	format  *nativeFormat
	prompts [3]int // number of calls at each Depth
	// extended is true if any call reuses another call's tokens.
	extended bool
	// Per-row scratch space.
	scan    jsonrow.Scanner
	prefix  string // id prefix of the row's file
	text    []byte
	edges   []Edge
	sources []string
	ids     []uint64
	tokens  []uint32
	counts  []int32
	// Per-task scratch space.
	rowOf    map[string]int32 // by id
	order    []int32          // rows by node
	nodeOf   []int32          // node index by row, or the row's sorting state
	path     []int32          // stack of the topological sort
	contexts []*token.Seq     // input and output of each node, built on demand
	turns    map[string]int32 // calls so far, by session
}

// States of a row during the topological sort.
const (
	waiting = -1 - iota
	placing // its dependencies are being placed
)

// Label returns a row's task. Only root nodes have a time.
func (r *nativeReader) Label(w *nativeRow) Label {
	l := Label{Task: w.task, Named: true, TimeMs: w.startMs}
	if len(w.after) > 0 {
		l.TimeMs = Untimed()
	}
	return l
}

// Build assembles a task from its rows. It resolves edges and contexts, and sorts nodes after their
// dependencies.
func (r *nativeReader) Build(rows []nativeRow, t *Task, slab *Slab) error {
	r.begin(rows)
	for i := range rows {
		if err := r.place(rows, int32(i)); err != nil {
			return err
		}
	}
	t.ID, t.ReleaseMs = rows[0].task, release(rows)
	t.Nodes = slab.Nodes(len(rows))
	for i, row := range r.order {
		w := &rows[row]
		t.Nodes[i] = w.node
		if err := r.start(w, &t.Nodes[i], t.ReleaseMs); err != nil {
			return err
		}
		if err := r.link(w, t, i, slab); err != nil {
			return err
		}
		r.turn(w, &t.Nodes[i])
	}
	return nil
}

// begin resets the per-task state.
func (r *nativeReader) begin(rows []nativeRow) {
	n := len(rows)
	r.order, r.path = r.order[:0], r.path[:0]
	r.nodeOf = append(r.nodeOf[:0], make([]int32, n)...)
	r.contexts = append(r.contexts[:0], make([]*token.Seq, n)...)
	for i := range r.nodeOf {
		r.nodeOf[i] = waiting
	}
	if n == 1 {
		return
	}
	clear(r.rowOf)
	clear(r.turns)
	for i := range rows {
		r.rowOf[rows[i].node.ID] = int32(i)
	}
}

// find returns the row index of node id.
func (r *nativeReader) find(rows []nativeRow, w *nativeRow, field, id string) (int32, error) {
	i, ok := r.rowOf[id]
	if len(rows) == 1 {
		i, ok = 0, id == w.node.ID
	}
	if !ok {
		message := usererr.New("%s names %q, but no node of the task %q has that id", usererr.This, id, w.task)
		return 0, w.at.Fault(field, id, "the id of a node of task "+w.task).Worded(message)
	}
	return i, nil
}

// place puts a row's node after all nodes that it waits for or extends. Otherwise nodes keep their
// file order.
func (r *nativeReader) place(rows []nativeRow, row int32) error {
	w := &rows[row]
	switch r.nodeOf[row] {
	case waiting:
	case placing:
		return r.cycle(rows, w, slices.Index(r.path, row))
	default:
		return nil
	}
	r.nodeOf[row] = placing
	r.path = append(r.path, row)
	for _, id := range w.sources {
		if err := r.placeSource(rows, w, "after.id", id); err != nil {
			return err
		}
	}
	if w.extends != "" {
		if err := r.placeSource(rows, w, "input.extends", w.extends); err != nil {
			return err
		}
	}
	r.path = r.path[:len(r.path)-1]
	r.nodeOf[row] = int32(len(r.order))
	r.order = append(r.order, row)
	return nil
}

func (r *nativeReader) placeSource(rows []nativeRow, w *nativeRow, field, id string) error {
	source, err := r.find(rows, w, field, id)
	if err != nil {
		return err
	}
	return r.place(rows, source)
}

// cycle reports a dependency cycle that starts at index at of the path.
func (r *nativeReader) cycle(rows []nativeRow, w *nativeRow, at int) error {
	const most = 8
	var names []string
	for _, row := range r.path[at:] {
		if len(names) == most {
			names = append(names, "…")
			break
		}
		names = append(names, rows[row].node.ID)
	}
	chain := strings.Join(append(names, w.node.ID), " waits for ")
	return w.at.Fault("after", chain, "no dependency cycle").Worded(jsonrow.Cycle(chain))
}

// release returns a task's arrival time: the earliest start of its root nodes.
func release(rows []nativeRow) float64 {
	ms := Untimed()
	for i := range rows {
		if w := &rows[i]; len(w.after) == 0 && !(w.startMs >= ms) && !math.IsNaN(w.startMs) {
			ms = w.startMs
		}
	}
	return ms
}

// start makes a node's earliest start relative to the task's release.
func (r *nativeReader) start(w *nativeRow, n *Node, releaseMs float64) error {
	switch {
	case math.IsNaN(w.startMs):
		return nil
	case math.IsNaN(releaseMs):
		message := usererr.New("not_before_ms is %v, but the task has no start time", w.startMs).
			Remedy("Add not_before_ms to a root node of the task too, or remove it.")
		return w.at.Fault("not_before_ms", fmt.Sprint(w.startMs), "not_before_ms on a root node of the task too").Worded(message)
	}
	n.NotBeforeMs = max(0, w.startMs-releaseMs)
	return nil
}

// turn numbers the calls of each session in the task.
func (r *nativeReader) turn(w *nativeRow, n *Node) {
	if len(r.order) == 1 || n.Kind != LLM || n.Session == "" {
		return
	}
	if !w.named.turn {
		n.Turn = r.turns[n.Session]
	}
	r.turns[n.Session]++
}

// link resolves the edges and context of node i.
func (r *nativeReader) link(w *nativeRow, t *Task, i int, slab *Slab) error {
	n := &t.Nodes[i]
	n.After = w.after
	for k := range n.After {
		e := &n.After[k]
		e.From = r.nodeOf[r.rowNamed(w.sources[k])]
		if e.Trigger != Output {
			continue
		}
		if from := &t.Nodes[e.From]; from.Kind != LLM || e.AtOutput > from.OutputTokens {
			return w.at.Fault("after.at_output", fmt.Sprint(e.AtOutput), fmt.Sprintf("at most %d, the output length of %s", from.OutputTokens, from.ID))
		}
	}
	if n.Kind != LLM {
		return nil
	}
	if err := r.fill(w, t, i, slab); err != nil {
		return err
	}
	if d := n.Details; d != nil && d.ImageTokens > n.InputTokens {
		return w.at.Fault("image_tokens", fmt.Sprint(d.ImageTokens), fmt.Sprintf("at most %d, the length of the input that includes them", n.InputTokens))
	}
	return nil
}

// rowNamed returns the row index of a node in the current task.
func (r *nativeReader) rowNamed(id string) int32 {
	if len(r.order) == 1 {
		return 0
	}
	return r.rowOf[id]
}
