package livefit

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

func mustPlan(t *testing.T, contextTokens, peak int, set ...string) (*simulate.Plan, []Load) {
	t.Helper()
	plan, err := planOf(baseOf(t, append([]string{gpuSetting, modelSetting}, set...)...))
	expect.NoError(t, err)
	loads, err := planLoads(t.Context(), plan, contextTokens, peak)
	expect.NoError(t, err)
	return plan, loads
}

func namesOf(loads []Load) (names []string) {
	for _, l := range loads {
		names = append(names, l.Name)
	}
	return names
}

func loadNamed(loads []Load, name string) Load {
	return loads[slices.IndexFunc(loads, func(l Load) bool { return l.Name == name })]
}

func TestTheLoadsLieOnBothSidesOfTheLargestGraph(t *testing.T) {
	_, loads := mustPlan(t, 32768, 0, "latency.max_cudagraph_capture_size=256")

	expect.Same(t, "loads", namesOf(loads),
		"[lone-32 lone-128 lone-320 lone-2000 lone-6000 lone-16000 burst-4 burst-16 burst-64 burst-192 deep graphs eager heavy check]")
	expect.Equal(t, "the prompts without a graph", loadNamed(loads, "eager").Input, 256+64)
	expect.Equal(t, "the last load", loads[len(loads)-1].Kind, openLoop)

	_, loads = mustPlan(t, 32768, 0, "latency.max_cudagraph_capture_size=0")
	expect.Equal(t, "a server without graphs gets their load", slices.Contains(namesOf(loads), "graphs"), false)
}

func TestNoLoadExceedsALimitOfTheServerOrTheUser(t *testing.T) {
	for _, c := range []struct{ context, blocks, batchLimit, peak, heavyClients, mostClients int }{
		{context: 131072, blocks: 30000, batchLimit: 256, heavyClients: 64, mostClients: 192},
		{context: 131072, blocks: 30000, batchLimit: 256, peak: 200, heavyClients: 200, mostClients: 200},
		{context: 131072, blocks: 30000, batchLimit: 256, peak: 8, heavyClients: 8, mostClients: 8},
		{context: 131072, blocks: 30000, batchLimit: 256, peak: 1, heavyClients: 1, mostClients: 1},
		{context: 131072, blocks: 30000, batchLimit: 20, heavyClients: 20, mostClients: 20},
		// 70 % of 32,000 tokens hold 19 requests of 1,150 tokens, or 123 of 182.
		{context: 131072, blocks: 2000, batchLimit: 256, heavyClients: 19, mostClients: 123},
		{context: 512, blocks: 30000, batchLimit: 256, heavyClients: 64, mostClients: 192},
	} {
		_, loads := mustPlan(t, c.context, c.peak,
			"engine.block_size=16",
			fmt.Sprint("engine.num_gpu_blocks=", c.blocks),
			fmt.Sprint("engine.max_num_seqs=", c.batchLimit),
			fmt.Sprint("engine.max_model_len=", min(c.context, 16*c.blocks-16)))

		mostClients := 0
		for _, l := range loads {
			mostClients = max(mostClients, *l.arrival().Concurrency)
			if 10*l.Clients*(l.Input+l.Output) > 7*16*c.blocks {
				t.Errorf("%+v: %+v fills over 70 %% of the cache", c, l)
			}

			requests, err := tasks.All(l.trace("run"))
			expect.NoError(t, err)
			for _, task := range requests {
				if n := task.Nodes[0]; int(n.InputTokens+n.OutputTokens) >= c.context {
					t.Errorf("%+v: %+v fills the context", c, l)
				}
			}
		}

		expect.Equal(t, fmt.Sprint(c, " most clients"), mostClients, c.mostClients)
		expect.Equal(t, fmt.Sprint(c, " heavy clients"), loadNamed(loads, heavyLoad).Clients, c.heavyClients)
		expect.Equal(t, fmt.Sprint(c, " different folders"), len(slices.Compact(slices.Sorted(slices.Values(namesOf(loads))))), len(loads))
	}
}

func TestEachRankGetsTheLoadButALoneRequestStaysAlone(t *testing.T) {
	_, ofOne := mustPlan(t, 4096, 0, "engine.max_num_seqs=10")
	_, ofSix := mustPlan(t, 4096, 0, "engine.max_num_seqs=10", "cluster.num_instances=3", "engine.dp_size=2")

	expect.Equal(t, "lone", ofSix[0].Clients, 1)
	expect.Equal(t, "the burst of four", loadNamed(ofSix, "burst-24").Requests, 24)
	expect.Equal(t, "heavy", loadNamed(ofSix, heavyLoad).Clients, 60)
	expectWithin(t, "the rate of a stream", loadNamed(ofSix, "eager").Rate, 6*loadNamed(ofOne, "eager").Rate, 0.05)
}

func TestASlowServerGetsSmallerLoads(t *testing.T) {
	for _, speedup := range []string{"1", "0.25"} {
		plan, loads := mustPlan(t, 32768, 0, "latency.speedup="+speedup)

		totalMs := 0.0
		for _, l := range loads {
			ms, err := predictMs(t.Context(), plan, l)
			expect.NoError(t, err)
			totalMs += ms
		}

		if totalMs > 80_000 {
			t.Errorf("at a speedup of %s, the loads take %.0f ms", speedup, totalMs)
		}
	}
}

func TestAContextBelow128TokensIsRefused(t *testing.T) {
	plan, _ := mustPlan(t, 128, 0)

	_, err := planLoads(t.Context(), plan, 127, 0)

	expect.Says(t, "refusal", err, "at least 128 tokens")
}

func TestTheWarmUpHasTheClientsOfTheHeavyLoad(t *testing.T) {
	loads := []Load{{Name: "burst-99", Clients: 99}, {Name: heavyLoad, Input: 1000, Clients: 9}}
	expect.Equal(t, "warm-up", warmUpFor(loads), Load{Name: "warm-up", Input: 500, Output: 16, Clients: 9, Requests: 9})

	loads[1].Clients = 2
	expect.Equal(t, "at least eight requests", warmUpFor(loads).Requests, 8)
}
