package predict

import (
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// knobGroups are the roofline groups with a knob of their own. The front-end knob follows them.
var knobGroups = [...]roofline.Group{roofline.Step, roofline.Sequences, roofline.Decode}

// sharedKnobs are further knobs, each a multiplier of several groups.
var sharedKnobs = []struct {
	name     string
	maxRatio float64 // maximum ratio, up or down
	groups   []roofline.Group
}{
	{"arithmetic", 2.5, []roofline.Group{
		roofline.Compute, roofline.Experts, roofline.ExpertSorting, roofline.Activations, roofline.MessageBytes}},
	{"prompt-attention", 2.5, []roofline.Group{roofline.Context, roofline.LatentContext}},
	{"expert-reads", 2, []roofline.Group{roofline.ExpertReads}},
	{"launches", 6, []roofline.Group{roofline.Eager, roofline.Launches}},
}

// InLoop is a roofline that is fitted to requests.
type InLoop struct {
	setup      roofline.Setup
	settings   latency.Settings
	deployment latency.Deployment
}

// NewInLoop starts a fit from the given settings, including their calibration.
func NewInLoop(s latency.Settings, d latency.Deployment) (*InLoop, error) {
	setup, err := Setup(s, d)
	return &InLoop{setup, s, d}, err
}

// Knobs lists the parameters that a fit may change.
func (l *InLoop) Knobs() []fit.Knob {
	var knobs []fit.Knob
	low, high := factorBounds(l.setup.Factors)
	for _, g := range knobGroups {
		knobs = append(knobs, fit.Knob{
			Name:  g.String(),
			Prior: l.setup.Factors[g],
			Low:   low[g],
			High:  high[g],
		})
	}
	knobs = append(knobs, fit.Knob{
		Name:  "request",
		Prior: l.setup.FrontMs / roofline.FrontMs,
		High:  20,
	})
	for _, s := range sharedKnobs {
		knobs = append(knobs, fit.Knob{
			Name:  s.name,
			Prior: 1,
			Low:   1 / s.maxRatio,
			High:  s.maxRatio,
		})
	}
	return knobs
}

func (l *InLoop) factors(values []float64) roofline.Factors {
	f := l.setup.Factors
	for i, g := range knobGroups {
		f[g] = values[i]
	}

	// Latent decode attention has no knob, and changes by the same ratio as other decode attention.
	f[roofline.LatentDecode] *= f[roofline.Decode] / l.setup.Factors[roofline.Decode]
	for i, v := range values[len(knobGroups)+1:] {
		for _, g := range sharedKnobs[i].groups {
			f[g] *= v
		}
	}
	return f
}

// RequestUs returns the front-end time in µs for the given knob values.
func (l *InLoop) RequestUs(values []float64) float64 {
	return values[len(knobGroups)] * roofline.FrontMs * 1000
}

// Model builds the model for the given knob values.
func (l *InLoop) Model(values []float64) (latency.Model, error) {
	setup := l.setup
	setup.Factors = l.factors(values)
	m, err := roofline.New(setup)
	if err != nil {
		return nil, err
	}
	return latency.Scale(m, l.settings.Speedup, l.settings.DecodeSpeedup)
}

// Card returns the model file for a fit. The caller adds the load points.
func (l *InLoop) Card(result *fit.Found) *fit.Card {
	weights, priors := l.factors(result.Values), l.setup.Factors
	card := &fit.Card{
		Schema: fit.CardSchema, Version: fit.CardVersion, Revision: fit.RooflineRevision, Base: baseRoofline,
		Weights: weights[:], Priors: priors[:], Settings: &l.settings, Deployment: &l.deployment,
		Requests: &fit.RequestCard{
			RequestUs: l.RequestUs(result.Values),
			HeldOut:   result.HeldOut,
			InSample:  result.InSample,
			Runs:      result.Runs,
		},
	}

	for g := range roofline.Groups {
		card.Parts = append(card.Parts, g.String())
	}
	for i, k := range l.Knobs() {
		card.Requests.Knobs = append(card.Requests.Knobs, fit.KnobCard{
			Name:   k.Name,
			Value:  result.Values[i],
			Prior:  k.Prior,
			Told:   result.Told[i],
			Effect: 100 * result.Effects[i],
		})
	}
	return card
}
