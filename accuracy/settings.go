package accuracy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
)

// settings are arguments of --set.
type settings []string

// set adds a key, unless its value is 0 or empty and so not stated.
func (s *settings) set(key string, value any) {
	if value != 0 && value != 0.0 && value != "" {
		*s = append(*s, fmt.Sprint(key, "=", value))
	}
}

// Settings returns the case's deployment as the key=value settings of a configuration. What the
// case does not state is left to the defaults. Entries of Extra that have a dot are keys too.
func (c *Case) Settings() ([]string, error) {
	var s settings
	if c.described != nil {
		if c.underLMCache() {
			s.set("cluster.cache.l1_store_gbps", "0")
		}
		s.flatten("", c.described.Config)
	} else if c.Extra[commandKey] != "" {
		if err := c.commanded(&s); err != nil {
			return nil, err
		}
	} else if err := c.deployment(&s); err != nil {
		return nil, err
	}
	if l, err := c.load(); err == nil && l.Concurrency > 0 {
		s.set("arrival.mode", "concurrency")
		s.set("arrival.concurrency", l.Concurrency)
	} else if err == nil && (l.Stages != nil || l.Kind == rounds) { // a request's time tells its stage
		s.set("arrival.origin", "recorded")
	}
	for _, key := range slices.Sorted(maps.Keys(c.Extra)) {
		if strings.Contains(key, ".") && !strings.Contains(key, " ") {
			s.set(key, c.Extra[key])
		}
	}
	return s, nil
}

// underLMCache reports whether a run offloads with LMCacheConnectorV1, which stores inside the pass.
func (c *Case) underLMCache() bool {
	cluster, _ := c.described.Config["cluster"].(map[string]any)
	return cluster["cache"] != nil && (c.Source == "gpustack-lmcache" || c.Source == "agent-offload-study")
}

// deployment adds the settings that the columns state.
func (c *Case) deployment(s *settings) error {
	gpu, err := hardware.Find(c.Hardware)
	if err != nil {
		return fmt.Errorf("hardware %s: not in the catalogue", c.Hardware)
	}
	name, model, err := findModel(c.Model)
	if err != nil {
		return err
	}
	name, weights, err := c.checkpoint(name, model)
	if err != nil {
		return err
	}
	s.set("latency.gpu", gpu.Name)
	s.set("latency.model_name", name)
	s.set("latency.weights", weights)
	s.set("latency.kv_cache_dtype", c.Cache)
	if err := c.server(s); err != nil {
		return err
	}
	if model.MoE() && c.Spread != "random" { // the data set "random" repeats real text
		s.set("latency.routing", "random")
	}
	if c.Saturated() { // offline benchmarks have no front end
		s.set("latency.request_us", "0")
	}
	if c.Mode != "disagg" {
		c.pool(s, model, "", "cluster.", sizes{c.TP, c.DP, c.PP, c.ExpertEP, int(c.extra("num_workers"))})
		return nil
	}
	for _, role := range []string{"prefill", "decode"} {
		size := func(name string) int { return int(c.extra(role + "_" + name)) }
		if size("tp_size") == 0 {
			return usererr.Needs("mode disagg", role+"_tp_size in the column extra")
		}
		key := "cluster." + role + "."
		c.pool(s, model, key, key, sizes{size("tp_size"), size("attention_dp_size"), size("pp_size"), size("moe_ep_size"), max(1, size("num_workers"))})
	}
	return nil
}

// server adds the engine's settings. It picks the oldest scheduler rules, since the measurements are
// older still.
func (c *Case) server(s *settings) error {
	preset, err := c.preset()
	if err != nil {
		return err
	}
	backend, budget := preset.Family(), "engine.max_num_batched_tokens"
	switch backend {
	case "sglang":
		budget = "engine.sglang.chunked_prefill_size"
		s.set("engine.rules", "sglang-0.5")
		s.set("engine.sglang.ignore_eos", true)
	case "trtllm":
	default:
		backend = "vllm"
		rules := "vllm-0.32"
		if n := int(c.extra("prefill_schedule_interval")); n > 1 {
			s.set("engine.prefill_schedule_interval", n)
			rules = "vllm-0.35" // which allows it for a single rank
		}
		s.set("engine.rules", rules)
		s.set("engine.vllm.async_scheduling", c.Async || !support.IsSerial(c.vllmVersion(), preset.Name))
	}
	s.set("engine.backend", backend)
	if preset.Name != backend {
		s.set("latency.engine", preset.Name)
	}
	s.set(budget, c.MaxTokens)
	s.set("engine.gpu_memory_utilization", c.Utilization)
	if c.blocksOnly() {
		s.set("engine.block_size", int(c.extra("block_size")))
	}
	return nil
}

// sizes describes a pool; 0 means not stated.
type sizes struct{ tp, dp, pp, ep, instances int }

// pool adds the sizes of a pool. engine and cluster are the prefixes of its keys.
func (c *Case) pool(s *settings, model *arch.Model, engine, cluster string, n sizes) {
	s.set(cluster+"num_instances", n.instances)
	s.set(engine+"engine.tensor_parallel_size", n.tp)
	s.set(engine+"engine.dp_size", n.dp)
	s.set(engine+"latency.pipeline_parallel_size", n.pp)
	if model.MoE() {
		s.set(engine+"latency.expert_parallel_size", n.ep)
	}
	s.set(engine+"engine.max_num_seqs", c.MaxSeqs)
}
