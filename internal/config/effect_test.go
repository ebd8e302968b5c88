package config_test

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// keyProbe is a key, values for it, and the settings under which it is read.
type keyProbe struct {
	key            string
	values, beside []string
}

func (p keyProbe) hasOwnTrace() bool {
	return len(p.beside) > 0 && strings.HasPrefix(p.beside[0], "trace.path")
}

// A key that the drawn runs give nothing to act on is tried on a trace of its own, without drawn settings.
const (
	timed  = agents + " arrival.mode=concurrency arrival.concurrency=2 arrival.tools=none arrival.profile.duration_s=10"
	agents = "trace.path=../../examples/agents.jsonl"
	paused = "trace.path=testdata/paused.jsonl"
	routed = "trace.path=../../examples/moe/text.jsonl latency.gpu=h100-sxm latency.model_name=granite-3.1-1b-a400m"
	burst  = "trace.path=../../examples/mooncake.jsonl.gz limits.requests=300 arrival.speedup=50"
	hpa    = burst + " cluster.scaling.policy=hpa cluster.scaling.hpa.sync_period_seconds=0.5 cluster.scaling.max=12"
	slo    = burst + " arrival.speedup=1 cluster.num_instances=8 cluster.scaling.policy=slo cluster.scaling.max=12 sla.ttft_ms=2000"
	hybrid = burst + " engine.backend=sglang latency.gpu=h200-sxm latency.model_name="
	wide   = hybrid + "qwen3-30b-a3b engine.dp_size=2 latency.enable_expert_parallel=true"

	planned = burst + " arrival.speedup=2 limits.requests=100 engine.max_model_len=200000 cluster.scaling.policy=planner cluster.scaling.planner.load_adjustment_interval_seconds=1"
	pair    = " cluster.prefill.num_instances=2 cluster.decode.num_instances=2"
	byLoad  = planned + pair + " cluster.scaling.planner.optimization_target=load" +
		" cluster.scaling.planner.prefill_scale_up_queue_tokens=9000 cluster.scaling.planner.prefill_scale_down_queue_tokens=0" +
		" cluster.scaling.planner.decode_scale_up_kv_rate=90 cluster.scaling.planner.decode_scale_down_kv_rate=0"
	forecast = planned + " arrival.speedup=6 limits.requests=300 cluster.num_instances=4 cluster.scaling.planner.max_gpu_budget=-1" +
		" cluster.scaling.planner.optimization_target=sla cluster.scaling.planner.load_predictor=constant cluster.scaling.planner.throughput_adjustment_interval_seconds=2"

	evicting = burst + " limits.requests=1000 arrival.speedup=0.2 engine.backend=sglang engine.block_size=64 engine.num_gpu_blocks=30000" +
		" engine.sglang.radix_eviction_policy="

	images = "trace.path=testdata/images.jsonl latency.gpu=h100-sxm latency.model_name=qwen2.5-vl-7b"

	spread = burst + " arrival.speedup=1 cluster.num_instances=3 " + tokenBytes
	stored = spread + " cluster.cache.storage.gib=100"

	cacheAware = burst + " cluster.num_instances=3 cluster.router.mode=cache_aware"
	llmd       = burst + " cluster.num_instances=3 cluster.router.mode=llm_d"
	baseline   = llmd + " cluster.router.profile=optimized_baseline"
)

// probeHints holds the values that a key's type does not suggest, then "|" and the settings that it needs.
var probeHints = map[string]string{
	"arrival.cv": "3|arrival.process=gamma arrival.rate=100", "arrival.smoothness": "3|arrival.process=gamma arrival.rate=100",
	"arrival.process": "|arrival.rate=100", "arrival.rate": "100|", "arrival.tools": "none|" + agents, "arrival.think": "none|" + paused, "arrival.graph_rules": "aisimulate|",
	"arrival.max_in_flight": "|arrival.mode=concurrency", "arrival.idle_caps.global_s": "0.0001|" + paused + " arrival.mode=concurrency arrival.concurrency=1", "arrival.idle_caps.task_s": "0.0001|" + agents,
	"arrival.profile.duration_s": "5|" + timed, "arrival.profile.grace_s": "0|" + timed,
	"arrival.profile.drain_s":             "0|" + timed + " arrival.profile.grace_s=0",
	"arrival.ramp_s":                      "5|" + timed,
	"arrival.scenario":                    "|" + timed,
	"arrival.think_spread":                "0.1|" + paused + " arrival.users=2 metrics.window_s=10",
	"arrival.users":                       "2|" + agents + " metrics.window_s=10",
	"engine.decode_context_parallel_size": "2|" + burst + " latency.gpu=h200-sxm latency.model_name=deepseek-v3 engine.tensor_parallel_size=8",
	"latency.checkpoint_bytes":            "70000000000|" + burst + " latency.gpu=h100-sxm latency.model_name=qwen3-32b",
	"arrival.turns":                       "recorded|" + paused,
	"engine.max_loras":                    "1|" + burst + " latency.gpu=h100-sxm latency.model_name=llama-3.1-8b",
	"engine.max_lora_rank":                "64|" + burst + " latency.gpu=h100-sxm latency.model_name=llama-3.1-8b engine.max_loras=2",
	"engine.kv_cache_memory_bytes":        "20000000000|" + burst + " latency.gpu=h100-sxm latency.model_name=llama-3.1-8b",
	"engine.sglang.retraction_policy":     "|engine.sglang.enable_priority_scheduling=true",
	"cluster.scaling.interval_ms":         "500|" + slo,
	"sla.attain":                          "0.5|sla.ttft_ms=2000",
	"metrics.warm_up.seconds":             "0.02|", "metrics.window_s": "0.02|",
	"latency.gpu": "b200-sxm|", "latency.model_name": "qwen3-8b|", "latency.weights": "fp8|", "latency.kv_cache_dtype": "fp8|",
	"latency.routing": "uniform|", "latency.engine": "plain|", "latency.calibration": "off|", "latency.model": "polynomial|",
	"latency.experts.placement": "round_robin|latency.expert_parallel_size=2", "latency.experts.host_gbps": "1|" + routed + " latency.experts.in_host=8",
	"latency.experts.redundant":                                      "8|" + routed + " engine.tensor_parallel_size=2 latency.expert_parallel_size=2 latency.experts.placement=balanced",
	"engine.vllm.long_prefill_token_threshold_adaptive":              "|engine.vllm.long_prefill_token_threshold=2",
	"engine.vllm.cache_aware_admission_window":                       "4|engine.vllm.cache_aware_admission_threshold=0",
	"engine.vllm.cache_aware_admission_threshold":                    "0 1|engine.vllm.cache_aware_admission_window=4",
	"engine.sglang.prefill_decode_interval_min_bs":                   "|engine.sglang.prefill_decode_interval=3",
	"engine.sglang.shortest_prefill_aging_factor":                    "|engine.sglang.schedule_policy=shortest-prefill-first",
	"engine.sglang.schedule_low_priority_values_first":               "|engine.sglang.enable_priority_scheduling=true",
	"engine.sglang.disable_priority_preemption":                      "|engine.sglang.enable_priority_scheduling=true",
	"engine.sglang.allow_auto_truncate":                              "|engine.max_model_len=20",
	"engine.vllm.pp_microbatch_min_tokens":                           "100|" + burst + " latency.gpu=h100-sxm latency.model_name=llama-3.1-8b latency.pipeline_parallel_size=2",
	"engine.trtllm.attention_dp_config.batching_wait_iters":          "0|engine.trtllm.attention_dp_config.enable_balance=true engine.dp_size=2",
	"cluster.cache.l1_gbps":                                          "0.01|cluster.cache.l1_blocks=32",
	"cluster.scaling.hysteresis":                                     "0.95|",
	"engine.speculative.acceptance":                                  "[0.1]|",
	"engine.speculative.acceptance_length":                           "1.1@2|engine.speculative.acceptance=null",
	"engine.gpu_memory_utilization":                                  "0.3|" + burst + " latency.gpu=h100-sxm latency.model_name=llama-3.1-8b",
	"engine.vllm.prefix_cache_retention_interval":                    "-1|" + burst + " latency.gpu=h100-sxm latency.model_name=gpt-oss-20b",
	"engine.vllm.scheduler_reserve_full_isl":                         "|" + burst + " engine.num_gpu_blocks=1000",
	"engine.sglang.waiting_prefix_refresh":                           "|" + burst + " engine.backend=sglang engine.rules=sglang-1.0.1 engine.block_size=64 engine.num_gpu_blocks=8000 engine.max_num_seqs=8 arrival.speedup=1",
	"engine.sglang.priority_scheduling_preemption_threshold":         "100|engine.sglang.enable_priority_scheduling=true engine.max_num_seqs=2",
	"engine.sglang.slru_protected_threshold":                         "100|" + evicting + "slru",
	"engine.sglang.tlru_threshold":                                   "5000|" + evicting + "tlru engine.sglang.tlru_threshold=1",
	"engine.sglang.tlru_next_prompt_estimate":                        "4999|" + evicting + "tlru engine.sglang.tlru_threshold=5000",
	"engine.sglang.swa_full_tokens_ratio":                            "0.1|" + hybrid + "gemma-4-31b",
	"engine.sglang.disable_hybrid_swa_memory":                        "|" + hybrid + "gemma-4-31b",
	"engine.vllm.auto_fit_max_model_len":                             "true|" + burst + " latency.gpu=h100-sxm latency.model_name=qwen3-coder-30b-a3b",
	"engine.sglang.mamba_full_memory_ratio":                          "0.1|" + hybrid + "qwen3.5-9b",
	"engine.sglang.max_mamba_cache_size":                             "10|" + hybrid + "qwen3.5-9b",
	"engine.sglang.mamba_track_interval":                             "64|" + hybrid + "qwen3.5-9b trace.path=testdata/two-turns.jsonl",
	"latency.mamba_ssm_cache_dtype":                                  "bfloat16|" + hybrid + "qwen3.5-9b",
	"arrival.repeat":                                                 "true|trace.path=testdata/two-turns.jsonl arrival.rate=5 sla.ttft_ms=1000",
	"arrival.from_s":                                                 "1|trace.path=../../examples/gateway.csv limits.requests=20",
	"latency.image_ms":                                               "1|" + images,
	"latency.mm_encoder_tp_mode":                                     "data|" + images + " engine.tensor_parallel_size=2",
	"latency.mm_feature_transport":                                   "cuda_ipc|" + images + " engine.backend=sglang",
	"latency.all2all_backend":                                        "deepep|" + wide,
	"latency.two_batch_overlap":                                      "true|" + wide,
	"latency.experts.ids":                                            "false|" + routed,
	"cluster.router.overlap_score_credit_decay":                      "100|" + burst + " cluster.num_instances=3 cluster.router.mode=kv_router",
	"cluster.router.gateway":                                         "|" + cacheAware,
	"cluster.router.cache_threshold":                                 "0|" + cacheAware,
	"cluster.router.balance_abs_threshold":                           "0|" + cacheAware + " cluster.router.balance_rel_threshold=1",
	"cluster.router.balance_rel_threshold":                           "100|" + cacheAware + " cluster.router.gateway=sglang_router cluster.router.cache_threshold=0 cluster.router.balance_abs_threshold=0",
	"cluster.router.eviction_interval_secs":                          "0.01|" + cacheAware + " cluster.router.max_tree_size=8",
	"cluster.router.max_tree_size":                                   "8|" + cacheAware + " cluster.router.eviction_interval_secs=0.01",
	"cluster.router.profile":                                         "|" + llmd,
	"cluster.router.queue_scorer_weight":                             "0|" + llmd,
	"cluster.router.kv_cache_utilization_scorer_weight":              "0|" + llmd,
	"cluster.router.prefix_cache_scorer_weight":                      "0|" + llmd,
	"cluster.router.active_request_scorer_weight":                    "9|" + llmd,
	"cluster.router.refresh_metrics_interval_ms":                     "0|" + llmd,
	"cluster.router.queue_depth_threshold":                           "1|" + llmd + " cluster.router.queue_scorer_weight=0 arrival.speedup=1 engine.max_num_seqs=4",
	"cluster.router.kv_cache_util_threshold":                         "0.001|" + llmd,
	"cluster.router.max_prefix_tokens_to_match":                      "1|" + llmd,
	"cluster.router.lru_capacity_per_server":                         "1|" + llmd,
	"cluster.router.affinity_threshold":                              "0.01|" + baseline,
	"cluster.router.max_ttft_penalty_ms":                             "1|" + baseline + " cluster.router.affinity_threshold=0.01",
	"cluster.router.peak_prefill_throughput":                         "1|" + baseline + " cluster.router.affinity_threshold=0.01",
	"cluster.router.host_cache_hit_weight":                           "0|" + burst + " arrival.speedup=1 cluster.num_instances=3 cluster.router.mode=kv_router engine.num_gpu_blocks=2000 cluster.cache.l1_blocks=90000 " + tokenBytes,
	"cluster.cache.l1_per_gpu":                                       "true|" + burst + " arrival.speedup=1 latency.gpu=h200-sxm latency.model_name=deepseek-v3 engine.tensor_parallel_size=8 engine.num_gpu_blocks=9000 cluster.cache.l1_gib=200",
	"cluster.cache.storage.gib":                                      "100|" + spread,
	"cluster.cache.storage.gib_per_gpu":                              "100|" + spread,
	"cluster.cache.storage.shared_by":                                "1|" + stored,
	"cluster.cache.storage.gbps":                                     "1|" + stored,
	"cluster.cache.storage.total_gbps":                               "1|" + stored,
	"cluster.cache.storage.latency_ms":                               "9|" + stored,
	"cluster.global_router.load_basis":                               "slots|cluster.global_router.mode=least_loaded",
	"cluster.global_router.spill_load":                               "0.01|cluster.global_router.mode=spill",
	"cluster.scaling.hpa.behavior.scale_up.select_policy":            "Disabled|" + hpa,
	"cluster.scaling.hpa.behavior.scale_down.select_policy":          "Disabled|" + hpa + " cluster.scaling.hpa.downscale_stabilization_seconds=1",
	"cluster.scaling.hpa.scrape_interval_seconds":                    "0.5|" + hpa + ` cluster.scaling.hpa.triggers=[{"query":"sum(vllm_num_requests_waiting)","threshold":5}]`,
	"cluster.scaling.hpa.scrape_offsets":                             "false|" + hpa + ` cluster.scaling.hpa.scrape_interval_seconds=2 cluster.scaling.hpa.triggers=[{"query":"sum(vllm_num_requests_waiting)","threshold":5}]`,
	"cluster.scaling.hpa.polling_interval":                           "0.01|" + hpa + " cluster.scaling.min=0 cluster.scaling.hpa.cooldown_period=0",
	"cluster.scaling.hpa.cooldown_period":                            "0|" + hpa + " cluster.scaling.min=0 cluster.scaling.hpa.polling_interval=0.01",
	"cluster.scaling.percentile":                                     "10|" + slo + " cluster.scaling.headroom=0.999",
	"cluster.scaling.headroom":                                       "0.999|" + slo,
	"cluster.on_unroutable":                                          "|cluster.buckets.0.input_length_min=10",
	"cluster.transfer.mode":                                          "|cluster.transfer.gbps=0.01",
	"cluster.meta_store.withdraw_delay_ms":                           "1e5|" + burst + " arrival.speedup=1 cluster.num_instances=3 engine.num_gpu_blocks=2000 cluster.router.mode=cache_score",
	"cluster.scaling.planner.optimization_target":                    "latency|" + planned + " engine.num_gpu_blocks=2000",
	"cluster.scaling.planner.max_gpu_budget":                         "1|" + planned + " cluster.num_instances=3",
	"cluster.scaling.planner.min_endpoint":                           "2|" + planned,
	"cluster.scaling.planner.prefill_min_endpoint":                   "3|" + planned + pair,
	"cluster.scaling.planner.decode_min_endpoint":                    "3|" + planned + pair,
	"cluster.scaling.planner.load_adjustment_interval_seconds":       "3|" + planned + pair,
	"cluster.scaling.planner.prefill_scale_up_queue_tokens":          "900000|" + byLoad,
	"cluster.scaling.planner.prefill_scale_down_queue_tokens":        "8000|" + byLoad,
	"cluster.scaling.planner.decode_scale_up_kv_rate":                "1|" + byLoad,
	"cluster.scaling.planner.decode_scale_down_kv_rate":              "80|" + byLoad,
	"cluster.scaling.planner.ttft_ms":                                "1|" + forecast,
	"cluster.scaling.planner.itl_ms":                                 "1|" + forecast,
	"cluster.scaling.planner.enable_throughput_scaling":              "false|" + forecast + " cluster.scaling.planner.enable_load_scaling=true",
	"cluster.scaling.planner.enable_load_scaling":                    "true|" + forecast,
	"cluster.scaling.planner.throughput_adjustment_interval_seconds": "5|" + forecast,
	"cluster.scaling.planner.max_throughput_scaling_replicas":        "1|" + forecast + " cluster.num_instances=8",
	"cluster.scaling.planner.load_scaling_down_sensitivity":          "0|" + forecast + " cluster.scaling.planner.enable_load_scaling=true cluster.num_instances=8",
	"cluster.scaling.planner.load_predictor":                         "kalman|" + forecast,
	"cluster.meta_store.ttl_seconds":                                 "0.001|",
}

// unseenKeys says why no simulation can show the effect of a key.
var unseenKeys = map[string]string{
	"arrival.mode":     "it must agree with arrival.concurrency, so it cannot change alone",
	"latency.model":    "each model needs keys of its own and refuses those of the others, so it cannot change alone",
	"cluster.topology": "it must agree with the pools, from which it is inferred",
}

// allKeyProbes lists the keys that can change a result, other than those that name files or hold lists.
func allKeyProbes() (all []keyProbe) {
	var walk func(list []keys.Key)
	walk = func(list []keys.Key) {
		for _, k := range list {
			if slices.Contains([]string{"trace", "output", "cluster.prefill", "cluster.decode"}, k.Path) || k.List() {
				continue
			}
			walk(k.Keys)

			values, beside, _ := strings.Cut(probeHints[k.Path], "|")
			p := keyProbe{k.Path, strings.Fields(values), strings.Fields(beside)}
			if len(p.values) == 0 {
				p.values = valuesOf(&k)
			}
			if len(p.values) > 0 {
				all = append(all, p)
			}
		}
	}

	walk(keys.Walk(config.Defaults()))
	return all
}

// valuesOf returns values other than its default that suit a key's type.
func valuesOf(k *keys.Key) []string {
	values := slices.Clone(k.Enum)
	kind := k.Type.Kind()
	if k.Optional() {
		kind = k.Type.Elem().Kind()
	}

	switch kind {
	case reflect.Bool:
		values = []string{"true", "false"}
	case reflect.Int, reflect.Int64:
		values = []string{"1", "2", "4", "100"}
	case reflect.Float64:
		values = []string{"0.01", "0.5", "0.95", "4", "100"}
	}
	return slices.DeleteFunc(values, func(v string) bool {
		return v == "" || v == fmt.Sprint(reflect.Indirect(k.Default))
	})
}

// runSnapshot is a run as text. It is empty if the settings are refused.
type runSnapshot struct {
	config, summary string // the latter without findings
	findings        metrics.Findings
}

func figuresOf(t rapid.TB, trace string, set []string) runSnapshot {
	c, err := config.Load(config.Sources{Trace: []string{trace}, Set: set})
	var s *config.Simulation
	if err == nil {
		s, err = config.Prepare(context.Background(), c, config.Options{Workers: 1})
	}
	if err != nil {
		return runSnapshot{}
	}

	r, err := s.Run(context.Background())
	if err != nil {
		t.Fatalf("%q: %v", set, err)
	}

	r.Summary.Findings = nil
	text, err := json.Marshal(r.Summary)
	if err != nil {
		t.Fatal(err)
	}
	return runSnapshot{string(r.Info.Config), string(text), r.Findings}
}

func (r runSnapshot) saysNoEffect(key string) bool {
	return slices.ContainsFunc(r.findings, func(f metrics.Finding) bool {
		return f.Code == "no_effect" && strings.HasPrefix(f.Text, key+" ")
	})
}

// partOf returns what the drawn settings must hold for a key to be read.
func partOf(key string) string {
	lastDot := strings.LastIndexByte(key, '.')
	section := key[:max(0, lastDot)]
	name := key[lastDot+1:]

	for _, p := range routing.Policies() {
		if section == "cluster.router" && slices.Contains(p.Keys, name) {
			return "cluster.router.mode=" + p.Mode
		}
	}

	for _, b := range fleet.Builders() {
		readsKey := section == "cluster.scaling" && slices.Contains(b.Keys, name)
		if readsKey || strings.HasPrefix(key, "cluster.scaling."+b.Name+".") {
			return "cluster.scaling.policy=" + b.Name
		}
	}

	return map[string]string{
		"engine.sglang": "num_reserved_decode_tokens", "engine.trtllm": "backend=trtllm", "engine.trtllm.attention_dp_config": "backend=trtllm", "engine.aisimulate": "rules=aisimulate",
		"engine.speculative": "method:", "latency.experts": "qwen3-30b-a3b", "cluster.global_router": "cluster.buckets",
		"cluster.transfer": "prefill", "cluster.meta_store": "remote_gbps",
	}[section]
}

// Every key changes the result of some drawn run, or whether its server would start. Those in unseenKeys are
// refused or named in a finding instead.
func TestEveryKeyTakesPartIsRefusedOrGivesAFinding(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a thousand runs")
	}
	t.Parallel()

	const drawn, tries = 3000, 400
	dir := t.TempDir()
	traces := rapid.Custom(drawTrace)
	settings := make([][]string, drawn)
	drawOrder := make([]int, drawn)
	for i := range settings {
		settings[i] = rapid.Custom(drawSettings).Example(i)
		drawOrder[i] = i
	}

	// Many keys are compared with the same run.
	plainByInputs := map[string]runSnapshot{}
	plainRun := func(draw int, trace string, set []string) runSnapshot {
		inputs := fmt.Sprint(draw, set)
		if _, isKnown := plainByInputs[inputs]; !isKnown {
			plainByInputs[inputs] = figuresOf(t, trace, set)
		}
		return plainByInputs[inputs]
	}

	for _, p := range allKeyProbes() {
		// A run is silent if it accepts the key and gives the same result as without it.
		silent, refused := 0, 0
		part := partOf(p.key)
		hasOwnTrace := p.hasOwnTrace()
		sawEffect := false
		for turn := 0; turn < drawn && silent < tries && refused < 30+30*silent; turn++ {
			i := drawOrder[turn]
			set := slices.Concat(settings[i], p.beside)
			if hasOwnTrace {
				set = p.beside
			} else if !strings.Contains(strings.Join(set, " "), part) {
				continue
			}

			trace := writeFile(t, dir, "trace.jsonl", traces.Example(i))
			value := p.values[(silent+refused)%len(p.values)]
			got := figuresOf(t, trace, append(slices.Clip(set), p.key+"="+value))
			if got.summary == "" || got.saysNoEffect(p.key) {
				refused++
			} else if plain := plainRun(i, trace, set); plain.config == got.config { // it had that value
				refused++
			} else if plain.summary != got.summary || plain.findings.Has("would_not_start") != got.findings.Has("would_not_start") {
				// A run that shows one key often shows the next ones too, so they try it first.
				drawOrder = slices.Insert(slices.Delete(drawOrder, turn, turn+1), 0, i)
				sawEffect = true
				break
			} else {
				silent++
			}

			if hasOwnTrace && silent == len(p.values) {
				break
			}
		}

		switch reason := unseenKeys[p.key]; {
		case sawEffect && reason != "":
			t.Errorf("%s has an effect: want it out of unseenKeys", p.key)
		case sawEffect:
		case silent > 0:
			t.Errorf("%s: accepted without a finding in %d runs, and changed none", p.key, silent)
		case reason == "":
			t.Errorf("%s: no effect was seen in %d runs: want a row in probeHints, or a reason in unseenKeys", p.key, refused)
		}
	}
}

func TestAKeyWithoutEffectChangesNothing(t *testing.T) {
	dir := t.TempDir()
	probes := slices.DeleteFunc(allKeyProbes(), keyProbe.hasOwnTrace)
	rapid.Check(t, func(rt *rapid.T) {
		set := drawSettings(rt)
		trace := writeFile(t, dir, "trace.jsonl", drawTrace(rt))
		plain := figuresOf(rt, trace, set)

		for _, p := range rapid.SliceOfN(rapid.SampledFrom(probes), 8, 8).Draw(rt, "keys") {
			setting := p.key + "=" + rapid.SampledFrom(p.values).Draw(rt, "value")
			got := figuresOf(rt, trace, append(slices.Clip(set), setting))
			if got.saysNoEffect(p.key) && got.summary != plain.summary {
				rt.Fatalf("%s changes the result of %q, although %v", setting, set, got.findings)
			}
		}
	})
}

func TestBalancingOneRankLeavesItsRulesChecked(t *testing.T) {
	trace := writeFile(t, t.TempDir(), "trace.jsonl", `{"timestamp": 0, "input_length": 33, "output_length": 12}`)
	set := []string{"latency.model=fixed", "latency.prefill_ms=4", "latency.decode_ms=2", "engine.backend=trtllm"}
	const key = "engine.trtllm.attention_dp_config.enable_balance"

	plain := figuresOf(t, trace, set)
	balanced := figuresOf(t, trace, append(set, key+"=true"))

	expect.Equal(t, "no effect", balanced.saysNoEffect(key), true)
	expect.Equal(t, "summary", balanced.summary, plain.summary)
}
