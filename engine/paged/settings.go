package paged

import (
	"errors"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/setting"
)

// version is one rule set of one backend.
type version struct {
	engine.RuleSet
	rules func(*engine.Settings) rules
	check func(*setting.Problems, *engine.Settings)
}

// versions lists the rule sets of each backend, the default first.
var versions = map[string][]version{
	"vllm": {
		{engine.RuleSet{Name: "vllm-0.36", Checked: "the scheduler of vLLM 0.36.0, step by step", Pads: true}, vllm036, checkVLLM036},
		{engine.RuleSet{Name: "vllm-0.35", Checked: "the scheduler of vLLM 0.35.0, step by step", Pads: true}, vllm035, checkVLLM035},
		{engine.RuleSet{Name: "vllm-0.32", Checked: "the scheduler of vLLM 0.32.0, step by step", Pads: true}, vllm032, checkVLLM032},
		{engine.Reference, aisimulate, checkAISimulate},
	},
	"trtllm": {{trtllmReference(), trtllm, checkTRTLLM}},
}

func init() {
	for _, b := range []engine.Builder{
		{Backend: "vllm", Doc: "block pool with prefix cache, chunked prefill, recompute preemption"},
		{Backend: "trtllm", Doc: "block pool with KV reuse; reserves whole outputs or pauses requests", BlockSize: 32},
	} {
		b.Resolve = Resolve
		b.New = func(s *engine.Settings) engine.Rank { return New(s) }
		for _, v := range versions[b.Backend] {
			b.RuleSets = append(b.RuleSets, v.RuleSet)
		}
		engine.Register(b)
	}
}

// versionOf returns the selected rule set, or nil if this package does not implement it.
func versionOf(s *engine.Settings) *version {
	set, _ := s.RuleSet()
	for i, v := range versions[s.Backend] {
		if v.Name == set.Name {
			return &versions[s.Backend][i]
		}
	}
	return nil
}

// Resolve checks the settings of a rank and fills in the full name of the rule set.
// Settings of other rule sets must have their defaults.
func Resolve(s *engine.Settings) error {
	common := s.ResolveCommon()
	var p setting.Problems
	if v := versionOf(s); v != nil {
		v.check(&p, s)
	}
	return errors.Join(common, p.Err())
}

const maxUtilization = "max_utilization"

// trtllmReference returns AISimulate's rule set, and names the TensorRT-LLM settings that its replays do not cover.
func trtllmReference() engine.RuleSet {
	set := engine.Reference
	set.Unchecked = func(s *engine.Settings) string {
		if s.TRTLLM.CapacityPolicy == maxUtilization {
			return "max_utilization, which has no recorded decisions"
		}
		if s.TRTLLM.AttentionDP.EnableBalance {
			return "enable_balance, which has no recorded decisions"
		}
		return ""
	}
	return set
}

func checkTRTLLM(p *setting.Problems, s *engine.Settings) {
	p.Check(s.BlockSize != 1, "block_size", s.BlockSize, "at least 2 for TensorRT-LLM")
	policy := s.TRTLLM.CapacityPolicy
	p.Check(policy == "guaranteed_no_evict" || policy == maxUtilization, "trtllm.capacity_scheduler_policy", policy, "guaranteed_no_evict or max_utilization")
	timeout := optional.Or(s.TRTLLM.AttentionDP.TimeoutIters, 0)
	batching := optional.Or(s.TRTLLM.AttentionDP.BatchingWaitIters, 0)
	invalid.CheckRange(p, "trtllm.attention_dp_config.timeout_iters", timeout, 0, math.MaxInt32)
	invalid.CheckRange(p, "trtllm.attention_dp_config.batching_wait_iters", batching, 0, math.MaxInt32)
}

func checkAISimulate(p *setting.Problems, s *engine.Settings) {
	checkGroupCadence(p, s)
	p.Check(s.BlockSize != 1, "block_size", s.BlockSize, "at least 2 under the aisimulate rules")
	mode := s.AISimulate.PreemptionMode
	p.Check(mode == "lifo" || mode == "fifo", "aisimulate.preemption_mode", mode, "lifo or fifo")
}

// checkGroupCadence is for the rule sets in which only a data-parallel group has a prefill cadence.
func checkGroupCadence(p *setting.Problems, s *engine.Settings) {
	if s.PrefillScheduleInterval > 1 && s.DPSize <= 1 {
		needs := usererr.Needs(usererr.This, "attention data parallelism under the "+s.Rules+" rules").
			Remedy("Set %s above 1, or remove the setting.", usererr.Sibling("dp_size"))
		p.Add(invalid.Setting("prefill_schedule_interval", s.PrefillScheduleInterval, needs))
	}
}

func checkVLLM032(p *setting.Problems, s *engine.Settings) {
	checkVLLM(p, s)
	checkGroupCadence(p, s)

	refuseNewer := func(field string, value int) {
		tooNew := usererr.New("%s does not exist in vLLM 0.32", usererr.This).
			Remedy("Add %s, or remove the setting.", usererr.Sibling("rules").To("vllm-0.36"))
		p.Add(invalid.Setting(field, value, tooNew))
	}
	v := &s.VLLM
	if depth := optional.Or(v.AsyncDepth, 2); depth != 2 {
		refuseNewer("vllm.async_scheduling_depth", depth)
	}
	if v.MicrobatchMinTokens != nil {
		refuseNewer("vllm.pp_microbatch_min_tokens", *v.MicrobatchMinTokens)
	}
	if v.CacheAwareWindow != 0 {
		refuseNewer("vllm.cache_aware_admission_window", v.CacheAwareWindow)
	}
}

// maxDepth is far beyond any useful number of passes in flight.
const maxDepth = 64

func checkVLLM035(p *setting.Problems, s *engine.Settings) {
	checkVLLM(p, s)
	v := &s.VLLM
	depth := optional.Or(v.AsyncDepth, 2)
	usage := optional.Or(v.CacheAwareThreshold, 0)
	invalid.CheckRange(p, "vllm.async_scheduling_depth", depth, 2, maxDepth)
	p.Check(v.CacheAwareWindow >= 0, "vllm.cache_aware_admission_window", v.CacheAwareWindow, "at least 0 requests")
	if v.CacheAwareWindow > 0 && !s.EnablePrefixCaching {
		needs := usererr.Needs(usererr.This, "prefix caching").Because("the window is sorted by cached prefix").
			Remedy("Add %s, or remove the setting.", usererr.Sibling("enable_prefix_caching").To(true))
		p.Add(invalid.Setting("vllm.cache_aware_admission_window", v.CacheAwareWindow, needs))
	}

	least := optional.Or(v.MicrobatchMinTokens, 0)
	invalid.CheckRange(p, "vllm.pp_microbatch_min_tokens", least, 0, math.MaxInt32)
	p.Check(v.RetentionInterval >= -1, "vllm.prefix_cache_retention_interval", v.RetentionInterval, "-1, 0 or a positive number of tokens")
	if s.Layout.Grouped() && v.RetentionInterval > 0 {
		unit := kvcache.NewGroups(kvcache.NewPool(0, true), groupRules(s, &rules{})).Unit()
		p.Check(v.RetentionInterval%unit == 0, "vllm.prefix_cache_retention_interval", v.RetentionInterval,
			fmt.Sprintf("a multiple of this model's block of %d tokens", unit))
	}
	invalid.CheckFraction(p, usage >= 0 && usage <= 1, "vllm.cache_aware_admission_threshold", usage, "from 0 to 1")
}

// checkVLLM036 adds vLLM's _validate_prefix_cache_retention_interval.
func checkVLLM036(p *setting.Problems, s *engine.Settings) {
	if every := s.VLLM.RetentionInterval; every > 0 && s.Layout.Has(capacity.State) {
		unsupported := usererr.Invalid(usererr.This, every, "0 or -1 for a model with Mamba layers in vLLM 0.36").
			Remedy("Remove the setting, or add %s.", usererr.Sibling("rules").To("vllm-0.35"))
		p.Add(invalid.Setting("vllm.prefix_cache_retention_interval", every, unsupported))
		return
	}
	checkVLLM035(p, s)
}

// checkVLLM rejects settings that vLLM's SchedulerConfig rejects or that would stall vLLM.
func checkVLLM(p *setting.Problems, s *engine.Settings) {
	v := &s.VLLM
	p.Check(s.NumGPUBlocks != 1, "num_gpu_blocks", s.NumGPUBlocks, "at least 2 (vLLM leaves one block unused)")
	p.Check(v.Policy == "fcfs" || v.Policy == "priority", "vllm.policy", v.Policy, "fcfs or priority")
	invalid.CheckFraction(p, v.Watermark >= 0 && v.Watermark < 1, "vllm.watermark", v.Watermark, "from 0 to below 1")
	p.Check(v.LongPrefillTokenThreshold >= 0 && v.LongPrefillTokenThreshold <= math.MaxInt32, "vllm.long_prefill_token_threshold",
		v.LongPrefillTokenThreshold, "from 0 (off) to 2,147,483,647")

	if n := v.MaxNumActiveSeqs; n != nil && (*n < 1 || *n > s.MaxNumSeqs) {
		p.Add(outsideLimitError("vllm.max_num_active_seqs", *n, "max_num_seqs", s.MaxNumSeqs))
	}
	if n := v.MaxNumScheduledTokens; n != nil && (*n < 1 || *n > s.MaxNumBatchedTokens) {
		p.Add(outsideLimitError("vllm.max_num_scheduled_tokens", *n, "max_num_batched_tokens", s.MaxNumBatchedTokens))
	}
	if budget := optional.Or(v.MaxNumScheduledTokens, s.MaxNumBatchedTokens); s.Speculative != nil {
		p.Check(s.Speculative.NumTokens < budget, "speculative.num_speculative_tokens", s.Speculative.NumTokens,
			fmt.Sprintf("less than a forward pass's budget of %d tokens", budget))
	}
	if s.MaxModelLen == nil || *s.MaxModelLen < 1 { // an invalid length has its own problem
		return
	}

	if v.LongPrefillTokenThreshold > *s.MaxModelLen {
		valid := usererr.Words("at most %d, the value of %s", *s.MaxModelLen, usererr.Sibling("max_model_len"))
		tooLarge := usererr.Invalid(usererr.This, v.LongPrefillTokenThreshold, valid)
		p.Add(invalid.Setting("vllm.long_prefill_token_threshold", v.LongPrefillTokenThreshold, tooLarge))
	}
	if !s.EnableChunkedPrefill && s.MaxNumBatchedTokens < *s.MaxModelLen {
		valid := fmt.Sprintf("at least the context length of %s tokens without chunked prefill", human.Count(float64(*s.MaxModelLen)))
		tooSmall := usererr.Invalid(usererr.This, s.MaxNumBatchedTokens, valid).
			Remedy("Add %s, lower %s, or turn on %s.",
				usererr.This.To(*s.MaxModelLen), usererr.Sibling("max_model_len"), usererr.Sibling("enable_chunked_prefill"))
		p.Add(invalid.Setting("max_num_batched_tokens", s.MaxNumBatchedTokens, tooSmall))
	}
}

// outsideLimitError refuses a count that another setting limits.
func outsideLimitError(field string, count int, limitKey usererr.Sibling, limit int) error {
	valid := usererr.Words("from 1 to %s, the value of %s", human.Count(float64(limit)), limitKey)
	return invalid.Setting(field, count, usererr.Invalid(usererr.This, count, valid))
}
