// Package autoscale chooses the threshold of a KEDA or HPA trigger for the servers of a fixed fleet, or finds that
// today's autoscaler or the fixed fleet is better. docs/scaling.md gives the rules and what was measured.
//
// A variant is a minimum size with a window for shrinking. [Tune] bisects the threshold of up to three variants side by
// side, on the whole log. No variant depends on another, so the answer is the same on any number of cores.
package autoscale

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/inflight"
)

// Question says what to tune.
type Question struct {
	UserConfig   *config.Base // with today's autoscaler
	Fixed        *sweep.Point // one aggregated pool that meets the target
	MeanInFlight float64      // the mean number of requests that run or wait in that pool
	MaxGPUs      int          // 0 for no limit
	Today        *Today       // nil unless today's autoscaler may stay

	// SlowerFactor multiplies the time of a forward pass on slower servers. With HasMargin, the search runs on those.
	SlowerFactor float64
	HasMargin    bool

	// Progress, if set, is called after each trial of a threshold, one call at a time.
	Progress func(study.ThresholdTrial)
}

// Result is the outcome of a search. Trial and Point are the run of today's autoscaler if that stays, or else of the
// choice, or nil.
type Result struct {
	study.Autoscaler
	Trial *study.Trial
	Point *sweep.Point

	// TodayMissedSeed is set if today's autoscaler may not stay, because it misses the target with that seed.
	TodayMissedSeed *int64
}

type tuner struct {
	Question
	builder    *sweep.TrialBuilder
	current    fleet.Scaling // the user's settings, with the bounds of the search
	proposal   inflight.Proposal
	progressMu sync.Mutex
}

// Tune searches for the best threshold, and compares it with today's autoscaler and with the fixed fleet. The question's
// configuration must have passed [CheckSettings] and [CheckLog].
func Tune(ctx context.Context, builder *sweep.TrialBuilder, q Question) (*Result, error) {
	t, err := newTuner(builder, q)
	if err != nil {
		return nil, err
	}

	result := &Result{Autoscaler: t.describeSearch()}
	if err := t.confirmToday(ctx, result); err != nil {
		return nil, err
	}
	if err := t.search(ctx, result); err != nil {
		return nil, err
	}

	fixedGPUs := t.gpusOf(t.fixedInstances())
	choice := result.Choice
	switch {
	case t.todayWithstands(fixedGPUs) && (choice == nil || t.todayWithstands(choice.GPUs)):
		t.keepToday(result)
	case choice != nil && costsAboutAsMuch(choice.GPUs, fixedGPUs):
		result.Recommended = true
		err = t.testAssumptions(ctx, choice)
	default:
		err = t.describeRaisedMinimum(ctx, result)
	}
	return result, err
}

// search sets the result's trials and its choice, unless the bounds show that no threshold can win.
func (t *tuner) search(ctx context.Context, result *Result) (err error) {
	minGPUs := t.gpusOf(t.current.Min)
	switch {
	case t.current.Min == *t.current.Max:
		result.LimitedBy = append(result.LimitedBy, study.LowerBound, study.UpperBound)
		return nil
	case t.todayWithstands(minGPUs), !costsAboutAsMuch(minGPUs, t.gpusOf(t.fixedInstances())):
		result.LimitedBy = append(result.LimitedBy, study.LowerBound)
		return nil
	}

	result.Trials, err = t.searchVariants(ctx)
	if err != nil {
		return err
	}
	if err := t.addChoice(ctx, result); err != nil {
		return err
	}

	result.LimitedBy = append(result.LimitedBy, t.decidingBounds(result)...)
	return nil
}

func (t *tuner) fixedInstances() int { return t.Fixed.Plan.Pools[0].Instances }

func (t *tuner) gpusOf(instances int) float64 {
	return float64(int64(instances) * t.Fixed.Plan.Pools[0].GPUs())
}

// searchVariants bisects the threshold of each variant, and returns all trials.
func (t *tuner) searchVariants(ctx context.Context) ([]study.ThresholdTrial, error) {
	variants := variantsOf(t.current, t.fixedInstances())
	trialsByVariant := make([][]study.ThresholdTrial, len(variants))

	err := t.builder.Runner.Each(ctx, len(variants), func(ctx context.Context, i int) error {
		first := inflight.FirstThreshold(t.MeanInFlight, t.fixedInstances())
		return bisect(first, func(threshold float64) (bool, error) {
			values := variants[i]
			values.Threshold = threshold

			tried, err := t.tryThreshold(ctx, values)
			trialsByVariant[i] = append(trialsByVariant[i], tried)
			return tried.Passes, err
		})
	})
	return slices.Concat(trialsByVariant...), err
}

func (t *tuner) tryThreshold(ctx context.Context, values study.TriggerValues) (study.ThresholdTrial, error) {
	tried := study.ThresholdTrial{TriggerValues: values}
	trial, _, err := t.runScaled(ctx, values, t.searchTraffic(), true)
	if err != nil {
		return tried, err
	}

	if trial.Status == study.OK {
		tried.Passes = keepsReserve(trial, &t.builder.Target)
		tried.GPUs = *trial.GPUs
		tried.Starts = int(trial.Figure(summarykey.ScalingStarted))
	}

	if t.Progress != nil {
		t.progressMu.Lock()
		defer t.progressMu.Unlock()
		t.Progress(tried)
	}
	return tried, nil
}

// searchTraffic returns the conditions under which thresholds are tried: with a margin, the servers are slower.
func (t *tuner) searchTraffic() sweep.Traffic {
	if t.HasMargin {
		return sweep.Traffic{Slowdown: t.SlowerFactor}
	}
	return sweep.Traffic{}
}

// addChoice sets the result's choice to the preferred trial that also holds with other seeds and at the predicted speed,
// if any does. A pass on slower servers does not ensure the latter: faster servers have fewer requests in flight, so the
// same threshold gives them a smaller pool.
func (t *tuner) addChoice(ctx context.Context, result *Result) error {
	passing := lists.Filter(result.Trials, func(tried study.ThresholdTrial) bool { return tried.Passes })
	rivalGPUs := t.gpusOf(t.fixedInstances())
	if t.Today != nil {
		rivalGPUs = min(rivalGPUs, t.Today.GPUs)
	}

	for len(passing) > 0 {
		chosen := preferredTrial(passing, rivalGPUs)
		trial, point, err := t.runScaled(ctx, chosen.TriggerValues, sweep.Traffic{}, true)
		if err != nil {
			return err
		}

		if keepsReserve(trial, &t.builder.Target) {
			missedSeed, err := t.firstMissedSeed(ctx, point.Base)
			if err != nil {
				return err
			}
			if missedSeed == nil {
				result.Trial, result.Point = trial, point
				return t.describeChoice(ctx, chosen.TriggerValues, result)
			}
		}

		passing = slices.DeleteFunc(passing, func(tried study.ThresholdTrial) bool { return tried == chosen })
	}
	return nil
}

// firstMissedSeed returns the first of the next three seeds with which an autoscaled fleet misses the target, or nil. The
// seed decides when each instance is scraped, and a threshold that just passes may owe that to lucky moments.
func (t *tuner) firstMissedSeed(ctx context.Context, base *config.Base) (*int64, error) {
	const numOtherSeeds = 3
	for i := range int64(numOtherSeeds) {
		seed := (base.Seed() + 1 + i) & math.MaxInt64
		reseeded, err := base.With(assignJSON(tunable.Seed, seed))
		if err != nil {
			return nil, err
		}

		trial, _, err := sweep.Traffic{TracksPeriods: true}.Run(ctx, t.builder, reseeded, true)
		if err != nil {
			return nil, err
		}
		if !trial.Meets(&t.builder.Target) {
			return &seed, nil
		}
	}
	return nil, nil
}

// runScaled runs the fleet under an autoscaler. With abort, the run stops once it has missed the SLO.
func (t *tuner) runScaled(
	ctx context.Context, values study.TriggerValues, traffic sweep.Traffic, abort bool,
) (*study.Trial, *sweep.Point, error) {
	base, err := t.configOf(values)
	if err != nil {
		return nil, nil, err
	}

	traffic.TracksPeriods = true
	trial, point, err := traffic.Run(ctx, t.builder, base, abort)
	isSensitivityCase := traffic.Opposite != nil
	if err == nil && trial.Status == study.Refused && !isSensitivityCase {
		return nil, nil, &ImpossibleError{Trial: trial}
	}
	return trial, point, err
}

// ImpossibleError says that the fleet cannot run under an autoscaler. Its trial has the reason.
type ImpossibleError struct{ Trial *study.Trial }

func (e *ImpossibleError) Error() string { return e.Trial.Reason }
