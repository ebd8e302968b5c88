package recommend

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// ofToday lists the findings of today's run that bear on the comparison with the answer, besides a failure to start.
var ofToday = []string{"log_differs", "times_in_doubt", "deployment_reading", "instant_startup"}

// baseline runs the configuration as it was given, if it says how many instances there are.
func baseline(ctx context.Context, sel *search.Selection, a *Answer) (found metrics.Findings, err error) {
	sp := sel.Space()
	s := sp.Scope()
	if !slices.ContainsFunc(s.Base.Leaves(), func(l keys.Leaf) bool { return space.IsCount(l.Path) && string(l.Value) != "null" }) {
		return nil, nil
	}
	o := &search.Outcome{}
	today, err := s.AsDeployed()
	if err == nil {
		o.Point, err = s.Lab.Point(today)
	}
	if err != nil {
		o.Trial = sweep.Refusal(err)
	} else {
		o.Trial, err = s.Lab.RunToday(ctx, o.Point)
		if err != nil {
			return nil, err
		}
	}
	if o.Status != study.OK {
		found.Join(o.FindingOfReason("no_baseline", "Today's deployment cannot run as it is described, so there is nothing to compare with"))
		return found, nil
	}
	o.Base = o.Point.Base
	a.Baseline, err = sel.Judged(ctx, o)
	if err != nil {
		return nil, err
	}
	a.Baseline.Unscaled = lacksAutoscaler(s.Base, o.Point.Plan)
	for _, l := range today.Leaves() {
		common := strings.TrimPrefix(strings.TrimPrefix(l.Path, space.PrefillSection+"."), space.DecodeSection+".")
		if space.IsCount(l.Path) || sp.Varies(l.Path) || sp.Varies(common) {
			a.Baseline.Settings = append(a.Baseline.Settings, study.Member{Key: l.Path, Value: l.Value})
		}
	}
	for _, f := range o.Findings() {
		bears := slo.OfFindings(f).NoStart || slices.Contains(ofToday, f.Code)
		if bears && !slices.Contains(a.Findings, f) {
			found.Join(f.Reworded("Today's deployment: %s", f.Text).AtMost(metrics.Caution))
		}
	}
	found.Join(baselineFindings(s, o.Point)...)
	return found, nil
}

// lacksAutoscaler reports whether the user's files have an autoscaler for a pool that has none in a plan.
func lacksAutoscaler(b *config.Base, plan *run.Plan) bool {
	d := b.Deployment()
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

// baselineFindings says what today's fleet lacks for a comparison with the answer.
func baselineFindings(s *space.Scope, today *sweep.Point) (found metrics.Findings) {
	priced := len(s.Lab.Prices) > 0 || s.Base.Mentions(tunable.Price)
	own := s.Base.Fleet()
	for i := range today.Plan.Pools {
		p := &today.Plan.Pools[i]
		if priced && p.USDPerGPUHour == nil && p.GPUName() != "" {
			found.Add("unpriced_baseline", "Today's deployment runs on %s, which has no price: %s.", p.GPUName(),
				advice.On("", "name each GPU in --price, as in --price %s", pricesWith(s, p.GPUName())))
		}
		asked := space.Unquoted(space.PoolSettings(s.Base, today.Sections[i])[tunable.Router])
		assumed := own != nil && own.Router == nil && p.Instances*p.Engine.DPSize > 1
		if assumed && asked != "" && asked != p.Router.Mode {
			found.Add("deployment_reading", "Your deployment shows no router, and here --router applies only to the search, so today's fleet has %s. If it has %s already, set %s in a configuration file.",
				p.Router.Mode, asked, tunable.Router)
		}
	}
	return found
}

// pricesWith returns a value of --price that has the given prices, and room for that of another GPU.
func pricesWith(s *space.Scope, gpu string) string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(s.Lab.Prices)) {
		items = append(items, fmt.Sprint(name, "=", s.Lab.Prices[name]))
	}
	if c := s.Base.Written(); items == nil && c.Cluster.USDPerGPUHour != nil {
		items = append(items, fmt.Sprint(c.Latency.GPU, "=", *c.Cluster.USDPerGPUHour))
	}
	return strings.Join(append(items, gpu+"=PRICE"), ",")
}
