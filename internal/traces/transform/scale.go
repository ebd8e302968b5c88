package transform

import (
	"errors"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// Scale repeats each conversation factor times; a fraction repeats that share of the tasks, in whole
// conversations. Each round of copies is rotated within each block of time by a random offset, which
// keeps the span, the bursts and the shape of the load.
func (p *Pool) Scale(factor float64, seed uint64, blockMs float64) (trace.Source, error) {
	total := math.Round(factor * float64(len(p.tasks)))
	if !(total >= 1 && total <= maxTasks) {
		return nil, fmt.Errorf("factor: %g gives %g tasks: want 1 to %d", factor, total, maxTasks)
	}
	all := p.conversations()
	l, r := p.timeline(all, blockMs), arrival.NewRand(seed, "scale")
	draws, byMs := make([]draw, 0, int(total)), make([]float64, len(all))
	for round := 1; (round-1)*len(p.tasks) < int(total); round++ {
		left := len(p.tasks)
		for i, c := range all {
			if int(r.Below(uint64(left))) < int(total)-len(draws) { // selection sampling
				draws = p.draw(draws, c, round, l.inside(p, c, byMs[i]))
			}
			left -= len(c)
		}
		for b, block := range l.blocks {
			offsetMs, endMs := arrival.Micros(r.Float64()*l.blockMs), l.firstMs+float64(float64(b+1)*l.blockMs)
			for _, i := range block {
				byMs[i] = offsetMs
				if p.tasks[all[i][0]].ReleaseMs+offsetMs >= endMs {
					byMs[i] = arrival.Micros(offsetMs - l.blockMs)
				}
			}
		}
	}
	if len(draws) == 0 {
		return nil, fmt.Errorf("factor: %g draws none of the %d conversations: want a larger one, or another seed", factor, len(all))
	}
	return p.source(draws), nil
}

// Faster divides the gaps between tasks by factor. Pauses inside tasks are unchanged.
func Faster(t trace.Trace, factor float64) (trace.Source, error) {
	r := t.Report()
	if r.Untimed > 0 || r.FirstMs == r.LastMs {
		return nil, errors.New("--by: rate: want a trace whose tasks all have arrival times, and not the same one")
	}
	src, err := t.Tasks()
	if err != nil {
		return nil, err
	}
	return tasks.Map(src, func(task *trace.Task) bool {
		since := task.ReleaseMs - r.FirstMs
		tasks.Move(task, since/factor-since)
		return true
	}), nil
}
