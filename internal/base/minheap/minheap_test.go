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
		var held []intItem
		drop := func(n intItem) { held = slices.Delete(held, slices.Index(held, n), slices.Index(held, n)+1) }
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 30), 10, 100).Draw(t, "items") {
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
			held = append(held, intItem(n))
		}

		slices.Sort(held)
		for _, want := range held {
			if got := h.Pop(); got != want {
				t.Fatalf("got %d, want %d of %v", got, want, held)
			}
		}
		if len(h) > 0 {
			t.Fatalf("%v are left", h)
		}
	})
}
