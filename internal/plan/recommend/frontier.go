package recommend

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

// frontierSearch finds the Pareto front of cost against speed: the lowest cost of a token at each speed for a user,
// where speed is 1000 ÷ the mean TPOT in ms. It needs no target, and sets the load itself.
type frontierSearch struct {
	scope            *space.Scope
	space            *space.Space
	callCycle        *transform.Cycle // repeats the calls; nil if they wait for earlier ones
	traceReport      *trace.Report
	noEffectFindings metrics.Findings // about the user's settings that the frontier overrides
}

// loadKeys say how much traffic arrives when, and what of it is measured. A frontier sets them itself.
var loadKeys = []string{"arrival.rate", "arrival.process", "arrival.cv",
	"arrival.smoothness", "arrival.scale", "arrival.speedup", "arrival.users",
	"arrival.concurrency", "arrival.max_in_flight", "arrival.snapshot_seed", "arrival.profile",
	"arrival.scenario", "arrival.from_s", "metrics.warm_up", "metrics.window_s", "limits.max_sim_time_ms"}

// closedLoopOf returns a configuration with one call or task at a time, in place of its own load and target.
func closedLoopOf(b *config.Base) *config.Base {
	b = b.Without(slices.Concat(loadKeys, []string{"arrival.origin", "arrival.turns", "sla"})...)

	// These assignments are always valid.
	b, _ = b.With(space.Assign("arrival.mode", workload.ModeConcurrency), space.Assign("arrival.concurrency", 1))
	return b
}

// newFrontier lists the shapes of a frontier. They have no buckets, one router and the engine's defaults, unless
// the user varies those. The trial builder must have opened the trace.
func newFrontier(
	ctx context.Context, trialBuilder *sweep.TrialBuilder, constraints space.Constraints,
) (*frontierSearch, error) {
	userConfig, t := constraints.Base, trialBuilder.Trace(constraints.Base)
	constraints.Base = closedLoopOf(userConfig)
	constraints.Borders = nil
	constraints.AutoBorders = false

	scope, err := space.NewScope(trialBuilder, constraints)
	if err != nil {
		return nil, err
	}
	scope = scope.WithBase(constraints.Base.Without("limits")) // the limits have chosen the calls, and must not end a run

	f := &frontierSearch{scope: scope, traceReport: t.Report()}
	if !scope.Traffic.MultiStep {
		f.callCycle, err = cycleOf(t, scope.Traffic.Released())
		if err != nil {
			return nil, err
		}
	} else if userConfig.Written().Limits.Requests != nil {
		f.noEffectFindings.Join(metrics.NoEffect("--limit", "the users of --frontier repeat the whole trace"))
	}

	// A load flag also resets other keys, so only the keys that differ from their defaults get a finding.
	changed := keys.Diff(new(config.Defaults()), userConfig.Written())
	for _, key := range loadKeys {
		isChanged := slices.ContainsFunc(changed, func(other string) bool { return keys.Within(other, key) })
		if userConfig.Written().SLA == nil && userConfig.Fixes(key) && isChanged {
			f.noEffectFindings.Join(metrics.NoEffect(userConfig.NameOf(key), "--frontier sets the load itself"))
		}
	}

	// The user's axes are not held constant, and neither is the router of a deployment.
	heldValues := scope.UsualValues()
	maps.DeleteFunc(heldValues, func(axis, _ string) bool {
		return slices.Contains(scope.UserAxes().Names(), axis) ||
			(axis == tunable.Router && scope.Base.Deployment() != nil)
	})
	f.space, err = scope.List(ctx, heldValues)
	if err == nil { // a frontier ignores TTFT, so few slots would win by making requests wait
		f.space.KeepMostSlots()
	}
	return f, err
}

// cycleOf returns a cycle of the first numCalls calls of a trace in which each task is one call.
func cycleOf(t trace.Trace, numCalls int) (*transform.Cycle, error) {
	allTasks, err := tasks.All(t)
	if err != nil {
		return nil, err
	}
	return transform.NewCycle(trace.Of(t.Header(), allTasks[:numCalls]...))
}

// answerWithoutSLO returns the answer to a question that has no target.
func (f *frontierSearch) answerWithoutSLO(ctx context.Context, modelError float64) (*Answer, error) {
	answer := newAnswer(f.space, modelError)
	points, err := f.addTo(ctx, answer)
	if err != nil {
		return nil, err
	}

	answer.Findings.Join(f.space.Findings()...)
	warnOfAssumedVersion(answer, points)
	answer.Search.Trials = len(points)
	answer.Results = f.resultTable(points)

	for _, point := range points {
		if point.Status == study.OK {
			answer.Trace = point.Trace()
			answer.bestTrial = point.Trial
			break
		}
	}

	if len(answer.Frontier) == 0 && points != nil {
		reason := cmp.Or(points[0].Reason, "no run completed an output of several tokens, so none has a speed")
		excluded := study.Exclusion{
			Reason: reason,
			Shapes: len(f.space.Shapes()),
			Advice: points[0].ReasonAdvice,
		}
		answer.Search.Excluded = append(answer.Search.Excluded, excluded)
	}
	return answer, nil
}

// warnOfAssumedVersion tries the other versions of the engine on the run with the least [sweep.CacheRoom].
func warnOfAssumedVersion(answer *Answer, points []*loadPoint) {
	ran := lists.Filter(points, (*loadPoint).hasSpeed)
	if len(ran) == 0 || !answer.Findings.Has("deployment_reading") {
		return
	}

	tightest := slices.MinFunc(ran, func(a, b *loadPoint) int {
		return cmp.Compare(sweep.CacheRoom(a.Trial), sweep.CacheRoom(b.Trial))
	})
	plain := tightest.Findings()
	for _, f := range tightest.Point.WeighAssumedVersion(plain) {
		if !slices.Contains(plain, f) {
			answer.Findings.Join(f)
		}
	}
}

// addTo searches the frontier and adds it to an answer. It returns all runs except those of a pool beside a stand-in.
func (f *frontierSearch) addTo(ctx context.Context, answer *Answer) (points []*loadPoint, err error) {
	pointsByGPU, err := search.MapParallel(ctx, f.scope.Lab,
		space.GroupBy(f.space.Shapes(), func(shape *space.Shape) string { return shape.GPU }),
		f.searchGPU)
	if err != nil {
		return nil, err
	}

	points = slices.Concat(pointsByGPU...)
	answer.Frontier = []study.FrontierPoint{}
	var findings metrics.Findings
	for _, cellPoints := range space.GroupBy(points, func(point *loadPoint) space.Cell { return point.Cell }) {
		for _, point := range paretoFront(cellPoints) {
			answer.Frontier = append(answer.Frontier, f.frontierPoint(point))
			findings.Join(f.findingsOf(point)...)
		}
	}

	for _, finding := range findings {
		if !answer.Findings.Has(finding.Code) {
			answer.Findings.Join(finding.AtMost(metrics.Caution)) // it is about one run of many
		}
	}
	answer.Findings.Join(f.noEffectFindings...)
	return points, nil
}

// searchGPU runs a concurrency sweep for each layout of a GPU type, then the loads at round speeds, and then the
// splits that may cost less.
func (f *frontierSearch) searchGPU(ctx context.Context, shapes []*space.Shape) ([]*loadPoint, error) {
	sweeps, err := f.sweepAll(ctx,
		lists.Filter(shapes, func(shape *space.Shape) bool { return shape.Kind != space.PairedPools }))
	if err != nil {
		return nil, err
	}

	roundSpeedPoints, err := f.runAtRoundSpeeds(ctx, sweeps)
	if err != nil {
		return nil, err
	}

	singles := slices.Concat(append(sweeps, roundSpeedPoints)...)
	splits, err := f.runSplits(ctx, space.OfKind(shapes, space.PairedPools), singles)
	return append(singles, splits...), err
}

// paretoFront returns the steady runs that no other run beats in both speed and cost.
func paretoFront(points []*loadPoint) []*loadPoint {
	steady := slices.DeleteFunc(slices.Clone(points), func(point *loadPoint) bool { return !point.hasSpeed() })
	return study.Pareto(steady, func(point *loadPoint) (speed, cost float64) {
		return point.userSpeed(), point.tokenCost()
	})
}

// isSweepArtifact reports whether a finding is a by-product of the concurrency sweep itself, such as overload at the
// highest concurrency. Such a finding says nothing about the user's question.
func isSweepArtifact(f metrics.Finding) bool {
	return slo.DescribesStrain(f) || slo.FactsOfFindings(f).Unreached ||
		slices.Contains([]string{"common_start", "no_pauses", "idle_instances", "few_tasks", "short_window"}, f.Code)
}

// findingsOf returns the findings of a run, without those that the frontier's own method causes.
func (f *frontierSearch) findingsOf(point *loadPoint) metrics.Findings {
	// The pools of a split that the search made override settings that a single pool does use,
	// so a no_effect finding would mislead.
	isSplitBySearch := point.Kind == space.PairedPools && !space.HasOwnPools(f.scope.Fixed)
	return slices.DeleteFunc(point.FindingsUnder(&f.scope.Lab.Target), func(finding metrics.Finding) bool {
		return isSweepArtifact(finding) || (isSplitBySearch && finding.Code == "no_effect")
	})
}

func (f *frontierSearch) frontierPoint(point *loadPoint) study.FrontierPoint {
	fleet := search.FleetOf(f.scope, point.Outcome)
	result := study.FrontierPoint{
		GPU:         point.GPU,
		Pools:       study.OnePool,
		Model:       fleet.Deployments[0].Model,
		Layout:      f.label(point, false),
		Label:       f.label(point, point.Kind != space.OnePool),
		Settings:    fleet.Settings,
		GPUs:        fleet.GPUs,
		Concurrency: point.numSlots,
		Pauses:      f.scope.Traffic.MultiStep,
		PerUser:     point.userSpeed(),
		PerGPU:      point.tokensPerS / fleet.GPUs,
		MeanTTFTMs:  optional.Finite(point.Figure(summarykey.MeanTTFTMs)),
		Digest:      point.Digest,
		InputPerOutput: optional.Finite(point.Figure(summarykey.TotalInputTokens) /
			point.Figure(summarykey.TotalOutputTokens)),
		CachedShare: optional.Finite(point.Figure(study.ReuseColumn)),
	}

	if point.Kind == space.PairedPools {
		result.Pools = study.SplitPools
	}
	if point.USDPerHour != nil {
		result.USDPerMillion = optional.Finite(study.PerMillion(*point.USDPerHour, point.tokensPerS))
	}
	return result
}

// label names a run by its layouts, its levers, and its values on the user's other axes.
func (f *frontierSearch) label(point *loadPoint, withCounts bool) string {
	var pools []string
	for i, d := range point.Deployments() {
		pools = append(pools, d.Layout)
		if withCounts {
			pools[i] = strconv.Itoa(d.Instances) + " × " + d.Layout
		}
	}

	parts := append([]string{strings.Join(pools, " + ")}, point.Levers()...)
	for _, axis := range f.scope.UserAxes().Names() {
		layoutKeys := []string{
			tunable.GPU, tunable.TensorParallel, tunable.DataParallel, tunable.ExpertParallel, tunable.PipelineParallel,
		}
		isInLayout := slices.ContainsFunc(layoutKeys, func(key string) bool { return strings.HasSuffix(axis, key) })
		if label := point.Labels()[axis]; label != "" && label != space.DefaultValue && !isInLayout {
			// A bare number or boolean says nothing, so it gets the last part of its key.
			if _, err := strconv.ParseFloat(label, 64); err == nil || label == "true" || label == "false" {
				label = axis[strings.LastIndexByte(axis, '.')+1:] + " " + label
			}
			parts = append(parts, label)
		}
	}
	return strings.Join(parts, ", ")
}

// resultTable lists the runs, and then the shapes that cannot run.
func (f *frontierSearch) resultTable(points []*loadPoint) study.Results {
	var rows []space.Row
	for _, point := range points {
		rows = append(rows, point.RowOf(
			study.Row{Trial: point.Trial, TokensPerS: point.tokensPerS},
			space.Labels{f.concurrencyKey(): strconv.Itoa(point.numSlots)},
		))
	}
	return f.space.Results(append(rows, f.space.ExcludedRows()...), f.concurrencyKey())
}
