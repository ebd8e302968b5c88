package space

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// GroupBy divides a list by a key. Groups are in the order of their first members.
func GroupBy[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
	place := map[K]int{}
	for _, item := range list {
		k := key(item)
		if _, known := place[k]; !known {
			place[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[place[k]] = append(groups[place[k]], item)
	}
	return groups
}

// Distinct returns the first item of a list with each key.
func Distinct[T any, K comparable](list []T, key func(T) K) (first []T) {
	for _, same := range GroupBy(list, key) {
		first = append(first, same[0])
	}
	return first
}

// OneIf returns 1 if a condition holds, and otherwise 0. Sorting by it puts the items for which it holds last.
func OneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// OfKind returns the shapes that have one kind of pools.
func OfKind(shapes []*Shape, k Kind) []*Shape {
	return lists.Filter(shapes, func(h *Shape) bool { return h.Kind == k })
}

// HasUsualRouter reports whether some shapes include one that can stand for those with other routers, as
// [Candidate.IsRedundant] needs.
func HasUsualRouter(shapes []*Shape) bool {
	return slices.ContainsFunc(shapes, func(h *Shape) bool { return !h.otherRouter })
}

// Combinable divides pairs into groups within which any prefill part goes with any decode part.
func Combinable(pairs []*Shape) [][]*Shape {
	return GroupBy(pairs, func(h *Shape) *commonChoice { return h.parts[Prefill].common })
}
