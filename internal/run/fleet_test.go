package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/trace"
)

// constantScaler is a scaling policy that always asks for one size.
type constantScaler int

func (constantScaler) FirstMs() float64 { return 0 }

func (w constantScaler) Tick(_ *fleet.Snapshot, targets []int) float64 {
	targets[0] = int(w)
	return 7
}

func TestAPolicyStaysWithinTheBoundsOfItsPool(t *testing.T) {
	pool := &Pool{
		Instances: 3,
		Scaling:   fleet.Scaling{Policy: "mine", Settings: fleet.Settings{Min: 2, Max: new(5)}},
	}
	for _, c := range []struct {
		size, wanted, want int
		finding            string
	}{
		{3, 4, 4, ""},
		{3, 0, 2, ""},
		{3, -1, -1, ""},
		{3, 5, 5, ""},
		{8, 7, 5, ""},
		{3, 6, 5, "more than 5 instances in 1 of 1 decisions"},
	} {
		b := withBounds(constantScaler(c.wanted), pool).(*boundedPolicy)
		targets := []int{c.size}

		expect.Near(t, "next tick", b.Tick(nil, targets), 7)
		expect.Same(t, c, targets[0], c.want)
		expect.Says(t, c, textOf(b.Findings()), c.finding)
	}
}

func TestGPUTimeCoversOnlyTheLifeOfEachInstance(t *testing.T) {
	gpus := func(n int) func(*Pool) { return func(p *Pool) { p.Engine.TensorParallelSize = n } }
	f, err := newFleet(SingleBucketPlan(fixedLatencyPool(t, 1, asPrefill, gpus(4)), fixedLatencyPool(t, 2, asDecode, gpus(2))), fleet.New)
	expect.NoError(t, err)
	facts := metrics.Run{Uses: []metrics.Use{
		{Pool: metrics.PrefillPool},
		{Pool: metrics.DecodePool, FromMs: 4000},
		{Pool: metrics.DecodePool, Instance: 1, Gone: true, GoneMs: 3000},
	}}

	f.addGPUTime(&facts, 10_000)

	expect.Same(t, "GPU seconds", []float64{facts.Uses[0].GPUSeconds, facts.Uses[1].GPUSeconds, facts.Uses[2].GPUSeconds}, []float64{40, 12, 6})
	expect.Same(t, "prefill", facts.PrefillFleet, metrics.Fleet{WorkerSeconds: 10, GPUs: 4})
	expect.Same(t, "decode", facts.DecodeFleet, metrics.Fleet{WorkerSeconds: 9, GPUs: 2})

	expect.Same(t, "unequal instances", roleUsage{workers: 2, gpus: 3, absentGPUMs: 5000}.toFleet(10_000), metrics.Fleet{WorkerSeconds: 25, GPUs: 1})
	expect.Same(t, "none", roleUsage{}.toFleet(10_000), metrics.Fleet{})
}

func TestASteadyLoadIsPricedByItsMeasuredRates(t *testing.T) {
	summary := func(load metrics.Load, calls int64) *metrics.Summary {
		s := &metrics.Summary{
			Load:         &load,
			InputTokens:  3000,
			OutputTokens: 1000,
			OutputRate:   200,
			TotalRate:    1600,
			Scaling: &metrics.Scaling{
				PerMillionOutputTokens: &metrics.Cost{GPUHours: 8, USD: new(16.0)},
				PerMillionTokens:       &metrics.Cost{GPUHours: 2},
			},
		}
		s.Measured.Calls = calls
		priceSteadyLoad(s, 10_000)
		return s
	}

	// At the measured rates 10 s would yield twice the output, and four times all tokens.
	for _, load := range []metrics.Load{
		{Users: new(1)},
		{Assumed: &metrics.Assumed{}},
	} {
		s := summary(load, 1).Scaling
		expect.Same(t, "steady", fmt.Sprint(s.PerMillionOutputTokens.GPUHours, *s.PerMillionOutputTokens.USD, s.PerMillionTokens.GPUHours), "4 8 0.5")
		expect.Same(t, "ended in the warm-up", summary(load, 0).Scaling.PerMillionTokens == nil, true)
	}

	expect.Near(t, "a trace", summary(metrics.Load{}, 1).Scaling.PerMillionTokens.GPUHours, 2)
}

func TestIndependentRanksRunAsInstances(t *testing.T) {
	pool := rooflinePool(t, llamaOnH100, withRanks(4))
	pool.Instances = 2
	pool.Router.Mode = routing.VLLMDP
	pool.Scaling.Min = 1
	pool.Scaling.Max = new(3)
	plan := SingleBucketPlan(pool)

	split, err := plan.withReplicas(logOf(evenCalls(1, 0)...))
	expect.NoError(t, err)

	p := &split.Pools[0]
	expect.Same(t, "split", fmt.Sprint(p.Instances, p.Engine.DPSize, p.Scaling.Min, *p.Scaling.Max, p.Router.InstancesPerServer), "8 1 4 12 4")
	expect.Same(t, "sequences of an instance", fmt.Sprint(split.Buckets[0].MaxSeqs, plan.Buckets[0].MaxSeqs), fmt.Sprint(pool.Engine.MaxNumSeqs, 4*pool.Engine.MaxNumSeqs))

	second := fleet.Fault{AtMs: new(1.0), Kind: fleet.Crash, Instance: new(1)}
	var hit []int
	for _, f := range faultsOnReplicas([]fleet.Fault{second}, split.Pools, split.PoolInfos()) {
		hit = append(hit, *f.Instance)
	}
	expect.Same(t, "a fault of the second instance", hit, []int{4, 5, 6, 7})

	expect.Same(t, "a rolling restart", len(faultsOnReplicas([]fleet.Fault{{AtMs: new(1.0), Kind: fleet.Restart, EveryMs: new(1.0)}}, split.Pools, split.PoolInfos())), 1)
	expect.Same(t, "unsplit", len(faultsOnReplicas([]fleet.Fault{second}, plan.Pools, plan.PoolInfos())), 1)

	onRank := callAt(0, 0, 1, 1)
	onRank.Nodes[0].Details = &trace.Details{DPRank: new(int32(1))}
	if kept, _ := plan.withReplicas(logOf(onRank)); kept != plan {
		t.Error("a call names its rank, but the ranks were renumbered")
	}

	plan.Pools[0].Scaling.Path = "schedule.csv"
	if kept, _ := plan.withReplicas(logOf(evenCalls(1, 0)...)); kept != plan {
		t.Error("a schedule counts the instances, but they were split")
	}
}

func TestPoolsWithEqualSettingsShareAModel(t *testing.T) {
	plan := SingleBucketPlan(rooflinePool(t, llamaOnH100), rooflinePool(t, "vllm h100 llama-3.1-8b 2"), rooflinePool(t, "vllm h200 llama-3.1-8b 1"), rooflinePool(t, llamaOnH100))

	expect.NoError(t, plan.BuildModels())

	for i, want := range []bool{true, false, false, true} {
		expect.Same(t, i, plan.Pools[i].Model == plan.Pools[0].Model, want)
	}
}

func TestAPairHasThePrefillsBlocksAndTheDecodesSequences(t *testing.T) {
	decode := fixedLatencyPool(t, 5, asDecode, withRanks(2), func(p *Pool) {
		p.Engine.MaxNumSeqs, p.Engine.BlockSize, p.Scaling.Policy = 7, 64, "queue"
	})
	decode.Router.Mode = "least_tokens"
	plan := SingleBucketPlan(fixedLatencyPool(t, 1, asPrefill), decode)

	expect.Same(t, "bucket", fmt.Sprint(plan.Buckets[0].MaxSeqs, plan.Buckets[0].BlockSize), "14 16")

	infos := plan.PoolInfos()
	expect.Same(t, "infos", fmt.Sprint(infos[0].Scaled, infos[1].Scaled, infos[1].Initial, infos[1].MaxSeqs, infos[1].GPUs), "false true 5 14 2")
	expect.Same(t, "routers", plan.localPolicies(), []string{routing.Defaults().Mode + "+least_tokens"})

	stored := &cluster.CacheSettings{Store: &cluster.StoreSettings{GiB: new(1.0)}}
	expect.Same(t, "decode", Use(metrics.DecodePool, stored), deploy.Use{HandOff: true, Decode: true})
	expect.Same(t, "prefill", Use(metrics.PrefillPool, stored), deploy.Use{HandOff: true, Host: true, Store: true})
	expect.Same(t, "alone", Use(metrics.Aggregated, &cluster.CacheSettings{}), deploy.Use{})
}

func TestAFleetIsDescribedByWhatItsPoolsShare(t *testing.T) {
	twice := func(p Pool) Pool {
		p.Instances = 2
		return p
	}
	scaled := fixedLatencyPool(t, 1)
	scaled.Scaling.Policy = "queue"
	router := ", router " + routing.Defaults().Mode
	rules := fixedLatencyPool(t, 1).Engine.Rules

	for want, pools := range map[string][]Pool{
		"1 instance; " + rules:                                        {fixedLatencyPool(t, 1)},
		"1 instance; " + rules + router:                               {fixedLatencyPool(t, 1, withRanks(2))},
		"1 instance at the start; " + rules + router:                  {scaled},
		"1 instance; " + rules + "; 2 MTP draft tokens":               {fixedLatencyPool(t, 1, withSpeculation("mtp", 2))},
		"5 instances (prefill 2, decode 3); " + rules + router:        {fixedLatencyPool(t, 2, asPrefill), fixedLatencyPool(t, 3, asDecode)},
		"2 × llama-3.1-8b on h100-sxm TP2, 4 GPUs; " + rules + router: {twice(rooflinePool(t, "vllm h100 llama-3.1-8b 2"))},
	} {
		expect.Same(t, "fleet", DescribeSystem(SingleBucketPlan(pools...)), want)
	}

	plan := SingleBucketPlan(rooflinePool(t, llamaOnH100, asPrefill), twice(rooflinePool(t, "vllm h100 llama-3.1-8b 2", asDecode)))
	plan.Cache = cluster.CacheSettings{
		L1Blocks: 1,
		L1GBps:   1,
		Store:    &cluster.StoreSettings{GiB: new(1.0)},
	}
	expect.Says(t, "pair", DescribeSystem(plan), "prefill: 1 × llama*; decode: 2 × llama*, 5 GPUs;*; CPU offload; shared KV store; KV transfers: prefill: 50 GB/s per instance; decode: 100 GB/s")

	expect.Same(t, "names", fmt.Sprintf("%q %q", plan.Deployments()[0].Name, SingleBucketPlan(plan.Pools[0]).Deployments()[0].Name), `"prefill" ""`)
}

func TestTheCacheOfARankHoldsEachTokenOnce(t *testing.T) {
	const what = "vllm h200 deepseek-v3 8"
	whole := rooflinePool(t, what)
	expect.Same(t, "tokens", whole.cacheTokens(), 16*whole.Engine.NumGPUBlocks)

	// Each of 8 GPUs now keeps an eighth of the latent cache instead of all of it.
	divided := rooflinePool(t, what, func(p *Pool) { p.Engine.DecodeContextParallelSize = new(8) })
	if times := float64(divided.cacheTokens()) / float64(whole.cacheTokens()); times < 7 || times > 8.1 {
		t.Errorf("%.1f times the tokens, want about 8", times)
	}
	expect.Says(t, "engine", divided.describeEngine(SingleBucketPlan(divided)), "checked against*except for*decode context parallelism")

	staged := rooflinePool(t, llamaOnH100, func(p *Pool) { p.Latency.Pipeline = 2 })
	expect.Says(t, "engine", staged.describeEngine(SingleBucketPlan(staged)), "except for*pipeline stages")

	one := rooflinePool(t, llamaOnH100, func(p *Pool) { p.Latency.Pipeline = 1 })
	expect.Same(t, "all checked", strings.Contains(one.describeEngine(SingleBucketPlan(one)), "except"), false)

	windows := rooflinePool(t, "vllm h100 gpt-oss-20b 1")
	expect.Same(t, "layers that differ", windows.cacheTokens(), 0)
}

func TestAServerTakesWhatItsLargestDecodingPoolHolds(t *testing.T) {
	blocks := func(n int) func(*Pool) { return func(p *Pool) { p.Engine.NumGPUBlocks = n } }
	limited := func(p *Pool) { p.Engine.MaxModelLen = new(100) }

	for want, pools := range map[int][]Pool{
		100: {fixedLatencyPool(t, 1, limited)},
		10 * 16: {
			fixedLatencyPool(t, 1, asPrefill, blocks(999)),
			fixedLatencyPool(t, 1, asDecode, blocks(11), withRanks(2)),
		}, // one block is reserved
		131072: {rooflinePool(t, llamaOnH100)},
	} {
		s, err := NewServer(SingleBucketPlan(pools...), Options{})
		expect.NoError(t, err)
		expect.Same(t, "context", s.ContextTokens(), want)
		expect.Same(t, "changes", s.Changes(), false)
		expect.NoError(t, s.close())
	}

	expect.Same(t, "classes", servedClasses(&metrics.SLA{Classes: &[]metrics.ClassSLA{{Name: "a"}, {Name: "b"}}}), map[string]int{"a": 0, "b": 0})
}

func TestTheCostOfAUsersTaskAgreesWithTheRateOfTasks(t *testing.T) {
	costAt := func(tasksPerHour float64) *metrics.Cost {
		s := &metrics.Summary{
			Load:    &metrics.Load{Users: new(8)},
			Tasks:   &metrics.TaskSummary{Released: 40, PerHour: tasksPerHour},
			Scaling: &metrics.Scaling{PerTask: &metrics.Cost{GPUHours: 1.0 / 40, USD: new(3.0 / 40)}},
		}
		priceSteadyLoad(s, 1_800_000)
		return s.Scaling.PerTask
	}

	// Two GPUs at $3 an hour each ran for half an hour.
	expect.Near(t, "GPU-hours", costAt(50).GPUHours, 2.0/50)
	expect.Near(t, "dollars", *costAt(50).USD, 6.0/50)
	expect.Equal(t, "no task completed", costAt(0) == nil, true)
}
