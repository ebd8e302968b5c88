package simulate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// Deployments says what each pool runs.
func (p *Plan) Deployments() (list []metrics.Deployment) {
	for i := range p.Pools {
		pool := &p.Pools[i]
		layout := pool.Layout()
		list = append(list, metrics.Deployment{
			Name:                  pool.Name,
			Instances:             pool.Instances,
			InstancesAssumed:      pool.HasAssumedSize,
			Model:                 pool.ModelName(),
			GPU:                   pool.GPUName(),
			PricedGPU:             pool.PricedGPU,
			TensorParallel:        layout.TP,
			DataParallel:          layout.DP,
			PipelineParallel:      layout.PP,
			ExpertParallel:        layout.ExpertEP,
			DecodeContextParallel: pool.Server().DecodeContextParallel,
			Layout:                layout.String(),
			Rules:                 pool.Engine.Rules,
			Blocks:                pool.Engine.NumGPUBlocks,
			BlockSize:             pool.Engine.BlockSize,
			Router:                pool.Router.Mode,
			Correction:            pool.correctionFactor(),
			CorrectionAssumed:     pool.Corrected() && pool.Correction().Assumed,
			CacheTokens:           pool.CacheTokens(),
			CalibratedAs:          pool.calibratedAs(),
			LinkStated:            pool.StatesLink(),
			Engine:                pool.Engine.Backend,
			Weights:               pool.WeightFormats(),
			Memory:                pool.MemoryUse(),
			ContextThatFits:       pool.ContextThatFits(),
		})

		pool.DescribeLimits(&list[i])
		if pool.HasAssumedStartup {
			list[i].AssumedStartupMs = pool.Scaling.StartupMs
		}
		if scaling := &pool.Scaling; !slices.Contains([]string{fleet.None, "schedule", "planner"}, scaling.Policy) {
			list[i].MinInstances = scaling.Min
			list[i].MaxInstances = scaling.MostUnder(scaling.Policy, pool.Instances)
		}
		if pool.HasTerms() {
			list[i].CorrectionTerms = pool.Correction().Terms.List()
		}
	}

	if len(list) == 1 { // a single pool is unnamed, like a single bucket
		list[0].Name = ""
	}
	return list
}

// CacheTokens returns the tokens that the KV cache of a rank holds, or 0 if its layers keep different numbers of them.
func (p *Pool) CacheTokens() int64 {
	if p.Engine.Layout != nil {
		return 0
	}
	return int64(p.Engine.NumGPUBlocks) * int64(p.Engine.BlockSize) // a block spans all DCP shards
}

// DescribeSystem says what runs: the instances with their model, GPUs and layout, then the engine
// and the routers.
func DescribeSystem(plan *Plan) string {
	var instanceKinds, sizes, poolTexts []string
	instances := 0
	gpus := int64(0)
	hasScaling := false
	for i := range plan.Pools {
		p := &plan.Pools[i]
		instanceKinds, sizes = append(instanceKinds, p.Describe()), append(sizes, fmt.Sprint(p.Name, " ", p.Instances))
		poolTexts = append(poolTexts, p.Name+": "+describeInstances(p.Instances, instanceKinds[i]))
		instances, gpus = instances+p.Instances, gpus+int64(p.Instances)*p.GPUs()
		hasScaling = hasScaling || p.Scaling.Policy != fleet.None
	}

	// If all pools have the same kind of instance, describe it once and then list the sizes of the pools.
	text := describeInstances(instances, instanceKinds[0])
	if len(slices.Compact(instanceKinds)) > 1 {
		text = strings.Join(poolTexts, "; ")
	} else if len(sizes) > 1 {
		text += " (" + strings.Join(sizes, ", ") + ")"
	}
	if plan.anyPool(func(p *Pool) bool { return p.Latency.GPU != "" }) {
		text += ", " + human.Counted(gpus, "GPU")
	}
	if hasScaling {
		text += " at the start"
	}

	text += "; " + describePools(plan, func(p *Pool) string { return p.Engine.Rules })
	if len(plan.Buckets) > 1 {
		text += ", buckets by " + plan.GlobalRouter.Mode
	}
	if hasScaling || plan.anyPool(func(p *Pool) bool { return p.Instances*p.Engine.DPSize > 1 }) {
		text += ", router " + strings.Join(slices.Compact(plan.localPolicies()), " and ")
	}

	text = human.Join("; ", text, describePools(plan, (*Pool).DescribeDrafts))
	if plan.Cache.Host() {
		text += "; CPU offload"
	}
	if plan.Cache.Store.On() {
		text += "; shared KV store"
	}
	if links := describePools(plan, func(p *Pool) string { return p.DescribeLink(&plan.Transfer) }); links != "" {
		text += "; KV transfers: " + links
	}
	return human.Join("; ", text,
		describePools(plan, (*Pool).describeCorrection),
		describePools(plan, (*Pool).DescribeRouting),
		metrics.DescribeLoweredLimits(plan.Deployments()))
}

// DescribeDrafts names the pool's speculative decoding, or returns "".
func (p *Pool) DescribeDrafts() string {
	s := p.Engine.Speculative
	if s == nil {
		return ""
	}
	return human.Counted(s.NumTokens, strings.ToUpper(s.Method)+" draft token")
}

// describeInstances formats n instances of one kind. kind is "" without a named GPU and model.
func describeInstances(n int, kind string) string {
	if kind == "" {
		return human.Counted(n, "instance")
	}
	return fmt.Sprintf("%d × %s", n, kind)
}

// describePools returns one text if all pools agree, and otherwise each pool's name and text.
func describePools(plan *Plan, text func(*Pool) string) string {
	var texts, named []string
	for i := range plan.Pools {
		p := &plan.Pools[i]
		t := text(p)
		texts = append(texts, t)
		if t != "" {
			named = append(named, p.Name+": "+t)
		}
	}

	if len(slices.Compact(texts)) == 1 {
		return texts[0]
	}
	return strings.Join(named, "; ")
}

// describeEngine names the backend and the rule set, what the rules were checked against, and the pool's features that
// those checks do not cover.
func (p *Pool) describeEngine(plan *Plan) string {
	settings := &p.Engine
	text := fmt.Sprintf("%s, rules %s", settings.Backend, settings.Rules)
	rules, err := settings.RuleSet()
	if err != nil {
		return text
	}

	text += "; checked against " + rules.Checked

	var except []string
	if rules.Unchecked != nil && rules.Unchecked(settings) != "" {
		except = append(except, rules.Unchecked(settings))
	}
	if p.Latency.Pipeline > 1 {
		except = append(except, "pipeline stages")
	}
	if settings.DCP() > 1 {
		except = append(except, "decode context parallelism")
	}
	if cache := p.uncheckedCache(plan); cache != "" {
		except = append(except, cache)
	}

	if except != nil {
		text += ", except for " + strings.Join(except, " and ")
	}
	return text
}

// describeSource describes in one sentence what the latency model predicts and from which data. It returns
// "" for a model that represents no hardware.
func describeSource(m latency.Model, fractions map[string]float64) string {
	text := latency.Predicts(m)
	if text == "" || len(fractions) == 0 {
		return text
	}
	for p := range latency.Provenances {
		if f := fractions[p.String()]; f > 0 {
			text += fmt.Sprintf("; %.0f %% of the forward-pass time %s", 100*f, p.Phrase())
		}
	}
	return text
}

// DescribeServer names the pool's hardware, its scheduler and any preset of its times.
func (p *Pool) DescribeServer() string {
	return p.Describe() + ", " + human.Join(" scheduling with the times of ", p.Engine.Rules, p.Latency.Engine)
}
