package recommend

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// outcome is a candidate that was tried.
type outcome struct {
	candidate
	*study.Trial
	base   *config.Base // without the changes of the traffic
	point  *sweep.Point // nil unless it ran whole
	passed bool
	share  float64 // of the instances and the traffic with which it ran
}

// shapeOf returns the shape of an outcome, or nil for none.
func shapeOf(o *outcome) *shape {
	if o == nil {
		return nil
	}
	return o.shape
}

func (o *outcome) attained() float64 { return *cmp.Or(o.Attainment, new(-1.0)) }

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
	return 3600e3 * o.Figure("scaling.gpu_hours") / float64(o.numGPUs())
}

// costsMore reports whether an outcome costs more than another. nil costs more than any.
func costsMore(a, b *outcome) bool { return b != nil && (a == nil || a.cost() > b.cost()) }

// better returns the better of two outcomes that meet the target, or nil if neither does. Either may be nil.
func better(a, b *outcome) *outcome {
	if a != nil && !a.passed {
		a = nil
	}
	if b == nil || !b.passed || a != nil && inOrderOfMerit(a, b) <= 0 {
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
	return cmp.Or(bySimplicity(a.shape, b.shape), cmp.Compare(b.attained(), a.attained()), inGridOrder(a.candidate, b.candidate))
}

// fleetOf describes an outcome. It returns nil unless the outcome, which may be nil, ran whole.
func fleetOf(s *Scope, o *outcome) *study.Fleet {
	if o == nil || o.Status != study.OK {
		return nil
	}
	f := &study.Fleet{
		System: o.System(), Deployments: o.Deployments(), GPUs: *cmp.Or(o.GPUs, new(0.0)), USDPerHour: o.USDPerHour,
		USDPerMillion: study.Known(o.Figure(outputPrice)), USDPerMillionTokens: study.Known(o.Figure(tokenPrice)),
		Attainment: o.Attainment, Meets: o.passed, Saturated: o.Saturated, WorstWindow: o.WorstWindow, LongPrompts: o.LongPrompts, Misses: o.Misses, Digest: o.Digest,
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
