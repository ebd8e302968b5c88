package fleet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// The package conformance compares the decisions with those of the real Planner. These tests cover what its
// recordings lack.

// runPlannerTick runs one decision for a pair with 2 GPUs for each instance. queued is the prompt tokens at each prefill instance.
func runPlannerTick(
	t *testing.T, change func(*Planner), prefill, decode int, queued int64,
) (targets []int, found metrics.Findings) {
	setup := Setup{
		Settings: Defaults(),
		All:      []PoolInfo{{Job: Prefill, GPUs: 2, ContextTokens: 100}, {Job: Decode, GPUs: 2}},
	}
	change(&setup.Planner)
	policy, err := New("planner", setup)
	expect.NoError(t, err)

	profile := &Profile{KVTokens: 100}
	targets = []int{prefill, decode}
	policy.Tick(&Snapshot{Pools: []Pool{
		{
			PoolInfo:  setup.All[0],
			Profile:   profile,
			Instances: slices.Repeat([]Instance{{WaitingTokens: queued}}, prefill),
		},
		{
			PoolInfo:  setup.All[1],
			Profile:   profile,
			Instances: slices.Repeat([]Instance{{ReservedTokens: 80}}, decode),
		},
	}}, targets)

	return targets, policy.(Reporter).Findings()
}

func TestThePlannerSaysWhenItsBudgetDecided(t *testing.T) {
	for _, c := range []struct {
		prefill, decode int
		queued          int64
		want, finding   string
	}{
		{prefill: 2, decode: 1, queued: 100, want: "[3 1]", finding: ""},
		{prefill: 3, decode: 1, queued: 50, want: "[3 1]", finding: ""},
		{
			prefill: 3,
			decode:  1,
			queued:  100,
			want:    "[3 1]",
			finding: "policy_bounded*wanted 10 GPUs*max_gpu_budget is 8",
		},
		{
			prefill: 4,
			decode:  4,
			queued:  50,
			want:    "[2 2]",
			finding: "policy_bounded*initial fleet of 16 GPUs*max_gpu_budget",
		},
	} {
		targets, found := runPlannerTick(t, func(*Planner) {}, c.prefill, c.decode, c.queued)

		expect.Same(t, c, targets, c.want)
		text := ""
		for _, f := range found {
			text += fmt.Sprint(f.Code, f.Text)
		}
		expect.Says(t, c, text, c.finding)
	}
}

func TestThePlannerRestoresAPoolThatFaultsHaveTakenBelowItsFloor(t *testing.T) {
	targets, _ := runPlannerTick(t, func(*Planner) {}, 1, 0, 50)
	expect.Same(t, "an empty pool", targets, "[1 1]")

	needsTwoDecoders := func(p *Planner) { p.DecodeMinEndpoint = new(2) }
	targets, _ = runPlannerTick(t, needsTwoDecoders, 3, 1, 50)
	expect.Same(t, "at the other pool's cost", targets, "[2 2]")
}

// The instances are ready, and all their passes take 20 ms. Each case has a budget of 8 GPUs.
func TestThePlannerIsThatOfDynamo18(t *testing.T) {
	byLoad := func(p *Planner) {
		p.OptimizationTarget = "sla"
		p.EnableLoadScaling, p.EnableThroughputScaling = true, false
	}
	decoding := Instance{Pass: latency.Pass{DecodeSeqs: 1, DecodeContext: 10}}
	var queueing Instance
	queueing.Waiting = 1

	for _, c := range []struct {
		name     string
		change   func(*Planner)
		pools    []PoolInfo
		instance Instance
		want     string
	}{
		{
			// The sensitivity leaves 16 ms of the limit, which is less than a pass.
			name:   "an idle pool shrinks even if its estimate forbids that",
			change: func(p *Planner) { byLoad(p); p.ITLMs = new(20.0) },
			pools:  []PoolInfo{{Job: Aggregated, GPUs: 1, Initial: 3}},
			want:   "[2]",
		},
		{
			name:     "a pool with queued requests is not idle",
			change:   func(p *Planner) { byLoad(p); p.ITLMs = new(20.0) },
			pools:    []PoolInfo{{Job: Aggregated, GPUs: 1, Initial: 3}},
			instance: queueing,
			want:     "[3]",
		},
		{
			name:     "a pool keeps its size until a prefill has been seen",
			change:   byLoad,
			pools:    []PoolInfo{{Job: Aggregated, GPUs: 1, Initial: 3}},
			instance: decoding,
			want:     "[3]",
		},
		{
			name: "a forecast of no requests needs no lengths",
			change: func(p *Planner) {
				p.OptimizationTarget = "sla"
				p.LoadPredictor = new("constant")
				p.ThroughputAdjustmentIntervalSeconds = 5
			},
			pools: []PoolInfo{{Job: Aggregated, GPUs: 1, Initial: 3}},
			want:  "[1]",
		},
		{
			// One prefill instance is left, and the other 4 GPUs would be enough for four decode instances.
			name:   "a cut to the budget starts no decode instance",
			change: func(*Planner) {},
			pools: []PoolInfo{
				{Job: Prefill, GPUs: 4, Initial: 2, ContextTokens: 100},
				{Job: Decode, GPUs: 1, Initial: 2},
			},
			want: "[1 2]",
		},
	} {
		setup := Setup{Settings: Defaults(), All: c.pools}
		c.change(&setup.Planner)
		policy, err := New("planner", setup)
		expect.NoError(t, err)

		var snapshot Snapshot
		var targets []int
		for _, pool := range c.pools {
			snapshot.Pools = append(snapshot.Pools, Pool{
				PoolInfo:  pool,
				Profile:   &Profile{Model: new(steadyPass), Ranks: 1, Stages: 1, BatchTokens: 1000, KVTokens: 1000},
				Instances: slices.Repeat([]Instance{c.instance}, pool.Initial),
			})
			targets = append(targets, pool.Initial)
		}
		policy.Tick(&snapshot, targets)

		expect.Same(t, c.name, targets, c.want)
	}
}

// lastPass is a model that keeps the pass that it has priced last.
type lastPass struct {
	latency.Fixed
	pass latency.Pass
}

func (m *lastPass) Cost(p *latency.Pass) (latency.Duration, error) {
	m.pass = *p
	return latency.Duration{}, nil
}

func TestThePlannerPricesPromptTokensAsPromptsOfTheMeanLength(t *testing.T) {
	m := new(lastPass)
	p := plannedPool{
		Pool:    &Pool{Profile: &Profile{Model: m, Ranks: 1}},
		traffic: &trafficMeans{inputTokens: 1000, hitRate: 0.5},
	}

	// Half of each prompt is cached, so 1,500 new tokens are three prompts.
	p.passMs(1500, decodeLoad{2, 301})
	expect.Equal(t, "prompts", m.pass.PrefillSeqs, 3)
	expect.Equal(t, "new tokens", m.pass.PrefillNew, 1500)
	expect.Equal(t, "cached tokens", m.pass.PrefillBefore, 1500)
	expect.Equal(t, "decodes", m.pass.DecodeSeqs, 2)
	expect.Equal(t, "context of the decodes", m.pass.DecodeContext, 301)
	expect.Equal(t, "sampled tokens", m.pass.Sampled, 5)

	p.passMs(100, decodeLoad{})
	expect.Same(t, "a chunk in the middle of the other half", m.pass.PrefillBefore, 700)
}

// steadyPass is a model whose passes all take 20 ms.
type steadyPass struct{ latency.Fixed }

func (*steadyPass) Cost(*latency.Pass) (latency.Duration, error) {
	return latency.Duration{PrefillMs: 20}, nil
}

func TestThePlannerNamesALimitThatItIgnores(t *testing.T) {
	for limitMs, want := range map[float64]string{19: "ignored*itl_ms of 19 in 1 forecast", 20: ""} {
		setup := Setup{
			Settings: Defaults(),
			All:      []PoolInfo{{Job: Aggregated, GPUs: 1, MaxSeqs: 4}},
		}
		setup.Planner.OptimizationTarget = "sla"
		setup.Planner.LoadPredictor = new("constant")
		setup.Planner.ThroughputAdjustmentIntervalSeconds = 5
		setup.Planner.ITLMs = &limitMs
		policy, err := New("planner", setup)
		expect.NoError(t, err)

		profile := &Profile{Model: new(steadyPass), Ranks: 1, Stages: 1, BatchTokens: 1000, KVTokens: 1000}
		policy.Tick(&Snapshot{
			Traffic: Traffic{Offered: 1, Completed: []Completion{{InputTokens: 10, OutputTokens: 10}}},
			Pools: []Pool{{
				PoolInfo:  setup.All[0],
				Profile:   profile,
				Instances: []Instance{{}},
			}},
		}, []int{1})

		text := ""
		for _, f := range policy.(Reporter).Findings() {
			text += f.Text
		}
		expect.Says(t, limitMs, text, want)
	}
}
