package radix

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/setting"
)

func init() {
	engine.Register(engine.Builder{
		Backend: "sglang",
		Doc:     "radix cache, prefill before decode, retraction",
		RuleSets: []engine.RuleSet{
			{Name: "sglang-1.0", Checked: "the scheduler of SGLang 1.0.1, step by step", Unchecked: unchecked, Pads: true},
			{Name: "sglang-0.5", Checked: "the scheduler of SGLang 0.5.23, step by step", Unchecked: uncheckedPools, Pads: true},
			engine.Reference,
		},
		BlockSize:        1,
		DestinationFirst: true,
		Resolve:          Resolve,
		New:              func(s *engine.Settings) engine.Rank { return New(s) },
	})
}

var evictions = map[string]kvcache.Eviction{"lru": kvcache.LRU, "lfu": kvcache.LFU, "slru": kvcache.SLRU, "priority": kvcache.ByPriority}

// aisimulateKeys are the settings that AISimulate 0.13 supports.
var aisimulateKeys = []string{
	"schedule_policy", "chunked_prefill_size", "max_prefill_tokens", "schedule_conservativeness", "clip_max_new_tokens", "prefill_decode_interval",
}

// These limits catch typos.
const (
	maxInterval = 10_000
	maxFactor   = 1_000_000
)

// chunks reports whether chunked prefill is on. Either of two settings can switch it off.
func chunks(s *engine.Settings) bool {
	return s.EnableChunkedPrefill && s.SGLang.ChunkedPrefillSize > 0
}

// Resolve checks the settings of a rank and fills in the full name of the rule set.
func Resolve(s *engine.Settings) error {
	var top, own setting.Problems // problems with keys directly under engine, and under engine.sglang
	common := s.ResolveCommon()
	checkValues(&own, &s.SGLang)
	if common == nil && own.Err() == nil {
		name := s.SGLang.SchedulePolicy
		own.Check(s.EnablePrefixCaching || !policies[name].needsCache, "schedule_policy", name,
			"fcfs, or engine.enable_prefix_caching: true: this policy looks at the cache")
		checkChunk(&own, s)
		if v, isSGLang := versions[s.Rules]; isSGLang {
			checkSGLang(&own, s, v)
			checkSecondPool(&top, &own, s)
		} else {
			top.Check(s.EnableChunkedPrefill, "enable_chunked_prefill", false, "true for backend sglang under rules: aisimulate")
			checkAISimulate(&own, s)
		}
	}
	top.Under("sglang", own.Err())
	return errors.Join(common, top.Err())
}

// checkValues validates each setting in isolation.
func checkValues(p *setting.Problems, g *engine.SGLang) {
	_, known := policies[g.SchedulePolicy]
	p.Check(known, "schedule_policy", g.SchedulePolicy, "one of fcfs, fifo, lpm, dfs-weight, lof, hrrn, shortest-prefill-first")
	_, known = evictions[g.EvictionPolicy]
	p.Check(known, "radix_eviction_policy", g.EvictionPolicy, "one of lru, lfu, slru, priority")
	p.Check(g.RetractionPolicy == "length" || g.RetractionPolicy == "priority", "retraction_policy", g.RetractionPolicy, "length or priority")
	factor := fmt.Sprintf("from 0 to %d", maxFactor)
	p.Check(g.Conservativeness >= 0 && g.Conservativeness <= maxFactor, "schedule_conservativeness", g.Conservativeness, factor)
	p.Check(g.AgingFactor >= 0 && g.AgingFactor <= maxFactor, "shortest_prefill_aging_factor", g.AgingFactor, factor)
	p.Check(g.WindowRatio > 0 && g.WindowRatio <= 1, "swa_full_tokens_ratio", g.WindowRatio, "above 0, at most 1")
	p.Check(g.StateRatio > 0 && g.StateRatio <= maxFactor, "mamba_full_memory_ratio", g.StateRatio, fmt.Sprintf("above 0, at most %d", maxFactor))
	for _, c := range []struct {
		key         string
		n           *int
		least, most int
	}{
		{"max_prefill_tokens", &g.MaxPrefillTokens, 1, math.MaxInt32},
		{"clip_max_new_tokens", &g.ClipMaxNewTokens, 0, math.MaxInt32},
		{"prefill_decode_interval", &g.PrefillDecodeInterval, 0, maxInterval},
		{"prefill_decode_interval_min_bs", &g.IntervalMinBatch, 0, math.MaxInt32},
		{"max_queued_requests", g.MaxQueuedRequests, 1, math.MaxInt32},
		{"prefill_max_requests", g.PrefillMaxRequests, 1, math.MaxInt32},
		{"min_free_slots_delay", g.MinFreeSlotsDelay, 0, math.MaxInt32},
		{"num_reserved_decode_tokens", &g.ReservedDecode, 0, math.MaxInt32},
		{"priority_scheduling_preemption_threshold", &g.PreemptionThreshold, 0, math.MaxInt32},
		{"max_new_tokens", g.MaxNewTokens, 1, math.MaxInt32},
		{"max_running_requests_cap", g.MaxRunningCap, 1, math.MaxInt32},
		{"max_mamba_cache_size", g.MaxStates, 1, math.MaxInt32},
		{"mamba_track_interval", &g.TrackInterval, 1, math.MaxInt32},
	} {
		n := optional.Or(c.n, c.least)
		p.Check(n >= c.least && n <= c.most, c.key, n, fmt.Sprintf("from %d to %d", c.least, c.most))
	}
}

func checkChunk(p *setting.Problems, s *engine.Settings) {
	const key = "chunked_prefill_size"
	switch n := s.SGLang.ChunkedPrefillSize; {
	case n == -1:
	case n <= 0 || n%s.BlockSize != 0 && s.EnableChunkedPrefill:
		p.Check(false, key, n, fmt.Sprintf("a multiple of engine.block_size, %d, or -1", s.BlockSize))
	case s.EnableChunkedPrefill:
		p.Check(n/s.DPSize >= s.BlockSize, key, n,
			fmt.Sprintf("at least %d: it is divided by engine.dp_size, %d, and each DP rank needs a block", s.DPSize*s.BlockSize, s.DPSize))
	}
}

// checkSGLang checks the combinations of settings under an SGLang release. It also renames the policy fifo to fcfs.
func checkSGLang(p *setting.Problems, s *engine.Settings, v version) {
	g := &s.SGLang
	if g.SchedulePolicy == "fifo" {
		g.SchedulePolicy = "fcfs"
	}
	checkUnset(p, s, func(key string) bool { return slices.Contains(v.unknownKeys, key) })
	p.Check(!g.Priorities || slices.Contains(v.priorityPolicies, g.SchedulePolicy), "schedule_policy", g.SchedulePolicy,
		"one of "+strings.Join(v.priorityPolicies, ", ")+" with enable_priority_scheduling under rules: "+s.Rules)
	p.Check(g.Priorities || g.RetractionPolicy != "priority", "retraction_policy", g.RetractionPolicy, "length, or enable_priority_scheduling: true")
	p.Check(g.AgingFactor == 0 || policies[g.SchedulePolicy].byWork, "shortest_prefill_aging_factor", g.AgingFactor, "0, or schedule_policy: shortest-prefill-first")
	p.Check(!g.MixedChunk || chunks(s), "enable_mixed_chunk", true, "false while chunked prefill is off")
	p.Check(!g.IgnoreEOS || g.MaxNewTokens == nil, "max_new_tokens", optional.Or(g.MaxNewTokens, 0), "null with ignore_eos: such outputs end at their limit")
}

func checkAISimulate(p *setting.Problems, s *engine.Settings) {
	g := &s.SGLang
	checkUnset(p, s, func(key string) bool { return !slices.Contains(aisimulateKeys, key) })
	p.Check(slices.Contains([]string{"fcfs", "fifo", "lpm"}, g.SchedulePolicy), "schedule_policy", g.SchedulePolicy, "fifo or lpm under rules: aisimulate")
	p.Check(g.ChunkedPrefillSize != -1, "chunked_prefill_size", -1, "a number above 0 under rules: aisimulate")
}

// checkUnset rejects non-default values for settings that the rule set does not support.
func checkUnset(p *setting.Problems, s *engine.Settings, unknown func(key string) bool) {
	given := reflect.ValueOf(s.SGLang)
	defaults := reflect.ValueOf(engine.Defaults().SGLang)
	for i := range given.NumField() {
		if key := given.Type().Field(i).Tag.Get("yaml"); unknown(key) && !given.Field(i).Equal(defaults.Field(i)) {
			p.Check(false, key, reflect.Indirect(given.Field(i)).Interface(), "it left out: the rules "+s.Rules+" have no such setting")
		}
	}
}
