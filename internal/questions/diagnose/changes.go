package diagnose

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
)

// Change is a change to the run's settings, and what the run attains with it.
type Change struct {
	Flags      string   `json:"flags"`    // for reprise simulate RUN
	Settings   []string `json:"settings"` // the same, as --set takes them
	GPUs       float64  `json:"gpus"`
	USDPerHour *float64 `json:"usd_per_hour"`
	Attainment float64  `json:"attainment"`
	Lowest     float64  `json:"lowest_attainment"` // attainment of the lowest class, if classes have their own targets
	Meets      bool     `json:"meets"`
	Price      string   `json:"price,omitempty"` // what it costs besides GPUs
	Outcome

	candidate // as it was proposed, before any repair
	point     *sweep.Point
	tried     bool
	verdict   slo.Verdict
}

// tryChanges tries each single change. If none meets the target, it tries pairs of the best.
func (d *diagnoser) tryChanges(ctx context.Context) (err error) {
	if err := d.measureCalls(); err != nil {
		return err
	}
	d.noteContext()
	unchanged := &Change{point: d.point}
	all := append([]*Change{unchanged}, d.deployable(d.candidates())...)
	if len(all) == 1 {
		d.note("No change that a real server would start with applies to this run.")
		return nil
	}
	err = d.try(ctx, all, 0)
	d.Changes = ranked(all[1:])
	d.unchanged = unchanged
	d.compareWith(unchanged)
	if d.Target.OwnTargets() != nil && len(d.priorities) < 2 && !d.met {
		d.note("Priority scheduling may help without more GPUs. To have it tried, give the requests a priority: a log needs a column of that name.")
	}
	lacksSLO := d.options.setup != nil && !d.options.setup.hasSLO
	if err != nil || lacksSLO || len(d.Changes) == 0 || !d.Changes[0].verdict.Misses() {
		return err
	}
	pairs := d.deployable(d.pairs())
	err = d.try(ctx, pairs, len(all))
	d.Pairs = ranked(pairs)
	return err
}

// compareWith makes the trial of the unchanged run the baseline, because another version may have simulated the
// stored run. It adds a note if the two attainments differ by more than half a point.
func (d *diagnoser) compareWith(unchanged *Change) {
	d.baseline = *cmp.Or(d.Lowest, new(0.0))
	if !unchanged.tried {
		return
	}
	const noticeable = 0.005
	if math.Abs(unchanged.Lowest-d.baseline) > noticeable {
		d.note("Simulated again, the run has an SLO attainment of %s, which is the baseline for the changes.", human.Attainment(unchanged.Lowest))
	}
	d.baseline = unchanged.Lowest
	d.met = unchanged.Meets
	d.GPUs = &unchanged.GPUs
	d.USDPerHour = unchanged.USDPerHour
}

// measureCalls finds the longest call that each bucket may get, and the priorities of the calls.
func (d *diagnoser) measureCalls() error {
	buckets := d.point.Plan.Buckets
	strict := d.point.Plan.GlobalRouter.Mode == "strict_input_length"
	d.longest = make([]int, len(buckets))
	d.priorities = map[int32]bool{}
	return trace.Each(d.played, func(t *trace.Task) error {
		for k := range t.Nodes {
			n := &t.Nodes[k]
			if n.Kind == trace.LLM && len(d.priorities) < 2 {
				d.priorities[d.point.Plan.Pools[0].PriorityLevel(n)] = true
			}
			for i := range buckets {
				if !strict || buckets[i].Holds(n.InputTokens) {
					d.longest[i] = max(d.longest[i], int(n.InputTokens)+int(n.OutputTokens))
				}
			}
		}
		return nil
	})
}

// noteContext says if a call is longer than the context of every pool's model, which no change lengthens.
func (d *diagnoser) noteContext() {
	positions := 0
	for i := range d.point.Plan.Pools {
		p := &d.point.Plan.Pools[i]
		if p.Sharded == nil || p.Sharded.Model.Positions == 0 {
			return
		}
		positions = max(positions, p.Sharded.Model.Positions)
	}
	if longest := slices.Max(d.longest); longest > positions {
		d.note("The longest request has %s tokens. With any of these changes, a real server refuses requests beyond the model's context of %s.",
			human.Count(float64(longest)), human.Count(float64(positions)))
	}
}

// deployable turns candidates into changes. It drops duplicates, and those with which a real server would not
// start.
func (d *diagnoser) deployable(candidates []candidate) (list []*Change) {
	for _, c := range candidates {
		point, settings := d.resolveRepaired(c.settings)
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
func (d *diagnoser) resolve(settings []setting) *sweep.Point {
	var assignments []keys.Assignment
	for _, s := range settings {
		assignments = append(assignments, keys.Assign("--set", s.key, s.value))
	}
	base, err := d.point.Base.With(assignments...)
	if err != nil {
		return nil
	}
	point, err := d.lab.Point(base)
	if err != nil {
		return nil
	}
	return point
}

// resolveRepaired resolves settings, and adds any further ones that a server needs to start. It returns nil if a
// server would not start even so. It also does if a fitted correction applies to only one of the run and the
// change, because their times could then not be compared.
func (d *diagnoser) resolveRepaired(settings []setting) (*sweep.Point, []setting) {
	point := d.resolve(settings)
	apply := func(more []setting) {
		if more != nil {
			settings = merged(settings, more)
			point = d.resolve(settings)
		}
	}
	for i, before := range d.pools() {
		if point != nil {
			apply(d.refitBlocks(&pool{Pool: &point.Plan.Pools[i], section: before.section}, before))
		}
		if started(point, i) == nil {
			apply(d.repair(settings, i, before))
		}
		now := started(point, i)
		if now == nil || now.Corrected() != before.Corrected() {
			return nil, nil
		}
	}
	return point, settings
}

// started returns the i-th pool of a point if its servers would start, and otherwise nil. The point may be nil.
func started(point *sweep.Point, i int) *run.Pool {
	if point == nil || point.Plan.Pools[i].Refusals() != nil {
		return nil
	}
	return &point.Plan.Pools[i]
}

// refitBlocks gives a changed pool the number of KV blocks that now fits. The run.json of an older version does
// not mark that number as derived, so a new layout would otherwise keep the old one.
func (d *diagnoser) refitBlocks(now, before *pool) []setting {
	if d.run.Info.Derived != nil || now.Memory == nil || before.Memory == nil || now.Describe() == before.Describe() {
		return nil
	}
	return []setting{set(now.key(tunable.Blocks), now.Memory.Blocks)}
}

// repair returns a lower max_num_seqs or a shorter max_model_len with which the i-th pool starts after the
// settings, or nil. The context still holds every call, and a max_num_seqs that the settings choose stays. p is
// that pool in the unchanged run.
func (d *diagnoser) repair(settings []setting, i int, p *pool) []setting {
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
	r := sweep.Repair{FixedSequences: changes(tunable.Sequences), Context: p.positions(), LongestCall: d.longest[p.Bucket]}
	if p.Engine.MaxModelLen != nil && !changes(tunable.Context) {
		r.Context = *p.Engine.MaxModelLen
	}
	r.Start = func(sequences, context int) *run.Pool {
		return started(d.resolve(merged(settings, limits(sequences, context))), i)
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

// try runs the trials of some changes on all cores. earlier is the number of trials before them, for the progress.
func (d *diagnoser) try(ctx context.Context, changes []*Change, earlier int) error {
	var mu sync.Mutex
	done := earlier
	progress := func() {
		if d.options.Progress != nil {
			d.options.Progress(done, earlier+len(changes))
		}
	}
	progress()
	return d.lab.Runner.Each(ctx, len(changes), func(ctx context.Context, i int) error {
		t, err := d.lab.Run(ctx, changes[i].point, false)
		if err != nil {
			return err
		}
		changes[i].record(t, &d.lab.Target)
		mu.Lock()
		defer mu.Unlock()
		done++
		d.Simulations++
		progress()
		return nil
	})
}

// record stores the outcome of the change's trial. A change that cannot run on the trace stays untried.
func (c *Change) record(t *study.Trial, target *study.Target) {
	if t.Status != study.OK || t.Attainment == nil || t.GPUs == nil {
		return
	}
	c.tried = true
	c.Outcome = outcomeOf(t.Summary)
	c.GPUs = *t.GPUs
	c.USDPerHour = t.USDPerHour
	c.Attainment = *t.Attainment
	c.Lowest = *cmp.Or(t.Lowest, t.Attainment)
	c.verdict = t.Verdict(target)
	c.Meets = c.verdict == slo.Met
}

// ranked returns the changes that were tried, the best first. Those that meet the target come first, the fewest
// GPUs first. At equal GPUs, a change that costs something else comes later, and then the higher attainment wins.
// The others follow by attainment, and then by cost. Ties keep the order of the candidates.
func ranked(all []*Change) []*Change {
	list := slices.DeleteFunc(append([]*Change{}, all...), func(c *Change) bool { return !c.tried })
	last := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b *Change) int {
		gain := cmp.Or(cmp.Compare(b.Lowest, a.Lowest), cmp.Compare(b.Attainment, a.Attainment))
		cost := cmp.Or(cmp.Compare(a.GPUs, b.GPUs), last(a.Price != "")-last(b.Price != ""))
		if a.Meets && b.Meets {
			return cmp.Or(cost, gain)
		}
		return cmp.Or(last(!a.Meets)-last(!b.Meets), gain, cost)
	})
	return list
}
