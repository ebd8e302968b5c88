package fit

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/leastsquares"
	"github.com/reprise-sim/reprise/internal/base/portablemath"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate"
)

// The standard deviations that the fit of the scales assumes. Except for requestStdDevMs, they apply to logarithms.
const (
	tpotStdDev, ttftStdDev = 0.03, 0.15
	loneTTFTStdDev         = 0.03 // of requests that met no other
	requestStdDevMs        = 30   // of the time per request from the configured one
)

// gatewayMs is the threshold for detecting a gateway or a network. If the time per request that the loads suggest exceeds
// the configured time by more than this, it replaces the configured one as the prior.
const gatewayMs = 2 * requestStdDevMs

// usualGraphLaunches is the prior of [roofline.GraphLaunchScale] over [roofline.LaunchScale]. An H200's host took 40 ms
// for a pass in piecewise graphs, and 125 ms without graphs (docs/accuracy.md).
const usualGraphLaunches = 0.3

// A point of the solver has the coordinates of [predict.ScaleChanges], and then the change of the time per request in units
// of requestStdDevMs.
const requestTimeIndex = roofline.NumScales

// scaleFit holds the state of a fit of the scales and the time per request.
type scaleFit struct {
	*fitter
	leastsquares.Problem
	startParams          parameters // the result of the fit without scales
	tpotLoads, ttftLoads []int      // indexes of the loads whose TPOT or TTFT counts
	requestMs            float64    // the prior of the time per request: see gatewayMs
}

// loadsWithTPOT returns the indexes of the loads whose primary metric is the TPOT.
func (f *fitter) loadsWithTPOT() (indexes []int) {
	for i, l := range f.loads {
		if primaryMetric(l).name == tpot.name {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// canFitScales reports whether at least two different loads have a TPOT, and the scales would apply to all pools.
func (f *fitter) canFitScales(uncorrected []simulatedLoad) bool {
	loads := f.loadsWithTPOT()
	differs := func(i int) bool { return !f.isSameLoad(uncorrected, loads[0], i) }
	return slices.ContainsFunc(loads, differs) && !slices.ContainsFunc(f.plan.Pools, f.differsFromFirst)
}

// leastResidualMs returns the least TTFT that the passes leave unexplained in a load of one client, or NaN.
func (f *fitter) leastResidualMs() float64 {
	var residualsMs []float64
	for i, l := range f.loads {
		if l.Pace.Concurrency == 1 && l.Medians.TTFTMs > 0 {
			residualsMs = append(residualsMs, f.residualMs(i))
		}
	}

	if residualsMs == nil {
		return math.NaN()
	}
	return slices.Min(residualsMs)
}

// fitScales fits the scales and the time per request. suggestedRequestMs is an estimate of that time, or NaN.
func (f *fitter) fitScales(ctx context.Context, suggestedRequestMs float64) error {
	fit := &scaleFit{fitter: f, startParams: f.params, tpotLoads: f.loadsWithTPOT(), requestMs: f.configuredFront().Ms}
	f.singleFactor = f.params.factor

	maxRequestMs := math.Inf(1)
	for _, i := range fit.tpotLoads {
		if f.loads[i].Medians.TTFTMs > 0 && !f.inOpenQueue(i) && !slices.Contains(f.ambiguousLoads, i) {
			fit.ttftLoads = append(fit.ttftLoads, i)
			maxRequestMs = min(maxRequestMs, f.requestTimeBoundMs(i))
		}
	}

	if behindGateway := suggestedRequestMs > fit.requestMs+gatewayMs; behindGateway {
		fit.requestMs = suggestedRequestMs
	}
	fit.defineProblem(ctx, maxRequestMs)

	best, err := fit.search()
	if err != nil {
		return err
	}
	return f.moveTo(ctx, fit.parametersAt(best.Point))
}

// defineProblem chooses what may move. Only planned loads tell all scales apart. Of other loads, the leading scales move,
// and take their followers along.
func (s *scaleFit) defineProblem(ctx context.Context, maxRequestMs float64) {
	const maxChange, nudge, maxStep = 2.0, 0.1, 0.7 // of a logarithm

	// A server that follows the model closely may overrule the priors more than usual.
	s.Problem = leastsquares.Problem{MinNoise: 0.1, MaxNoise: 1, MinSpare: 3}
	s.Parameters = make([]leastsquares.Parameter, requestTimeIndex+1)
	for scale := range roofline.NumScales {
		if s.hasPlannedLoads || slices.Contains(predict.LeadingScales, scale) {
			s.Parameters[scale] = leastsquares.Parameter{Low: -maxChange, High: maxChange, Nudge: nudge, MaxStep: maxStep}
		}
	}

	if s.ttftLoads != nil && !s.statesRequestTime() {
		s.Parameters[requestTimeIndex] = leastsquares.Parameter{
			Low:   -s.requestMs / requestStdDevMs,
			High:  (maxRequestMs - s.requestMs) / requestStdDevMs,
			Nudge: nudge,
		}
	}

	s.Residuals = func(point []float64) ([]leastsquares.Residual, error) {
		if err := s.moveTo(ctx, s.parametersAt(point)); err != nil {
			return nil, err
		}
		requestPrior := leastsquares.Residual{Value: point[requestTimeIndex], IsPrior: true, LongTailed: true}
		return slices.Concat(predict.ScalePriors(point), []leastsquares.Residual{requestPrior}, s.loadResiduals()), nil
	}
}

func (s *scaleFit) parametersAt(point []float64) parameters {
	params := s.startParams
	params.scales = predict.ScaleChanges(point)
	params.scales[roofline.GraphLaunchScale] *= usualGraphLaunches
	if !s.hasPlannedLoads {
		params.scales[roofline.GraphLaunchScale] = 0
	}

	if request := s.Parameters[requestTimeIndex]; request.Low < request.High {
		params = params.withFront(
			max(0, s.requestMs+float64(point[requestTimeIndex]*requestStdDevMs)),
			cmp.Or(params.tokenUs, 1000*s.configuredFront().TokenMs),
		)
	}
	return params
}

// loadResiduals compares the loads with their current simulation. A TTFT under load has long tails, because a queue or a
// gateway that the configuration lacks can move it far.
func (s *scaleFit) loadResiduals() (residuals []leastsquares.Residual) {
	for _, i := range s.tpotLoads {
		residuals = append(residuals, leastsquares.Residual{Value: s.logRatio(i, tpot) / tpotStdDev})
	}

	for _, i := range s.ttftLoads {
		residual := leastsquares.Residual{Value: s.logRatio(i, ttft) / ttftStdDev, LongTailed: true}
		if s.hasPlannedLoads && s.loads[i].Pace.Concurrency == 1 {
			residual = leastsquares.Residual{Value: s.logRatio(i, ttft) / loneTTFTStdDev}
		}
		residuals = append(residuals, residual)
	}
	return residuals
}

// search returns the best estimate that it finds.
//
// Of a pass's launches and its time on the GPU, the shorter has hardly any slope. So where the launches may move by
// themselves, it tries a row of values for them before each descent.
func (s *scaleFit) search() (leastsquares.Estimate, error) {
	const numDescents = 2
	best, err := s.Evaluate(make([]float64, len(s.Parameters)))
	if err != nil {
		return best, err
	}
	if !s.hasPlannedLoads {
		return s.Descend(best)
	}

	for range numDescents {
		for _, shift := range hostShifts {
			best, err = s.Best(best, shiftedPoints(best.Point, shift))
			if err != nil {
				return best, err
			}
		}

		best, err = s.Descend(best)
		if err != nil {
			return best, err
		}
	}
	return best, nil
}

// hostShifts are directions that each change one side of the race between the host and the GPU.
var hostShifts = []map[roofline.Scale]float64{
	{roofline.LaunchScale: 1},
	{roofline.GraphLaunchScale: 1},
	{roofline.Prefill1024Scale: 1, roofline.LaunchScale: -1},
}

func shiftedPoints(point []float64, direction map[roofline.Scale]float64) (points [][]float64) {
	for _, distance := range []float64{-1.2, -0.8, -0.4, 0.4, 0.8, 1.2} {
		shifted := slices.Clone(point)
		for scale, sign := range direction {
			shifted[scale] += float64(sign * distance)
		}
		points = append(points, shifted)
	}
	return points
}

// inOpenQueue reports whether a load's TTFT is mostly queueing in an open loop, which depends more on the arrivals than
// on the passes. It returns false if the real arrivals queue only in the simulation, because that shows that the
// simulated passes are too slow.
func (f *fitter) inOpenQueue(i int) bool {
	l, simulated := f.loads[i], &f.simulatedLoads[i]
	mayBeReal := l.Rebuilt || l.Medians.TTFTMs > simulated.medians.TTFTMs-float64(simulated.queueMs/2)
	return simulated.mostlyQueued() && mayBeReal && l.Pace.Concurrency == 0
}

// isSameLoad reports whether two loads are repetitions: they have the same pace, and about the same simulated times.
func (f *fitter) isSameLoad(simulated []simulatedLoad, i, j int) bool {
	const maxTPOTRatio, maxTTFTRatio = 1.03, 1.25
	a, b := simulated[i].medians, simulated[j].medians
	return f.loads[i].Pace == f.loads[j].Pace &&
		!deviatesBeyond(a.TPOTMs/b.TPOTMs, maxTPOTRatio) &&
		!deviatesBeyond(a.TTFTMs/b.TTFTMs, maxTTFTRatio)
}

// differsFromFirst reports whether a pool differs in layout, number formats or draft from the first pool, which is the
// one that a card describes.
func (f *measuredFleet) differsFromFirst(p simulate.Pool) bool {
	first := &f.plan.Pools[0]
	a, b := first.Sharded, p.Sharded
	return a.Layout != b.Layout ||
		a.Weights != b.Weights ||
		a.Cache != b.Cache ||
		first.Server().Draft != p.Server().Draft
}

// logRatio returns the logarithm of the ratio of a load's measured metric to the simulated one. The median of a few
// requests jumps when one of them overlaps with another prompt,
// so a load with per-request times is compared by trimmed means.
func (f *fitter) logRatio(i int, m metric) float64 {
	if isSummary(f.loads[i]) {
		return portablemath.Ln(f.measuredOverSimulated(i, m))
	}
	return trimmedMeanLog(f.loads[i].Times, m) - trimmedMeanLog(f.simulatedLoads[i].times, m)
}

// trimmedMeanLog returns the mean logarithm of a time, without the lowest and the highest tenth. Of three or more values it
// leaves out at least one at each end, since a server may have compiled a kernel for the first request.
func trimmedMeanLog(list []measurement.Times, m metric) (mean float64) {
	sortedMs := slices.DeleteFunc(sortedValuesMs(list, m), func(ms float64) bool { return ms <= 0 })
	numTrimmed := max(len(sortedMs)/10, min(1, len(sortedMs)/3))

	sortedMs = sortedMs[numTrimmed : len(sortedMs)-numTrimmed]
	for _, ms := range sortedMs {
		mean += portablemath.Ln(ms) / float64(len(sortedMs))
	}
	return mean
}
