package radix

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// The counts decide in which passes cached prefixes are refreshed and an lpm window may open.
func TestStretchesPastSkippedRequestsStopAtEachRecheck(t *testing.T) {
	for _, policy := range []string{"fcfs", "lof", "lpm", "hrrn"} {
		s := engine.Defaults()
		s.Backend, s.MaxLoRAs = "sglang", 1
		s.SGLang.SchedulePolicy = policy
		if policy == "lpm" { // later releases rank the head of a long queue in every pass
			s.Rules = "sglang-1.0.1"
		}
		if err := Resolve(&s); err != nil {
			t.Fatal(err)
		}
		rank := New(&s)
		for row := range int32(2 * maxSortedQueue) {
			rank.Submit(&engine.Request{Row: row, Adapter: fmt.Sprint(row), InputTokens: 8, MaxTokens: 200})
		}

		var plannedPasses []int
		var fx engine.Effects
		for rank.passes.numDone < 100 {
			var stretch engine.Stretch
			if rank.Stretch(10, &stretch) {
				rank.Skip(stretch.Passes)
			} else {
				plannedPasses = append(plannedPasses, rank.passes.numDone)
				rank.Schedule(new(engine.Pass), &fx)
			}
			rank.Complete(rank.passes.inFlight(), &fx)
		}

		if want := []int{0, 1, 32, 64, 96}; !slices.Equal(plannedPasses, want) {
			t.Errorf("%s: the planner ran in passes %v, want %v", policy, plannedPasses, want)
		}
	}
}
