package kvcache

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/token"
)

var sixBlocks = []uint64{1, 2, 3, 4, 5, 6}

func directoryOf(instances, hostBlocks int) *Directory {
	return NewDirectory(instances, hostBlocks, Visibility{TTLMs: math.Inf(1)})
}

// placeBlocks gives an instance the blocks of sixBlocks by a letter for each: on the device, in the host memory, in both, or neither.
func placeBlocks(d *Directory, instance int32, places string) {
	for i, place := range places {
		from, to := int32(i), int32(i+1)
		if place == 'd' || place == 'b' {
			d.Store(instance, sixBlocks, from, to, 0)
		}
		if place == 'h' || place == 'b' {
			d.Put(instance, sixBlocks, from, to, 0)
		}
	}
}

// hostPlaces has an h for each block of hashes that is in the host memory of instance 0.
func hostPlaces(d *Directory, hashes []uint64) (places string) {
	for i := range int32(len(hashes)) {
		places += string(".h"[d.InHost(0, hashes, i, i+1)])
	}
	return places
}

func listedPrefixLengths(d *Directory, atMs float64) []int32 {
	each := make([]int32, len(d.hosts))
	d.Prefix(each, sixBlocks, 6, atMs)
	return each
}

func TestAHostMemoryExtendsAPrefixFromItsFirstBlockThatLeftTheDevice(t *testing.T) {
	for _, c := range []struct {
		places       string
		prefix, want int32
	}{
		{"ddhh.h", 2, 4},
		{"hhhhhh", 0, 6},
		{"hhhh..", 1, 4},
		{"dd.hhh", 2, 2},
		{"ddhbh.", 2, 5},
		{"ddhdh.", 2, 3},
		{"ddbhh.", 2, 2}, // the prefix is out of date
	} {
		d := directoryOf(2, 9)
		placeBlocks(d, 1, c.places)

		extended := make([]int32, 2)
		d.ExtendInHost([]int32{1, c.prefix}, extended, sixBlocks)

		expect.Same(t, c, extended, []int32{1, c.want})
	}
}

func TestBlocksHaveArrivedIfTheDeviceGotThemSinceALoadBegan(t *testing.T) {
	d := directoryOf(2, 9)
	d.Store(0, sixBlocks, 0, 1, 5)
	d.Store(0, sixBlocks, 1, 5, 10)
	d.Put(0, sixBlocks, 5, 6, 10)
	d.Resume(0, sixBlocks, 3, 1, 10)

	for _, c := range []struct {
		instance, from, blocks int32
		sinceMs                float64
		resumable              bool
		want                   int32
	}{
		{0, 0, 6, 5, false, 5},
		{0, 0, 6, 6, false, 0},
		{0, 1, 5, 10, false, 4},
		{0, 1, 5, 11, false, 0},
		{0, 2, 2, 0, false, 2},
		{1, 0, 6, 0, false, 0},
		{0, 1, 5, 0, true, 2},
		{0, 1, 1, 0, true, 0},
		{0, 3, 2, 0, true, 0},
	} {
		expect.Same(t, c, d.Arrived(c.instance, sixBlocks, Source{From: c.from, Blocks: c.blocks}, c.sinceMs, c.resumable), c.want)
	}
}

func TestAnOfferCopiesWhatOnlyTheDeviceHas(t *testing.T) {
	for _, c := range []struct {
		size         int
		copied, want string
	}{{9, "[3-4 0-1]", "hh.hh."}, {0, "[]", "......"}} {
		d := directoryOf(2, c.size)
		placeBlocks(d, 1, "dddddd")
		placeBlocks(d, 0, "db.dbd")

		var copied []string
		d.Offer(0, sixBlocks, 5, 0, func(from, to int32) {
			copied = append(copied, fmt.Sprint(from, "-", to))
		})

		expect.Same(t, c, copied, c.copied)
		expect.Same(t, c, hostPlaces(d, sixBlocks), c.want)
	}

	d := directoryOf(1, 4)
	placeBlocks(d, 0, "bbdd")

	d.Offer(0, sixBlocks, 4, 0, func(int32, int32) {})
	d.Put(0, []uint64{7}, 0, 1, 0)

	expect.Same(t, "the tail is evicted first", hostPlaces(d, sixBlocks), "hhh...")
}

func TestAPutPublishesOnlyTheBlocksThatFitAndAreNotOnTheDevice(t *testing.T) {
	d := NewDirectory(1, 4, Visibility{TTLMs: 100})
	follower := NewDirectory(1, 0, Visibility{TTLMs: 100})
	d.Watch(follower.Apply)

	expect.Same(t, "added and again", fmt.Sprint(d.Put(0, sixBlocks, 0, 6, 50)), "4 0")
	expect.Same(t, "listed", fmt.Sprint(listedPrefixLengths(d, 149), listedPrefixLengths(follower, 149), listedPrefixLengths(d, 150)), "[4] [4] [0]")
	expect.Same(t, "entries", len(d.entries)-len(d.freeEntries), 1)

	d = NewDirectory(1, 4, Visibility{TTLMs: 100})
	d.Store(0, sixBlocks, 0, 6, 0)
	d.Put(0, sixBlocks, 0, 6, 50)

	expect.Same(t, "on the device", fmt.Sprint(listedPrefixLengths(d, 99), listedPrefixLengths(d, 100), d.Holds(0, sixBlocks, 0, 6)), "[6] [0] 6")
}

func TestACrashedInstanceStaysListedUntilItIsWithdrawn(t *testing.T) {
	d := directoryOf(2, 9)
	d.Grow(2, 2)
	for instance := range int32(4) {
		placeBlocks(d, instance, "bbd")
	}

	d.Wipe(1, 3)
	var held, used []int32
	for instance := range int32(4) {
		held = append(held, d.Holds(instance, sixBlocks, 0, 6))
		used = append(used, d.HostUsed(instance))
	}
	expect.Same(t, "held, in the host, listed", fmt.Sprint(held, used, listedPrefixLengths(d, 10)), "[3 0 0 3] [2 0 0 2] [3 3 3 3]")

	d.visibility.WithdrawMs = 50
	d.Withdraw(1, 3, 10)
	expect.Same(t, "at once", listedPrefixLengths(d, 10), []int32{3, 0, 0, 3})
}

func TestAStateNeedsRoomInTheHostButNotOnAnotherDevice(t *testing.T) {
	resumable := func(d *Directory, s Source) string {
		return fmt.Sprint(d.Resumable([]Source{s}, 0, sixBlocks))
	}
	own, remote := Source{Host: true, From: 1, Blocks: 3}, Source{From: 1, Blocks: 3}

	// Four pinned blocks leave room for two in a host memory of six.
	for size, fits := range map[int32]bool{2: true, 3: false} {
		d := directoryOf(1, 6)
		placeBlocks(d, 0, "bbbb")
		d.Pin(0, sixBlocks, 0, 4)

		d.Resume(0, sixBlocks, 3, size, 0)

		expect.Same(t, size, fmt.Sprintf("%d %t", d.HostUsed(0), resumable(d, own) != "[]"), map[bool]string{true: "6 true", false: "4 false"}[fits])
		expect.Same(t, "the device's", resumable(d, remote), []Source{{From: 1, Blocks: 2}})
	}

	d := directoryOf(1, 8)
	other := []uint64{7, 8, 9}
	d.Put(0, other, 0, 3, 0)
	d.Put(0, sixBlocks, 0, 4, 0)

	d.Resume(0, sixBlocks, 4, 3, 0)
	expect.Same(t, "it evicts just enough", hostPlaces(d, other), "h..")

	d.Resume(0, sixBlocks, 4, 3, 0)
	expect.Same(t, "and only once", hostPlaces(d, other), "h..")

	d.Put(0, []uint64{10, 11, 12, 13, 14}, 0, 5, 0)
	expect.Same(t, "it leaves with its block", fmt.Sprint(hostPlaces(d, sixBlocks), " ", d.HostUsed(0)), "hhh... 8")
}

func TestASourceNamesItsTierAndHolder(t *testing.T) {
	for s, want := range map[Source][2]any{
		{Host: true}:  {HostTier, 1},
		{Store: true}: {StoreTier, 1},
		{Owner: 5}:    {RemoteTier, 5},
	} {
		expect.Same(t, s, [2]any{s.Tier(), s.Holder(1)}, want)
	}
}

func TestPackedHashesMatchBlockByBlock(t *testing.T) {
	packed := func(seq *token.Seq) []uint64 { return seq.Pack(nil, nil, 4) }
	stored := token.Stream(1, 24)
	// The branch shares 12 tokens, which are 3 blocks.
	branch := packed(stored.Extend(12, token.Stream(2, 20)))

	d := directoryOf(1, 9)
	d.Pack()
	d.Put(0, packed(stored), 0, 6, 0)
	extended := make([]int32, 1)
	d.ExtendInHost([]int32{0}, extended, branch)
	expect.Same(t, "directory", fmt.Sprint(d.Holds(0, branch, 0, 8), extended), "3 [3]")

	s := NewStores()
	s.Pack()
	s.Enlarge(0, 99)
	s.Write(0, packed(stored), 0, 6)
	s.Write(0, branch, 0, 2)
	expect.Same(t, "store", []int32{s.Find(0, branch, 0, 8).Blocks, s.Find(0, packed(stored), 0, 6).Blocks}, []int32{3, 6})
}
