package predict

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/leastsquares"
	"github.com/reprise-sim/reprise/internal/base/portablemath"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// restoringScales returns the scales, nearest to the stored ones, under which the reference passes and their launches
// take their stored times. A scale that no such pass shows changes as its neighbours do.
func (t *referenceTimer) restoringScales(stored roofline.Scales) roofline.Scales {
	const timeStdDev, maxChange = 0.01, 7 // of logarithms

	scalesAt := func(point []float64) roofline.Scales {
		scales := stored
		for i, change := range ScaleChanges(point) {
			scales[i] *= change
		}
		return scales
	}
	isLongTailed := false
	timeResidual := func(ms, storedMs float64) leastsquares.Residual {
		return leastsquares.Residual{Value: portablemath.Ln(ms/storedMs) / timeStdDev, LongTailed: isLongTailed}
	}

	problem := leastsquares.Problem{MinNoise: 1, MaxNoise: 1, Parameters: make([]leastsquares.Parameter, roofline.NumScales)}
	problem.Residuals = func(point []float64) ([]leastsquares.Residual, error) {
		residuals, scales := ScalePriors(point), scalesAt(point)
		for i, reference := range t.references {
			ms, launchMs := t.passes[i].timesMs(scales)
			residuals = append(residuals, timeResidual(ms, reference.Ms))

			// Today's model may run the pass in a full graph, whatever the scales are.
			if reference.LaunchMs > 0 && launchMs > 0 {
				residuals = append(residuals, timeResidual(launchMs, reference.LaunchMs))
			}
		}
		return residuals, nil
	}

	// The scales that cannot bend a curve come first. A pass that stays far off then counts little.
	free := leastsquares.Parameter{Low: -maxChange, High: maxChange, Nudge: 0.01, MaxStep: 1}
	for _, scale := range LeadingScales {
		problem.Parameters[scale] = free
	}
	problem.Parameters[roofline.ContextScale] = free
	problem.Parameters[roofline.PairsScale] = free
	point, _ := problem.Solve(make([]float64, roofline.NumScales)) // the residuals cannot fail

	isLongTailed = true
	problem.Parameters = slices.Repeat([]leastsquares.Parameter{free}, int(roofline.NumScales))
	point, _ = problem.Solve(point)
	return scalesAt(point)
}
