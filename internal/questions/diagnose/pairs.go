package diagnose

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/misses"
)

// remedies holds for each cause the last words of the keys that may mend it. Any other needs instances.
var remedies = map[misses.Cause][]string{
	misses.Lost:           {"max_model_len", "num_gpu_blocks", "enable_chunked_prefill"},
	misses.SlowTransfer:   {"gbps", "kv_cache_dtype"},
	misses.Alone:          {"tensor_parallel_size"},
	misses.SlowStore:      {"gbps", "storage"},
	misses.LongPrompts:    {"long_prefill_token_threshold", "tensor_parallel_size"},
	misses.CacheTooSmall:  {"l1_ratio", "l1_gib", "l1_blocks", "num_gpu_blocks", "enable_prefix_caching"},
	misses.CacheElsewhere: {"mode"},
	misses.Uneven:         {"mode"},
	misses.HeldBack:       {"max_num_seqs", "max_num_batched_tokens", "chunked_prefill_size", "num_gpu_blocks"},
	misses.Interrupted:    {"max_num_batched_tokens", "chunked_prefill_size", "enable_mixed_chunk"},
}

// mends reports whether a change aims at a cause, in the pool where that was found.
func (c *candidate) mends(r *misses.Reason) bool {
	endings := remedies[r.Cause]
	if endings == nil {
		endings = []string{"num_instances"}
	}
	here := c.pool == "" || strings.Contains(c.pool, r.Bucket) && strings.HasSuffix(c.pool, r.Pool)
	return here && slices.ContainsFunc(endings, func(end string) bool { return strings.HasSuffix(c.settings[0].key, end) })
}

// pairs combines the best change for each cause with each other, and with the best changes of all. With two
// causes, the remedy for one may gain nothing until the other is mended. Pairs that set a key twice are left out.
func (q *inquiry) pairs() (pairs []candidate) {
	const bestOfAll, mostPairs = 4, 8
	var chosen []*Change
	choose := func(c *Change) {
		if !slices.Contains(chosen, c) {
			chosen = append(chosen, c)
		}
	}
	for _, r := range q.Causes {
		if i := slices.IndexFunc(q.Changes, func(c *Change) bool { return c.mends(&r) }); i >= 0 {
			choose(q.Changes[i])
		}
	}
	helpful := q.helpful(q.Changes)
	for _, c := range helpful[:min(len(helpful), bestOfAll)] {
		choose(c)
	}
	for j, second := range chosen {
		for _, first := range chosen[:j] {
			both := merged(first.settings, second.settings)
			if len(both) == len(first.settings)+len(second.settings) && len(pairs) < mostPairs {
				pairs = append(pairs, candidate{settings: both, price: strings.Trim(first.price+"; "+second.price, "; ")})
			}
		}
	}
	return pairs
}
