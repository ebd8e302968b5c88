package recommend

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/metrics"
)

// value is a value of an axis.
type value struct{ axis, label string }

// otherValues lists the values that a fleet does not have. With borders, it lists all of the pools.
func (s *search) otherValues(o *outcome) (list []value) {
	for _, axis := range s.axes {
		for _, v := range axis.Values {
			isWanted := !s.brief || s.isOwnAxis(axis.Name)
			if isWanted && !o.has(axis.Name, v.Label) || axis.Name == poolsAxis && s.buckets != nil {
				list = append(list, value{axis.Name, v.Label})
			}
		}
	}
	return list
}

// shapesWith returns the shapes that have a value. Those that cannot win count only if there are no others.
func (s *search) shapesWith(v value) []*shape {
	has := func(h *shape) bool { return h.has(v.axis, v.label) }
	if list := where(s.shapes, has); list != nil {
		return list
	}
	return where(s.advisory, has)
}

// isShown reports whether the first screen has a row for the other values of an axis.
func (s *search) isShown(axis string) bool {
	return axis == tunable.Router && !s.brief || s.isOwnAxis(axis)
}

// isOwnAxis reports whether the user has named an axis.
func (s *search) isOwnAxis(name string) bool {
	return slices.Contains(s.userAxes().Names(), name) || slices.ContainsFunc(s.admitted, func(l *lever) bool { return l.Key == name })
}

// withValue returns the property of the fleets that stand for a value.
func (s *search) withValue(v value) func(*outcome) bool {
	shapes := s.shapesWith(v)
	advisory := shapes != nil && shapes[0].advisory
	return func(o *outcome) bool { return o.has(v.axis, v.label) && o.advisory == advisory }
}

func inCell(at cell) func(*outcome) bool {
	return func(o *outcome) bool { return o.cell == at && canWin(o) }
}

func isMeasured(o *outcome) bool { return o.measured && canWin(o) }

// shownRivals returns the properties of which the first screen may show the cheapest fleet.
func (s *search) shownRivals() []func(*outcome) bool {
	list := []func(*outcome) bool{isMeasured}
	for _, own := range groupBy(s.shapes, func(h *shape) cell { return h.cell }) {
		list = append(list, inCell(own[0].cell))
	}
	for _, axis := range s.axes {
		for _, v := range axis.Values {
			if s.isShown(axis.Name) || axis.Name == poolsAxis {
				list = append(list, s.withValue(value{axis.Name, v.Label}))
			}
		}
	}
	return list
}

// alternatives lists the cheapest fleet that was found with each value that the best one lacks.
func (c *confirmation) alternatives(best *outcome) []study.Alternative {
	list := []study.Alternative{}
	for _, v := range c.otherValues(best) {
		o := c.cheapestWith(c.withValue(v))
		list = append(list, study.Alternative{Axis: v.axis, Value: study.Literal(v.label), Fleet: c.fleet(o),
			Excluded: c.shapesWith(v) == nil, Advisory: o != nil && o.advisory, Asked: c.isOwnAxis(v.axis)})
	}
	return list
}

// comparisons lists the cheapest single pool and split of each GPU type. reach has the most GPUs with
// which each was sought.
func (c *confirmation) comparisons(reach map[cell]int) []study.Comparison {
	all := slices.Clone(c.excluded)
	for _, h := range c.shapes {
		all = append(all, &exclusion{cell: h.cell, index: h.index})
	}
	slices.SortStableFunc(all, func(a, b *exclusion) int { return cmp.Compare(a.index, b.index) })
	list := []study.Comparison{}
	for _, own := range groupBy(all, func(e *exclusion) string { return e.gpu }) {
		for k, pools := range []string{onePool: study.OnePool, pairedPools: study.SplitPools} {
			at := cell{own[0].gpu, kind(k)}
			if slices.ContainsFunc(own, func(e *exclusion) bool { return e.cell == at }) {
				one := study.Comparison{GPU: at.gpu, Pools: pools, Fleet: c.fleet(c.cheapestWith(inCell(at))), MaxGPUs: reach[at]}
				if one.Fleet != nil { // an alternative or a confirmation may have gone further
					one.MaxGPUs = max(one.MaxGPUs, int(one.Fleet.GPUs))
				}
				list = append(list, one)
			}
		}
	}
	return list
}

// unmeasured returns why nobody has compared the times of a plan with those of real servers.
func (s *Study) unmeasured(plan *run.Plan) metrics.Findings {
	return run.Unmeasured(plan, int64(s.traffic.prompt(0.9)))
}

// measured names the best fleet inside the measured region, if the best of all lies outside. It warns if
// the fleets that were compared have several engines.
func (c *confirmation) measured(best *outcome, a *Answer) metrics.Findings {
	if !best.measured {
		a.BestMeasured = c.fleet(c.cheapestWith(isMeasured))
	}
	compared := slices.Clone(a.Best.Deployments)
	for _, other := range a.Alternatives {
		if other.Fleet != nil {
			compared = append(compared, other.Fleet.Deployments...)
		}
	}
	return study.AcrossEngines(compared)
}

// mostAttaining runs candidates whole, and returns the one with the highest attainment.
func (s *search) mostAttaining(ctx context.Context, list []candidate) (*outcome, error) {
	outcomes, err := each(ctx, s.Study, list, s.whole)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return slices.MinFunc(outcomes, func(a, b *outcome) int {
		return cmp.Or(cmp.Compare(rank(!a.meets), rank(!b.meets)), cmp.Compare(b.attainment(), a.attainment()), cmp.Compare(a.cost(), b.cost()), inGridOrder(a.candidate, b.candidate))
	}), nil
}

// oneFewer takes an instance from the pool of the best fleet that misses it least.
func (s *search) oneFewer(ctx context.Context, best *outcome, a *Answer) (metrics.Findings, error) {
	var list []candidate
	for pool, n := range best.counts {
		if n > 1 {
			list = append(list, best.with(pool, n-1))
		}
	}
	o, err := s.mostAttaining(ctx, list)
	a.OneFewer = s.fleet(o)
	return lockStepOf(o, best), err
}

// lockStepOf says so if the users fell into step on a smaller fleet, which may be nil, but not on the best
// one. That may be why the smaller one fails.
func lockStepOf(smaller, best *outcome) (found metrics.Findings) {
	if smaller == nil || smaller.meets || best.Findings().Has("lock_step") {
		return nil
	}
	for _, f := range smaller.Findings() {
		if f.Code == "lock_step" {
			found.Join(f.Reworded("With one instance fewer: %s", f.Text))
		}
	}
	return found
}

// closest returns the scout that does best at its largest size, or nil. The sizing of pools alone may have
// missed a pair that passes, which is then made as small as it can be.
func (s *search) closest(ctx context.Context) (*outcome, error) {
	var list []candidate
	for _, h := range s.scouts() {
		list = append(list, upTo(s.MaxGPUs).largest(h, nil)[0])
	}
	o, err := s.mostAttaining(ctx, list)
	if err != nil || o == nil || !o.meets {
		return o, err
	}
	return s.newSizer(upTo(s.MaxGPUs)).descend(ctx, o)
}

// scouts returns the few shapes that stand for all.
func (sp *space) scouts() []*shape {
	if list := where(sp.shapes, func(h *shape) bool { return h.scout }); list != nil {
		return list
	}
	return sp.shapes
}

// ofToday lists the findings of today's run that bear on the comparison with the answer.
var ofToday = []string{"would_not_start", "log_differs", "times_in_doubt", "deployment_reading", "instant_startup"}

// lacksAutoscaler reports whether the user's files have an autoscaler for a pool that has none in a plan.
func (s *Study) lacksAutoscaler(plan *run.Plan) bool {
	d := s.Base.Deployment()
	if d == nil {
		return false
	}
	for i, site := range d.Sites {
		isFixed := i >= len(plan.Pools) || plan.Pools[i].Scaling.Policy == fleet.None
		if site.Autoscaler.Varies() && isFixed {
			return true
		}
	}
	return false
}

// baseline runs the configuration as it was given, if it says how many instances there are.
func (s *search) baseline(ctx context.Context, _ *outcome, a *Answer) (found metrics.Findings, err error) {
	if !slices.ContainsFunc(s.Base.Leaves(), func(l keys.Leaf) bool { return isCount(l.Path) && string(l.Value) != "null" }) {
		return nil, nil
	}
	o := &outcome{}
	today, err := s.asDeployed()
	if err == nil {
		o.point, err = s.lab.Point(today)
	}
	if err != nil {
		o.Trial = sweep.Refusal(err)
	} else if o.Trial, err = s.lab.RunToday(ctx, o.point); err != nil {
		return nil, err
	}
	if o.Status != study.OK {
		found.Add("no_baseline", "Today's deployment cannot run as it is described, so there is nothing to compare with: %s.", o.Reason)
		return found, nil
	}
	o.base = o.point.Base
	o.meets = o.Meets(&s.lab.Target)
	a.Baseline = s.fleet(o)
	a.Baseline.Unscaled = s.lacksAutoscaler(o.point.Plan)
	for _, l := range today.Leaves() {
		common := strings.TrimPrefix(strings.TrimPrefix(l.Path, prefillSection+"."), decodeSection+".")
		if isCount(l.Path) || s.varies(l.Path) || s.varies(common) {
			a.Baseline.Settings = append(a.Baseline.Settings, study.Member{Key: l.Path, Value: l.Value})
		}
	}
	for _, f := range o.Findings() {
		if slices.Contains(ofToday, f.Code) && !slices.Contains(a.Findings, f) {
			found.Join(f.Reworded("Today's deployment: %s", f.Text).AtMost(metrics.Caution))
		}
	}
	found.Join(s.baselineFindings(o.point)...)
	return found, nil
}
