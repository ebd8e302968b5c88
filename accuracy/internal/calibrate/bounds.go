package main

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// factorBound holds the tightest floor and ceiling of a group among the cells that share all its terms.
type factorBound struct {
	cell, group    int
	floor, ceiling float64
}

// addUnmeasuredCells adds a cell for each probe on each GPU,
// so that bounds also hold where nothing was measured.
func (d *fitData) addUnmeasuredCells() error {
	for _, engine := range calibratedPresets() {
		for _, gpu := range hardware.All() {
			for _, p := range append([]probeDeployment{
				{"llama-3.1-70b", "nvfp4", 1},
				{"deepseek-v3", "nvfp4 attention=bf16", 1},
			}, probes...) {
				p.tp = 1
				s, err := p.setup(engine, gpu.Name)
				if err != nil {
					return err
				}

				scope := s.Scope()
				d.assignToCell(&s, scope, nil)
				scope.Kind, scope.Format = "", "" // latency.calibration=engine
				d.assignToCell(&s, scope, nil)
			}
		}
	}
	return nil
}

func calibratedPresets() (names []string) {
	for _, e := range roofline.Engines() {
		if e.GraphTokens > 0 {
			names = append(names, e.Name)
		}
	}
	return names
}

// clampsAtOne reports whether a group's law already has the efficiency of the best kernel. The group's factor is then
// clamped at 1 in this cell alone. A barrier would instead raise the factor of every GPU that shares the same terms.
func (c *scopeCell) clampsAtOne(group int) bool { return c.Floors[group] == 1 }

// findBounds rebuilds f.bounds, with one entry for each distinct factor that is not clamped at 1.
func (f *jointFit) findBounds() {
	f.bounds = nil
	indexByKey := map[string]int{}
	var key []byte
	for c := range f.Cells {
		for g, floor := range f.Cells[c].Floors {
			if f.Cells[c].clampsAtOne(g) {
				continue
			}

			// Cells in which the same unknowns scale a group have the same factor, and so share one bound.
			ceiling := cmp.Or(f.Cells[c].Ceilings[g], math.Inf(1))
			key = append(key[:0], byte(g))
			for _, i := range f.cellUnknowns[c] {
				if f.unknowns[i].group == g {
					key = append(key, byte(i), byte(i>>8))
				}
			}

			if i, ok := indexByKey[string(key)]; ok {
				f.bounds[i].floor = max(f.bounds[i].floor, floor)
				f.bounds[i].ceiling = min(f.bounds[i].ceiling, ceiling)
			} else {
				indexByKey[string(key)], f.bounds = len(f.bounds), append(f.bounds, factorBound{c, g, floor, ceiling})
			}
		}
	}
}

// A server runs kernels of many shapes, so its mean efficiency stays below the best kernel's. The loss therefore
// includes a barrier: barrierHeight · exp(−ln(factor / floor) / barrierWidth).
// A ceiling has the same barrier, mirrored.
const barrierHeight, barrierWidth = 3, 0.01

// addBarrier adds the quadratic approximation of the barrier at a floor (sign 1) or a ceiling (sign -1).
// Beyond the limit it continues as a parabola.
func (f *jointFit) addBarrier(e *normalEquations, b *factorBound, limit, sign float64) {
	// Far inside the limit, the barrier is negligible.
	if !(sign*math.Log(f.factors[b.cell][b.group]/limit) < 10*barrierWidth) {
		return
	}

	// With this single part, lnTime returns sign × ln(factor / limit), which is positive inside the limit.
	alone := groupTimes{Cell: b.cell}
	alone.Parts[b.group] = 1 / limit
	inside, slopes := f.lnTime(&alone, sign)
	e.add(
		min(inside, 0)-barrierWidth,
		barrierHeight*math.Exp(-max(inside, 0)/barrierWidth)/(barrierWidth*barrierWidth),
		slopes,
	)
}
