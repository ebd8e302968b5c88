package space

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/metrics"
)

// builder lists the shapes of a space.
type builder struct {
	scope  *Scope
	space  *Space
	ctx    context.Context
	held   Labels // an axis that has a value here keeps only that one
	next   int    // the index of the next shape or exclusion
	levers []string
	seen   map[string]*Shape // by their labels, with the values that the defaults stand for
}

// newSpace lists the shapes with each of some sets of levers. held is as for [Scope.List].
func (s *Scope) newSpace(ctx context.Context, leverSets [][]*lever, held Labels) (*Space, error) {
	b := &builder{scope: s, space: &Space{scope: s}, ctx: ctx, held: held, seen: map[string]*Shape{}}
	var own fleetGrid
	own.add(s.Fixed, s.UserAxes()...)
	for _, outer := range b.choices(own.common) {
		base, err := s.Fixed.With(outer.set...)
		if err != nil {
			return nil, err
		}
		for _, levers := range leverSets {
			if err := b.addLevers(base, outer, levers, &own); err != nil {
				return nil, err
			}
		}
	}
	b.space.axes = slices.DeleteFunc(b.space.axes, func(a keys.Axis) bool { return a.Name == "" }) // it only sets keys
	b.space.today = s.todaysLabels()
	b.space.trimForOneClient()
	b.fillGaps()
	for _, h := range slices.Concat(b.space.shapes, b.space.advisory, b.space.between()) {
		for axis := range h.labels {
			h.changes += OneIf(b.space.changesOn(h, axis))
		}
		for _, key := range engineKeys(s.Fixed) {
			h.tuned += OneIf(h.labels[key] != "" && !h.Has(key, DefaultValue))
		}
	}
	return b.space, nil
}

// addLevers adds the shapes that have one point of the user's axes and one set of levers. It adds nothing if one
// of the levers does not apply. own holds the user's axes that belong to only one pool of a pair.
func (b *builder) addLevers(base *config.Base, outer gridPoint, levers []*lever, own *fleetGrid) error {
	b.levers = nil
	applied := gridPoint{labels: Labels{}}
	for _, l := range b.scope.admitted {
		applied.labels[l.Key] = DefaultValue
	}
	for _, l := range levers {
		assignments, whyNot := b.scope.applyLever(l, base)
		if whyNot != "" {
			return nil
		}
		b.levers = append(b.levers, l.Name)
		applied.set = append(applied.set, assignments...)
		applied.labels[l.Key] = l.Name
	}
	for _, axis := range slices.Sorted(maps.Keys(applied.labels)) {
		b.note(keys.Axis{Name: axis, Values: []keys.Value{{Label: applied.labels[axis], Set: applied.set}}})
	}
	base, err := base.With(applied.set...)
	if err != nil {
		return err
	}
	for _, f := range b.scope.fleetGrids(base) {
		f.prefill = append(f.prefill, own.prefill...)
		f.decode = append(f.decode, own.decode...)
		if err := b.addGrid(base, outer.and(applied), &f); err != nil {
			return err
		}
	}
	return nil
}

// choices records the axes of a grid in the space, and returns the grid's points. An axis with a held value keeps
// only that.
func (b *builder) choices(g sweep.Grid) []gridPoint {
	g = slices.Clone(g)
	for i := range g {
		value, isHeld := b.held[g[i].Name]
		if at := slices.IndexFunc(g[i].Values, func(v keys.Value) bool { return v.Label == value }); isHeld && at >= 0 {
			g[i].Values = g[i].Values[at : at+1]
		}
		b.note(g[i])
	}
	return choices(g)
}

// note adds the values of an axis to those of the space.
func (b *builder) note(axis keys.Axis) {
	at := slices.Index(b.space.axes.Names(), axis.Name)
	if at < 0 {
		at = len(b.space.axes)
		b.space.axes = append(b.space.axes, keys.Axis{Name: axis.Name})
	}
	known := &b.space.axes[at]
	for _, v := range axis.Values {
		isFinal := v.Label != "" && axis.At != engineDefaults // see [builder.noteEngine]
		if isFinal && !slices.ContainsFunc(known.Values, func(other keys.Value) bool { return other.Label == v.Label }) {
			known.Values = append(known.Values, keys.Value{Label: v.Label})
		}
		for _, a := range v.Set {
			b.space.varied = lists.AppendMissing(b.space.varied, a.Key)
		}
	}
}

// noteEngine adds the values that a shape really has on the engine axes, which may depend on its ranks.
func (b *builder) noteEngine(base *config.Base, own Labels) {
	for _, key := range engineKeys(base) {
		if own[key] != "" {
			b.note(keys.Axis{Name: key, Values: []keys.Value{{Label: own[key]}}})
		}
	}
}

// newCommonChoice applies one point of a grid's common axes. A single pool also gets its engine values here. The
// pools of a pair get theirs in [builder.parts], because those values depend on the ranks of each pool.
func newCommonChoice(base *config.Base, outer, common gridPoint) (f *commonChoice, err error) {
	f = &commonChoice{gridPoint: outer.and(common), perRank: perRank(base, common)}
	maps.DeleteFunc(f.labels, func(axis, _ string) bool { return f.perRank[axis] != "" })
	f.base, err = base.With(common.set...)
	if err != nil || isPair(f.base) {
		return f, err
	}
	own := forRanks(f.perRank, f.base, allPools)
	f.gridPoint = f.and(own)
	f.base, err = f.base.With(own.set...)
	return f, err
}

// addGrid adds the shapes of a grid. outer is the choice that base has already.
func (b *builder) addGrid(base *config.Base, outer gridPoint, f *fleetGrid) error {
	routers, common := b.choices(f.routers), b.choices(f.common)
	shared, starts := make([]*commonChoice, len(common)), make([]*startUp, len(common))
	err := b.scope.Lab.Runner.Each(b.ctx, len(common), func(_ context.Context, i int) (err error) {
		shared[i], err = newCommonChoice(base, outer, common[i])
		if err == nil && !isPair(shared[i].base) {
			starts[i] = b.scope.startUp(shared[i].base, metrics.Aggregated)
		}
		return err
	})
	if err != nil {
		return err
	}
	for r, router := range routers {
		for i, one := range shared {
			switch {
			case starts[i] == nil:
			case starts[i].err == nil:
				b.addWhole(one, router, starts[i])
			default:
				b.exclude(one.base, one.and(router).labels, starts[i].err)
			}
			if starts[i] == nil && r == 0 {
				b.addPairs(one, routers, b.choices(f.prefill), b.choices(f.decode))
			}
		}
	}
	return b.ctx.Err()
}

// addWhole adds a shape that is sized as a whole: one pool, or buckets.
func (b *builder) addWhole(f *commonChoice, router gridPoint, start *startUp) {
	isMeasured := run.IsInMeasuredRegion(start.plan, int64(b.scope.Traffic.PromptQuantile(0.9)))
	h := &Shape{labels: f.and(router).labels, perRank: f.perRank, pools: poolsOf(start.plan), repairs: start.repairs, measured: isMeasured}
	if len(h.pools) > 1 {
		h.Kind = SeveralBuckets
	}
	h.initial = b.isInitialRouter(router) && !f.isLate()
	h.otherRouter = b.isOtherRouter(router)
	b.add(h, f.base, router, slices.Concat(router.set, repairing(allPools, start.repairs)))
}

// isInitialRouter reports whether the initial shapes have a choice of the router. They have the likeliest one,
// unless the router is not varied.
func (b *builder) isInitialRouter(router gridPoint) bool {
	return router.set == nil || b.held != nil || router.labels[tunable.Router] == b.scope.likeliestRouter()
}

// isOtherRouter reports whether a choice is a default router other than that of the initial shapes, and does
// nothing but pick a rank. With a single rank, all such routers give the same run.
func (b *builder) isOtherRouter(router gridPoint) bool {
	return b.scope.Base.Deployment() == nil && !b.isInitialRouter(router) && fleetcmd.HasPolicy(router.labels[tunable.Router])
}

// addPairs adds a shape for each prefill part with each decode part.
func (b *builder) addPairs(f *commonChoice, routers, prefills, decodes []gridPoint) {
	own, others := b.parts(f, PrefillSection, prefills), b.parts(f, DecodeSection, decodes)
	for _, router := range routers {
		for _, plain := range own {
			p := *plain
			p.gridPoint = router.and(p.gridPoint)
			p.initial = b.isInitialRouter(router)
			p.otherRouter = b.isOtherRouter(router)
			for _, d := range others {
				both := p.and(d.gridPoint)
				h := &Shape{
					labels: f.and(both).labels, parts: [2]*Part{&p, d},
					pools: []*run.Pool{p.pool, d.pool}, repairs: slices.Concat(p.repair, d.repair),
				}
				h.Kind = PairedPools
				h.otherRouter = p.otherRouter
				h.initial = p.initial && (!b.scope.SearchesDefaults() || p.pool.Layout() == d.pool.Layout())
				b.add(h, f.base, router, both.set)
			}
		}
	}
}

// parts returns the choices for one pool of a pair with which its servers start, and records the others as
// excluded.
func (b *builder) parts(f *commonChoice, section string, own []gridPoint) (list []*Part) {
	for _, c := range own {
		base, _ := f.base.With(c.set...) // the axes have been checked
		ranks := forRanks(f.perRank, mirrored(base, section), section)
		c = c.and(ranks)
		base, _ = base.With(ranks.set...) // valid assignments
		start := b.scope.startUp(mirrored(base, section), roleOf[section])
		if start.err != nil {
			err := start.err
			if !errors.As(err, new(*tooSmall)) {
				_, whole := b.scope.Lab.Point(withoutTotal(base)) // it names the keys as the user wrote them
				err = cmp.Or(whole, err)
			}
			b.exclude(base, f.and(c).labels, err)
			continue
		}
		p := &Part{gridPoint: c, common: f, pool: &start.plan.Pools[OneIf(section == DecodeSection)], initial: true}
		p.set = slices.Concat(c.set, repairing(section, start.repairs))
		for _, r := range start.repairs {
			p.repair = append(p.repair, study.Repair{Pool: section[len("cluster."):], Key: r.Key, Value: r.Value})
		}
		list = append(list, p)
	}
	return list
}

// add completes a shape whose configuration is base with some assignments. It leaves out one that
// cannot run, or that an earlier one equals.
func (b *builder) add(h *Shape, base *config.Base, router gridPoint, assignments []keys.Assignment) {
	h.GPU = gpuOf(h.pools)
	h.levers = b.levers
	h.uncached = b.scope.dropsPrefixCaching(h)
	h.byChance = h.otherRouter && slices.Contains(drawingRouters, router.labels[tunable.Router])
	h.advisory = b.scope.isAdvisory(base, router, h.labels)
	same := maps.Clone(h.labels)
	maps.Copy(same, b.scope.defaultsInUse(h.labels, base, h.pools).labels)
	key := fmt.Sprint(same)
	if first := b.seen[key]; first != nil && (!first.advisory || h.advisory) {
		first.aliases = append(first.aliases, h.labels)
		first.initial = first.initial || h.initial
		return
	}
	err := cmp.Or(b.scope.keepsPods(h.pools), checkHandOff(h))
	if Smallest(h).NumGPUs() > b.scope.MaxGPUs {
		err = &tooSmall{kind: tooManyGPUs, text: fmt.Sprintf("Its smallest fleet has more GPUs than --max-gpus, %d.", b.scope.MaxGPUs)}
	}
	if err != nil {
		b.exclude(base, h.labels, err)
		return
	}
	b.seen[key] = h
	s := b.scope
	h.setup = sync.OnceValues(func() (*setup, error) {
		own, err := base.With(assignments...)
		if err != nil {
			return nil, err
		}
		return s.resolve(h, own)
	})
	b.noteEngine(base, h.labels)
	h.index = b.next
	b.next++
	if h.advisory {
		b.space.advisory = append(b.space.advisory, h)
	} else {
		b.space.shapes = append(b.space.shapes, h)
	}
}

// exclude records why a shape, or a part of pairs, cannot run.
func (b *builder) exclude(base *config.Base, own Labels, why error) {
	e := &exclusion{index: b.next, labels: own, why: why}
	b.next++
	e.GPU = base.Written().Latency.GPU
	if gpu, err := base.Loader().GPU(e.GPU); err == nil {
		e.GPU = gpu.Name
	}
	switch {
	case isPair(base):
		e.Kind = PairedPools
	case HasOwnPools(base):
		e.Kind = SeveralBuckets
	}
	b.space.excluded = append(b.space.excluded, e)
}
