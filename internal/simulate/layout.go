package simulate

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// uncheckedCache returns the part of a pool's cache that the checks of its rule set do not cover, or "".
func (p *Pool) uncheckedCache(plan *Plan) string {
	switch {
	case p.Approximated():
		return "this model's sliding-window or Mamba layers"
	case p.Engine.Layout != nil && (plan.Cache.Tiered() || plan.anyPool((*Pool).isPrefillPool)):
		return "sliding-window and Mamba layers in KV transfers and cache tiers"
	}
	return p.uncheckedTiers(&plan.Cache)
}

// uncheckedTiers is like uncheckedCache for the tiers below the GPU. The real schedulers were run with the
// engines' own host memory and a store behind it, and only their hits were compared (test/conformance/reference).
func (p *Pool) uncheckedTiers(cache *cluster.CacheSettings) string {
	compared := slices.Contains([]string{"vllm-0.36", "vllm-0.35", "sglang-1.0", "sglang-1.0.1"}, p.Engine.Rules)
	nativeOffload := cache.Host() && (!cache.WritesBack() || (p.underSGLang() && !cache.Store.On()))
	switch {
	case !cache.Tiered() || p.Role == metrics.DecodePool:
		return ""
	case compared && nativeOffload && !cache.Remote() && cache.LoadPolicy != "cheaper":
		return "the timing of cache tiers"
	}
	return "cache tiers"
}

// layoutFindings says how the simulated cache of a model with sliding windows or Mamba states
// differs from the real one.
func layoutFindings(plan *Plan, p *Pool, findings *metrics.Findings) {
	e, sharded := &p.Engine, p.Sharded
	readsPrefixes := func() bool {
		return (routing.New(p.routerSettings(), 0).Needs()|plan.programNeeds(p))&routing.Prefixes != 0
	}
	switch grouped := e.Layout.Grouped() && e.EnablePrefixCaching; {
	case p.Approximated():
		reservedFinding(p, findings)
	case grouped && !e.Layout.Has(capacity.Full) && (plan.Cache.Tiered() || readsPrefixes()):
		findings.Add("approximate_cache",
			"%s has no full attention, so cache tiers and the meta store follow its sliding-window or Mamba layers, and miss a prefix whose beginning is not cached: the prefix cache hit rate may be too low.",
			sharded.Model.Name)
	case grouped && plan.Cache.Remote():
		findings.Add("approximate_cache",
			"An instance is assumed to keep the sliding-window or Mamba caches of %s for other instances as long as the blocks before them: the remote hit rate may be too high.",
			sharded.Model.Name)
	}
}

// reservedFinding describes the approximation of the scheme [capacity.Reserved].
func reservedFinding(p *Pool, findings *metrics.Findings) {
	e, sharded := &p.Engine, p.Sharded
	how := "all layers keep every token"
	if memory := p.Memory; memory != nil && memory.States > 0 {
		how = fmt.Sprintf("%.1f GB are set aside for %d requests (engine.max_num_seqs)",
			memory.States/1e9, e.MaxNumSeqs)
	}
	if n := capacity.HybridBlock(sharded, p.Stated().BlockSize) * e.DCP(); n > e.BlockSize && p.UnderVLLM() {
		how += fmt.Sprintf(", blocks have %d tokens instead of vLLM's %d", e.BlockSize, n)
	}

	text := fmt.Sprintf("The sliding-window or Mamba layers of %s are approximated under %s: %s, and a prefix counts as cached even where the server would have dropped those layers' state, so the prefix cache hit rate may be too high and capacity too low.",
		sharded.Model.Name, e.Rules, how)
	finding := metrics.Finding{Code: "approximate_cache", Text: text}
	if capacity.Grouped.For(sharded) == capacity.Grouped && e.Rules == "vllm-0.32" {
		finding.Advice = advice.On("engine.rules", "compare with --set engine.rules=vllm")
		finding.Text += fmt.Sprintf(" The newest vLLM's cache is modelled: %s.", finding.Advice)
	}
	findings.Join(finding)
}
