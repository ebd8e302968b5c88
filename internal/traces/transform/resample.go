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

// numUntimed counts the tasks without a time, which come first.
func (p *Pool) numUntimed() int {
	return sort.Search(len(p.tasks), func(i int) bool { return !math.IsNaN(p.tasks[i].ReleaseMs) })
}

// timeline makes blocks of about blockMs. With 0 each repetition of the trace has 20, or fewer so that a block
// has 10 tasks on average. The span ends one mean gap after the last task.
func (p *Pool) timeline(all []conversation, blockMs float64) timeline {
	untimed := p.numUntimed()
	timed := p.tasks[untimed:]
	n := len(timed)
	if n == 0 || timed[0].ReleaseMs == timed[n-1].ReleaseMs {
		return timeline{loose: len(all)}
	}
	spanMs := (timed[n-1].ReleaseMs - timed[0].ReleaseMs) * float64(n) / float64(n-1)
	count := p.repetitions * max(1, min(20, n/p.repetitions/10))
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

// followsCurve reports whether the load changes slowly over the blocks, as it does in a day: the blocks
// differ much, and each is like the one before.
func (l *timeline) followsCurve() bool {
	const leastBlocks, leastVariation, leastCorrelation = 8, 0.15, 0.5
	n := float64(len(l.blocks))
	mean := 0.0
	for _, block := range l.blocks {
		mean += float64(len(block)) / n
	}
	var variance, covariance, before float64
	for _, block := range l.blocks {
		deviation := float64(len(block)) - mean
		variance += float64(deviation * deviation)
		covariance += float64(deviation * before)
		before = deviation
	}
	varies := math.Sqrt(variance/n) > leastVariation*mean
	return n >= leastBlocks && varies && covariance > leastCorrelation*variance
}

// Resampled says how a trace was resampled.
type Resampled struct {
	Blocks int
	Local  bool // each block was drawn from its neighbours
}

// Resample fills the span of the trace with blocks of time drawn with replacement (a block
// bootstrap), so bursts survive. A block brings the conversations that start in it. Without times it
// draws single conversations. One that is drawn again is a fresh copy.
//
// A load curve would not survive that, so the blocks of such a trace are shorter, and each is drawn from
// its neighbours (the local block bootstrap of Paparoditis and Politis, 2002).
func (p *Pool) Resample(seed uint64, blockMs float64) (trace.Source, Resampled) {
	const localBlocks, neighbours = 200, 2
	all := p.conversations()
	l, r := p.timeline(all, 0), arrival.NewRand(seed, "resample")
	local := l.followsCurve()
	if local && blockMs == 0 {
		blockMs = l.blockMs * float64(len(l.blocks)) / float64(min(localBlocks, len(p.tasks)/10))
	}
	if blockMs > 0 {
		l = p.timeline(all, blockMs)
	}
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
			first, last := 0, len(l.blocks)-1
			if local {
				first = max(first, to-neighbours)
				last = min(last, to+neighbours)
			}
			from := first + int(r.Below(uint64(last-first+1)))
			for _, i := range l.blocks[from] {
				take(i, arrival.Micros(float64(to-from)*l.blockMs))
			}
		}
	}
	return p.source(draws), Resampled{len(l.blocks), local}
}
