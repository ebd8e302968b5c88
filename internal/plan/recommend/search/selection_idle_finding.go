package search

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// idleRemedies says what lowers a latency of an idle run.
func idleRemedies(metric string, idle *Outcome) string {
	pools := idle.Pools()
	drafts := pools[len(pools)-1].Engine.Speculative
	speculates := drafts != nil && drafts.NumTokens > 0
	return advice.ForIdleServer(metric, speculates)
}

// explainByIdleRun adds a finding to an answer without a fleet, if even idle servers miss the target. It opens with the
// layout of the closest fleet. Another layout may do better when idle, since its few instances may be overloaded. Its miss
// is the one that no further GPUs would end, so the remedies are for that.
func (sel *Selection) explainByIdleRun(ctx context.Context, answer *study.Recommendation) error {
	if answer.Findings.Of(metrics.Void) != nil {
		return nil
	}
	nearest, ofClosest, err := sel.idleMisses(ctx)
	if err != nil || nearest == nil {
		return err
	}

	traffic := sel.scope.Traffic
	unit := "request"
	consequence := ""
	if traffic.MultiStep && !traffic.Assumed {
		unit = "task"
	} else if !traffic.SharesPrefixes() {
		consequence = ", so more instances cannot help"
	}

	metric, nearestMiss := sel.describeIdleMiss(nearest)
	layout, betterLayout := "the best layout that was tried", ""
	if ofClosest != nearest {
		layout = "the layout that came closest"
		betterLayout = " An idle server does better" + onLayout(nearest) + ", where " + nearestMiss + "."
	}

	_, miss := sel.describeIdleMiss(ofClosest)
	evidence := "Even with one " + unit + " at a time on " + layout + ", " + miss
	shown := ofClosest
	if !sel.isBound(ofClosest) {
		shown = sel.closest
		_, miss = describeMiss(shown, &sel.scope.Lab.Target)
		evidence = "On the closest fleet, which has " + human.Counted(shown.NumGPUs(), "GPU") + ", " + miss
	}

	remedies := idleRemedies(metric, nearest)
	isWidestAllowed := 2*nearest.NumGPUs() > sel.scope.MaxGPUs
	if isWidestAllowed || sel.hasOnlyNarrowLayouts() {
		remedies = "more GPUs for each instance, " + remedies
	}

	best := onLayout(shown) + withSettings(sel.scope, shown)
	if best != "" {
		best = " The best result is" + best + "."
	}

	// The answer's first line quotes the first sentence.
	answer.Findings.Add("target_out_of_reach",
		"%s. Every layout that was searched misses the SLO when idle%s.%s%s Relax the limit, or try %s.",
		evidence, consequence, best, betterLayout, remedies)
	answer.DecodesTooSlowly = metric == "tpot" || metric == "itl"
	return nil
}

// describeIdleMiss is [describeMiss] for an idle run, which may cover only the start of a log.
func (sel *Selection) describeIdleMiss(idle *Outcome) (metric, clause string) {
	metric, clause = describeMiss(idle, &sel.scope.Lab.Target)
	if !sel.scope.Traffic.Assumed && idle.Calls == sweep.MaxIdleLogCalls {
		clause += " in the first " + human.Counted(idle.Calls, "request")
	}
	return metric, clause
}

// isBound reports whether an idle run has the layout of the closest fleet, and no trial has beaten it. Many instances
// can cache more prefixes than one does, and a trial has other requests.
func (sel *Selection) isBound(idle *Outcome) bool {
	const rounding = 0.005 // of three printed digits
	target := &sel.scope.Lab.Target
	beatsIdle := func(o *Outcome) bool {
		isComplete := o.Status == study.OK && o.Misses.NotCompleted == 0 && !o.onExcerpt
		return isComplete && o.Pressure(target) < (1-rounding)*idle.Pressure(target)
	}

	trials := append(sel.baseSearch.outcomes.inGridOrder(), sel.closest)
	attainsMore := sel.closest.Attained() > idle.Attained()+rounding
	return onLayout(idle) == onLayout(sel.closest) && !attainsMore && !slices.ContainsFunc(trials, beatsIdle)
}

// hasOnlyNarrowLayouts reports whether the user has kept all instances smaller than the default search would try.
func (sel *Selection) hasOnlyNarrowLayouts() bool {
	const wideGPUs = 8
	isWide := func(shape *space.Shape) bool { return shape.Pools()[0].GPUs() >= wideGPUs }
	isUsersChoice := sel.scope.Axes != nil || sel.scope.Base.Mentions(tunable.TensorParallel)
	return isUsersChoice && !slices.ContainsFunc(sel.space.Shapes(), isWide)
}

// idleMisses returns the best idle run of all, and that of the closest fleet's layout, which is the same one if that layout
// had none. They have the speed of the search. Both are nil unless all shapes miss the target.
func (sel *Selection) idleMisses(ctx context.Context) (nearest, ofClosest *Outcome, err error) {
	builder := sel.scope.Lab
	slowdown := sel.baseSearch.traffic.Slowdown
	atSearchSpeed := func(o *Outcome) (idle *Outcome, err error) {
		if sel.explorer.idleMisses == nil { // only those ran on faster servers
			return o, nil
		}
		idle = new(*o)
		idle.Trial, err = builder.RunIdle(ctx, idle.Base, slowdown)
		return idle, err
	}

	misses := sel.explorer.idleMisses
	if misses == nil {
		missesTarget := func(o *Outcome) bool {
			return o.Objectives.Missed() || !builder.Target.Reaches(optional.Or(o.Attainment, 1))
		}
		test := idleTest{search: sel.checks(), slowdown: slowdown, isMiss: missesTarget}
		misses, err = test.run(ctx)
	}
	if misses == nil {
		return nil, nil, err
	}

	nearest, err = atSearchSpeed(misses[0])
	closestIndex := slices.IndexFunc(misses, func(o *Outcome) bool { return onLayout(o) == onLayout(sel.closest) })
	if err != nil || closestIndex <= 0 {
		return nearest, nearest, err
	}

	// The order of the faster servers may not hold at this speed.
	ofClosest, err = atSearchSpeed(misses[closestIndex])
	if err != nil || sel.baseSearch.CompareNearness(ofClosest, nearest) <= 0 {
		return ofClosest, ofClosest, err
	}
	return nearest, ofClosest, nil
}

// describeMiss returns the metric by which a run misses its target most, and a clause such as "p95 E2E is 5.7 s (limit
// 4 s)".
func describeMiss(o *Outcome, target *study.Target) (metric, clause string) {
	if o.Objectives.Missed() {
		tightest := o.Objectives.Tightest()
		return tightest.Metric, tightest.String()
	}

	// Without an objective, describe the limit that most requests have missed, as if it were one.
	latency := o.LatencyAt(target)
	result := metrics.ObjectiveResult{BudgetUsed: new(math.Inf(1))} // it is missed
	result.Statistic = latency.Percentile
	mostMisses := int64(-1)
	for _, bound := range []struct {
		metric           string
		numMisses        int64
		valueMs, limitMs *float64
	}{
		{"ttft", o.Misses.TTFT, latency.TTFTMs, target.SLA.TTFTMs},
		{"tpot", o.Misses.TPOT, latency.TPOTMs, target.SLA.ITLMs},
		{"e2e", o.Misses.E2E, latency.E2EMs, target.SLA.E2EMs},
	} {
		if bound.numMisses > mostMisses {
			mostMisses = bound.numMisses
			result.Metric = bound.metric
			result.ValueMs = bound.valueMs
			result.LimitMs = optional.Or(bound.limitMs, 0)
		}
	}

	// No single percentile shows the miss if classes have their own limits, or if several limits share the misses.
	hasClassLimits := target.SLA.OwnTargets() != nil
	isWithinLimit := optional.Or(result.ValueMs, 0) <= result.LimitMs
	if hasClassLimits || isWithinLimit {
		return result.Metric, fmt.Sprintf("only %s of the requests meet it (mostly because of the limit on %s)",
			human.Attainment(*o.Attainment), strings.ToUpper(result.Metric))
	}
	return result.Metric, result.String()
}

// onLayout returns a suffix such as " on h100-sxm TP8", or "" if the fleet names no GPU.
func onLayout(o *Outcome) (suffix string) {
	pools := o.Deployments()
	for _, pool := range pools {
		if pool.GPU == "" {
			return ""
		}

		layout := pool.GPU + " " + pool.Layout
		if len(pools) > 1 {
			layout += " for " + pool.Name
		}
		suffix = human.Join(" and", suffix, " on "+layout)
	}
	return suffix
}

// withSettings returns a suffix such as " with weights fp8" for what the search has chosen besides the layout, or "".
func withSettings(scope *space.Scope, o *Outcome) string {
	budgetKey, _ := tunable.TokenBudget(o.Pools()[0].Engine.Backend)

	var settings []string
	for _, setting := range sweep.ChangedSettings(o.Base, scope.Fixed) {
		isDefaultBudget := setting.Key == budgetKey && o.Has(budgetKey, space.DefaultValue)
		isPrice := strings.HasSuffix(setting.Key, ".usd_per_gpu_hour")
		if isDefaultBudget || isPrice || tunable.IsPartOfLayout(setting.Key) {
			continue
		}

		value := strings.Trim(string(setting.Value), `"`)
		settings = append(settings, study.ShortAxis(setting.Key)+" "+value)
	}

	if settings == nil {
		return ""
	}
	return " with " + strings.Join(settings, ", ")
}
