package recommend

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/metrics"
)

// kind says which pools a shape has. At equal cost the simpler one wins.
type kind int

const (
	onePool kind = iota
	pairedPools
	severalBuckets
)

// cell is what a buyer compares: a kind of fleet on a GPU type.
type cell struct {
	gpu  string
	kind kind
}

// shape is a fleet without its numbers of instances.
type shape struct {
	cell
	index   int // in the order of the axes
	labels  labels
	aliases []labels // of the equal shapes that were left out
	perRank labels   // as for its family
	changes int      // the axes on which it differs from today's servers
	levers  []string
	pools   []*run.Pool // they say what an instance runs and costs
	repairs []study.Repair
	parts   [2]*part // of a pair

	// setup is resolved when a trial first needs it, because most pairs are never tried.
	setup func() (*setup, error)

	// scout: it is among the few that are tried while no fleet is known to pass.
	scout bool
	// otherRouter: another shape differs only in its router, and stands for this one where nothing is routed.
	otherRouter bool
	// byChance: its router draws at random, so it rarely beats the one that knows the loads.
	byChance bool
	// measured: real servers like its own have been compared with the latency model.
	measured bool
	// advisory: it is shown among the alternatives, but cannot win.
	advisory bool
	// aside: it stands for a pool alone, or was changed to check the winner. It is no candidate.
	aside bool
}

// setup is the configuration of a shape.
type setup struct {
	base     *config.Base
	sections []string // with each pool's own keys
	// counts, if set, turns a candidate's numbers of instances into those of the sections.
	counts       func([]int) []int
	answerTokens int32 // as in [run.Variation]
}

// part is one pool of the pairs of a family: its layout, its repair, and for prefill the router.
type part struct {
	choice
	family *family
	pool   *run.Pool
	repair []study.Repair
	// These are as for a shape.
	scout, otherRouter bool
}

// family holds what the pairs have in common whose parts can be combined freely.
type family struct {
	choice
	base    *config.Base
	perRank labels // its values from [engineGrid]
}

// has reports whether a shape has a value of an axis.
func (h *shape) has(axis, label string) bool {
	return h.labels[axis] == label || slices.ContainsFunc(h.aliases, func(l labels) bool { return l[axis] == label })
}

// changed returns a shape that is no candidate: h with further assignments.
func (h *shape) changed(assignments ...keys.Assignment) *shape {
	other := *h
	other.aside = true
	other.setup = sync.OnceValues(func() (*setup, error) {
		own, err := h.setup()
		if err != nil {
			return nil, err
		}
		changed := *own
		changed.base, err = own.base.With(assignments...)
		return &changed, err
	})
	return &other
}

// resolve returns the setup of a shape with the configuration b, or why it cannot run.
func (s *Study) resolve(h *shape, b *config.Base) (*setup, error) {
	p, err := s.lab.Point(withoutTotal(b))
	if err == nil {
		p, err = s.withDeepEP(p)
	}
	if err == nil {
		err = s.guard(p.Plan, metrics.Aggregated)
	}
	if err != nil {
		return nil, err
	}
	defaults := s.defaultsInUse(h.labels, b, poolsOf(p.Plan)) // so that the answer names them
	b, err = p.Base.With(append(s.asLaunched(h, p), defaults.set...)...)
	return &setup{base: b, sections: p.Sections}, err
}

// vary resolves a configuration with further assignments.
func (s *Study) vary(b *config.Base, assignments ...keys.Assignment) (*sweep.Point, error) {
	b, err := b.With(assignments...)
	if err != nil {
		return nil, err
	}
	return s.lab.Point(b)
}

// with returns the configuration with so many instances in each pool.
func (u *setup) with(instances []int) *config.Base {
	if u.counts != nil {
		instances = u.counts(instances)
	}
	var assignments []keys.Assignment
	for i, section := range u.sections {
		assignments = append(assignments, set(tunable.In(section, tunable.Instances), instances[i]))
	}
	b, _ := u.base.With(assignments...) // valid assignments
	return b
}

func poolsOf(plan *run.Plan) (pools []*run.Pool) {
	for i := range plan.Pools {
		pools = append(pools, &plan.Pools[i])
	}
	return pools
}

// gpuOf names the GPU types of pools.
func gpuOf(pools []*run.Pool) string {
	var names []string
	for _, p := range pools {
		if name := cmp.Or(p.GPUName(), p.Latency.GPU); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " + ")
}

func hasUsualRouter(shapes []*shape) bool {
	return slices.ContainsFunc(shapes, func(h *shape) bool { return !h.otherRouter })
}

// where returns the shapes that have a property.
func where(shapes []*shape, holds func(*shape) bool) (list []*shape) {
	for _, h := range shapes {
		if holds(h) {
			list = append(list, h)
		}
	}
	return list
}

// groupBy divides a list by a key. Groups are in the order of their first members.
func groupBy[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
	place := map[K]int{}
	for _, item := range list {
		k := key(item)
		if _, known := place[k]; !known {
			place[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[place[k]] = append(groups[place[k]], item)
	}
	return groups
}
