package run

import (
	"errors"
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/frommeans"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// timesOf returns the TTFT and the E2E of each call.
func timesOf(t *testing.T, p *Plan, calls trace.Trace) (times [][2]float64, r *Result) {
	r = mustSimulate(t, p, calls, Options{Row: func(r *metrics.Row) { times = append(times, [2]float64{r.TTFTMs(), r.E2EMs()}) }})
	return times, r
}

func TestHostAndFrontEndTimesAddToThePasses(t *testing.T) {
	one := logOf(callAt(0, 0, 32, 4))
	base, _ := timesOf(t, SingleBucketPlan(fixedLatencyPool(t, 1)), one)
	expect.Near(t, "three more tokens", base[0][1]-base[0][0], 30)

	front, _ := timesOf(t, SingleBucketPlan(fixedLatencyPool(t, 1, func(p *Pool) { p.Latency.RequestUs = new(7000.0) })), one)
	expect.Near(t, "the front end", front[0][0]-base[0][0], 7)

	host, _ := timesOf(t, SingleBucketPlan(fixedLatencyPool(t, 1, func(p *Pool) { p.Latency.HostUs, p.Engine.VLLM.AsyncScheduling = 2000, false })), one)
	expect.Near(t, "three passes with host time", host[0][1]-host[0][0], 36)
}

func TestALinkThatCarriesKVForMostOfARunIsNamed(t *testing.T) {
	// 32 MB take 3.2 s at the lower rate, and the passes little more than 0.1 s.
	for gbps, want := range map[float64]string{0.01: "prefill pool carried KV for 96 % *decode pool", 1: ""} {
		plan := SingleBucketPlan(fixedLatencyPool(t, 1, asPrefill), fixedLatencyPool(t, 1, asDecode))
		plan.Transfer.GBps = &gbps

		expect.Says(t, gbps, textOf(mustSimulate(t, plan, logOf(callAt(0, 0, 32, 4)), Options{}).Summary.Findings, "link_bound"), want)
	}
}

func TestAStoreIsSummarizedInGiB(t *testing.T) {
	plan := SingleBucketPlan(fixedLatencyPool(t, 2, func(p *Pool) { p.Engine.KVCacheBytesPerToken = new(float64(1<<30) / 64) })) // four blocks fill a GiB
	plan.Pools[0].Router.Mode = "round_robin"
	plan.Cache.Store = &cluster.StoreSettings{
		GiB:       new(3.0),
		TotalGBps: new(setting.Rate(1 << 30 / 1e9)),
	}

	ids := make([]uint32, 33)
	var tasks []*trace.Task
	for i := range 2 {
		tasks = append(tasks, callAt(i, 1000*float64(i), 33, 1))
		tasks[i].Nodes[0].Input = token.IDs(ids)
	}
	r := mustSimulate(t, plan, trace.Of(trace.Header{Depth: trace.Tokens}, tasks...), Options{})

	// One instance writes the prompt's two full blocks, and the other reads them.
	s := r.Summary.PerBucket[0].Storage
	expect.Same(t, "stores, size, used, written, read", fmt.Sprint(s.Stores, s.GiB, s.UsedGiB, s.WrittenGiB, s.ReadGiB), "1 3 0.5 0.5 0.5")
	expect.Near(t, "half a GiB at one a second", s.LinkBusyShare, 500/r.ClockMs)
	expect.Says(t, "findings", textOf(r.Summary.Findings, "store_evicts", "store_timeout", "approximate_store"), "")
}

func TestASlowdownIsMeasuredAgainstEachTaskAlone(t *testing.T) {
	// One at a time, three equal calls take one, two and three times as long as alone.
	for slowdown, want := range map[float64]int{1: 1, 2: 2, 3: 3} {
		plan := SingleBucketPlan(fixedLatencyPool(t, 1, func(p *Pool) {
			p.Engine.MaxNumSeqs, p.Engine.VLLM.AsyncScheduling = 1, false
		}))
		plan.SLA = &metrics.SLA{Slowdown: &slowdown}
		calls := logOf(evenCalls(3, 0)...)

		// Both the simulation and Rows report each task.
		good := 0
		o := Options{Task: func(_ float64, isGood bool) {
			if isGood {
				good++
			}
		}}
		mustSimulate(t, plan, calls, o)
		_, err := Rows(t.Context(), plan, calls, o)
		expect.NoError(t, err)
		expect.Same(t, slowdown, good, 2*want)

		played, err := Play(t.Context(), plan, calls)
		expect.NoError(t, err)
		expect.Same(t, "runs and tasks alone", fmt.Sprint(played.Runs, tasksAlone(t, played)), "1 3")
	}

	played, err := Play(t.Context(), SingleBucketPlan(fixedLatencyPool(t, 1)), logOf(evenCalls(3, 0)...))
	expect.NoError(t, err)
	expect.Same(t, "runs without a slowdown", played.Runs, 0)
}

func TestProgressComesEvery512CallsAndAtTheEnd(t *testing.T) {
	plan := SingleBucketPlan(fixedLatencyPool(t, 1))
	plan.Limits.Requests = new(600)

	var told [][2]int
	r := mustSimulate(t, plan, logOf(evenCalls(700, 100)...), Options{Progress: func(ended, calls int) { told = append(told, [2]int{ended, calls}) }})

	expect.Same(t, "progress", told, [][2]int{{512, 600}, {600, 600}})
	expect.Same(t, "no task figures, no range", fmt.Sprint(r.Summary.Tasks == nil, r.Info.Expected == nil, r.Info.Interrupted, r.Summary.KnowsPrefixes), "true true false false")
}

func TestARunOnANamedGPUStatesItsRanges(t *testing.T) {
	plan := SingleBucketPlan(rooflinePool(t, llamaOnH100))

	r := mustSimulate(t, plan, logOf(evenCalls(2, 1000)...), Options{})

	ttft, _ := RangeOf(plan, calibration.TTFT, 1024, false)
	expect.Says(t, "in brief", r.Info.ExpectedInBrief, "TTFT of "+ttft.FormatTimes(r.Summary.Latencies.TTFT.Mean)+",")
	expect.Says(t, "source", r.Info.LatencySource, "; 100 % of the forward-pass time")
	expect.Says(t, "findings", textOf(r.Summary.Findings, "outside_measurements", "without_table", "instant_startup"), "")
}

func TestAssumedTrafficReplacesTheTrace(t *testing.T) {
	plan := SingleBucketPlan(fixedLatencyPool(t, 1))
	plan.Assumed = &frommeans.Traffic{Input: 64, Output: 4}
	plan.Arrival.Rate = new(1.0)
	plan.Limits.Requests = new(30)

	s := mustSimulate(t, plan, logOf(callAt(0, 0, 1, 1)), Options{}).Summary

	expect.Same(t, "offered and described", fmt.Sprint(s.Accounting.Offered, s.Load.Assumed.Input), "30 64")
}

func TestErrorsNameTheirPools(t *testing.T) {
	cause := errors.New("no")
	all := PoolErrors(errors.Join(inPool(0, "engine", nil), inPool(2, "engine", cause), cause, errors.Join(inPool(1, "latency", cause))))
	if len(all) != 2 || all[0].Pool != 2 || all[1].Pool != 1 || !errors.Is(all[0], cause) {
		t.Error(all)
	}
}
