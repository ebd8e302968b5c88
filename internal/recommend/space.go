package recommend

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/latency/predict"
)

// The keys and names of the default axes.
const (
	gpuKey     = "latency.gpu"
	routerKey  = "cluster.router.mode"
	tpKey      = "engine.tensor_parallel_size"
	dpKey      = "engine.dp_size"
	epKey      = "latency.expert_parallel_size"
	allEPKey   = "latency.enable_expert_parallel"
	layoutAxis = "layout"
	poolsAxis  = "pools"

	bucketRouterKey = "cluster.global_router.mode"

	defaultBudget = "default"
	splitPools    = "prefill + decode"
	scoredBuckets = ", scored"
)

var ownScaling = regexp.MustCompile(`^cluster\..*\.scaling\b`)

func isCount(key string) bool { return strings.HasSuffix(key, ".num_instances") }

// set returns an assignment that the search makes.
func set(key string, value any) keys.Assignment {
	if text, ok := value.(string); ok {
		value = strconv.Quote(text)
	}
	return keys.Assign("the search", key, fmt.Sprint(value))
}

// axisOf returns the axis of one key.
func axisOf[T any](key string, values ...T) keys.Axis {
	axis := keys.Axis{Name: key, At: "the default space"}
	for _, v := range values {
		axis.Values = append(axis.Values, keys.Value{Label: fmt.Sprint(v), Set: []keys.Assignment{set(key, v)}})
	}
	return axis
}

// space returns the grid: the GPUs, then the user's axes or the default ones, then the pools.
func (s *Study) space() (g sweep.Grid, err error) {
	c, gpus := s.fixed.Written(), s.GPUs
	if gpus == nil && c.Latency.GPU != "" && !s.Axes.Sets(s.fixed, gpuKey) {
		gpus = []string{c.Latency.GPU}
	}
	if gpus != nil {
		g = append(g, axisOf(gpuKey, gpus...))
		g[0].At = "--gpu"
	}
	pools := keys.Axis{Name: poolsAxis, At: "--borders", Values: []keys.Value{{Label: "one"}}}
	ownPools := c.Cluster.Buckets != nil || c.Cluster.Prefill != nil || c.Cluster.Decode != nil
	if s.Axes != nil {
		g = append(g, s.Axes...)
	} else if s.Base.Deployment() != nil {
		g = append(g, s.editableAxes()...)
	} else {
		g = slices.Concat(g, s.routers(), s.layouts(""), s.budgets())
		if !ownPools && !s.fixed.Fixes("cluster.topology") && predict.Hardware(c.Latency) {
			pools.Values = append(pools.Values, keys.Value{Label: splitPools, Set: []keys.Assignment{
				set("cluster.prefill.num_instances", 1), set("cluster.decode.num_instances", 1), set("cluster.decode.router.mode", "least_loaded"),
			}})
		}
	}
	buckets, err := s.buckets()
	if buckets != nil && (ownPools || s.Axes.Sets(s.fixed, "cluster.buckets") || s.Axes.Sets(s.fixed, "cluster.prefill")) {
		return nil, errors.New("--borders: the configuration has buckets or pools of its own: want one of the two")
	}
	pools.Values = append(pools.Values, buckets...)
	if len(pools.Values) > 1 {
		g = append(g, pools)
	}
	return g, err
}

// routers returns the axis of the policies that the engines' routers have, and then those of Dynamo and llm-d.
func (s *Study) routers() sweep.Grid {
	if s.fixed.Fixes(routerKey) {
		return nil
	}
	modes := []string{"least_loaded", "round_robin"}
	if s.traffic.content {
		modes = append(modes, "cache_aware")
	}
	if s.traffic.sessions {
		modes = append(modes, "session_affinity")
	}
	modes = append(modes, "power_of_two", "random")
	if s.traffic.content {
		modes = append(modes, "kv_router", "llm_d")
	}
	return sweep.Grid{axisOf(routerKey, modes...)}
}

// layouts returns the axis of the ways to spread a model over GPUs. Only the roofline prices them.
// Its keys start with prefix, which is "" or that of a pool's section.
func (s *Study) layouts(prefix string) sweep.Grid {
	b, c := s.fixed, s.fixed.Written()
	model, err := b.Loader().Model(c.Latency.ModelName)
	if err != nil || !isRoofline(b) {
		return nil
	}
	sizes := []int{1, 2, 4, 8}
	ownSize, ownExperts := b.Fixes(tpKey) || b.Fixes(dpKey), b.Fixes(epKey) || b.Fixes(allEPKey)
	if !model.MoE() || ownExperts {
		if b.Fixes(tpKey) {
			return nil
		}
		return sweep.Grid{axisOf(prefix+tpKey, sizes...)}
	}
	axis := keys.Axis{Name: prefix + layoutAxis, At: "the default space"}
	add := func(tp, dp, ep int) {
		layout := []keys.Assignment{set(prefix+tpKey, tp), set(prefix+dpKey, dp), set(prefix+epKey, ep)}
		axis.Values = append(axis.Values, keys.Value{Label: layoutLabel(tp, dp, ep), Set: layout})
	}
	tps, dp := sizes, 1
	if b.Fixes(tpKey) {
		tps = []int{c.Engine.TensorParallelSize}
	}
	if ownSize {
		dp = c.Engine.DPSize
	}
	for _, tp := range tps {
		add(tp, dp, 1)
		if tp*dp > 1 {
			add(tp, dp, tp*dp)
		}
		if tp > 1 && !ownSize {
			add(1, tp, tp)
		}
	}
	return sweep.Grid{axis}
}

func layoutLabel(tp, dp, ep int) string {
	label := fmt.Sprint("TP", tp)
	if dp > 1 {
		label = strings.TrimPrefix(fmt.Sprintf("%s DP%d", label, dp), "TP1 ")
	}
	if ep > 1 {
		label += fmt.Sprint(" EP", ep)
	}
	return label
}

// budgetKey returns the key of the tokens that a pass may have.
func (s *Study) budgetKey() string {
	if s.fixed.Written().Engine.Backend == "sglang" {
		return "engine.sglang.chunked_prefill_size"
	}
	return "engine.max_num_batched_tokens"
}

func (s *Study) budgets() sweep.Grid {
	if s.fixed.Fixes(s.budgetKey()) {
		return nil
	}
	axis := axisOf(s.budgetKey(), 512, 2048)
	axis.Values = append(axis.Values, keys.Value{Label: defaultBudget})
	return sweep.Grid{axis}
}

// buckets returns two values of the pools for each border: strict and scored routing, unless the
// user has chosen the bucket router.
func (s *Study) buckets() (values []keys.Value, err error) {
	borders := s.Borders
	if s.AutoBorders {
		borders = s.traffic.borders()
		if borders == nil {
			return nil, errors.New("--borders: auto: nine in ten prompts have the same length: want a border that divides them")
		}
	}
	for _, border := range borders {
		if !s.traffic.divides(border) {
			return nil, fmt.Errorf("--borders: %d: want a length that divides the prompts, which have %d to %d tokens", border, s.traffic.prompt(0), s.traffic.prompt(1))
		}
		two := []keys.Assignment{
			set("cluster.buckets.0.name", "short"), set("cluster.buckets.0.input_length_max", border), set("cluster.buckets.0.num_instances", 1),
			set("cluster.buckets.1.name", "long"), set("cluster.buckets.1.input_length_min", border+1), set("cluster.buckets.1.num_instances", 1),
		}
		label := fmt.Sprint(study.BucketsAt, border)
		if s.fixed.Fixes(bucketRouterKey) {
			values = append(values, keys.Value{Label: label, Set: two})
			continue
		}
		scored := append(slices.Clone(two), set(bucketRouterKey, "bucket_score"))
		if !s.traffic.content {
			scored = append(scored, set("cluster.global_router.cache_weight", 0))
		}
		values = append(values,
			keys.Value{Label: label + ", strict", Set: append(two, set(bucketRouterKey, "strict_input_length"))},
			keys.Value{Label: label + scoredBuckets, Set: scored})
	}
	return values, nil
}

// usual returns the choice that stands for another in the default space, where prefill and decode
// pools have only the default budget.
func (s *Study) usual(choice []int) []int {
	labels := s.grid.Labels(choice)
	budget := slices.Index(s.grid.Names(), s.budgetKey())
	if s.Axes != nil || budget < 0 || labels[len(labels)-1] != splitPools {
		return choice
	}
	choice = slices.Clone(choice)
	choice[budget] = len(s.grid[budget].Values) - 1
	return choice
}
