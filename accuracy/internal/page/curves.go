package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
)

// prices holds US$ for a GPU-hour. They are round assumptions, and only their ratios count.
var prices = map[string]float64{"h100-sxm": 2.5, "h200-sxm": 3.2, "b200-sxm": 5, "b300-sxm": 6, "gb200": 6, "gb300": 7}

// workload is what one publisher sent to several deployments.
type workload struct {
	publisher, model string
	input, output    int
}

// stack is a deployment without its layout.
type stack struct{ gpu, engine, format string }

// contest is a deployment under a workload.
type contest struct {
	workload
	stack
	layout string
}

// candidate is a deployment that was measured with several numbers of clients.
type candidate struct {
	contest
	measured, predicted curve
	version, day        string // the engine's version, and the date of its last run
}

// point is the speed of each user in tokens a second, and the cost of an output token in any unit.
type point struct{ speed, cost float64 }

// curve holds the points of a deployment by rising number of clients.
type curve []point

// cost returns the least cost at a speed or above it, or infinity. Between two points it follows a power law.
func (c curve) cost(speed float64) float64 {
	least := math.Inf(1)
	for i, p := range c {
		if p.speed >= speed {
			least = min(least, p.cost)
		}
		if i > 0 && p.speed < speed && speed < c[i-1].speed {
			q := c[i-1]
			least = min(least, q.cost*math.Pow(p.cost/q.cost, math.Log(speed/q.speed)/math.Log(p.speed/q.speed)))
		}
	}
	return least
}

// pointOf returns the point of repeated runs, from the geometric means of their TTFT and TPOT, each times
// its factor. It returns false if either is missing.
func pointOf(runs []*accuracy.Case, price float64, factor func(id string) float64) (point, bool) {
	logs := map[string][]float64{}
	for _, c := range runs {
		for _, v := range c.Values {
			f := factor(v.ID)
			if f > 0 {
				logs[v.Name()] = append(logs[v.Name()], math.Log(f*v.Value))
			}
		}
	}
	c := runs[0]
	ttft := math.Exp(accuracy.Mean(logs["ttft mean"]))
	tpot := math.Exp(accuracy.Mean(logs["tpot mean"]))
	tokensPerMs := float64(c.Concurrency) / (tpot + ttft/float64(c.Output))
	return point{1000 / tpot, price * float64(c.GPUs) / tokensPerMs}, tokensPerMs > 0
}

// candidates returns the deployments of closed loops with at least three points, predicted in one way. Of an
// engine's versions only the one that was measured last counts, because a user would not choose among them.
func candidates(cases []*accuracy.Case, all []results.Row, way int) []candidate {
	index := byID(all)
	predicted := func(id string) float64 { return index[id].Ratios[way] }
	measured := func(id string) float64 { return math.Ceil(min(1, predicted(id))) } // 1 for the values with a prediction
	latest := map[contest]candidate{}
	for _, sweep := range sweepsOf(cases, index) {
		one := sweep.candidate
		for _, clients := range slices.Sorted(maps.Keys(sweep.runs)) {
			p, complete := pointOf(sweep.runs[clients], prices[one.gpu], measured)
			if complete {
				q, _ := pointOf(sweep.runs[clients], prices[one.gpu], predicted)
				one.measured = append(one.measured, p)
				one.predicted = append(one.predicted, q)
			}
		}
		other := latest[one.contest]
		if len(one.measured) >= 3 && cmp.Or(cmp.Compare(one.day, other.day), cmp.Compare(one.version, other.version)) >= 0 {
			latest[one.contest] = one
		}
	}
	byContest := func(a, b candidate) int { return cmp.Compare(fmt.Sprint(a.contest), fmt.Sprint(b.contest)) }
	return slices.SortedFunc(maps.Values(latest), byContest)
}

// sweep holds the runs of a candidate by their number of clients.
type sweep struct {
	candidate
	runs map[int][]*accuracy.Case
}

// sweepsOf groups the predicted closed loops on one pool of GPUs that have a price.
func sweepsOf(cases []*accuracy.Case, index map[string]*results.Row) map[string]*sweep {
	sweeps := map[string]*sweep{}
	for _, c := range cases {
		r := index[c.Values[0].ID]
		if r == nil || prices[r.GPU] == 0 || c.Mode != "agg" || c.Arrival != "closed-loop" {
			continue
		}
		at := contest{
			workload{r.Source, c.Model, c.Input, c.Output},
			stack{r.GPU, c.Engine, c.Weights},
			fmt.Sprint(c.GPUs, c.TP, c.PP, c.DP, c.ExpertEP),
		}
		key := fmt.Sprint(at, c.Version)
		if sweeps[key] == nil {
			sweeps[key] = &sweep{candidate{contest: at, version: c.Version}, map[int][]*accuracy.Case{}}
		}
		s := sweeps[key]
		s.day = max(s.day, c.Day)
		s.runs[c.Concurrency] = append(s.runs[c.Concurrency], c)
	}
	return sweeps
}
