package search

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func withCalls(calls int, harder bool) *sweep.SensitivityCase {
	return &sweep.SensitivityCase{
		Name:   "other",
		Harder: harder,
		Set:    []keys.Assignment{space.Assign("limits.requests", calls)},
	}
}

func TestAnOppositeMovesAFleetByMoreThan15PercentAndOneGPU(t *testing.T) {
	sel, small := smallBurst(t, 1)
	fleet, err := sel.baseSearch.Try(t.Context(), small.WithCounts(1))
	expect.NoError(t, err)

	for _, c := range []struct {
		given, opposite int
		want            string
	}{
		{14, 16, "false 14"}, {14, 17, "true 17"}, {14, 33, "true 0"}, {5, 6, "false 5"}, {3, 4, "true 4"},
		{14, 13, "false 14"}, {14, 12, "true 12"}, {14, 3, "true 3"}, {6, 5, "false 6"}, {1, 1, "false 1"},
	} {
		fleet.Counts = []int{c.given}
		fleet.GPUs = new(float64(c.given))
		opposite := &sweep.SensitivityCase{Harder: c.opposite > c.given}
		addOutcomesPassingFrom(sel.Under(opposite, fleet), small, c.opposite)

		d, err := sel.Moves(t.Context(), opposite, fleet, true, UpTo(32))

		expect.NoError(t, err)
		expect.Same(t, c, fmt.Sprint(d.Moves, *cmp.Or(d.GPUs, new(0.0))), c.want)
	}

	expect.Same(t, "the tolerance around 20 and 23", countsOf([]space.Candidate{sizeAtTolerance(small.WithCounts(20), true), sizeAtTolerance(small.WithCounts(23), false)}), "[23][19]")
}

func TestUnderAnOppositeAnotherLayoutMayBeCheaper(t *testing.T) {
	sel, small, _ := burstSelection(t, 1)
	fleet, err := sel.baseSearch.Try(t.Context(), small.WithCounts(1))
	expect.NoError(t, err)

	d, err := sel.Moves(t.Context(), withCalls(6, true), fleet, true, UpTo(32))
	expect.NoError(t, err)
	expect.Same(t, "harder", fmt.Sprint(d.Moves, *d.GPUs, d.Changes), "true 4 map[layout:large]")

	// Within three GPUs, one large instance serves three calls, and no fleet serves four.
	for calls, want := range map[int]string{3: "true 2", 4: "false 0"} {
		d, err = sel.Moves(t.Context(), withCalls(calls, false), fleet, false, UpTo(3))
		expect.NoError(t, err)
		expect.Same(t, "without an answer", fmt.Sprint(d.Moves, *cmp.Or(d.GPUs, new(0.0))), want)
	}

	d, err = sel.Moves(t.Context(), withCalls(-1, true), fleet, true, UpTo(32))
	expect.Same(t, "it cannot run", fmt.Sprint(d, err), "<nil> <nil>")
}

func TestChangedServersAreSizedInEveryLayout(t *testing.T) {
	sel, small, _ := burstSelection(t, 6)
	for _, c := range []struct {
		prefillMs int
		size      float64
		want      string
	}{
		{700, 0.7, "large[1]"}, // two passes are in time
		{700, 1.3, "small[6]"}, // but a change for the worse saves nothing
		{1600, 1.6, "none"},
	} {
		best, err := sel.baseSearch.Try(t.Context(), small.WithCounts(6))
		expect.NoError(t, err)
		change := func(*sweep.Point) []keys.Assignment {
			return []keys.Assignment{space.Assign("latency.prefill_ms", c.prefillMs)}
		}

		o, err := sel.SizeWith(t.Context(), sel.baseSearch, best, change, c.size, UpTo(6))

		expect.NoError(t, err)
		expect.Same(t, c, fleetIn(o), c.want)
	}
}

// Each slot sends call after call, so a fleet takes as many slots as it has places: four if small, and six if large.
func TestTheHighestLoadUnderAnOppositeMayNeedAnotherLayout(t *testing.T) {
	sp := gridSpace(t, twoLayouts, 48, 0, "arrival={mode: concurrency, concurrency: 2}")
	sp.Scope().MaxGPUs = 4
	sel := NewSelection(sp, Effort{})
	fleet, err := sel.baseSearch.Try(t.Context(), sp.Shapes()[0].WithCounts(2))
	expect.NoError(t, err)

	d, err := sel.LoadUnder(t.Context(), &sweep.SensitivityCase{Name: "same"}, fleet, sweep.Concurrency, 2, 2)

	expect.NoError(t, err)

	// 3 slots fail on two instances and hold on four, 6 hold only on the large ones, and 12, 8 and 7 fail there.
	expect.Same(t, "dependence", fmt.Sprint(d.Moves, *d.Load, d.Changes, d.Trials), "true 6 map[layout:large] 7")
}
