package recommend

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/internal/trial"
)

// candidate is a shape with a number of instances in each pool.
type candidate struct {
	*shape
	counts []int
}

// size returns the candidate's GPUs and its cost: its price, or else its GPUs again.
func (c candidate) size() (gpus int, cost float64) {
	for i, n := range c.counts {
		p := &c.pools()[i]
		own := n * int(p.GPUs())
		gpus, cost = gpus+own, cost+float64(float64(own)**cmp.Or(p.USDPerGPUHour, new(1.0)))
	}
	return gpus, trial.Round(cost)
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

// inGridOrder compares candidates by their shapes and then their counts.
func inGridOrder(a, b candidate) int {
	return cmp.Or(cmp.Compare(a.index, b.index), slices.Compare(a.counts, b.counts))
}

// outcome is a candidate that was tried.
type outcome struct {
	candidate
	*study.Trial
	point *sweep.Point // nil unless it ran whole
	meets bool
}

func (o *outcome) attainment() float64 { return *cmp.Or(o.Attainment, new(-1.0)) }

// better returns the better of two outcomes that meet the target, or nil if neither does: the one with
// the lower cost, then without buckets, for which no router exists, then with the higher attainment,
// then with the earlier place in the grid. Either may be nil.
func better(a, b *outcome) *outcome {
	if a != nil && !a.meets {
		a = nil
	}
	if b == nil || !b.meets || a != nil && inOrderOfMerit(a, b) <= 0 {
		return a
	}
	return b
}

func inOrderOfMerit(a, b *outcome) int {
	buckets := func(o *outcome) int { return min(len(o.shape.point.Plan.Buckets), 2) }
	return cmp.Or(cmp.Compare(a.cost(), b.cost()), cmp.Compare(buckets(a), buckets(b)), cmp.Compare(b.attainment(), a.attainment()), inGridOrder(a.candidate, b.candidate))
}

// record holds the candidates of the space that were tried.
type record struct {
	mu       sync.Mutex
	outcomes map[string]*outcome
}

func (c candidate) key() string { return fmt.Sprint(c.index, c.counts) }

func (r *record) get(c candidate) *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.aside {
		return nil
	}
	return r.outcomes[c.key()]
}

// add keeps an outcome, unless there is one of a whole run.
func (r *record) add(o *outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outcomes == nil {
		r.outcomes = map[string]*outcome{}
	}
	if earlier := r.outcomes[o.key()]; !o.aside && (earlier == nil || earlier.Status != study.OK) {
		r.outcomes[o.key()] = o
	}
}

// try runs a candidate until it is known whether it meets the target.
func (s *Study) try(ctx context.Context, c candidate) (*outcome, error) {
	if o := s.tried.get(c); o != nil {
		return o, nil
	}
	return s.run(ctx, c, true)
}

// whole runs a candidate to its end. It tries it first, so that its digest is the same whichever step
// of the search asks for it first.
func (s *Study) whole(ctx context.Context, c candidate) (*outcome, error) {
	o, err := s.try(ctx, c)
	if err != nil || o.Status != study.Aborted {
		return o, err
	}
	return s.run(ctx, c, false)
}

func (s *Study) run(ctx context.Context, c candidate, abort bool) (o *outcome, err error) {
	o = &outcome{candidate: c}
	p, err := s.vary(c.shape.point.Base, counts(c.shape.point.Sections, c.counts)...)
	if err != nil {
		o.Trial = sweep.Refusal(err)
	} else if o.Trial, err = s.lab.Run(ctx, p, abort); err != nil {
		return nil, err
	}
	if o.Status == study.OK {
		o.point, o.meets = p, o.Meets(&s.lab.Target)
	}
	s.tried.add(o)
	return o, nil
}

// fleet describes an outcome. It returns nil unless the outcome, which may be nil, ran whole.
func (s *Study) fleet(o *outcome) *study.Fleet {
	if o == nil || o.Status != study.OK {
		return nil
	}
	f := &study.Fleet{
		System: o.System(), Deployments: o.Deployments(), GPUs: *cmp.Or(o.GPUs, new(0.0)), USDPerHour: o.USDPerHour, USDPerMillion: study.Known(o.Figure("scaling.per_million_output_tokens.usd")),
		Attainment: o.Attainment, Meets: o.meets, Saturated: o.Saturated, WorstWindow: o.WorstWindow, LongPrompts: o.LongPrompts, Misses: o.Misses, Digest: o.Digest,
		Load: o.Load,
	}
	f.Settings = slices.DeleteFunc(sweep.Settings(o.point.Base, s.fixed), func(m study.Member) bool {
		return strings.HasSuffix(m.Key, ".usd_per_gpu_hour") && !s.grid.Sets(s.fixed, m.Key)
	})
	for _, p := range o.point.Plan.Pools {
		f.Instances += p.Instances
	}
	return f
}

// results lists the excluded shapes and the candidates that were tried, with a column for each pool's instances.
func (s *Study) results(target *study.Target) study.Results {
	r := study.Results{Axes: s.grid.Names(), Target: target}
	all := slices.Collect(maps.Values(s.tried.outcomes))
	for _, h := range s.all {
		if h.excluded != nil {
			all = append(all, &outcome{candidate: candidate{shape: h}, Trial: sweep.Refusal(h.excluded)})
			continue
		}
		for _, section := range h.point.Sections {
			if column := section + ".num_instances"; !slices.Contains(r.Axes, column) {
				r.Axes = append(r.Axes, column)
			}
		}
	}
	slices.SortFunc(all, func(a, b *outcome) int { return inGridOrder(a.candidate, b.candidate) })
	for _, o := range all {
		labels := append(s.grid.Labels(o.choice), make([]string, len(r.Axes)-len(s.grid))...)
		for i, n := range o.counts {
			labels[slices.Index(r.Axes, o.shape.point.Sections[i]+".num_instances")] = strconv.Itoa(n)
		}
		r.Rows = append(r.Rows, study.Row{Labels: labels, Trial: o.Trial})
	}
	return r
}
