package fit

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate"
)

// cardWith returns the card of a correction with params, without the measured loads and the errors of the fit.
func (f *measuredFleet) cardWith(params parameters) *regression.Card {
	pool := &f.plan.Pools[0]
	card := &regression.Card{
		Schema: regression.CardSchema, Version: regression.CardVersion, Revision: regression.RooflineRevision, Base: regression.BaseFactor,
		Settings: new(pool.Latency), Deployment: new(pool.TimedServer()),
		Parts: []string{"passes"}, Weights: []float64{params.factor}, Priors: []float64{1},
		Requests: &regression.RequestCard{}, Server: &regression.ServerCard{},
	}
	if observed := pool.ObservedCache(); observed != nil {
		*card.Server = observed.ServerCard
	}

	// The time per request keeps its configured value, unless it was fitted.
	requestCard := card.Requests
	priorMs := pool.Latency.Front(pool.Model)
	request := regression.KnobCard{
		Name:  "request",
		Value: priorMs / requestUnitMs,
		Prior: priorMs / requestUnitMs,
		Told:  !math.IsNaN(params.requestMs),
	}
	requestCard.RequestUs = 1000 * priorMs
	if request.Told {
		request.Value = params.requestMs / requestUnitMs
		requestCard.RequestUs = 1000 * params.requestMs
		requestCard.PromptTokenUs = params.tokenUs
	}

	requestCard.Knobs = []regression.KnobCard{
		{Name: "passes", Value: params.factor, Prior: 1, Told: true},
		request,
	}
	if params.scales != roofline.Unscaled {
		predict.AddScales(card, params.scales)
	}
	return card
}

// completeCard stores the outcome's findings, the servers' configuration and some passes of the loads in the outcome's
// card.
func (f *measuredFleet) completeCard(o *Outcome, references []regression.ReferencePass) (err error) {
	for _, finding := range o.Findings {
		o.Card.Findings = append(o.Card.Findings, regression.Finding{
			Code:   finding.Code,
			Text:   finding.Text,
			Advice: finding.Advice,
		})
	}

	o.Speed, err = f.storeServers(o.Card, references)
	return err
}

// storeServers stores the servers' configuration and their reference passes in a card, and returns the card's speed.
func (f *measuredFleet) storeServers(card *regression.Card, references []regression.ReferencePass) (predict.Speed, error) {
	if err := f.baseConfig.StoreIn(card); err != nil {
		return predict.Speed{}, err
	}
	return f.baseConfig.Loader().StoreReferences(card, references)
}

// settle chooses the reference passes of a finished search. It divides the fitted times anew between the factor and the
// scales, so that the factor is the one that those passes define.
func (f *fitter) settle(ctx context.Context) ([]regression.ReferencePass, error) {
	samples, err := f.samplePasses(ctx)
	if err != nil {
		return nil, err
	}

	references := regression.ChooseReferences(samples...)
	if f.params.scales == roofline.Unscaled {
		return references, nil
	}

	speed, err := f.storeServers(f.cardWith(f.params), references)
	if err != nil {
		return nil, err
	}

	params := f.params.withFactor(speed.Factor)
	params.scales = f.params.scales.Times(f.params.factor / speed.Factor)
	return references, f.moveTo(ctx, params)
}

// buildCard returns the card of the finished fit, with each load's times and the errors that remain.
func (f *fitter) buildCard(uncorrected []simulatedLoad) *regression.Card {
	card := f.cardWith(f.params)
	requestCard := card.Requests
	requestCard.Runs = f.numRuns

	var names, digests []string
	var relativeErrors []float64
	for i, l := range f.loads {
		requestCard.Points = append(requestCard.Points, newPointCard(l, &uncorrected[i], &f.simulatedLoads[i]))
		names = append(names, l.Name)
		digests = append(digests, l.Digest)
		relativeErrors = append(relativeErrors, 1/f.measuredOverSimulated(i, primaryMetric(l))-1)
		if primaryMetric(l).name == tpot.name && l.Medians.TTFTMs > 0 {
			relativeErrors = append(relativeErrors, 1/f.measuredOverSimulated(i, ttft)-1)
		}
	}
	requestCard.InSample = regression.SumUp(relativeErrors)

	// One file can hold several loads. If all come from the same file, the card keeps that file's digest.
	card.Data, card.Digest = strings.Join(names, ", "), digests[0]
	if f.hasPlannedLoads {
		card.Data = filepath.Dir(names[0])
	}
	if len(slices.Compact(digests)) > 1 {
		card.Digest = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(strings.Join(digests, "\n"))))
	}
	return card
}

// predictAsText stores in the card the times that each load with random expert routing would have with text prompts.
// Later runs assume text, so they predict these times.
func (f *fitter) predictAsText(ctx context.Context, c *regression.Card) error {
	for i, l := range f.loads {
		if !f.routesAtRandom(l) {
			continue
		}
		asText := *l
		asText.RandomTokens = false
		simulated, err := f.simulateLoads(ctx, []*measurement.Load{&asText}, f.params)
		if err != nil {
			return err
		}
		c.Requests.Points[i].AsText = cardMedians(simulated[0].medians)
	}
	return nil
}

// TextEffect says how text prompts would change the loads that had random tokens: see [simulate.TextEffect].
func (o *Outcome) TextEffect() string { return simulate.TextEffect(o.Card) }

// newPointCard returns a load as a card stores it, with its simulations without and with the correction.
func newPointCard(l *measurement.Load, uncorrected, corrected *simulatedLoad) regression.PointCard {
	p := regression.PointCard{
		Data:            l.Name,
		Requests:        l.Compared,
		Measured:        cardMedians(l.Medians),
		Before:          cardMedians(uncorrected.medians),
		Predicted:       cardMedians(corrected.medians),
		CachedMeasured:  cardPercent(l.Cached),
		CachedPredicted: cardPercent(corrected.cachedFraction),
		Reasons:         l.LeftOut,
		Images:          corrected.images.Priced(),
	}
	for _, n := range l.LeftOut {
		p.LeftOut += n
	}
	return p
}

// cardMedians returns medians as a card stores them, with 0 for an unknown one.
func cardMedians(t measurement.Times) regression.Medians {
	return regression.Medians{
		TTFTMs: optional.IfNaN(t.TTFTMs, 0),
		TPOTMs: optional.IfNaN(t.TPOTMs, 0),
		E2EMs:  optional.IfNaN(t.E2EMs, 0),
	}
}

// cardPercent converts a fraction to a percentage, and NaN to -1.
func cardPercent(fraction float64) float64 {
	return optional.IfNaN(100*fraction, -1)
}
