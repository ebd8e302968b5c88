package handoff

import "testing"

func TestEachFactAllowsItsErrand(t *testing.T) {
	type step struct {
		fact Fact
		want Errand
	}
	for name, c := range map[string]struct {
		first First
		steps []step
	}{
		"source first":           {Source, []step{{Arrived, Prefill}, {Held, Reserve}, {Reserved, Move}, {Moved, Activate}, {Activated, Release}, {Released, Finish}}},
		"destination first":      {Destination, []step{{Arrived, Reserve}, {Reserved, Prefill}, {Held, Move}, {Moved, Activate}, {Activated, Release}, {Released, Finish}}},
		"a repeated fact":        {Source, []step{{Arrived, Prefill}, {Arrived, 0}, {Held, Reserve}, {Held, 0}}},
		"lost during prefill":    {Destination, []step{{Arrived, Reserve}, {Reserved, Prefill}, {Lost, Finish}}},
		"lost during a transfer": {Source, []step{{Arrived, Prefill}, {Held, Reserve}, {Reserved, Move}, {Lost, Release}, {Moved, 0}, {Released, Finish}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := State{First: c.first}
			for i, step := range c.steps {
				if got, ok := s.Take(step.fact); got != step.want || ok != (got != 0) {
					t.Fatalf("step %d: errand %d, %v; want %d", i, got, ok, step.want)
				}
			}
		})
	}
}
