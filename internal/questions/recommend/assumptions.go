package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// testAssumptions runs the sensitivity cases, each of which reverses one assumption, and adds their results to
// answer.DependsOn. If the answer has no best fleet, it skips the cases that can only need more GPUs. It returns the
// cases that it tried.
func (s *Study) testAssumptions(
	ctx context.Context, sel *search.Selection, fleet *search.Outcome, answer *Answer,
) ([]*sweep.SensitivityCase, error) {
	isAnswer := answer.Best != nil
	limit := search.UpTo(s.MaxGPUs)
	cases := fleet.Point.Opposites()
	if isAnswer {
		limit = search.UpTo(max(s.MaxGPUs, oversizeFactor*fleet.NumGPUs()))
	} else {
		cases = slices.DeleteFunc(cases, func(sensitivity *sweep.SensitivityCase) bool { return sensitivity.Harder })
	}

	results, err := search.MapParallel(ctx, s.trialBuilder, cases,
		func(ctx context.Context, sensitivity *sweep.SensitivityCase) (*study.Dependence, error) {
			if s.Maximize == "" || (isAnswer && answer.MaxLoad == nil) {
				return sel.Moves(ctx, sensitivity, fleet, isAnswer, limit)
			}
			maxLoad := *cmp.Or(answer.MaxLoad, new(0.0))
			return sel.LoadUnder(ctx, sensitivity, fleet, s.Maximize, cmp.Or(maxLoad, s.firstLoad()), maxLoad)
		})

	for _, d := range results {
		if d != nil {
			answer.DependsOn = append(answer.DependsOn, *d)
		}
	}
	return cases, err
}

// serverVariant is a change to the servers for which the cheapest fleet is sized again. Unlike a sensitivity case, it
// is sized even if the result barely differs.
type serverVariant struct {
	applies    bool
	search     *search.Search
	change     func(*sweep.Point) []keys.Assignment
	sizeFactor float64 // a guess of the result, as a multiple of the best fleet
	limit      search.Limit
	result     **study.Fleet
}

// setInPools returns the change that gives a key its value in each pool of any fleet.
func setInPools(key string, value func(*run.Pool) any) func(*sweep.Point) []keys.Assignment {
	return func(point *sweep.Point) []keys.Assignment { return point.InPools(key, value) }
}

// usualSequences is the max_num_seqs that is tried for comparison if the user has set a lower one.
const usualSequences = 256

// sizeVariants sizes a fleet for forward passes that are faster and slower by the model error, for a latency model
// without its calibration, and without the user's low max_num_seqs. These sizes take the place of a confidence
// interval, since random variation is the smallest of the answer's errors.
func (s *Study) sizeVariants(
	ctx context.Context, sel *search.Selection, best *search.Outcome, answer *Answer,
) (findings metrics.Findings, err error) {
	scope := sel.Space().Scope()
	sensitivity := &answer.Sensitivity
	point := best.Point
	withSpeedup := func(factor float64) func(*sweep.Point) []keys.Assignment {
		return setInPools("latency.speedup", func(pool *run.Pool) any {
			return cmp.Or(pool.Latency.Speedup, 1) * factor
		})
	}

	isCalibrated := slices.ContainsFunc(point.Plan.Pools, func(pool run.Pool) bool {
		return pool.UsesRoofline() && !pool.Corrected() && pool.Latency.Calibration != "off"
	})
	sequences := point.Plan.Pools[0].Engine.MaxNumSeqs
	isCapped := sequences < usualSequences &&
		scope.Base.Mentions(tunable.MaxNumSeqs) &&
		!scope.IsOwnAxis(tunable.MaxNumSeqs)

	var uncapped *study.Fleet
	var slower *search.Outcome
	anySize := search.UpTo(oversizeFactor * scope.MaxGPUs)
	ifFaster := serverVariant{
		!s.skipsOffScreenRuns(answer),
		sel.Uses().Hints,
		withSpeedup(sensitivity.Factor),
		1 / sensitivity.Factor,
		anySize,
		&sensitivity.Faster,
	}
	variants := slices.DeleteFunc([]serverVariant{
		ifFaster,
		{true, sel.Uses().Checks, withSpeedup(1 / sensitivity.Factor),
			sensitivity.Factor, anySize, &sensitivity.Slower},
		{isCalibrated, sel.Uses().Hints, setInPools("latency.calibration", func(*run.Pool) any { return `"off"` }),
			1, anySize, &sensitivity.Uncalibrated},
		{isCapped, sel.Uses().Checks, setInPools(tunable.MaxNumSeqs, func(*run.Pool) any { return usualSequences }),
			1, search.UpTo(scope.MaxGPUs).Below(best), &uncapped},
	}, func(v serverVariant) bool { return !v.applies })

	sizeVariant := func(ctx context.Context, v serverVariant) error {
		o, err := sel.SizeWith(ctx, v.search, best, v.change, v.sizeFactor, v.limit)
		if o == nil || o.Facts(&scope.Lab.Target).NoStart {
			return err
		}
		*v.result = search.FleetOf(scope, o)
		if v.result == &sensitivity.Slower {
			slower = o
		}
		return err
	}
	err = scope.Lab.Runner.Each(ctx, len(variants), func(ctx context.Context, i int) error {
		return sizeVariant(ctx, variants[i])
	})

	// The first screen does not show the fleet for faster servers. That fleet is still needed if it decides whether the
	// screen warns of the calibration or of slower servers.
	fasterDecides := gpusOf(sensitivity.Uncalibrated) < answer.Best.GPUs || sensitivity.Slower == nil
	if err == nil && !ifFaster.applies && fasterDecides {
		err = sizeVariant(ctx, ifFaster)
	}
	if err != nil {
		return nil, err
	}

	// The finding compares sizes on the best fleet's GPU type, so it comes before the other types are tried.
	if isCalibrated {
		findings = calibrationFinding(answer)
	}

	// With slower servers, another GPU type may be the cheapest.
	slower, err = sel.OnAnyGPU(ctx, best, slower, withSpeedup(1/sensitivity.Factor), sensitivity.Factor, anySize)
	if slower != nil {
		sensitivity.Slower = search.FleetOf(scope, slower)
		sensitivity.SlowerChanges = search.Changes(slower.Shape, best.Shape)

		// With a single rank nothing is routed, so a different router is no real change.
		if hasOneRank := slices.Equal(slower.Counts, []int{1}) && slower.Pools()[0].Engine.DPSize == 1; hasOneRank {
			delete(sensitivity.SlowerChanges, tunable.Router)
		}
	}

	if uncapped != nil {
		findings.Add("sequence_cap",
			"Your limit of %s for a forward pass decides this answer, because with %d the fleet needs only %s: %s.",
			human.Plural(sequences, "sequence"), usualSequences, human.Plural(int(uncapped.GPUs), "GPU"),
			advice.On(tunable.MaxNumSeqs, "if you can raise it, add --also %s=%d,%d",
				tunable.MaxNumSeqs, sequences, usualSequences).
				To(usualSequences))
	}
	return findings, err
}
