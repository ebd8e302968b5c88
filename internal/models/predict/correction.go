package predict

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// loadCard reads a fitted model. Unless l is nil, the result is cached by path.
func (l *Loader) loadCard(path string) (*regression.Card, error) {
	read := func(path string) (*regression.Card, error) {
		text, err := textfile.ReadFile(path)
		if err != nil {
			return nil, err
		}

		card, err := regression.ReadCard(path, text)
		if err != nil || card.Base != regression.BaseFactor {
			return card, err
		}

		err = validateCorrection(card)
		if err == nil && card.Description == nil {
			card.Description, err = describeEarlyCorrection(card)
		}
		return card, err
	}

	if l == nil {
		return read(path)
	}
	return loadOnce(&l.cards, path, read)
}

// maxWeight bounds the factor and the scales of a correction, and its inverse bounds them from below.
const maxWeight = 1000

func hasValidWeights(card *regression.Card) bool {
	weights := card.Weights
	switch {
	case slices.Equal(card.Parts[1:], roofline.ScaleNames[:]):
		weights = weights[:1+roofline.GraphLaunchScale] // that scale may be 0
	case len(weights) != 1 && !hasThreeTerms(card):
		return false
	}
	return slices.Min(weights) >= 1.0/maxWeight && slices.Max(card.Weights) <= maxWeight
}

// AddScales stores scales, which multiply the factor, in a correction that has only that factor.
func AddScales(card *regression.Card, scales roofline.Scales) {
	card.Parts = append(card.Parts, roofline.ScaleNames[:]...)
	card.Weights = append(card.Weights, scales[:]...)
	card.Priors = append(card.Priors, roofline.Unscaled[:]...)
}

func validateCorrection(card *regression.Card) error {
	const validMicroseconds = "from 0 to 2,147,483,647 microseconds"
	switch {
	case !hasValidWeights(card):
		return usererr.Invalid("the field weights", card.Weights,
			"one factor, or a factor and the scales that reprise fit wrote, each from 0.001 to 1,000")
	case card.Settings == nil || card.Deployment == nil || !Hardware(*card.Settings):
		return usererr.New("the correction lacks the settings or the deployment that name its GPU and model").
			Remedy("Write the file again with reprise fit.")
	case card.Server != nil && (card.Server.MemoryShare < 0 || card.Server.MemoryShare > 1):
		return usererr.Invalid("gpu_memory_utilization", card.Server.MemoryShare, "a fraction from 0 to 1")
	case card.Server != nil && (card.Server.CacheBytes > 0) != (card.Server.EstimatedBytes > 0):
		return usererr.New("only one of kv_cache_bytes and estimated_kv_cache_bytes is above 0").
			Remedy("Give both, or remove both.")
	case card.Requests != nil && !(card.Requests.RequestUs >= 0 && card.Requests.RequestUs <= math.MaxInt32):
		return usererr.Invalid("request_us", card.Requests.RequestUs, validMicroseconds)
	case card.Requests != nil && !(card.Requests.PromptTokenUs >= 0 && card.Requests.PromptTokenUs <= math.MaxInt32):
		return usererr.Invalid("prompt_token_us", card.Requests.PromptTokenUs, validMicroseconds)
	}
	return nil
}

// CorrectionOf returns the stored fit that s names if it is a correction of the roofline, and otherwise nil. The
// caller must not modify it.
func (l *Loader) CorrectionOf(s latency.Settings) *regression.Card {
	if s.Model != "fitted" || s.Path == "" {
		return nil
	}
	card, err := l.loadCard(s.Path)
	if err != nil || card.Base != regression.BaseFactor { // building the model reports a bad file
		return nil
	}
	return card
}

// Correction is a fit to a user's measurements, as it applies to one deployment. Its factor, and the scales that a fit
// to several loads adds, carry over to other loads, layouts and number formats, but not to another model. A correction
// does not improve the predictions for another GPU or engine (internal/accuracy/errors.md). It is applied there anyway, so that
// no setup wins a comparison just because it was not measured.
type Correction struct {
	*Fit
	For string // what was measured, such as "llama-3.1-8b on h100-sxm under vllm"

	// Applies is set if the deployment's model has the same shape as the measured model.
	Applies bool
	Carried bool // it was measured with another layout, number format, way of drafting or use of CUDA graphs
	Assumed bool // it applies, but was measured on another GPU or engine
}

// Measured reports whether the deployment has the measured model, GPU, engine, layout and number formats.
func (c *Correction) Measured() bool { return c != nil && c.Applies && !c.Carried && !c.Assumed }

// Correction returns how the correction that s names applies to a deployment. It is nil if s names none,
// or if the deployment is invalid.
func (l *Loader) Correction(s latency.Settings, d latency.Deployment) *Correction {
	f := l.FitOf(s)
	if f == nil || f.Card.Base != regression.BaseFactor {
		return nil
	}

	// The formats are compared before SGLang expands any experts, so that another checkpoint is not the measured one.
	fitSettings, fitDeployment := f.settings, *f.Card.Deployment
	gpu, deployment, err := l.resolveHardwareBy(checkpointFormats, s, d)
	if err != nil {
		return nil
	}

	correction := &Correction{Fit: f}
	correction.For = fmt.Sprintf("%s on %s under %s",
		fitSettings.ModelName, fitSettings.GPU, enginePreset(fitSettings, fitDeployment))
	measuredGPU, measured, err := l.resolveHardwareBy(checkpointFormats, fitSettings, fitDeployment)
	if err != nil {
		// The measured deployment cannot be rebuilt, so only the shapes of the models are compared.
		model, err := l.Model(fitSettings.ModelName)
		correction.Applies = err == nil && model.SameShape(deployment.Model)
		correction.Assumed = correction.Applies
		return correction
	}

	// Several checkpoints share a catalogue entry, so show the name that the fit was given.
	name := measured.Model.Name
	if alias, err := arch.Find(fitSettings.ModelName); err == nil && alias.Name == name {
		name = filepath.Base(fitSettings.ModelName)
	}
	correction.For = fmt.Sprintf("%s on %s under %s", name, measuredGPU.Name, enginePreset(fitSettings, fitDeployment))

	sameEngine := fitDeployment.Backend == d.Backend && enginePreset(fitSettings, fitDeployment) == enginePreset(s, d)
	correction.Applies = measured.Model.SameShape(deployment.Model)
	correction.Assumed = correction.Applies && !(sameEngine && measuredGPU.Name == gpu.Name)
	correction.Carried = measured.Layout != deployment.Layout ||
		measured.Weights != deployment.Weights ||
		measured.Cache != deployment.Cache ||
		fitDeployment.Draft != d.Draft
	if len(f.Card.Weights) > 1 && isEager(fitSettings) != isEager(s) { // CUDA graphs change the shape of a curve
		correction.Carried = true
	}
	return correction
}

// measuredSettings returns the settings of a card for a run with the settings s. A file that described the measured GPU
// or model may have moved, and is then replaced by the run's file of the same name.
func (l *Loader) measuredSettings(card *regression.Card, s latency.Settings) latency.Settings {
	if card.Settings == nil {
		return latency.Settings{}
	}

	// A relative name was meant in the folder of the fit. In this run's folder it may be the file of another GPU.
	fitSettings := *card.Settings
	if name := fitSettings.GPU; filepath.Ext(name) == ".csv" && !filepath.IsAbs(name) {
		besideFit := filepath.Join(filepath.Dir(s.Path), name)
		if _, err := l.GPU(besideFit); err == nil {
			fitSettings.GPU = besideFit
		}
	}

	if _, err := l.GPU(fitSettings.GPU); err != nil && modelname.SameFile(fitSettings.GPU, s.GPU) {
		fitSettings.GPU = s.GPU
	}
	if _, err := l.Model(fitSettings.ModelName); err != nil && modelname.SameFile(fitSettings.ModelName, s.ModelName) {
		fitSettings.ModelName = s.ModelName
	}
	return fitSettings
}

func isEager(s latency.Settings) bool { return s.GraphTokens != nil && *s.GraphTokens == 0 }

func enginePreset(s latency.Settings, d latency.Deployment) string {
	if s.Engine == "" {
		return d.Backend
	}
	return s.Engine
}

// MeasuresDecodes reports whether the fitted measurements included the time of output tokens.
func (c *Correction) MeasuresDecodes() bool {
	r := c.Card.Requests
	return r == nil ||
		r.Points == nil ||
		slices.ContainsFunc(r.Points, func(p regression.PointCard) bool {
			return p.Measured.TPOTMs > 0 || p.Measured.E2EMs > 0
		})
}

// replacesFront reports whether the correction has a time per request of its own.
func (c *Correction) replacesFront() bool {
	r := c.Card.Requests
	if r == nil {
		return false
	}
	return !r.KeptRequestTime() || c.Card.Settings.RequestUs != nil
}

// newCorrected builds the roofline of s, with its correction if that applies.
func (l *Loader) newCorrected(s latency.Settings, d latency.Deployment) (latency.Model, error) {
	var problems setting.Problems
	validateHardware(s, &problems)
	if problems.Err() != nil {
		return nil, problems.Err()
	}

	correction := l.Correction(s, d)
	if correction == nil || !correction.Applies {
		return l.newRoofline(s, d)
	}

	// The fitted front-end time applies unless the user has set request_us.
	if s.RequestUs == nil && correction.replacesFront() {
		s.RequestUs = new(correction.Card.Requests.RequestUs)
		s.PromptTokenUs = cmp.Or(s.PromptTokenUs, new(correction.Card.Requests.PromptTokenUs))
	}

	builtIn, err := l.rooflineOfFit(runRulesOf(correction.Card), correction.Card, s, d)
	if err != nil {
		return nil, err
	}
	return &correctedModel{builtIn.Scaled(correction.Scales), correction}, nil
}

// RooflineFor returns the model of s without its speed-ups, and the roofline in it with any correction. The model must be
// roofline or fitted.
func (l *Loader) RooflineFor(s latency.Settings, d latency.Deployment) (latency.Model, *roofline.Model, error) {
	build := l.newRoofline
	if s.Model == "fitted" {
		build = l.newFitted
	}

	model, err := build(s, d)
	if err != nil {
		return nil, nil, err
	}
	if corrected, isCorrected := model.(*correctedModel); isCorrected {
		return model, corrected.Model, nil
	}
	if uncorrected, isRoofline := model.(*roofline.Model); isRoofline {
		return model, uncorrected, nil
	}
	return nil, nil, errNoOperators(s.Path)
}

func errNoOperators(path string) error {
	return usererr.New("%s was fitted without a GPU and a model, so it has no operators to show", path).
		Remedy("Give a correction, or fit the forward passes again with --gpu and --model.")
}

// correctedModel is a corrected roofline that names its correction.
type correctedModel struct {
	*roofline.Model
	correction *Correction
}

func (m *correctedModel) Name() string {
	c := m.correction
	if t := c.Terms.Times(c.Factor); c.Terms != NoTerms {
		return fmt.Sprintf("%s, base × %.3g, decodes × %.3g, prompts × %.3g by %s",
			m.Model.Name(), t.Base, t.Decodes, t.Prompts, c.File)
	}
	return fmt.Sprintf("%s, × %.3g by %s", m.Model.Name(), c.Factor, c.File)
}

func (m *correctedModel) Predicts() string {
	c := m.correction
	if c.Terms != NoTerms {
		return fmt.Sprintf("%s; %s, as fitted to %s", m.Model.Predicts(), c.Terms.Times(c.Factor), c.Card.Data)
	}
	return fmt.Sprintf("%s; all forward passes take %.3g times as long, as fitted to %s",
		m.Model.Predicts(), c.Factor, c.Card.Data)
}

// PricerFor implements [latency.PricerMaker].
func (m *correctedModel) PricerFor(latency.Model) latency.Pricer { return latency.NewPricer(m.Model) }
