package kvcache

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestVictimsLeaveInTheOrderOfTheirKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h victimHeap
		places := make([]int32, 20)
		present := map[int]victim{}
		for range 60 {
			i := rapid.IntRange(0, len(places)-1).Draw(t, "node")
			v := victim{
				major:   rapid.IntRange(0, 5).Draw(t, "rank"),
				minor:   i,
				heapPos: &places[i],
			}
			belongs := rapid.IntRange(0, 3).Draw(t, "belongs") < 3
			h.set(v, belongs)
			delete(present, i)
			if belongs {
				present[i] = v
			}
		}

		for _, want := range slices.SortedFunc(maps.Values(present), func(a, b victim) int { return cmp.Or(a.major-b.major, a.minor-b.minor) }) {
			if h[0] != want {
				t.Fatalf("%+v is next, want %+v", h[0], want)
			}
			h.set(want, false)
		}
		if len(h) > 0 {
			t.Fatalf("%v are left", h)
		}
	})
}

func TestAnAllocationEvictsOnlyIfThatFreesEnough(t *testing.T) {
	r := NewRadix(3, 4, RadixRules{})
	cached := cachedStream(r, 1, 8)
	c := claimOf(r, 2, 0)

	expect.Same(t, "too much", fmt.Sprint(r.Allocate(c, 13), r.Peek(cached, 8)), "false 8")
	expect.Same(t, "the free page", fmt.Sprint(r.Allocate(c, 4), r.Peek(cached, 8)), "true 8")
	expect.Same(t, "all", fmt.Sprint(r.Allocate(c, 12), r.Peek(cached, 8), r.Free(), r.Missing(c, 5)), "true 0 0 0")
}

func TestAnInsertLengthensOnlyALeafOfItsOwn(t *testing.T) {
	for _, c := range []struct {
		extends, shared bool
		nodes           int
	}{{true, false, 1}, {true, true, 2}, {false, false, 2}} {
		r := NewRadix(9, 4, RadixRules{Extends: c.extends})
		content := contentOf(1, 0, 12)
		claim := insertContent(r, content, 4)
		if c.shared {
			insertContent(r, content, 4)
		}
		r.Grow(claim, 12)

		expect.Same(t, c, fmt.Sprint(r.Insert(claim, 12), len(r.children), r.Locked(), r.Evictable()), fmt.Sprint(4, c.nodes, 12, 0))
	}

	off := NewRadix(9, 4, RadixRules{Disabled: true})
	expect.Same(t, "a disabled tree", fmt.Sprint(off.Peek(cachedStream(off, 1, 8), 8), off.Free()), "0 36")
}

func TestASplitRenewsItsNodeUnlessItIsQuiet(t *testing.T) {
	for quiet, want := range map[bool][]int{
		true:  {1, 2, 3, 1},
		false: {2, 1, 3, 1},
	} {
		r := NewRadix(9, 4, RadixRules{QuietSplit: quiet})
		old, young, branch := contentOf(1, 4, 8), contentOf(2, 0, 4), contentOf(3, 4, 8)
		r.Release(insertContent(r, old, 8))
		r.Release(insertContent(r, young, 4))

		c := claimOf(r, 9, 0)
		c.Content = branch
		r.Grow(c, 8)
		r.Insert(c, 8) // it splits the old content after its first page
		r.Release(c)

		var victims []int
		r.Watch(func(c *Content, _, _ int) {
			victims = append(victims, map[*Content]int{old: 1, young: 2, branch: 3}[c])
		})
		r.MakeRoom(r.Size())

		expect.Same(t, quiet, victims, want)
	}
}

func TestOnlyAProperPrefixOfWholePagesIsFavoured(t *testing.T) {
	for tokens, want := range map[int][]int{
		3:  {2, 2, 2},
		4:  {2, 2, 3},
		9:  {2, 3, 2},
		12: {2, 2, 2},
	} {
		r := NewRadix(9, 4, RadixRules{})
		c := &Claim{Content: contentOf(1, 0, 12), Priority: 2}
		r.Lock(c, &r.root)
		r.Grow(c, 12)
		for end := 4; end <= 12; end += 4 {
			r.Insert(c, end)
		}

		r.Favor(c, tokens)

		var priorities []int // from the tip up; a leaf hands its own to its parent when it is evicted
		for n := c.tip; n != &r.root; n = n.parent {
			priorities = append(priorities, n.priority)
		}
		expect.Same(t, tokens, priorities, want)
	}
}

func TestAMatchRenewsItsWindowAndOnePageMore(t *testing.T) {
	// Each content has a node for each page. The pool of windows is full after both.
	r := NewRadix(99, 4, RadixRules{})
	r.AddWindows(8, 24)
	old, young := contentOf(1, 0, 16), contentOf(2, 0, 8)
	for end := 4; end <= 16; end += 4 {
		r.Release(insertContent(r, old, end))
	}
	r.Release(insertContent(r, young, 8))

	r.Match(old, 16)
	r.makeSideRoom(4)
	expect.Same(t, "the first page goes first", fmt.Sprint(resumableEnds(r, old, 8, 12, 16), r.Resumable(young, 8)), "[0 12 16] 8")

	r.makeSideRoom(12)
	expect.Same(t, "then the other content", fmt.Sprint(resumableEnds(r, old, 8, 12, 16), r.Resumable(young, 8)), "[0 12 16] 0")
}

func TestAnInsertGivesBackTheWindowsThatTheTreeHadLost(t *testing.T) {
	r := NewRadix(99, 4, RadixRules{})
	r.AddWindows(8, 99)
	content := contentOf(1, 0, 24)
	insert := func(retired int) {
		c := claimOf(r, 9, 0)
		c.Content = content
		r.Grow(c, 24)
		r.Retire(c, retired)
		r.Insert(c, 24)
		r.Release(c)
	}

	// The pool of windows has 96 tokens in whole pages.
	insert(16)
	expect.Same(t, "the last window", fmt.Sprint(resumableEnds(r, content, 24, 20), r.Side().Free()), "[24 0] 88")

	insert(8)
	expect.Same(t, "from the third page on", fmt.Sprint(resumableEnds(r, content, 20, 16, 12), r.Side().Free(), r.Side().Available()), "[20 16 0] 80 96")
}

func TestALockedStateIsNotSuperseded(t *testing.T) {
	r := NewRadix(99, 4, RadixRules{})
	r.AddStates(5)
	turns := contentOf(1, 0, 16)
	reader := insertContent(r, turns, 8)
	c := insertContent(r, turns, 12)

	r.Grow(c, 16)
	r.HoldStates(c, 1)
	r.Insert(c, 16)
	expect.Same(t, "states", resumableEnds(r, turns, 8, 12, 16), []int{8, 12, 16})

	r.Match(turns, 4) // it splits the reader's node
	r.Release(reader)
	r.Release(c)
	expect.Same(t, "all are unlocked", r.Side().Available(), 5)
}
