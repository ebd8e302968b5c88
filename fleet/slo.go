package fleet

import (
	"math"

	"github.com/reprise-sim/reprise/setting"
)

func init() {
	Register(Builder{
		Name: "slo",
		Doc:  "keep latencies within sla: TTFT sizes pools that prefill, TPOT pools that decode",
		Keys: trackerKeys("percentile", "headroom"),
		New:  newSLO,
	})
}

// slo compares the latencies that a pool is responsible for with their bounds.
type slo struct {
	percentile float64
	goals      []goal
}

type goal struct {
	latency Figure
	ms      float64
}

func newSLO(s Setup) (Policy, error) {
	if len(s.SLA.OwnTargets()) > 0 {
		return nil, &setting.Error{Field: "policy", Value: "slo", Want: "another policy beside sla.classes: this one sees the latencies of all classes together"}
	}
	o := &slo{percentile: s.Percentile}
	add := func(applies bool, latency Figure, bound *float64) {
		if applies && bound != nil {
			o.goals = append(o.goals, goal{latency, *bound * (1 - s.Headroom)})
		}
	}
	if s.SLA != nil {
		add(s.Pool.Job != Decode, TTFT, s.SLA.TTFTMs)
		add(s.Pool.Job != Prefill, TPOT, s.SLA.ITLMs)
		add(s.Pool.Job != Prefill, E2E, s.SLA.E2EMs)
	}
	if o.goals == nil {
		keys := map[Job]string{Aggregated: "sla.ttft_ms, sla.tpot_ms or sla.e2e_ms", Prefill: "sla.ttft_ms for the prefill pool", Decode: "sla.tpot_ms or sla.e2e_ms for the decode pool"}
		return nil, &setting.Error{Field: "policy", Value: "slo", Want: "a latency target beside it: " + keys[s.Pool.Job]}
	}
	return &tracker{Setup: s, pressure: o.pressure, stepwise: true}, nil
}

// maxGrowth caps the pressure: in an overloaded pool latency grows with time, not with the
// missing capacity.
const maxGrowth = 2

// pressure is the largest percentile ÷ goal. Without a latency in the window the load
// decides: grow if more requests wait than run, hold if any run, shrink if the pool is empty.
func (o *slo) pressure(t *Traffic, p *Pool) float64 {
	worst := -1.0
	for _, g := range o.goals {
		if ms := t.Percentile(g.latency, o.percentile); !math.IsNaN(ms) {
			worst = max(worst, ms/g.ms)
		}
	}
	switch l := p.Load(); {
	case worst >= 0:
		return min(worst, maxGrowth)
	case l.Waiting > l.Running:
		return maxGrowth
	case l.Running > 0:
		return 1
	}
	return 0
}
