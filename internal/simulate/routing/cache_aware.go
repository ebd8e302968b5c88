package routing

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/workload/arrival"
)

func init() {
	Register(LocalPolicy{
		Mode: "cache_aware",
		Doc:  "the default of the vLLM and SGLang gateways: where the prompt's prefix was sent before, unless the load is imbalanced",
		Keys: []string{
			"gateway", "cache_threshold", "balance_abs_threshold",
			"balance_rel_threshold", "eviction_interval_secs", "max_tree_size",
		},
		New: func(s Settings, rng *arrival.Rand) Placement {
			return Immediate(newCacheAware(s.CacheAwareSettings, randomPicker(rng)), Views|Keys)
		},
	})
}

// cacheAware is the policy of that name in vllm-router 0.2.0, sglang-router 0.3.2 and smg 1.13
// (policies/cache_aware.rs in each). A target's load is its open requests. Its match is the longest prefix of the
// prompt that was sent to the target before, as a fraction of the prompt.
// The holders are the targets with the best match.
//
//  1. If max − min load > balance_abs_threshold and max > balance_rel_threshold × min: the least
//     loaded target. smg has no such step.
//  2. If the best match is at most cache_threshold: the least loaded target.
//  3. Otherwise the least loaded holder. sglang-router takes the one that got the prefix first, and smg
//     takes the least loaded target if the holder is far above the mean.
//
// vllm-router gets no tokens for a prompt with images, so it neither matches nor remembers it (multimodal_input in
// backend/preprocess.rs).
type cacheAware struct {
	CacheAwareSettings
	pickRandom func(targets []int32) int32
	index      *promptIndex

	maxTreeTokens      int // tokens that stay in the tree after an eviction
	evictionIntervalMs float64
	lastEvictionTick   float64 // intervals that had passed at the last eviction

	// Scratch space for one decision.
	leastLoadedTargets, holders, leastLoadedHolders minTargets
	openRequests                                    openRequestCounter
}

// Characters per token in the gateways' trees. vllm-router writes a token id as 8 characters. The others
// hold text, for which 4 is the usual estimate.
const (
	encodedTokenChars = 8
	textTokenChars    = 4
)

func newCacheAware(s CacheAwareSettings, pickRandom func([]int32) int32) *cacheAware {
	s.Gateway = cmp.Or(s.Gateway, VLLMRouter)
	intervalSeconds := 60.0 // the gateways' defaults of eviction_interval_secs and max_tree_size
	treeChars := 1 << 26
	charsPerToken := textTokenChars
	if s.Gateway == VLLMRouter {
		intervalSeconds = 120
		treeChars = 1 << 25
		charsPerToken = encodedTokenChars
	}

	return &cacheAware{
		CacheAwareSettings: s,
		pickRandom:         pickRandom,

		// The tree matches single tokens. Under smg, all targets share one size limit.
		index:              newPromptIndex(1, s.Gateway == SMG),
		maxTreeTokens:      *cmp.Or(s.MaxTreeSize, &treeChars) / charsPerToken,
		evictionIntervalMs: *cmp.Or(s.EvictionIntervalSecs, &intervalSeconds) * 1000,
	}
}

// Worker implements [Follower].
func (p *cacheAware) Worker(c Change) { p.index.dropRemovedWorker(c) }

// RouteInstance implements [LocalRouter].
func (p *cacheAware) RouteInstance(r *Request, v View, nowMs float64) (Choice, error) {
	p.evictIfDue(nowMs)
	prompt := r.Prompt
	if r.HasImages && p.Gateway == VLLMRouter {
		prompt = nil
	}
	p.index.match(prompt, math.MaxInt, v.Len())
	openRequests := p.openRequests.count(v)

	p.leastLoadedTargets.reset()
	p.holders.reset()
	var maxRequests, totalRequests, numTargets int
	for i := range Candidates(v) {
		requests := int(openRequests[i])
		maxRequests = max(maxRequests, requests)
		totalRequests += requests
		numTargets++
		p.leastLoadedTargets.offer(i, float64(requests))
		p.holders.offer(i, -float64(p.index.matchByTarget[i].tokens)) // negated, because the lowest offer wins
		if r.Decision != nil {                                        // saves a division for each target
			r.Decision.Observe(i, Observed{Match: p.index.matchFraction(i)})
		}
	}
	if numTargets == 0 {
		return Choice{}, noTargetError(r)
	}

	c := Choice{Row: r.Row}
	minLoad := p.leastLoadedTargets.minValue
	maxLoad := float64(maxRequests)
	meanLoad := float64(totalRequests) / float64(numTargets)
	bestMatch := p.index.matchFraction(int(p.holders.targets[0]))
	imbalanced := maxLoad-minLoad > float64(p.BalanceAbsThreshold) && maxLoad > p.BalanceRelThreshold*minLoad
	switch {
	case p.Gateway != SMG && imbalanced:
		c.Target, c.Reason = p.leastLoaded(), "load_imbalance"
	case bestMatch <= p.CacheThreshold:
		c.Target, c.Reason = p.leastLoaded(), "prefix_miss"
	case p.Gateway == SGLangRouter:
		c.Target, c.Reason = p.firstHolder(), "first_holder"
		r.Decision.Consider(p.holders.targets)
	default:
		c.Target, c.Reason = p.leastLoadedHolder(openRequests), "prefix_hit"
		if p.Gateway == SMG && p.isOverloaded(float64(openRequests[c.Target]), meanLoad) {
			c.Target, c.Reason = p.leastLoaded(), "holder_overloaded"
		} else {
			r.Decision.Consider(p.holders.targets)
		}
	}

	p.index.add(c.Target)
	return c, nil
}

func (p *cacheAware) leastLoaded() int32 { return p.breakTie(p.leastLoadedTargets.targets) }

// DrawsAmongTied reports whether a gateway draws one of equally loaded targets, as smg and vllm-router do (pick_tied in
// policies/mod.rs). sglang-router takes the first, by Rust's min_by_key.
func DrawsAmongTied(gateway string, isOldVLLMRouter bool) bool {
	return gateway == SMG || (gateway == VLLMRouter && !isOldVLLMRouter)
}

// breakTie picks one of equally loaded targets.
func (p *cacheAware) breakTie(targets []int32) int32 {
	if !DrawsAmongTied(p.Gateway, p.TakesFirstOfTied) {
		return targets[0]
	}
	return p.pickRandom(targets)
}

// firstHolder returns the holder that was sent the matching prefix first. sglang-router's tree likewise returns the
// target that created a node.
func (p *cacheAware) firstHolder() int32 {
	matches := p.index.matchByTarget
	return slices.MinFunc(p.holders.targets, func(a, b int32) int {
		return cmp.Compare(matches[a].firstPrompt, matches[b].firstPrompt)
	})
}

func (p *cacheAware) leastLoadedHolder(openRequests []int32) int32 {
	p.leastLoadedHolders.reset()
	for _, i := range p.holders.targets {
		p.leastLoadedHolders.offer(int(i), float64(openRequests[i]))
	}
	return p.breakTie(p.leastLoadedHolders.targets)
}

// isOverloaded reports whether smg passes over a holder with that load. The load must exceed the mean both by the
// relative threshold and by a margin: 2√mean rounded up, but at least 4, and at most the absolute threshold.
func (p *cacheAware) isOverloaded(load, mean float64) bool {
	margin := min(float64(p.BalanceAbsThreshold), max(4, math.Ceil(2*math.Sqrt(mean))))
	return load > p.BalanceRelThreshold*mean && load > mean+margin
}

// evictIfDue trims the tree if an interval has ended. The gateways trim on a timer. Trimming at the next request gives
// the same result, because only requests add to the tree.
func (p *cacheAware) evictIfDue(nowMs float64) {
	if p.evictionIntervalMs == 0 || math.Floor(nowMs/p.evictionIntervalMs) <= p.lastEvictionTick {
		return
	}
	p.lastEvictionTick = math.Floor(nowMs / p.evictionIntervalMs)
	for _, list := range p.index.lruLists {
		p.index.trim(list, p.maxTreeTokens)
	}
}
