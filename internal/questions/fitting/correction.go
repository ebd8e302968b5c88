package fitting

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

// Outcome is a fitted correction.
type Outcome struct {
	Card     *fit.Card
	Findings metrics.Findings // those of the card
	Loads    []*measurement.Load
	HeldOut  []fit.PointCard // the loads that only check the fit
	// RandomRouting is set if a load was simulated with the experts that random token ids choose.
	RandomRouting bool
	// Refusal says why the correction must not be used, or is nil.
	Refusal error
}

// Solve fits the correction. An error other than that of ctx means that the description is wrong.
func (c *Correction) Solve(ctx context.Context) (*Outcome, error) {
	f := &fitter{measuredFleet: c.servers, loads: c.loads}
	before, err := f.simulate(ctx, onlyFactor(1))
	if err != nil {
		return nil, err
	}
	if err := f.solve(ctx, before); err != nil {
		return nil, err
	}
	o := &Outcome{Loads: c.loads, RandomRouting: slices.ContainsFunc(c.loads, f.routesAtRandom)}
	f.inRange = f.isInRange(before)
	o.Findings, o.Refusal = f.validateFit(ctx)
	f.nameAlternatives(ctx, o)
	o.Findings.Join(c.Findings...)
	o.Card = f.card(before)
	if err := f.predictAsText(ctx, o.Card); err != nil {
		return nil, err
	}
	if err := f.keepAcceptance(); err != nil {
		return nil, err
	}
	if err := f.store(o); err != nil {
		return nil, err
	}
	if c.heldOut != nil {
		o.HeldOut, err = f.predict(ctx, c.heldOut, o.Card)
	}
	return o, cmp.Or(err, ctx.Err())
}

// parameters are the values that a correction fits.
type parameters struct {
	factor    float64
	requestMs float64 // replaces the described time per request, with its tokenizing; NaN keeps that
	tokenUs   float64 // if not 0, tokenizing takes this long per prompt token, in addition to requestMs
	terms     terms.Terms
}

// onlyFactor returns parameters that keep the described time outside the engine.
func onlyFactor(factor float64) parameters {
	return parameters{factor: factor, requestMs: math.NaN(), terms: terms.None}
}

func (k parameters) withFactor(factor float64) parameters {
	k.factor = factor
	return k
}

func (k parameters) withFront(requestMs, tokenUs float64) parameters {
	k.requestMs, k.tokenUs = requestMs, tokenUs
	return k
}

// Limits of the search.
const (
	largestFactor = 16 // the factor stays between 1/16 and 16
	searchRounds  = 10
	closeEnough   = 0.01
	// ttftWeight makes errors of TTFT count half, because TTFT depends on more things that the description may
	// lack, such as cached prefixes. Equal weights raise the error of TPOT at other loads by two thirds.
	ttftWeight = 0.5
	// maxTTFTError is the relative error of the median TTFT beyond which it has a cause that the two parameters do
	// not describe. Such a TTFT is left out of the fit, and gets a finding.
	maxTTFTError = 0.3
	// requestUnitMs is the unit in which the solver and the card count the time per request.
	requestUnitMs = 10
	// usualScatterMs is how much TTFTs vary about their simulation just by waiting for a running pass.
	usualScatterMs = 50
	// longestFrontMs is the time per request above which a summary, whose medians cannot tell a queue from a
	// gateway, is taken to show a queue.
	longestFrontMs = 500
)

// fitter is a running fit.
type fitter struct {
	*measuredFleet
	loads []*measurement.Load

	params  parameters
	current []simulatedLoad // each load, simulated with those parameters
	// withTTFT says for each load whether its TTFT counts.
	withTTFT  []bool
	ambiguous []int // the summaries that do not determine the time per request
	solution  *fit.Found
	names     []string // names of the parameters in found
	runs      int
	inRange   bool // see [fitter.isInRange]
}

// simulate runs all loads.
func (f *fitter) simulate(ctx context.Context, k parameters) ([]simulatedLoad, error) {
	f.runs++
	return f.run(ctx, f.loads, k)
}

func (f *fitter) moveTo(ctx context.Context, k parameters) (err error) {
	f.params = k
	f.current, err = f.simulate(ctx, k)
	return err
}

// solve estimates each parameter from the metric that depends most on it, and then refines both together.
// The terms come last, and leave the factor as it is.
func (f *fitter) solve(ctx context.Context, before []simulatedLoad) error {
	f.params, f.current = onlyFactor(1), before
	f.withTTFT = make([]bool, len(f.loads))
	if err := f.searchFactor(ctx, closeEnough); err != nil {
		return err
	}
	if err := f.fitImageTime(ctx); err != nil {
		return err
	}
	if f.params.factor < minFactor/2 || f.params.factor > 2*maxFactor { // The fit will be refused whatever refine finds.
		return nil
	}
	if err := f.estimateTokenTime(ctx); err != nil {
		return err
	}
	mostMs, err := f.estimateRequestTime(ctx)
	if err != nil {
		return err
	}
	if err := f.refine(ctx, mostMs); err != nil {
		return err
	}
	return f.fitTerms(ctx, before)
}

// metric is one of the three latencies of a request.
type metric struct {
	name string
	of   func(measurement.Times) float64
}

var (
	tpot = metric{"TPOT", func(t measurement.Times) float64 { return t.TPOTMs }}
	e2e  = metric{"latency", func(t measurement.Times) float64 { return t.E2EMs }}
	ttft = metric{"TTFT", func(t measurement.Times) float64 { return t.TTFTMs }}
)

// primaryMetric returns the metric to which the factor is fitted. That is TPOT, which tells most about the time of
// a pass, if a quarter of the load's requests have it. Otherwise it is the total latency on the same condition,
// and last the TTFT, with which nothing checks the time of output tokens.
func primaryMetric(l *measurement.Load) metric {
	for _, f := range []metric{tpot, e2e} {
		known := 0
		for _, t := range l.Times {
			if f.of(t) > 0 {
				known++
			}
		}
		if f.of(l.Medians) > 0 && 4*known >= len(l.Times) {
			return f
		}
	}
	return ttft
}

// ratio returns the measured median of a metric, divided by the simulated one, for the i-th load.
func (f *fitter) ratio(i int, of metric) float64 {
	return of.of(f.loads[i].Medians) / of.of(f.current[i].medians)
}

// meanRatio returns the ratio of each load's primary metric, averaged over the loads.
func (f *fitter) meanRatio() (mean float64) {
	for i, l := range f.loads {
		mean += f.ratio(i, primaryMetric(l)) / float64(len(f.loads))
	}
	return mean
}

// searchFactor moves the factor until the primary metrics match within the tolerance. They grow about in
// proportion to the factor or faster, so multiplying it by the ratio usually overshoots. Once one probe is too
// fast and another too slow, the search interpolates between them (regula falsi).
func (f *fitter) searchFactor(ctx context.Context, tolerance float64) error {
	type probe struct{ factor, ratio float64 }
	var fast, slow probe
	for range searchRounds {
		here := probe{f.params.factor, f.meanRatio()}
		if !(here.ratio > 0) || math.IsInf(here.ratio, 0) {
			return errNoSimulatedTime
		}
		if math.Abs(here.ratio-1) < tolerance {
			break
		}
		if here.ratio > 1 {
			fast = here
		} else {
			slow = here
		}
		next := min(max(here.factor*here.ratio, 1.0/largestFactor), largestFactor)
		if fast.factor > 0 && slow.factor > 0 {
			share := (1 - 1/fast.ratio) / (1/slow.ratio - 1/fast.ratio)
			next = fast.factor + float64(min(max(share, 0.15), 0.85)*(slow.factor-fast.factor))
		}
		if next == here.factor {
			break
		}
		if err := f.moveTo(ctx, f.params.withFactor(next)); err != nil {
			return err
		}
	}
	return nil
}

// estimateRequestTime sets the time per request to the mean residual TTFT of the loads that reveal it, and decides
// for each load whether its TTFT counts in the fit. It returns an upper bound for that time, or 0 if only the
// factor is fitted. That is so if the user has stated the time, or if each load has one of these faults:
//   - It has no usable TTFT, as when its answers were not streamed.
//   - Its requests mostly queued, so that the time is lost in the wait.
//   - Its residual is not about constant: it scatters by more than half a second, or than both itself and 50 ms.
//   - It is a summary whose residual exceeds half a second, or is ambiguous: see [fitter.isAmbiguous].
//   - Its median TTFT stays more than 30 % off, although its TPOT matches.
func (f *fitter) estimateRequestTime(ctx context.Context) (mostMs float64, err error) {
	var informative []int
	mostMs = math.Inf(1)
	for i, l := range f.loads {
		queued := f.current[i].queued()
		// In a rebuilt load, the time in a queue depends more on the random arrivals than on the passes.
		f.withTTFT[i] = l.Medians.TTFTMs > 0 && primaryMetric(l).name != e2e.name && !(queued && l.Rebuilt)
		noisy := f.current[i].scatterMs(l) > max(usualScatterMs, min(f.residualMs(i), longestFrontMs))
		hidesQueue := l.Times == nil && f.residualMs(i) > longestFrontMs
		if !f.withTTFT[i] || queued || noisy || hidesQueue || f.statesRequestTime() {
			continue
		}
		switch ambiguous, err := f.isAmbiguous(ctx, i); {
		case err != nil:
			return 0, err
		case ambiguous:
			f.withTTFT[i] = false
			f.ambiguous = append(f.ambiguous, i)
		default:
			informative = append(informative, i)
			mostMs = min(mostMs, f.longestRequestTime(i))
		}
	}
	if informative != nil {
		estimateMs := 0.0
		for _, i := range informative {
			estimateMs += f.residualMs(i) / float64(len(informative))
		}
		if err := f.moveTo(ctx, f.params.withFront(min(max(estimateMs, 0), mostMs), f.params.tokenUs)); err != nil {
			return 0, err
		}
	}
	for i, l := range f.loads {
		if primaryMetric(l).name == tpot.name && !f.current[i].queued() && math.Abs(1/f.ratio(i, ttft)-1) > maxTTFTError {
			f.withTTFT[i] = false
		}
	}
	switch {
	case slices.ContainsFunc(informative, func(i int) bool { return f.withTTFT[i] }):
		return mostMs, nil
	case !math.IsNaN(f.params.requestMs):
		return 0, f.moveTo(ctx, onlyFactor(f.params.factor))
	}
	return 0, nil
}

// isAmbiguous reports whether a load is a summary that cannot tell the time per request from a wait for other prompts.
// That wait depends on the drawn requests. In a closed loop it also depends on the spread of the outputs, and on the
// time per request itself. It may vary with these by 20 ms, or by a third of the least residual if that is more.
func (f *fitter) isAmbiguous(ctx context.Context, i int) (bool, error) {
	const toleratedMs = 20
	l, now := f.loads[i], &f.current[i]
	others, err := l.OtherSpreads()
	if err != nil || l.Times != nil {
		return false, err
	}
	all, err := f.run(ctx, append(others, l), f.params.withFront(max(0, f.residualMs(i)), f.params.tokenUs))
	var inEngineMs []float64
	for _, s := range append(all, *now) {
		inEngineMs = append(inEngineMs, s.medians.TTFTMs-s.frontMs)
	}
	shortestMs := slices.Min(inEngineMs)
	longestMs := slices.Max(inEngineMs)
	limitMs := max(toleratedMs, (l.Medians.TTFTMs-longestMs)/3)
	chanceMs := stats.Variation(now.ttftsMs) * now.medians.TTFTMs
	hasOtherCause := shortestMs > (1+maxTTFTError)*l.Medians.TTFTMs // such as cache hits
	return !hasOtherCause && (chanceMs > limitMs || longestMs-shortestMs > limitMs), err
}

// residualMs returns a load's measured TTFT minus its simulated time in the engine. It compares the lower
// quartiles, which have waited less. A summary has only medians.
func (f *fitter) residualMs(i int) float64 {
	const q = 0.25
	if f.loads[i].Times == nil {
		return f.loads[i].Medians.TTFTMs - f.current[i].medians.TTFTMs + f.current[i].frontMs
	}
	return quantileOf(f.loads[i], q).TTFTMs - measurement.Quantiles(f.current[i].times, q).TTFTMs + f.current[i].frontMs
}

// longestRequestTime returns an upper bound for the time per request. It comes from the fastest hundredth of the
// requests, because on busy servers the others vary by more than this time. Half of their simulated time in the
// engine is taken as certain: a measured TTFT of 60 ms and a simulated 40 ms give 60 - 20 = 40 ms.
func (f *fitter) longestRequestTime(i int) float64 {
	const fastest = 0.01
	l, now := f.loads[i], &f.current[i]
	ttftMs := quantileOf(l, fastest).TTFTMs
	if l.Times == nil {
		return ttftMs
	}
	engineMs := measurement.Quantiles(now.times, fastest).TTFTMs - now.frontMs
	return ttftMs - float64(min(max(engineMs, 0), ttftMs)/2)
}

// quantileOf returns a quantile of a load's times, or the medians of a summary.
func quantileOf(l *measurement.Load, q float64) measurement.Times {
	if l.Times == nil {
		return l.Medians
	}
	return measurement.Quantiles(l.Times, q)
}

// observe returns the statistics that the fit compares for the i-th load, from its measured or simulated times.
// The solver knows only TTFT and TPOT, so the primary metric takes the place of TPOT.
func (f *fitter) observe(i int, list []measurement.Times) fit.Medians {
	if l := f.loads[i]; l.Times == nil {
		list = []measurement.Times{l.Summarize(list)}
	}
	primary := primaryMetric(f.loads[i])
	requests := make([]fit.Request, len(list))
	for j, t := range list {
		requests[j] = fit.Request{TTFTMs: math.NaN(), TPOTMs: primary.of(t), E2EMs: math.NaN()}
		if f.withTTFT[i] && primary.name != ttft.name {
			requests[j].TTFTMs = t.TTFTMs
		}
	}
	return fit.MediansOf(requests)
}

// refine fits both parameters together. The factor stays within 1.5 times its estimate, up or down, and the time
// per request at most mostMs. If mostMs is 0, only the factor is fitted.
func (f *fitter) refine(ctx context.Context, mostMs float64) error {
	const reach = 1.5
	rough := f.params
	loop := fit.Loop{TTFTWeight: ttftWeight, Knobs: []fit.Knob{
		{Name: "passes", Prior: rough.factor, Low: rough.factor / reach, High: rough.factor * reach},
	}}
	if mostMs > 0 {
		loop.Knobs = append(loop.Knobs, fit.Knob{Name: "request", Prior: rough.requestMs / requestUnitMs, High: mostMs / requestUnitMs})
	}
	parametersAt := func(values []float64) parameters {
		if len(values) == 1 {
			return onlyFactor(values[0])
		}
		return onlyFactor(values[0]).withFront(values[1]*requestUnitMs, rough.tokenUs)
	}
	for i, l := range f.loads {
		list := l.Times
		if list == nil {
			list = []measurement.Times{l.Medians}
		}
		loop.Measured = append(loop.Measured, f.observe(i, list))
	}
	loop.Simulate = func(values []float64) (medians []fit.Medians, err error) {
		if k := parametersAt(values); k.factor != f.params.factor || cmp.Compare(k.requestMs, f.params.requestMs) != 0 {
			err = f.moveTo(ctx, k)
		}
		for i := range f.current {
			medians = append(medians, f.observe(i, f.current[i].times))
		}
		return medians, err
	}
	found, err := loop.Solve()
	if err != nil {
		return err
	}
	f.solution = found
	for _, k := range loop.Knobs {
		f.names = append(f.names, k.Name)
	}
	_, err = loop.Simulate(found.Values)
	return err
}

// frontOf returns the time that a prompt takes in front of the engine, as far as a time per request replaces it.
func frontOf(s *latency.Settings, m latency.Model, tokens int32) float64 {
	if front := s.VaryingFront(m); front != nil && s.PromptTokenUs == nil {
		return front.At(0, tokens)
	}
	return s.Front(m)
}
