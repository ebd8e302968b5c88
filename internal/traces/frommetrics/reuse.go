package frommetrics

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/base/minheap"
)

// link says where the first blocks of a prompt come from.
type link struct {
	from      int32 // an earlier request, or a shared prefix
	blocks    int32
	continued bool // a later prompt takes blocks of this one
}

// turn is the latest request of a conversation.
type turn struct {
	request, input int32
	endMs          int64
}

func (t turn) Before(other turn) bool { return t.endMs < other.endMs }

// paused holds the conversations that can be continued, by the length of their prompt and then the latest first.
type paused []turn

// longestPauseMs is the time after which a conversation is over.
const longestPauseMs = 300_000

func (p paused) find(input int32) int {
	i, _ := slices.BinarySearchFunc(p, input, func(t turn, input int32) int { return cmp.Compare(t.input, input) })
	return i
}

// take removes the conversation whose length is nearest to that of a prompt, by their ratio.
func (p *paused) take(r request) (turn, bool) {
	for len(*p) > 0 {
		all := *p
		i := all.find(r.input)
		shorterIsNearer := i == len(all) || i > 0 && int64(r.input)*int64(r.input) < int64(all[i-1].input)*int64(all[i].input)
		if shorterIsNearer {
			i = all.find(all[i-1].input)
		}
		nearest := all[i]
		*p = slices.Delete(all, i, i+1)
		if r.atMs-nearest.endMs < longestPauseMs {
			return nearest, true
		}
	}
	return turn{}, false
}

// conversations lets a prompt continue a conversation whenever hits are owed.
func (t *Traffic) conversations(blockSize int32) []link {
	const sweepEvery = 1024 // requests, so that the list stays short
	links := make([]link, len(t.requests))
	var running minheap.Of[turn]
	var idle paused
	var owed int64
	for i, r := range t.requests {
		for len(running) > 0 && running[0].endMs < r.atMs {
			ended := running.Pop()
			idle = slices.Insert(idle, idle.find(ended.input), ended)
		}
		if i%sweepEvery == 0 {
			idle = slices.DeleteFunc(idle, func(old turn) bool { return r.atMs-old.endMs >= longestPauseMs })
		}
		running.Push(turn{int32(i), r.input, r.atMs + int64(t.TokenMs*float64(r.output))})
		owed += int64(r.hits)
		if owed <= 0 {
			continue
		}
		if earlier, ok := idle.take(r); ok {
			links[i] = link{from: earlier.request, blocks: min(earlier.input, r.input-1) / blockSize}
			links[earlier.request].continued = links[i].blocks > 0
			owed -= int64(links[i].blocks * blockSize)
		}
	}
	return links
}

// sharedPrefixes lets each prompt begin with as much of a shared prefix as it had hits.
func (t *Traffic) sharedPrefixes(blockSize int32) []link {
	links := make([]link, len(t.requests))
	random := arrival.NewRand(0, "rebuilt.prefix")
	var owed int64
	for i, r := range t.requests {
		owed += int64(r.hits)
		links[i] = link{from: int32(random.Below(uint64(t.Prefixes))), blocks: int32(min(owed, int64(r.input-1))) / blockSize}
		owed -= int64(links[i].blocks * blockSize)
	}
	return links
}

// HitRate returns the share of the prompts' tokens that the servers found in a cache.
func (t *Traffic) HitRate() float64 {
	var hits, prompts int64
	for _, r := range t.requests {
		hits += int64(r.hits)
		prompts += int64(r.input)
	}
	return float64(hits) / float64(prompts)
}

// gatherHits gives the traffic the most reuse that its hits suggest. A router that scatters requests sends a repeat
// to the rank that holds its prefix only by chance.
func (t *Traffic) gatherHits() {
	const mostRepeated = 0.9 // of a prompt
	ranks := max(t.Servers, t.Ranks)
	share := max(t.HitRate(), min(mostRepeated, t.HitRate()*float64(ranks)))
	t.requests = slices.Clone(t.requests)
	for i := range t.requests {
		t.requests[i].hits = int32(share * float64(t.requests[i].input))
	}
	t.Prefixes = min(t.Prefixes*ranks, mostPrefixes*t.Servers)
}

// DropHits makes all prompts differ.
func (t *Traffic) DropHits() {
	for i := range t.requests {
		t.requests[i].hits = 0
	}
}
