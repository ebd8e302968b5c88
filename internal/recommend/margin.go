package recommend

import (
	"cmp"
	"context"
	"math"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/metrics"
)

// headroom gives the best fleet more users in steps of 5 %, until it fails or they have doubled. Only
// loads that were reached count.
func (s *Study) headroom(ctx context.Context, best *outcome, a *Answer) (found metrics.Findings, err error) {
	arrival, target := &best.point.Plan.Arrival, &s.lab.Target
	if burst := arrival.DrawnArrivals() != nil && arrival.Rate == nil; burst {
		return nil, nil
	}
	if !best.Reached() {
		return sweep.Shortfall(best.Trial), nil
	}
	a.addLoad(1, best.Trial, target)
	for percent := 105; percent <= 200; percent += 5 {
		factor := float64(percent) / 100
		t, err := s.scaled(ctx, best.point, factor)
		if err != nil {
			return nil, err
		}
		if why := untried(t, target); why != nil {
			for _, f := range why {
				found.Add(f.Code, "With %d %% more traffic: %s", percent-100, f.Text)
			}
			if len(a.Loads) == 1 {
				a.Headroom, a.Loads = nil, []study.Load{}
			}
			break
		}
		a.addLoad(factor, t, target)
		if !t.Meets(target) {
			break
		}
	}
	return found, nil
}

// scaled runs a point with a multiple of its conversations. A limit on calls grows with them, so that
// the run covers the same part of the trace.
func (s *Study) scaled(ctx context.Context, p *sweep.Point, factor float64) (*study.Trial, error) {
	const digits = 1e12 // 1.1 × 3 is not 3.3
	scale := math.Round(*cmp.Or(p.Plan.Arrival.Scale, new(1.0))*factor*digits) / digits
	assignments := []keys.Assignment{set(sweep.Scale, scale)}
	if calls := p.Plan.Limits.Requests; calls != nil {
		assignments = append(assignments, set("limits.requests", int(min(math.Round(float64(*calls)*factor), math.MaxInt32))))
	}
	more, err := s.vary(p.Base, assignments...)
	if err != nil {
		return nil, err
	}
	return s.lab.Run(ctx, more, false)
}

// untried returns why a trial says nothing about its load, or nil.
func untried(t *study.Trial, target *study.Target) (why metrics.Findings) {
	switch {
	case t.Status != study.OK:
		why.Add("load_not_reached", "The trial could not run: %s.", t.Reason)
	case !t.Reached() && !t.MissesAnyway(target):
		why = sweep.Shortfall(t)
	}
	return why
}

// addLoad records the trial of the best fleet under a multiple of the load.
func (a *Answer) addLoad(factor float64, t *study.Trial, target *study.Target) {
	meets, p := t.Meets(target), target.Percentile()
	a.Loads = append(a.Loads, study.Load{Factor: factor, Attainment: t.Attainment, Meets: meets, Percentile: p,
		TTFTMs: study.Known(t.Figure(p + "_ttft_ms")), TPOTMs: study.Known(t.Figure(p + "_tpot_ms")), E2EMs: study.Known(t.Figure(p + "_e2e_latency_ms"))})
	if meets {
		a.Headroom = &factor
	}
}

// commonStart finds the cheapest fleet that misses the target only because a closed loop starts all
// its slots at once. It tries each shape at its largest size below the best fleet's cost.
func (s *Study) commonStart(ctx context.Context, best *outcome, _ *Answer) (found metrics.Findings, err error) {
	if best.Load == nil || best.Load.Start == nil {
		return nil, nil
	}
	cheaper := limit{s.MaxGPUs, math.Nextafter(best.cost(), 0)}
	var list []candidate
	for _, h := range s.shapes {
		if sizes := cheaper.sample(h); len(sizes) > 0 {
			list = append(list, candidate{&shape{point: h.point, aside: true}, sizes[0].counts})
		}
	}
	outcomes, err := s.outcomes(ctx, list, func(ctx context.Context, c candidate) (*outcome, error) { return s.run(ctx, c, false) })
	if err != nil {
		return nil, err
	}
	var cheapest *outcome
	for _, o := range outcomes {
		if o.FailsByStart(&s.lab.Target) && (cheapest == nil || o.cost() < cheapest.cost()) {
			cheapest = o
		}
	}
	if cheapest != nil {
		gpus, _ := cheapest.size()
		found.Add("common_start", "The start of the run decides this answer, because without it a cheaper fleet of %s would pass. %s",
			human.Plural(gpus, "GPU"), cheapest.Load.Start.Finding().Text)
	}
	return found, nil
}
