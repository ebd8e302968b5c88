// Package lists has the few operations on slices that package slices lacks.
package lists

import "slices"

// Filter returns the items for which keep is true, or nil.
func Filter[S ~[]T, T any](list S, keep func(T) bool) (filtered S) {
	for _, item := range list {
		if keep(item) {
			filtered = append(filtered, item)
		}
	}
	return filtered
}

// Sum adds numbers in their order.
func Sum[N int | int32 | int64 | float64](list []N) (sum N) {
	for _, n := range list {
		sum += n
	}
	return sum
}

// CommonPrefixLen returns the length of the common prefix of two lists.
func CommonPrefixLen[T comparable](a, b []T) int {
	b = b[:min(len(a), len(b))]
	for i := range b {
		if a[i] != b[i] {
			return i
		}
	}
	return len(b)
}

// AppendMissing appends the items that a list lacks, each once.
func AppendMissing[S ~[]T, T comparable](list S, items ...T) S {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
