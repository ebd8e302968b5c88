package predict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// fittedKeys are the keys accepted with a fit that is not a correction. Such a fit determines the times by itself, so
// all keys but path only size the KV cache. A correction accepts all keys of the roofline.
var fittedKeys = []string{
	"path", "gpu", "model_name", "weights", "kv_cache_dtype", "pipeline_parallel_size",
	"expert_parallel_size", "enable_expert_parallel",
}

// Takes is like [latency.Takes] for the model of s, but also considers the file of a fitted model. It is true for any
// key that is not model-specific.
func (l *Loader) Takes(s latency.Settings, key string) bool {
	if !slices.ContainsFunc(latency.Names(), func(model string) bool { return latency.Takes(model, key) }) {
		return true
	}
	if s.Model == "fitted" && l.CorrectionOf(s) == nil {
		return slices.Contains(fittedKeys, key)
	}
	return latency.Takes(s.Model, key)
}

func init() {
	latency.Register("fitted", latency.Kind{
		About: "as fitted to measured forward passes or requests (reprise fit)",
		Keys:  append([]string{"path"}, hardwareKeys...),
		Check: func(s latency.Settings, problems *setting.Problems) {
			if s.Path == "" {
				missing := usererr.Needs("the latency model fitted", "the file that reprise fit wrote")
				problems.Add(setting.Invalid("path", notSet, missing.Remedy("Add %s.", usererr.This.To("FILE"))))
			}
		},
		New: uncachedLoader.newFitted,
	})
}

func (l *Loader) newFitted(s latency.Settings, d latency.Deployment) (latency.Model, error) {
	f, err := l.loadFit(s)
	if err != nil {
		return nil, settingError("path", s.Path, err)
	}
	if f.Card.Base == regression.BaseFactor {
		return l.newCorrected(s, d)
	}

	if err := validateFittedKeys(s); err != nil {
		return nil, err
	}
	err = l.validateFittedHardware(f, s, d)
	if err == nil {
		var m latency.Model
		m, err = l.modelOfFit(f)
		if err == nil {
			return m, nil
		}
	}
	return nil, settingError("path", s.Path, err)
}

// validateFittedKeys rejects roofline keys that have no effect on a fit unless it is a correction.
func validateFittedKeys(s latency.Settings) error {
	var problems setting.Problems
	for _, k := range []struct {
		key   string
		isSet bool
	}{
		{"routing", s.Routing != ""},
		{"engine", s.Engine != ""},
		{"calibration", s.Calibration != ""},
		{"kernels", s.Kernels != ""},
		{"experts", s.Experts != nil},
		{"all2all_backend", s.AllToAll != ""},
		{"two_batch_overlap", s.TwoBatches},
	} {
		if k.isSet {
			unused := usererr.New("%s does not apply to a fit of forward passes", usererr.This).
				Remedy("Remove the setting. Only a fitted correction and the latency models roofline and table use it.")
			problems.Add(setting.Invalid(k.key, "set", unused))
		}
	}
	return problems.Err()
}

// validateFittedHardware rejects a run whose hardware differs from the fit's, since the fitted times would not adapt.
func (l *Loader) validateFittedHardware(f *Fit, s latency.Settings, d latency.Deployment) error {
	if !Hardware(s) || f.Card.Settings == nil || f.Card.Deployment == nil {
		return nil
	}

	var descriptions [2]string
	for i, side := range []struct {
		latency.Settings
		latency.Deployment
	}{{f.settings, *f.Card.Deployment}, {s, d}} {
		gpu, deployment, err := l.resolveHardware(side.Settings, side.Deployment)
		if err != nil {
			return nil // planning the memory or building the fitted model reports the error
		}
		descriptions[i] = fmt.Sprintf("%s on %s %s with %s weights",
			deployment.Model.Name, gpu.Name, deployment.Layout, deployment.Weights)
	}

	if descriptions[0] != descriptions[1] {
		mismatch := usererr.New("%s was fitted for %s, but this run has %s", s.Path, descriptions[0], descriptions[1]).
			Remedy("Run the deployment that was fitted, or fit this one with reprise fit.")
		return &setting.NameError{Name: s.Path, Wording: mismatch}
	}
	return nil
}

// Values of [regression.Card.Base].
const (
	baseSums     = "sums"
	baseRoofline = "roofline"
)

// Fitted builds the model that card describes. name is the file name to show in reports.
func Fitted(card *regression.Card, name string) (latency.Model, error) {
	l := new(Loader)
	return l.modelOfFit(l.upgradeCard(card, name, l.measuredSettings(card, latency.Settings{})))
}

// modelOfFit builds the model of a fit of forward passes.
func (l *Loader) modelOfFit(f *Fit) (latency.Model, error) {
	card := f.Card
	switch {
	case card.Base == regression.BaseFactor:
		return nil, usererr.New("a fit with base %q is a correction, which needs the settings of a run", card.Base).
			Remedy("Build it with latency.NewFor, from the model fitted and its path.")
	case card.Base == baseSums && len(card.Weights) == len(regression.SumParts):
		return &regression.Sums{
			Weights:  card.Weights,
			Title:    fmt.Sprintf("fitted %s (sums of a forward pass)", f.File),
			Known:    describeFit(card),
			FrontEnd: card.Front,
		}, nil
	case fitsRooflineGroups(card):
		fitted, err := l.rooflineOfFit(runRulesOf(card), card, f.settings, *card.Deployment)
		if err != nil {
			return nil, err
		}
		return fitted.Scaled(f.Scales), nil
	}

	return nil, usererr.New(
		"the fit has base %q with %d weights, but needs %s with %d, or %s with %d, settings and deployment",
		card.Base, len(card.Weights), baseSums, len(regression.SumParts), baseRoofline, roofline.Groups).
		Remedy("Write the file again with reprise fit.")
}

// fitsRooflineGroups reports whether a card has weights for the groups of the roofline, and names their server.
func fitsRooflineGroups(card *regression.Card) bool {
	hasWeights := len(card.Weights) > int(roofline.Eager) && len(card.Weights) <= int(roofline.Groups)
	return card.Base == baseRoofline && hasWeights && card.Settings != nil && card.Deployment != nil
}

// rooflineOfFit returns the roofline that the scales of a fit multiply.
func (l *Loader) rooflineOfFit(
	rules setupRules, card *regression.Card, s latency.Settings, d latency.Deployment,
) (*roofline.Model, error) {
	setup, err := l.setupBy(rules, s, d)
	if err != nil {
		return nil, err
	}
	if card.Base != regression.BaseFactor {
		applyGroupWeights(card, &setup)
	}
	return roofline.New(setup)
}

// applyGroupWeights gives a setup the factors and the front end of a fit of the roofline's groups.
func applyGroupWeights(card *regression.Card, setup *roofline.Setup) {
	setup.Factors = roofline.Extend(card.Weights)
	setup.Error = describeFit(card)
	setup.Ranged = false

	// An older file has no weight for drafting, because its other weights include that time.
	if len(card.Weights) <= int(roofline.Drafting) {
		setup.Factors[roofline.Drafting] = 0
	}

	if card.Requests != nil {
		setup.FrontMs = card.Requests.RequestUs / 1000
	}
	setup.Front = card.Front
	if card.Front != nil {
		setup.FrontMs = card.Front.Ms
	}
}

// describeFit summarises the data source and error of a fitted model.
func describeFit(card *regression.Card) string {
	if r := card.Requests; r != nil {
		text := fmt.Sprintf("what requests of %s saw; medians ±%.1f %% in sample", card.Data, r.InSample.MAPE)
		if r.HeldOut.Count > 0 {
			text += fmt.Sprintf(", ±%.1f %% on load points held out", r.HeldOut.MAPE)
		}
		return text
	}
	return fmt.Sprintf("what was measured in %s; a forward pass ±%.1f %% (median %.1f %%) on %d held out",
		card.Data, card.HeldOut.All.MAPE, card.HeldOut.All.Median, card.HeldOut.All.Count)
}

// RooflineBase returns the base for a known model and GPU. Its features are the roofline groups,
// and its prior is the engine's calibration.
func RooflineBase(s latency.Settings, d latency.Deployment) (regression.Base, error) {
	setup, err := Setup(s, d)
	if err != nil {
		return regression.Base{}, err
	}

	calibrated := setup.Factors
	low, high := factorBounds(calibrated)
	prior := regression.Prior{
		Weights:  calibrated[:],
		Low:      low[:],
		High:     high[:],
		Strength: rooflineStrength,
	}
	if _, err := roofline.New(setup); err != nil {
		return regression.Base{}, err
	}

	base := regression.Base{
		Name:  baseRoofline,
		Prior: prior,
		At: func(weights []float64) func(*latency.Pass) []float64 {
			factors := roofline.Extend(weights)
			setup.Factors = factors
			m, _ := roofline.New(setup) // succeeded above; factors cannot make it fail
			return func(p *latency.Pass) []float64 {
				// Operators are clamped to peak speed, so the time of a pass can exceed the weighted parts.
				parts := m.Parts(p)
				cost, _ := m.Cost(p)
				if cost.Ms() == 0 {
					return parts[:]
				}
				ratio := cost.Ms() / (&regression.Sample{Parts: parts[:]}).Predict(factors[:])
				for g := range parts {
					parts[g] *= ratio
				}
				return parts[:]
			}
		},
	}

	base.Of = base.At(prior.Weights)
	for g := range roofline.Groups {
		base.Parts = append(base.Parts, g.String())
	}
	return base, nil
}

// factorBounds returns limits two [roofline.Widths] beyond both the calibrated factor and 1.
func factorBounds(calibrated roofline.Factors) (low, high roofline.Factors) {
	for g, w := range roofline.Widths {
		low[g], high[g] = min(1, calibrated[g])/(w*w), max(1, calibrated[g])*w*w
	}
	return low, high
}

// rooflineStrength makes the prior weak: it only separates groups that the data cannot.
const rooflineStrength = 0.001

// Formula formats the weights of card on one line.
func Formula(card *regression.Card) string {
	if card.Base == baseSums {
		return (&regression.Sums{Weights: card.Weights}).String()
	}
	var parts []string
	for i, w := range card.Weights {
		parts = append(parts, fmt.Sprintf("%s × %.3g", card.Parts[i], w))
	}
	return strings.Join(parts, ", ")
}
