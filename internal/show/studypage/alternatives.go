package studypage

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

func valueOf(a *study.Alternative) string { return strings.Trim(string(a.Value), `"`) }

// priceOf returns what an hour of a fleet costs, or its GPUs if it has no price.
func priceOf(f *study.Fleet) float64 {
	return optional.Or(f.USDPerHour, f.GPUs)
}

// betterTwin returns the alternative of the best fleet's price that attains most, if it does clearly better: it misses
// the SLO at most half as often, and gains half a percentage point. Otherwise it returns nil.
func betterTwin(r *study.Recommendation) (twin *study.Fleet) {
	if r.Best == nil {
		return nil
	}
	own := attainmentOf(r.Best, &r.Target)
	least := own + max((1-own)/2, noticeableGain)
	for _, a := range r.Alternatives {
		isTwin := a.Fleet != nil && !a.Advisory && !a.Fleet.Estimated && priceOf(a.Fleet) == priceOf(r.Best)
		if isTwin && attainmentOf(a.Fleet, &r.Target) > least {
			twin = a.Fleet
			least = attainmentOf(twin, &r.Target)
		}
	}
	return twin
}

// clearlyBetter continues the attainment of a [betterTwin].
const clearlyBetter = ", which is clearly better"

// noticeableGain is the least difference between two attainments that an answer points out.
const noticeableGain = 0.005

// attainmentOf returns the attainment that the target is held against, or NaN.
func attainmentOf(f *study.Fleet, t *study.Target) float64 {
	share, _ := f.Deciding(t)
	return page.OrNaN(share)
}

// worthShowing returns the alternatives of the routers, the borders and the user's axes, and the [betterTwin]. The
// comparisons stand for the rest, unless the answer is from a version without them.
func worthShowing(r *study.Recommendation) []study.Alternative {
	better := betterTwin(r)
	return slices.DeleteFunc(slices.Clone(r.Alternatives), func(a study.Alternative) bool {
		compared := a.Axis == tunable.GPU && len(r.Comparisons) > 1
		shown := a.Asked && !compared || a.Axis == tunable.Router || a.Border != nil
		isCovered := r.Comparisons != nil && !shown
		isBetter := better != nil && a.Fleet == better
		return !isBetter && (isCovered || isDearerRouter(&a, r.Best))
	})
}

// isDearerRouter reports whether an alternative is a router that the user did not name, and that saves nothing.
func isDearerRouter(a *study.Alternative, best *study.Fleet) bool {
	saves := a.Fleet != nil && isCheaper(a.Fleet, best)
	return a.Axis == tunable.Router && !a.Asked && !saves
}

// noCheaper lists what was tried in vain: the other kind of pools, unless a table compares GPU types, and
// the number of other routers. A single GPU has nothing to route.
func noCheaper(r *study.Recommendation) string {
	var parts []string
	for _, c := range r.Comparisons {
		saves := c.Fleet != nil && isCheaper(c.Fleet, r.Best)
		isBest := c.Fleet != nil && c.Fleet.Digest == r.Best.Digest
		if len(comparedGPUs(r)) > 1 || len(r.Comparisons) < 2 || isBest || saves {
			continue
		}
		name, cost := "aggregated serving", describeComparison(&c, false)
		if c.Pools == study.SplitPools {
			name = "P/D disaggregation"
		}
		if c.Fleet != nil {
			cost = amountOf(c.Fleet)
		}
		parts = append(parts, name+" ("+cost+")")
	}
	routers := 0
	for _, a := range r.Alternatives {
		if isDearerRouter(&a, r.Best) && !a.Excluded {
			routers++
		}
	}
	if routers > 0 && r.Best.GPUs > 1 {
		parts = append(parts, human.Plural(routers, "other router"))
	}
	return strings.Join(parts, "; ")
}

func sameLayout(a, b metrics.Deployment) bool { return a.Layout == b.Layout }

// addAlternatives adds a row for each other value of an axis. Values of the same cost share a row, with the range
// of their attainments.
func addAlternatives(t *page.Table, answer *study.Recommendation, m medium) {
	all, partlyCorrected := worthShowing(answer), answer.Findings.Has("fit_not_applied")
	type row struct {
		axis, cost, remark string
		between            string // the values
		values             []string
		attainments        []float64
	}
	var rows []row
	for _, a := range all {
		r := row{axis: study.ShortAxis(a.Axis) + " ", between: ", ", cost: noneFound(answer.Search.MaxGPUs)}
		if a.Fleet != nil {
			r.cost = amountOf(a.Fleet)
			keepsLayout := slices.EqualFunc(a.Fleet.Deployments, answer.Best.Deployments, sameLayout)
			if a.Axis == tunable.Router && !keepsLayout { // the layout may explain more than the router
				r.cost += " as " + poolsOf(a.Fleet)
			} else if a.Axis == tunable.Router && !a.Asked {
				r.cost += " with this layout"
			}
			if a.Advisory && isCheaper(a.Fleet, answer.Best) {
				r.cost += ", if you supply that router yourself" + m.hint(" (--router)")
			}
			if partlyCorrected && !isCorrected(a.Fleet) {
				r.cost += " (not corrected)"
			}
			if a.Fleet == betterTwin(answer) {
				r.remark = clearlyBetter
			}
		} else if a.Excluded {
			r.cost = "cannot run"
		}
		value := valueOf(&a)
		if how, lever := leverChange(&a, answer.Best); how != "" {
			r.axis = how + " "
			r.between = " or "
			r.cost += otherLevers(a.Fleet, lever)
			value = lever
		} else if a.Axis == "pools" && value == study.OnePool {
			r.axis, value = "", axisPhrase(a.Axis, value)
		} else if a.Border != nil {
			r.axis = study.BucketsAt
			value = strconv.Itoa(a.Border.Tokens)
			if a.Border.Routing != "" {
				value += " (" + a.Border.Routing + ")"
			}
		}
		i := slices.IndexFunc(rows, func(o row) bool { return o.axis == r.axis && o.cost == r.cost && o.remark == r.remark })
		if i < 0 {
			i, rows = len(rows), append(rows, r)
		}
		rows[i].values = append(rows[i].values, value)
		if a.Fleet != nil && a.Fleet.Attainment != nil && !a.Fleet.Estimated {
			rows[i].attainments = append(rows[i].attainments, attainmentOf(a.Fleet, &answer.Target))
		}
	}
	label := "instead"
	for _, r := range rows {
		text := r.axis + strings.Join(r.values, r.between) + ": " + r.cost
		if r.attainments != nil {
			ends := []string{human.Attainment(slices.Min(r.attainments)), human.Attainment(slices.Max(r.attainments))}
			text += "; " + strings.Join(slices.Compact(ends), " to ") + " meet the SLO"
		}
		t.AddText(label, text+r.remark)
		label = ""
	}
}

// bucketsPay compares the cheapest fleet with buckets to that with one pool. It returns "" unless both
// were searched. Buckets make up for some faults of a router, and no search sizes one pool with every router.
func bucketsPay(all []study.Alternative) string {
	var one, divided []*study.Fleet
	searched := false
	for _, a := range all {
		isDivided := a.Border != nil
		searched = searched || isDivided
		switch {
		case a.Fleet == nil, a.Advisory:
		case isDivided:
			divided = append(divided, a.Fleet)
		case a.Axis == "pools" && valueOf(&a) == study.OnePool:
			one = append(one, a.Fleet)
		}
	}
	const untried = "; routers that were not tried for one pool may close the gap"
	switch {
	case !searched || one == nil && divided == nil:
		return ""
	case divided == nil:
		return "do not pay: no fleet with buckets was found"
	case one == nil:
		return "pay: no fleet with one pool was found" + untried
	}
	cheapest := slices.MinFunc(divided, func(a, b *study.Fleet) int { return cmp.Compare(priceOf(a), priceOf(b)) })
	sizes := amountOf(cheapest) + " with buckets, " + amountOf(one[0]) + " with one pool"
	if isCheaper(cheapest, one[0]) {
		return "pay: " + sizes + untried
	}
	return "do not pay: " + sizes
}

// isCorrected reports whether a correction from reprise fit applies to all pools of a fleet.
func isCorrected(f *study.Fleet) bool {
	return f != nil && f.Deployments != nil && !slices.ContainsFunc(f.Deployments, func(d metrics.Deployment) bool { return d.Correction == 0 })
}
