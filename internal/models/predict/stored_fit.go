package predict

import (
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// Fit is a file of reprise fit as it applies to the built-in times of this version.
type Fit struct {
	Card *regression.Card // as stored
	File string           // the card's file name, without the folder

	// Scales multiply the built-in times, or those that a fit of forward passes gives. Speed sums them up.
	Scales roofline.Scales
	Speed
	// Server is that of the card, with today's estimate of its KV cache. It may be nil.
	Server *regression.ServerCard

	// Rescaled is nil unless the built-in times of the card's reference passes have changed.
	Rescaled *Rescaling
	// Unchecked says why the card's reference passes cannot be timed, or is nil.
	Unchecked error
	// PredatesGraphSizes is set for a fit of Reprise 0.16.0 or earlier. Those versions assumed other CUDA graphs, host
	// caches and KV transfers for some servers, and nothing restores their times.
	PredatesGraphSizes bool

	settings latency.Settings // those of the card, with the present paths of its GPU and model
}

// HasNewCacheEstimate reports whether the estimated KV cache of a fit with reference passes has changed.
func (f *Fit) HasNewCacheEstimate() bool {
	return len(f.Card.References) > 0 && f.Server != nil && *f.Server != *f.Card.Server
}

// FitOf returns the fit that s names, or nil. The caller must not modify it.
func (l *Loader) FitOf(s latency.Settings) *Fit {
	if s.Model != "fitted" || s.Path == "" {
		return nil
	}
	f, _ := l.loadFit(s) // building the model reports a bad file
	return f
}

// fitKey identifies a fit together with the places of the measured GPU and model, which a run may have to supply.
type fitKey struct{ path, gpu, model string }

// loadFit reads and upgrades the fit that s names. Unless l is nil, it does so only once.
func (l *Loader) loadFit(s latency.Settings) (*Fit, error) {
	card, err := l.loadCard(s.Path)
	if err != nil {
		return nil, err
	}

	measured := l.measuredSettings(card, s)
	upgrade := func(key fitKey) (*Fit, error) { return l.upgradeCard(card, filepath.Base(key.path), measured), nil }
	key := fitKey{s.Path, measured.GPU, measured.ModelName}
	if l == nil {
		return upgrade(key)
	}
	return loadOnce(&l.fits, key, upgrade)
}

// asStored returns the fit of a card whose weights are taken to be relative to today's built-in times.
func asStored(card *regression.Card, file string, measured latency.Settings) *Fit {
	f := &Fit{Card: card, File: file, Server: card.Server, settings: measured}
	f.Scales, f.Speed = roofline.Unscaled, speedOfFactor(1)
	if card.Base != regression.BaseFactor {
		return f
	}

	f.Speed = speedOfFactor(card.Weights[0])
	if hasThreeTerms(card) {
		f.Terms = threeTermsOf(card)
		f.Scales = roofline.FlatScales(f.Terms.Base, f.Terms.Decodes, f.Terms.Prompts)
	} else {
		copy(f.Scales[:], card.Weights[1:])
	}
	f.Scales = f.Scales.Times(f.Factor)
	f.DecodeFactor = f.Scales[roofline.FixedScale] // until reference passes are timed
	return f
}

// isRelativeToRoofline reports whether a card is a correction, or a complete fit of the roofline's groups.
func isRelativeToRoofline(card *regression.Card) bool {
	return card.Base == regression.BaseFactor || fitsRooflineGroups(card)
}
