package minheap

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type intItem int

func (a intItem) Before(b intItem) bool { return a < b }

func TestTheLeastItemComesFirstAfterAnyChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h Of[intItem]
		var inHeap []intItem
		drop := func(n intItem) {
			at := slices.Index(inHeap, n)
			inHeap = slices.Delete(inHeap, at, at+1)
		}
		items := rapid.SliceOfN(rapid.IntRange(0, 30), 10, 100).Draw(t, "items")

		// An item's value also chooses the change: a removal, a replacement or a push.
		for _, n := range items {
			switch at := n % max(1, len(h)); {
			case len(h) > 0 && n%5 == 0:
				drop(h.Remove(at))
				continue
			case len(h) > 0 && n%5 == 1:
				drop(h[at])
				h[at] = intItem(n)
				h.Fix(at)
			default:
				h.Push(intItem(n))
			}
			inHeap = append(inHeap, intItem(n))
		}

		slices.Sort(inHeap)
		for _, want := range inHeap {
			if got := h.Pop(); got != want {
				t.Fatalf("got %d, want %d of %v", got, want, inHeap)
			}
		}
		if len(h) > 0 {
			t.Fatalf("%v are left", h)
		}
	})
}
