package recommend

import (
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// headroom finds how much more traffic the best fleet takes: on the given traffic, and then on its copies.
// A search for the highest load has answered that already.
func (c *confirmation) headroom(ctx context.Context, best *outcome, a *Answer) (metrics.Findings, error) {
	if c.Maximize != "" {
		return nil, nil
	}
	found, err := c.raiseLoad(ctx, best, a)
	if err != nil || c.rivalStages() == 0 || a.Headroom == nil {
		return found, err
	}
	return found, c.after(max(1, c.refuted)).lowerLoad(ctx, best, a)
}

// lowerLoad takes back the steps of the load that pass only because the given traffic ends. It tries the
// highest, or the lowest if that costs many copies, and then bisects.
func (s *search) lowerLoad(ctx context.Context, best *outcome, a *Answer) error {
	holds := 0
	fails := slices.IndexFunc(a.Loads, func(l study.Load) bool { return l.Factor == *a.Headroom }) + 1
	next := fails - 1
	if s.repetition.copies >= leastCopies*leastCopies {
		next = 1
	}
	for ; fails-holds > 1; next = (holds + fails) / 2 {
		factor := a.Loads[next].Factor
		t, err := s.scaled(ctx, best.base, factor)
		if err != nil {
			return err
		}
		if t.Meets(&s.lab.Target) || untried(t, &s.lab.Target) != nil {
			holds = next
			continue
		}
		fails = next
		a.Loads = a.Loads[:fails]
		a.addLoad(factor, t, &s.lab.Target)
		a.Loads[fails].Repeated = true
		a.Headroom = new(a.Loads[fails-1].Factor)
	}
	return nil
}

// raiseLoad gives the best fleet more users in steps of 5 %, until it fails or they have doubled. Only
// loads that were reached count.
func (s *search) raiseLoad(ctx context.Context, best *outcome, a *Answer) (found metrics.Findings, err error) {
	arrival, target := &best.point.Plan.Arrival, &s.lab.Target
	if burst := arrival.DrawnArrivals() != nil && arrival.Rate == nil; burst {
		return nil, nil
	}
	if !best.Reached() { // the findings of the best fleet say why
		return nil, nil
	}
	own, err := s.whole(ctx, best.candidate)
	if err != nil {
		return nil, err
	}
	a.addLoad(1, own.Trial, target)
	for percent := 105; percent <= 200; percent += 5 {
		factor := float64(percent) / 100
		t, err := s.scaled(ctx, best.base, factor)
		if err != nil {
			return nil, err
		}
		if why := untried(t, target); why != nil {
			for _, f := range why {
				found.Join(f.Reworded("With %d %% more traffic: %s", percent-100, f.Text).AtMost(metrics.Caution))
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

// scaled runs a configuration with a multiple of its conversations. A limit on calls grows with them, so that
// the run covers the same part of the trace.
func (s *search) scaled(ctx context.Context, b *config.Base, factor float64) (*study.Trial, error) {
	b, err := b.With(scaling(b, factor)...)
	if err != nil {
		return nil, err
	}
	r := s.repetition
	r.tasks = int(math.Round(float64(r.tasks) * factor))
	more, err := r.point(s.lab, b)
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
// its slots at once. It tries each scout at its largest size below the best fleet's cost.
func (s *search) commonStart(ctx context.Context, best *outcome, _ *Answer) (found metrics.Findings, err error) {
	if best.Load == nil || best.Load.Start == nil {
		return nil, nil
	}
	cheaper := upTo(s.MaxGPUs).below(best)
	var list []candidate
	for _, h := range s.scouts() {
		if sizes := cheaper.largest(h, best); len(sizes) > 0 {
			list = append(list, candidate{h.changed(), sizes[0].counts})
		}
	}
	outcomes, err := each(ctx, s.Study, list, func(ctx context.Context, c candidate) (*outcome, error) { return s.run(ctx, c, false) })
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
		found.Add("common_start", "The start of the run decides this answer, because without it a cheaper fleet of %s would pass. %s",
			human.Plural(cheapest.gpus(), "GPU"), cheapest.Load.Start.Finding().Text)
	}
	return found, nil
}
