package space

import (
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/engine/radix"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/launch"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// Published recipes for SGLang override some of its defaults, without which their layouts would lose. This file
// gives the layouts of the search the same overrides.

const (
	cachingKey      = "engine.enable_prefix_caching"
	prefillGraphKey = "latency.max_prefill_cudagraph_size"

	// These end the label of a layout that has the override.
	deepEPLabel       = " DeepEP"
	eagerPrefillLabel = " no prefill graphs"
	uncachedLabel     = " no prefix cache"
)

// medianPrompts returns how many prompts of the median length the KV cache of a rank holds.
func (s *Scope) medianPrompts(p *run.Pool) float64 {
	return float64(p.Longest()) / float64(max(1, s.Traffic.PromptQuantile(0.5)))
}

// withSmallerGraphs returns the start with a limit on the sequences that frees memory at no loss, or nil. SGLang
// reserves memory for CUDA graphs of 512 requests on each data-parallel rank, unless it has a lower limit
// (arg_groups/memory_hook.py). The limit is the smallest that the cache cannot exceed at the median prompt. If the
// cache exceeds them all, it is the largest, provided that the cache of the plain start holds fewer requests.
func (s *Scope) withSmallerGraphs(b *config.Base, role metrics.Pool, plain *startUp) *startUp {
	const fewest, most = 32, 256
	e := &b.Written().Engine
	if e.Backend != "sglang" || e.DPSize == 1 || setsAnywhere(b, tunable.Sequences) || setsAnywhere(b, tunable.MemoryShare) {
		return nil
	}
	held := 0.0
	if plain.err == nil {
		held = s.medianPrompts(plain.pool(role))
	}
	for n := fewest; n <= most; n *= 2 {
		if float64(n) <= held {
			continue
		}
		f := s.start(b, role, n, 0)
		if f.err != nil {
			continue
		}
		room := s.medianPrompts(f.pool(role))
		if suffices := room <= float64(n) || n == most; suffices && room > held {
			return f
		}
	}
	return nil
}

// withOverrides adds to the layouts of SGLang a copy with DeepEP where that brings faster kernels, a copy without
// CUDA graphs for prompts where those pad the ranks, and a copy without prefix caching where recurrent states cap the batch.
func (y *layoutSearch) withOverrides(list []layout) []layout {
	if y.base.Written().Engine.Backend != "sglang" {
		return list
	}
	for _, l := range list {
		if l.dp > 1 && !y.base.Mentions(launch.ExchangeKey) && y.startsWith(l, (*run.Pool).GainsByDeepEP) {
			l.deepEP = true
			list = append(list, l)
		}
	}
	mayDropGraphs := y.role != metrics.DecodePool && !setsAnywhere(y.base, prefillGraphKey)
	for _, l := range list {
		if l.dp > 1 && mayDropGraphs && y.startsWith(l, y.padsPrefills) {
			l.eagerPrefill = true
			list = append(list, l)
		}
	}
	// A prefill pool runs few requests at once, and a decode pool has no prefix cache anyway.
	if y.role != metrics.Aggregated || setsAnywhere(y.base, cachingKey) || y.base.Written().Cluster.Cache.Host() {
		return list
	}
	for _, l := range list {
		if y.startsWith(l, y.scope.statesCapBatch) {
			l.uncached = true
			list = append(list, l)
		}
	}
	return list
}

// startsWith reports whether the servers of a layout start, and have a property.
func (y *layoutSearch) startsWith(l layout, has func(*run.Pool) bool) bool {
	f := y.startUpOf(l)
	return f.err == nil && has(f.pool(y.role))
}

// padsPrefills reports whether DP ranks compute prompts in CUDA graphs. A graph has one size on all ranks, so each
// then computes as many tokens as the rank with the longest prompt.
func (y *layoutSearch) padsPrefills(p *run.Pool) bool {
	setup, err := y.base.Loader().Setup(p.Latency, p.Server())
	return err == nil && setup.PromptGraphTokens != nil && *setup.PromptGraphTokens > 0
}

// statesCapBatch reports whether a rank runs out of recurrent states before it runs out of sequences or KV cache.
// With prefix caching SGLang reserves up to five states for a request, and without it one.
func (s *Scope) statesCapBatch(p *run.Pool) bool {
	most := radix.StateCap(&p.Engine)
	return most > 0 && most < p.Engine.MaxNumSeqs && float64(most) < s.medianPrompts(p)
}

// dropsPrefixCaching reports whether a shape lacks prefix caching although the user has not asked for that.
func (s *Scope) dropsPrefixCaching(h *Shape) bool {
	isOff := h.Kind != PairedPools && !h.pools[0].Engine.EnablePrefixCaching && radix.StateCap(&h.pools[0].Engine) > 0
	return isOff && !setsAnywhere(s.Fixed, cachingKey) && !s.UserAxes().Sets(s.Fixed, cachingKey)
}

// DropsPrefixCaching reports whether the search has turned off the shape's prefix caching.
func (h *Shape) DropsPrefixCaching() bool { return h.uncached }

// withPrefixCaching returns the shapes that must fail at the cost of one that drops prefix caching, before that
// may win. They have its GPU and its router, and the most similar come first.
func (sp *Space) withPrefixCaching(other *Shape) []*Shape {
	if !other.DropsPrefixCaching() {
		return nil
	}
	list := lists.Filter(sp.shapes, func(h *Shape) bool {
		return h.Cell == other.Cell && !h.DropsPrefixCaching() && h.Has(tunable.Router, other.labels[tunable.Router])
	})
	slices.SortStableFunc(list, func(a, b *Shape) int { return a.Differences(other) - b.Differences(other) })
	return list
}

// CachingFindings says if the shape drops prefix caching.
func (h *Shape) CachingFindings() (found metrics.Findings) {
	if h.DropsPrefixCaching() {
		found.Add("state_cap", "This fleet runs without prefix caching, which saves GPUs because SGLang then holds one Mamba state for a request instead of up to five. "+
			"A log with only token counts does not show shared prefixes: %s.", advice.On(cachingKey, "if your prompts share more than this traffic shows, set %s=true", cachingKey))
	}
	return found
}
