package main

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/latency/work"
)

// shortestMs returns the shortest measured time of the rows, in ms.
func (k *kernelSamples) shortestMs() float64 {
	return slices.MinFunc(k.rows, func(a, b benchmarkRow) int {
		return cmp.Compare(a.totalMs, b.totalMs)
	}).totalMs
}

// uncappedLaunches holds the laws of experts whose fixed cost may exceed the shortest time of their table, which is
// that of a far smaller shard than servers run. Each entry names served runs with up to 32 clients, and the
// median error of their TPOT with the fitted cost and with the shortest time.
var uncappedLaunches = map[lawKey]string{
	{work.Experts, "h100-sxm", "bf16", "triton", ""}: "as on the H200, which runs the same kernel",
	{work.Experts, "h200-sxm", "bf16", "triton",
		""}: "SGLang's cookbook, Gemma 4 26B and Step 3.5 Flash: 8 against 14 to 16 %",
	{work.Experts, "h100-sxm", "fp8-block", "triton", ""}: "AIConfigurator, Qwen3-235B: 3 against 8 %",
	{work.Experts, "h200-sxm", "fp8-block", "triton", ""}: "InferenceX, MiniMax-M2.5: 2 against 11 %",
	{work.Experts, "b200-sxm", "fp8-block", "trtllm", ""}: "InferenceX, MiniMax-M2.5: 11 against 16 %",
	{work.Experts, "b200-sxm", "nvfp4", "trtllm", ""}:     "InferenceX, MiniMax-M2.5: 4 against 8 %",
	{work.Experts, "b200-sxm", "nvfp4", "cutlass", ""}:    "CloudRift, Kimi-K2.5: 14 against 23 %",
}

// capLaunchTimes lowers each fixed cost to the shortest time of its table, which a fit to many long times can
// exceed. The H200 keeps no higher cost than the H100, whose kernels it runs.
func (laws lawList) capLaunchTimes() {
	for _, l := range laws {
		if uncappedLaunches[l.lawKey] != "" {
			continue
		}
		l.LaunchMs = min(l.LaunchMs, l.shortestMs())

		h100 := l.lawKey
		h100.gpu = "h100-sxm"
		twin := laws.find(h100)
		if twin != nil && l.lawKey.gpu == "h200-sxm" {
			l.LaunchMs = min(l.LaunchMs, twin.LaunchMs)
		}
	}
}
