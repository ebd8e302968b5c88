package explain

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

// baseOf returns Llama 3.1 8B on H100s with some keys, which semicolons separate.
func baseOf(t *testing.T, keys string) *config.Base {
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: strings.Split("latency.gpu=h100-sxm;latency.model_name=llama-3.1-8b;"+keys, ";")})
	mustSucceed(t, err)
	return base
}

// diagnoserOf has found some causes in a run whose longest call has 5,000 tokens.
func diagnoserOf(t *testing.T, keys string, causes ...misses.Cause) *diagnoser {
	d := &diagnoser{
		Diagnosis:         &Diagnosis{Explanation: &misses.Explanation{}},
		run:               &misses.Run{Run: &rundir.Run{}},
		maxTokensByBucket: []int{5000},
		trialBuilder:      &sweep.TrialBuilder{},
	}
	for _, c := range causes {
		d.Causes = append(d.Causes, misses.Reason{Cause: c})
	}

	var err error
	d.runPoint, err = d.trialBuilder.Point(baseOf(t, keys))
	mustSucceed(t, err)
	return d
}

// formatCandidates lists the settings of each change by the last parts of their keys.
func formatCandidates(list []candidate) string {
	var changes []string
	for _, c := range list {
		var settings []string
		for _, s := range c.settings {
			name := s.key[strings.LastIndex(s.key, ".")+1:]
			settings = append(settings, name+"="+s.value)
		}
		changes = append(changes, strings.Join(settings, ","))
	}
	return strings.Join(changes, " ")
}

func TestAPoolIsOfferedTheChangesThatApplyToIt(t *testing.T) {
	const budgets = "max_num_batched_tokens=512 max_num_batched_tokens=8192 long_prefill_token_threshold=512"
	for _, c := range []struct {
		of         func(*tunablePool) []candidate
		keys, want string
		cause      misses.Cause
	}{
		{(*tunablePool).routerCandidates, aggregatedKeys(1, "round_robin"), "", ""},
		{(*tunablePool).routerCandidates, aggregatedKeys(2, "round_robin"), "mode=least_loaded mode=cache_aware mode=kv_router", ""},
		{(*tunablePool).routerCandidates, aggregatedKeys(2, "cache_aware"), "mode=least_loaded mode=kv_router", ""},
		{(*tunablePool).routerCandidates, disaggregatedKeys(2, 2), "mode=least_loaded", ""},
		{(*tunablePool).schedulerCandidates, "engine.max_num_seqs=256;engine.max_num_batched_tokens=2048", budgets, ""},
		{(*tunablePool).schedulerCandidates, "engine.max_num_seqs=256;engine.max_num_batched_tokens=2048", "max_num_seqs=512 " + budgets, misses.HeldBack},
		{(*tunablePool).schedulerCandidates, "engine.max_num_seqs=255;" + disaggregatedKeys(1, 1), "max_num_seqs=256", ""},
		{(*tunablePool).schedulerCandidates, "engine.enable_chunked_prefill=false;engine.max_model_len=4096", "enable_chunked_prefill=true", ""},
		{(*tunablePool).schedulerCandidates, "engine.sglang.chunked_prefill_size=8192" + sglangKey, "chunked_prefill_size=512 chunked_prefill_size=2048 enable_mixed_chunk=true", ""},
		{(*tunablePool).kvCacheCandidates, "engine.gpu_memory_utilization=0.9", "kv_cache_dtype=fp8", ""},
		{(*tunablePool).kvCacheCandidates, "engine.gpu_memory_utilization=0.8;engine.enable_prefix_caching=false;latency.kv_cache_dtype=fp8", "enable_prefix_caching=true gpu_memory_utilization=0.9", ""},
		{(*tunablePool).cudaGraphCandidates, "latency.max_cudagraph_capture_size=0", "max_cudagraph_capture_size=null", ""},
		{(*tunablePool).cudaGraphCandidates, "latency.max_cudagraph_capture_size=1", "", ""},
		{(*tunablePool).tpCandidates, "cluster.num_instances=1", "tensor_parallel_size=2", misses.Alone},
		{(*tunablePool).tpCandidates, "cluster.num_instances=1;engine.tensor_parallel_size=8", "tensor_parallel_size=4,num_instances=2", ""},
		{(*tunablePool).tpCandidates, "cluster.num_instances=3;engine.tensor_parallel_size=4", "tensor_parallel_size=8,num_instances=2 tensor_parallel_size=8 tensor_parallel_size=2,num_instances=6", misses.Alone},
		{(*tunablePool).sizeCandidates, "cluster.num_instances=5", "num_instances=7 num_instances=10", ""},
		{(*tunablePool).sizeCandidates, "cluster.num_instances=4;cluster.scaling={policy: hpa, min: 2, max: 5}", "num_instances=5,min=5 num_instances=8,min=8,max=8 num_instances=4,min=4", ""},
	} {
		pools := diagnoserOf(t, c.keys, c.cause).pools()
		lastPool := pools[len(pools)-1]
		expect.Same(t, c.keys, formatCandidates(c.of(lastPool)), c.want)
	}
}

func TestSlowDecodingAloneGetsNoLargerBudgetAndNoCapOnChunks(t *testing.T) {
	const (
		vllm    = "engine.max_num_batched_tokens=2048"
		smaller = "max_num_batched_tokens=512"
		all     = smaller + " max_num_batched_tokens=8192 long_prefill_token_threshold=512"
	)
	missed, held := &misses.Latency{Missed: 3}, &misses.Latency{}
	slowDecoding := misses.Explanation{TTFT: held, TPOT: missed, Makespan: held}
	objectiveOn := func(metric string, budgetUsed float64) metrics.ObjectiveResults {
		return metrics.ObjectiveResults{{Objective: metrics.Objective{Metric: metric}, BudgetUsed: &budgetUsed}}
	}

	for name, c := range map[string]struct {
		keys, want string
		found      misses.Explanation
		objectives metrics.ObjectiveResults
	}{
		"TPOT":              {keys: vllm, found: slowDecoding, want: smaller},
		"ITL":               {keys: vllm, found: slowDecoding, objectives: objectiveOn("itl", 2), want: smaller},
		"a TTFT that holds": {keys: vllm, found: slowDecoding, objectives: objectiveOn("ttft", 0.9), want: smaller},
		"a p99 TTFT too":    {keys: vllm, found: slowDecoding, objectives: objectiveOn("ttft", 2), want: all},
		"TTFT too":          {keys: vllm, found: misses.Explanation{TPOT: missed, TTFT: missed}, want: all},
		"E2E too":           {keys: vllm, found: misses.Explanation{TPOT: missed, E2E: missed}, want: all},
		"a batch job":       {keys: vllm, found: misses.Explanation{TPOT: missed, Makespan: missed}, want: all},
		"only losses":       {keys: vllm, found: misses.Explanation{TPOT: held}, want: all},
		"SGLang": {
			keys:  "engine.sglang.chunked_prefill_size=2048" + sglangKey,
			found: slowDecoding,
			want:  "chunked_prefill_size=512 enable_mixed_chunk=true",
		},
		"SGLang without chunks": {
			keys:  "engine.sglang.chunked_prefill_size=-1" + sglangKey,
			found: slowDecoding,
			want:  "chunked_prefill_size=512 chunked_prefill_size=2048 chunked_prefill_size=8192 enable_mixed_chunk=true",
		},
	} {
		d := diagnoserOf(t, "engine.max_num_seqs=256;"+c.keys)
		d.Explanation = &c.found
		d.Objectives = c.objectives

		expect.Same(t, name, formatCandidates(d.pools()[0].schedulerCandidates()), c.want)
	}
}

func TestSlowDecodingGetsALargerBudgetUnlessClientsMayBeInLockStep(t *testing.T) {
	const larger = "max_num_batched_tokens=2048 max_num_batched_tokens=8192"
	for name, c := range map[string]struct {
		load              metrics.Load
		findingCode, want string
	}{
		"random arrivals":      {load: metrics.Load{Tasks: 90, SpanS: 30, Rate: new(3.0)}, want: larger},
		"a log":                {load: metrics.Load{Tasks: 90, SpanS: 30}, want: larger},
		"users":                {load: metrics.Load{Tasks: 90, SpanS: 30, Users: new(8)}, want: larger},
		"users in lock step":   {load: metrics.Load{Tasks: 90, SpanS: 30, Users: new(8)}, findingCode: "lock_step"},
		"users without pauses": {load: metrics.Load{Tasks: 90, SpanS: 30, Users: new(8)}, findingCode: "no_pauses"},
		"clients":              {load: metrics.Load{Tasks: 90, SpanS: 30, Concurrency: new(8)}},
		"clients with a rate":  {load: metrics.Load{Tasks: 90, SpanS: 30, Concurrency: new(8), Rate: new(3.0)}},
		"a burst":              {load: metrics.Load{Tasks: 90}},
	} {
		d := diagnoserOf(t, "engine.max_num_seqs=256;engine.max_num_batched_tokens=512")
		d.Explanation = &misses.Explanation{TPOT: &misses.Latency{Missed: 3}}
		d.Findings = metrics.Findings{{Code: c.findingCode}}
		d.run.Summary.Load = &c.load

		expect.Same(t, name, formatCandidates(d.pools()[0].schedulerCandidates()), c.want)
	}
}

func TestAFleetIsOfferedTheChangesThatItsCausesCallFor(t *testing.T) {
	contexts := func(d *diagnoser) []candidate { return d.contextCandidates(d.pools()) }
	rebalance := func(d *diagnoser) []candidate {
		return d.pools()[0].rebalanceCandidates(d.pools()[1:])
	}
	const host = "cluster.cache.l1_store_gbps=.inf;cluster.cache.l1_gib=200;cluster.cache.l1_gbps="

	for _, c := range []struct {
		of         func(*diagnoser) []candidate
		keys, want string
		cause      misses.Cause
	}{
		{contexts, "engine.max_model_len=5000", "", ""},
		{contexts, "engine.max_model_len=4999", "max_model_len=null", ""},
		{contexts, "engine.max_model_len=100;latency.max_position_embeddings=4999", "max_model_len=4999", ""},
		{rebalance, disaggregatedKeys(5, 9), "num_instances=7,num_instances=7 num_instances=10,num_instances=4", ""},
		{rebalance, disaggregatedKeys(5, 1), "", ""},
		{rebalance, disaggregatedKeys(8, 2) + ";cluster.decode.engine.tensor_parallel_size=2", "num_instances=9,num_instances=1 num_instances=10,num_instances=1", ""},
		{(*diagnoser).transferCandidates, "cluster.num_instances=1", "", ""},
		{(*diagnoser).transferCandidates, disaggregatedKeys(1, 1) + ";cluster.transfer.gbps=2", "kv_cache_dtype=fp8,kv_cache_dtype=fp8 gbps=8 gbps=null", misses.SlowTransfer},
		{(*diagnoser).tierCandidates, "cluster.num_instances=1", "l1_ratio=3,l1_store_gbps=.inf", misses.SlowStore},
		{(*diagnoser).tierCandidates, host + "2", "l1_gib=400", ""},
		{(*diagnoser).tierCandidates, host + "2", "l1_gib=400 l1_gib=0 l1_gbps=8", misses.SlowStore},
		{(*diagnoser).tierCandidates, host + "30", "l1_gib=400 l1_gib=0", misses.SlowStore},
	} {
		d := diagnoserOf(t, c.keys, c.cause)
		expect.Same(t, c.keys, formatCandidates(c.of(d)), c.want)
	}

	pools := []*tunablePool{{missFraction: 0.09}, {missFraction: 0.1}, {missFraction: 0.8}}
	got := diagnoserOf(t, "seed=1").bottlenecks(pools)
	want := []*tunablePool{pools[2], pools[1]}
	expect.Same(t, "bottlenecks", slices.Equal(got, want), true)
}

func TestChangesThatMeetTheSLOAreRankedByCostAndTheOthersByAttainment(t *testing.T) {
	var got []string
	for _, c := range rankChanges([]*Change{
		{Flags: "f", GPUs: 1, Lowest: 0.5, hasOutcome: true},
		{Flags: "untried"},
		{Flags: "e", GPUs: 2, Lowest: 0.6, hasOutcome: true},
		{Flags: "d", GPUs: 1, Lowest: 0.6, hasOutcome: true},
		{Flags: "c", GPUs: 9, Lowest: 1, Meets: true, hasOutcome: true},
		{Flags: "b", GPUs: 8, Lowest: 1, Meets: true, Price: "accuracy", hasOutcome: true},
		{Flags: "a", GPUs: 8, Lowest: 0.99, Meets: true, hasOutcome: true},
	}) {
		got = append(got, c.Flags)
	}
	expect.Same(t, "order", got, "[a b c d e f]")

	changed := func(name string, gpus, e2eMs float64, lost int64) *Change {
		return &Change{
			Flags:   name,
			GPUs:    gpus,
			Outcome: Outcome{E2EMs: e2eMs, OutputRate: 1e4 / e2eMs, numLost: lost},
		}
	}
	d := &Diagnosis{
		Explanation:    &misses.Explanation{Cause: new(misses.Alone)},
		unchangedTrial: changed("", 2, 100, 1),
	}
	d.Changes = []*Change{
		changed("larger", 4, 10, 0),
		changed("slight", 2, 95, 0),
		changed("lossy", 2, 10, 2),
		changed("smaller", 1, 94, 1),
		changed("same", 2, 50, 0),
	}

	got = nil
	for _, c := range d.Limits().Changes {
		got = append(got, c.Flags)
	}
	expect.Same(t, "without an SLO", got, "[same smaller larger]")
}

func TestASetupWithoutAnSLOIsAskedWhatLimitsIt(t *testing.T) {
	var calls []*trace.Task
	for i := range 3 {
		id := fmt.Sprint(i)
		calls = append(calls, &trace.Task{
			ID:        id,
			ReleaseMs: 5000 * float64(i),
			Nodes:     []trace.Node{{ID: id, InputTokens: 10, OutputTokens: 50, Extends: -1}},
		})
	}

	base := baseOf(t, "seed=1")
	source := trace.Of(trace.Header{Depth: trace.Lengths}, calls...)
	d, err := Setup(t.Context(), base, source, Options{})
	mustSucceed(t, err)

	expect.Near(t, "its target", *d.Target.E2EMs, d.Simulated.Latencies.E2E.Median*2/3)

	var text strings.Builder
	mustSucceed(t, d.Limits().WriteText(&text))
	expect.Says(t, "limits", text.String(), "The bottleneck is the speed of a forward pass*--tp 2*+")
	expect.Same(t, "pairs", len(d.Pairs), 0)
}

func TestMoreInstancesComeInWholeServers(t *testing.T) {
	pool := &tunablePool{Pool: &simulate.Pool{}, section: "cluster", peakInstances: 4, replicasPerServer: 2}
	pool.Scaling.Policy = fleet.None

	expect.Same(t, "sizes", formatCandidates(pool.sizeCandidates()), "num_instances=6 num_instances=8")
}
