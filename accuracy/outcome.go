package accuracy

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/reprise-sim/reprise/internal/calibration"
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
}

// Error returns the relative error.
func (o *Outcome) Error() float64 { return o.Predicted/o.Value.Value - 1 }

// Options configures [Predict].
type Options struct {
	Calibrated bool
	Workers    int // concurrent cases; 0: GOMAXPROCS
	Progress   func(done, of int)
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
				byCase[i] = predict(cases[i], o)
				if n := int(done.Add(1)); o.Progress != nil {
					o.Progress(n, len(cases))
				}
			}
		})
	}
	wg.Wait()
	var all []Outcome
	for _, list := range byCase {
		all = append(all, list...)
	}
	return all, ctx.Err()
}

func predict(c *Case, o Options) []Outcome {
	figures, experts, err := figuresOf(c, o)
	list := make([]Outcome, len(c.Values))
	for i, v := range c.Values {
		list[i] = Outcome{Case: c, Value: v, Experts: experts}
		p, ok := figures.of(&v)
		switch {
		case err != nil:
			list[i].LeftOut = err.Error()
		case c.FirstDoubt != "" && v.Metric == "ttft":
			list[i].LeftOut = c.FirstDoubt
		case !ok:
			list[i].LeftOut = fmt.Sprintf("%s of %s: nothing to compare with", v.Name(), c.Mode)
		default:
			list[i].Predicted = p
			list[i].WaveMs, list[i].SteadyMs = figures.wave, figures.steady
		}
	}
	return list
}

// figuresOf runs or computes a case.
func figuresOf(c *Case, o Options) (f figures, experts bool, err error) {
	if err := c.comparable(); err != nil {
		return f, false, err
	}
	s, err := Deploy(c)
	if err != nil {
		return f, false, err
	}
	experts = s.Deployment.Model.MoE()
	f, err = runCase(c, &s, o)
	return f, experts, err
}

// run predicts a case according to its mode.
func runCase(c *Case, s *roofline.Setup, o Options) (figures, error) {
	if c.blocksOnly() {
		return blocks(c, s)
	}
	if c.load() == nil {
		return figures{}, fmt.Errorf("mode %s, arrival %s: not simulated", c.Mode, c.Arrival)
	}
	if scope := s.Scope(); o.Calibrated {
		scope.Source = c.Origin()
		s.Weigh(calibration.Terms(), scope)
	}
	m, err := Price(*s, false)
	if err != nil {
		return figures{}, err
	}
	served, err := c.load()(c, s, m, nil)
	switch {
	case err != nil:
		return figures{}, err
	case c.static() && !c.single():
		return staticFigures(served), nil
	}
	return servedFigures(c, s, served), nil
}
