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
	s.answered = nil
	sel.OnConfirmed = func(o *search.Outcome, longer *study.Confirmation) {
		if s.answered == nil || o.Cost() < s.answered.Cost() {
			early := study.Recommendation{Confirmation: longer}
			nameBest(&early, sp, o)
			s.announce(o, early.Best)
		}
	}
	best, err := sel.Run(ctx, gpus, &a.Recommendation)
	if err != nil {
		return nil, err
	}
	if best != nil {
		nameBest(&a.Recommendation, sp, best)
		s.announce(best, a.Best)
	}
	if a.Best != nil {
		a.trial = best.Trial
		a.best = best.Point
		a.MaxLoad = maxLoad
		a.Search.NotSearched = append(a.Search.NotSearched, heldCacheSizes(sp.Scope(), best)...)
	}
	a.Maximized = s.Maximize
	fleet := cmp.Or(best, sel.Closest())
	lackedTheLoad := best != nil && a.Best == nil && !a.Refuted()
	isTested := fleet != nil && !lackedTheLoad
	var opposites []*sweep.SensitivityCase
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

// nameBest makes a fleet the best one of a recommendation that has its confirmation, unless a finding voids it.
func nameBest(r *study.Recommendation, sp *space.Space, best *search.Outcome) {
	r.Best = search.FleetOf(sp.Scope(), best)
	r.Trace = best.Trace()
	r.Findings.Join(cautions(sp, best, r.Confirmation)...)
	r.ApplyVerdict()
}

// announce tells of a confirmed fleet, unless it was the last that it has told of. described is nil if the fleet is void.
func (s *Study) announce(o *search.Outcome, described *study.Fleet) {
	if isKnown := s.answered != nil && s.answered.Key() == o.Key(); isKnown || described == nil {
		return
	}
	s.answered = o
	if s.Answered != nil {
		s.Answered(described)
	}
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
	if a.Best != nil && s.isLean(a) && oneFewerMayShow(best, a) { // it depends on the headroom, so it is no step
		more, err := oneFewer(sweep.For(ctx, study.Checking), sel, best, a)
		if err != nil {
			return err
		}
		found = append(found, more)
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
	steps = append(steps,
		func(ctx context.Context) (_ metrics.Findings, err error) {
			a.holdsAtUsualShare, err = holdsAtUsualShare(ctx, sel, best)
			return nil, err
		},
		func(ctx context.Context) (metrics.Findings, error) { return s.sizeVariants(ctx, sel, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return nil, settleRanges(ctx, s.lab, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return fragile(ctx, sel.Uses().Checks, best) },
		func(ctx context.Context) (metrics.Findings, error) { return laterTraffic(ctx, s.lab, best) },
		func(ctx context.Context) (metrics.Findings, error) { return closedLoop(ctx, sel.Uses().Hints, best) },
		func(ctx context.Context) (metrics.Findings, error) { return commonStart(ctx, sel.Given(), best) },
	)
	if s.isLean(a) {
		return steps
	}
	return append(steps, func(ctx context.Context) (metrics.Findings, error) { return oneFewer(ctx, sel, best, a) })
}

// isLean reports whether an answer may lack the figures that decide nothing on its first screen.
func (s *Study) isLean(a *Answer) bool { return s.OnlyScreen && a.Search.Brief }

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
