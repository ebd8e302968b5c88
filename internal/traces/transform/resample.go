package transform

import (
	"math"
	"sort"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/trace"
)

// Size limits for a result, whose plan is held in memory.
const (
	maxTasks  = 20_000_000
	maxBlocks = 1_000_000
)

// timeline cuts the span of a trace into equal blocks of time.
type timeline struct {
	loose            int // leading conversations that are in no block: untimed ones, or all if the span is 0
	firstMs, blockMs float64
	blocks           [][]int // conversations by the block in which they start
}

// timeline makes blocks of about blockMs. With 0 there are 20, or fewer so that a block
// has 10 tasks on average. The span ends one mean gap after the last task.
func (p *Pool) timeline(all []conversation, blockMs float64) timeline {
	untimed := sort.Search(len(p.tasks), func(i int) bool { return !math.IsNaN(p.tasks[i].ReleaseMs) })
	timed := p.tasks[untimed:]
	n := len(timed)
	if n == 0 || timed[0].ReleaseMs == timed[n-1].ReleaseMs {
		return timeline{loose: len(all)}
	}
	spanMs, count := (timed[n-1].ReleaseMs-timed[0].ReleaseMs)*float64(n)/float64(n-1), min(20, n/10)
	if blockMs > 0 {
		count = int(min(maxBlocks, math.Round(spanMs/blockMs)))
	}
	count = max(count, 1)
	l := timeline{0, timed[0].ReleaseMs, spanMs / float64(count), make([][]int, count)}
	for i, c := range all {
		if c[0] < untimed {
			l.loose++
			continue
		}
		b := min(count-1, int((p.tasks[c[0]].ReleaseMs-l.firstMs)/l.blockMs))
		l.blocks[b] = append(l.blocks[b], i)
	}
	return l
}

// inside returns the shift of a conversation. It is byMs unless later tasks would then leave the span
// and thin out the load: the start then wraps around within the time that leaves room for them.
func (l *timeline) inside(p *Pool, c conversation, byMs float64) float64 {
	startMs, lastMs := p.spanOf(c)
	roomMs, atMs := float64(float64(len(l.blocks))*l.blockMs)-(lastMs-startMs), startMs+byMs-l.firstMs
	if len(c) == 1 || !(atMs > roomMs && roomMs > 0) {
		return byMs
	}
	return arrival.Micros(l.firstMs + math.Mod(atMs, roomMs) - startMs)
}

// Resample fills the span of the trace with blocks of time drawn with replacement (a block
// bootstrap), so bursts survive. A block brings the conversations that start in it. Without times it
// draws single conversations. One that is drawn again is a fresh copy. It also returns the number of
// blocks.
func (p *Pool) Resample(seed uint64, blockMs float64) (src trace.Source, blocks int) {
	all := p.conversations()
	l, r := p.timeline(all, blockMs), arrival.NewRand(seed, "resample")
	copies := make([]int, len(all))
	var draws []draw
	take := func(i int, byMs float64) {
		copies[i]++
		draws = p.draw(draws, all[i], copies[i], l.inside(p, all[i], byMs))
	}
	for range l.loose {
		take(int(r.Below(uint64(l.loose))), 0)
	}
	for loose := len(draws); len(draws) == loose && l.loose < len(all); { // again if only empty blocks were drawn
		for to := range l.blocks {
			from := int(r.Below(uint64(len(l.blocks))))
			for _, i := range l.blocks[from] {
				take(i, arrival.Micros(float64(to-from)*l.blockMs))
			}
		}
	}
	return p.source(draws), len(l.blocks)
}
