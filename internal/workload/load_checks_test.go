package workload

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// 100 clients start together, and send requests that take 20 s on average. The first quarter of the run is its warm-up.
func TestTheAdvisedDurationDoesNotRestOnAFewEarlyEnds(t *testing.T) {
	requests := &tasks.Derived{Counts: trace.Report{Tasks: 1000, Calls: 1000, Independent: true}}

	for name, c := range map[string]struct {
		durationMs, meanInWindowMs float64
		numInWindow, numCompleted  int64
		want                       string
	}{
		"two ends in the window": {durationMs: 10_000, meanInWindowMs: 8000, numInWindow: 2, numCompleted: 90, want: "at least 80s"},
		"no end in the window":   {durationMs: 5000, meanInWindowMs: math.NaN(), numCompleted: 90, want: "at least 80s"},
		"few ends in the run":    {durationMs: 10_000, meanInWindowMs: math.NaN(), numCompleted: 20, want: "at least 200s"},
		"several rounds":         {durationMs: 80_000, meanInWindowMs: 15_000, numInWindow: 200, numCompleted: 400, want: "at least 120s"},
	} {
		meter := loadMeter{driver: &Driver{trace: requests, profile: &profileState{}, startPolicy: &slotPool{}}}
		meter.driver.profile.CutOffMs = c.durationMs
		meter.recordEnd(&sentCall{sentMs: 1000}, metrics.Completed, 21_000)

		ended := &metrics.TaskSummary{StartMs: c.durationMs / 4, EndMs: c.durationMs}
		ended.Measured = c.numInWindow
		ended.Completed = c.numCompleted
		ended.Makespan.Mean = c.meanInWindowMs

		findings := meter.checkProfile(100, &metrics.Summary{Tasks: ended})

		expect.Says(t, name, findings[0].Text, c.want)
	}
}

// In each window, Little's law gives three times the measured mean of 20 s.
func TestAFewSingleRequestsAreNoSignOfAnUnsteadyLoop(t *testing.T) {
	for name, test := range map[string]struct {
		numInWindow  int64
		callsPerTask int
		isVoid       bool
	}{
		"two requests":      {numInWindow: 2, callsPerTask: 1},
		"twenty requests":   {numInWindow: 20, callsPerTask: 1, isVoid: true},
		"two conversations": {numInWindow: 2, callsPerTask: 3, isVoid: true},
	} {
		played := &tasks.Derived{Counts: trace.Report{Tasks: 1000, Calls: 1000 * test.callsPerTask}}
		meter := loadMeter{driver: &Driver{trace: played, profile: &profileState{}, startPolicy: &slotPool{}}}
		meter.driver.profile.CutOffMs = 60_000 * float64(test.numInWindow)

		ended := &metrics.TaskSummary{Windowed: true, EndMs: meter.driver.profile.CutOffMs}
		ended.Measured = test.numInWindow
		ended.Completed = test.numInWindow
		ended.Makespan.Mean = 20_000

		findings := meter.checkProfile(1, &metrics.Summary{Tasks: ended})

		expect.Equal(t, name, findings.Has("not_steady"), test.isVoid)
	}
}
