package predict

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/leastsquares"
	"github.com/reprise-sim/reprise/internal/base/portablemath"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// A solver sees a change of the scales as a point with a coordinate for each scale. That of a leading scale is the
// logarithm of its change. That of any other is the logarithm of how much more it changes than the scale that it follows.
// So a point that has only its leading coordinates gives [roofline.FlatScales].

// LeadingScales are those of the fixed part of a pass, of decodes and of prompts.
var LeadingScales = []roofline.Scale{roofline.FixedScale, roofline.Batch64Scale, roofline.Prefill1024Scale}

// leaderStdDev is the standard deviation of a leading coordinate from the mean of the three. That mean has no prior.
const leaderStdDev = 0.35

// followers lists the other scales, each after the one that it follows, with the standard deviation of its coordinate.
var followers = []struct {
	scale, follows roofline.Scale
	stdDev         float64
}{
	{roofline.Batch16Scale, roofline.Batch64Scale, 0.3},
	{roofline.Batch4Scale, roofline.Batch16Scale, 0.3},
	{roofline.Batch256Scale, roofline.Batch64Scale, 0.3},
	{roofline.ContextScale, roofline.Batch64Scale, 0.4},
	{roofline.PrefillFixedScale, roofline.FixedScale, 0.2},
	{roofline.Prefill256Scale, roofline.Prefill1024Scale, 0.2},
	{roofline.Prefill64Scale, roofline.Prefill256Scale, 0.2},
	{roofline.Prefill4096Scale, roofline.Prefill1024Scale, 0.2},
	{roofline.PairsScale, roofline.Prefill4096Scale, 0.3},
	// The host's speed says little about the GPU's.
	{roofline.LaunchScale, roofline.Prefill1024Scale, 0.8},
	{roofline.GraphLaunchScale, roofline.LaunchScale, 0.6},
}

// ScaleChanges returns the factor by which a point changes each scale. It ignores any further coordinates.
func ScaleChanges(point []float64) (changes roofline.Scales) {
	logarithms := slices.Clone(point)
	for _, follower := range followers {
		logarithms[follower.scale] += logarithms[follower.follows]
	}

	for i := range changes {
		changes[i] = portablemath.Exp(logarithms[i])
	}
	return changes
}

// ScalePriors returns the residuals that pull the changes of a point towards each other.
func ScalePriors(point []float64) (priors []leastsquares.Residual) {
	mean := 0.0
	for _, scale := range LeadingScales {
		mean += point[scale] / float64(len(LeadingScales))
	}

	for _, scale := range LeadingScales {
		priors = append(priors, leastsquares.Residual{Value: (point[scale] - mean) / leaderStdDev, IsPrior: true})
	}
	for _, follower := range followers {
		priors = append(priors, leastsquares.Residual{Value: point[follower.scale] / follower.stdDev, IsPrior: true})
	}
	return priors
}
