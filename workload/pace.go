package workload

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// Values of [Settings].Tools and Think.
const (
	PaceRecorded = "recorded" // as recorded
	PaceNone     = "none"     // zero duration
	PaceScaled   = "scaled"   // scaled:FACTOR: a multiple of the recorded time
	PaceFixed    = "fixed"    // fixed:MS
	PaceDrawn    = "drawn"    // sampled from the recorded durations of the same name
)

// pace sets the durations of one kind of node.
type pace struct {
	kind string
	x    float64 // the factor of scaled, or the ms of fixed
	// Recorded durations, sorted so that the order of the trace does not matter.
	byName map[string][]float64
}

// parsePace parses a setting; "" means recorded.
func parsePace(text string) (p pace, ok bool) {
	kind, number, has := strings.Cut(text, ":")
	switch kind {
	case "":
		return pace{kind: PaceRecorded}, !has
	case PaceRecorded, PaceNone, PaceDrawn:
		return pace{kind: kind}, !has
	case PaceScaled, PaceFixed:
		x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		return pace{kind: kind, x: x}, err == nil && x >= 0 && finite(x)
	}
	return p, false
}

// collect reads the recorded durations of a kind of node.
func (p *pace) collect(t trace.Trace, kind trace.Kind) error {
	p.byName = map[string][]float64{}
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			if n := &task.Nodes[i]; n.Kind == kind {
				p.byName[n.Name] = append(p.byName[n.Name], n.DurationMs)
			}
		}
		return nil
	})
	for _, own := range p.byName {
		slices.Sort(own)
	}
	return err
}

// ms returns the duration of a node. A draw depends on the seed, the task and the node alone, so every
// system under test sees the same durations.
func (p *pace) ms(task string, n *trace.Node, seed uint64) float64 {
	switch p.kind {
	case PaceNone:
		return 0
	case PaceScaled:
		return n.DurationMs * p.x
	case PaceFixed:
		return p.x
	case PaceDrawn:
		pool := p.byName[n.Name]
		return pool[arrival.NewRand(seed, "workload.pace\x00"+task+"\x00"+n.ID).Below(uint64(len(pool)))]
	}
	return n.DurationMs
}

// Paced returns t with tool and wait durations set according to s, which must be valid. [New] applies
// it automatically.
func Paced(t trace.Trace, s Settings, seed uint64) (trace.Trace, error) {
	var paces [trace.Think + 1]pace // by kind of node
	changes := false
	for kind, text := range [...]string{trace.Tool: s.Tools, trace.Think: s.Think} {
		p, _ := parsePace(text)
		if p.kind == PaceDrawn {
			if err := p.collect(t, trace.Kind(kind)); err != nil {
				return nil, err
			}
		}
		paces[kind] = p
		changes = changes || p.kind != PaceRecorded
	}
	if !changes {
		return t, nil
	}
	return &tasks.Derived{Head: t.Header(), Counts: *t.Report(), Open: func() (trace.Source, error) {
		source, err := t.Tasks()
		return &pacedSource{source, paces[:], seed}, err
	}}, nil
}

// pacedSource gives the tools and waits of a source the durations of their paces.
type pacedSource struct {
	trace.Source
	paces []pace // by kind of node
	seed  uint64
}

// Next modifies a copy, because an in-memory trace may return the same task on every pass.
func (s *pacedSource) Next() (*trace.Task, error) {
	t, err := s.Source.Next()
	if err != nil {
		return nil, err
	}
	t = new(*t)
	t.Nodes = slices.Clone(t.Nodes)
	for i := range t.Nodes {
		n := &t.Nodes[i]
		n.DurationMs = s.paces[n.Kind].ms(t.ID, n, s.seed)
	}
	return t, nil
}
