package recommend

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/mingpus"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// baselineFindingCodes lists the findings of today's run that bear on the comparison with the answer,
// besides a failure to start.
var baselineFindingCodes = []string{
	"log_differs", "times_in_doubt", "untimed_requests", "deployment_reading", "instant_startup", "trigger_mistake",
}

func isShownOfBaseline(f metrics.Finding) bool {
	return slo.FactsOfFindings(f).NoStart || slices.Contains(baselineFindingCodes, f.Code)
}

// describesToday reports whether a configuration says how many instances there are.
func describesToday(b *config.Base) bool {
	return slices.ContainsFunc(b.Leaves(), func(leaf keys.Leaf) bool {
		return space.IsInstanceCountKey(leaf.Path) && string(leaf.Value) != "null"
	})
}

// runToday runs the configuration as it was given. If that is impossible, the outcome has a refused trial.
func runToday(ctx context.Context, scope *space.Scope) (*search.Outcome, error) {
	outcome := &search.Outcome{}
	today, err := scope.AsDeployed()
	if err == nil {
		today, _ = scope.Lab.StateLoweredDefaults(today)
		outcome.Point, err = scope.Lab.Point(today)
	}
	if err != nil {
		outcome.Trial = sweep.RefusedTrial(mingpus.WithFlagRemedy(err, scope.MaxGPUs))
		return outcome, nil
	}

	outcome.Base = outcome.Point.Base
	outcome.Trial, err = scope.Lab.RunToday(sweep.WithPurpose(ctx, study.OfBaseline), outcome.Point)
	return outcome, err
}

// runBaseline compares the answer with today's fleet, if that is described.
func runBaseline(ctx context.Context, settled *search.Settled, answer *Answer) (findings metrics.Findings, err error) {
	sp := settled.Space()
	scope := sp.Scope()
	if !describesToday(scope.Base) {
		return nil, nil
	}

	outcome, err := runToday(ctx, scope)
	if err != nil {
		return nil, err
	}
	if outcome.Status != study.OK {
		findings.Join(outcome.FindingOfReason("no_baseline",
			"Today's deployment cannot run as it is described, so there is nothing to compare with"))
		return findings, nil
	}

	answer.Baseline, err = settled.AsPredicted().Judged(ctx, outcome)
	if err != nil {
		return nil, err
	}
	answer.Baseline.Unscaled = lacksAutoscaler(scope.Base, outcome.Point.Plan)
	answer.Baseline.Autoscaled = slices.ContainsFunc(outcome.Point.Plan.Pools, func(p simulate.Pool) bool {
		return p.Scaling.Policy != fleet.None
	})
	answer.today = outcome

	mayStay := answer.Best == nil || isCheaper(answer.Baseline, answer.Best) ||
		(scope.TunesAutoscaler && answer.Baseline.Autoscaled)
	if answer.Margin > 0 && mayStay {
		answer.Baseline.LacksMargin, err = settled.LacksOnlyMargin(ctx, outcome)
		if err != nil {
			return nil, err
		}
	}

	// Record today's lowered defaults and instance counts, and today's value of each key that the search varies.
	today, _ := scope.AsDeployed() // it has run
	_, answer.Baseline.Repairs = scope.Lab.StateLoweredDefaults(today)
	for _, leaf := range today.Leaves() {
		commonKey := strings.TrimPrefix(strings.TrimPrefix(leaf.Path, space.PrefillSection+"."),
			space.DecodeSection+".")
		if space.IsInstanceCountKey(leaf.Path) || sp.Varies(leaf.Path) || sp.Varies(commonKey) {
			answer.Baseline.Settings = append(answer.Baseline.Settings, study.Member{
				Key:   leaf.Path,
				Value: leaf.Value,
			})
		}
	}

	for _, f := range outcome.Point.WeighAssumedVersion(outcome.Findings()) {
		// Here --router restricts only the search, which has tried the user's own router with its flag.
		if f.Advice.Key == tunable.Router && scope.Base.HidesPrompts() && scope.Base.Fleet().Router != nil {
			f.Text, f.Advice = f.Advice.RemoveFrom(f.Text), advice.Advice{}
		}

		if isShownOfBaseline(f) && !slices.Contains(answer.Findings, f) {
			findings.Join(f.Reworded("Today's deployment: %s", f.Text).AtMost(metrics.Caution))
		}
	}
	findings.Join(baselineFindings(sp, outcome.Point)...)
	return findings, nil
}

// isCheaper compares two fleets by their prices if both have one, and otherwise by their GPUs.
func isCheaper(a, b *study.Fleet) bool {
	if a.USDPerHour != nil && b.USDPerHour != nil {
		return *a.USDPerHour < *b.USDPerHour
	}
	return a.GPUs < b.GPUs
}

// lacksAutoscaler reports whether the user's files have an autoscaler for a pool that has none in a plan.
func lacksAutoscaler(b *config.Base, plan *simulate.Plan) bool {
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
func baselineFindings(sp *space.Space, today *sweep.Point) (findings metrics.Findings) {
	scope, pricesByGPU := sp.Scope(), knownPrices(sp)
	userFleet := scope.Base.Fleet()
	for i := range today.Plan.Pools {
		pool := &today.Plan.Pools[i]
		if len(pricesByGPU) > 0 && pool.USDPerGPUHour == nil && pool.GPUName() != "" {
			findings.Add("unpriced_baseline", "Today's deployment runs on %s, which has no price%s.", pool.GPUName(),
				advice.On("", "name each GPU in --price, as in --price %s", pricesWith(pricesByGPU, pool.GPUName())).Tail())
		}

		requestedRouter := space.Unquoted(space.PoolSettings(scope.Base, today.Sections[i])[tunable.Router])
		isRouterAssumed := userFleet != nil && userFleet.Router == nil && pool.Instances*pool.Engine.DPSize > 1
		if isRouterAssumed && requestedRouter != "" && requestedRouter != pool.Router.Mode {
			findings.Add("deployment_reading",
				"Your deployment shows no router, and here --router applies only to the search, so today's fleet has %s. If it has %s already, set %s in a configuration file.",
				pool.Router.Mode, requestedRouter, tunable.Router)
		}
	}
	return findings
}

// knownPrices returns the prices of --price, and those that the shapes of a space have from elsewhere.
func knownPrices(sp *space.Space) (pricesByGPU map[string]float64) {
	pricesByGPU = map[string]float64{}
	for _, shape := range sp.Shapes() {
		for _, pool := range shape.Pools() {
			if pool.USDPerGPUHour != nil {
				pricesByGPU[pool.GPUName()] = *pool.USDPerGPUHour
			}
		}
	}
	maps.Copy(pricesByGPU, sp.Scope().Lab.Prices)
	return pricesByGPU
}

// pricesWith returns an example value for --price: the user's prices, and a placeholder for the price of gpu.
func pricesWith(pricesByGPU map[string]float64, gpu string) string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(pricesByGPU)) {
		items = append(items, fmt.Sprint(name, "=", pricesByGPU[name]))
	}
	return strings.Join(append(items, gpu+"=PRICE"), ",")
}
