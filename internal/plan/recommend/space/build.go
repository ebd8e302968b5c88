package space

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/simulate"
)

type spaceBuilder struct {
	scope          *Scope
	space          *Space
	ctx            context.Context
	heldValues     Labels // an axis that has a value here keeps only that one
	nextIndex      int    // the gridIndex of the next shape or excluded shape
	levers         []string
	shapesByLabels map[string]*Shape // in the keys, "default" is replaced by its actual value
}

// newSpace lists the shapes with each of some sets of levers. heldValues is as for [Scope.List].
func (s *Scope) newSpace(ctx context.Context, leverSets [][]*leverRule, heldValues Labels) (*Space, error) {
	builder := &spaceBuilder{
		scope:          s,
		space:          &Space{scope: s},
		ctx:            ctx,
		heldValues:     heldValues,
		shapesByLabels: map[string]*Shape{},
	}

	var userGrid fleetGrid
	userGrid.addAxes(s.Fixed, s.UserAxes()...)
	for _, outer := range builder.expandGrid(userGrid.commonAxes) {
		base, err := s.Fixed.With(outer.assignments...)
		if err != nil {
			return nil, err
		}
		for _, levers := range leverSets {
			if err := builder.addLevers(base, outer, levers, &userGrid); err != nil {
				return nil, err
			}
		}
	}

	// An axis without a name only sets keys, and is not shown.
	builder.space.axes = slices.DeleteFunc(builder.space.axes, func(a keys.Axis) bool { return a.Name == "" })
	builder.space.todaysLabels = s.todaysLabels()
	builder.space.trimForOneClient()
	builder.fillGaps()

	// Count how far each shape is from today's servers and from the engine's defaults, which breaks ties.
	for _, shape := range slices.Concat(builder.space.shapes, builder.space.advisoryShapes, builder.space.gapShapes()) {
		for axis := range shape.labels {
			shape.numChangedAxes += OneIf(builder.space.differsFromToday(shape, axis))
		}
		for _, key := range engineKeys(s.Fixed) {
			shape.numTunedAxes += OneIf(shape.labels[key] != "" && !shape.Has(key, DefaultValue))
		}
	}
	return builder.space, nil
}

// addLevers adds the shapes that have one point of the user's axes and one set of levers. It adds nothing if one
// of the levers does not apply. userGrid holds the user's axes that belong to only one pool of a pair.
func (b *spaceBuilder) addLevers(base *config.Base, outer gridPoint, levers []*leverRule, userGrid *fleetGrid) error {
	b.levers = nil

	// The key of each admitted lever is an axis, whose label is the applied lever or the default.
	applied := gridPoint{labels: Labels{}}
	for _, l := range b.scope.admittedLevers {
		applied.labels[l.Key] = DefaultValue
	}

	for _, l := range levers {
		assignments, whyNot := b.scope.applyLever(l, base)
		if whyNot != "" {
			return nil
		}
		b.levers = append(b.levers, l.Name)
		applied.assignments = append(applied.assignments, assignments...)
		applied.labels[l.Key] = l.Name
	}

	// If the search chooses the number of draft tokens, the shapes without the lever have none, and not today's.
	if b.scope.ChoosesDrafts() && applied.labels[tunable.Drafts] == DefaultValue {
		off, _ := b.scope.WithDrafts(0).applyLever(leversNamed([]string{tunable.MTP.Name})[0], base)
		applied.assignments = append(applied.assignments, off...)
	}

	for _, axis := range slices.Sorted(maps.Keys(applied.labels)) {
		b.recordAxis(keys.Axis{
			Name:   axis,
			Values: []keys.Value{{Label: applied.labels[axis], Set: applied.assignments}},
		})
	}

	base, err := base.With(applied.assignments...)
	if err != nil {
		return err
	}

	for _, grid := range b.scope.fleetGrids(base) {
		grid.prefillAxes = append(grid.prefillAxes, userGrid.prefillAxes...)
		grid.decodeAxes = append(grid.decodeAxes, userGrid.decodeAxes...)
		if err := b.addGrid(base, outer.merge(applied), &grid); err != nil {
			return err
		}
	}
	return nil
}

// expandGrid records the axes of a grid in the space, and returns the grid's points. An axis that contains its held
// value is reduced to that value.
func (b *spaceBuilder) expandGrid(g sweep.Grid) []gridPoint {
	g = slices.Clone(g)
	for i := range g {
		value, isHeld := b.scope.heldGPUs[g[i].Name]
		if !isHeld {
			value, isHeld = b.heldValues[g[i].Name]
		}
		if heldIndex := slices.IndexFunc(g[i].Values, func(v keys.Value) bool { return v.Label == value }); isHeld &&
			heldIndex >= 0 {
			g[i].Values = g[i].Values[heldIndex : heldIndex+1]
		}
		b.recordAxis(g[i])
	}
	return gridPoints(g)
}

// recordAxis adds the values of an axis to those of the space.
func (b *spaceBuilder) recordAxis(axis keys.Axis) {
	index := slices.Index(b.space.axes.Names(), axis.Name)
	if index < 0 {
		index = len(b.space.axes)
		b.space.axes = append(b.space.axes, keys.Axis{Name: axis.Name})
	}

	recorded := &b.space.axes[index]
	for _, v := range axis.Values {
		isFinal := v.Label != "" && axis.At != engineAxesOrigin // see [spaceBuilder.recordEngineValues]
		if isFinal &&
			!slices.ContainsFunc(recorded.Values, func(other keys.Value) bool { return other.Label == v.Label }) {
			recorded.Values = append(recorded.Values, keys.Value{Label: v.Label})
		}
		for _, a := range v.Set {
			b.space.variedKeys = lists.AppendMissing(b.space.variedKeys, a.Key)
		}
	}
}

// recordEngineValues adds the values that a shape really has on the engine axes, which may depend on its ranks.
func (b *spaceBuilder) recordEngineValues(base *config.Base, labels Labels) {
	for _, key := range engineKeys(base) {
		if labels[key] != "" {
			b.recordAxis(keys.Axis{Name: key, Values: []keys.Value{{Label: labels[key]}}})
		}
	}
}

// newCommonPoint applies one point of a grid's common axes. A single pool also gets its engine values here. The
// pools of a pair get theirs in [spaceBuilder.buildParts], because those values depend on the ranks of each pool.
func newCommonPoint(base *config.Base, outer, common gridPoint) (shared *commonPoint, err error) {
	shared = &commonPoint{gridPoint: outer.merge(common), perRankValues: perRankValues(base, common)}
	maps.DeleteFunc(shared.labels, func(axis, _ string) bool { return shared.perRankValues[axis] != "" })
	shared.baseConfig, err = base.With(common.assignments...)
	if err != nil || isPair(shared.baseConfig) {
		return shared, err
	}

	engineValues := scaleForRanks(shared.perRankValues, shared.baseConfig, allPools)
	shared.gridPoint = shared.merge(engineValues)
	shared.baseConfig, err = shared.baseConfig.With(engineValues.assignments...)
	return shared, err
}

// addGrid adds the shapes of a grid. outer is the point whose assignments have already been applied to base.
func (b *spaceBuilder) addGrid(base *config.Base, outer gridPoint, grid *fleetGrid) error {
	routers, common := b.expandGrid(grid.routerAxes), b.expandGrid(grid.commonAxes)

	// Whether servers start does not depend on the router, so each common point is checked once.
	shared, starts := make([]*commonPoint, len(common)), make([]*startUpResult, len(common))
	err := b.scope.Lab.Runner.Each(b.ctx, len(common), func(_ context.Context, i int) (err error) {
		shared[i], err = newCommonPoint(base, outer, common[i])
		if err == nil && !isPair(shared[i].baseConfig) {
			starts[i] = b.scope.cachedStartUp(shared[i].baseConfig, metrics.Aggregated)
		}
		return err
	})
	if err != nil {
		return err
	}

	// A point without a start-up result is a pair. addPairs covers all routers, so it is called only for the first.
	for routerIndex, router := range routers {
		for i, point := range shared {
			switch {
			case starts[i] == nil:
			case starts[i].err == nil:
				b.addUnpaired(point, router, starts[i])
			default:
				reason := b.scope.whyNotStarted(point.baseConfig, allPools, starts[i].err)
				b.exclude(point.baseConfig, point.merge(router).labels, reason)
			}
			if starts[i] == nil && routerIndex == 0 {
				b.addPairs(point, routers, b.expandGrid(grid.prefillAxes), b.expandGrid(grid.decodeAxes))
			}
		}
	}
	return b.ctx.Err()
}

// addUnpaired adds a shape that is sized as a whole: one pool, or buckets.
func (b *spaceBuilder) addUnpaired(shared *commonPoint, router gridPoint, start *startUpResult) {
	isMeasured := simulate.IsInMeasuredRegion(start.plan, int64(b.scope.Traffic.PromptQuantile(0.9)))
	shape := &Shape{
		labels:        shared.merge(router).labels,
		perRankValues: shared.perRankValues,
		pools:         poolsOf(start.plan),
		repairs:       start.repairs,
		isMeasured:    isMeasured,
	}
	if len(shape.pools) > 1 {
		shape.Kind = SeveralBuckets
	}
	shape.isInitial = b.isInitialRouter(router) && !shared.isLate()
	shape.hasOtherRouter = b.isOtherRouter(router)
	b.addShape(shape, shared.baseConfig, router,
		slices.Concat(router.assignments, repairAssignments(allPools, start.repairs)))
}

// isInitialRouter reports whether shapes with this router can be initial.
// If the router is varied, only the likeliest one qualifies.
func (b *spaceBuilder) isInitialRouter(router gridPoint) bool {
	return router.assignments == nil ||
		b.heldValues != nil ||
		router.labels[tunable.Router] == b.scope.likeliestRouter()
}

// isOtherRouter reports whether a router from the default axis is not the initial one, and does nothing but pick a
// rank. With a single rank, all such routers give the same run. It is always false for a deployment's files.
func (b *spaceBuilder) isOtherRouter(router gridPoint) bool {
	return b.scope.Base.Deployment() == nil &&
		!b.isInitialRouter(router) &&
		fleetcmd.HasPolicy(router.labels[tunable.Router])
}

// addPairs adds a shape for each prefill part with each decode part.
func (b *spaceBuilder) addPairs(shared *commonPoint, routers, prefills, decodes []gridPoint) {
	prefillParts := b.buildParts(shared, PrefillSection, prefills)
	decodeParts := b.buildParts(shared, DecodeSection, decodes)
	for _, router := range routers {
		for _, withoutRouter := range prefillParts {
			prefill := *withoutRouter
			prefill.gridPoint = router.merge(prefill.gridPoint)
			prefill.isInitial = b.isInitialRouter(router)
			prefill.hasOtherRouter = b.isOtherRouter(router)

			for _, decode := range decodeParts {
				both := prefill.merge(decode.gridPoint)
				shape := &Shape{
					labels:  shared.merge(both).labels,
					parts:   [2]*Part{&prefill, decode},
					pools:   []*simulate.Pool{prefill.pool, decode.pool},
					repairs: slices.Concat(prefill.repairs, decode.repairs),
				}
				shape.Kind = PairedPools
				shape.hasOtherRouter = prefill.hasOtherRouter

				// In the default search, only pairs with the same layout in both pools are initial.
				shape.isInitial = prefill.isInitial &&
					(!b.scope.SearchesDefaults() || prefill.pool.Layout() == decode.pool.Layout())
				b.addShape(shape, shared.baseConfig, router, both.assignments)
			}
		}
	}
}

// buildParts returns the parts for one pool of a pair with which its servers start,
// and records the others as excluded.
func (b *spaceBuilder) buildParts(shared *commonPoint, section string, points []gridPoint) (parts []*Part) {
	for _, point := range points {
		base, _ := shared.baseConfig.With(point.assignments...) // the axes have been checked
		engineValues := scaleForRanks(shared.perRankValues, mirroredPair(base, section), section)
		point = point.merge(engineValues)
		base, _ = base.With(engineValues.assignments...) // valid assignments

		start := b.scope.cachedStartUp(mirroredPair(base, section), roleBySection[section])
		if start.err != nil {
			err := start.err
			if !errors.As(err, new(*tooSmallError)) {
				// Prefer the error of the unmirrored configuration, which names the keys as the user wrote them.
				_, unmirroredErr := b.scope.Lab.Point(withoutTotalInstances(base))
				err = cmp.Or(unmirroredErr, err)
			}
			b.exclude(base, shared.merge(point).labels, b.scope.whyNotStarted(base, section, err))
			continue
		}

		part := &Part{
			gridPoint: point,
			common:    shared,
			pool:      &start.plan.Pools[OneIf(section == DecodeSection)],
			isInitial: true,
		}
		part.assignments = slices.Concat(point.assignments, repairAssignments(section, start.repairs))
		for _, r := range start.repairs {
			part.repairs = append(part.repairs, study.Repair{
				Pool:  section[len("cluster."):],
				Key:   r.Key,
				Value: r.Value,
			})
		}
		parts = append(parts, part)
	}
	return parts
}

// addShape completes a shape and adds it to the space. The shape's configuration is base plus the assignments. A shape
// that cannot run is recorded as excluded instead.
func (b *spaceBuilder) addShape(shape *Shape, base *config.Base, router gridPoint, assignments []keys.Assignment) {
	shape.GPU = gpuOf(shape.pools)
	shape.levers = b.levers
	shape.noPrefixCache = b.scope.dropsPrefixCaching(shape)
	assignments = slices.Concat(assignments, b.scope.labelLaunchedRouter(shape, router.labels[tunable.Router]))
	shape.hasRandomRouter = shape.hasOtherRouter && slices.Contains(randomRouters, shape.labels[tunable.Router])
	shape.isAdvisory = b.scope.isAdvisory(base, router, shape.labels)

	// A shape that equals an earlier one, once "default" is replaced by its value, becomes an alias of that shape. But
	// a shape that can win never becomes an alias of an advisory one.
	resolvedLabels := maps.Clone(shape.labels)
	maps.Copy(resolvedLabels, b.scope.defaultsInUse(shape.labels, base, shape.pools).labels)
	key := fmt.Sprint(resolvedLabels)
	if first := b.shapesByLabels[key]; first != nil && (!first.isAdvisory || shape.isAdvisory) {
		first.aliases = slices.Concat(first.aliases, shape.aliases, []Labels{shape.labels})
		first.hasOtherRouter = first.hasOtherRouter && shape.hasOtherRouter
		first.hasRandomRouter = first.hasRandomRouter && shape.hasRandomRouter
		first.isInitial = first.isInitial || shape.isInitial
		return
	}

	err := cmp.Or(b.scope.checkPodsFit(shape.pools), checkHandOff(shape))
	if gpus := Smallest(shape).NumGPUs(); gpus > b.scope.MaxGPUs {
		tooLarge := b.scope.tooManyGPUsError()
		if err == nil {
			tooLarge.startsOnGPUs = gpus
		}
		err = tooLarge
	}
	if err != nil {
		b.exclude(base, shape.labels, err)
		return
	}

	b.shapesByLabels[key] = shape
	s := b.scope
	shape.resolveConfig = sync.OnceValues(func() (*shapeConfig, error) {
		shapeBase, err := base.With(assignments...)
		if err != nil {
			return nil, err
		}
		return s.resolveShape(shape, shapeBase)
	})

	b.recordEngineValues(base, shape.labels)
	shape.gridIndex = b.nextIndex
	b.nextIndex++
	if shape.isAdvisory {
		b.space.advisoryShapes = append(b.space.advisoryShapes, shape)
	} else {
		b.space.shapes = append(b.space.shapes, shape)
	}
}

// exclude records why a shape, or a prefill or decode part, cannot run.
func (b *spaceBuilder) exclude(base *config.Base, labels Labels, reason error) {
	e := &excludedShape{gridIndex: b.nextIndex, labels: labels, err: reason}
	b.nextIndex++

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
	b.space.excludedShapes = append(b.space.excludedShapes, e)
}
