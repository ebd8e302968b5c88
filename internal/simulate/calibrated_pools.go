package simulate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/models/regression"
)

// Unmeasured returns at most one finding, which lists how plan differs from the published runs that the roofline was
// checked against. p90Prompt is the 90th percentile of the prompt lengths. The plan's latency models need not be built.
// Pools that do not use the calibrated roofline are ignored.
func Unmeasured(plan *Plan, p90Prompt int64) metrics.Findings {
	return unmeasuredFindings(calibratedPools(plan, p90Prompt))
}

// IsInMeasuredRegion reports whether published runs, or the user's own, cover a plan's kind of deployment. Unlike
// [Unmeasured], it ignores how thinly the model was measured, since that is no reason to prefer another fleet.
func IsInMeasuredRegion(plan *Plan, p90Prompt int64) bool {
	pools := calibratedPools(plan, p90Prompt)
	return measurementGaps(pools) == nil && !isDisaggregated(pools)
}

// UnmeasuredGPUs returns the types of GPU in a plan that neither published runs nor the user's own cover.
func UnmeasuredGPUs(plan *Plan) []string {
	const anyPrompt = 0
	return unmeasuredGPUsOf(calibratedPools(plan, anyPrompt))
}

func unmeasuredGPUsOf(pools []calibratedPool) (names []string) {
	for _, pool := range pools {
		if !pool.hasCorrection && !pool.HasMeasuredGPU() {
			names = lists.AppendMissing(names, pool.GPU)
		}
	}
	return names
}

// RangeOf returns the range in which a metric of real servers is expected to lie, relative to the prediction for plan.
// images says whether the requests have images. ok is false unless all pools use the calibrated roofline.
func RangeOf(plan *Plan, metric string, p90Prompt int64, images bool) (r calibration.Range, ok bool) {
	pools := calibratedPools(plan, p90Prompt)
	if images {
		widenForImages(pools)
	}
	return widestRange(pools, metric), len(pools) == len(plan.Pools)
}

// calibratedPool holds the properties of a pool that decide how well its times are known.
type calibratedPool struct {
	calibration.Deployment
	// hasCorrection is set if the user has measured the TPOT of the pool's GPU, model and engine. isCarriedOver is set
	// as well if that measurement had another layout or format, or if the pool is a prefill or decode pool.
	hasCorrection, isCarriedOver bool
	measuredWithImages           bool
	fittedLoads                  *regression.RequestCard // of a correction that applies; may be nil
	linkAssumption               string                  // see [deploy.Deployment.AssumedLink]
	linkRemedy                   advice.Advice
}

func (c *calibratedPool) measuredByUser() bool { return c.hasCorrection && !c.isCarriedOver }

// rangeOf returns the error range of a metric, which the user's own measurements may narrow. It covers the errors that a
// correction has left at the loads of a measured server.
func (c *calibratedPool) rangeOf(metric string) calibration.Range {
	median := func(m regression.Medians) float64 {
		return map[string]float64{calibration.TPOT: m.TPOTMs, calibration.TTFT: m.TTFTMs}[metric]
	}
	low, high := c.fittedLoads.RatioRange(median)

	r := c.publishedRangeOf(metric)
	if low < min(1, r.Low) || high > max(1, r.High) {
		r.Low, r.High = min(r.Low, low), max(r.High, high)
		r.Like += ", and widened to the errors of the fit"
	}
	return r
}

// publishedRangeOf returns the range that published runs show for pools like this one.
func (c *calibratedPool) publishedRangeOf(metric string) calibration.Range {
	correctionHolds := c.measuredByUser() || (c.hasCorrection && c.Unmeasured() == "")
	if metric == calibration.TPOT && correctionHolds {
		return calibration.CorrectedRange(c.isCarriedOver)
	}

	deployment := c.Deployment
	if c.hasCorrection && c.Unmeasured() == "" { // the user has measured the model's kernels
		deployment.Traits &^= calibration.NewerAttention
	}
	return deployment.Range(metric)
}

// measurementGaps lists the ways in which pools lie outside both the published runs and the user's own.
func measurementGaps(pools []calibratedPool) (gaps []string) {
	for i := range pools {
		if !pools[i].measuredByUser() {
			gaps = lists.AppendMissing(gaps, pools[i].Gaps()...)
		}
	}
	return gaps
}

func isDisaggregated(pools []calibratedPool) bool {
	return slices.ContainsFunc(pools, func(c calibratedPool) bool { return c.Traits&calibration.Disaggregated != 0 })
}

// unmeasuredFindings returns at most one finding,
// which says why the predicted times of the pools are less certain than usual.
func unmeasuredFindings(pools []calibratedPool) (findings metrics.Findings) {
	var modelWarning string
	if slices.ContainsFunc(pools, func(c calibratedPool) bool { return c.IsThinlyMeasured() && !c.hasCorrection }) {
		modelWarning = "Few measurements cover " + calibration.ThinlyMeasuredModels +
			", and their speed depends strongly on the engine's version"
	}
	remedy := advice.On("", "benchmark your server, and give the result to reprise fit")

	switch gaps := measurementGaps(pools); {
	case gaps != nil:
		gapWarning := "This run has " + strings.Join(gaps, ", and ") +
			". No measurement of that kind has checked the predictions, so its times are less certain"
		warning := human.Join(". ", gapWarning, modelWarning)
		switch i := slices.IndexFunc(pools, func(c calibratedPool) bool { return c.linkAssumption != "" }); {
		case i < 0:
			findings.Add("unmeasured", "%s%s.", warning, remedy.Tail())
		case pools[i].linkRemedy.Text == "":
			findings.Add("unmeasured", "%s. %s%s.", warning, strings.TrimSuffix(pools[i].linkAssumption, "."), remedy.Tail())
		default:
			findings.Add("unmeasured", "%s. %s %s",
				warning, pools[i].linkAssumption, advice.On("", "%s Or %s.", pools[i].linkRemedy, remedy))
		}
	case isDisaggregated(pools):
		warning := human.Join(". ", modelWarning, "Few real deployments with P/D disaggregation have been measured")
		findings.Add("unmeasured", "%s: replay the trace on one prefill and one decode instance before you rely on it.",
			warning)
	case modelWarning != "":
		findings.Add("unmeasured", "%s%s.", modelWarning, remedy.Tail())
	}
	return findings
}

// calibratedPools describes the pools that use the calibrated roofline.
func calibratedPools(plan *Plan, p90Prompt int64) (pools []calibratedPool) {
	for i := range plan.Pools {
		pool := &plan.Pools[i]
		if !pool.UsesRoofline() {
			continue
		}
		roofline, err := pool.Roofline()
		if err != nil || !roofline.Ranged { // building the model reports the error
			continue
		}

		calibrated := calibratedPool{Deployment: roofline.Describe(min(p90Prompt, int64(plan.Buckets[pool.Bucket].Max)))}
		calibrated.linkAssumption, calibrated.linkRemedy = pool.AssumedLink()
		calibrated.Traits |= plan.Traits(pool)

		if pool.Corrected() {
			calibrated.fittedLoads = pool.Correction().Card.Requests
		}

		// A correction counts only if it has measured decodes on this GPU and engine.
		if c := pool.Correction(); c != nil && c.Applies && !c.Assumed && c.MeasuresDecodes() {
			calibrated.hasCorrection = true
			calibrated.isCarriedOver = c.Carried || pool.Role != metrics.Aggregated
			calibrated.measuredWithImages = c.Card.Requests != nil &&
				slices.ContainsFunc(c.Card.Requests.Points, func(point regression.PointCard) bool { return point.Images })
		}
		pools = append(pools, calibrated)
	}
	return pools
}

// widenForImages gives pools the ranges of unmeasured deployments, unless the user has measured them with images.
func widenForImages(pools []calibratedPool) {
	for i := range pools {
		pools[i].Traits |= calibration.Images
		pools[i].hasCorrection = pools[i].hasCorrection && pools[i].measuredWithImages
	}
}

// Traits returns the features of a pool that its latency model does not know of.
func (p *Plan) Traits(pool *Pool) (traits calibration.Traits) {
	if pool.Role != metrics.Aggregated {
		traits |= calibration.Disaggregated
	}
	if p.Cache.Host() || p.Cache.Store.On() {
		traits |= calibration.Offload
	}
	return traits
}

func widestRange(pools []calibratedPool, metric string) (widest calibration.Range) {
	for i := range pools {
		if r := pools[i].rangeOf(metric); i == 0 || r.High/r.Low > widest.High/widest.Low {
			widest = r
		}
	}
	return widest
}

// calibratedAs returns the engine whose published measurements calibrate the pool's pass times, or "".
func (p *Pool) calibratedAs() string {
	if !p.UsesRoofline() || p.Latency.Calibration == "off" {
		return ""
	}
	return cmp.Or(p.Latency.Engine, p.Engine.Backend)
}
