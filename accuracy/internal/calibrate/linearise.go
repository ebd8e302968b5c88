package main

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/linear"
)

// slopes holds the derivatives of a residual with respect to ln(factor) of each group in a cell.
type slopes struct {
	cell int
	by   [groups]float64
}

// block sums the normal equations of a pair of cells by group. Many residuals share a pair, so this is
// much less work than adding each to those of the unknowns.
type block struct {
	cells    [2]int
	normal   [groups][groups]float64
	gradient [groups]float64 // only if the cells are the same
}

// equations collects the residuals of one step.
type equations struct {
	blocks []*block
	index  map[[2]int]*block
}

// add adds weight × residual² to the loss.
func (e *equations) add(residual, weight float64, all ...slopes) {
	for i := range all {
		for j := range all {
			a, b := &all[i], &all[j]
			cells := [2]int{a.cell, b.cell}
			sum := e.index[cells]
			if sum == nil {
				sum = &block{cells: cells}
				e.index[cells], e.blocks = sum, append(e.blocks, sum)
			}
			for g, slope := range a.by {
				if i == j {
					sum.gradient[g] += weight * slope * residual
				}
				for h := 0; h < groups && slope != 0; h++ {
					sum.normal[g][h] += weight * slope * b.by[h]
				}
			}
		}
	}
}

// lnTime returns times × ln(time) and its derivatives.
func (p *problem) lnTime(t *timed, times float64) (float64, slopes) {
	s, ms := slopes{cell: t.Cell}, 0.0
	for g, f := range &p.factors[t.Cell] {
		if f < 1 && p.Cells[t.Cell].clamps(g) {
			ms += t.Parts[g]
			continue
		}
		s.by[g] = f * t.Parts[g]
		ms += s.by[g]
	}
	for g := range s.by {
		s.by[g] *= times / ms
	}
	return times * math.Log(ms), s
}

// lnSample returns ln(predicted time) and its derivatives.
func (p *problem) lnSample(s *sample) (float64, []slopes) {
	passMs, all := s.PassMs, make([]slopes, len(s.Pools))
	for i := range s.Pools {
		var ln float64
		ln, all[i] = p.lnTime(&s.Pools[i], s.Powers[i])
		passMs *= math.Exp(ln)
	}
	frontMs := p.factors[s.Front.Cell][groups-1] * s.Front.Parts[groups-1]
	ms := passMs + frontMs + s.OtherMs
	for i := range all {
		for g := range groups {
			all[i].by[g] *= passMs / ms
		}
	}
	all[0].by[groups-1] = frontMs / ms
	return math.Log(ms), all
}

// linearise makes the normal equations of priors, samples, bounds and orders.
func (p *problem) linearise(wider float64) {
	p.normal, p.gradient = linear.Square(len(p.unknowns)), make([]float64, len(p.unknowns))
	for i, u := range p.unknowns {
		p.normal[i][i], p.gradient[i] = 1/(u.width*u.width), u.value/(u.width*u.width)
	}
	e := &equations{index: map[[2]int]*block{}}
	for i, s := range p.used {
		ln, all := p.lnSample(s)
		r := ln - math.Log(s.Ms)
		z := r / s.Sigma / wider
		e.add(r, p.weights[i]*(freedom+1)/(freedom+z*z)/(s.Sigma*s.Sigma), all...)
	}
	for i := range p.bounds {
		b := &p.bounds[i]
		p.addBarrier(e, b, b.floor, 1)
		p.addBarrier(e, b, b.ceiling, -1)
	}
	for i := range p.orders {
		o := &p.orders[i]
		fast, up := p.lnTime(&o.Fast, 1)
		slow, down := p.lnTime(&o.Slow, -1)
		if r := fast + slow - math.Log(o.Most); r > 0 {
			e.add(r, 1/(orderSoftness*orderSoftness), up, down)
		}
	}
	for _, b := range e.blocks {
		p.expand(b)
	}
}

// expand adds a block to the equations of its cells' unknowns.
func (p *problem) expand(b *block) {
	for _, i := range p.cellUnknowns[b.cells[0]] {
		g := p.unknowns[i].group
		p.gradient[i] += b.gradient[g]
		if b.normal[g] == [groups]float64{} {
			continue
		}
		for _, j := range p.cellUnknowns[b.cells[1]] {
			if j > i {
				break
			}
			p.normal[i][j] += b.normal[g][p.unknowns[j].group]
		}
	}
}
