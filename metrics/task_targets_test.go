package metrics_test

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

func TestTasksAreJudgedIfTheyStartInsideTheWindow(t *testing.T) {
	tasks := metrics.NewTasks(metrics.Window{
		WarmUp:  &metrics.WarmUp{Seconds: new(1.0)},
		Seconds: new(1.0),
	}, nil)
	defer tasks.Close()

	aloneMs := map[string]float64{"slowed": 100, "unknown": math.NaN()}
	tasks.Judge(&metrics.SLA{MakespanMs: new(3000.0), Slowdown: new(2.0)}, func(id string) float64 {
		if ms, ok := aloneMs[id]; ok {
			return ms
		}
		return 2000
	})

	for _, c := range []struct {
		id          string
		startMs, ms float64
		status      metrics.Status
		reason      metrics.Reason
	}{
		{"in the warm-up", 900, 500, metrics.Completed, ""},
		{"resumed", 1000, 100, metrics.Completed, ""},
		{"outlasts the window", 1100, 3000, metrics.Completed, ""},
		{"too long", 1200, 3001, metrics.Completed, ""},
		{"slowed", 1300, 201, metrics.Completed, ""},
		{"unknown", 1350, 10, metrics.Completed, ""},
		{"rejected", 1400, 0, metrics.Rejected, metrics.MaxModelLen},
		{"clipped", 1500, 10, metrics.Completed, metrics.ContextClipped},
		{"cut off", 1600, 10, metrics.Unfinished, metrics.TimeCap},
		{"too late", 2000, 10, metrics.Completed, ""},
	} {
		task := tasks.Release(c.id, 1, c.startMs)
		task.Resumed = c.id == "resumed"
		tasks.Send(task, math.NaN())
		tasks.End(task, c.startMs)
		if err := tasks.Add(&metrics.Row{ArrivalMs: c.startMs, EndMs: c.startMs + c.ms, Status: c.status, Reason: c.reason}, 0); err != nil {
			t.Fatal(err)
		}
	}

	figures, err := tasks.Summary(1)
	if err != nil {
		t.Fatal(err)
	}

	var read metrics.TaskSummary
	if text, err := json.Marshal(figures); err != nil || json.Unmarshal(text, &read) != nil {
		t.Fatalf("%s: %v", text, err)
	}

	if got := read.Targets; got.Tasks != 7 || got.Good != 1 || got.Lost != 2 || got.Unfinished != 1 || got.Slowdown.Max != 2.01 || read.Makespan.Max != 3001 {
		t.Errorf("targets %+v, makespan %+v", got, read.Makespan)
	}

	s := metrics.Summary{Measured: metrics.Measurement{Calls: 10, Good: 9}}
	s.SetTasks(figures)
	if s.Attainment() != 1.0/7 || !s.Findings.Has("tasks_cut_off") {
		t.Errorf("attainment %v, findings %v", s.Attainment(), s.Findings)
	}
}
