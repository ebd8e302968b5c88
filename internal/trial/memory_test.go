package trial

import (
	"testing"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

func TestTheMemoryLimitsTheTrialsAtOnce(t *testing.T) {
	r := NewRunner(8, nil)
	r.memory.Bytes = 4 << 30
	for calls, want := range map[int]int64{1e5: 8, 1e6: 3, 1e7: 1} {
		s := &Spec{Plan: &run.Plan{}, Trace: &tasks.Derived{Counts: trace.Report{Calls: calls}}}
		if got := cluster.MaxRanks / r.weigh(s); got != want {
			t.Errorf("%d trials of %d calls run at once, want %d", got, calls, want)
		}
	}
}
