package radix

import (
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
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
		if name := s.SGLang.SchedulePolicy; policies[name].needsCache && !s.EnablePrefixCaching {
			needs := usererr.Needs(usererr.Words("%s %s", usererr.This, name), "prefix caching").Because("that policy looks at the cache").
				Remedy("Turn on %s, or use the policy fcfs.", usererr.Key("engine.enable_prefix_caching"))
			own.Add(invalid.Setting("schedule_policy", name, needs))
		}
		checkChunk(&own, s)
		if v, isSGLang := versions[s.Rules]; isSGLang {
			checkSGLang(&own, s, v)
			checkSecondPool(&top, &own, s)
		} else {
			top.Check(s.EnableChunkedPrefill, "enable_chunked_prefill", false, "true for SGLang under the aisimulate rules")
			checkAISimulate(&own, s)
		}
	}
	top.Under("sglang", own.Err())
	return errors.Join(common, top.Err())
}

// checkValues validates each setting in isolation.
func checkValues(p *setting.Problems, g *engine.SGLang) {
	invalid.CheckName(p, "schedule_policy", "policy", g.SchedulePolicy, slices.Sorted(maps.Keys(policies))...)
	invalid.CheckName(p, "radix_eviction_policy", "policy", g.EvictionPolicy, slices.Sorted(maps.Keys(evictions))...)
	p.Check(g.RetractionPolicy == "length" || g.RetractionPolicy == "priority", "retraction_policy", g.RetractionPolicy, "length or priority")
	invalid.CheckRange(p, "schedule_conservativeness", g.Conservativeness, 0, maxFactor)
	invalid.CheckRange(p, "shortest_prefill_aging_factor", g.AgingFactor, 0, maxFactor)
	invalid.CheckFraction(p, g.WindowRatio > 0 && g.WindowRatio <= 1, "swa_full_tokens_ratio", g.WindowRatio, "above 0 and at most 1")
	p.Check(g.StateRatio > 0 && g.StateRatio <= maxFactor, "mamba_full_memory_ratio", g.StateRatio,
		"above 0 and at most "+human.Count(maxFactor))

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
		invalid.CheckRange(p, c.key, optional.Or(c.n, c.least), c.least, c.most)
	}
}

func checkChunk(p *setting.Problems, s *engine.Settings) {
	const key = "chunked_prefill_size"
	switch n := s.SGLang.ChunkedPrefillSize; {
	case n == -1:
	case n <= 0 || n%s.BlockSize != 0 && s.EnableChunkedPrefill:
		valid := usererr.Words("-1 (off) or a positive multiple of %d, the value of %s", s.BlockSize, usererr.Key("engine.block_size"))
		p.Add(invalid.Setting(key, n, usererr.Invalid(usererr.This, n, valid)))
	case s.EnableChunkedPrefill && n/s.DPSize < s.BlockSize:
		valid := usererr.Words("at least %d, a block for each of the %d ranks of %s",
			s.DPSize*s.BlockSize, s.DPSize, usererr.Key("engine.dp_size"))
		p.Add(invalid.Setting(key, n, usererr.Invalid(usererr.This, n, valid)))
	}
}

// checkSGLang checks the combinations of settings under an SGLang release. It also renames the policy fifo to fcfs.
func checkSGLang(p *setting.Problems, s *engine.Settings, v version) {
	g := &s.SGLang
	if g.SchedulePolicy == "fifo" {
		g.SchedulePolicy = "fcfs"
	}
	checkUnset(p, s, func(key string) bool { return slices.Contains(v.unknownKeys, key) })

	priorities := usererr.Sibling("enable_priority_scheduling")
	if g.Priorities && !slices.Contains(v.priorityPolicies, g.SchedulePolicy) {
		conflict := usererr.Conflict(usererr.Words("%s %s", usererr.This, g.SchedulePolicy), usererr.Words("%s in %s", priorities, s.Rules)).
			Remedy("Use the policy %s, or turn off priority scheduling.", usererr.Or(v.priorityPolicies))
		p.Add(invalid.Setting("schedule_policy", g.SchedulePolicy, conflict))
	}
	if !g.Priorities && g.RetractionPolicy == "priority" {
		needs := usererr.Needs(usererr.Words("%s priority", usererr.This), "priority scheduling").
			Remedy("Add %s, or use the policy length.", priorities.To(true))
		p.Add(invalid.Setting("retraction_policy", g.RetractionPolicy, needs))
	}

	if g.AgingFactor != 0 && !policies[g.SchedulePolicy].byWork {
		unused := usererr.New("%s applies only to the policy shortest-prefill-first, but the policy is %s", usererr.This, g.SchedulePolicy).
			Remedy("Add %s, or remove the setting.", usererr.Sibling("schedule_policy").To("shortest-prefill-first"))
		p.Add(invalid.Setting("shortest_prefill_aging_factor", g.AgingFactor, unused))
	}
	if g.MixedChunk && !chunks(s) {
		needs := usererr.Needs(usererr.This, "chunked prefill, which is off").
			Remedy("Remove the setting, or turn on %s with %s above 0.",
				usererr.Key("engine.enable_chunked_prefill"), usererr.Sibling("chunked_prefill_size"))
		p.Add(invalid.Setting("enable_mixed_chunk", true, needs))
	}
	if g.IgnoreEOS && g.MaxNewTokens != nil {
		ignoreEOS := usererr.Sibling("ignore_eos")
		conflict := usererr.Conflict(usererr.This, ignoreEOS).Because("each output's length is then its limit").
			Remedy("Remove %s, or add %s.", usererr.This, ignoreEOS.To(false))
		p.Add(invalid.Setting("max_new_tokens", *g.MaxNewTokens, conflict))
	}
}

func checkAISimulate(p *setting.Problems, s *engine.Settings) {
	g := &s.SGLang
	checkUnset(p, s, func(key string) bool { return !slices.Contains(aisimulateKeys, key) })
	p.Check(slices.Contains([]string{"fcfs", "fifo", "lpm"}, g.SchedulePolicy), "schedule_policy", g.SchedulePolicy,
		"fifo or lpm under the aisimulate rules")
	p.Check(g.ChunkedPrefillSize != -1, "chunked_prefill_size", -1, "above 0 under the aisimulate rules")
}

// checkUnset rejects non-default values for settings that the rule set does not support.
func checkUnset(p *setting.Problems, s *engine.Settings, unknown func(key string) bool) {
	given := reflect.ValueOf(s.SGLang)
	defaults := reflect.ValueOf(engine.Defaults().SGLang)
	for i := range given.NumField() {
		if key := given.Type().Field(i).Tag.Get("yaml"); unknown(key) && !given.Field(i).Equal(defaults.Field(i)) {
			unsupported := usererr.New("%s does not exist under the %s rules", usererr.This, s.Rules).
				Remedy("Remove the setting, or change %s.", usererr.Key("engine.rules"))
			p.Add(invalid.Setting(key, reflect.Indirect(given.Field(i)).Interface(), unsupported))
		}
	}
}
