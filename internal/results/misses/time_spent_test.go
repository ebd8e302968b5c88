package misses

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestWithoutAnSLOAllRequestsAreAveragedAndNoneIsBlamed(t *testing.T) {
	oneToken := completedRow(300, 300)
	oneToken.OutputTokens = 1
	rows := []metrics.Row{completedRow(100, 300), completedRow(200, 600), oneToken}
	run, err := Read(writeRunDir(t, rundir.Info{}, metrics.Summary{}, rows...), nil)
	expect.NoError(t, err)

	result := run.DescribeTime()

	expect.Equal(t, "cause", result.Cause, nil)
	expect.Equal(t, "missed", result.Missed+result.TTFT.Missed, 0)
	expect.Says(t, "text", result.Text, "A request took 400 ms on average, 50 % of it before the first token.")
	expect.Says(t, "TTFT", result.TTFT.Lines(), "TTFT: 3 requests, 200 ms on average")
	expect.Says(t, "TPOT", result.TPOT.Lines(), "TPOT: 2 requests, 150 ms on average")
	expect.Equal(t, "tables", len(result.Latencies()), 2)
}

func TestWithoutAnSLOALogShowsItsLossesAndOnlyTheTimesThatItHas(t *testing.T) {
	failed := completedRow(1, 2)
	failed.Status = metrics.Failed
	summary := metrics.Summary{Accounting: metrics.Accounting{Offered: 2, Completed: 1}}
	summary.Measured = summary.Accounting.WholeRun(-1, 0, false)
	dir := writeRunDir(t, rundir.Info{Kind: rundir.KindLive}, summary, completedRow(math.NaN(), 300), failed)
	run, err := Read(dir, nil)
	expect.NoError(t, err)

	result := run.DescribeTime()

	expect.Says(t, "text", result.Text, "The run lost 1 of 2 requests*A request took 300 ms on average.")
	expect.Equal(t, "tables", len(result.Latencies()), 0)
}

func TestAnAgentsTimeDividesBetweenTheModelToolsAndWaits(t *testing.T) {
	tasks := &metrics.TaskSummary{
		Measured: 2,
		Calls:    6,
		Makespan: metrics.Distribution{Mean: 800},
		InModel:  metrics.Distribution{Mean: 240},
		InTools:  metrics.Distribution{Mean: 480},
		Waiting:  metrics.Distribution{Mean: 80},
	}

	taskTime := meanTaskTime(tasks)

	expect.Says(t, "text", TaskTimeSentence(tasks), "800 ms on average: 30 % in the model, 60 % in tools and 10 % waiting")
	expect.Says(t, "lines", taskTime.Lines(), "Task time: 2 tasks*480 ms  tool runs, with no call in flight")
}

func TestWithoutToolRunsTheTimeBetweenCallsIsOneShare(t *testing.T) {
	tasks := &metrics.TaskSummary{
		Measured: 2,
		Calls:    6,
		Makespan: metrics.Distribution{Mean: 800},
		InModel:  metrics.Distribution{Mean: 240},
		Waiting:  metrics.Distribution{Mean: 560},
	}

	expect.Says(t, "text", TaskTimeSentence(tasks), "on average: 30 % in the model and 70 % between calls.")
}
