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
	heap.Remove((*heapAdapter[T])(h), i)
	return item
}

// Fix moves the item at an index to its place, after it has changed.
func (h *Of[T]) Fix(i int) { heap.Fix((*heapAdapter[T])(h), i) }

// heapAdapter implements [heap.Interface]. No item passes through its Push and Pop, because that would allocate.
type heapAdapter[T Item[T]] []T

func (h *heapAdapter[T]) Len() int { return len(*h) }
func (h *heapAdapter[T]) Less(i, j int) bool {
	return (*h)[i].Before((*h)[j])
}

func (h *heapAdapter[T]) Swap(i, j int) {
	(*h)[i], (*h)[j] = (*h)[j], (*h)[i]
}

func (h *heapAdapter[T]) Push(item any) { *h = append(*h, item.(T)) }

func (h *heapAdapter[T]) Pop() any {
	*h = slices.Delete(*h, len(*h)-1, len(*h))
	return nil
}
