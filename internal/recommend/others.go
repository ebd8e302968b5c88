package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/metrics"
)

// alternatives sizes the best fleet's shape with each other value of each axis. With borders, each
// value of the pools gets its cheapest fleet over all other axes. It returns the best of all these.
func (s *Study) alternatives(ctx context.Context, best *outcome, a *Answer) (*outcome, error) {
	type change struct{ axis, value int }
	var changes []change
	for axis := range s.grid {
		for value := range s.grid[axis].Values {
			if value != best.choice[axis] && s.shapeLike(best, axis, value) != best.shape || s.isBorders(axis) {
				changes = append(changes, change{axis, value})
			}
		}
	}
	found := make([]*outcome, len(changes))
	err := s.lab.Runner.Each(ctx, len(changes), func(ctx context.Context, i int) (err error) {
		axis, value := changes[i].axis, changes[i].value
		if h := s.shapeLike(best, axis, value); h != nil {
			found[i], err = s.resize(ctx, h, best.candidate, s.MaxGPUs)
		}
		if err == nil && s.isBorders(axis) {
			found[i], err = s.bound(ctx, s.shapesWhere(func(h *shape) bool { return h.choice[axis] == value }), found[i], s.MaxGPUs, nil)
		}
		return err
	})
	a.Alternatives = []study.Alternative{}
	winner := best
	for i, c := range changes {
		if found[i] != nil && !found[i].advisory {
			winner = better(winner, found[i])
		}
		a.Alternatives = append(a.Alternatives, study.Alternative{
			Axis: s.grid[c.axis].Name, Value: study.Literal(s.grid[c.axis].Values[c.value].Label),
			Fleet: s.fleet(found[i]), Excluded: found[i] == nil && s.shapeLike(best, c.axis, c.value) == nil,
			Advisory: found[i] != nil && found[i].advisory,
		})
	}
	return winner, err
}

func (s *Study) isBorders(axis int) bool {
	return axis == len(s.grid)-1 && (s.AutoBorders || s.Borders != nil)
}

func (s *Study) shapesWhere(holds func(*shape) bool) []*shape {
	return slices.DeleteFunc(slices.Clone(s.shapes), func(h *shape) bool { return !holds(h) })
}

// shapeLike returns the shape that differs from that of an outcome in one axis, or nil if it cannot run.
func (s *Study) shapeLike(o *outcome, axis, value int) *shape {
	choice := slices.Clone(o.choice)
	choice[axis] = value
	return s.byChoice[s.grid.Index(s.usual(choice))]
}

// unmeasured returns why nobody has compared a shape's times with those of real servers.
func (s *Study) unmeasured(h *shape) metrics.Findings {
	found := run.Unmeasured(h.point.Plan, int64(s.traffic.prompt(0.9)))
	if found == nil && slices.ContainsFunc(h.pools(), func(p run.Pool) bool { return p.Role == metrics.PrefillPool }) {
		found.Add("unmeasured", "Few real deployments with prefill and decode pools have been measured: replay the trace on one pair before you rely on the split.")
	}
	return found
}

// measured finds the best fleet inside the measured region, if the best of all lies outside.
func (s *Study) measured(ctx context.Context, best *outcome, a *Answer) (found metrics.Findings, err error) {
	if !best.Findings().Has("unmeasured") {
		found = s.unmeasured(best.shape)
		if found == nil {
			return nil, nil
		}
	}
	shapes := s.shapesWhere(func(h *shape) bool { return s.unmeasured(h) == nil && h != best.shape })
	if len(shapes) == 0 {
		return found, nil
	}
	first, err := s.resize(ctx, shapes[0], best.candidate, s.MaxGPUs)
	if err == nil {
		first, err = s.bound(ctx, shapes[1:], first, s.MaxGPUs, nil)
	}
	a.BestMeasured = s.fleet(first)
	return found, err
}

// mostAttaining runs candidates whole, and describes the one with the highest attainment.
func (s *Study) mostAttaining(ctx context.Context, list []candidate) (*outcome, error) {
	outcomes, err := s.outcomes(ctx, list, s.whole)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return slices.MinFunc(outcomes, func(a, b *outcome) int {
		return cmp.Or(cmp.Compare(b.attainment(), a.attainment()), cmp.Compare(a.cost(), b.cost()), inGridOrder(a.candidate, b.candidate))
	}), nil
}

// oneFewer takes an instance from the pool of the best fleet that misses it least.
func (s *Study) oneFewer(ctx context.Context, best *outcome, a *Answer) (metrics.Findings, error) {
	var list []candidate
	for pool, n := range best.counts {
		if n > 1 {
			list = append(list, best.with(pool, n-1))
		}
	}
	o, err := s.mostAttaining(ctx, list)
	a.OneFewer = s.fleet(o)
	return nil, err
}

// closest finds the shape that does best at its largest size.
func (s *Study) closest(ctx context.Context, _ *outcome, a *Answer) (metrics.Findings, error) {
	var list []candidate
	for _, h := range s.shapes {
		list = append(list, below(nil, s.MaxGPUs).sample(h)[0])
	}
	o, err := s.mostAttaining(ctx, list)
	a.Closest = s.fleet(o)
	if a.Closest == nil {
		return nil, err
	}
	a.Trace = o.Trace()
	return o.Findings(), err
}

// baseline runs the configuration as it was given, if it says how many instances there are.
func (s *Study) baseline(ctx context.Context, _ *outcome, a *Answer) (found metrics.Findings, err error) {
	if !slices.ContainsFunc(s.Base.Leaves(), func(l keys.Leaf) bool { return isCount(l.Path) && string(l.Value) != "null" }) {
		return nil, nil
	}
	o := &outcome{}
	if o.point, err = s.lab.Point(s.asDeployed()); err != nil {
		o.Trial = sweep.Refusal(err)
	} else if o.Trial, err = s.lab.Run(ctx, o.point, false); err != nil {
		return nil, err
	}
	if o.Status != study.OK {
		found.Add("no_baseline", "Today's deployment cannot run as it is described, so there is nothing to compare with: %s.", o.Reason)
		return found, nil
	}
	o.meets = o.Meets(&s.lab.Target)
	a.Baseline = s.fleet(o)
	for _, l := range s.asDeployed().Leaves() {
		if isCount(l.Path) || s.grid.Sets(s.fixed, l.Path) {
			a.Baseline.Settings = append(a.Baseline.Settings, study.Member{Key: l.Path, Value: l.Value})
		}
	}
	for _, f := range o.Findings() {
		if f.Code == "would_not_start" {
			found.Add(f.Code, "Today's deployment: %s", f.Text)
		}
	}
	return found, nil
}
