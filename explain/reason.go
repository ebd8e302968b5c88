package explain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/routing"
)

// reason explains a policy's choice: the clause that follows "because", and the measure that the
// policy compared, if it is logged.
type reason[C any] struct {
	words string
	by    *measure[C]
	ties  string // the tie-break rule
}

// measure is a quantity by which a policy ranks candidates.
type measure[C any] struct {
	name string
	of   func(*C) (v float64, ok bool) // ok is false if the candidate has no value
	most bool                          // higher is better
}

// score dereferences an optional score.
func score(v *float64) (float64, bool) {
	if v == nil {
		return 0, false
	}
	return *v, true
}

type (
	bucket   = routing.BucketCandidate
	instance = routing.InstanceCandidate
)

// Bucket measures.
var (
	bucketScore = measure[bucket]{name: "score", of: func(b *bucket) (float64, bool) { return score(b.Score) }}
	bucketLoad  = measure[bucket]{name: "load", of: func(b *bucket) (float64, bool) { return b.Load, true }}
)

// Instance measures.
var (
	instanceScore = measure[instance]{name: "score", of: func(i *instance) (float64, bool) { return score(i.Score) }}
	cost          = measure[instance]{name: "cost", of: instanceScore.of}
	firstToken    = measure[instance]{name: "estimate in ms", of: instanceScore.of}
	instanceLoad  = measure[instance]{name: "load", of: func(i *instance) (float64, bool) { return i.Load, true }}
	requests      = measure[instance]{name: "requests", of: func(i *instance) (float64, bool) { return float64(i.Queue + i.Running), true }}
	prefix        = measure[instance]{name: "prefix in blocks", most: true, of: func(i *instance) (float64, bool) { return float64(i.Prefix), true }}
	observedScore = measure[instance]{name: "score", most: true, of: observed(func(o *routing.Observed) float64 { return o.Score })}
	tokens        = measure[instance]{name: "tokens", of: observed(func(o *routing.Observed) float64 { return float64(o.Tokens) })}
	resident      = measure[instance]{name: "prefix in blocks", most: true, of: func(i *instance) (float64, bool) {
		if i.Probed == nil {
			return 0, false
		}
		return float64(*i.Probed), true
	}}
)

// observed reads a value that cache_aware or llm_d logged.
func observed(value func(*routing.Observed) float64) func(*instance) (float64, bool) {
	return func(i *instance) (float64, bool) {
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
	aDraw       = "a draw decides"
	gatewayTies = "the gateway's rule for ties decides"
)

// bucketReasons are the reasons of the built-in global routers.
var bucketReasons = map[string]reason[bucket]{
	"length_in_range": {words: "its range contains the length"},
	"lowest_score":    {words: "it has the lowest score", by: &bucketScore, ties: "the smaller penalty decides, then the smaller load, then the smaller id"},
	"home_bucket":     {words: "its range contains the length and the request did not spill"},
	"spilled":         {words: "the bucket whose range contains the length is too busy, and this is the next larger one"},
	"next_in_turn":    {words: "it is next in turn"},
	"lowest_load":     {words: "it has the lowest load", by: &bucketLoad, ties: smallerID},
}

// instanceReasons are the reasons of the built-in local routers.
var instanceReasons = map[string]reason[instance]{
	"next_in_turn":                   {words: "it is next in turn"},
	"drawn":                          {words: "it was picked at random"},
	"lowest_rank_score":              {words: "its server was picked at random, and vLLM's balancer gives it the lowest score there, unless the request names its DP rank"},
	"lower_load_of_two":              {words: "it is the less loaded of two random instances", by: &instanceLoad, ties: smallerID},
	"fewest_requests":                {words: "it has the fewest requests, running or waiting", by: &requests, ties: smallerLoad},
	"fewest_tokens":                  {words: "it has the fewest prompt tokens left to compute, which the log does not list"},
	"session_owner":                  {words: "it owns the session"},
	"prefix_owner":                   {words: "it owns the first blocks of the prompt"},
	"longest_prefix":                 {words: "it has the longest cached prefix, according to the meta store", by: &prefix, ties: smallerLoad},
	"longest_prefix_of_least_loaded": {words: "it has the longest cached prefix among the least loaded instances, according to the meta store", by: &prefix, ties: smallerLoad},
	"lowest_score":                   {words: "it has the lowest score", by: &instanceScore, ties: smallerLoad},
	"lowest_score_of_affine":         {words: "it has the lowest score among the owners of the prompt's first blocks", by: &instanceScore, ties: "the higher-ranked owner wins"},
	"longest_resident_prefix":        {words: "it has the longest cached prefix among the probed instances", by: &resident, ties: smallerLoad},
	"lowest_estimate":                {words: "it has the lowest estimated TTFT", by: &firstToken, ties: smallerLoad},
	"lowest_cost":                    {words: "it has the lowest cost", by: &cost, ties: "cluster.router.ties decides"},
	"sampled_by_cost":                {words: "it was sampled, with better odds for lower costs"},
	"load_imbalance":                 {words: "the load is imbalanced, and it has the fewest open requests", by: &requests, ties: gatewayTies},
	"prefix_miss":                    {words: "no match exceeds cache_threshold, and it has the fewest open requests", by: &requests, ties: gatewayTies},
	"prefix_hit":                     {words: "it has the fewest open requests among the instances with the best match", by: &requests, ties: aDraw},
	"first_holder":                   {words: "it was the first to get the longest matching prefix"},
	"holder_overloaded":              {words: "the instances with the best match are far above the mean load, and it has the fewest open requests", by: &requests, ties: gatewayTies},
	"highest_score":                  {words: "it has the highest score", by: &observedScore, ties: aDraw},
	"sticky":                         {words: "it has the fewest tokens among the instances whose match reaches affinity_threshold", by: &tokens, ties: aDraw},
	"no_affinity":                    {words: "no match reaches affinity_threshold, and it has the fewest tokens", by: &tokens, ties: aDraw},
	"load_override":                  {words: "the instances with a good match are more than max_ttft_penalty_ms behind, and it has the fewest tokens", by: &tokens, ties: aDraw},
	"no_full_block":                  {words: "the prompt has no full block to hash, and it has the lowest load or score"},
}

// why looks up the wording of a reason. An unknown reason is shown by its name, and that of a
// policy program as it is.
func why[C any](reasons map[string]reason[C], mode, name string) reason[C] {
	switch {
	case mode != routing.Program:
	case name == routing.Program:
		return reason[C]{words: "it was the program's choice"}
	default:
		return reason[C]{words: `the program says "` + human.Printable(name) + `"`}
	}
	if r, ok := reasons[name]; ok {
		return r
	}
	return reason[C]{words: "of " + name}
}

// margin compares the winner with the runner-up, or returns "" if the measure is not logged. label
// formats a candidate's name.
func (r *reason[C]) margin(won *C, others []C, label func(*C) string) string {
	if r.by == nil || won == nil {
		return ""
	}
	m := r.by
	v, ok := m.of(won)
	if !ok {
		return ""
	}
	others = slices.DeleteFunc(slices.Clone(others), func(c C) bool {
		_, ok := m.of(&c)
		return !ok
	})
	if len(others) == 0 {
		return fmt.Sprintf("%s %s; it was the only candidate.", m.name, number(v))
	}
	next := slices.MinFunc(others, func(a, b C) int {
		x, _ := m.of(&a)
		y, _ := m.of(&b)
		if m.most {
			x, y = y, x
		}
		return cmp.Compare(x, y)
	})
	w, _ := m.of(&next)
	if v == w {
		return fmt.Sprintf("%s %s, tied with %s; %s.", m.name, number(v), label(&next), r.ties)
	}
	return fmt.Sprintf("%s %s; the runner-up, %s, has %s.", m.name, number(v), label(&next), number(w))
}
