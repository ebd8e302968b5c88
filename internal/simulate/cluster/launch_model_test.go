package cluster

import (
	"fmt"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/models/latency"
)

// Launching adds a launch by the scheduler's thread to the passes with prompts of a model. Such a pass alone takes the
// longer of the model's time and of the launch with TailMs after it.
type Launching struct {
	latency.Model
	LaunchMs, TailMs float64
}

func (m Launching) Name() string {
	return fmt.Sprintf("%s, launches of %v + %v ms", m.Model.Name(), m.LaunchMs, m.TailMs)
}

func (m Launching) Cost(p *latency.Pass) (latency.Duration, error) {
	d, err := m.Model.Cost(p)
	if p.PrefillNew == 0 {
		return d, err
	}

	aloneMs := max(d.Ms(), m.LaunchMs+m.TailMs)
	return latency.Duration{PrefillMs: aloneMs, LaunchMs: m.LaunchMs, WaitMs: aloneMs - d.Ms()}, err
}

// DrawLaunches returns a model with launches in half of the cases, and otherwise the model itself.
func DrawLaunches(t *rapid.T, model latency.Model) latency.Model {
	if !rapid.Bool().Draw(t, "launches") {
		return model
	}
	return Launching{
		Model:    model,
		LaunchMs: rapid.SampledFrom([]float64{0.5, 2, 7, 30.3, 90}).Draw(t, "launch ms"),
		TailMs:   rapid.SampledFrom([]float64{0, 0.25, 1}).Draw(t, "tail ms"),
	}
}
