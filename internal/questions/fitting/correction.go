package fitting

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/questions/measured"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

// Outcome is a fitted correction.
type Outcome struct {
	Card     *fit.Card
	Findings metrics.Findings // those of the card
	Loads    []*measured.Load
	// Refusal says why the correction must not be used, or is nil.
	Refusal error
}

// Solve fits the correction. An error other than that of ctx means that the description is wrong.
func (c *Correction) Solve(ctx context.Context) (*Outcome, error) {
	f := &fitter{servers: c.servers, loads: c.loads}
	before, err := f.simulate(ctx, knobs{factor: 1, requestMs: math.NaN()})
	if err != nil {
		return nil, err
	}
	if err := f.solve(ctx, before); err != nil {
		return nil, err
	}
	o := &Outcome{Loads: c.loads}
	o.Findings, o.Refusal = f.judge(ctx)
	o.Findings.Join(c.Findings...)
	o.Card = f.card(before)
	for _, one := range o.Findings {
		o.Card.Findings = append(o.Card.Findings, fit.Finding{Code: one.Code, Text: one.Text})
	}
	return o, ctx.Err()
}

// knobs are the parameters of a correction.
type knobs struct {
	factor    float64
	requestMs float64 // NaN keeps the time per request, and per prompt token, of the description
}

// Limits of the search.
const (
	largestFactor = 16 // up or down
	searchRounds  = 10
	closeEnough   = 0.01
	// ttftWeight is below 1 because TTFT depends on more that the description may lack, such as cached
	// prefixes. Equal weights raise the error of TPOT at other loads by two thirds.
	ttftWeight = 0.5
	// unexplained is the error of the median TTFT that no factor and no time per request should make up for.
	unexplained = 0.3
	// requestUnitMs is the unit of the knob for the time per request.
	requestUnitMs = 10
	// usualScatterMs is how much TTFTs vary about their simulation just by waiting for a running pass.
	usualScatterMs = 50
)

// fitter is a running fit.
type fitter struct {
	*servers
	loads []*measured.Load

	at      knobs
	current []simulated // at those knobs
	// withTTFT says for each load whether its TTFT counts.
	withTTFT []bool
	found    *fit.Found
	names    []string // of the knobs in found
	runs     int
}

// simulate runs all loads.
func (f *fitter) simulate(ctx context.Context, k knobs) ([]simulated, error) {
	f.runs++
	return f.run(ctx, f.loads, k)
}

func (f *fitter) moveTo(ctx context.Context, k knobs) (err error) {
	f.at = k
	f.current, err = f.simulate(ctx, k)
	return err
}

// solve finds each knob roughly from the figure that depends most on it, and then both together.
func (f *fitter) solve(ctx context.Context, before []simulated) error {
	f.at, f.current = knobs{factor: 1, requestMs: math.NaN()}, before
	f.withTTFT = make([]bool, len(f.loads))
	if err := f.searchFactor(ctx, closeEnough); err != nil {
		return err
	}
	if beyond(f.at.factor, 2*refusedFactor) { // no refinement will save it
		return nil
	}
	mostMs, err := f.guessRequestTime(ctx)
	if err != nil {
		return err
	}
	return f.refine(ctx, mostMs)
}

// figure is the latency that tells most about the time of a pass.
type figure struct {
	name string
	of   func(measured.Times) float64
}

var (
	tpot = figure{"TPOT", func(t measured.Times) float64 { return t.TPOTMs }}
	e2e  = figure{"latency", func(t measured.Times) float64 { return t.E2EMs }}
	ttft = figure{"TTFT", func(t measured.Times) float64 { return t.TTFTMs }}
)

// leading returns the first of TPOT, total latency and TTFT that a quarter of a load's requests have.
func leading(l *measured.Load) figure {
	for _, f := range []figure{tpot, e2e} {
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

// ratio returns the measured over the simulated median of a load's figure.
func (f *fitter) ratio(i int, of figure) float64 {
	return of.of(f.loads[i].Medians) / of.of(f.current[i].medians)
}

// meanRatio returns the mean ratio of the leading figures.
func (f *fitter) meanRatio() (mean float64) {
	for i, l := range f.loads {
		mean += f.ratio(i, leading(l)) / float64(len(f.loads))
	}
	return mean
}

// searchFactor moves the factor until the leading figures match. They grow at least in proportion to it,
// or nearly, so a proportional step usually passes the root, and interpolation then closes in.
func (f *fitter) searchFactor(ctx context.Context, tolerance float64) error {
	type probe struct{ factor, ratio float64 }
	var fast, slow probe
	for range searchRounds {
		here := probe{f.at.factor, f.meanRatio()}
		if !(here.ratio > 0) || math.IsInf(here.ratio, 0) {
			return errors.New("the simulation gives no time for what was measured: want requests with several output tokens")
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
		if err := f.moveTo(ctx, knobs{next, f.at.requestMs}); err != nil {
			return err
		}
	}
	return nil
}

// guessRequestTime sets the time per request to what the passes leave of the shorter TTFTs, and decides
// whose TTFT counts. It returns the most that this time can be, or 0 if the loads do not tell it: it is lost
// in a long queue, and where the waits differ from the simulated ones by more than this time.
func (f *fitter) guessRequestTime(ctx context.Context) (mostMs float64, err error) {
	var telling []int
	mostMs = math.Inf(1)
	for i, l := range f.loads {
		queued := f.current[i].queued()
		// How long drawn arrivals queue says more about the draw than about the passes.
		f.withTTFT[i] = l.Medians.TTFTMs > 0 && leading(l).name != e2e.name && !(queued && l.Rebuilt)
		outweighed := f.current[i].scatterMs(l) > max(usualScatterMs, f.restMs(i))
		if f.withTTFT[i] && !queued && !outweighed {
			telling = append(telling, i)
			mostMs = min(mostMs, f.longestRequestTime(i))
		}
	}
	if f.statesRequestTime() {
		telling = nil
	}
	if telling != nil {
		guessMs := 0.0
		for _, i := range telling {
			guessMs += f.restMs(i) / float64(len(telling))
		}
		if err := f.moveTo(ctx, knobs{f.at.factor, min(max(guessMs, 0), mostMs)}); err != nil {
			return 0, err
		}
	}
	for i, l := range f.loads {
		if leading(l).name == tpot.name && !f.current[i].queued() && math.Abs(1/f.ratio(i, ttft)-1) > unexplained {
			f.withTTFT[i] = false
		}
	}
	switch {
	case slices.ContainsFunc(telling, func(i int) bool { return f.withTTFT[i] }):
		return mostMs, nil
	case telling != nil:
		return 0, f.moveTo(ctx, knobs{f.at.factor, math.NaN()})
	}
	return 0, nil
}

// restMs returns what the simulated engine leaves of a load's shorter TTFTs.
func (f *fitter) restMs(i int) float64 {
	q := 0.25
	if f.loads[i].Times == nil {
		q = 0.5
	}
	return quantileOf(f.loads[i], q).TTFTMs - measured.Quantiles(f.current[i].times, q).TTFTMs + f.current[i].frontMs
}

// longestRequestTime returns the most that a load's requests can all have spent outside the engine. The
// fastest of them tell that: on busy servers the others vary by more than this time. Half of their
// simulated time in the engine is taken as certain.
func (f *fitter) longestRequestTime(i int) float64 {
	const fastest = 0.01
	l, now := f.loads[i], &f.current[i]
	ttftMs := quantileOf(l, fastest).TTFTMs
	if l.Times == nil {
		return ttftMs
	}
	engineMs := measured.Quantiles(now.times, fastest).TTFTMs - now.frontMs
	return ttftMs - float64(min(max(engineMs, 0), ttftMs)/2)
}

// quantileOf returns a quantile of a load's times, or the medians of a summary.
func quantileOf(l *measured.Load, q float64) measured.Times {
	if l.Times == nil {
		return l.Medians
	}
	return measured.Quantiles(l.Times, q)
}

// observe returns the statistics of some times that the fit compares for a load. The leading figure
// takes the place of TPOT.
func (f *fitter) observe(i int, list []measured.Times) fit.Medians {
	lead := leading(f.loads[i])
	requests := make([]fit.Request, len(list))
	for j, t := range list {
		requests[j] = fit.Request{TTFTMs: math.NaN(), TPOTMs: lead.of(t), E2EMs: math.NaN()}
		if f.withTTFT[i] && lead.name != ttft.name {
			requests[j].TTFTMs = t.TTFTMs
		}
	}
	return fit.MediansOf(requests)
}

// refine fits the knobs together, near their rough values. mostMs is 0 to keep the time per request.
func (f *fitter) refine(ctx context.Context, mostMs float64) error {
	const reach = 1.5
	rough := f.at
	loop := fit.Loop{TTFTWeight: ttftWeight, Knobs: []fit.Knob{{Name: "passes", Prior: rough.factor, Low: rough.factor / reach, High: rough.factor * reach}}}
	if mostMs > 0 {
		loop.Knobs = append(loop.Knobs, fit.Knob{Name: "request", Prior: rough.requestMs / requestUnitMs, High: mostMs / requestUnitMs})
	}
	knobsAt := func(values []float64) knobs {
		if len(values) == 1 {
			return knobs{values[0], math.NaN()}
		}
		return knobs{values[0], values[1] * requestUnitMs}
	}
	for i, l := range f.loads {
		list := l.Times
		if list == nil {
			list = []measured.Times{l.Medians}
		}
		loop.Measured = append(loop.Measured, f.observe(i, list))
	}
	loop.Simulate = func(values []float64) (medians []fit.Medians, err error) {
		if k := knobsAt(values); k.factor != f.at.factor || cmp.Compare(k.requestMs, f.at.requestMs) != 0 {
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
	f.found = found
	for _, k := range loop.Knobs {
		f.names = append(f.names, k.Name)
	}
	_, err = loop.Simulate(found.Values)
	return err
}

// card returns the file of the correction.
func (f *fitter) card(before []simulated) *fit.Card {
	pool := &f.plan.Pools[0]
	c := &fit.Card{
		Schema: fit.CardSchema, Version: fit.CardVersion, Base: fit.BaseFactor,
		Settings: new(pool.Latency), Deployment: new(pool.Server()),
		Parts: []string{"passes"}, Weights: []float64{f.at.factor}, Priors: []float64{1},
		Requests: &fit.RequestCard{Runs: f.runs},
	}
	r := c.Requests
	priorMs := pool.Latency.Front(pool.Model)
	request := fit.KnobCard{Name: "request", Value: priorMs / requestUnitMs, Prior: priorMs / requestUnitMs, Told: !math.IsNaN(f.at.requestMs)}
	r.RequestUs = 1000 * priorMs
	if request.Told {
		request.Value = f.at.requestMs / requestUnitMs
		r.RequestUs = 1000 * f.at.requestMs
	}
	r.Knobs = []fit.KnobCard{{Name: "passes", Value: f.at.factor, Prior: 1, Told: true}, request}
	for i := range f.names {
		r.Knobs[i].Effect = 100 * f.found.Effects[i]
		r.HeldOut = f.found.HeldOut
	}
	var names, digests []string
	var off []float64
	for i, l := range f.loads {
		p := fit.PointCard{
			Data: l.Name, Requests: l.Compared, Measured: mediansOf(l.Medians), Before: mediansOf(before[i].medians), Predicted: mediansOf(f.current[i].medians),
			CachedMeasured: percent(l.Cached), CachedPredicted: percent(f.current[i].cached), Reasons: l.LeftOut,
		}
		for _, n := range l.LeftOut {
			p.LeftOut += n
		}
		r.Points = append(r.Points, p)
		names = append(names, l.Name)
		digests = append(digests, l.Digest)
		off = append(off, 1/f.ratio(i, leading(l))-1)
		if leading(l).name == tpot.name {
			off = append(off, 1/f.ratio(i, ttft)-1)
		}
	}
	r.InSample = fit.SumUp(off)
	c.Data, c.Digest = strings.Join(names, ", "), digests[0]
	if len(slices.Compact(digests)) > 1 {
		c.Digest = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(strings.Join(digests, "\n"))))
	}
	return c
}

// mediansOf returns medians as a card stores them, with 0 for an unknown one.
func mediansOf(t measured.Times) fit.Medians {
	known := func(ms float64) float64 {
		if math.IsNaN(ms) {
			return 0
		}
		return ms
	}
	return fit.Medians{TTFTMs: known(t.TTFTMs), TPOTMs: known(t.TPOTMs), E2EMs: known(t.E2EMs)}
}

// frontOf returns the time that a prompt takes in front of the engine.
func frontOf(s *latency.Settings, m latency.Model, tokens int32) float64 {
	if front := s.VaryingFront(m); front != nil {
		return front.At(0, tokens)
	}
	return s.Front(m)
}
