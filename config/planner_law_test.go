package config_test

import (
	"context"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/rundir"
)

// plannerKeys turns words such as "min_endpoint=2" into the settings of a Planner.
func plannerKeys(words string) []string {
	set := []string{"cluster.scaling.policy=planner"}
	for word := range strings.FieldsSeq(words) {
		set = append(set, "cluster.scaling.planner."+word)
	}
	return set
}

func TestWhatThePlannerDoesNotSimulateIsRefusedByName(t *testing.T) {
	const pair = "cluster.prefill={} cluster.decode={} "
	const sla = "optimization_target=sla load_predictor=constant "
	for _, c := range [][3]string{ // the Planner's keys, other keys, and the refusal
		{"load_predictor=arima", "", "planner.load_predictor must*is \"arima"},
		{"load_predictor=prophet", "", "planner.load_predictor must*is \"prophet"},
		{"optimization_target=sla", "", "planner.load_predictor was given*arima"},
		{"min_endpoint=0", "", "planner.min_endpoint must*is 0"},
		{"min_endpoint=9", "", "planner.max_gpu_budget must*at least 9*is 8"},
		{"optimization_target=load decode_scale_up_kv_rate=50", "", "decode_scale_down_kv_rate was given"},
		{"optimization_target=load decode_scale_up_kv_rate=50 decode_scale_down_kv_rate=50", "", "decode_scale_up_kv_rate must*is 50"},
		{sla + "throughput_adjustment_interval_seconds=12", "", "throughput_adjustment_interval_seconds must*multiple*is 12"},
		{sla + "throughput_adjustment_interval_seconds=5 enable_load_scaling=true", "", "throughput_adjustment_interval_seconds must be above*is 5"},
		{sla + "enable_throughput_scaling=false", "", "enable_load_scaling"},
		{"", "engine.dp_size=2", "engine.dp_size is 2"},
		{"", pair, "engine.max_model_len"},
		{sla, pair + "cluster.decode.scaling.policy=queue", "cluster.decode.scaling.policy must be planner*queue"},
		{sla, pair + "cluster.prefill.scaling.planner.ttft_ms=9", "cluster.prefill.scaling.planner.ttft_ms"},
		{sla, pair + "cluster.prefill.scaling.startup_ms=9", ""},
	} {
		loaded, err := config.Load(config.Sources{Trace: []string{"testdata/paused.jsonl"}, Set: append(plannerKeys(c[0]), strings.Fields(c[1])...)})
		if err == nil {
			_, err = config.Prepare(context.Background(), loaded, config.Options{})
		}
		expect.Says(t, c, err, c[2])
	}
	loaded, err := config.Load(config.Sources{File: "../examples/buckets/buckets.yaml", Set: plannerKeys("")})
	expect.NoError(t, err)
	_, err = config.Prepare(context.Background(), loaded, config.Options{})
	expect.Says(t, "buckets", err, "cluster.scaling.policy*cluster.buckets")
}

// drawPlanned draws a Planner that decides every second, on slow instances that get waves of requests.
func drawPlanned(t *rapid.T, budget int) (set []string, calls string) {
	const forecast = "optimization_target=sla throughput_adjustment_interval_seconds=3 ttft_ms=900 itl_ms=150 "
	target := rapid.SampledFrom([]string{
		"", "optimization_target=latency", forecast + "load_predictor=constant", forecast + "load_predictor=kalman enable_load_scaling=true",
		"optimization_target=load prefill_scale_up_queue_tokens=200 prefill_scale_down_queue_tokens=0 decode_scale_up_kv_rate=30 decode_scale_down_kv_rate=10",
	}).Draw(t, "target")
	set = slices.Concat(plannerKeys(fmt.Sprint(target, " load_adjustment_interval_seconds=1 max_gpu_budget=", budget)),
		strings.Fields("latency.speedup=0.05 engine.max_model_len=600 engine.block_size=16 engine.num_gpu_blocks=100 engine.max_num_seqs=4"),
		keysOf(t, "layout", "", "cluster.prefill={} cluster.decode={}", "cluster.prefill={} cluster.decode.num_instances=2"),
		keysOf(t, "engine", "", "engine.backend=sglang", "engine.rules=aisimulate", "engine.speculative.method=mtp engine.speculative.num_speculative_tokens=2"),
		keysOf(t, "start-up", "", "cluster.scaling.startup_ms=1500", "cluster.scaling.startup_ms=7000"))
	atMs := 0
	for range rapid.IntRange(20, 50).Draw(t, "calls") {
		atMs += rapid.SampledFrom([]int{0, 0, 50, 200, 200, 3000}).Draw(t, "gap")
		calls += fmt.Sprintf(`{"timestamp":%d,"input_length":%d,"output_length":%d}`+"\n", atMs, rapid.IntRange(100, 500).Draw(t, "input"), rapid.IntRange(1, 40).Draw(t, "output"))
	}
	return set, calls
}

// With a log of passes, there are no stretches.
func TestThePlannerKeepsItsBudgetAndDecidesAlikeWithoutStretches(t *testing.T) {
	dir, grown := t.TempDir(), 0
	rapid.Check(t, func(rt *rapid.T) {
		if testing.Short() && rapid.IntRange(0, 3).Draw(rt, "cut") > 0 {
			return
		}
		budget := rapid.IntRange(3, 7).Draw(rt, "budget")
		set, calls := drawPlanned(rt, budget)
		s := config.Sources{Trace: []string{write(t, dir, "trace.jsonl", calls)}, Set: set}
		stretched := observe(rt, dir, s, observation{Output: leastFiles, Procs: 1})
		singly := observe(rt, dir, s, observation{Output: append(slices.Clip(leastFiles), "output.passes=true"), Procs: 1, Stepwise: true})
		if !slices.Equal(stretched[rundir.FleetFile], singly[rundir.FleetFile]) {
			rt.Fatalf("%q: the decisions differ:\n%q\n%q", set, stretched[rundir.FleetFile], singly[rundir.FleetFile])
		}
		rows, _ := csv.NewReader(strings.NewReader(strings.Join(stretched[rundir.FleetFile], "\n"))).ReadAll()
		column := func(row []string, name string) string { return row[slices.Index(rows[0], name)] }
		gpus := map[string]int{}
		for i, row := range rows[1:] {
			var ready, starting int
			fmt.Sscan(column(row, "ready")+" "+column(row, "starting"), &ready, &starting)
			gpus[column(row, "pool")] = ready + starting
			endsInstant := i+2 == len(rows) || column(rows[i+2], "time_ms") != column(row, "time_ms")
			if all := max(gpus["prefill"], 1) + max(gpus["decode"], 1); endsInstant && max(all, gpus["aggregated"]) > budget {
				rt.Fatalf("%q: %v exceed the budget at %s ms", set, gpus, column(row, "time_ms"))
			} else if all == budget {
				grown++
			}
		}
	})
	if grown == 0 && !testing.Short() {
		t.Error("no pair reached its budget")
	}
}
