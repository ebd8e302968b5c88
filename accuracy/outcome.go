package accuracy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// Outcome pairs a measurement with its prediction.
type Outcome struct {
	Case      *Case
	Value     Value
	Predicted float64
	// Experts is set for MoE models.
	Experts bool
	// LeftOut is the reason for a missing prediction, or "".
	LeftOut string
	// Predicted mean TTFT of the initial burst and of the later requests.
	WaveMs, SteadyMs float64
	// Deployments describes the pools. Calibrated is set if the calibration applied to them.
	Deployments []calibration.Deployment
	Calibrated  bool
	// Split is set for a time or a throughput if [Options].Split is.
	Split *Split
}

// Error returns the relative error.
func (o *Outcome) Error() float64 { return o.Predicted/o.Value.Value - 1 }

// Slower returns the predicted over the measured time; for a throughput, that of the run.
func (o *Outcome) Slower() float64 {
	if o.Value.rate() {
		return o.Value.Value / o.Predicted
	}
	return o.Predicted / o.Value.Value
}

// Options configures [Predict].
type Options struct {
	Calibrated bool
	Workers    int // concurrent cases; 0: GOMAXPROCS
	Progress   func(done, of int)
	// Weigh, if set, calibrates each pool's setup in place of the built-in terms.
	Weigh func(*Case, *roofline.Setup)
	Split bool // fill [Outcome.Split]
}

// AsKnownSource is an [Options].Weigh that adds the host and client time that the calibration has
// found for a case's publisher. A user's run has no such terms.
func AsKnownSource(c *Case, s *roofline.Setup) {
	scope := s.Scope()
	scope.Source = c.Origin()
	s.Weigh(calibration.Terms(), scope)
}

// Predict returns an outcome for every value of every case, in order.
func Predict(ctx context.Context, cases []*Case, o Options) ([]Outcome, error) {
	if o.Workers == 0 {
		o.Workers = runtime.GOMAXPROCS(0)
	}
	byCase := make([][]Outcome, len(cases))
	var next, done atomic.Int64
	var wg sync.WaitGroup
	for range o.Workers {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(cases) && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				byCase[i] = predictCase(ctx, cases[i], o)
				if n := int(done.Add(1)); o.Progress != nil {
					o.Progress(n, len(cases))
				}
			}
		})
	}
	wg.Wait()
	return slices.Concat(byCase...), ctx.Err()
}

func predictCase(ctx context.Context, c *Case, o Options) []Outcome {
	t := trial{Case: c, Options: o}
	err := t.run(ctx)
	if errors.As(err, new(memoryError)) && !c.blocksOnly() {
		t = trial{Case: c, Options: o}
		err = t.run(ctx, c.leastCaches()...)
	}
	list := make([]Outcome, len(c.Values))
	for i, v := range c.Values {
		list[i] = Outcome{Case: c, Value: v, Deployments: t.deployments, Calibrated: t.ranged, Experts: t.experts}
		if err != nil {
			list[i].LeftOut = usererr.Of(err).Statement()
			continue
		}
		p, ok := t.figures.of(&v)
		switch {
		case c.FirstDoubt != "" && v.Metric == "ttft":
			list[i].LeftOut = c.FirstDoubt
		case !ok, v.Value == 0:
			list[i].LeftOut = fmt.Sprintf("%s of %s: nothing to compare with", v.Name(), c.Mode)
		default:
			list[i].Predicted = p
			list[i].WaveMs, list[i].SteadyMs = t.figures.wave, t.figures.steady
			if t.passes != nil {
				list[i].Split = t.passes.split(&v, t.figures, t.nudged)
			}
		}
	}
	return list
}

// trial is the prediction of one case.
type trial struct {
	*Case
	Options

	plan            *run.Plan
	deployments     []calibration.Deployment // by pool
	ranged, experts bool
	figures, nudged *figures
	passes          *timelines // nil without [Options].Split
}

// run fills in the results. set holds settings beside the case's own.
func (t *trial) run(ctx context.Context, set ...string) (err error) {
	if err := t.comparable(); err != nil {
		return err
	}
	requests, unknown := t.load()
	if t.blocksOnly() {
		unknown = nil
	}
	t.plan, err = t.Case.plan(set...)
	if err != nil || unknown != nil {
		return cmp.Or(err, unknown)
	}
	if err := t.price(); err != nil {
		return err
	}
	if t.blocksOnly() {
		t.figures, err = blocks(&t.plan.Pools[0])
		return err
	}
	if t.passes == nil {
		t.figures, err = t.send(ctx, requests, nil)
		return err
	}
	t.figures, err = t.send(ctx, requests, t.passes)
	if err != nil {
		return err
	}
	hasNoRate := requests.Rate == 0 && requests.Stages == nil
	if len(t.plan.Pools) == 1 && hasNoRate {
		return nil
	}
	first := &t.plan.Pools[0]
	first.Model, err = latency.Scale(t.passes.pools[0].model, cmp.Or(first.Latency.Speedup, 1)/nudge, first.Latency.DecodeSpeedup)
	if err == nil {
		t.nudged, err = t.send(ctx, requests, nil)
	}
	return err
}

// splittable reports whether a fit can use the run's times.
func (t *trial) splittable() bool {
	return t.Extra[standIn] == "" && (t.described == nil || t.described.Load.Kind != steady)
}

// price gives each pool its latency model, as [run.Plan.BuildModels] would but for [Options].Weigh.
func (t *trial) price() error {
	if t.Split && len(t.plan.Buckets) == 1 && !t.blocksOnly() && t.splittable() {
		t.passes = &timelines{instances: map[place]*timeline{}}
	}
	for i := range t.plan.Pools {
		p := &t.plan.Pools[i]
		if p.Latency.Model != "roofline" {
			return usererr.Invalid("the latency model", p.Latency.Model, "the roofline of a GPU and a language model")
		}
		if !t.Calibrated || t.Weigh != nil {
			p.Latency.Calibration = "off"
		}
		s, err := p.Roofline()
		if err != nil {
			return err
		}
		if t.Weigh != nil {
			t.Weigh(t.Case, &s)
		}
		m, err := roofline.New(s)
		if err == nil {
			p.Model, err = latency.Scale(m, p.Latency.Speedup, p.Latency.DecodeSpeedup)
		}
		if err != nil {
			return err
		}
		d := s.Describe(int64(t.Input))
		d.Traits |= t.plan.Traits(p)
		t.deployments = append(t.deployments, d)
		t.ranged = s.Ranged
		t.experts = s.Deployment.Model.MoE()
		if t.passes != nil {
			t.passes.pools = append(t.passes.pools, poolShares{setup: &s, model: m, known: map[passKind]*roofline.Parts{}})
		}
	}
	return nil
}

// send runs the requests on the plan.
func (t *trial) send(ctx context.Context, requests *load, passes cluster.PassObserver) (_ *figures, err error) {
	var list calls
	if requests.Kind == steady {
		return steadyFigures(requests, t.plan.Pools[0].Model)
	}
	if t.static() {
		list, err = staticBatch(t.Case, t.plan.Pools[0].Model, passes)
	} else {
		list, err = serve(ctx, t.plan, requests.trace(), passes)
	}
	if err != nil {
		return nil, err
	}
	if requests.Kind == repeats {
		list = list.stage("1")
	}
	return figuresOf(t.Case, t.plan, list), nil
}
