package kvcache

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/token"
)

// claimOf holds private pages for the first n tokens of a stream.
func claimOf(r *Radix, stream uint64, n int) *Claim {
	c := &Claim{Content: new(Content)}
	c.Content.Set(token.Stream(stream, n), 0)
	r.Lock(c, r.Match(c.Content, 0))
	r.Grow(c, n)
	return c
}

func cachedStream(r *Radix, stream uint64, n int) *Content {
	c := claimOf(r, stream, n)
	r.Insert(c, n)
	r.Release(c)
	return c.Content
}

// Vectors of AISimulate 0.13's radix cache, on three pages of four tokens.
func TestRadixVectors(t *testing.T) {
	for _, v := range []struct {
		name string
		run  func(r *Radix) []int
		want []int
	}{
		{"pages are taken whole", func(r *Radix) []int {
			c := claimOf(r, 1, 3)
			first := r.Free()
			r.Grow(c, 4)
			second := r.Free()
			claimOf(r, 2, 5)
			return []int{first, second, r.Free()}
		}, []int{8, 8, 0}},
		{"eviction trims a leaf", func(r *Radix) []int {
			c := cachedStream(r, 1, 12)
			r.MakeRoom(1)
			return []int{r.Free(), r.Peek(c, 12)}
		}, []int{4, 8}},
		{"a locked path stays and keeps its time", func(r *Radix) []int {
			old := claimOf(r, 1, 4)
			r.Insert(old, 4)
			r.MakeRoom(12)
			locked, young := r.Peek(old.Content, 4), cachedStream(r, 2, 8)
			r.Release(old)
			r.MakeRoom(4)
			return []int{locked, r.Peek(old.Content, 4), r.Peek(young, 8)}
		}, []int{4, 0, 8}},
		{"both parts of a split keep their time", func(r *Radix) []int {
			old, young := cachedStream(r, 1, 8), cachedStream(r, 2, 4)
			matched := r.Match(old, 7).Len()
			r.MakeRoom(8)
			return []int{matched, r.Peek(old, 8), r.Peek(young, 4)}
		}, []int{4, 0, 4}},
		{"duplicates return to the pool", func(r *Radix) []int {
			cachedStream(r, 1, 4)
			return []int{r.Insert(claimOf(r, 1, 8), 8), r.Free(), r.Locked()}
		}, []int{4, 4, 8}},
	} {
		t.Run(v.name, func(t *testing.T) {
			if got := v.run(NewRadix(3, 4, RadixRules{Trims: true, Extends: true, QuietSplit: true})); !slices.Equal(got, v.want) {
				t.Errorf("got %v, want %v", got, v.want)
			}
		})
	}
}
