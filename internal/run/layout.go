package run

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
)

// approximated reports whether the pool's model has windows or states that its engine does not cache
// as the real one does. d is nil without a named model.
func (p *Pool) approximated(d *work.Deployment) bool {
	return d != nil && p.Engine.Layout == nil && capacity.Hybrid(d)
}

// layoutFindings says how the cache of a model with windows or states differs from the real one.
func layoutFindings(p *Pool, d *work.Deployment, found *metrics.Findings) {
	if !p.approximated(d) {
		return
	}
	e := &p.Engine
	how := "all layers keep every token"
	if memory, _ := Memory(*e, p.Latency); memory.States > 0 {
		how = fmt.Sprintf("%.1f GB are set aside for %d requests (engine.max_num_seqs)", memory.States/1e9, e.MaxNumSeqs)
	}
	if n := capacity.HybridBlock(d, e.BlockSize); n > e.BlockSize && strings.HasPrefix(e.Rules, "vllm") {
		how += fmt.Sprintf(", blocks have %d tokens instead of vLLM's %d", e.BlockSize, n)
	}
	found.Add("approximate_cache", "The windows or states of %s are approximated under %s: %s, and every cached block counts as a hit, so reuse may be too high and capacity too low.",
		d.Model.Name, e.Rules, how)
}
