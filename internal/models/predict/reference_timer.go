package predict

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// referenceTimer times reference passes on the measured servers.
type referenceTimer struct {
	references []regression.ReferencePass
	passes     []timedPass // for each of references
}

// timedPass is a reference pass on its server.
type timedPass struct {
	latency.Pass
	builtIn *roofline.Model
	speedup float64 // that the server's settings give this kind of pass
}

// timesMs returns the time of the pass under some scales, and the whole time of its launches.
func (p *timedPass) timesMs(scales roofline.Scales) (ms, launchMs float64) {
	model := p.builtIn.Scaled(scales)
	cost, _ := model.Cost(&p.Pass) // a roofline never fails
	return cost.Ms() / p.speedup, model.LaunchMs(&p.Pass) / p.speedup
}

// lightest returns the lightest pass of the same server, at the same speed-up.
func (p *timedPass) lightest() *timedPass {
	return &timedPass{Pass: *p.builtIn.LightestPass(), builtIn: p.builtIn, speedup: p.speedup}
}

func (l *Loader) newReferenceTimer(
	rules setupRules, card *regression.Card, servers MeasuredServers, references []regression.ReferencePass,
) (*referenceTimer, error) {
	timer := &referenceTimer{references: references}
	modelsByPool := map[string]*roofline.Model{}
	for i := range references {
		reference := &references[i]
		server, exists := servers.ByPool[reference.Pool]
		if !exists {
			return nil, usererr.New("its description lacks the pool of some of its reference_passes")
		}

		pass, err := reference.Pass()
		if err == nil && modelsByPool[reference.Pool] == nil {
			modelsByPool[reference.Pool], err = l.rooflineOfFit(rules, card, server.Settings, server.Deployment)
		}
		if err != nil {
			return nil, err
		}

		speedup := cmp.Or(server.Settings.Speedup, 1)
		if !reference.HasPrompts() {
			speedup *= cmp.Or(server.Settings.DecodeSpeedup, 1)
		}
		timer.passes = append(timer.passes, timedPass{Pass: pass, builtIn: modelsByPool[reference.Pool], speedup: speedup})
	}
	return timer, nil
}

// passTiming returns the time of a pass and that of its launches, which is 0 if it is unknown.
type passTiming func(*timedPass) (ms, launchMs float64)

func timingBy(scales roofline.Scales) passTiming {
	return func(p *timedPass) (ms, launchMs float64) { return p.timesMs(scales) }
}

// storeTimes replaces the times of the reference passes.
func (t *referenceTimer) storeTimes(timing passTiming) {
	for i := range t.references {
		t.references[i].Ms, t.references[i].LaunchMs = timing(&t.passes[i])
	}
}

// keepsTimes reports whether the reference passes take their stored times, apart from a rounding to nanoseconds.
func (t *referenceTimer) keepsTimes(timing passTiming) bool {
	const toleranceMs = 2e-6
	for i, stored := range t.references {
		ms, launchMs := timing(&t.passes[i])
		keepsLaunches := stored.LaunchMs == 0 || math.Abs(launchMs-stored.LaunchMs) <= toleranceMs
		if math.Abs(ms-stored.Ms) > toleranceMs || !keepsLaunches {
			return false
		}
	}
	return true
}

// meanError returns the mean relative error of the reference passes' times under some scales.
func (t *referenceTimer) meanError(scales roofline.Scales) (mean float64) {
	for i, stored := range t.references {
		ms, _ := t.passes[i].timesMs(scales)
		mean += math.Abs(ms/stored.Ms-1) / float64(len(t.references))
	}
	return mean
}

// speedOf returns what some scales do to the reference passes.
func (t *referenceTimer) speedOf(scales roofline.Scales) Speed {
	if factor := scales[roofline.FixedScale]; scales == roofline.Unscaled.Times(factor) {
		return speedOfFactor(factor)
	}

	var total, decodes, lightest, beyondInDecodes, beyondInPrompts timeRatio
	for i := range t.passes {
		ofPass, ofLightest := ratioOf(&t.passes[i], scales), ratioOf(t.passes[i].lightest(), scales)
		total.add(ofPass, 1)
		lightest.add(ofLightest, 1)

		beyond := &beyondInDecodes
		if t.references[i].HasPrompts() {
			beyond = &beyondInPrompts
		} else {
			decodes.add(ofPass, 1)
		}
		beyond.add(ofPass, 1)
		beyond.add(ofLightest, -1)
	}

	factor := total.valueOr(1)
	terms := Terms{
		Base:    lightest.valueOr(factor),
		Decodes: beyondInDecodes.valueOr(scales[roofline.Batch64Scale]),
		Prompts: beyondInPrompts.valueOr(scales[roofline.Prefill1024Scale]),
	}
	return Speed{Factor: factor, DecodeFactor: decodes.valueOr(factor), Terms: terms.Times(1 / factor)}
}

// timeRatio is a sum of corrected times, over that of the built-in ones.
type timeRatio struct{ correctedMs, builtInMs float64 }

func ratioOf(p *timedPass, scales roofline.Scales) (r timeRatio) {
	r.correctedMs, _ = p.timesMs(scales)
	r.builtInMs, _ = p.timesMs(roofline.Unscaled)
	return r
}

func (r *timeRatio) add(other timeRatio, sign float64) {
	r.correctedMs += float64(sign * other.correctedMs)
	r.builtInMs += float64(sign * other.builtInMs)
}

// valueOr returns the ratio, or another value unless both sums are positive.
func (r *timeRatio) valueOr(unknown float64) float64 {
	if r.correctedMs <= 0 || r.builtInMs <= 0 {
		return unknown
	}
	return r.correctedMs / r.builtInMs
}
