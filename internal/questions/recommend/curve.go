package recommend

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
)

// The terms of a correction apply only to the measured layout. If its prompts are slow, those of other layouts
// probably are too, and these would win only because nobody measured them. So a search among both kinds ranks all
// by the factor alone, and then sizes the winner with the terms if it has them.

func isCovered(p *run.Pool) bool { return p.Corrected() && p.Correction().Covers }

func hasCovered(pools []run.Pool) bool {
	return slices.ContainsFunc(pools, func(p run.Pool) bool { return isCovered(&p) })
}

// partlyCovered names the measured deployment if it has terms that some shapes of a space lack, or returns "". some
// says whether any shape has them.
func partlyCovered(sp *space.Space) (measured string, some bool) {
	base := sp.Scope().Base
	card := base.Loader().CorrectionOf(base.Written().Latency)
	if card == nil || terms.Of(card) == terms.None {
		return "", false
	}
	measured = fmt.Sprintf("%s on %s TP%d", path.Base(card.Settings.ModelName), path.Base(card.Settings.GPU), card.Deployment.TensorParallel)
	lacking, seen := false, map[*run.Pool]bool{}
	for _, h := range sp.Shapes() {
		for _, p := range h.Pools() {
			switch {
			case seen[p]:
			case isCovered(p):
				measured, some = p.Describe(), true
			case p.Corrected():
				lacking = true
			}
			seen[p] = true
		}
	}
	if !lacking {
		return "", some
	}
	return measured, some
}

// sizeFairly is [Study.size], but lets no layout win or lose by having terms.
func (s *Study) sizeFairly(ctx context.Context) (*Answer, error) {
	whole := s.space
	measured, some := partlyCovered(whole)
	if measured == "" {
		return s.size(ctx)
	}
	ranked, err := s.rank(ctx)
	if err != nil {
		return nil, err
	}
	coverage := &study.Coverage{Measured: measured}
	ranked.Coverage = coverage
	if !some {
		return ranked, nil
	}
	s.only = func(h *space.Shape) bool { return h.Kind == space.OnePool && isCovered(h.Pools()[0]) }
	if ranked.Best != nil {
		won := ranked.best.Plan.Pools
		if !hasCovered(won) {
			_, err := baseline(ctx, whole, s.current, ranked) // today's fleet may be the measured one
			return ranked, err
		}
		s.only = func(h *space.Shape) bool { return slices.EqualFunc(h.Pools(), won, sameServers) }
	}
	s.space, s.answered = whole.Only(s.only), nil
	if s.space.Shapes() == nil {
		return ranked, nil
	}
	s.ranking = false
	sized, err := s.size(ctx)
	if err != nil || sized.Best == nil && ranked.Best == nil {
		return ranked, err
	}
	coverage.Covers, coverage.ByFactor = true, ranked.Best
	sized.addRivals(ranked)
	return sized, nil
}

// newFairFrontier is [newFrontier], with the factor alone unless all of its layouts have the terms.
func newFairFrontier(ctx context.Context, lab *sweep.Lab, c space.Constraints) (*frontier, error) {
	f, err := newFrontier(ctx, lab, c)
	if err != nil {
		return nil, err
	}
	measured, _ := partlyCovered(f.space)
	if measured == "" {
		return f, nil
	}
	c.Base = c.Base.WithoutTerms()
	f, err = newFrontier(ctx, lab, c)
	if err == nil {
		f.ignored.Join(metrics.NoEffect("The curve that you measured for "+measured, "the frontier compares layouts by the fit's overall speed factor, unless --tp fixes the measured layout"))
	}
	return f, err
}

func sameServers(a *run.Pool, b run.Pool) bool {
	return a.Describe() == b.Describe() && a.Role == b.Role && isCovered(a) == isCovered(&b)
}

// rank answers the question with the factor alone. Its winner is not announced, since its size may still change.
func (s *Study) rank(ctx context.Context) (*Answer, error) {
	s.ranking = true
	question := s.Question
	defer func() { s.Question = question }()
	s.Base, s.Answered = s.Base.WithoutTerms(), nil
	scope, err := space.NewScope(s.lab, s.Constraints)
	if err != nil {
		return nil, err
	}
	s.space, err = scope.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	return s.size(ctx)
}

// addRivals completes an answer among the fleets of one layout with the others, from the ranking.
func (a *Answer) addRivals(ranked *Answer) {
	a.Coverage = ranked.Coverage
	a.Comparisons = overlay(ranked.Comparisons, a.Comparisons, func(c, own study.Comparison) bool {
		return c.GPU == own.GPU && c.Pools == own.Pools && own.MaxGPUs > 0
	})
	own := a.Alternatives
	a.Alternatives = overlay(ranked.Alternatives, own, func(c, own study.Alternative) bool {
		return c.Axis == own.Axis && string(c.Value) == string(own.Value) && own.Fleet != nil
	})
	a.Alternatives = slices.DeleteFunc(a.Alternatives, func(c study.Alternative) bool { // the terms have outdated its size
		isSizedAgain := slices.ContainsFunc(own, func(o study.Alternative) bool { return o.Fleet == c.Fleet })
		return c.Fleet != nil && !isSizedAgain && ranked.hasLayout(c.Fleet.Deployments)
	})
	a.CheaperIf = slices.DeleteFunc(a.CheaperIf, func(own study.Saving) bool { // else the saving is that of lacking the terms
		return !slices.ContainsFunc(ranked.CheaperIf, func(c study.Saving) bool { return slices.Equal(c.Levers, own.Levers) })
	})
	sized := a.Search
	a.Search = ranked.Search
	a.Search.Trials += sized.Trials
	a.Search.Excerpt = sized.Excerpt
	a.Search.Proven = a.Search.Proven && sized.Proven && a.Best != nil && ranked.Best != nil && a.Best.GPUs <= ranked.Best.GPUs
	a.Results = mergeResults(ranked, a.Results)
	for _, f := range ranked.Findings {
		if f.Code == "fit_assumed" || f.Code == "fit_not_applied" {
			a.Findings.Join(f)
		}
	}
}

// hasLayout reports whether some pools have the GPUs and the layouts of the best fleet.
func (a *Answer) hasLayout(pools []metrics.Deployment) bool {
	same := func(p, best metrics.Deployment) bool { return p.GPU == best.GPU && p.Layout == best.Layout }
	return a.Best != nil && slices.EqualFunc(pools, a.Best.Deployments, same)
}

// mergeResults returns the trials of a ranking, with those of its winner's layout replaced by the ones that sized
// that again. The ranking has every axis of those.
func mergeResults(ranked *Answer, sized study.Results) study.Results {
	all := study.Results{Axes: ranked.Results.Axes, Target: sized.Target}
	all.Rows = lists.Where(ranked.Results.Rows, func(row study.Row) bool { return !ranked.hasLayout(row.Deployments()) })
	for _, row := range sized.Rows {
		own := row.Labels
		row.Labels = make([]string, len(all.Axes))
		for i, axis := range all.Axes {
			if at := slices.Index(sized.Axes, axis); at >= 0 {
				row.Labels[i] = own[at]
			}
		}
		all.Rows = slices.DeleteFunc(all.Rows, func(r study.Row) bool { return !row.Longer && slices.Equal(r.Labels, row.Labels) })
		all.Rows = append(all.Rows, row)
	}
	return all
}

// overlay returns all items, each replaced by the first of own that replaces it.
func overlay[T any](all, own []T, replaces func(item, own T) bool) []T {
	all = slices.Clone(all)
	for i := range all {
		if at := slices.IndexFunc(own, func(o T) bool { return replaces(all[i], o) }); at >= 0 {
			all[i] = own[at]
		}
	}
	return all
}
