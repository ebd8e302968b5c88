package recommend

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/deploy"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/metrics"
)

// startUp says whether the servers of a configuration start and hold the longest call.
type startUp struct {
	plan    *run.Plan // with the repairs; it may be there even with an error
	repairs []study.Repair
	err     error // why they do not
}

// tooSmall is the reason for excluding a valid shape: its GPUs cannot serve the trace.
type tooSmall struct {
	kind string // equal for reasons that differ only in their figures
	text string
	// context: a lower engine.max_model_len would admit it.
	context bool
}

func (e *tooSmall) Error() string { return e.text }

// beyondContext is the reason for excluding a model that cannot take the trace's calls.
type beyondContext string

func (e beyondContext) Error() string { return string(e) }

// startUp returns how the servers of a configuration start, with repairs. It works each one out once, whatever its load.
// With the role of a pool, only that one must start.
func (s *Study) startUp(b *config.Base, role metrics.Pool) *startUp {
	var key strings.Builder
	fmt.Fprintln(&key, role)
	for _, l := range b.Leaves() {
		if !keys.Within(l.Path, "arrival") && !keys.Within(l.Path, "limits") && l.Path != "cluster.num_instances" {
			fmt.Fprintf(&key, "%s=%s\n", l.Path, l.Value)
		}
	}
	first, _ := s.startUps.LoadOrStore(key.String(), sync.OnceValue(func() *startUp { return s.repair(b, role) }))
	return first.(func() *startUp)()
}

// contextStep is the unit in which the context is lowered.
const contextStep = 1024

// repair lowers the sequences of a pass and then the context, as far as that is needed to start, and
// unless the user has set them. The context still holds the longest call.
func (s *Study) repair(b *config.Base, role metrics.Pool) *startUp {
	plain := s.start(b, role, 0, 0)
	if !errors.As(plain.err, new(*tooSmall)) {
		return plain
	}
	fewest, shortest, positions := 0, 0, 0 // 0: not lowered
	if !setsAnywhere(b, study.SequencesKey) {
		fewest = 1
	}
	if model, err := b.Loader().Model(b.Written().Latency.ModelName); err == nil {
		positions = model.Positions
	}
	if enough := (s.traffic.longestCall + contextStep - 1) / contextStep * contextStep; enough < positions && !setsAnywhere(b, study.ContextKey) {
		shortest = enough
	}
	if fewest+shortest == 0 || s.start(b, role, fewest, shortest).err != nil {
		return plain
	}
	sequences := 0
	least := s.start(b, role, sequences, shortest)
	for next := 1024; least.err != nil; next /= 2 {
		sequences = next
		least = s.start(b, role, sequences, shortest)
	}
	if whole := s.start(b, role, sequences, 0); whole.err == nil {
		return whole
	}
	most := min(least.plan.Pools[0].Longest(), positions) / contextStep
	if f := s.start(b, role, sequences, max(shortest, most*contextStep)); f.err == nil {
		return f
	}
	steps := sort.Search(most-shortest/contextStep, func(i int) bool { return s.start(b, role, sequences, shortest+(i+1)*contextStep).err != nil })
	return s.start(b, role, sequences, shortest+steps*contextStep)
}

// setsAnywhere reports whether a key has a value, for all pools or for one.
func setsAnywhere(b *config.Base, key string) bool {
	return slices.ContainsFunc(b.Leaves(), func(l keys.Leaf) bool { return strings.HasSuffix("."+l.Path, "."+key) && string(l.Value) != "null" })
}

// start resolves a configuration with limits on the sequences and the context. A limit of 0 stays as it is.
func (s *Study) start(b *config.Base, role metrics.Pool, sequences, context int) *startUp {
	f := &startUp{}
	if sequences > 0 {
		f.repairs = append(f.repairs, study.Repair{Key: study.SequencesKey, Value: sequences})
	}
	if context > 0 {
		f.repairs = append(f.repairs, study.Repair{Key: study.ContextKey, Value: context})
	}
	p, err := s.vary(withoutTotal(b), repairing("", f.repairs)...)
	if err == nil {
		p, err = s.withDeepEP(p)
	}
	if short, ok := errors.AsType[*capacity.Shortage](err); ok {
		err = &tooSmall{kind: "memory", text: short.Text}
	}
	if err == nil {
		f.plan = p.Plan
		err = s.guard(p.Plan, role)
	}
	f.err = err
	return f
}

// repairing returns the assignments of repairs, whose keys start with a prefix.
func repairing(prefix string, repairs []study.Repair) (list []keys.Assignment) {
	for _, r := range repairs {
		list = append(list, set(prefix+r.Key, r.Value))
	}
	return list
}

// withoutTotal drops today's number of instances from a configuration whose pools have their own.
func withoutTotal(b *config.Base) *config.Base {
	if b.Written().Cluster.NumInstances != nil && hasOwnPools(b) {
		b, _ = b.With(keys.Assign("the search", "cluster.num_instances", "null")) // a valid assignment
	}
	return b
}

// mirrored returns a pair whose pools both have the servers of one pool of b, by the common keys. So that
// pool can be resolved without a partner, and still has the buffers of its connector.
func mirrored(b *config.Base, section string) *config.Base {
	own := []keys.Assignment{set(prefillSection+".num_instances", 1), set(decodeSection+".num_instances", 1)}
	for _, l := range b.Leaves() {
		switch key, within := strings.CutPrefix(l.Path, section+"."); {
		case within && (strings.HasPrefix(key, "engine.") || strings.HasPrefix(key, "latency.")):
			own = append(own, keys.Assign("the search", key, string(l.Value)))
		case within && key == "usd_per_gpu_hour":
			own = append(own, keys.Assign("the search", "cluster."+key, string(l.Value)))
		}
	}
	b, _ = b.Without(prefillSection, decodeSection, "cluster.num_instances").With(own...) // they were valid in the section
	return b
}

// stops reports whether a refusal stands. A context beyond the model's is extended when the shape is resolved.
func stops(r deploy.Refusal) bool { return r.Kind != deploy.BeyondContext }

// guard returns why a real fleet of a plan's pools could not serve the trace. With the role of a pool, it
// looks only at that one.
func (s *Study) guard(plan *run.Plan, role metrics.Pool) error {
	for i := range plan.Pools {
		p := &plan.Pools[i]
		if role != metrics.Aggregated && role != p.Role {
			continue
		}
		longest := min(s.traffic.longestCall, int(plan.Buckets[p.Bucket].Max)+s.traffic.longestOutput)
		if w := p.Sharded; w != nil && p.Engine.MaxModelLen == nil && w.Model.Positions > 0 && longest > w.Model.Positions {
			if plan.Assumed == nil {
				return beyondContext(fmt.Sprintf("the trace has calls of up to %d tokens, and the context of %s is %d: want --set engine.max_model_len=%[3]d, "+
					"which counts longer calls as misses, or a larger value if your servers extend the context", longest, p.ModelName(), w.Model.Positions))
			}
			longest = w.Model.Positions // its calls are drawn to fit
		}
		longest = min(longest, *cmp.Or(p.Engine.MaxModelLen, new(math.MaxInt)))
		if held := p.Longest(); held < longest && p.Shortage == nil {
			return &tooSmall{kind: "cache", text: fmt.Sprintf("The KV cache holds %d tokens, and the longest call has %d.", held, longest)}
		}
		if refusals := p.Refusals(); slices.ContainsFunc(refusals, stops) {
			first := slices.IndexFunc(refusals, stops)
			shorter, err := p.With(func(e *engine.Settings, _ *latency.Settings) { e.MaxModelLen = &longest })
			return &tooSmall{kind: p.Name + refusals[first].Rule, text: p.StartUp(p.Name)[first].Text, context: err == nil && !slices.ContainsFunc(shorter.Refusals(), stops)}
		}
	}
	return nil
}
