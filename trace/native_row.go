package trace

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// nativeRow is one parsed line of the native format.
type nativeRow struct {
	at   Place
	task string
	node Node // without edges and other references to nodes
	// startMs is the earliest start from the trace's origin, NaN if there is none.
	startMs float64
	// after holds the node's edges with From unresolved, and sources their source ids.
	after   []Edge
	sources []string
	extends string
	input   content
	output  content
	named   struct{ session, turn bool } // set explicitly in the row
}

var (
	nodeFields = []string{"id", "task", "session", "kind", "model", "attempt", "turn", "after", "not_before_ms", "input", "output",
		"sampling", "priority", "strict_priority", "class", "accepted", "experts", "name", "duration_ms", "args", "result", "messages", "recorded", "dp_rank",
		"images", "image_tokens", "no_priority"}
	edgeFields = []string{"id", "trigger", "at_output", "delay_ms", "inferred"}
)

// Parse reads one line.
func (r *nativeReader) Parse(line []byte, at Place, w *nativeRow, slab *Slab) error {
	r.scan.Reset(line)
	r.prefix = r.format.prefix(at.File)
	w.at, w.startMs = at, Untimed()
	w.node.Line, w.node.Extends = at.Line, -1
	m := jsonrow.Members{Names: nodeFields}
	for r.scan.Open(); r.scan.Member(&m); {
		r.member(m.Name, w, slab)
	}
	r.scan.Close()
	if w.node.NoPriority && m.Has("priority") {
		message := usererr.Conflict(usererr.This, "priority").Remedy("Remove either no_priority or priority.")
		r.scan.Refuse("no_priority", "true", "false, or no field priority", message)
	}
	r.complete(&m, w, slab)
	if f := r.scan.Fault(); f != nil {
		return at.Fault(f.Field, f.Value, f.Want).Worded(f.Wording())
	}
	return nil
}

// member reads one field of a node.
func (r *nativeReader) member(name string, w *nativeRow, slab *Slab) {
	s, n := &r.scan, &w.node
	switch name {
	case "id":
		n.ID = r.name(slab)
	case "task":
		w.task = r.name(slab)
	case "session":
		n.Session, w.named.session = r.prefixed(s.Name(wantText), slab), true
	case "kind":
		n.Kind = Kind(r.enum(kindNames[:]))
	case "turn":
		n.Turn, w.named.turn = s.Count(wantCount), true
	case "after":
		r.after(w, slab)
	case "not_before_ms":
		w.startMs = s.Time(wantMs)
	case "input":
		r.input(w, slab)
	case "output":
		r.output(w, slab)
	case "priority":
		n.Priority = int32(s.Int(math.MinInt32, math.MaxInt32, wantInt32))
	case "no_priority":
		n.NoPriority = s.Bool(wantBool)
	case "name":
		n.Name = slab.Text(s.Text(wantText))
	case "duration_ms":
		n.DurationMs = s.Time(wantMs)
	default:
		if n.Details == nil {
			n.Details = slab.Details()
		}
		r.detail(name, n.Details, slab)
	}
}

// name reads an id, which must not be empty.
func (r *nativeReader) name(slab *Slab) string {
	text := r.scan.Name(wantName)
	if len(text) == 0 {
		r.scan.Fail("", `""`, wantName)
	}
	return r.prefixed(text, slab)
}

// prefixed adds the file's prefix to a non-empty id.
func (r *nativeReader) prefixed(name []byte, slab *Slab) string {
	if r.prefix != "" && len(name) > 0 {
		r.text = append(append(r.text[:0], r.prefix...), name...)
		name = r.text
	}
	return slab.Text(name)
}

// enum parses a string that must be one of known, and returns its index.
func (r *nativeReader) enum(known []string) int {
	text := r.scan.Text("a word in quotes")
	for i, k := range known {
		if string(text) == k {
			return i
		}
	}
	r.scan.Fail("", jsonrow.Excerpt(text), usererr.Or(known))
	return 0
}

// after parses a node's dependencies.
func (r *nativeReader) after(w *nativeRow, slab *Slab) {
	s := &r.scan
	r.edges, r.sources = r.edges[:0], r.sources[:0]
	for s.OpenArray("an array in []"); s.More(); {
		var e Edge
		var source string
		m := jsonrow.Members{Names: edgeFields}
		for s.Open(); s.Member(&m); {
			switch m.Name {
			case "id":
				source = r.name(slab)
			case "trigger":
				e.Trigger = Trigger(r.enum(triggerNames[:]))
			case "at_output":
				e.AtOutput = int32(s.Int(1, math.MaxInt32, "an output position of 1 or more"))
			case "delay_ms":
				e.DelayMs = s.Time(wantMs)
			case "inferred":
				e.Inferred = s.Bool(wantBool)
			}
		}
		if !m.Has("id") {
			s.Missing("id", "the node to wait for")
		}
		if m.Has("at_output") != (e.Trigger == Output) {
			message := usererr.Needs("the trigger output", usererr.This)
			if m.Has("at_output") {
				message = usererr.New("%s is %d, but applies only if the trigger is output", usererr.This, e.AtOutput)
			}
			s.Refuse("at_output", fmt.Sprint(e.AtOutput), "at_output if and only if the trigger is output", message)
		}
		r.edges = append(r.edges, e)
		r.sources = append(r.sources, source)
	}
	w.after = slab.Edges(len(r.edges))
	copy(w.after, r.edges)
	w.sources = slab.sources.take(len(r.sources), nodeChunk, slab.recycle)
	copy(w.sources, r.sources)
}

// complete checks the fields that the node's kind requires, and fills in defaults.
func (r *nativeReader) complete(m *jsonrow.Members, w *nativeRow, slab *Slab) {
	s := &r.scan
	need := func(name, want string) {
		if !m.Has(name) {
			s.Missing(name, want)
		}
	}
	only := func(kind string, names ...string) {
		for _, name := range names {
			if m.Has(name) {
				message := usererr.New("%s applies only to a node of kind %s, but the kind is %v", usererr.This, kind, w.node.Kind)
				s.Refuse(name, "it on a node of kind "+w.node.Kind.String(), "it on a node of kind "+kind, message)
			}
		}
	}
	need("id", wantName)
	need("kind", "llm, tool or think")
	if w.node.Kind == LLM {
		r.model(w, slab)
		need("input", `an object such as {"length": 1000}`)
		need("output", `an object such as {"length": 200}`)
		only("tool or think", "duration_ms")
	} else {
		need("duration_ms", wantMs)
		only("llm", "input", "output", "sampling", "accepted", "experts", "messages", "images", "image_tokens")
	}
	if !m.Has("task") {
		w.task = w.node.ID
	} else if !w.named.session {
		w.node.Session = w.task
	}
}

// model sets a call's model if the files name different models. Otherwise the header names it.
func (r *nativeReader) model(w *nativeRow, slab *Slab) {
	model := r.format.heads[w.at.File].Model
	if model == r.format.shared.Model {
		return
	}
	if w.node.Details == nil {
		w.node.Details = slab.Details()
	}
	if w.node.Details.Model == "" {
		w.node.Details.Model = model
	}
}
