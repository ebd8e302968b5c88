package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// value is a value of an axis.
type value struct{ axis, label string }

// otherValues lists the values that a fleet does not have. With borders, it lists all of the pools.
func (s *search) otherValues(o *outcome) (list []value) {
	for _, axis := range s.space.axes {
		for _, v := range axis.Values {
			isWanted := !s.brief || s.scope.isOwnAxis(axis.Name)
			if isWanted && !o.has(axis.Name, v.Label) || axis.Name == poolsAxis && s.scope.hasBorders() {
				list = append(list, value{axis.Name, v.Label})
			}
		}
	}
	return list
}

// isShown reports whether the first screen has a row for the other values of an axis.
func (s *search) isShown(axis string) bool {
	return axis == tunable.Router && !s.brief || s.scope.isOwnAxis(axis)
}

// withValue returns the property of the fleets that stand for a value.
func (s *search) withValue(v value) func(*outcome) bool {
	shapes := s.space.shapesWith(v.axis, v.label)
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
	for _, own := range groupBy(s.space.shapes, func(h *shape) cell { return h.cell }) {
		list = append(list, inCell(own[0].cell))
	}
	for _, axis := range s.space.axes {
		for _, v := range axis.Values {
			if s.isShown(axis.Name) || axis.Name == poolsAxis {
				list = append(list, s.withValue(value{axis.Name, v.Label}))
			}
		}
	}
	return list
}

// alternatives lists the cheapest fleet that was found with each value that the best one lacks.
func (c *selection) alternatives(best *outcome) []study.Alternative {
	list := []study.Alternative{}
	for _, v := range c.given.otherValues(best) {
		o := c.cheapestWith(c.given.withValue(v))
		list = append(list, study.Alternative{Axis: v.axis, Value: study.Literal(v.label), Fleet: fleetOf(c.scope, o),
			Excluded: c.space.shapesWith(v.axis, v.label) == nil, Advisory: o != nil && o.advisory, Asked: c.scope.isOwnAxis(v.axis)})
	}
	return list
}

// comparisons lists the cheapest single pool and split of each GPU type. reach has the most GPUs with
// which each was sought.
func (c *selection) comparisons() []study.Comparison {
	list := []study.Comparison{}
	for _, own := range groupBy(c.space.cells(), func(at cell) string { return at.GPU }) {
		for k, pools := range []string{onePool: study.OnePool, pairedPools: study.SplitPools} {
			at := cell{GPU: own[0].GPU, kind: kind(k)}
			if slices.Contains(own, at) {
				one := study.Comparison{GPU: at.GPU, Pools: pools, Fleet: fleetOf(c.scope, c.cheapestWith(inCell(at))), MaxGPUs: c.reach[at]}
				if one.Fleet != nil { // an alternative or a confirmation may have gone further
					one.MaxGPUs = max(one.MaxGPUs, int(one.Fleet.GPUs))
				}
				list = append(list, one)
			}
		}
	}
	return list
}

// mostAttaining runs candidates whole, and returns the one with the highest attainment.
func (s *search) mostAttaining(ctx context.Context, list []candidate) (*outcome, error) {
	outcomes, err := each(ctx, s.scope.lab, list, s.runWhole)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return slices.MinFunc(outcomes, func(a, b *outcome) int {
		return cmp.Or(cmp.Compare(oneIf(!a.passed), oneIf(!b.passed)), cmp.Compare(b.attained(), a.attained()), cmp.Compare(a.cost(), b.cost()), inGridOrder(a.candidate, b.candidate))
	}), nil
}

// closest returns the scout that does best at its largest size, or nil. The sizing of pools alone may have
// missed a pair that passes, which is then made as small as it can be.
func (s *search) closest(ctx context.Context) (*outcome, error) {
	var list []candidate
	for _, h := range s.space.initialShapes() {
		list = append(list, upTo(s.scope.MaxGPUs).largest(h, nil)[0])
	}
	o, err := s.mostAttaining(ctx, list)
	if err != nil || o == nil || !o.passed {
		return o, err
	}
	return s.newSizer(upTo(s.scope.MaxGPUs)).descend(ctx, o)
}

// cheapestMeasured returns the cheapest fleet found that is like servers that have been measured, or nil.
func (c *selection) cheapestMeasured() *outcome { return c.cheapestWith(isMeasured) }
