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

// durationRule sets the durations of one kind of node.
type durationRule struct {
	kind       string
	factorOrMs float64 // the factor of scaled, or the ms of fixed
	// Recorded durations, sorted so that the order of the trace does not matter.
	durationsByName map[string][]float64
}

// parseDurationRule parses a setting; "" means recorded.
func parseDurationRule(text string) (rule durationRule, ok bool) {
	kind, number, hasNumber := strings.Cut(text, ":")
	switch kind {
	case "":
		return durationRule{kind: PaceRecorded}, !hasNumber
	case PaceRecorded, PaceNone, PaceDrawn:
		return durationRule{kind: kind}, !hasNumber
	case PaceScaled, PaceFixed:
		x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		return durationRule{kind: kind, factorOrMs: x}, err == nil && x >= 0 && isFinite(x)
	}
	return rule, false
}

// collectDurations reads the recorded durations of a kind of node.
func (r *durationRule) collectDurations(t trace.Trace, kind trace.Kind) error {
	r.durationsByName = map[string][]float64{}
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			if n := &task.Nodes[i]; n.Kind == kind {
				r.durationsByName[n.Name] = append(r.durationsByName[n.Name], n.DurationMs)
			}
		}
		return nil
	})

	for _, durations := range r.durationsByName {
		slices.Sort(durations)
	}
	return err
}

// durationMs returns the duration of a node. A sample depends on the seed, the task and the node alone, so every
// system under test sees the same durations.
func (r *durationRule) durationMs(task string, n *trace.Node, seed uint64) float64 {
	switch r.kind {
	case PaceNone:
		return 0
	case PaceScaled:
		return n.DurationMs * r.factorOrMs
	case PaceFixed:
		return r.factorOrMs
	case PaceDrawn:
		durations := r.durationsByName[n.Name]
		return durations[arrival.NewRand(seed, "workload.pace\x00"+task+"\x00"+n.ID).Below(uint64(len(durations)))]
	}
	return n.DurationMs
}

// Paced returns t with tool and wait durations set according to s, which must be valid. [New] applies
// it automatically.
func Paced(t trace.Trace, s Settings, seed uint64) (trace.Trace, error) {
	var rules [trace.Think + 1]durationRule // by kind of node
	changesDurations := false
	for kind, text := range [...]string{trace.Tool: s.Tools, trace.Think: s.Think} {
		rule, _ := parseDurationRule(text)
		if rule.kind == PaceDrawn {
			if err := rule.collectDurations(t, trace.Kind(kind)); err != nil {
				return nil, err
			}
		}
		rules[kind] = rule
		changesDurations = changesDurations || rule.kind != PaceRecorded
	}

	if !changesDurations {
		return t, nil
	}
	return &tasks.Derived{
		Head:   t.Header(),
		Counts: *t.Report(),
		Open: func() (trace.Source, error) {
			source, err := t.Tasks()
			return &pacedSource{source, rules[:], seed}, err
		},
	}, nil
}

// pacedSource gives the tools and waits of a source the durations of their rules.
type pacedSource struct {
	trace.Source
	rules []durationRule // by kind of node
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
		n.DurationMs = s.rules[n.Kind].durationMs(t.ID, n, s.seed)
	}
	return t, nil
}
