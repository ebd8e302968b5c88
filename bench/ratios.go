package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
)

// variant is a workload with some settings changed and a limit on its relative cost.
type variant struct {
	name, base string
	most       float64 // times the base's process time
	settings   []string
}

var (
	pair     = []string{"cluster.num_instances=null", "cluster.prefill.num_instances=4", "cluster.decode.num_instances=4"}
	kvRouter = []string{"cluster.router.mode=kv_router", "output.routing_log=false"}
	drafts   = []string{"engine.speculative={method: eagle, num_speculative_tokens: 3, acceptance: [0.8, 0.6, 0.4]}"}
)

var variants = []variant{
	{"C-trtllm", "C", 1.2, []string{"engine.backend=trtllm"}},
	{"C-sglang-64", "C-vllm", 1.5, []string{"engine.backend=sglang", "engine.rules=sglang"}},
	{"C-sglang-1", "C-vllm", 2, []string{"engine.backend=sglang", "engine.rules=sglang", "engine.block_size=1", "engine.num_gpu_blocks=1048576"}},
	{"C-drafts", "C", 3, drafts},
	{"C-vllm-drafts", "C-vllm", 3, drafts},
	{"C-window", "C-dense", 1.5, named("gpt-oss-120b")},
	{"C-windows", "C-dense", 1.5, named("gemma-4-31b")},
	{"C-states", "C-dense", 1.5, named("qwen3.5-27b")},
	{"C-sglang-window", "C-sglang-dense", 1.5, named("gpt-oss-120b")},
	{"C-sglang-windows", "C-sglang-dense", 1.5, named("gemma-4-31b")},
	{"C-sglang-states", "C-sglang-dense", 1.5, named("qwen3.5-27b")},
	{"B-dp8", "B", 1.5, []string{"cluster.num_instances=1", "engine.dp_size=8"}},
	{"C-kv", "C", 4, kvRouter},
	{"C-pair", "C", 2.5, pair},
	{"C-pair-kv", "C", 6, slices.Concat(pair, kvRouter)},
	{"C-ticks", "C", 1.1, []string{"cluster.scaling={policy: slo, min: 8, max: 8, interval_ms: 10000}", "sla.ttft_ms=1000"}},
	// 1,000 faults of 200 ms: hangs and slowdowns, with 0, 10 and 334 crashes among them.
	{"E-faults", "E", 1.2, []string{"cluster.faults.0.path=bench/testdata/faults.csv.gz"}},
	{"E-few-crashes", "E", 1.2, []string{"cluster.faults.0.path=bench/testdata/few-crashes.csv.gz"}},
	{"E-crashes", "E", 1.2, []string{"cluster.faults.0.path=bench/testdata/crashes.csv.gz"}},
}

// fleetRatio compares `reprise fleet` with running its sizes one by one.
var fleetRatio = variant{name: "C-fleet", base: "C-sizes", most: 1.2}

// allWorkloads lists the workloads and their variants.
func allWorkloads() []workload {
	list := slices.Clone(workloads)
	for _, v := range variants {
		w := list[slices.IndexFunc(list, func(w workload) bool { return w.name == v.base })]
		w.name, w.settings, w.check = v.name, slices.Concat(w.settings, v.settings), all(w.check.completed)
		list = append(list, w)
	}
	study := workload{name: fleetRatio.name, file: conversation, settings: pool(reference, 8, "sla.ttft_ms=1000"), check: all(conversationCheck.completed), sizes: 16}
	runs := study
	runs.name, runs.oneByOne = fleetRatio.base, true
	return append(list, runs, study)
}

// beforeSuffix marks a workload that another build runs.
const beforeSuffix = "-before"

// reportRatios prints what variants cost against their bases, and workloads against
// another build.
func reportRatios(results []result) {
	byName, pairs := map[string]result{}, append(slices.Clone(variants), fleetRatio)
	for _, r := range results {
		byName[r.Workload] = r
		pairs = append(pairs, variant{name: r.Workload, base: r.Workload + beforeSuffix, most: 1.05})
	}
	t := table.NewWriter()
	t.SetOutputMirror(os.Stdout)
	t.SetStyle(table.StyleLight)
	t.AppendHeader(table.Row{"workload", "against", "loop", "cpu", "wall", "memory", "target"})
	times := func(a, b float64) string { return fmt.Sprintf("%.2f", a/b) }
	for _, v := range pairs {
		if r, b := byName[v.name], byName[v.base]; r.Requests > 0 && b.Requests > 0 {
			t.AppendRow(table.Row{v.name, v.base, times(r.LoopMs, b.LoopMs), times(r.CPUS, b.CPUS), times(r.WallS, b.WallS), times(r.PeakMiB, b.PeakMiB), v.most})
		}
	}
	if t.Length() > 0 {
		t.Render()
	}
}
