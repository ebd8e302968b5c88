package policy

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// scaler is the program as the scaling policy of one pool.
type scaler struct {
	process *Process
	fleet.Setup

	reason string // why the last tick decided as it did
	err    error
}

// Scaler returns the scaling policy of a pool. It asks the program every interval_ms.
func (p *Process) Scaler(s fleet.Setup) fleet.Policy {
	return &scaler{process: p, Setup: s}
}

// FirstMs implements [fleet.Policy].
func (s *scaler) FirstMs() float64 { return s.IntervalMs }

// Tick implements [fleet.Policy].
func (s *scaler) Tick(seen *fleet.Snapshot, targets []int) (nextMs float64) {
	target, err := s.decide(s.message(seen, targets[0]))
	if err != nil {
		s.err = fmt.Errorf("at %v ms: %w", seen.AtMs, err)
		return fleet.Never
	}
	targets[0] = target
	return seen.AtMs + s.IntervalMs
}

// message holds all fields of the snapshot, so that the program sees what built-in policies see.
func (s *scaler) message(seen *fleet.Snapshot, size int) map[string]any {
	window := plain(reflect.ValueOf(seen)).(map[string]any)
	pool := window["pools"].([]any)[0].(map[string]any)
	maps.Copy(window, window["traffic"].(map[string]any))
	delete(window, "pools")
	delete(window, "traffic")
	maps.Copy(pool, map[string]any{"size": size, "min": s.Min, "max": s.Most(s.Pool.Initial), "startup_ms": s.StartupMs, "sla": s.SLA})
	return map[string]any{"type": "scale", "pool": pool, "window": window}
}

func (s *scaler) decide(message any) (target int, err error) {
	var a struct {
		Target *int   `json:"target"`
		Reason string `json:"reason"`
	}
	if err := s.process.call(message, &a); err != nil {
		return 0, err
	}
	switch {
	case a.Target == nil:
		return 0, s.process.fail(usererr.New("gave no target").Remedy(`Set "target" to a number of instances.`))
	case *a.Target < 0:
		return 0, s.process.fail(usererr.New("gave the target %d, but a number of instances must be at least 0", *a.Target))
	case a.Reason != "" && !word.MatchString(a.Reason):
		return 0, s.process.fail(usererr.New("gave the reason %q, which is not one word", a.Reason).Remedy(useOneWord))
	}
	s.reason = a.Reason
	return *a.Target, nil
}

// Outcome implements [fleet.Fallible].
func (s *scaler) Outcome() (reason string, err error) { return s.reason, s.err }

// plain converts a value for a message: fields get snake_case names, embedded structs are flattened,
// states are words, and numbers that are not finite are null.
func plain(v reflect.Value) any {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Invalid:
		return nil
	case reflect.Float64:
		return optional(v.Float(), true)
	case reflect.Slice, reflect.Array:
		items := make([]any, v.Len())
		for i := range items {
			items[i] = plain(v.Index(i))
		}
		return items
	case reflect.Struct:
		fields := map[string]any{}
		for name, index := range fieldsOf(v.Type()) {
			fields[name] = plain(v.FieldByIndex(index))
		}
		return fields
	}
	if state, ok := v.Interface().(fleet.State); ok {
		return state.String()
	}
	return v.Interface()
}

var (
	namedFields sync.Map // the results of fieldsOf
	wordEnd     = regexp.MustCompile(`([a-z])([A-Z])`)
	acronymEnd  = regexp.MustCompile(`([A-Z])([A-Z][a-z])`)
)

// fieldsOf returns the index of each exported field of a struct, by its name in snake_case.
func fieldsOf(t reflect.Type) map[string][]int {
	if known, ok := namedFields.Load(t); ok {
		return known.(map[string][]int)
	}
	fields := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && !f.Anonymous {
			name := wordEnd.ReplaceAllString(strings.ReplaceAll(f.Name, "GPUs", "Gpus"), "${1}_$2")
			fields[strings.ToLower(acronymEnd.ReplaceAllString(name, "${1}_$2"))] = f.Index
		}
	}
	namedFields.Store(t, fields)
	return fields
}
