package onerequest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// choiceReason explains a policy's choice: the clause that follows "because", and the metric that the
// policy compared, if it is logged.
type choiceReason[C any] struct {
	clause   string
	metric   *rankingMetric[C]
	tieBreak string
}

// rankingMetric is a quantity by which a policy ranks candidates.
type rankingMetric[C any] struct {
	name       string
	value      func(*C) (v float64, ok bool) // ok is false if the candidate has no value
	higherWins bool
}

func derefScore(v *float64) (float64, bool) {
	if v == nil {
		return 0, false
	}
	return *v, true
}

type (
	bucketCandidate   = routing.BucketCandidate
	instanceCandidate = routing.InstanceCandidate
)

// Metrics that rank buckets.
var (
	bucketScore = rankingMetric[bucketCandidate]{
		name:  "score",
		value: func(b *bucketCandidate) (float64, bool) { return derefScore(b.Score) },
	}
	bucketLoad = rankingMetric[bucketCandidate]{
		name:  "load",
		value: func(b *bucketCandidate) (float64, bool) { return b.Load, true },
	}
)

// Metrics that rank instances.
var (
	instanceScore = rankingMetric[instanceCandidate]{
		name:  "score",
		value: func(i *instanceCandidate) (float64, bool) { return derefScore(i.Score) },
	}
	instanceCost  = rankingMetric[instanceCandidate]{name: "cost", value: instanceScore.value}
	estimatedTTFT = rankingMetric[instanceCandidate]{name: "estimate in ms", value: instanceScore.value}
	instanceLoad  = rankingMetric[instanceCandidate]{
		name:  "load",
		value: func(i *instanceCandidate) (float64, bool) { return i.Load, true },
	}
	requestCount = rankingMetric[instanceCandidate]{
		name:  "requests",
		value: func(i *instanceCandidate) (float64, bool) { return float64(i.Queue + i.Running), true },
	}
	metaStorePrefix = rankingMetric[instanceCandidate]{
		name:       "prefix in blocks",
		higherWins: true,
		value:      func(i *instanceCandidate) (float64, bool) { return float64(i.Prefix), true },
	}
	observedScore = rankingMetric[instanceCandidate]{
		name:       "score",
		higherWins: true,
		value:      observedValue(func(o *routing.Observed) float64 { return o.Score }),
	}
	observedTokens = rankingMetric[instanceCandidate]{
		name:  "tokens",
		value: observedValue(func(o *routing.Observed) float64 { return float64(o.Tokens) }),
	}
	probedPrefix = rankingMetric[instanceCandidate]{
		name:       "prefix in blocks",
		higherWins: true,
		value: func(i *instanceCandidate) (float64, bool) {
			if i.Probed == nil {
				return 0, false
			}
			return float64(*i.Probed), true
		},
	}
)

// observedValue adapts a getter of [routing.Observed], which cache_aware and llm_d log, for use in a [rankingMetric].
func observedValue(value func(*routing.Observed) float64) func(*instanceCandidate) (float64, bool) {
	return func(i *instanceCandidate) (float64, bool) {
		if i.Observed == nil {
			return 0, false
		}
		return value(i.Observed), true
	}
}

// Tie-break rules.
const (
	smallerLoad = "the smaller load decides, then the smaller id"
	smallerID   = "the smaller id decides"
	randomTies  = "a draw decides"
	gatewayTies = "the gateway's rule for ties decides"
)

// bucketReasons are the reasons of the built-in global routers.
var bucketReasons = map[string]choiceReason[bucketCandidate]{
	"length_in_range": {clause: "its range contains the length"},
	"lowest_score": {
		clause:   "it has the lowest score",
		metric:   &bucketScore,
		tieBreak: "the smaller penalty decides, then the smaller load, then the smaller id",
	},
	"home_bucket": {clause: "its range contains the length and the request did not spill"},
	"spilled": {
		clause: "the bucket whose range contains the length is too busy, and this is the next larger one",
	},
	"next_in_turn": {clause: "it is next in turn"},
	"lowest_load":  {clause: "it has the lowest load", metric: &bucketLoad, tieBreak: smallerID},
}

// instanceReasons are the reasons of the built-in local routers.
var instanceReasons = map[string]choiceReason[instanceCandidate]{
	"next_in_turn": {clause: "it is next in turn"},
	"drawn":        {clause: "it was picked at random"},
	"lowest_rank_score": {
		clause: "its server was picked at random, and vLLM's balancer gives it the lowest score there, unless the request names its DP rank",
	},
	"lower_load_of_two": {
		clause:   "it is the less loaded of two random instances",
		metric:   &instanceLoad,
		tieBreak: smallerID,
	},
	"fewest_requests": {
		clause:   "it has the fewest requests, running or waiting",
		metric:   &requestCount,
		tieBreak: smallerLoad + ", unless vllm-router draws one",
	},
	"fewest_tokens": {
		clause: "it has the fewest prompt tokens left to compute, which the log does not list",
	},
	"session_owner": {clause: "it owns the session"},
	"prefix_owner":  {clause: "it owns the first blocks of the prompt"},
	"longest_prefix": {
		clause:   "it has the longest cached prefix, according to the meta store",
		metric:   &metaStorePrefix,
		tieBreak: smallerLoad,
	},
	"longest_prefix_of_least_loaded": {
		clause:   "it has the longest cached prefix among the least loaded instances, according to the meta store",
		metric:   &metaStorePrefix,
		tieBreak: smallerLoad,
	},
	"lowest_score": {
		clause:   "it has the lowest score",
		metric:   &instanceScore,
		tieBreak: smallerLoad,
	},
	"lowest_score_of_affine": {
		clause:   "it has the lowest score among the owners of the prompt's first blocks",
		metric:   &instanceScore,
		tieBreak: "the higher-ranked owner wins",
	},
	"longest_resident_prefix": {
		clause:   "it has the longest cached prefix among the probed instances",
		metric:   &probedPrefix,
		tieBreak: smallerLoad,
	},
	"lowest_estimate": {
		clause:   "it has the lowest estimated TTFT",
		metric:   &estimatedTTFT,
		tieBreak: smallerLoad,
	},
	"lowest_cost": {
		clause:   "it has the lowest cost",
		metric:   &instanceCost,
		tieBreak: "cluster.router.ties decides",
	},
	"sampled_by_cost": {clause: "it was sampled, with better odds for lower costs"},
	"load_imbalance": {
		clause:   "the load is imbalanced, and it has the fewest open requests",
		metric:   &requestCount,
		tieBreak: gatewayTies,
	},
	"prefix_miss": {
		clause:   "no match exceeds cache_threshold, and it has the fewest open requests",
		metric:   &requestCount,
		tieBreak: gatewayTies,
	},
	"prefix_hit": {
		clause:   "it has the fewest open requests among the instances with the best match",
		metric:   &requestCount,
		tieBreak: gatewayTies,
	},
	"first_holder": {clause: "it was the first to get the longest matching prefix"},
	"holder_overloaded": {
		clause:   "the instances with the best match are far above the mean load, and it has the fewest open requests",
		metric:   &requestCount,
		tieBreak: gatewayTies,
	},
	"highest_score": {
		clause:   "it has the highest score",
		metric:   &observedScore,
		tieBreak: randomTies,
	},
	"sticky": {
		clause:   "it has the fewest tokens among the instances whose match reaches affinity_threshold",
		metric:   &observedTokens,
		tieBreak: randomTies,
	},
	"no_affinity": {
		clause:   "no match reaches affinity_threshold, and it has the fewest tokens",
		metric:   &observedTokens,
		tieBreak: randomTies,
	},
	"load_override": {
		clause:   "the instances with a good match are more than max_ttft_penalty_ms behind, and it has the fewest tokens",
		metric:   &observedTokens,
		tieBreak: randomTies,
	},
	"no_full_block": {
		clause: "the prompt has no full block to hash, and it has the lowest load or score",
	},
}

// lookupReason returns the wording for a logged reason. An unknown reason is shown by its name. A reason that a policy
// program gave is quoted, and never looked up.
func lookupReason[C any](reasons map[string]choiceReason[C], mode, name string) choiceReason[C] {
	switch {
	case mode != routing.Program:
	case name == routing.Program:
		return choiceReason[C]{clause: "it was the program's choice"}
	default:
		return choiceReason[C]{clause: `the program says "` + human.Printable(name) + `"`}
	}

	if r, ok := reasons[name]; ok {
		return r
	}
	return choiceReason[C]{clause: "of " + name}
}

// formatMargin compares the winner with the runner-up, or returns "" if the metric is not logged. label
// formats a candidate's name.
func (r *choiceReason[C]) formatMargin(winner *C, others []C, label func(*C) string) string {
	if r.metric == nil || winner == nil {
		return ""
	}
	metric := r.metric
	winnerValue, ok := metric.value(winner)
	if !ok {
		return ""
	}

	others = slices.DeleteFunc(slices.Clone(others), func(c C) bool {
		_, ok := metric.value(&c)
		return !ok
	})
	if len(others) == 0 {
		return fmt.Sprintf("%s %s; it was the only candidate.", metric.name, formatNumber(winnerValue))
	}

	runnerUp := slices.MinFunc(others, func(a, b C) int {
		x, _ := metric.value(&a)
		y, _ := metric.value(&b)
		if metric.higherWins {
			x, y = y, x
		}
		return cmp.Compare(x, y)
	})
	runnerUpValue, _ := metric.value(&runnerUp)
	if winnerValue == runnerUpValue {
		return fmt.Sprintf("%s %s, tied with %s; %s.",
			metric.name, formatNumber(winnerValue), label(&runnerUp), r.tieBreak)
	}
	return fmt.Sprintf("%s %s; the runner-up, %s, has %s.",
		metric.name, formatNumber(winnerValue), label(&runnerUp), formatNumber(runnerUpValue))
}
