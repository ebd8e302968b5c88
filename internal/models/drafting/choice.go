package drafting

import (
	"maps"
	"slices"
)

const (
	// NearBest is the fraction of the best capacity from which a number of draft tokens counts as equally good.
	NearBest = 0.95
)

// Choose returns the number of draft tokens to configure, or 0 if no number gains. The capacities may have any unit.
// Among the numbers that are nearly the best, it takes the nearest to the measured one, whose length is most certain. Of
// two equally near ones, it takes the one with more capacity, and then the smaller.
func (l Length) Choose(capacityByDrafts map[int]float64) (chosen int) {
	best := 0.0
	for _, capacity := range capacityByDrafts {
		best = max(best, capacity)
	}
	withoutDrafts := capacityByDrafts[0]
	if best <= withoutDrafts {
		return 0
	}

	distance := func(drafts int) int { return max(drafts-l.Drafts, l.Drafts-drafts) }
	for _, drafts := range slices.Sorted(maps.Keys(capacityByDrafts)) {
		capacity := capacityByDrafts[drafts]
		if drafts == 0 || capacity < NearBest*best || capacity < withoutDrafts {
			continue
		}

		winsTie := distance(drafts) == distance(chosen) && capacity > capacityByDrafts[chosen]
		if chosen == 0 || distance(drafts) < distance(chosen) || winsTie {
			chosen = drafts
		}
	}
	return chosen
}
