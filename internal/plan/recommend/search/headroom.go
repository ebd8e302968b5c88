package search

import (
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
)

// HeadroomStep is the precision of a fleet's headroom, in percent of the given load.
const HeadroomStep = 5

// LoadRange holds the loads among which a fleet's headroom is sought, in percent of the given load.
type LoadRange struct {
	Held    float64 // it is taken to hold, so only higher loads are tried
	highest float64
	// next returns the load to try between the highest one that has passed and the lowest that has failed.
	next func(meets, fails float64) float64
	// StepsDown says that a miss on the copies is followed by the next lower load, which nearly always holds.
	StepsDown bool
}

// AllLoads returns the range from the given load up to [sweep.MaxHeadroomPercent].
func AllLoads(fleet *Outcome) LoadRange {
	next := func(meets, fails float64) float64 { return nextLoad(meets, fails, fleet, HeadroomStep) }
	return LoadRange{Held: 100, highest: sweep.MaxHeadroomPercent, next: next}
}

// LoadsAboveMargin returns the three steps above the load that the winner's margin covers, which are tried in rising order.
// Servers that have held while they were 15 % slower take 15 % more traffic, since only the clock differs. That gives 120,
// 125 and 130 %.
//
// It reports false unless the answer is sparing, and the margin is at least one step. The arrivals must also be fixed,
// because users and clients send less to slower servers. A fleet of few instances is rounded up so far that it may take
// much more than three steps.
func (st *Settled) LoadsAboveMargin(best *Outcome) (_ LoadRange, isCovered bool) {
	const minInstances, numSteps = 8, 3
	numInstances := 0
	for _, n := range best.Counts {
		numInstances += n
	}

	load := best.Load
	hasFixedArrivals := load != nil && load.Users == nil && load.Concurrency == nil && !load.IsJob()
	if !st.isSparing() || !hasFixedArrivals || numInstances < minInstances {
		return LoadRange{}, false
	}

	const rounding = 1e-9
	marginSteps := math.Floor(100*st.effort.Margin/HeadroomStep + rounding)
	held := min(100+float64(marginSteps*HeadroomStep), sweep.MaxHeadroomPercent)
	return LoadRange{
		Held:      held,
		highest:   min(held+numSteps*HeadroomStep, sweep.MaxHeadroomPercent),
		next:      func(meets, _ float64) float64 { return meets + HeadroomStep },
		StepsDown: true,
	}, marginSteps > 0
}

// Bracket returns a bisection of the range.
func (r LoadRange) Bracket() *sweep.Bracket {
	b := sweep.NewHeadroom(HeadroomStep)
	b.Meets = r.Held
	b.Grid = slices.DeleteFunc(b.Grid, func(percent float64) bool { return percent <= r.Held || percent > r.highest })
	return b
}

// BisectLoad finds the highest load of a range at which a fleet holds. By chance, the fleet may fail at a lower load that
// the bisection skipped. The callback should test a load with [Search.Scaled], because idle cores prefetch those runs for
// the next load after a pass and after a miss.
func (s *Search) BisectLoad(
	fleet *Outcome, loads LoadRange, try func(percent float64) (sweep.Verdict, error),
) (*sweep.Bracket, error) {
	b := loads.Bracket()
	b.Propose = func() float64 { return loads.next(b.Meets, b.Fails) }

	return b, b.Narrow(0, func(percent float64) (sweep.Verdict, error) {
		var likely []int
		for _, interval := range [][2]float64{{b.Meets, percent}, {percent, b.Fails}} {
			if load := loads.next(interval[0], interval[1]); interval[0] < load && load < interval[1] &&
				load <= loads.highest {
				likely = append(likely, int(load))
			}
		}
		defer s.prefetchLoads(fleet.Base, likely...)()
		return try(percent)
	})
}

// nextLoad returns the load at which to try a fleet next, between the highest load that has passed and the lowest that
// has failed, which may be +Inf. All loads are percentages. The increase is at most one instance's part of the load, or
// 10 points if that is more.
func nextLoad(meets, fails float64, fleet *Outcome, step int) float64 {
	instancePercent := max(10, 100/slices.Max(fleet.Counts)) // the cheapest size seldom has more to spare
	middle := (meets + min(fails, float64(sweep.MaxHeadroomPercent+step))) / 2
	return float64(min(int(middle), int(meets)+instancePercent) / step * step)
}

// prefetchLoads lets idle cores start [Search.Scaled] for each percentage of the load.
func (s *Search) prefetchLoads(b *config.Base, percents ...int) (withdraw func()) {
	return s.scope.Lab.Runner.GuessEach(len(percents), func(ctx context.Context, i int) error {
		_, err := s.Scaled(ctx, b, float64(percents[i])/100)
		return err
	})
}
