package run

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

// Unmeasured returns a finding with each way in which a plan lies outside the published runs that the
// roofline was checked against. p90Prompt is the 90th percentile of the prompts' lengths. The plan
// needs no models. Pools that do not use the calibrated roofline get no such finding.
func Unmeasured(plan *Plan, p90Prompt int64) metrics.Findings {
	return unmeasured(deployments(plan, p90Prompt))
}

// IsInMeasuredRegion reports whether published runs, or the user's own, cover a plan's kind of deployment. Unlike
// [Unmeasured], it ignores how thinly the model was measured, since that is no reason to prefer another fleet.
func IsInMeasuredRegion(plan *Plan, p90Prompt int64) bool {
	pools := deployments(plan, p90Prompt)
	return measurementGaps(pools) == nil && !isDisaggregated(pools)
}

// RangeOf returns the range to expect of real servers for a figure of a plan. ok is false unless all pools use
// the calibrated roofline.
func RangeOf(plan *Plan, figure string, p90Prompt int64, images bool) (r calibration.Range, ok bool) {
	list := deployments(plan, p90Prompt)
	if images {
		widenForImages(list)
	}
	return widest(list, figure), len(list) == len(plan.Pools)
}

// checked is a pool, as far as that decides how well its times are known.
type checked struct {
	calibration.Deployment
	// corrected is set if the user has measured the TPOT of its GPU, model and engine, and carried if
	// that was in another layout or format.
	corrected, carried bool
	withImages         bool   // those measurements had images
	link               string // see [deploy.Deployment.AssumedLink]
	linkRemedy         advice.Advice
}

// measuredByUser reports whether the user's own measurements cover the pool.
func (c *checked) measuredByUser() bool { return c.corrected && !c.carried }

// rangeOf returns the range of a figure.
func (c *checked) rangeOf(figure string) calibration.Range {
	correctionHolds := c.measuredByUser() || c.corrected && c.Unmeasured() == ""
	if figure == calibration.TPOT && correctionHolds {
		return calibration.Corrected(c.carried)
	}

	deployment := c.Deployment
	if c.corrected && c.Unmeasured() == "" { // the user has measured the model's kernels
		deployment.Traits &^= calibration.NewerAttention
	}
	return deployment.Range(figure)
}

// measurementGaps lists the ways in which pools lie outside both the published runs and the user's own.
func measurementGaps(pools []checked) (gaps []string) {
	for i := range pools {
		if !pools[i].measuredByUser() {
			gaps = lists.AppendMissing(gaps, pools[i].Gaps()...)
		}
	}
	return gaps
}

func isDisaggregated(pools []checked) bool {
	return slices.ContainsFunc(pools, func(c checked) bool { return c.Traits&calibration.Disaggregated != 0 })
}

// unmeasured returns at most one finding, with every reason why the times of some pools are less certain.
func unmeasured(pools []checked) (findings metrics.Findings) {
	var modelWarning string
	if slices.ContainsFunc(pools, func(c checked) bool { return c.IsThinlyMeasured() && !c.corrected }) {
		modelWarning = "Few measurements cover " + calibration.ThinlyMeasuredModels + ", and their speed depends strongly on the engine's version"
	}
	remedy := advice.On("", "benchmark your server, and give the result to reprise fit")

	switch gaps := measurementGaps(pools); {
	case gaps != nil:
		gapWarning := "This run has " + strings.Join(gaps, ", and ") + ". No measurement of that kind has checked the predictions, so its times are less certain"
		warning := human.Join(". ", gapWarning, modelWarning)
		if i := slices.IndexFunc(pools, func(c checked) bool { return c.link != "" }); i >= 0 {
			findings.Add("unmeasured", "%s. %s %s", warning, pools[i].link, advice.On("", "%s Or %s.", pools[i].linkRemedy, remedy))
		} else {
			findings.Add("unmeasured", "%s: %s.", warning, remedy)
		}
	case isDisaggregated(pools):
		warning := human.Join(". ", modelWarning, "Few real deployments with P/D disaggregation have been measured")
		findings.Add("unmeasured", "%s: replay the trace on one prefill and one decode instance before you rely on it.", warning)
	case modelWarning != "":
		findings.Add("unmeasured", "%s: %s.", modelWarning, remedy)
	}
	return findings
}

// deployments describes the pools that use the calibrated roofline.
func deployments(plan *Plan, prompt int64) (list []checked) {
	for i := range plan.Pools {
		p := &plan.Pools[i]
		if !p.UsesRoofline() {
			continue
		}
		s, err := p.Roofline()
		if err != nil || !s.Ranged { // building the model reports the error
			continue
		}
		d := checked{Deployment: s.Describe(min(prompt, int64(plan.Buckets[p.Bucket].Max)))}
		d.link, d.linkRemedy = p.AssumedLink()
		d.Traits |= plan.Traits(p)
		if c := p.Correction(); c != nil && c.Applies && !c.Assumed && c.MeasuresDecodes() {
			d.corrected = true
			d.carried = c.Carried || p.Role != metrics.Aggregated
			d.withImages = c.Card.Requests != nil && slices.ContainsFunc(c.Card.Requests.Points, func(p fit.PointCard) bool { return p.Images })
		}
		list = append(list, d)
	}
	return list
}

// widenForImages gives pools the ranges of unmeasured deployments, unless the user has measured them with images.
func widenForImages(list []checked) {
	for i := range list {
		list[i].Traits |= calibration.Images
		list[i].corrected = list[i].corrected && list[i].withImages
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

// widest returns the widest range of a figure among some pools.
func widest(list []checked, figure string) (widest calibration.Range) {
	for i := range list {
		if r := list[i].rangeOf(figure); i == 0 || r.High/r.Low > widest.High/widest.Low {
			widest = r
		}
	}
	return widest
}

// calibratedAs returns the engine whose published measurements correct the pool's passes, or "".
func (p *Pool) calibratedAs() string {
	if !p.UsesRoofline() || p.Latency.Calibration == "off" {
		return ""
	}
	return cmp.Or(p.Latency.Engine, p.Engine.Backend)
}
