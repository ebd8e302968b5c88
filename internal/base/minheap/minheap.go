// Package minheap is [container/heap] for a slice of items that order themselves.
package minheap

import (
	"container/heap"
	"slices"
)

// Item is what a heap holds.
type Item[T any] interface{ Before(other T) bool }

// Of is a binary heap whose first item comes before all others. The zero value is empty.
type Of[T Item[T]] []T

// Push adds an item.
func (h *Of[T]) Push(item T) {
	*h = append(*h, item)
	h.Fix(len(*h) - 1)
}

// Pop removes and returns the first item.
func (h *Of[T]) Pop() T { return h.Remove(0) }

// Remove removes and returns the item at an index.
func (h *Of[T]) Remove(i int) T {
	item := (*h)[i]
	heap.Remove((*order[T])(h), i)
	return item
}

// Fix moves the item at an index to its place, after it has changed.
func (h *Of[T]) Fix(i int) { heap.Fix((*order[T])(h), i) }

// order implements [heap.Interface]. No item passes through its Push and Pop, because that would allocate.
type order[T Item[T]] []T

func (o *order[T]) Len() int           { return len(*o) }
func (o *order[T]) Less(i, j int) bool { return (*o)[i].Before((*o)[j]) }
func (o *order[T]) Swap(i, j int)      { (*o)[i], (*o)[j] = (*o)[j], (*o)[i] }
func (o *order[T]) Push(item any)      { *o = append(*o, item.(T)) }

func (o *order[T]) Pop() any {
	*o = slices.Delete(*o, len(*o)-1, len(*o))
	return nil
}
