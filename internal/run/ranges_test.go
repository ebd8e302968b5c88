package run

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/workload"
)

func TestTheThroughputHasARangeOnlyWhereThePassesSetIt(t *testing.T) {
	passes := calibration.Range{Low: 0.5, High: 2}
	halfInModel := &metrics.TaskSummary{Makespan: metrics.Distribution{Mean: 800}, InModel: metrics.Distribution{Mean: 400}}
	arrivals := metrics.Load{Tasks: 9, SpanS: 9}

	for name, c := range map[string]struct {
		load      metrics.Load
		saturated bool
		tasks     *metrics.TaskSummary
		want      string
	}{
		"an open loop":        {arrivals, false, nil, "<nil>"},
		"a cap on a rate":     {metrics.Load{Concurrency: new(1), Rate: new(1.0)}, false, nil, "<nil>"},
		"an overload":         {arrivals, true, halfInModel, "&{600 300 1200}"},
		"a job":               {metrics.Load{Tasks: 9}, false, &metrics.TaskSummary{}, "&{600 300 1200}"},
		"slots":               {metrics.Load{Concurrency: new(1), WindowS: new(1.0)}, false, nil, "&{600 300 1200}"},
		"users who also wait": {metrics.Load{Users: new(1)}, true, halfInModel, "&{600 400 800}"}, // a task takes 1.5 or 0.75 times as long
	} {
		s := &metrics.Summary{
			Load:       &c.load,
			Tasks:      c.tasks,
			OutputRate: 600,
			Saturation: metrics.Saturation{State: &c.saturated},
		}
		expect.Same(t, name, outputRange(s, passes), c.want)
	}

	expect.Same(t, "figures that a run lacks", fmt.Sprint(scaledInterval(0, 1, 2), scaledInterval(math.NaN(), 1, 2), scaledInterval(math.Inf(1), 1, 2)), "<nil> <nil> <nil>")
}

func TestARunMeetsItsSLOWithItsShareItsLoadAndNoQueue(t *testing.T) {
	finding := func(code string) func(*metrics.Summary) {
		return func(s *metrics.Summary) { s.Findings = metrics.Findings{{Code: code}} }
	}

	for want, changes := range map[string][]func(*metrics.Summary){
		"true": {finding("rejected"), func(s *metrics.Summary) { s.Saturation.State = new(false) }},
		"false": {
			func(s *metrics.Summary) { s.Measured.Good = 98 },
			func(s *metrics.Summary) { s.Queue = &metrics.Queue{} },
			func(s *metrics.Summary) { s.Saturation.State = new(true) },
			finding("would_not_start"),
		},
		"unknown": {
			finding("load_not_reached"),
			finding("not_steady"),
			func(s *metrics.Summary) { s.Goodput = nil },
			func(s *metrics.Summary) { s.Measured = metrics.Measurement{} },
		},
	} {
		for i, change := range changes {
			s := &metrics.Summary{
				Goodput:  &metrics.Goodput{},
				Measured: metrics.Measurement{Calls: 100, Good: 99},
			}
			change(s)
			got := "unknown"
			slo.Record(s)
			if verdict := s.Meets; verdict != nil {
				got = fmt.Sprint(*verdict)
			}
			expect.Same(t, i, got, want)
		}
	}
}

func TestACacheHoldsSoManyRequestsOfTheMeanLength(t *testing.T) {
	// Each rank has 100 blocks of 16 tokens, and one that is reserved.
	small := func(p *Pool) {
		p.Instances, p.Engine.DPSize, p.Engine.NumGPUBlocks = 3, 2, 101
	}
	pools := []Pool{
		rooflinePool(t, llamaOnH100, asPrefill),
		rooflinePool(t, llamaOnH100, asDecode),
		fixedLatencyPool(t, 1),
	}
	for i := range pools {
		small(&pools[i])
	}
	plan := SingleBucketPlan(pools...)
	s := &metrics.Summary{Deployments: plan.Deployments(), PerBucket: make([]metrics.BucketSummary, 1)}

	describeCaches(plan, s)
	expect.Same(t, "no request completed", s.Deployments[0].Holds == nil, true)

	b := &s.PerBucket[0]
	b.Completed = 2
	b.InputTokens, b.OutputTokens = 320, 320
	describeCaches(plan, s)
	expect.Same(t, "prefill, decode, no GPU", fmt.Sprint(s.Deployments[0].Holds, s.Deployments[1].Holds, s.Deployments[2].Holds), "&{160 10 60} &{320 5 30} <nil>")
}

func TestOnlyAnOpenLoopOfTwentyCallsNearItsCapacityMayFlip(t *testing.T) {
	overload, batch := &metrics.Period{ToMs: 1}, &metrics.Period{}
	swamped := loadPressure{numCalls: 20}
	swamped.lateHistogram[lateSteps-1] = 20

	for i, c := range []struct {
		load  loadPressure
		mode  string
		worst *metrics.Period
		want  bool
	}{
		{loadPressure{numCalls: 20, peakUtilization: 0.3}, workload.ModeTrace, nil, true},
		{loadPressure{numCalls: 19, peakUtilization: 0.3}, workload.ModeTrace, nil, false},
		{loadPressure{numCalls: 20, peakUtilization: 0.29}, workload.ModeTrace, nil, false},
		{loadPressure{numCalls: 20, peakUtilization: 0.3}, workload.ModeConcurrency, nil, false},
		{loadPressure{numCalls: 20}, workload.ModeTrace, overload, true},
		{swamped, workload.ModeTrace, overload, false},
		{loadPressure{numCalls: 20}, workload.ModeTrace, batch, false},
	} {
		s := &Simulation{service: &service{
			plan:     &Plan{Arrival: workload.Settings{Mode: c.mode}},
			observer: &observer{pressure: &c.load},
		}}
		r := &Result{
			Summary: &metrics.Summary{PerBucket: []metrics.BucketSummary{{WorstPeriod: c.worst}}},
			Info:    &rundir.Info{Expected: []string{}},
		}
		r.passError, r.ttftError = calibration.Range{Low: 0.5, High: 2}, calibration.Range{Low: 0.25, High: 4}

		s.addExpectedRanges(t.Context(), r)
		expect.Same(t, "no request completed", r.Summary.Expected == nil, true)

		r.Summary.Accounting.Completed = 1
		r.Summary.Latencies.TTFT.Mean, r.Summary.Latencies.TPOT.Mean = 100, 10
		s.addExpectedRanges(t.Context(), r)
		e := r.Summary.Expected
		expect.Same(t, i, fmt.Sprint(e.TTFT, e.TPOT, e.Unchecked), fmt.Sprint("&{100 25 400} &{10 5 20} ", c.want))
	}
}
