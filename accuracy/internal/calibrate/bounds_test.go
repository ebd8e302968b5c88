package main

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestALawAtItsBestHoldsUpNoOtherGPUsFactor(t *testing.T) {
	p := &jointFit{
		fitData: &fitData{Cells: []scopeCell{
			{Floors: [numGroups]float64{1}},
			{Floors: [numGroups]float64{0.8}},
		}},
		cellUnknowns: make([][]int, 2),
		factors:      [][numGroups]float64{{0.9}, {0.9}},
	}

	p.findBounds()
	for _, b := range p.bounds {
		if b.group == 0 {
			expect.Same(t, "the shared floor", b.floor, 0.8)
		}
	}

	ln, slopes := p.lnTime(&groupTimes{Parts: [numGroups]float64{1}}, 1)
	expect.Same(t, "the clamped time and its slope", [2]float64{ln, slopes.byGroup[0]}, [2]float64{})
}
