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
	loose            int // leading tasks that are in no block: untimed ones, or all if the span is 0
	firstMs, blockMs float64
	blocks           [][]int // task indices by block
}

// timeline makes blocks of about blockMs. With 0 there are 20, or fewer so that a block
// has 10 tasks on average. The span ends one mean gap after the last task.
func (p *Pool) timeline(blockMs float64) timeline {
	untimed := sort.Search(len(p.tasks), func(i int) bool { return !math.IsNaN(p.tasks[i].ReleaseMs) })
	timed := p.tasks[untimed:]
	n := len(timed)
	if n == 0 || timed[0].ReleaseMs == timed[n-1].ReleaseMs {
		return timeline{loose: len(p.tasks)}
	}
	spanMs, count := (timed[n-1].ReleaseMs-timed[0].ReleaseMs)*float64(n)/float64(n-1), min(20, n/10)
	if blockMs > 0 {
		count = int(min(maxBlocks, math.Round(spanMs/blockMs)))
	}
	count = max(count, 1)
	l := timeline{untimed, timed[0].ReleaseMs, spanMs / float64(count), make([][]int, count)}
	for i, t := range timed {
		b := min(count-1, int((t.ReleaseMs-l.firstMs)/l.blockMs))
		l.blocks[b] = append(l.blocks[b], untimed+i)
	}
	return l
}

// Resample fills the span of the trace with blocks of time drawn with replacement (a block
// bootstrap), so bursts survive. Without times it draws single tasks. A task that is drawn
// again is a fresh copy. It also returns the number of blocks.
func (p *Pool) Resample(seed uint64, blockMs float64) (src trace.Source, blocks int) {
	l, r := p.timeline(blockMs), arrival.NewRand(seed, "resample")
	copies := make([]int, len(p.tasks))
	var draws []draw
	take := func(task int, byMs float64) {
		copies[task]++
		draws = append(draws, draw{len(draws), task, copies[task], byMs})
	}
	for range l.loose {
		take(int(r.Below(uint64(l.loose))), 0)
	}
	for len(draws) == l.loose && l.blocks != nil { // again if only empty blocks were drawn
		for to := range l.blocks {
			from := int(r.Below(uint64(len(l.blocks))))
			for _, task := range l.blocks[from] {
				take(task, arrival.Micros(float64(to-from)*l.blockMs))
			}
		}
	}
	return p.source(draws), len(l.blocks)
}
