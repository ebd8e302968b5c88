package recommend

import (
	"slices"
)

// groupBy divides a list by a key. Groups are in the order of their first members.
func groupBy[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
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

// distinct returns the first item of a list with each key.
func distinct[T any, K comparable](list []T, key func(T) K) (first []T) {
	for _, same := range groupBy(list, key) {
		first = append(first, same[0])
	}
	return first
}

// oneIf returns 1 if a condition holds, and otherwise 0. Sorting by it puts the items for which it holds last.
func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// where returns the shapes that have a property.
func where(shapes []*shape, holds func(*shape) bool) (list []*shape) {
	for _, h := range shapes {
		if holds(h) {
			list = append(list, h)
		}
	}
	return list
}

func ofKind(shapes []*shape, k kind) []*shape {
	return where(shapes, func(h *shape) bool { return h.kind == k })
}

func hasUsualRouter(shapes []*shape) bool {
	return slices.ContainsFunc(shapes, func(h *shape) bool { return !h.otherRouter })
}

// combinable divides pairs into groups within which any prefill part goes with any decode part.
func combinable(pairs []*shape) [][]*shape {
	return groupBy(pairs, func(h *shape) *commonChoice { return h.parts[prefill].common })
}
