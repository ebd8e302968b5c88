package recommend

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/workload"
)

// hasTooFewGPUs reports whether a search in which no fleet holds was kept to GPUs that the user has stated, and on which
// the model starts.
func (s *Study) hasTooFewGPUs(sp *space.Space) bool {
	return s.UserMaxGPUs > 0 && len(sp.Shapes()) > 0 && s.Maximize == "" && !s.Frontier
}

// beginShortfall gives an answer its empty shortfall, and announces the verdict. closest may be nil.
func (s *Study) beginShortfall(sel *search.Selection, closest *search.Outcome, answer *Answer) {
	answer.Shortfall = &study.Shortfall{}
	if closest != nil {
		answer.Shortfall.OnlyOfClosest = slices.DeleteFunc(closest.FindingsUnder(&answer.Target), bearsOnVerdict)
	}

	verdict := answer.Recommendation
	verdict.Comparisons = sel.Comparisons()
	verdict.Findings = slices.Clone(answer.Findings)
	s.verdict = &verdict
	if s.RuledOut != nil {
		s.RuledOut(s.verdict)
	}
}

// bearsOnVerdict reports whether a finding of the closest fleet says that its miss may be the run's fault, and not the
// fleet's.
func bearsOnVerdict(f metrics.Finding) bool {
	isOfStartOrEnd := f.Code == "common_start" || f.Code == "tasks_cut_off"
	return f.Weight == metrics.Void || slo.FactsOfFindings(f).Unreached || isOfStartOrEnd
}

// Verdict returns what was known when the user's GPUs turned out to be too few, or nil if they have not. Its shortfall
// holds what has been found since. It is for a search that has been interrupted.
func (s *Study) Verdict() *study.Recommendation { return s.verdict }

// FillShortfall runs the two searches for answer.Shortfall, which [Study.Run] leaves empty. It must not be nil. After an
// error the answer still stands, with what was found until then. The study runs nothing afterwards.
//
// If the result of either search fails on the traffic that a limit has left out, the answer is replaced by that of the
// question without the limit, which may have no shortfall.
func (s *Study) FillShortfall(ctx context.Context, answer *Answer) error {
	err := s.searchShortfall(ctx, answer)
	rejected, isRejected := errors.AsType[*rejection](err)
	if !isRejected {
		return err
	}

	if err := rejected.amend(ctx); err != nil {
		return err
	}
	withoutLimit, err := s.Run(ctx)
	if err != nil {
		return err
	}

	*answer = *withoutLimit
	if answer.Shortfall == nil {
		return nil
	}
	return s.searchShortfall(ctx, answer)
}

// searchShortfall returns a [*rejection] if the study must drop its limit.
func (s *Study) searchShortfall(ctx context.Context, answer *Answer) error {
	ctx = sweep.WithPurpose(ctx, study.Checking)
	neededErr := s.findNeededFleet(ctx, answer)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if _, isRejected := errors.AsType[*rejection](neededErr); isRejected {
		return neededErr
	}

	if answer.Findings.Has("target_out_of_reach") { // a lower load cannot help if idle servers miss the SLO
		return neededErr
	}
	return errors.Join(neededErr, s.findServedLoad(ctx, answer))
}

// findNeededFleet repeats the search with more GPUs, until it has a confirmed fleet. It begins with the default margin
// again, as the command with more GPUs would.
func (s *Study) findNeededFleet(ctx context.Context, answer *Answer) (err error) {
	const minSearchedGPUs = 8
	defer s.trialBuilder.Runner.LookAhead(ctx)()

	larger := &Study{Question: s.Question, trialBuilder: s.trialBuilder, defaultMargin: s.defaultMargin}
	larger.MaxGPUs = max(minSearchedGPUs, oversizeFactor*s.MaxGPUs)
	larger.restoreMargin()
	larger.listedSpace, err = s.space.Scope().WithMaxGPUs(larger.MaxGPUs).List(ctx, nil)
	if err != nil {
		return err
	}

	attempt := &loadAttempt{}
	err = larger.searchUntilAccepted(ctx, func() (err error) {
		attempt.selection = search.NewSelection(larger.space, larger.Effort)
		attempt.confirmedFleet, err = attempt.selection.FindCheapest(ctx, larger.draftChoice.GuessedGPUs)
		if err != nil {
			return err
		}
		return larger.checkMargin(ctx, attempt.selection, search.FleetOf(larger.space.Scope(), attempt.confirmedFleet))
	})
	if err != nil {
		return err
	}

	// A fleet within the user's limit would contradict the verdict, which has more trials behind it.
	needed := attempt.confirmedFleet
	if needed != nil && (needed.NumGPUs() <= s.MaxGPUs || !attempt.reachedLoad()) {
		return nil
	}

	shortfall := answer.Shortfall
	if needed == nil {
		shortfall.SearchedGPUs = larger.MaxGPUs
		return nil
	}

	fleet := search.FleetOf(larger.space.Scope(), needed)
	later, err := larger.runLaterTraffic(ctx, needed, fleet, nil)
	if err != nil {
		return err
	}
	if later.Dropped != nil {
		return s.dropLimit(later.Dropped)
	}

	shortfall.SearchedGPUs = larger.MaxGPUs
	shortfall.NeededGPUs = new(needed.NumGPUs())
	shortfall.NeededFleet = fleet
	shortfall.OnlyOfClosest = study.WithoutSubjectsOf(shortfall.OnlyOfClosest, needed.FindingsUnder(&answer.Target))
	larger.defaultMargin.describeEvidence(&answer.Recommendation)
	if larger.hasDefaultMargin() {
		shortfall.NeededMargin = larger.Margin
	}
	return nil
}

// findServedLoad searches for the highest load on the user's GPUs, as a load of max does. It starts near the answer, and
// tries no load under a twentieth of the given one.
func (s *Study) findServedLoad(ctx context.Context, answer *Answer) error {
	const maxShortfallFactor = 20
	shortfall := answer.Shortfall
	key, givenLoad := statedLoad(s.Base.Written().Arrival)
	maximizing := s.studyOfMaxLoad(ctx, key)
	if maximizing == nil {
		return ctx.Err()
	}
	defer s.trialBuilder.Runner.LookAhead(ctx)()

	bracket := sweep.NewBracket(key)
	bracket.Fails = givenLoad
	bracket.Least = max(bracket.Least, bracket.Times(givenLoad, 1.0/maxShortfallFactor))
	if sweep.CountsSlots(key) {
		bracket.Least = max(bracket.Least, 1)
	}
	if bracket.Least >= givenLoad {
		return nil
	}

	// If 2 of the 5 GPUs are there, they serve about two fifths of the load.
	neededGPUs := 2 * oversizeFactor * s.MaxGPUs
	if shortfall.NeededGPUs != nil {
		neededGPUs = *shortfall.NeededGPUs
	}
	firstLoad := max(bracket.Least, bracket.Round(givenLoad*float64(s.MaxGPUs)/float64(neededGPUs)))

	highest, _, err := maximizing.findMaxLoadWithDrafts(ctx, bracket, firstLoad)
	if err != nil || !highest.fits || !highest.isNearLimit {
		return err
	}

	served := highest.confirmedFleet
	fleet := search.FleetOf(highest.selection.Space().Scope(), served)
	later, err := maximizing.runLaterTraffic(ctx, served, fleet, &highest.load)
	if err != nil {
		return err
	}
	if later.Dropped != nil {
		return s.dropLimit(later.Dropped)
	}

	shortfall.ServedLoad = &highest.load
	shortfall.LoadKey = key
	shortfall.ServedFleet = fleet
	shortfall.OnlyOfClosest = study.WithoutSubjectsOf(shortfall.OnlyOfClosest, served.FindingsUnder(&answer.Target))
	return nil
}

// statedLoad returns the one of [sweep.Searchable] that sets a load, and its value. A scale multiplies the others, so it
// comes first. It also stands for the load of a log.
func statedLoad(arrival workload.Settings) (key string, load float64) {
	switch {
	case arrival.Scale != nil:
		return sweep.Scale, *arrival.Scale
	case arrival.Users != nil:
		return sweep.Users, float64(*arrival.Users)
	case arrival.Rate != nil:
		return sweep.Rate, *arrival.Rate
	case arrival.Concurrency != nil:
		return sweep.Concurrency, float64(*arrival.Concurrency)
	}
	return sweep.Scale, 1
}

// studyOfMaxLoad returns the study of the same question with max as the value of a key, or nil if that would be refused.
// It takes over the trial builder, with its opened trace and its trials.
//
// A stated margin is such a case, because a margin needs a given load.
func (s *Study) studyOfMaxLoad(ctx context.Context, key string) *Study {
	atOne, err := s.Base.With(space.Assign(key, 1))
	if err != nil || s.Margin > 0 {
		return nil
	}

	other := &Study{Question: s.Question, trialBuilder: s.trialBuilder}
	other.Base = atOne
	other.Maximize = key
	other.Attempted = nil
	if checkQuestion(&other.Question) != nil || other.beginSearch(ctx) != nil {
		return nil
	}
	return other
}
