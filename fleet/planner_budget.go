package fleet

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// budget keeps the Planner's pools within its GPUs (dynamo/planner/core/budget.py).
type budget struct {
	limit        int   // negative: none
	gpus, floors sizes // the GPUs of an instance, and the fewest instances

	mostRefused, cutFrom int // the GPUs of the largest wish and of a ready fleet beyond the limit, or 0
}

func (b *budget) cost(n sizes) int   { return n[0]*b.gpus[0] + n[1]*b.gpus[1] }
func (b *budget) holds(n sizes) bool { return b.limit < 0 || b.cost(n) <= b.limit }
func (b *budget) isPair() bool       { return b.gpus[1] > 0 }

// allows reports whether a wish is within the limit, and notes it otherwise.
func (b *budget) allows(wanted sizes) bool {
	if !b.holds(wanted) {
		b.mostRefused = max(b.mostRefused, b.cost(wanted))
	}
	return b.holds(wanted)
}

// clamp scales sizes beyond the limit down to it. The decode pool gets all that the prefill pool leaves.
func (b *budget) clamp(n sizes) sizes {
	first := (b.limit - b.floors[1]*b.gpus[1]) / b.gpus[0]
	if !b.isPair() {
		return sizes{first}
	}
	share := float64(b.limit) / float64(b.cost(n))
	first = max(b.floors[0], min(first, int(float64(n[0])*share)))
	return sizes{first, (b.limit - first*b.gpus[0]) / b.gpus[1]}
}

// fit returns the sizes within the limit that go furthest from the ready to the wanted ones, and most evenly. If the
// pools move in opposite directions, both move or neither does (fit_directional_budget_pair).
func (b *budget) fit(ready, wanted sizes) sizes {
	if b.allows(wanted) {
		return wanted
	}
	opposed := (wanted[0]-ready[0])*(wanted[1]-ready[1]) < 0
	whole := distance(ready, wanted)
	best := ready
	var bestScore []int
	for first := min(ready[0], wanted[0]); first <= max(ready[0], wanted[0]); first++ {
		for n := (sizes{first, min(ready[1], wanted[1])}); n[1] <= max(ready[1], wanted[1]) && b.holds(n); n[1]++ {
			moved := distance(ready, n)
			skew := moved[0]*whole[1] - moved[1]*whole[0]
			score := []int{-moved[0] - moved[1], max(skew, -skew)}
			movesOnlyOne := (moved[0] == 0) != (moved[1] == 0)
			if !(opposed && movesOnlyOne) && (bestScore == nil || slices.Compare(score, bestScore) < 0) {
				best, bestScore = n, score
			}
		}
	}
	return best
}

func distance(a, b sizes) sizes { return sizes{max(a[0]-b[0], b[0]-a[0]), max(a[1]-b[1], b[1]-a[1])} }

// grant has the last word on a wish (guard_disagg_scaling_budget). Only a fault takes a pool below its floor.
func (b *budget) grant(ready, wanted sizes) sizes {
	wanted = wanted.atLeast(b.floors)
	if !b.holds(ready) {
		b.cutFrom = b.cost(ready)
		return b.clamp(ready)
	}
	if b.allows(wanted) {
		return wanted
	}
	n := b.clamp(wanted)
	isOnTheWay := func(i int) bool { return min(ready[i], wanted[i]) <= n[i] && n[i] <= max(ready[i], wanted[i]) }
	isBelowFloor := ready.atLeast(b.floors) != ready
	if isBelowFloor || b.cost(ready) < b.limit && isOnTheWay(0) && isOnTheWay(1) {
		return n
	}
	return ready
}

// Findings says where the limit decided.
func (b *budget) Findings() (found metrics.Findings) {
	raise := advice.On("cluster.scaling.planner.max_gpu_budget", "raise cluster.scaling.planner.max_gpu_budget")
	if b.cutFrom > 0 {
		found.Add("policy_bounded", "The Planner cut the initial fleet of %d GPUs to its budget of %d: %s.", b.cutFrom, b.limit, raise)
	} else if b.mostRefused > 0 {
		found.Add("policy_bounded", "The Planner wanted %d GPUs, but its budget is %d: %s.", b.mostRefused, b.limit, raise)
	}
	return found
}
