package paged

import (
	"errors"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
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
	p.Check(s.BlockSize != 1, "block_size", s.BlockSize, "2 or more")
	policy := s.TRTLLM.CapacityPolicy
	p.Check(policy == "guaranteed_no_evict" || policy == maxUtilization, "trtllm.capacity_scheduler_policy", policy, "guaranteed_no_evict or max_utilization")
	timeout := optional.Or(s.TRTLLM.AttentionDP.TimeoutIters, 0)
	batching := optional.Or(s.TRTLLM.AttentionDP.BatchingWaitIters, 0)
	p.Check(timeout >= 0 && timeout <= math.MaxInt32, "trtllm.attention_dp_config.timeout_iters", timeout, "a number of forward passes, or 0")
	p.Check(batching >= 0 && batching <= math.MaxInt32, "trtllm.attention_dp_config.batching_wait_iters", batching, "a number of forward passes, or 0")
}

func checkAISimulate(p *setting.Problems, s *engine.Settings) {
	checkGroupCadence(p, s)
	p.Check(s.BlockSize != 1, "block_size", s.BlockSize, "2 or more")
	mode := s.AISimulate.PreemptionMode
	p.Check(mode == "lifo" || mode == "fifo", "aisimulate.preemption_mode", mode, "lifo or fifo")
}

// checkGroupCadence is for the rule sets in which only a data-parallel group has a prefill cadence.
func checkGroupCadence(p *setting.Problems, s *engine.Settings) {
	p.Check(s.PrefillScheduleInterval <= 1 || s.DPSize > 1, "prefill_schedule_interval", s.PrefillScheduleInterval, "1 without attention data parallelism")
}

func checkVLLM032(p *setting.Problems, s *engine.Settings) {
	checkVLLM(p, s)
	checkGroupCadence(p, s)
	const newer = ", or rules: vllm-0.36"
	v := &s.VLLM
	p.Check(optional.Or(v.AsyncDepth, 2) == 2, "vllm.async_scheduling_depth", optional.Or(v.AsyncDepth, 2), "2"+newer)
	p.Check(v.MicrobatchMinTokens == nil, "vllm.pp_microbatch_min_tokens", optional.Or(v.MicrobatchMinTokens, 0), "none"+newer)
	p.Check(v.CacheAwareWindow == 0, "vllm.cache_aware_admission_window", v.CacheAwareWindow, "0"+newer)
}

// maxDepth is far beyond any useful number of passes in flight.
const maxDepth = 64

func checkVLLM035(p *setting.Problems, s *engine.Settings) {
	checkVLLM(p, s)
	v := &s.VLLM
	depth := optional.Or(v.AsyncDepth, 2)
	usage := optional.Or(v.CacheAwareThreshold, 0)
	p.Check(depth >= 2 && depth <= maxDepth, "vllm.async_scheduling_depth", depth, fmt.Sprintf("from 2 to %d", maxDepth))
	p.Check(v.CacheAwareWindow >= 0, "vllm.cache_aware_admission_window", v.CacheAwareWindow, "a number of requests, or 0")
	p.Check(v.CacheAwareWindow <= 0 || s.EnablePrefixCaching, "vllm.cache_aware_admission_window", v.CacheAwareWindow,
		"0, or engine.enable_prefix_caching true: the window is sorted by cached prefix")
	least := optional.Or(v.MicrobatchMinTokens, 0)
	p.Check(least >= 0 && least <= math.MaxInt32, "vllm.pp_microbatch_min_tokens", least, "a number of tokens, or 0")
	p.Check(v.RetentionInterval >= -1, "vllm.prefix_cache_retention_interval", v.RetentionInterval, "a number of tokens, 0 or -1")
	if s.Layout.Grouped() && v.RetentionInterval > 0 {
		unit := kvcache.NewGroups(kvcache.NewPool(0, true), groupRules(s, &rules{})).Unit()
		p.Check(v.RetentionInterval%unit == 0, "vllm.prefix_cache_retention_interval", v.RetentionInterval, fmt.Sprintf("a multiple of this model's block, %d tokens", unit))
	}
	p.Check(usage >= 0 && usage <= 1, "vllm.cache_aware_admission_threshold", usage, "a fraction from 0 to 1")
}

// checkVLLM036 adds vLLM's _validate_prefix_cache_retention_interval.
func checkVLLM036(p *setting.Problems, s *engine.Settings) {
	if every := s.VLLM.RetentionInterval; every > 0 && s.Layout.Has(capacity.State) {
		p.Check(false, "vllm.prefix_cache_retention_interval", every, "0 or -1 for a model with Mamba layers, or rules: vllm-0.35")
		return
	}
	checkVLLM035(p, s)
}

// checkVLLM rejects settings that vLLM's SchedulerConfig rejects or that would stall vLLM.
func checkVLLM(p *setting.Problems, s *engine.Settings) {
	v := &s.VLLM
	p.Check(s.NumGPUBlocks != 1, "num_gpu_blocks", s.NumGPUBlocks, "2 or more: one block is never used")
	p.Check(v.Policy == "fcfs" || v.Policy == "priority", "vllm.policy", v.Policy, "fcfs or priority")
	p.Check(v.Watermark >= 0 && v.Watermark < 1, "vllm.watermark", v.Watermark, "0 ≤ w < 1")
	p.Check(v.LongPrefillTokenThreshold >= 0 && v.LongPrefillTokenThreshold <= math.MaxInt32, "vllm.long_prefill_token_threshold",
		v.LongPrefillTokenThreshold, fmt.Sprintf("from 0 (off) to %d", math.MaxInt32))
	if n := v.MaxNumActiveSeqs; n != nil {
		p.Check(*n > 0 && *n <= s.MaxNumSeqs, "vllm.max_num_active_seqs", *n, "above 0, no more than max_num_seqs")
	}
	if n := v.MaxNumScheduledTokens; n != nil {
		p.Check(*n > 0 && *n <= s.MaxNumBatchedTokens, "vllm.max_num_scheduled_tokens", *n, "above 0, no more than max_num_batched_tokens")
	}
	if budget := optional.Or(v.MaxNumScheduledTokens, s.MaxNumBatchedTokens); s.Speculative != nil {
		p.Check(s.Speculative.NumTokens < budget, "speculative.num_speculative_tokens", s.Speculative.NumTokens,
			fmt.Sprintf("less than the token budget of a forward pass, %d", budget))
	}
	if s.MaxModelLen == nil {
		return
	}
	p.Check(v.LongPrefillTokenThreshold <= *s.MaxModelLen, "vllm.long_prefill_token_threshold", v.LongPrefillTokenThreshold, "no more than max_model_len")
	p.Check(s.EnableChunkedPrefill || s.MaxNumBatchedTokens >= *s.MaxModelLen, "max_num_batched_tokens", s.MaxNumBatchedTokens,
		"at least max_model_len without chunked prefill")
}
