package transform

import (
	"errors"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// Scale repeats each task factor times; a fraction repeats that share of the tasks. Each
// round of copies is rotated within each block of time by a random offset, which keeps the
// span, the bursts and the shape of the load.
func (p *Pool) Scale(factor float64, seed uint64, blockMs float64) (trace.Source, error) {
	total := math.Round(factor * float64(len(p.tasks)))
	if !(total >= 1 && total <= maxTasks) {
		return nil, fmt.Errorf("factor: %g gives %g tasks: want 1 to %d", factor, total, maxTasks)
	}
	l, r := p.timeline(blockMs), arrival.NewRand(seed, "scale")
	draws, byMs := make([]draw, 0, int(total)), make([]float64, len(p.tasks))
	for round := 1; len(draws) < cap(draws); round++ {
		for i := range p.tasks {
			if r.Below(uint64(len(p.tasks)-i)) < uint64(cap(draws)-len(draws)) { // selection sampling
				draws = append(draws, draw{len(draws), i, round, byMs[i]})
			}
		}
		for b, block := range l.blocks {
			offsetMs, endMs := arrival.Micros(r.Float64()*l.blockMs), l.firstMs+float64(float64(b+1)*l.blockMs)
			for _, i := range block {
				if byMs[i] = offsetMs; p.tasks[i].ReleaseMs+offsetMs >= endMs {
					byMs[i] = arrival.Micros(offsetMs - l.blockMs)
				}
			}
		}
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
