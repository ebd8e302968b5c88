package diagnose

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/trace"
)

// Change is a change to the run's settings, and what the run attains with it.
type Change struct {
	Flags      string   `json:"flags"`    // for reprise simulate RUN
	Settings   []string `json:"settings"` // the same, as --set takes them
	GPUs       float64  `json:"gpus"`
	USDPerHour *float64 `json:"usd_per_hour"`
	Attainment float64  `json:"attainment"`
	Meets      bool     `json:"meets"`
	Price      string   `json:"price,omitempty"` // what it costs besides GPUs

	candidate // before it was made to start
	point     *sweep.Point
	tried     bool
}

// tryChanges tries each single change. If none meets the target, it tries pairs of the best.
func (q *inquiry) tryChanges(ctx context.Context) (err error) {
	if err := q.measureCalls(); err != nil {
		return err
	}
	q.noteContext()
	unchanged := &Change{point: q.point}
	all := append([]*Change{unchanged}, q.deployable(q.candidates())...)
	if len(all) == 1 {
		q.note("No change that a real server would start with applies to this run.")
		return nil
	}
	err = q.try(ctx, all, 0)
	q.Changes = ranked(all[1:])
	q.compareWith(unchanged)
	if err != nil || len(q.Changes) == 0 || q.Changes[0].Meets {
		return err
	}
	pairs := q.deployable(q.pairs())
	err = q.try(ctx, pairs, len(all))
	q.Pairs = ranked(pairs)
	return err
}

// compareWith makes the trial of the unchanged run the baseline.
func (q *inquiry) compareWith(unchanged *Change) {
	q.baseline = *cmp.Or(q.Attainment, new(0.0))
	if !unchanged.tried {
		return
	}
	const noticeable = 0.005
	if math.Abs(unchanged.Attainment-q.baseline) > noticeable {
		q.note("Repeated now, the run attains %s, and the changes compare with that.", human.Attainment(unchanged.Attainment))
	}
	q.baseline = unchanged.Attainment
	q.met = unchanged.Meets
	q.GPUs = &unchanged.GPUs
	q.USDPerHour = unchanged.USDPerHour
}

// measureCalls finds the longest call that each bucket may get.
func (q *inquiry) measureCalls() error {
	buckets := q.point.Plan.Buckets
	strict := q.point.Plan.GlobalRouter.Mode == "strict_input_length"
	q.longest = make([]int, len(buckets))
	return trace.Each(q.played, func(t *trace.Task) error {
		for k := range t.Nodes {
			n := &t.Nodes[k]
			for i := range buckets {
				if !strict || buckets[i].Holds(n.InputTokens) {
					q.longest[i] = max(q.longest[i], int(n.InputTokens)+int(n.OutputTokens))
				}
			}
		}
		return nil
	})
}

// noteContext says if a call is longer than the context of every pool's model, which no change lengthens.
func (q *inquiry) noteContext() {
	positions := 0
	for i := range q.point.Plan.Pools {
		p := &q.point.Plan.Pools[i]
		if p.Sharded == nil || p.Sharded.Model.Positions == 0 {
			return
		}
		positions = max(positions, p.Sharded.Model.Positions)
	}
	if longest := slices.Max(q.longest); longest > positions {
		q.note("The longest request has %s tokens. With any of these changes, a real server refuses requests beyond the model's context of %s.",
			human.Count(float64(longest)), human.Count(float64(positions)))
	}
}

// deployable resolves the candidates with which real servers would start.
func (q *inquiry) deployable(candidates []candidate) (list []*Change) {
	for _, c := range candidates {
		point, settings := q.start(c.settings)
		if point == nil {
			continue
		}
		made := &Change{candidate: c, point: point, Price: c.price}
		var flags []string
		for _, s := range settings {
			made.Settings = append(made.Settings, s.key+"="+s.value)
			if flag := tunable.Of(s.key).Flag; flag != "" {
				flags = append(flags, "--"+flag+" "+s.value)
			} else {
				flags = append(flags, "--set "+s.key+"="+s.value)
			}
		}
		made.Flags = strings.Join(flags, " ")
		if !slices.ContainsFunc(list, func(o *Change) bool { return o.Flags == made.Flags }) {
			list = append(list, made)
		}
	}
	return list
}

// resolve applies settings to the run's configuration. It returns nil if they are impossible.
func (q *inquiry) resolve(settings []setting) *sweep.Point {
	var assignments []keys.Assignment
	for _, s := range settings {
		assignments = append(assignments, keys.Assign("--set", s.key, s.value))
	}
	base, err := q.point.Base.With(assignments...)
	if err != nil {
		return nil
	}
	point, err := q.lab.Point(base)
	if err != nil {
		return nil
	}
	return point
}

// start resolves settings, with those further ones that a server needs to start. It returns nil if one
// would not start even so, or if its times could not be compared with the run's.
func (q *inquiry) start(settings []setting) (*sweep.Point, []setting) {
	point := q.resolve(settings)
	mend := func(more []setting) {
		if more != nil {
			settings = merged(settings, more)
			point = q.resolve(settings)
		}
	}
	for i, before := range q.pools() {
		if point != nil {
			mend(q.refitBlocks(&pool{Pool: &point.Plan.Pools[i], section: before.section}, before))
		}
		if started(point, i) == nil {
			mend(q.repair(settings, i, before))
		}
		now := started(point, i)
		if now == nil || now.Corrected() != before.Corrected() {
			return nil, nil
		}
	}
	return point, settings
}

// started returns the i-th pool of a point, which may be nil, if its servers start.
func started(point *sweep.Point, i int) *run.Pool {
	if point == nil || point.Plan.Pools[i].Refusals() != nil {
		return nil
	}
	return &point.Plan.Pools[i]
}

// refitBlocks gives a pool the KV blocks that fit, if the run.json of an older version would keep the earlier number.
func (q *inquiry) refitBlocks(now, before *pool) []setting {
	if q.run.Info.Derived != nil || now.Memory == nil || before.Memory == nil || now.Describe() == before.Describe() {
		return nil
	}
	return []setting{set(now.key("engine.num_gpu_blocks"), now.Memory.Blocks)}
}

// repair returns the limits with which the i-th pool starts after some settings, or nil. p is that pool in the run.
func (q *inquiry) repair(settings []setting, i int, p *pool) []setting {
	limits := func(sequences, context int) (list []setting) {
		if sequences > 0 {
			list = append(list, set(p.key(tunable.Sequences), sequences))
		}
		if context > 0 {
			list = append(list, set(p.key(tunable.Context), context))
		}
		return list
	}
	changes := func(key string) bool {
		return slices.ContainsFunc(settings, func(s setting) bool { return s.key == p.key(key) })
	}
	r := sweep.Repair{FixedSequences: changes(tunable.Sequences), Context: p.positions(), LongestCall: q.longest[p.Bucket]}
	if p.Engine.MaxModelLen != nil && !changes(tunable.Context) {
		r.Context = *p.Engine.MaxModelLen
	}
	r.Start = func(sequences, context int) *run.Pool {
		return started(q.resolve(merged(settings, limits(sequences, context))), i)
	}
	sequences, context, _ := r.Limits() // both are 0 if nothing helps
	return limits(sequences, context)
}

// merged returns settings with later ones, which replace those of the same key.
func merged(settings, later []setting) []setting {
	all := slices.Clone(settings)
	for _, s := range later {
		if i := slices.IndexFunc(all, func(o setting) bool { return o.key == s.key }); i >= 0 {
			all[i] = s
		} else {
			all = append(all, s)
		}
	}
	return all
}

// try runs the trials of some changes on all cores. earlier counts those of the diagnosis so far.
func (q *inquiry) try(ctx context.Context, changes []*Change, earlier int) error {
	var mu sync.Mutex
	done := earlier
	progress := func() {
		if q.options.Progress != nil {
			q.options.Progress(done, earlier+len(changes))
		}
	}
	progress()
	return q.lab.Runner.Each(ctx, len(changes), func(ctx context.Context, i int) error {
		t, err := q.lab.Run(ctx, changes[i].point, false)
		if err != nil {
			return err
		}
		changes[i].enter(t, &q.lab.Target)
		mu.Lock()
		defer mu.Unlock()
		done++
		q.Simulations++
		progress()
		return nil
	})
}

// enter takes the outcome of the change's trial. A change that cannot run on the trace stays untried.
func (c *Change) enter(t *study.Trial, target *study.Target) {
	if t.Status != study.OK || t.Attainment == nil || t.GPUs == nil {
		return
	}
	c.tried = true
	c.GPUs = *t.GPUs
	c.USDPerHour = t.USDPerHour
	c.Attainment = *t.Attainment
	c.Meets = t.Meets(target)
}

// ranked returns the changes that were tried. Those that meet the target come first, by GPUs, and at
// equal GPUs those with another price last. The others follow by attainment.
func ranked(all []*Change) []*Change {
	list := slices.DeleteFunc(append([]*Change{}, all...), func(c *Change) bool { return !c.tried })
	last := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b *Change) int {
		gain := cmp.Compare(b.Attainment, a.Attainment)
		cost := cmp.Or(cmp.Compare(a.GPUs, b.GPUs), last(a.Price != "")-last(b.Price != ""))
		if a.Meets && b.Meets {
			return cmp.Or(cost, gain)
		}
		return cmp.Or(last(!a.Meets)-last(!b.Meets), gain, cost)
	})
	return list
}
