package main

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/models/calibration"
)

// capacityTargets are the SLOs, in ms, for which the capacity of each deployment is asked.
var capacityTargets = map[string][]float64{
	calibration.TPOT: {10, 15, 20, 25, 30, 40, 50, 60, 80, 100},
	calibration.TTFT: {500, 1000, 2000, 5000},
}

// slower is the factor on pass times behind the row "if slower" of a recommendation.
const slower = 1.25

// capacity is the highest throughput of a deployment within a target, in any unit. It is 0 if even the
// lightest measured load misses the target.
type capacity struct{ measured, predicted, ifSlower float64 }

func (c capacity) relativeError() float64 { return math.Abs(c.measured/c.predicted - 1) }

// capacities answers each target that the predicted curve of a deployment crosses. In a closed loop, slower
// passes multiply the latencies and divide the throughput, so nothing is simulated.
func (c candidate) capacities(figure string) (list []capacity) {
	for _, ms := range capacityTargets[figure] {
		speed := 1000 / ms
		predicted := 1 / c.predicted.cost(speed)
		binds := slices.ContainsFunc(c.predicted, func(p point) bool { return p.speed < speed })
		if predicted > 0 && binds {
			list = append(list, capacity{1 / c.measured.cost(speed), predicted, 1 / (slower * c.predicted.cost(slower*speed))})
		}
	}
	return list
}

// capacityErrors returns the median error of a capacity, and the share of the servers that take less than
// slower passes predict. Each publisher has the same weight.
func capacityErrors(byPublisher map[string][]capacity) (median, belowSlower float64) {
	var errors, below []published
	for _, publisher := range slices.Sorted(maps.Keys(byPublisher)) {
		for _, c := range byPublisher[publisher] {
			errors = append(errors, published{publisher, c.relativeError()})
			below = append(below, published{publisher, oneIf(c.measured < c.ifSlower)})
		}
	}
	return quantileByPublisher(errors, 0.5), meanByPublisher(below)
}

// loopTimes sums the times of repeated runs of a closed loop, in ms.
type loopTimes struct{ runs, tpot, ttft, perToken float64 } // perToken includes a token's part of TTFT

func (t *loopTimes) add(tpot, ttft float64, tokens int) {
	t.runs++
	t.tpot += tpot
	t.ttft += ttft
	t.perToken += tpot + ttft/float64(tokens)
}

// point has the inverse of a figure as its speed.
func (t *loopTimes) point(clients int, figure string) point {
	ms := map[string]float64{calibration.TPOT: t.tpot, calibration.TTFT: t.ttft}[figure]
	return point{1000 * t.runs / ms, t.perToken / t.runs / float64(clients)}
}

// figureOf returns the measured and the held-out value of a figure of a run, with its row, or zeros.
func figureOf(c *accuracy.Case, index map[string]*results.Row, figure string) (measured, predicted float64, row *results.Row) {
	for _, v := range c.Values {
		if r := index[v.ID]; r != nil && r.Figure == figure {
			return v.Value, v.Value * r.Ratios[results.WithoutPublisher], r
		}
	}
	return 0, 0, nil
}

// closedLoops returns the plain servers whose TPOT was measured with three or more numbers of clients. Unlike
// [candidates], they need no price, and a TTFT only if that is the figure. The table of AMD's GPUs has to be made separately, and
// is left out so that the figures do not depend on whether it is there.
func closedLoops(cases []*accuracy.Case, all []results.Row, figure string) (list []candidate) {
	index := byID(results.Held(all))
	loops := map[loadedDeployment]map[int][2]loopTimes{} // by clients: measured and predicted
	for _, c := range cases {
		tpot, predictedTPOT, r := figureOf(c, index, calibration.TPOT)
		isClosedLoop := c.Mode == "agg" && c.Arrival == "closed-loop"
		if !isClosedLoop || r == nil || r.Feature != "" || r.Table == "inferencex-amd" {
			continue
		}
		ttft, predictedTTFT, _ := figureOf(c, index, calibration.TTFT)
		if figure == calibration.TTFT && ttft == 0 {
			continue
		}
		at := loadedDeployment{
			workload{r.Source, c.Model, c.Input, c.Output},
			servingStack{r.GPU, c.Engine + c.Version, c.Weights + c.Cache},
			fmt.Sprint(c.GPUs, c.TP, c.PP, c.DP, c.ExpertEP),
		}
		if loops[at] == nil {
			loops[at] = map[int][2]loopTimes{}
		}
		times := loops[at][c.Concurrency]
		times[0].add(tpot, ttft, c.Output)
		times[1].add(predictedTPOT, predictedTTFT, c.Output)
		loops[at][c.Concurrency] = times
	}
	for at, loop := range loops { // the figures do not depend on the order
		one := candidate{loadedDeployment: at}
		for _, clients := range slices.Sorted(maps.Keys(loop)) {
			times := loop[clients]
			one.measured = append(one.measured, times[0].point(clients, figure))
			one.predicted = append(one.predicted, times[1].point(clients, figure))
		}
		if len(loop) >= 3 {
			list = append(list, one)
		}
	}
	return list
}

// addCapacity adds the figures on the error of a capacity, with the publisher left out.
func addCapacity(p map[string]string, cases []*accuracy.Case, all []results.Row, figure string) {
	byPublisher := map[string][]capacity{}
	questions := 0
	for _, one := range closedLoops(cases, all, figure) {
		for _, c := range one.capacities(figure) {
			byPublisher[one.publisher] = append(byPublisher[one.publisher], c)
			questions++
		}
	}
	median, belowSlower := capacityErrors(byPublisher)
	name := strings.ToUpper(figure)
	p[name+"Capacity"] = percent(median)
	p[name+"BelowSlower"] = percent(belowSlower)
	p[name+"Questions"] = fmt.Sprintf("%d questions of %d benchmark sources", questions, len(byPublisher))
}
