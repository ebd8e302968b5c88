package fitting

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/linear"
	"github.com/reprise-sim/reprise/internal/base/portablemath"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
)

// The standard deviations of a fit of the terms. All but the last are of logarithms.
const (
	tpotNoise, ttftNoise = 0.03, 0.15
	termsApart           = 0.35 // of each term from the mean of the three, which is free
	requestApartMs       = 30   // of the time per request from the described one
)

// gatewayMs is how much longer than described the fit of the factor must find the time per request, to show a gateway
// or a network. Its value then takes the place of the described one.
const gatewayMs = 2 * requestApartMs

// point holds the logarithms of the terms, and then the change of the time per request in units of requestApartMs.
type point [4]float64

const requestAt = 3

// residual is an error in standard deviations.
type residual struct {
	value    float64
	measured bool // it compares a measurement, and is no prior
	// longTailed gives it Student's t with four degrees of freedom in place of the normal distribution. A queue or a
	// gateway that the description lacks then cannot bend the terms.
	longTailed bool
}

// weigh returns the loss of a residual, and the weight of its square in a Gauss-Newton step. noise multiplies the
// deviations of measurements.
func (r residual) weigh(noise float64) (loss, weight float64) {
	variance := 1.0
	if r.measured {
		variance = noise * noise
	}
	square := r.value * r.value / variance
	if r.longTailed {
		return float64(5 * portablemath.Ln(1+float64(square/4))), 5 / (4 + square) / variance
	}
	return square, 1 / variance
}

// estimate is a point with its residuals.
type estimate struct {
	at        point
	residuals []residual
}

func (e estimate) loss(noise float64) (sum float64) {
	for _, r := range e.residuals {
		loss, _ := r.weigh(noise)
		sum += loss
	}
	return sum
}

// noise returns by how much the deviations of the measurements shrink. Only measurements to spare can show that a
// server follows the curve more closely than usual, and the priors then pull less.
func (e estimate) noise() float64 {
	const least, fewestSpare = 0.1, 3
	squares, spare := 0.0, -len(e.at)
	for _, r := range e.residuals {
		if r.measured {
			squares += float64(r.value * r.value)
			spare++
		}
	}
	if spare < fewestSpare {
		return 1
	}
	return min(max(math.Sqrt(squares/float64(spare)), least), 1)
}

// curveFit is a running fit of the terms and the time per request.
type curveFit struct {
	*fitter
	start           parameters // the fit of the factor alone
	byTPOT, byTTFT  []int      // the loads whose figure counts
	requestMs       float64    // as described, or that of a gateway
	lowest, highest point
}

// fitTerms fits the terms if there are different loads with a TPOT, and all pools would get them. before holds the
// uncorrected simulations.
func (f *fitter) fitTerms(ctx context.Context, before []simulatedLoad) error {
	const reach = 2 // no term goes beyond e² or below its inverse
	c := &curveFit{
		fitter: f, start: f.params, requestMs: f.front().Ms,
		lowest: point{-reach, -reach, -reach}, highest: point{reach, reach, reach},
	}
	longestMs := math.Inf(1)
	for i, l := range f.loads {
		if primaryMetric(l).name != tpot.name {
			continue
		}
		c.byTPOT = append(c.byTPOT, i)
		if l.Medians.TTFTMs > 0 && !f.inOpenQueue(i) && !slices.Contains(f.ambiguousLoads, i) {
			c.byTTFT = append(c.byTTFT, i)
			longestMs = min(longestMs, f.longestRequestTime(i))
		}
	}
	differs := func(i int) bool { return !f.sameLoad(before, c.byTPOT[0], i) }
	if !slices.ContainsFunc(c.byTPOT, differs) || slices.ContainsFunc(f.plan.Pools, f.differsFromFirst) {
		return nil
	}
	if behindGateway := f.params.requestMs > c.requestMs+gatewayMs; behindGateway {
		c.requestMs = f.params.requestMs
	}
	if c.byTTFT != nil && !f.statesRequestTime() {
		c.lowest[requestAt] = -c.requestMs / requestApartMs
		c.highest[requestAt] = (longestMs - c.requestMs) / requestApartMs
	}
	return c.solve(ctx)
}

// inOpenQueue reports whether the TTFT of a load is the queue of an open loop, which depends more on its arrivals than
// on the passes. A queue that only the simulation has, with the real arrivals, shows that its passes are too slow.
func (f *fitter) inOpenQueue(i int) bool {
	l, now := f.loads[i], &f.current[i]
	mayBeReal := l.Rebuilt || l.Medians.TTFTMs > now.medians.TTFTMs-float64(now.queueMs/2)
	return now.queued() && mayBeReal && l.Pace.Concurrency == 0
}

// sameLoad reports whether two loads repeat each other, to judge by their simulations.
func (f *fitter) sameLoad(all []simulatedLoad, i, j int) bool {
	const tpotApart, ttftApart = 1.03, 1.25
	a, b := all[i].medians, all[j].medians
	return f.loads[i].Pace == f.loads[j].Pace && !beyond(a.TPOTMs/b.TPOTMs, tpotApart) && !beyond(a.TTFTMs/b.TTFTMs, ttftApart)
}

// differsFromFirst reports whether a pool has another layout or number format than the first, which a card names.
func (s *measuredFleet) differsFromFirst(p run.Pool) bool {
	first := &s.plan.Pools[0]
	a, b := first.Sharded, p.Sharded
	return a.Layout != b.Layout || a.Weights != b.Weights || a.Cache != b.Cache || first.Server().Draft != p.Server().Draft
}

// estimate simulates a point, or the nearest one within the bounds.
func (c *curveFit) estimate(ctx context.Context, x point) (estimate, error) {
	for i := range x {
		x[i] = min(max(x[i], c.lowest[i]), c.highest[i])
	}
	k := c.start
	k.terms = terms.Terms{portablemath.Exp(x[terms.Base]), portablemath.Exp(x[terms.Decodes]), portablemath.Exp(x[terms.Prompts])}
	if c.lowest[requestAt] < c.highest[requestAt] {
		k = k.withFront(max(0, c.requestMs+float64(x[requestAt]*requestApartMs)), cmp.Or(k.tokenUs, 1000*c.front().TokenMs))
	}
	if err := c.moveTo(ctx, k); err != nil {
		return estimate{}, err
	}
	e := estimate{x, []residual{{value: x[requestAt], longTailed: true}}}
	mean := (x[terms.Base] + x[terms.Decodes] + x[terms.Prompts]) / 3
	for _, term := range x[:requestAt] {
		e.residuals = append(e.residuals, residual{value: (term - mean) / termsApart})
	}
	for _, i := range c.byTPOT {
		e.residuals = append(e.residuals, residual{value: c.logRatio(i, tpot) / tpotNoise, measured: true})
	}
	for _, i := range c.byTTFT {
		e.residuals = append(e.residuals, residual{value: c.logRatio(i, ttft) / ttftNoise, measured: true, longTailed: true})
	}
	return e, nil
}

// logRatio returns the logarithm of a load's measured figure over the simulated one. The median of a few requests
// jumps when one of them meets another prompt, so a load that lists them is compared by trimmed means.
func (c *curveFit) logRatio(i int, m metric) float64 {
	if isSummary(c.loads[i]) {
		return portablemath.Ln(c.measuredOverSimulated(i, m))
	}
	return trimmedLog(c.loads[i].Times, m) - trimmedLog(c.current[i].times, m)
}

// trimmedLog returns the mean logarithm of a time, without the lowest and the highest tenth.
func trimmedLog(list []measurement.Times, m metric) (mean float64) {
	var known []float64
	for _, t := range list {
		if ms := m.valueMs(t); ms > 0 {
			known = append(known, ms)
		}
	}
	slices.Sort(known)
	known = known[len(known)/10 : len(known)-len(known)/10]
	for _, ms := range known {
		mean += portablemath.Ln(ms) / float64(len(known))
	}
	return mean
}

// solve takes damped Gauss-Newton steps, and leaves the fitter at the best point.
func (c *curveFit) solve(ctx context.Context) error {
	const rounds, leastGain = 6, 0.3
	best, err := c.estimate(ctx, point{})
	for round := 0; round < rounds && err == nil; round++ {
		last, noise := best, best.noise()
		best, err = c.improve(ctx, last, noise)
		if last.loss(noise)-best.loss(noise) < leastGain {
			break
		}
	}
	if err == nil {
		_, err = c.estimate(ctx, best.at)
	}
	return err
}

// improve returns an estimate with a lower loss, or from if it finds none.
func (c *curveFit) improve(ctx context.Context, from estimate, noise float64) (estimate, error) {
	const longest = 0.7 // the step of a term
	step, err := c.step(ctx, from, noise)
	if err != nil {
		return from, err
	}
	full := min(1, longest/max(slices.Max(step[:requestAt]), -slices.Min(step[:requestAt]), longest))
	for _, part := range []float64{full, full / 2, full / 4} {
		x := from.at
		for i := range x {
			x[i] -= float64(part * step[i])
		}
		if next, err := c.estimate(ctx, x); err != nil || next.loss(noise) < from.loss(noise) {
			return next, err
		}
	}
	return from, nil
}

// step solves the normal equations of the residuals, linearised by finite differences. A coordinate that presses
// against its bound stays there.
func (c *curveFit) step(ctx context.Context, from estimate, noise float64) ([]float64, error) {
	const nudge, ridge = 0.1, 1e-9
	var moved [len(point{})]estimate
	for i := range moved {
		x := from.at
		x[i] += nudge
		if x[i] > c.highest[i] {
			x[i] = from.at[i] - nudge
		}
		var err error
		moved[i], err = c.estimate(ctx, x)
		if err != nil {
			return nil, err
		}
	}
	normal, right := linear.Square(len(moved)), make([]float64, len(moved))
	for n, r := range from.residuals {
		var slopes point
		for i, there := range moved {
			if by := there.at[i] - from.at[i]; by != 0 {
				slopes[i] = (there.residuals[n].value - r.value) / by
			}
		}
		_, weight := r.weigh(noise)
		for i := range slopes {
			right[i] += float64(weight * slopes[i] * r.value)
			for j := range slopes {
				normal[i][j] += float64(weight * slopes[i] * slopes[j])
			}
		}
	}
	for i, x := range from.at {
		normal[i][i] += ridge
		pushesBelow := x == c.lowest[i] && right[i] > 0
		pushesAbove := x == c.highest[i] && right[i] < 0
		if pushesBelow || pushesAbove {
			normal[i][i] += 1 / ridge
		}
	}
	return linear.Factor(normal).Solve(right), nil
}
