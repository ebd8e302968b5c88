package workload_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// twoAgents has two tasks whose cuts lie between 25 and 75 ms: after a and b, before c and d.
func twoAgents(t *testing.T) (memoryTrace, workload.Settings) {
	const nodes = `
		a session=main recorded=0
		b session=child after=dispatch:a+20 recorded=20
		c session=child after=b+60 recorded=80
		d session=main after=a+100 recorded=100
	`
	tasks, err := parseTasks("task A" + nodes + "task B" + nodes)
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		task.Nodes[0].InputTokens, task.Nodes[1].InputTokens = 128, 191
	}

	s := inSlots(2)
	s.SnapshotSeed = new(int64(7))
	return tasks, s
}

func TestSnapshotPrimesEachSessionAndThenResumes(t *testing.T) {
	tasks, s := twoAgents(t)
	run := func(ms float64) *virtualClock {
		return playToEnd(mustNew(t, tasks, s, workload.Limits{}), func(workload.Call) (float64, metrics.Status) { return ms, metrics.Completed })
	}

	warm, cold := run(1), run(0)

	// Each of the two tasks is primed in 12 rounds of 1 ms, which alternate between its sessions.
	for i, c := range warm.calls[:24] {
		round := i / 2
		if n := nodeOf(c); c.DueMs != float64(round) || c.Task.ID != tasks[i%2].ID || n.OutputTokens != 1 || n.InputTokens != []int32{191, 128}[round%2] {
			t.Errorf("priming call %d at %v ms: %+v", i, c.DueMs, n)
		}
	}

	var resumed []string
	for i, c := range warm.calls[24:] {
		coldMs := cold.calls[24+i].DueMs
		if cutMs := nodeOf(c).Details.Recorded.StartMs - coldMs; c.DueMs != 12+coldMs || cutMs < 25 || cutMs > 75 {
			t.Errorf("%s is due at %v ms, and at %v ms if priming takes no time", nodeIDOf(c), c.DueMs, coldMs)
		}
		resumed = append(resumed, nodeIDOf(c))
	}

	slices.Sort(resumed)
	if left := warm.driver.NotReleased(); strings.Join(resumed, "") != "ccdd" || left[metrics.BeforeSnapshot] != 4 {
		t.Errorf("resumed %v, not released %v", resumed, left)
	}
}

func TestASnapshotFailsWithAPrimingCall(t *testing.T) {
	tasks, s := twoAgents(t)
	c := playToEnd(mustNew(t, tasks, s, workload.Limits{}), func(workload.Call) (float64, metrics.Status) { return 1, metrics.Failed })

	if err := c.driver.Err(); err == nil || !strings.Contains(err.Error(), "b~prime0") || len(c.calls) != 2 {
		t.Errorf("%d calls, error %v", len(c.calls), err)
	}
}

func TestASnapshotIgnoresARejectedPrimingCall(t *testing.T) {
	tasks, s := twoAgents(t)
	c := playToEnd(mustNew(t, tasks, s, workload.Limits{}), func(workload.Call) (float64, metrics.Status) { return 1, metrics.Rejected })

	if err := c.driver.Err(); err != nil || len(c.calls) != 28 {
		t.Errorf("%d calls, error %v", len(c.calls), err)
	}
}
