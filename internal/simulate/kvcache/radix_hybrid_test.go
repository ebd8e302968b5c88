package kvcache

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// contentOf returns so many tokens that differ from those of other contents from a position on.
func contentOf(name uint32, shared, n int) *Content {
	ids := make([]uint32, n)
	for i := shared; i < n; i++ {
		ids[i] = name
	}

	c := new(Content)
	c.Set(token.IDs(ids), 0)
	return c
}

// insertContent returns a claim that has put a content into the tree.
func insertContent(r *Radix, content *Content, n int) *Claim {
	c := &Claim{Content: content}
	r.Lock(c, r.Match(content, n))
	r.Grow(c, n)
	if r.sidePool != nil && !r.hasWindows {
		r.HoldStates(c, 1)
	}
	r.Insert(c, n)
	return c
}

func resumableEnds(r *Radix, c *Content, limits ...int) (ends []int) {
	for _, limit := range limits {
		ends = append(ends, r.Resumable(c, limit))
	}
	return ends
}

func windowedRadix() *Radix {
	r := NewRadix(25, 4, RadixRules{})
	r.AddWindows(8, 42)
	return r
}

func TestAClaimLocksOnlyItsLastWindow(t *testing.T) {
	r := windowedRadix()
	s := r.Side()

	c := insertContent(r, contentOf(1, 0, 24), 24)
	expect.Equal(t, "size in whole pages", s.Size(), 40)
	expect.Equal(t, "free", s.Free(), 40-24)
	expect.Equal(t, "available: all but one window", s.Available(), 40-8)
	expect.Equal(t, "owned", s.Owned(c), 0)
	expect.Same(t, "all windows", resumableEnds(r, c.Content, 24, 20, 4), []int{24, 20, 4})
	resumable, locked := r.ResumableLocked(c.Content, 20)
	expect.Equal(t, "resumable", resumable, 20)
	expect.Equal(t, "locked", locked, 20)

	other := claimOf(r, 2, 0)
	expect.Same(t, "more than is available", r.Allocate(other, 33), false)
	expect.Same(t, "all that is", r.Allocate(other, 32), true)
	expect.Same(t, "the last window stays", resumableEnds(r, c.Content, 24, 20, 4), []int{24, 0, 0})
	expect.Equal(t, "and so do the pages", r.Peek(c.Content, 20), 20)
	expect.Equal(t, "free tokens", r.Free(), 100-24-32)
	expect.Equal(t, "free window tokens", s.Free(), 0)

	r.Release(other)
	r.Release(c)
	resumable, locked = r.ResumableLocked(c.Content, 24)
	expect.Equal(t, "resumable after the release", resumable, 24)
	expect.Equal(t, "locked after the release", locked, 0)

	expect.Equal(t, "room for all window tokens", r.MakeRoom(40), true)
	expect.Equal(t, "a leaf loses its pages with its window", r.Peek(c.Content, 24), 16)
	expect.Equal(t, "room for one more", r.MakeRoom(41), false)
}

func TestRetiredWindowsNeverEnterTheTree(t *testing.T) {
	r := windowedRadix()
	c := claimOf(r, 1, 24)

	r.Retire(c, 13)
	r.Retire(c, 5)
	expect.Equal(t, "retired in whole pages", c.Retired(), 12)
	expect.Equal(t, "owned", r.Side().Owned(c), 12)
	expect.Equal(t, "free", r.Side().Free(), 28)

	r.Insert(c, 24)
	expect.Same(t, "a window needs 8 tokens after those", resumableEnds(r, c.Content, 24, 20, 16), []int{24, 20, 0})

	receiver := claimOf(r, 2, 0)
	r.Retire(receiver, 40)
	r.Grow(receiver, 47)
	expect.Equal(t, "the receiver's tokens", receiver.Held(), 48)
	expect.Equal(t, "its window tokens", r.Side().Owned(receiver), 8)
	expect.Equal(t, "free window tokens", r.Side().Free(), 20)
}

func TestAPathKeepsItsLastStatesAndThoseAtForks(t *testing.T) {
	for fork, want := range map[bool][]int{
		false: {0, 0, 16, 24},
		true:  {0, 8, 16, 24},
	} {
		r := NewRadix(99, 4, RadixRules{})
		r.AddStates(5)
		turns := contentOf(1, 8, 24)

		r.Release(insertContent(r, turns, 8))
		if fork {
			r.Release(insertContent(r, contentOf(2, 8, 12), 12))
		}
		r.Release(insertContent(r, turns, 16))
		r.Release(insertContent(r, turns, 24))

		expect.Same(t, fork, resumableEnds(r, turns, 7, 15, 23, 24), want)
		expect.Same(t, "all are unlocked", r.Side().Available(), 5)
	}
}

func TestAPathLosesTheStatesAboveItsLimit(t *testing.T) {
	for limit, wantEnds := range map[StatesPerPath][]int{
		OneState:  {0, 0, 0, 32},
		TwoStates: {0, 0, 24, 32},
		AllStates: {8, 16, 24, 32},
	} {
		r := NewRadix(99, 4, RadixRules{StatesPerPath: limit})
		r.AddStates(5)
		turns := contentOf(1, 0, 32)

		// A request that resumes from a state locks it, which would hide the limit.
		for end := 8; end <= 32; end += 8 {
			c := &Claim{Content: turns}
			r.Lock(c, r.Match(turns, 0))
			r.Grow(c, end)
			r.HoldStates(c, 1)
			r.Insert(c, end)
			r.Release(c)
		}

		expect.Same(t, limit, resumableEnds(r, turns, 8, 16, 24, 32), wantEnds)
	}
}

func TestTheLeastRecentlyUsedStateGoesFirst(t *testing.T) {
	r := NewRadix(99, 4, RadixRules{})
	r.AddStates(3)
	a, b := contentOf(1, 0, 8), contentOf(2, 0, 8)
	r.Release(insertContent(r, a, 8))
	r.Release(insertContent(r, b, 8))
	expect.Same(t, "the first half has no state", r.Match(a, 4).Len(), 0)

	r.Refresh(a, 8, &Bookmark{})
	c := claimOf(r, 3, 0)
	expect.Equal(t, "one is free, and one evicted", r.HoldStates(c, 2), true)
	expect.Equal(t, "the refreshed state", r.Resumable(a, 8), 8)
	expect.Equal(t, "the other state", r.Resumable(b, 8), 0)

	expect.Equal(t, "more than there are", r.HoldStates(c, 4), false)
	expect.Equal(t, "owned", r.Side().Owned(c), 2)

	r.Shrink(c)
	expect.Same(t, "free", r.Side().Free(), 3)
}

func TestABookmarkFollowsTheTree(t *testing.T) {
	r := NewRadix(99, 4, RadixRules{})
	waiting := contentOf(1, 16, 16)
	var b Bookmark

	for _, shared := range []int{4, 4, 12} {
		r.Release(insertContent(r, contentOf(2, shared, 16), 16))
		r.Refresh(waiting, 16, &b)
		expect.Same(t, "after an insert", b.node.Len(), shared)
	}

	r.MakeRoom(r.Size())
	r.Refresh(waiting, 16, &b)
	expect.Same(t, "after an eviction", b.node.Len(), 0)
}

func TestEachOrderEvictsItsOwnVictim(t *testing.T) {
	// The first content is the oldest and has 3 inserts, the second has 2 and a priority, and the third has 1.
	for order, want := range map[Eviction][]int{
		LRU:        {1, 2, 3},
		LFU:        {3, 2, 1},
		SLRU:       {3, 1, 2},
		ByPriority: {1, 3, 2},
	} {
		r := NewRadix(3, 4, RadixRules{Eviction: order})
		names := map[*Content]int{}
		for name := 1; name <= 3; name++ {
			content := contentOf(uint32(name), 0, 4)
			names[content] = name
			for range 4 - name {
				c := insertContent(r, content, 4)
				c.Priority = 1 - name%2
				r.Insert(c, 4)
				r.Release(c)
			}
		}

		var victims []int
		r.Watch(func(c *Content, _, _ int) { victims = append(victims, names[c]) })
		r.MakeRoom(12)

		expect.Same(t, order, victims, want)
	}
}

func TestAFavouredPrefixOutlivesItsRemainder(t *testing.T) {
	r := NewRadix(10, 3, RadixRules{Eviction: ByPriority})
	first := insertContent(r, contentOf(1, 0, 12), 12)
	r.Favor(first, 7)
	r.Release(first)
	r.Release(insertContent(r, contentOf(2, 0, 12), 12))

	r.MakeRoom(24)
	expect.Equal(t, "left, in pages of 3", r.Peek(first.Content, 12), 6)
	expect.Equal(t, "evictable", r.Evictable(), 6)
	expect.Equal(t, "7 tokens in whole pages", r.Up(7), 9)

	trimming := NewRadix(3, 4, RadixRules{Trims: true})
	content := cachedStream(trimming, 1, 12)
	trimming.MakeRoom(3)
	expect.Same(t, "only the last page", trimming.Peek(content, 12), 8)
}

func TestClaimsAreOrderedAndChargedByTheirSharedPaths(t *testing.T) {
	r := NewRadix(99, 4, RadixRules{})
	claims := []*Claim{
		insertContent(r, contentOf(1, 0, 4), 4),
		insertContent(r, contentOf(2, 8, 12), 12),
		insertContent(r, contentOf(3, 8, 8), 8),
		insertContent(r, contentOf(4, 8, 16), 16),
	}
	var tips []*Prefix
	for _, c := range claims {
		tips = append(tips, c.tip)
	}

	expect.Same(t, "the shared subtree first, and its own tip last", r.HeaviestFirst(tips), []int{1, 3, 2, 0})
	expect.Same(t, "the last holder has the shared tokens", r.LastUse(claims), []int{4, 4, 0, 16})
	expect.Equal(t, "an unshared claim is alone", claims[0].Alone(), true)
	expect.Equal(t, "a shared claim is alone", claims[2].Alone(), false)
}
