package search

import (
	"context"
	"math"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/trial"
)

// explore is [Search.Explore] for the given traffic. A long log or a large batch job is searched on its excerpt,
// which only proposes fleets: none becomes a finalist before it has passed on all of the traffic. If the two
// disagree, all of the traffic is searched.
func (sel *Selection) explore(ctx context.Context, gpus int) (err error) {
	if sel.excerpt != nil {
		return nil
	}
	lab := sel.scope.Lab
	if every := lab.Thinning(lab.Trace(sel.scope.Base), sel.scope.Base.Written()); every > 0 && sel.baseSearch.takes(excerpts) {
		err = sel.exploreExcerpt(ctx, newSelection(sel.baseSearch.on(sweep.Traffic{Every: every}), sel.effort), gpus)
	}
	if err == nil && sel.excerpt == nil {
		sel.reach, err = sel.baseSearch.Explore(ctx, gpus)
	}
	return err
}

// exploreExcerpt sizes the proposals on all of the traffic, and adopts the excerpt if the results agree.
func (sel *Selection) exploreExcerpt(ctx context.Context, proposer *Selection, gpus int) error {
	e := proposer.baseSearch
	proposed, err := proposer.propose(ctx, gpus, sel.baseSearch)
	if err != nil || proposed == nil || proposed.Status != study.OK {
		return err
	}
	proposals := []*Outcome{proposed}
	for _, at := range sel.space.Cells() {
		if o := e.tried.best(inCell(at)); o != nil && at != proposed.Cell {
			proposals = append(proposals, o)
		}
	}
	_, err = Each(ctx, sel.scope.Lab, proposals, func(ctx context.Context, o *Outcome) (*Outcome, error) {
		return sel.baseSearch.Resize(ctx, o.Shape, o.Candidate, UpTo(sel.scope.MaxGPUs))
	})
	if err != nil {
		return err
	}
	if agrees, err := sel.agrees(ctx, e, proposed); err != nil || !agrees {
		return err
	}
	sel.excerpt = e
	sel.proposed = proposed.Key()
	sel.reach = proposer.reach
	sel.baseSearch.screening = e
	return nil
}

// propose returns the best fleet on an excerpt, or else the closest, or nil. whole searches all of the traffic.
func (sel *Selection) propose(ctx context.Context, gpus int, whole *Search) (best *Outcome, err error) {
	sel.reach, err = sel.baseSearch.Explore(ctx, gpus)
	if err == nil {
		best, err = sel.confirm(ctx)
	}
	switch {
	case err != nil:
		return nil, err
	case best == nil:
		return sel.baseSearch.closest(ctx)
	}
	defer whole.guess(best.Candidate)()
	return sel.breakTies(ctx, best, sel.baseSearch.nearTies)
}

// agrees reports whether the leader on all of the traffic costs about as much as the proposed fleet, and fares about
// as it does on the excerpt, or better although it passes there too.
func (sel *Selection) agrees(ctx context.Context, e *Search, proposed *Outcome) (bool, error) {
	const reuseApart = 0.1 // share of the prompt tokens; a sample cuts the conversations that no session names
	best := sel.baseSearch.Leader()
	if best == nil {
		return !proposed.Passed, nil
	}
	oneInstance := max(space.Smallest(proposed.Shape).Cost(), space.Smallest(best.Shape).Cost()) // in each pool
	if trial.Round(math.Abs(best.Cost()-proposed.Cost())) > max(oneInstance, proposed.Cost()/10) {
		return false, nil
	}
	own, err := e.RunWhole(ctx, best.Candidate)
	if err != nil || own.Status != study.OK {
		return false, err
	}
	losesHits := best.Figure(study.ReuseColumn)-own.Figure(study.ReuseColumn) > reuseApart
	faresAlike := math.Abs(own.Attained()-best.Attained()) <= sel.tolerance(best)
	// An excerpt counts the misses of its worst part, so it tends to be stricter than all of the traffic.
	isOnlyStricter := own.Passed && own.Attained() < best.Attained()
	return own.Reached() && !losesHits && (faresAlike || isOnlyStricter), nil
}

// tolerance returns the share of the calls by which an excerpt may err: half of the misses that the target allows.
// A batch job allows none, and a part of it ends relatively later.
func (sel *Selection) tolerance(o *Outcome) float64 {
	const ofAJob = 0.05
	if o.Load.IsJob() {
		return ofAJob
	}
	return (1 - sel.scope.Lab.Target.Attain) / 2
}

// OneFewer runs a fleet with one instance fewer, taken from the pool that can best spare it. It may return nil.
func (sel *Selection) OneFewer(ctx context.Context, best *Outcome) (*Outcome, error) {
	if s := sel.Uses().Checks; s != sel.baseSearch {
		o, err := s.MostAttaining(ctx, withOneFewer(best.Candidate))
		if err != nil || o == nil || !o.Passed { // a pass would contradict the whole log
			return o, err
		}
	}
	list := withOneFewer(best.Candidate)
	if sel.refuted > 0 && len(list) > 1 { // the given traffic shows the pool at a fraction of the cost
		o, err := sel.baseSearch.MostAttaining(ctx, list)
		if err != nil {
			return nil, err
		}
		list = []space.Candidate{o.Candidate}
	}
	return sel.Uses().Decisive.MostAttaining(ctx, list)
}

func withOneFewer(c space.Candidate) (list []space.Candidate) {
	for pool, n := range c.Counts {
		if n > 1 {
			list = append(list, c.With(pool, n-1))
		}
	}
	return list
}
