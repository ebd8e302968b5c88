package explain

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/routing"
)

// observedTable lists the instances as cache_aware or llm_d saw them, and the rule that it applied.
func observedTable(b *page, d *routing.Decision, s *routing.Settings) {
	heads, cells := []string{"open requests"}, func(c *instance) []any { return []any{c.Queue + c.Running} }
	rule := fmt.Sprintf("%s: cache_threshold %s, balance_abs_threshold %d, balance_rel_threshold %s",
		s.Gateway, number(s.CacheThreshold), s.BalanceAbsThreshold, number(s.BalanceRelThreshold))
	switch {
	case d.LocalMode != "llm_d":
	case s.Profile == routing.OptimizedBaseline:
		heads, cells = []string{"tokens"}, func(c *instance) []any { return []any{c.Observed.Tokens} }
		if slices.ContainsFunc(d.Instances, hasGauges) {
			heads = append(heads, "waiting", "scraped KV usage")
			cells = func(c *instance) []any {
				return []any{c.Observed.Tokens, c.Observed.Waiting, number(c.Observed.KVUsage)}
			}
		}
		rule = "tokens: unmatched prompt tokens of this request and of those without a first token"
	default:
		heads, cells = []string{"scraped waiting", "scraped KV usage", "score"}, func(c *instance) []any {
			score := number(c.Observed.Score)
			if len(d.Considered) > 0 && !slices.Contains(d.Considered, c.ID) {
				score = "saturated"
			}
			return []any{c.Observed.Waiting, number(c.Observed.KVUsage), score}
		}
		rule = fmt.Sprintf("score = %s × (most waiting − waiting) ÷ (most − fewest) + %s × (1 − KV usage) + %s × match",
			number(s.QueueWeight), number(s.KVWeight), number(s.PrefixWeight))
	}
	t := screen.NewTable(append([]string{"", "<" + targetHeading(d), "match"}, heads...)...)
	for i := range d.Instances {
		if c := &d.Instances[i]; c.Observed != nil {
			t.Add(append([]any{mark(d.ChosenInstance, c.ID), target(d, c.ID), number(c.Observed.Match)}, cells(c)...)...)
		}
	}
	b.table(t)
	noteTruncated(b, len(d.Instances), d.InstancesTotal)
	fmt.Fprintf(b, "  match: the share of the prompt that the router had sent there before\n  %s\n", rule)
	filters := s.QueueDepthThreshold > 0 || s.KVCacheUtilThreshold > 0
	if filters && len(d.Considered) > 0 && slices.ContainsFunc(d.Instances, hasGauges) {
		fmt.Fprintf(b, "  saturation filter: queue_depth_threshold %d, kv_cache_util_threshold %s\n", s.QueueDepthThreshold, number(s.KVCacheUtilThreshold))
	}
}

// hasGauges reports whether llm_d logged a load from an instance's metrics. A replay has none.
func hasGauges(c instance) bool {
	return c.Observed != nil && (c.Observed.Waiting > 0 || c.Observed.KVUsage > 0)
}
