package main

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
)

// speeds are the output tokens a second for each user that a deployment is asked to reach.
var speeds = []float64{20, 30, 40, 50, 75, 100, 125, 150, 200, 250}

// choice says which parts of a deployment are chosen beside its layout.
type choice struct {
	name                string
	gpu, engine, format bool
}

var choices = []choice{
	{name: "layout"},
	{name: "GPU and layout", gpu: true},
	{name: "engine and layout", engine: true},
	{name: "GPU, engine, number format and layout", gpu: true, engine: true, format: true},
}

// given returns the parts of a deployment that are not chosen.
func (c choice) given(s servingStack) servingStack {
	if c.gpu {
		s.gpu = ""
	}
	if c.engine {
		s.engine = ""
	}
	if c.format {
		s.format = ""
	}
	return s
}

// regrets returns the regret of every question that has a real choice.
func (c choice) regrets(all []candidate) (list []float64) {
	type question struct {
		workload
		servingStack
	}
	rivals := map[question][]candidate{}
	for _, one := range all {
		q := question{one.workload, c.given(one.servingStack)}
		rivals[q] = append(rivals[q], one)
	}
	for some := range maps.Values(rivals) {
		for _, speed := range speeds {
			r, asked := c.regret(some, speed)
			if asked {
				list = append(list, r)
			}
		}
	}
	slices.Sort(list)
	return list
}

// regret returns how much more the deployment with the least predicted cost really costs than the cheapest,
// or infinity if it does not reach the speed. A question counts if two deployments reach the speed, if they
// differ in what is chosen, and if the speed limits the load of one.
func (c choice) regret(rivals []candidate, speed float64) (regret float64, asked bool) {
	least := math.Inf(1)
	leastPredicted := math.Inf(1)
	paid := 0.0
	stacks := map[servingStack]bool{}
	able := 0
	binds := false
	for _, r := range rivals {
		cost := r.measured.cost(speed)
		predicted := r.predicted.cost(speed)
		if predicted < leastPredicted {
			leastPredicted = predicted
			paid = cost
		}
		if math.IsInf(cost, 1) {
			continue
		}
		able++
		stacks[r.servingStack] = true
		least = min(least, cost)
		binds = binds || slices.ContainsFunc(r.measured, func(p point) bool { return p.speed < speed })
	}
	onlyLayout := !c.gpu && !c.engine && !c.format
	varied := onlyLayout || len(stacks) > 1
	return paid/least - 1, able > 1 && paid > 0 && varied && binds
}

// percentile returns the nearest of some sorted values.
func percentile(sorted []float64, share float64) float64 {
	return sorted[int(math.RoundToEven(share*float64(len(sorted)-1)))]
}

// percent formats a regret.
func percent(regret float64) string {
	if math.IsInf(regret, 1) {
		return "too slow"
	}
	return fmt.Sprintf("%.0f %%", 100*regret)
}

// regretTable formats the regrets of all choices. headline sums up the choice of the GPU and the layout,
// with the publisher left out.
func regretTable(cases []*accuracy.Case, all []results.Row) (table, headline string) {
	shipped, heldOut := candidates(cases, all, results.Shipped), candidates(cases, all, results.WithoutPublisher)
	var lines []string
	for _, c := range choices {
		own, other := c.regrets(shipped), c.regrets(heldOut)
		best, _ := slices.BinarySearch(other, math.SmallestNonzeroFloat64)
		bestShare := 100 * float64(best) / float64(len(other))
		lines = append(lines, fmt.Sprintf("| %s | %d | %s | %.0f %% | %s | %s |", c.name, len(own), percent(percentile(own, 0.9)),
			bestShare, percent(percentile(other, 0.5)), percent(percentile(other, 0.9))))
		if c.gpu && !c.engine {
			headline = fmt.Sprintf("%.0f %% of the cases, and in one case of 10 its choice costs over %s more than that", bestShare, percent(percentile(other, 0.9)))
		}
	}
	return rows("| what is chosen | questions | P90 as shipped | source left out: best chosen | median | P90 |", lines), headline
}
