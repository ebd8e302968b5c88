package search

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/trial"
)

// Outcome is a candidate with its trial. It has passed if the run was complete and met the target.
type Outcome struct {
	space.Candidate
	*study.Trial
	Base          *config.Base // without the changes that the search makes to the traffic
	Point         *sweep.Point // nil unless the trial ran to its end
	Passed        bool
	scaleFraction float64 // the fraction of the instances and the traffic that was simulated
	onExcerpt     bool
	isSlowed      bool    // it ran with a margin
	attain        float64 // the attainment that the target requires
}

func shapeOf(o *Outcome) *space.Shape {
	if o == nil {
		return nil
	}
	return o.Shape
}

// Attained ranks the outcomes of a search by [slo.Score]. It is -1 without a result.
func (o *Outcome) Attained() float64 {
	return slo.Score(optional.Or(o.Attainment, -1), o.Objectives, o.attain)
}

// InFlight returns the mean number of requests in a complete run's fleet, by Little's law.
func (o *Outcome) InFlight() float64 {
	return o.Figure(summarykey.RequestThroughput) * o.Figure(summarykey.MeanE2EMs) / 1000
}

// billedMs returns the time for which the fleet of a complete run was paid.
func (o *Outcome) billedMs() float64 {
	return 3600e3 * o.Figure(summarykey.ScalingGPUHours) / float64(o.NumGPUs())
}

// bottleneckPool returns the pool that most likely made a pair fail. This is the pool that its trial found
// full, if any. Otherwise it is the decode pool if most misses were on TPOT, and the prefill pool if not.
func (o *Outcome) bottleneckPool() int {
	if o.FullPool == metrics.DecodePool.String() || (o.FullPool == "" && o.MostlyTPOT) {
		return space.Decode
	}
	return space.Prefill
}

// costsMore reports whether a costs more than b. A nil outcome counts as infinitely expensive.
func costsMore(a, b *Outcome) bool {
	return b != nil && (a == nil || a.Cost() > b.Cost())
}

// betterPassing returns the better of two outcomes that meet the target, or nil if neither does. Either may be nil.
func betterPassing(a, b *Outcome) *Outcome {
	if a != nil && !a.Passed {
		a = nil
	}
	if b == nil || !b.Passed {
		return a
	}
	if a != nil && betterFirst(a, b) <= 0 {
		return a
	}
	return b
}

// betterFirst puts the better outcome first. The lower cost decides, then [space.BySimplicity], then the higher
// attainment, and last the order of the axes.
func betterFirst(a, b *Outcome) int {
	return cmp.Or(cmp.Compare(a.Cost(), b.Cost()), simplerFirst(a, b))
}

// simplerFirst is [betterFirst] for equal costs.
func simplerFirst(a, b *Outcome) int {
	return cmp.Or(
		space.BySimplicity(a.Shape, b.Shape),
		cmp.Compare(b.Attained(), a.Attained()),
		space.InGridOrder(a.Candidate, b.Candidate),
	)
}

// FleetOf describes an outcome. It returns nil unless the outcome, which may be nil, ran to its end.
func FleetOf(scope *space.Scope, outcome *Outcome) *study.Fleet {
	if outcome == nil || outcome.Status != study.OK {
		return nil
	}

	result := outcome.ResultUnder(&scope.Lab.Target)
	fleet := &study.Fleet{
		System:              outcome.System(),
		Deployments:         outcome.Deployments(),
		GPUs:                *cmp.Or(outcome.GPUs, new(0.0)),
		USDPerHour:          outcome.USDPerHour,
		USDPerMillion:       optional.Finite(outcome.Figure(summarykey.USDPerMillionOutputTokens)),
		USDPerMillionTokens: optional.Finite(outcome.Figure(summarykey.USDPerMillionTokens)),
		Result:              result,
		Meets:               outcome.Passed,
		Saturated:           outcome.Saturated,
		WorstWindow:         outcome.WorstWindow,
		LongPrompts:         outcome.LongPrompts,
		Buckets:             outcome.Buckets,
		Misses:              outcome.Misses,
		Digest:              outcome.Digest,
		Load:                outcome.Load,
		MissedPeak:          outcome.MissedPeak,
		LacksAdapterSlots:   result.MissedBy == slo.ByAdapterSlots,
		Logged:              outcome.Logged,
		Job:                 outcome.Job(),
		Latency:             outcome.LatencyAt(&scope.Lab.Target),
		Expected:            outcome.Expected(),
	}
	if outcome.OnePlay != nil && !outcome.ReachedTimeLimit() {
		fleet.JobPlays = outcome.Point.Repeats
	}
	if outcome.isSlowed { // the error ranges apply only to the prediction
		fleet.Expected = nil
	}
	if !outcome.Passed {
		fleet.Reason = outcome.Verdict(&scope.Lab.Target).Reason(outcome.Overload())
	}
	if outcome.Shape != nil && outcome.exceedsGraphs(scope) {
		fleet.Reason = cmp.Or(fleet.Reason, "its draft tokens exceed the CUDA graphs")
	}

	isScreened := 0 < outcome.scaleFraction && outcome.scaleFraction < 1
	fleet.Estimated = isScreened || outcome.onExcerpt
	if fleet.Estimated {
		fleet.Job = nil // only a part of the job ran
		fleet.JobPlays = 0
		fleet.Buckets = nil
	}

	// A screening run had only some of the instances, so the size and the price come from the full configuration.
	plan := outcome.Point.Plan
	if isScreened {
		fullSize, err := scope.Lab.Point(outcome.Base)
		if err != nil {
			return nil
		}
		plan = fullSize.Plan
		fleet.System = simulate.DescribeSystem(plan)
		fleet.Deployments = plan.Deployments()
		fleet.GPUs = float64(outcome.NumGPUs())
		_, fleet.USDPerHour = trial.Cost(plan.Pools)
	}

	if outcome.Shape != nil {
		fleet.Repairs = outcome.Repairs()
	}
	fleet.Settings = slices.DeleteFunc(sweep.ChangedSettings(outcome.Base, scope.Fixed), func(m study.Member) bool {
		return strings.HasSuffix(m.Key, ".usd_per_gpu_hour") && !scope.UserAxes().Sets(scope.Fixed, m.Key)
	})
	fleet.Features = describeFeatures(plan, fleet.Settings)
	for _, shown := range outcome.Base.ShownPromptSettings() {
		fleet.Settings = append(fleet.Settings, study.Member{Key: shown.Path, Value: shown.Value})
	}
	fleet.Drafts = draftsOf(&plan.Pools[len(plan.Pools)-1])
	fleet.MeasuredLayout = otherMeasuredLayout(plan)
	for _, p := range plan.Pools {
		fleet.Instances += p.Instances
		fleet.WeightsNote = cmp.Or(fleet.WeightsNote, p.DescribeExpandedWeights())
	}
	return fleet
}
