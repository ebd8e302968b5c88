package ranking

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// ignorePlannedEnd judges timed clients as if their runs had not cancelled their long answers. Whether one is
// still running at that time is chance, and says nothing about a setup.
func ignorePlannedEnd(trials []*Trial) {
	for _, t := range trials {
		switch {
		case !t.FailsOnlyByItsEnd():
		case t.ReachedLoad():
			t.outcome = passes
		default:
			t.outcome = undecided
		}
	}
}

// excuseQueues marks the closed loops that fail only by their queue, although a passing trial at the same load has no
// lower mean TTFT. Such a queue is long only against the short time of its service. A queue at the concurrency limit is
// never excused, because the TTFT leaves out that wait.
func excuseQueues(trials []*Trial) {
	maxTTFTMsByLoad := map[float64]float64{}
	for _, t := range trials {
		if load := t.point().load; t.Passes() && MeanTTFT.isKnownIn(t) {
			maxTTFTMsByLoad[load] = max(maxTTFTMsByLoad[load], t.Value(MeanTTFT))
		}
	}

	for _, t := range trials {
		failsOnlyByQueue := t.outcome == fails && t.hasStarted && t.IsStrained() && t.ServedInFull()
		maxTTFTMs, hasPassingRival := maxTTFTMsByLoad[t.point().load]
		waitsNoLonger := hasPassingRival && t.Value(MeanTTFT) <= maxTTFTMs && !t.Overload.IsAtLimit
		t.hasExcusedQueue = failsOnlyByQueue && waitsNoLonger
	}
}

// IsCandidate reports whether the trial takes part in the choice.
func (t *Trial) IsCandidate() bool { return t.Passes() || t.hasExcusedQueue || t.hasExcusedLoss }

// worstSeeds keeps the worst candidate of each setup at each load, so that no setup wins by a lucky seed. It drops a
// load if another seed fails there or below.
func worstSeeds(s *study.Sweep, trials []*Trial) (worst []*Trial) {
	failuresBySetup := map[string][]*Trial{}
	for _, t := range trials {
		if t.outcome == fails && !t.IsCandidate() {
			failuresBySetup[t.setup] = append(failuresBySetup[t.setup], t)
		}
	}

	indexByPoint := map[point]int{}
	for _, t := range lists.Filter(trials, (*Trial).IsCandidate) {
		refutes := func(failure *Trial) bool { return failure.seed != t.seed && failure.point().load <= t.point().load }
		switch i, isKnown := indexByPoint[t.point()]; {
		case slices.ContainsFunc(failuresBySetup[t.setup], refutes):
		case !isKnown:
			indexByPoint[t.point()] = len(worst)
			worst = append(worst, t)
		case compareResults(s, t, worst[i]) > 0:
			worst[i] = t
		}
	}
	return worst
}

// compareResults is negative if trial a did better than b.
func compareResults(s *study.Sweep, a, b *Trial) int {
	return cmp.Or(UsedBudget.compare(a, b), lastTimeFigure(s).compare(a, b))
}

// closestToPassing returns the trial with the best result against the target, or nil if the servers of none would start.
func closestToPassing(s *study.Sweep, trials []*Trial) *Trial {
	started := lists.Filter(trials, func(t *Trial) bool { return t.hasStarted })
	if len(started) == 0 {
		return nil
	}

	rank := func(t *Trial) float64 { return t.Result().Rank(s.Target.Attain) }
	return slices.MinFunc(started, func(a, b *Trial) int {
		return cmp.Or(
			cmp.Compare(rank(b), rank(a)),
			cmp.Compare(shareOfTightestLimit(s, a), shareOfTightestLimit(s, b)),
			compareResults(s, a, b),
		)
	})
}

// shareOfTightestLimit returns the highest ratio of a latency to its limit, or 0 if the trial shows none.
func shareOfTightestLimit(s *study.Sweep, t *Trial) (share float64) {
	for _, limit := range s.LimitsOf(&t.DetailedRecord) {
		share = max(share, t.Number(limit.Column)/limit.LimitMs)
	}
	return share
}
