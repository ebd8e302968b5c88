package recommend

import (
	"context"
	"slices"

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

	trial  *study.Trial // of the best fleet; nil if there is none
	best   *sweep.Point
	script []byte
}

// Summary returns the summary of the best fleet's run, with the findings of the whole answer.
func (a *Answer) Summary() []byte {
	var summary study.Object
	_ = summary.UnmarshalJSON(a.trial.Summary) // it cannot fail
	summary = slices.DeleteFunc(summary, func(m study.Member) bool { return m.Key == "findings" })
	summary.Add("findings", a.Findings)
	text, _ := summary.MarshalJSON()
	return text
}

// Uncorrected reports whether a correction was given, but was not measured on the GPU, model and engine
// of the best fleet.
func (a *Answer) Uncorrected() bool {
	return a.trial != nil && (a.trial.Findings().Has("fit_not_applied") || a.trial.Findings().Has("fit_assumed"))
}

// newAnswer returns an answer that only describes the space.
func newAnswer(sp *space, modelError float64) *Answer {
	s := sp.scope
	return &Answer{Recommendation: study.Recommendation{
		Schema: study.RecommendationSchema, Version: study.Version, Target: s.lab.Target,
		Sensitivity: study.Sensitivity{Factor: 1 + modelError}, Loads: []study.Load{}, Alternatives: []study.Alternative{},
		Comparisons: []study.Comparison{}, CheaperIf: []study.Saving{},
		Search: study.Search{Shapes: len(sp.shapes), MaxGPUs: s.MaxGPUs, Excluded: sp.exclusions(), NotSearched: s.notSearched()},
	}}
}

// answer selects the best fleet and describes it. gpus is a guess of its size, or 0.
func (s *Study) answer(ctx context.Context, c *selection, gpus int) (*Answer, error) {
	sp := c.space
	a := newAnswer(sp, s.ModelError)
	best, err := c.run(ctx, gpus, &a.Recommendation)
	if err != nil {
		return nil, err
	}
	if best != nil {
		a.Best = fleetOf(sp.scope, best)
		a.Trace = best.Trace()
		a.Findings.Join(cautions(sp, best, a.Confirmation)...)
		a.ApplyVerdict() // a finding that voids the answer takes its best fleet away
	}
	if a.Best != nil {
		s.answered = best
		a.trial = best.Trial
		a.best = best.point
	}
	if a.Best != nil && c.IsLarge() && s.Answered != nil {
		s.Answered(a.Best)
	}
	if err := s.describe(ctx, c, best, a); err != nil {
		return nil, err
	}
	a.Findings.Join(slices.Concat(sp.findings(), sp.scope.removedChanges())...)
	a.Results = c.given.results()
	a.Results.Target = &a.Target
	return a, nil
}

// step runs trials for one part of an answer, and returns its warnings. Steps run side by side, so no two of
// them may write the same field.
type step func(context.Context) (metrics.Findings, error)

// describe adds what is shown beside the best fleet. That may be nil, or a fleet that the answer has dropped
// as void, which gets no comparisons, no margin and no files.
func (s *Study) describe(ctx context.Context, c *selection, best *outcome, a *Answer) error {
	scope := c.space.scope
	isVoid, held := best != nil && a.Best == nil, c.heldValues(best)
	if !isVoid {
		if err := c.testRivals(ctx); err != nil {
			return err
		}
		a.Comparisons = c.comparisons()
	}
	steps := []step{func(ctx context.Context) (metrics.Findings, error) { return baseline(ctx, c.space, a) }}
	if leversMayHelp := !isVoid || a.Refuted(); leversMayHelp && !a.Search.Brief {
		steps = append(steps, func(ctx context.Context) (_ metrics.Findings, err error) {
			a.CheaperIf, err = c.savings(ctx, best, held)
			return nil, err
		})
	}
	if a.Best != nil {
		a.Alternatives = c.alternatives(best)
		if !best.measured {
			a.BestMeasured = fleetOf(scope, c.cheapestMeasured())
		}
		a.Findings.Join(acrossEngines(a)...)
		steps = append(steps, s.checks(c, best, a)...)
	}
	found, err := each(ctx, s.lab, steps, func(ctx context.Context, do step) (metrics.Findings, error) { return do(ctx) })
	if err != nil {
		return err
	}
	if a.Best != nil {
		a.ToBuy = purchase(scope.Base, best.point.Plan)
		found = append(found, editDeployment(scope, best, a), writeScript(scope.Base, best, a), longPrompts(scope, best), cheaperJob(a), scope.extendedContext(best.point))
	}
	a.Findings.Join(slices.Concat(found...)...)
	return nil
}

// checks returns the steps that find out how much the best fleet depends on the load and the latency model.
func (s *Study) checks(c *selection, best *outcome, a *Answer) (steps []step) {
	if s.Maximize == "" { // the highest load leaves no margin
		steps = append(steps, func(ctx context.Context) (metrics.Findings, error) { return headroom(ctx, c, best, a) })
	}
	return append(steps,
		func(ctx context.Context) (metrics.Findings, error) { return sensitivity(ctx, c, best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return oneFewer(ctx, c.decisive(), best, a) },
		func(ctx context.Context) (metrics.Findings, error) { return fragile(ctx, c.given, best) },
		func(ctx context.Context) (metrics.Findings, error) { return sequenceCap(ctx, c, best) },
		func(ctx context.Context) (metrics.Findings, error) { return laterTraffic(ctx, s.lab, best) },
		func(ctx context.Context) (metrics.Findings, error) { return closedLoop(ctx, c.given, best) },
		func(ctx context.Context) (metrics.Findings, error) { return commonStart(ctx, c.given, best) },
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
