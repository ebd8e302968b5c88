package recommend

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

// Answer is the outcome of a study.
type Answer struct {
	study.Recommendation
	Results study.Results

	// Edited is the text of the question's deployment for the best fleet. It holds the user's secrets.
	// If there is a best fleet but no text, NotEdited says why.
	Edited    []byte
	NotEdited error

	trial  *study.Trial // the trial of the best fleet; nil if there is none
	best   *sweep.Point
	script []byte

	holdsAtUsualShare bool // see [launch.Fleet]
}

// Summary returns the summary of the best fleet's run, with the findings of the whole answer.
func (a *Answer) Summary() []byte {
	return a.trial.WithFindings(a.Findings).Summary
}

// Uncorrected reports whether a correction was given, but was not measured on the GPU, model and engine
// of the best fleet.
func (a *Answer) Uncorrected() bool {
	return a.trial != nil && (a.trial.Findings().Has("fit_not_applied") || a.trial.Findings().Has("fit_assumed"))
}

// newAnswer returns an answer that only describes the space.
func newAnswer(sp *space.Space, modelError float64) *Answer {
	s := sp.Scope()
	return &Answer{Recommendation: study.Recommendation{
		Schema: study.RecommendationSchema, Version: study.Version, Target: s.Lab.Target,
		Sensitivity: study.Sensitivity{Factor: 1 + modelError}, Loads: []study.Load{}, Alternatives: []study.Alternative{},
		Comparisons: []study.Comparison{}, CheaperIf: []study.Saving{}, DependsOn: []study.Dependence{}, Coverage: coverageOf(sp),
		Search: study.Search{Shapes: len(sp.Shapes()), MaxGPUs: s.MaxGPUs, Excluded: sp.Exclusions(), NotSearched: s.NotSearched()},
	}}
}

// coverageOf names what a correction measured if the fleets of a space have its terms, and otherwise returns nil.
func coverageOf(sp *space.Space) *study.Coverage {
	for _, h := range sp.Shapes() {
		if p := h.Pools()[0]; p.HasTerms() {
			c := p.Correction().Card
			measured := fmt.Sprintf("%s on %s TP%d", path.Base(c.Settings.ModelName), path.Base(c.Settings.GPU), c.Deployment.TensorParallel)
			return &study.Coverage{Measured: measured, Covers: true}
		}
	}
	return nil
}

// answer selects the best fleet and describes it. gpus is a guess of its size, or 0. maxLoad is the load of
// the selection if that is the highest that fits, or nil.
func (s *Study) answer(ctx context.Context, sel *search.Selection, gpus int, maxLoad *float64) (*Answer, error) {
	sp := sel.Space()
	a := newAnswer(sp, s.ModelError)
	best, err := sel.Run(ctx, gpus, &a.Recommendation)
	if err != nil {
		return nil, err
	}
	if best != nil {
		a.Best = search.FleetOf(sp.Scope(), best)
		a.Trace = best.Trace()
		a.Findings.Join(cautions(sp, best, a.Confirmation)...)
		a.ApplyVerdict() // a finding that voids the answer takes its best fleet away
	}
	if a.Best != nil {
		s.answered = best
		a.trial = best.Trial
		a.best = best.Point
		a.MaxLoad = maxLoad
		a.Search.NotSearched = append(a.Search.NotSearched, heldCacheSizes(sp.Scope(), best)...)
	}
	a.Maximized = s.Maximize
	if a.Best != nil && sel.IsLarge() && s.Answered != nil {
		s.Answered(a.Best)
	}
	fleet := cmp.Or(best, sel.Closest())
	lackedTheLoad := best != nil && a.Best == nil && !a.Refuted()
	isTested := fleet != nil && !lackedTheLoad
	var opposites []*sweep.Opposite
	err = s.lab.Runner.Each(ctx, 2, func(ctx context.Context, i int) (err error) {
		if i == 0 {
			return s.describe(ctx, sel, best, a)
		}
		if isTested {
			opposites, err = s.testAssumptions(ctx, sel, fleet, a)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if isTested {
		a.Findings = sweep.DowngradeTested(a.Findings, opposites, a.DependsOn)
	}
	a.Findings.Join(slices.Concat(sp.Findings(), sp.Scope().RemovedChanges())...)
	a.Results = sel.Results()
	a.Results.Target = &a.Target
	return a, nil
}

// step runs trials for one part of an answer, and returns its warnings. Steps run side by side, so no two of
// them may write the same field.
type step func(context.Context) (metrics.Findings, error)

// describe adds what is shown beside the best fleet. That may be nil, or a fleet that the answer has dropped
// as void, which gets no comparisons, no margin and no files.
func (s *Study) describe(ctx context.Context, sel *search.Selection, best *search.Outcome, a *Answer) error {
	scope := sel.Space().Scope()
	isVoid, held := best != nil && a.Best == nil, sel.HeldValues(best)
	if !isVoid {
		if err := sel.TestRivals(ctx); err != nil {
			return err
		}
		a.Comparisons = sel.Comparisons()
	}
	steps := []step{func(ctx context.Context) (metrics.Findings, error) {
		return baseline(sweep.For(ctx, study.OfBaseline), sel, a)
	}}
	if leversMayHelp := !isVoid || a.Refuted(); leversMayHelp && !a.Search.Brief {
		steps = append(steps, func(ctx context.Context) (_ metrics.Findings, err error) {
			a.CheaperIf, err = sel.Savings(ctx, best, held)
			return nil, err
		})
	}
	if a.Best != nil {
		a.Alternatives = sel.Alternatives(best)
		if !best.IsMeasured() {
			a.BestMeasured = search.FleetOf(scope, sel.CheapestMeasured())
		}
		a.Findings.Join(acrossEngines(a)...)
		steps = append(steps, s.checks(sel, best, a)...)
	}
	take := func(ctx context.Context, do step) (metrics.Findings, error) { return do(ctx) }
	found, err := search.Each(sweep.For(ctx, study.Checking), s.lab, steps, take)
	if err != nil {
		return err
	}
	if a.Best != nil {
		a.ToBuy = purchase(scope.Base, best.Point.Plan)
		found = append(found, editDeployment(scope, best, a), writeScript(scope, best, a), longPrompts(scope, best),
			cheaperJob(a), scope.ExtendedContext(best.Point))
		found = append(found, best.CachingFindings())
	}
	a.Findings.Join(slices.Concat(found...)...)
	return nil
}

// checks returns the steps that find out how much the best fleet depends on the load, the memory and the latency model.
func (s *Study) checks(sel *search.Selection, best *search.Outcome, a *Answer) (steps []step) {
	if s.Maximize == "" { // the highest load leaves no margin
		steps = append(steps, func(ctx context.Context) (metrics.Findings, error) {
			return headroom(sweep.For(ctx, study.OfHeadroom), sel, best, a)
		})
	}
	return append(steps,
		func(ctx context.Context) (_ metrics.Findings, err error) {
			a.holdsAtUsualShare, err = holdsAtUsualShare(ctx, sel, best)
			return nil, err
		},
		func(ctx context.Context) (metrics.Findings, error) { return sizeVariants(ctx, sel, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return nil, settleRanges(ctx, s.lab, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return oneFewer(ctx, sel, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return fragile(ctx, sel.Uses().Checks, best) },
		func(ctx context.Context) (metrics.Findings, error) { return laterTraffic(ctx, s.lab, best) },
		func(ctx context.Context) (metrics.Findings, error) { return closedLoop(ctx, sel.Uses().Hints, best) },
		func(ctx context.Context) (metrics.Findings, error) { return commonStart(ctx, sel.Given(), best) },
	)
}

// acrossEngines warns if the fleets that an answer compares have several engines.
func acrossEngines(a *Answer) metrics.Findings {
	compared := slices.Clone(a.Best.Deployments)
	for _, other := range a.Alternatives {
		if other.Fleet != nil {
			compared = append(compared, other.Fleet.Deployments...)
		}
	}
	return study.AcrossEngines(compared)
}
