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

// testAssumptions asks the question under the opposite of each assumption. If the answer has no best fleet, only
// the opposites run that could give it one. It returns those that it has tried.
func (s *Study) testAssumptions(ctx context.Context, sel *search.Selection, fleet *search.Outcome, a *Answer) ([]*sweep.SensitivityCase, error) {
	isAnswer := a.Best != nil
	limit := search.UpTo(s.MaxGPUs)
	opposites := fleet.Point.Opposites()
	if isAnswer {
		limit = search.UpTo(max(s.MaxGPUs, oversize*fleet.NumGPUs()))
	} else {
		opposites = slices.DeleteFunc(opposites, func(o *sweep.SensitivityCase) bool { return o.Harder })
	}
	results, err := search.Each(ctx, s.lab, opposites, func(ctx context.Context, o *sweep.SensitivityCase) (*study.Dependence, error) {
		if s.Maximize == "" || isAnswer && a.MaxLoad == nil {
			return sel.Moves(ctx, o, fleet, isAnswer, limit)
		}
		answer := *cmp.Or(a.MaxLoad, new(0.0))
		return sel.LoadUnder(ctx, o, fleet, s.Maximize, cmp.Or(answer, s.firstLoad()), answer)
	})
	for _, d := range results {
		if d != nil {
			a.DependsOn = append(a.DependsOn, *d)
		}
	}
	return opposites, err
}

// variant is a change of the servers for which an answer gives the cheapest fleet, however little that moves.
type variant struct {
	applies bool
	on      *search.Search
	change  func(*sweep.Point) []keys.Assignment
	size    float64 // a guess, as a multiple of the best fleet
	limit   search.Limit
	into    **study.Fleet
}

// inPools returns the change that gives a key its value in each pool of any fleet.
func inPools(key string, value func(*run.Pool) any) func(*sweep.Point) []keys.Assignment {
	return func(p *sweep.Point) []keys.Assignment { return p.InPools(key, value) }
}

// usualSequences is the limit on the sequences of a pass with which a lower one of the user's is compared.
const usualSequences = 256

// sizeVariants sizes a fleet for passes that are faster and slower by the model error, for a latency
// model without its calibration, and without the user's low limit on the sequences of a pass. This takes the place
// of a confidence interval, since chance is the smallest of the answer's errors.
func (s *Study) sizeVariants(ctx context.Context, sel *search.Selection, best *search.Outcome, a *Answer) (found metrics.Findings, err error) {
	scope := sel.Space().Scope()
	y := &a.Sensitivity
	p := best.Point
	faster := func(factor float64) func(*sweep.Point) []keys.Assignment {
		return inPools("latency.speedup", func(pool *run.Pool) any { return cmp.Or(pool.Latency.Speedup, 1) * factor })
	}
	isCalibrated := slices.ContainsFunc(p.Plan.Pools, func(p run.Pool) bool {
		return p.UsesRoofline() && !p.Corrected() && p.Latency.Calibration != "off"
	})
	sequences := p.Plan.Pools[0].Engine.MaxNumSeqs
	isCapped := sequences < usualSequences && scope.Base.Mentions(tunable.Sequences) && !scope.IsOwnAxis(tunable.Sequences)
	var uncapped *study.Fleet
	var slower *search.Outcome
	anySize := search.UpTo(oversize * scope.MaxGPUs)
	ifFaster := variant{!s.isLean(a), sel.Uses().Hints, faster(y.Factor), 1 / y.Factor, anySize, &y.Faster}
	variants := slices.DeleteFunc([]variant{
		ifFaster,
		{true, sel.Uses().Checks, faster(1 / y.Factor), y.Factor, anySize, &y.Slower},
		{isCalibrated, sel.Uses().Hints, inPools("latency.calibration", func(*run.Pool) any { return `"off"` }), 1, anySize, &y.Uncalibrated},
		{isCapped, sel.Uses().Checks, inPools(tunable.Sequences, func(*run.Pool) any { return usualSequences }), 1,
			search.UpTo(scope.MaxGPUs).Below(best), &uncapped},
	}, func(v variant) bool { return !v.applies })
	size := func(ctx context.Context, v variant) error {
		o, err := sel.SizeWith(ctx, v.on, best, v.change, v.size, v.limit)
		if o == nil || o.Facts(&scope.Lab.Target).NoStart {
			return err
		}
		*v.into = search.FleetOf(scope, o)
		if v.into == &y.Slower {
			slower = o
		}
		return err
	}
	err = scope.Lab.Runner.Each(ctx, len(variants), func(ctx context.Context, i int) error { return size(ctx, variants[i]) })
	// The screen shows no faster servers, but they decide whether it warns of the calibration, or of slower ones.
	fasterDecides := gpusOf(y.Uncalibrated) < a.Best.GPUs || y.Slower == nil
	if err == nil && !ifFaster.applies && fasterDecides {
		err = size(ctx, ifFaster)
	}
	if err != nil {
		return nil, err
	}
	if isCalibrated { // it compares sizes on the best fleet's GPU type
		found = calibrationFinding(a)
	}
	slower, err = sel.OnAnyGPU(ctx, best, slower, faster(1/y.Factor), y.Factor, anySize)
	if slower != nil {
		y.Slower = search.FleetOf(scope, slower)
		y.SlowerChanges = search.Changes(slower.Shape, best.Shape)
		if hasOneRank := slices.Equal(slower.Counts, []int{1}) && slower.Pools()[0].Engine.DPSize == 1; hasOneRank { // nothing is routed
			delete(y.SlowerChanges, tunable.Router)
		}
	}
	if uncapped != nil {
		found.Add("sequence_cap", "Your limit of %s for a forward pass decides this answer, because with %d the fleet needs only %s: %s.",
			human.Plural(sequences, "sequence"), usualSequences, human.Plural(int(uncapped.GPUs), "GPU"),
			advice.On(tunable.Sequences, "if you can raise it, add --also %s=%d,%d", tunable.Sequences, sequences, usualSequences).To(usualSequences))
	}
	return found, err
}
