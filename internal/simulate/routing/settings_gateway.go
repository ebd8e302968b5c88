package routing

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/setting"
)

// CacheAwareSettings are the keys of `cluster.router:` that cache_aware reads. Names and defaults are
// those of the gateways' flags.
type CacheAwareSettings struct {
	Gateway              string   `yaml:"gateway" json:"gateway" doc:"cache_aware: whose rules to follow" enum:"vllm_router,sglang_router,smg"`
	CacheThreshold       float64  `yaml:"cache_threshold" json:"cache_threshold" doc:"cache_aware: share of the prompt that must match to follow a prefix"`
	BalanceAbsThreshold  int      `yaml:"balance_abs_threshold" json:"balance_abs_threshold" doc:"cache_aware: difference in open requests above which the load is imbalanced"`
	BalanceRelThreshold  float64  `yaml:"balance_rel_threshold" json:"balance_rel_threshold" doc:"cache_aware: ratio of open requests that an imbalance must exceed as well"`
	EvictionIntervalSecs *float64 `yaml:"eviction_interval_secs" json:"eviction_interval_secs" doc:"cache_aware: time between evictions from its tree; 0: never" null:"120 for vllm_router, otherwise 60"`
	MaxTreeSize          *int     `yaml:"max_tree_size" json:"max_tree_size" doc:"cache_aware: size of its prefix tree after an eviction, in characters" null:"2²⁵ for vllm_router, otherwise 2²⁶"`

	// TakesFirstOfTied is set for a vllm-router before 0.1.18, which takes the first of equally loaded targets.
	TakesFirstOfTied bool `yaml:"-" json:"-"`
	// DrawsLeastLoaded is set if least_loaded stands for a gateway that draws among them.
	DrawsLeastLoaded bool `yaml:"-" json:"-"`
}

// LLMDSettings are the keys of `cluster.router:` that llm_d reads. Names and defaults are those of the
// plug-ins and flags of llm-d-router 1.0.
type LLMDSettings struct {
	Profile string `yaml:"profile" json:"profile" when:"llm_d" doc:"the picker's default scorers, or those of llm-d's optimized-baseline guide" enum:"default,optimized_baseline"`

	QueueWeight              float64 `yaml:"queue_scorer_weight" json:"queue_scorer_weight" when:"llm_d" doc:"weight of a short queue in the default profile"`
	KVWeight                 float64 `yaml:"kv_cache_utilization_scorer_weight" json:"kv_cache_utilization_scorer_weight" when:"llm_d" doc:"weight of free KV cache in the default profile"`
	PrefixWeight             float64 `yaml:"prefix_cache_scorer_weight" json:"prefix_cache_scorer_weight" when:"llm_d" doc:"weight of the prefix match in the default profile"`
	ActiveRequestWeight      float64 `yaml:"active_request_scorer_weight" json:"active_request_scorer_weight" when:"llm_d" doc:"weight of few requests in flight in the default profile"`
	RefreshMetricsIntervalMs float64 `yaml:"refresh_metrics_interval_ms" json:"refresh_metrics_interval_ms" when:"llm_d" doc:"time between scrapes of queues and KV usage"`

	AffinityThreshold     float64 `yaml:"affinity_threshold" json:"affinity_threshold" when:"llm_d" doc:"prefix match at which optimized_baseline sticks to an instance; 0: never"`
	MaxTTFTPenaltyMs      float64 `yaml:"max_ttft_penalty_ms" json:"max_ttft_penalty_ms" when:"llm_d" doc:"extra wait above which optimized_baseline leaves such instances; 0: never"`
	PeakPrefillThroughput float64 `yaml:"peak_prefill_throughput" json:"peak_prefill_throughput" when:"llm_d" doc:"tokens per second by which optimized_baseline estimates that wait"`

	MaxPrefixTokensToMatch int  `yaml:"max_prefix_tokens_to_match" json:"max_prefix_tokens_to_match" when:"llm_d" doc:"leading tokens of a prompt that are matched"`
	LRUCapacityPerServer   *int `yaml:"lru_capacity_per_server" json:"lru_capacity_per_server" when:"llm_d" doc:"blocks in the index of an instance" null:"as many as its KV cache has"`

	QueueDepthThreshold  int     `yaml:"queue_depth_threshold" json:"queue_depth_threshold" when:"llm_d" doc:"waiting requests from which an instance is saturated, and avoided unless all are; 0: never"`
	KVCacheUtilThreshold float64 `yaml:"kv_cache_util_threshold" json:"kv_cache_util_threshold" when:"llm_d" doc:"KV usage from which it is saturated too; 0: never"`
}

// Values of gateway and profile.
const (
	VLLMRouter   = "vllm_router"
	SGLangRouter = "sglang_router"
	SMG          = "smg"

	DefaultProfile    = "default"
	OptimizedBaseline = "optimized_baseline"
)

func cacheAwareDefaults() CacheAwareSettings {
	return CacheAwareSettings{
		Gateway:             VLLMRouter,
		CacheThreshold:      0.3,
		BalanceAbsThreshold: 64,
		BalanceRelThreshold: 1.5,
	}
}

func llmdDefaults() LLMDSettings {
	return LLMDSettings{
		Profile: DefaultProfile, QueueWeight: 2, KVWeight: 2, PrefixWeight: 3, RefreshMetricsIntervalMs: 50,
		AffinityThreshold: 0.8, MaxTTFTPenaltyMs: 18000, PeakPrefillThroughput: 15928, MaxPrefixTokensToMatch: 131072,
		QueueDepthThreshold: 5, KVCacheUtilThreshold: 0.8,
	}
}

func (s CacheAwareSettings) checkCacheAware(p *setting.Problems) {
	checkChoice(p, "gateway", s.Gateway, VLLMRouter, SGLangRouter, SMG)
	checkFraction(p, "cache_threshold", s.CacheThreshold)
	p.Check(s.BalanceAbsThreshold >= 0, "balance_abs_threshold", s.BalanceAbsThreshold, "at least 0 requests")
	checkWeight(p, "balance_rel_threshold", s.BalanceRelThreshold)
	if s.EvictionIntervalSecs != nil {
		checkWeight(p, "eviction_interval_secs", *s.EvictionIntervalSecs)
	}
	if s.MaxTreeSize != nil {
		p.Check(*s.MaxTreeSize >= 1, "max_tree_size", *s.MaxTreeSize, "at least 1 character")
	}
}

// checkLLMD validates the keys of llm_d. isSelected says that the mode is llm_d. Other modes accept zero values, so
// that settings stored before these keys existed stay valid.
func (s LLMDSettings) checkLLMD(p *setting.Problems, isSelected bool) {
	checkChoice(p, "profile", s.Profile, DefaultProfile, OptimizedBaseline)
	checkWeight(p, "queue_scorer_weight", s.QueueWeight)
	checkWeight(p, "kv_cache_utilization_scorer_weight", s.KVWeight)
	checkWeight(p, "prefix_cache_scorer_weight", s.PrefixWeight)
	checkWeight(p, "active_request_scorer_weight", s.ActiveRequestWeight)
	checkNotNegative(p, "refresh_metrics_interval_ms", s.RefreshMetricsIntervalMs)
	checkFraction(p, "affinity_threshold", s.AffinityThreshold)
	checkNotNegative(p, "max_ttft_penalty_ms", s.MaxTTFTPenaltyMs)
	p.Check(s.QueueDepthThreshold >= 0, "queue_depth_threshold", s.QueueDepthThreshold, "at least 0 requests")
	checkFraction(p, "kv_cache_util_threshold", s.KVCacheUtilThreshold)

	rate, tokens := s.PeakPrefillThroughput, s.MaxPrefixTokensToMatch
	validRate := rate > 0 && rate <= math.MaxFloat64
	p.Check(validRate || (rate == 0 && !isSelected), "peak_prefill_throughput", rate, "a finite number above 0")
	p.Check(tokens >= 1 || (tokens == 0 && !isSelected), "max_prefix_tokens_to_match", tokens, "at least 1 token")
	if n := s.LRUCapacityPerServer; n != nil {
		p.Check(*n >= 1 && *n <= math.MaxInt32, "lru_capacity_per_server", *n, "from 1 to 2,147,483,647 blocks")
	}
}

func checkFraction(p *setting.Problems, field string, v float64) {
	setting.CheckFraction(p, v >= 0 && v <= 1, field, v, "from 0 to 1")
}
