package cluster

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// barrier prices the steps of an instance with several data-parallel ranks. The ranks run each step together, so the
// barrier also sums up how long they wait for the slowest one.
type barrier struct {
	waitMs  float64            // total over all ranks and scheduled steps
	planned []float64          // the wait of each planned step
	passes  []latency.Pass     // this and the following fields are buffers
	alone   latency.Pass       // a rank's work without its padding
	costs   []latency.Duration // pass time of each rank alone
	own     [maxPlanned]float64
	waits   [maxPlanned]float64
}

// rankPasses lists the work of all ranks.
func (b *barrier) rankPasses(first *latency.Pass, peers []latency.Pass) []latency.Pass {
	b.passes = append(append(b.passes[:0], *first), peers...)
	return b.passes
}

// unpadded returns a rank's own work, without the padding to the token count of the step's largest rank.
func (b *barrier) unpadded(p *latency.Pass) *latency.Pass {
	if p.Padded == 0 {
		return p
	}
	b.alone = *p
	b.alone.Padded = 0
	return &b.alone
}

// cost prices the scheduled step, and adds the ranks' waits in it to the total.
func (b *barrier) cost(pricer latency.Pricer, ranks []latency.Pass) (latency.Duration, error) {
	step, err := pricer.Step(ranks, b.costs)
	if err != nil {
		return step, err
	}
	var slowestMs, sumMs float64
	for _, own := range b.costs {
		ms := own.Ms()
		sumMs += ms
		if ms > slowestMs {
			slowestMs = ms
		}
	}
	b.waitMs += waitMs(len(ranks), slowestMs, sumMs, step.Ms())
	return step, nil
}

// decodes writes the duration of each step of a stretch to dst. It keeps the ranks' waits aside, because the steps may
// never run; commit counts them. The results are bit-identical to those of [barrier.cost].
func (b *barrier) decodes(m latency.Model, s *engine.Stretch, dst []float64) error {
	ranks := b.rankPasses(&s.First, s.Peers)
	own := b.own[:len(dst)]
	sums := b.waits[:len(dst)]
	clear(dst)
	clear(sums)
	// Price each rank alone. For each step, dst gets the longest of the ranks' times, and sums gets their total.
	for r := range ranks {
		if ranks[r].Idle() {
			continue
		}
		if err := m.Decodes(b.unpadded(&ranks[r]), own); err != nil {
			return err
		}
		for i, ms := range own {
			sums[i] += ms
			if ms > dst[i] {
				dst[i] = ms
			}
		}
	}
	slowest := own // the buffer is free again
	copy(slowest, dst)
	if _, grouped := m.(latency.Grouped); grouped { // the ranks share expert layers, so price each step as a whole
		if err := latency.StepDecodes(m, ranks, dst); err != nil {
			return err
		}
	}
	for i := range sums {
		sums[i] = waitMs(len(ranks), slowest[i], sums[i], dst[i])
	}
	b.planned = sums
	return nil
}

// waitMs returns the total time that the ranks wait in a step of stepMs. slowestMs is the longest of the times that
// each rank would take alone, and sumMs is their sum. Each rank waits for the difference to the slowest.
//
// A rank's time alone prices the expert layers as if all ranks had its work. The real step can thus be shorter than
// the slowest rank alone, and the wait then shrinks in proportion.
func waitMs(ranks int, slowestMs, sumMs, stepMs float64) float64 {
	ms := max(0, float64(float64(ranks)*slowestMs)-sumMs)
	if stepMs < slowestMs {
		return ms * stepMs / slowestMs
	}
	return ms
}

// commit counts the waits of the first n planned steps.
func (b *barrier) commit(n int) {
	for _, ms := range b.planned[:n] {
		b.waitMs += ms
	}
	b.planned = b.planned[n:]
}
