package run

import (
	"github.com/reprise-sim/reprise/internal/calibration"
	"github.com/reprise-sim/reprise/metrics"
)

// Unmeasured returns a finding for each way in which a plan lies outside the published runs that the
// roofline was checked against. p90Prompt is the 90th percentile of the prompts' lengths. The plan
// needs no models. Pools that do not use the calibrated roofline get no such finding.
func Unmeasured(plan *Plan, p90Prompt int64) metrics.Findings {
	return unmeasured(deployments(plan, p90Prompt))
}

func unmeasured(list []calibration.Deployment) (found metrics.Findings) {
	for i := range list {
		if missing := list[i].Unmeasured(); missing != "" {
			found.Add("unmeasured", "Reprise was not checked against real runs of %s, so the error of these times is unknown: measure one run, and give it to reprise fit.", missing)
		}
	}
	return found
}

// deployments describes the pools that use the calibrated roofline.
func deployments(plan *Plan, prompt int64) (list []calibration.Deployment) {
	for i := range plan.Pools {
		p := &plan.Pools[i]
		if p.Latency.Model != "roofline" {
			continue
		}
		s, err := p.Roofline()
		if err != nil || !s.Ranged { // building the model reports the error
			continue
		}
		d := s.Describe(min(prompt, int64(plan.Buckets[p.Bucket].Max)))
		d.Traits |= plan.Traits(p)
		list = append(list, d)
	}
	return list
}

// Traits returns the features of a pool that its latency model does not know of.
func (p *Plan) Traits(pool *Pool) (traits calibration.Traits) {
	if pool.Role != metrics.Aggregated {
		traits |= calibration.Disaggregated
	}
	if p.Cache.Host() {
		traits |= calibration.Offload
	}
	return traits
}

// expected returns the latencies to expect on a real server: the widest range of any pool.
func expected(list []calibration.Deployment, l *metrics.Latencies) []string {
	line := func(figure string, ms float64) string {
		widest := list[0].Range(figure)
		for _, d := range list[1:] {
			if r := d.Range(figure); r.High/r.Low > widest.High/widest.Low {
				widest = r
			}
		}
		return widest.Expect(ms)
	}
	return []string{line(calibration.TPOT, l.TPOT.Mean), line(calibration.TTFT, l.TTFT.Mean)}
}
