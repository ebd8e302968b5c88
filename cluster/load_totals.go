package cluster

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/routing"
)

// loadTotals keeps the sum of the loads of a pool's ready targets, for the global router and the routing log. An update
// reads only the instances that may have changed.
type loadTotals struct {
	staleTracker
	sum      engine.Load
	counted  []engine.Load // by target: the load that sum includes for it
	waiting  []int32       // by target
	weights  []float64     // by target: its [routing.Load] as the log has it, or +Inf if it is not ready
	lightest []int32       // scratch
}

// loadTotals brings the totals up to date.
func (v *view) loadTotals() *loadTotals {
	c := v.c
	s := &v.c.totals
	for len(s.counted) < v.Len() { // make room for new targets
		s.changed.add(len(s.counted) / c.ranks)
		s.counted = append(s.counted, engine.Load{})
		s.waiting = append(s.waiting, 0)
		s.weights = append(s.weights, 0)
	}
	s.update(v.nowMs, func(i int) float64 { // reads instance i, and returns until when that reading holds
		ready := c.isReady(i)
		for target := i * c.ranks; target < (i+1)*c.ranks; target++ {
			l := engine.Load{}
			weight := math.Inf(1)
			if ready {
				l = v.Load(target)
			}
			if ready && c.decisions != nil {
				weight = routing.Load(l, c.decisions.loadAlpha)
			}
			s.replace(target, l, weight)
		}
		if !ready {
			return math.Inf(1)
		}
		return c.loadsUntilMs[i]
	})
	return s
}

// replace swaps a target's part of the totals for its current load.
func (s *loadTotals) replace(target int, l engine.Load, weight float64) {
	old := &s.counted[target]
	s.sum.Waiting += l.Waiting - old.Waiting
	s.sum.Running += l.Running - old.Running
	s.sum.BlocksUsed += l.BlocksUsed - old.BlocksUsed
	s.sum.BlocksTotal += l.BlocksTotal - old.BlocksTotal
	s.sum.PrefillTokens += l.PrefillTokens - old.PrefillTokens
	*old = l
	s.waiting[target] = int32(l.Waiting)
	s.weights[target] = weight
}

// longestQueue returns the most requests that wait on one target.
func (s *loadTotals) longestQueue() int32 {
	if s.sum.Waiting == 0 {
		return 0
	}
	return slices.Max(s.waiting)
}

// loggedView is the view from which a routing log is filled.
type loggedView struct{ *view }

// Lightest implements [routing.Weighed]. It keeps the n lowest weights in a sorted list, by insertion.
func (v loggedView) Lightest(n int) []int32 {
	s := v.loadTotals()
	best := s.lightest[:0]
	limit := math.Inf(1) // the weight to beat, once best has n targets
	for target, weight := range s.weights {
		if weight >= limit {
			continue
		}
		at := len(best)
		for at > 0 && weight < s.weights[best[at-1]] {
			at--
		}
		best = slices.Insert(best, at, int32(target))
		if len(best) >= n {
			best = best[:n]
			limit = s.weights[best[n-1]]
		}
	}
	s.lightest = best
	return best
}
