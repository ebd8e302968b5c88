package recommend

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/questions/trial"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// candidate is a shape with a number of instances in each pool.
type candidate struct {
	*shape
	counts []int
}

func smallest(h *shape) candidate { return candidate{h, slices.Repeat([]int{1}, len(h.pools))} }

// size returns the candidate's GPUs and its cost: its price, or else its GPUs again.
func (c candidate) size() (gpus int, cost float64) {
	for i, p := range c.pools {
		own := c.poolGPUs(i)
		gpus += own
		cost += float64(float64(own) * *cmp.Or(p.USDPerGPUHour, new(1.0)))
	}
	return gpus, trial.Round(cost)
}

func (c candidate) poolGPUs(pool int) int { return c.counts[pool] * int(c.pools[pool].GPUs()) }

func (c candidate) gpus() int {
	gpus, _ := c.size()
	return gpus
}

func (c candidate) cost() float64 {
	_, cost := c.size()
	return cost
}

// with returns the candidate with n instances in one pool.
func (c candidate) with(pool, n int) candidate {
	c.counts = slices.Clone(c.counts)
	c.counts[pool] = n
	return c
}

// isRedundant reports whether a candidate has a single rank in each pool, and runs as another does whose
// router is the usual one.
func (c candidate) isRedundant() bool {
	for pool, p := range c.pools {
		if c.counts[pool]*p.Engine.DPSize > 1 {
			return false
		}
	}
	return c.otherRouter
}

// candidateKey is equal for equal candidates.
type candidateKey struct {
	*shape
	counts string
}

func (c candidate) key() candidateKey { return candidateKey{c.shape, fmt.Sprint(c.counts)} }

// inGridOrder compares candidates by their shapes and then their counts.
func inGridOrder(a, b candidate) int {
	return cmp.Or(cmp.Compare(a.index, b.index), slices.Compare(a.counts, b.counts))
}

// limit bounds the candidates of a search.
type limit struct {
	gpus int
	cost float64
}

func upTo(gpus int) limit { return limit{gpus, math.Inf(1)} }

// below narrows the limit to candidates that cost less than an outcome, which may be nil.
func (l limit) below(o *outcome) limit {
	if o != nil {
		l.cost = min(l.cost, math.Nextafter(o.cost(), 0))
	}
	return l
}

// less returns what a candidate leaves of the limit.
func (l limit) less(c candidate) limit {
	const rounding = 1e-10 // below that of costs
	gpus, cost := c.size()
	return limit{l.gpus - gpus, l.cost - cost + rounding}
}

func (l limit) admits(c candidate) bool {
	gpus, cost := c.size()
	return gpus <= l.gpus && cost <= l.cost
}

// most returns the most instances that one pool of a candidate can have; 0 if not even one is admitted.
func (l limit) most(c candidate, pool int) int {
	return sort.Search(max(0, l.gpus), func(n int) bool { return !l.admits(c.with(pool, n+1)) })
}

// all yields every candidate of a shape.
func (l limit) all(h *shape) iter.Seq[candidate] {
	var walk func(c candidate, pool int, yield func(candidate) bool) bool
	walk = func(c candidate, pool int, yield func(candidate) bool) bool {
		if pool == len(c.counts) {
			return yield(c)
		}
		for ; l.admits(c); c = c.with(pool, c.counts[pool]+1) {
			if !walk(c, pool+1, yield) {
				return false
			}
		}
		return true
	}
	return func(yield func(candidate) bool) { walk(smallest(h), 0, yield) }
}

// largest returns candidates of a shape that use up the limit. Several pools divide it as those of like
// do, which may be nil. Or else they get equal shares, or the last one a larger or a smaller one.
func (l limit) largest(h *shape, like *outcome) (list []candidate) {
	last := len(h.pools) - 1
	for _, weight := range []float64{1, 0.5, 1.5} {
		c := smallest(h)
		for pool := range last {
			share := weight / float64(len(h.pools))
			if like != nil && len(like.pools) == len(h.pools) {
				share = float64(like.poolGPUs(pool)) / float64(like.gpus())
			}
			alone := l.most(smallest(h), pool) + 1
			c = c.with(pool, max(1, min(l.most(c, pool), int(share*float64(alone)))))
		}
		c = c.with(last, l.most(c, last))
		if c.counts[last] > 0 && !slices.ContainsFunc(list, func(other candidate) bool { return inGridOrder(c, other) == 0 }) {
			list = append(list, c)
		}
	}
	return list
}

// reach returns the most GPUs that the limit leaves to any of some shapes.
func (l limit) reach(shapes []*shape) int {
	cheapest := math.Inf(1)
	for _, h := range shapes {
		for _, p := range h.pools {
			cheapest = min(cheapest, *cmp.Or(p.USDPerGPUHour, new(1.0)))
		}
	}
	const rounding = 1e-9
	if gpus := l.cost/cheapest + rounding; gpus < float64(l.gpus) {
		return int(gpus)
	}
	return l.gpus
}

// outcome is a candidate that was tried.
type outcome struct {
	candidate
	*study.Trial
	base  *config.Base // without the changes of the traffic
	point *sweep.Point // nil unless it ran whole
	meets bool
	share float64 // of the instances and the traffic with which it ran
}

func (o *outcome) attainment() float64 { return *cmp.Or(o.Attainment, new(-1.0)) }

// inFlight returns the mean number of requests in a whole run's fleet, by Little's law.
func (o *outcome) inFlight() float64 {
	return o.Figure("request_throughput_rps") * o.Figure("mean_e2e_latency_ms") / 1000
}

// The prices of a million tokens in a summary.
const (
	outputPrice = "scaling.per_million_output_tokens.usd"
	tokenPrice  = "scaling.per_million_tokens.usd"
)

// billedMs returns the time for which the fleet of a whole run was paid.
func (o *outcome) billedMs() float64 {
	return 3600e3 * o.Figure("scaling.gpu_hours") / float64(o.gpus())
}

// costsMore reports whether an outcome costs more than another. nil costs more than any.
func costsMore(a, b *outcome) bool { return b != nil && (a == nil || a.cost() > b.cost()) }

// better returns the better of two outcomes that meet the target, or nil if neither does. Either may be nil.
func better(a, b *outcome) *outcome {
	if a != nil && !a.meets {
		a = nil
	}
	if b == nil || !b.meets || a != nil && inOrderOfMerit(a, b) <= 0 {
		return a
	}
	return b
}

// inOrderOfMerit prefers the lower cost, and then the fleet that is easier to run and to trust: one that
// can win, without buckets, for which no router exists, with fewer levers, with fewer changes to today's
// servers, a measured one, and one pool. The higher attainment and the order of the axes decide the rest.
func inOrderOfMerit(a, b *outcome) int {
	return cmp.Or(cmp.Compare(a.cost(), b.cost()), simplerFirst(a, b))
}

// simplerFirst is [inOrderOfMerit] for equal costs.
func simplerFirst(a, b *outcome) int {
	ranks := func(o *outcome) []int {
		return []int{rank(o.advisory), rank(o.kind == severalBuckets), len(o.levers), o.changes, rank(!o.measured), int(o.kind)}
	}
	return cmp.Or(slices.Compare(ranks(a), ranks(b)), cmp.Compare(b.attainment(), a.attainment()), inGridOrder(a.candidate, b.candidate))
}

func rank(worse bool) int {
	if worse {
		return 1
	}
	return 0
}

// fleet describes an outcome. It returns nil unless the outcome, which may be nil, ran whole.
func (s *search) fleet(o *outcome) *study.Fleet {
	if o == nil || o.Status != study.OK {
		return nil
	}
	f := &study.Fleet{
		System: o.System(), Deployments: o.Deployments(), GPUs: *cmp.Or(o.GPUs, new(0.0)), USDPerHour: o.USDPerHour,
		USDPerMillion: study.Known(o.Figure(outputPrice)), USDPerMillionTokens: study.Known(o.Figure(tokenPrice)),
		Attainment: o.Attainment, Meets: o.meets, Saturated: o.Saturated, WorstWindow: o.WorstWindow, LongPrompts: o.LongPrompts, Misses: o.Misses, Digest: o.Digest,
		Load: o.Load, Lowest: o.Lowest, MissedPeak: o.MissedPeak, Logged: o.Logged, Job: o.Job(),
	}
	if o.shape != nil {
		f.Repairs = o.repairs
	}
	f.Settings = slices.DeleteFunc(sweep.Settings(o.base, s.fixed), func(m study.Member) bool {
		return strings.HasSuffix(m.Key, ".usd_per_gpu_hour") && !s.userAxes().Sets(s.fixed, m.Key)
	})
	for _, p := range o.point.Plan.Pools {
		f.Instances += p.Instances
	}
	return f
}
