package fleet

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
)

// gpuBudget keeps the Planner's pools within its GPUs (dynamo/planner/core/budget.py).
type gpuBudget struct {
	maxGPUs                   int // negative means unlimited
	gpusPerInstance, minSizes poolCounts

	// maxDeniedGPUs is the size of the largest proposal that exceeded the budget. oversizedFleetGPUs is the size of a
	// ready fleet that exceeded the budget. Both are for the findings, and stay 0 if the case never occurs.
	maxDeniedGPUs, oversizedFleetGPUs int
}

func (b *gpuBudget) totalGPUs(n poolCounts) int {
	return n[0]*b.gpusPerInstance[0] + n[1]*b.gpusPerInstance[1]
}

func (b *gpuBudget) canAfford(n poolCounts) bool {
	return b.maxGPUs < 0 || b.totalGPUs(n) <= b.maxGPUs
}

func (b *gpuBudget) isPair() bool { return b.gpusPerInstance[1] > 0 }

// checkProposal returns true if a proposal is within the budget. Otherwise it updates maxDeniedGPUs.
func (b *gpuBudget) checkProposal(desired poolCounts) bool {
	if !b.canAfford(desired) {
		b.maxDeniedGPUs = max(b.maxDeniedGPUs, b.totalGPUs(desired))
	}
	return b.canAfford(desired)
}

// clamp scales sizes that exceed the budget down until they fit. The decode pool may use the GPUs that the prefill pool
// leaves, but does not grow (Dynamo's proportional_clamp_pair).
func (b *gpuBudget) clamp(n poolCounts) poolCounts {
	first := (b.maxGPUs - b.minSizes[1]*b.gpusPerInstance[1]) / b.gpusPerInstance[0]
	if !b.isPair() {
		return poolCounts{first}
	}

	scale := float64(b.maxGPUs) / float64(b.totalGPUs(n))
	first = max(b.minSizes[0], min(first, int(float64(n[0])*scale)))
	second := (b.maxGPUs - first*b.gpusPerInstance[0]) / b.gpusPerInstance[1]
	second = max(b.minSizes[1], min(second, n[1]))
	return poolCounts{first, second}
}

// fitToBudget moves the sizes from ready towards desired, as far and as evenly as the budget allows. If the pools move
// in opposite directions, both move or neither does (Dynamo's fit_directional_budget_pair).
func (b *gpuBudget) fitToBudget(ready, desired poolCounts) poolCounts {
	if b.checkProposal(desired) {
		return desired
	}

	opposed := (desired[0]-ready[0])*(desired[1]-ready[1]) < 0
	fullMove := distance(ready, desired)

	// Try all affordable sizes between ready and desired. The score prefers the largest total change, and then the
	// change whose proportions are closest to fullMove.
	best := ready
	var bestScore []int
	for first := min(ready[0], desired[0]); first <= max(ready[0], desired[0]); first++ {
		for n := (poolCounts{first, min(ready[1], desired[1])}); n[1] <= max(ready[1], desired[1]) && b.canAfford(n); n[1]++ {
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
	return poolCounts{max(a[0]-b[0], b[0]-a[0]), max(a[1]-b[1], b[1]-a[1])}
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
		return min(ready[i], desired[i]) <= clamped[i] && clamped[i] <= max(ready[i], desired[i])
	}
	isBelowMin := ready.atLeast(b.minSizes) != ready
	if isBelowMin || (b.totalGPUs(ready) < b.maxGPUs && isOnTheWay(0) && isOnTheWay(1)) {
		return clamped
	}
	return ready
}

// Findings warns if the budget cut the initial fleet or denied a proposal.
func (b *gpuBudget) Findings() (findings metrics.Findings) {
	if b.oversizedFleetGPUs > 0 {
		findings.Add("policy_bounded", "The Planner cut the initial fleet of %d GPUs to its max_gpu_budget of %d.",
			b.oversizedFleetGPUs, b.maxGPUs)
	} else if b.maxDeniedGPUs > 0 {
		findings.Add("policy_bounded", "The Planner wanted %d GPUs, but its max_gpu_budget is %d.",
			b.maxDeniedGPUs, b.maxGPUs)
	}
	return findings
}
