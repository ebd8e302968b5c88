package fleet

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// gpuBudget keeps the Planner's pools within its GPUs (dynamo/planner/core/budget.py).
type gpuBudget struct {
	maxGPUs                   int // negative: none
	gpusPerInstance, minSizes poolCounts

	maxDeniedGPUs, oversizedFleetGPUs int // the GPUs of the largest proposal and of a ready fleet beyond the limit, or 0
}

func (b *gpuBudget) totalGPUs(n poolCounts) int {
	return n[0]*b.gpusPerInstance[0] + n[1]*b.gpusPerInstance[1]
}
func (b *gpuBudget) canAfford(n poolCounts) bool {
	return b.maxGPUs < 0 || b.totalGPUs(n) <= b.maxGPUs
}
func (b *gpuBudget) isPair() bool { return b.gpusPerInstance[1] > 0 }

// checkProposal reports whether a proposal is within the limit, and notes it otherwise.
func (b *gpuBudget) checkProposal(desired poolCounts) bool {
	if !b.canAfford(desired) {
		b.maxDeniedGPUs = max(b.maxDeniedGPUs, b.totalGPUs(desired))
	}
	return b.canAfford(desired)
}

// clamp scales sizes beyond the limit down to it. The decode pool gets all that the prefill pool leaves.
func (b *gpuBudget) clamp(n poolCounts) poolCounts {
	first := (b.maxGPUs - b.minSizes[1]*b.gpusPerInstance[1]) / b.gpusPerInstance[0]
	if !b.isPair() {
		return poolCounts{first}
	}

	scale := float64(b.maxGPUs) / float64(b.totalGPUs(n))
	first = max(b.minSizes[0], min(first, int(float64(n[0])*scale)))
	return poolCounts{first, (b.maxGPUs - first*b.gpusPerInstance[0]) / b.gpusPerInstance[1]}
}

// fitToBudget returns the sizes within the limit that go furthest from the ready to the desired ones, and most evenly.
// If the pools move in opposite directions, both move or neither does (fit_directional_budget_pair).
func (b *gpuBudget) fitToBudget(ready, desired poolCounts) poolCounts {
	if b.checkProposal(desired) {
		return desired
	}

	opposed := (desired[0]-ready[0])*(desired[1]-ready[1]) < 0
	fullMove := distance(ready, desired)

	// Try all sizes on the way. The lowest score wins: first the most instances moved, then the move whose proportions
	// are closest to those of the full move.
	best := ready
	var bestScore []int
	for first := min(ready[0], desired[0]); first <= max(ready[0], desired[0]); first++ {
		for n := (poolCounts{
			first,
			min(ready[1], desired[1]),
		}); n[1] <= max(ready[1], desired[1]) && b.canAfford(n); n[1]++ {
			moved := distance(ready, n)
			skew := moved[0]*fullMove[1] - moved[1]*fullMove[0]
			score := []int{-moved[0] - moved[1], max(skew, -skew)}
			movesOnlyOne := (moved[0] == 0) != (moved[1] == 0)
			if !(opposed && movesOnlyOne) && (bestScore == nil || slices.Compare(score, bestScore) < 0) {
				best, bestScore = n, score
			}
		}
	}
	return best
}

func distance(a, b poolCounts) poolCounts {
	return poolCounts{
		max(a[0]-b[0], b[0]-a[0]),
		max(a[1]-b[1], b[1]-a[1]),
	}
}

// enforceBudget makes the final decision on a proposal (guard_disagg_scaling_budget). Only a fault takes a pool below
// its minimum size.
func (b *gpuBudget) enforceBudget(ready, desired poolCounts) poolCounts {
	desired = desired.atLeast(b.minSizes)
	if !b.canAfford(ready) {
		b.oversizedFleetGPUs = b.totalGPUs(ready)
		return b.clamp(ready)
	}
	if b.checkProposal(desired) {
		return desired
	}

	clamped := b.clamp(desired)
	isOnTheWay := func(i int) bool {
		return min(ready[i], desired[i]) <= clamped[i] &&
			clamped[i] <= max(ready[i], desired[i])
	}
	isBelowMin := ready.atLeast(b.minSizes) != ready
	if isBelowMin || (b.totalGPUs(ready) < b.maxGPUs && isOnTheWay(0) && isOnTheWay(1)) {
		return clamped
	}
	return ready
}

// Findings says where the limit decided.
func (b *gpuBudget) Findings() (findings metrics.Findings) {
	raise := advice.On("cluster.scaling.planner.max_gpu_budget", "raise cluster.scaling.planner.max_gpu_budget")
	if b.oversizedFleetGPUs > 0 {
		findings.Add("policy_bounded", "The Planner cut the initial fleet of %d GPUs to its budget of %d: %s.",
			b.oversizedFleetGPUs, b.maxGPUs, raise)
	} else if b.maxDeniedGPUs > 0 {
		findings.Add("policy_bounded", "The Planner wanted %d GPUs, but its budget is %d: %s.",
			b.maxDeniedGPUs, b.maxGPUs, raise)
	}
	return findings
}
