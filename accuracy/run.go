package accuracy

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/roofline"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/synth"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// promptsPerSlot is the number of prompts that closed-loop sweeps send per unit of concurrency.
const promptsPerSlot = 10

// sweepSpread is their length distribution, relative to the nominal length.
const sweepSpread = "uniform[0.8,1.0]"

// Served holds the results of a simulated run, in ms.
type Served struct {
	TTFT, TPOT, E2E []float64 // of each request, in order of arrival; TPOT is NaN below two tokens
	Arrival         []float64 // arrival times
	// Wave is the number of requests in the initial burst.
	Wave int
	// Total output tokens and duration of the run.
	Tokens  int64
	ClockMs float64
}

// slots returns the concurrency of one attention data-parallel rank.
func (c *Case) slots(s *roofline.Setup) int {
	dp := s.Deployment.Layout.DP
	return max(1, (c.Concurrency+dp-1)/dp)
}

// closedLoop runs a case of fixed concurrency.
func closedLoop(c *Case, s *roofline.Setup, m latency.Model, passes cluster.PassObserver) (*Served, error) {
	settings, err := c.engineSettings(s)
	if err != nil {
		return nil, err
	}
	slots := c.slots(s)
	spec := synth.Defaults()
	spec.Tasks, spec.BlockSize = promptsPerSlot*slots, settings.BlockSize
	spec.Input, spec.Output = c.lengths(c.Input), c.lengths(c.Output)
	t, err := synth.New(spec)
	if err != nil {
		return nil, err
	}
	arrivals := workload.Defaults()
	arrivals.Mode, arrivals.Concurrency = workload.ModeConcurrency, &slots
	served, err := serve(t, arrivals, settings, m, passes)
	if served != nil {
		served.Wave = slots
	}
	return served, err
}

// lengths returns a length distribution: uniform from 0.8 to 1.0 of nominal, or fixed.
func (c *Case) lengths(nominal int) *arrival.DistributionSettings {
	low, high := math.Ceil(0.8*float64(nominal)), float64(nominal)
	if c.Spread == sweepSpread {
		return &arrival.DistributionSettings{Distribution: "uniform", Min: &low, Max: &high}
	}
	return &arrival.DistributionSettings{Distribution: "fixed", Value: &high}
}

// serve runs a trace on one instance.
func serve(t trace.Trace, arrivals workload.Settings, s engine.Settings, m latency.Model, passes cluster.PassObserver) (*Served, error) {
	plan := run.Of(run.Fixed(1, s, m))
	plan.Arrival = arrivals
	served := &Served{}
	var lost error
	end, err := run.Rows(context.Background(), plan, t, run.Options{Workers: 1, Passes: passes, Row: func(r *metrics.Row) {
		if r.Status != metrics.Completed && lost == nil {
			lost = fmt.Errorf("request %s: %v (%s)", r.Request, r.Status, r.Reason)
		}
		served.TTFT, served.Arrival = append(served.TTFT, r.TTFTMs()), append(served.Arrival, r.ArrivalMs)
		served.TPOT, served.E2E = append(served.TPOT, r.TPOTMs()), append(served.E2E, r.E2EMs())
		served.Tokens += int64(r.OutputTokens)
	}})
	if err := cmp.Or(err, lost); err != nil {
		return nil, err
	}
	served.ClockMs = end.ClockMs
	return served, nil
}

// Mean returns the mean of the non-NaN values, or NaN if there are none.
func Mean(list []float64) float64 {
	sum, n := 0.0, 0
	for _, v := range list {
		if !math.IsNaN(v) {
			sum += v
			n++
		}
	}
	return sum / float64(n)
}
