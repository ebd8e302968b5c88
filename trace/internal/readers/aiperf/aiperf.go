// Package aiperf reads and writes the data sets of NVIDIA's AIPerf 0.13: multi_turn,
// single_turn and Mooncake rows with text, and dag_jsonl with forks and spawns.
package aiperf

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/chatcalls"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// The names of the formats.
const (
	Name = "aiperf"
	DAG  = "aiperf-dag"
)

const system = "system"

// conversation is one row: a session, or a single turn of one.
type conversation struct {
	at       trace.Place
	id, mode string
	turns    []turn
	before   []string // sessions that start with this one, in the background
	rounds   []round  // set for an orchestrator, which sends nothing itself
}

type turn struct {
	messages         []*chatcalls.Message
	tools            json.RawMessage
	model            string
	output           int32
	startMs, delayMs float64
	branches         []branch
	media            bool
	onlySystem       bool // a bare system prompt, without times or settings
}

// branch is a session that starts when a turn ends.
type branch struct {
	child  string
	fork   bool // it starts with its parent's context
	joinAt int  // the turn that waits for it; 0: none
}

type round struct {
	thinkMs  float64 // pause before the round
	children []string
}

// Open validates multi-turn or single-turn files and returns their trace.
func Open(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	return (&corpus{options: o}).open(Name, inputs)
}

// OpenDAG validates dag_jsonl files and returns their trace. Each root session is a task. Sessions
// stay in memory, since several tasks may spawn the same one.
func OpenDAG(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	s := &corpus{options: o, sessions: map[string]*conversation{}, isChild: map[string]bool{}, first: readerkit.Names{}}
	err := readerkit.Scan(inputs, func(v jsonrow.Value) {
		c := read(v)
		s.sessions[c.id] = &c
		for _, child := range c.children() {
			s.isChild[child] = true
		}
	})
	if err != nil {
		return nil, err
	}
	t, err := s.open(DAG, inputs)
	if err == nil {
		t.Report().LeftOut = nil // the rows of children are used by their parents
	}
	return t, err
}

type corpus struct {
	options  readerkit.Options
	sessions map[string]*conversation // nil unless the format is DAG
	isChild  map[string]bool
	first    readerkit.Names
}

func (s *corpus) open(name string, inputs []*trace.Input) (trace.Trace, error) {
	f := readerkit.Format[conversation]{
		Header: chatcalls.Header(name, "ms", trace.PromptsAdded), Parse: s.parse, Build: s.build,
		Label: func(c *conversation) trace.Label {
			return trace.Label{Task: c.id, Named: true, TimeMs: trace.Untimed()}
		},
	}
	return f.Open(inputs, s.options)
}

func (s *corpus) parse(p *readerkit.Pass, v jsonrow.Value, c *conversation) error {
	*c = read(v)
	c.at, c.id = p.At, cmp.Or(c.id, p.RowName())
	for _, child := range c.children() {
		if s.sessions[child] == nil {
			message := usererr.New("the row forks or spawns %q, but no row in the format %s has that session_id", child, DAG)
			return p.At.Fault("forks or spawns", strconv.Quote(child), "the session_id of a row").Worded(message)
		}
	}
	if s.sessions != nil && s.first.Unique(p, c.id) != c.id {
		id := v.Get("session_id")
		id.Refuse(id.Excerpt(), "a unique id", jsonrow.RepeatedID(c.id, "an earlier row"))
	}
	if v.Opt("think_time_sigma").Exists() {
		p.Note("orchestrators with random think times, replayed with the median")
	}
	if !s.isChild[c.id] {
		return nil
	}
	if path := s.path(c, c.id, map[string]bool{}); path != "" {
		chain := strconv.Quote(c.id) + path
		return p.At.Fault("forks or spawns", chain, "no cycle").Worded(jsonrow.Cycle(chain))
	}
	return trace.LeaveOut("child")
}

// path describes the chain of sessions from c to goal, or returns "" if there is none.
func (s *corpus) path(c *conversation, goal string, seen map[string]bool) string {
	for _, child := range c.children() {
		if child == goal {
			return " starts " + strconv.Quote(child)
		}
		if next := s.sessions[child]; next != nil && !seen[child] {
			seen[child] = true
			if rest := s.path(next, goal, seen); rest != "" {
				return " starts " + strconv.Quote(child) + rest
			}
		}
	}
	return ""
}

func (c *conversation) children() []string {
	all := slices.Clone(c.before)
	for _, r := range c.rounds {
		all = append(all, r.children...)
	}
	for _, t := range c.turns {
		for _, b := range t.branches {
			all = append(all, b.child)
		}
	}
	return all
}
