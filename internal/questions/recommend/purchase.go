package recommend

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/launch"
	"github.com/reprise-sim/reprise/internal/questions/trial"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// purchase rounds the best fleet up to whole nodes, without and with a spare instance in each pool.
func (s *Study) purchase(_ context.Context, best *outcome, a *Answer) (metrics.Findings, error) {
	plan := best.point.Plan
	if !slices.ContainsFunc(plan.Pools, func(p run.Pool) bool { return p.GPU == nil }) {
		a.ToBuy = &study.Purchase{Whole: s.nodes(*plan, 0), WithSpare: s.nodes(*plan, 1)}
	}
	return nil, nil
}

// nodes places a fleet as launch.sh does, with some more instances in each pool.
func (s *Study) nodes(plan run.Plan, spares int) (n study.Nodes) {
	f := launch.Fleet{Plan: &plan}
	plan.Pools = slices.Clone(plan.Pools)
	for i := range plan.Pools {
		plan.Pools[i].Instances += spares
		f.Pools = append(f.Pools, launch.Pool{Own: s.ownServer(&plan.Pools[i])})
	}
	usd := 0.0
	for _, node := range launch.Nodes(&f) {
		n.Nodes++
		n.GPUs += node.GPUs
		usd += float64(float64(node.GPUs) * *cmp.Or(plan.Pools[node.Pool].USDPerGPUHour, new(math.NaN())))
	}
	n.USDPerHour = study.Known(trial.Round(usd))
	return n
}

// longPrompts warns if the best fleet spends the misses that the target allows on its longest prompts.
func (s *Study) longPrompts(_ context.Context, best *outcome, _ *Answer) (found metrics.Findings, err error) {
	if best.SacrificesLongPrompts(&s.lab.Target) {
		found.Add("long_prompts", "This fleet passes by sacrificing its longest prompts: the longest 5 %%, from about %s tokens, attain only %s. If they matter, raise --attain, or give them a class with its own target.",
			human.Count(float64(s.traffic.prompt(0.95))), human.Attainment(*best.LongPrompts))
	}
	return found, nil
}
