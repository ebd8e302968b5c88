package cluster_test

import (
	"fmt"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// launchRig has two passes in flight. The GPU takes 30 ms for a pass's prompts and 10 ms for its decodes. The host
// takes 100 ms to launch a pass with prompts, which ends 2 ms later at the earliest.
func launchRig() bucketRig {
	r := newRig(1)
	r.engine.VLLM.AsyncScheduling = true
	r.model = cluster.Launching{Model: latency.Fixed{PrefillMs: 30, DecodeMs: 10}, LaunchMs: 100, TailMs: 2}
	return r
}

func TestTheHostAndTheGPUHaveAClockEach(t *testing.T) {
	cases := []struct {
		name, calls string
		change      func(*bucketRig)
		tokenTimes  string
	}{{
		name:       "a lone prompt waits for its launch",
		calls:      "0:16/3",
		tokenTimes: "0 [102 112 122]",
	}, {
		// The second prompt is scheduled at 112, and holds back the token of 122 until 212. Its pass ends at 214.
		name:       "a launch postpones the pass before it",
		calls:      "0:16/5 105:16/2",
		tokenTimes: "0 [102 112 212 214 224]; 0 [214 224]",
	}, {
		// The thread is free at 100, and launches until 200. It hands out the first token only then.
		name:       "an arrival during a launch joins the next pass",
		calls:      "0:16/2 60:16/1",
		tokenTimes: "0 [200 202]; 0 [202]",
	}, {
		// Each chunk takes the GPU 150 ms, and the second is launched from 100 to 200. It does not wait from 150 on.
		name:  "a launch hides behind the GPU's work",
		calls: "0:48/1",
		change: func(r *bucketRig) {
			r.engine.MaxNumSeqs, r.engine.MaxNumBatchedTokens = 16, 16
			r.model = cluster.Launching{Model: latency.Fixed{PrefillMs: 150}, LaunchMs: 100, TailMs: 70}
		},
		tokenTimes: "0 [470]", // 170 for the first chunk, as if alone, and 150 for each other
	}, {
		// The launches run from 0 to 100, 200 and 300, and the first results are taken after the third.
		name:       "three passes in flight",
		calls:      "0:16/1 60:16/1 160:16/1",
		change:     func(r *bucketRig) { r.engine.VLLM.AsyncDepth = new(3) },
		tokenTimes: "0 [300]; 0 [300]; 0 [302]",
	}, {
		name:       "one pass in flight has one clock",
		calls:      "0:16/3 105:16/1",
		change:     func(r *bucketRig) { r.engine.VLLM.AsyncScheduling = false },
		tokenTimes: "0 [102 112 214]; 0 [214]",
	}, {
		// The first launch lasts until 140, so the arrival at 120 is in time for the second.
		name:       "a hang stops the launch",
		calls:      "0:16/2 120:16/1",
		change:     func(r *bucketRig) { r.faults = []fleet.Fault{instanceFault(fleet.Hang, 0, 50, 40)} },
		tokenTimes: "0 [240 242]; 0 [242]",
	}, {
		name:  "a slowdown lengthens the launch",
		calls: "0:16/1 20:16/2 1190:16/1",
		change: func(r *bucketRig) {
			r.faults = []fleet.Fault{instanceFault(fleet.Slow, 0, 50, 5000)}
			r.faults[0].Factor = new(11.0)
		},
		// The launches run from 100 to 1200 and to 2300. The third pass ends 22 ms after its launch.
		tokenTimes: "0 [1200]; 0 [2300 2322]; 0 [2322]",
	}}

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := launchRig()
			if c.change != nil {
				c.change(&r)
			}
			expect.Equal(t, "token times", r.playCalls(t, c.calls).formatTokenTimes(), c.tokenTimes)
		})
	}
}

// The parts are the request's own prefill, the others' prefill, its decodes and its recomputation.
func TestAPostponedTokenIsChargedToThePromptsThatHeldItBack(t *testing.T) {
	cases := []struct{ name, calls, partsMs string }{
		{name: "the last token, from 122 to 212", calls: "0:16/3 105:16/1", partsMs: "102 90 20 0"},
		{name: "a token in between", calls: "0:16/5 105:16/1", partsMs: "102 82 40 0"},
		{name: "the only token, from 102 to 200", calls: "0:16/1 60:16/1", partsMs: "102 98 0 0"},
		{name: "the first token, with the last 2 ms later", calls: "0:16/2 60:16/1", partsMs: "102 98 2 0"},
	}

	for _, c := range cases {
		run := launchRig().playCalls(t, c.calls)
		expect.Equal(t, c.name, fmt.Sprint(run.rows[0].Parts.Ms()), c.partsMs)
	}
}

func TestALaunchThatTheGPUHidesIsNoPartOfAPrefill(t *testing.T) {
	r := launchRig()
	r.model = cluster.Launching{Model: byTokens{}, LaunchMs: 100}

	// The GPU works until 300. Two more prompts are launched from 100 to 200, and then take it 20 and 30 ms.
	run := r.playCalls(t, "0:300/1 10:20/1 10:30/1")

	expect.Equal(t, "token times", run.formatTokenTimes(), "0 [300]; 0 [350]; 0 [350]")
	expect.Equal(t, "the shorter prompt's parts", fmt.Sprint(run.rows[1].Parts.Ms()), "20 30 0 0")
}

func TestPartsStayWithinTheTimesThatTheySplit(t *testing.T) {
	const toleranceMs = 1e-5 // parts are whole nanoseconds
	rapid.Check(t, func(t *rapid.T) {
		_, calls := drawRig(t)
		r := launchRig()
		r.model = cluster.DrawLaunches(t, byTokens{})
		r.engine.NumGPUBlocks = oneOf(t, "blocks", 100, 9)
		r.engine.VLLM.AsyncDepth = new(oneOf(t, "depth", 2, 3))

		for _, row := range r.playCalls(t, calls).rows {
			ownMs, othersMs, decodeMs, recomputeMs := row.Parts.Ms()
			exceedsTotal := ownMs+othersMs+decodeMs+recomputeMs > row.LastMs-row.AdmitMs+toleranceMs
			exceedsDecoding := decodeMs > row.LastMs-row.FirstMs+toleranceMs
			recomputesWithoutCause := recomputeMs > 0 && row.Admissions == 1
			if row.Status != metrics.Completed || math.IsNaN(ownMs) {
				t.Fatalf("%s: %+v", calls, row)
			}
			if exceedsTotal || exceedsDecoding || recomputesWithoutCause {
				t.Fatalf("%s: %+v", calls, row)
			}
		}
	})
}
