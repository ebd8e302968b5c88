package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// idleTest gives the shapes of a search idle runs, until one does not miss.
type idleTest struct {
	search   *Search
	slowdown float64
	isMiss   func(*Outcome) bool

	misses  []*Outcome
	mayPass bool // some shape has not missed, or could not be judged
}

// run returns the idle runs, the nearest first, if all shapes miss the target by their latency. Otherwise it returns nil.
func (t *idleTest) run(ctx context.Context) ([]*Outcome, error) {
	scope := t.search.scope
	if !hasIdleRuns(scope) {
		return nil, nil
	}

	// The widest layouts are usually the fastest, so one run ends the test of most questions.
	shapes := lists.Filter(t.search.space.Likely(), func(shape *space.Shape) bool {
		c := space.Smallest(shape)
		return !c.IsRedundant() && UpTo(scope.MaxGPUs).allows(c)
	})
	slices.SortStableFunc(shapes, func(a, b *space.Shape) int {
		return cmp.Or(space.Smallest(b).NumGPUs()-space.Smallest(a).NumGPUs(), a.Tuned()-b.Tuned())
	})

	for _, shape := range slices.Concat(space.OfKind(shapes, space.OnePool), space.OfKind(shapes, space.SeveralBuckets)) {
		if err := t.tryShape(ctx, shape); err != nil {
			return nil, err
		}
	}
	for _, pairs := range space.CombinableGroups(space.OfKind(shapes, space.PairedPools)) {
		if err := t.tryPairs(ctx, pairs); err != nil {
			return nil, err
		}
	}

	if t.mayPass || t.misses == nil {
		return nil, nil
	}

	slices.SortStableFunc(t.misses, t.search.CompareNearness)
	losesRequests := t.misses[0].Misses.NotCompleted > 0 // then the latency is not the cause
	if losesRequests {
		return nil, nil
	}
	return t.misses, nil
}

// hasIdleRuns reports whether an idle run shows the best that a shape can do. It does not if one instance would have to
// swap adapters, if the SLO limits more than single calls, or if the question is about some period of a trace.
func hasIdleRuns(scope *space.Scope) bool {
	cfg := scope.Base.Written()
	hasAdapters := scope.Base.Mentions("trace.adapters") || scope.Lab.Trace(scope.Base).Report().HasAdapters
	hasPeriod := cfg.Arrival.FromS != nil || cfg.Arrival.Profile != nil || cfg.Limits.MaxSimTimeMs != nil
	limitsCalls := cfg.SLA != nil && !cfg.SLA.BoundsTasks() && cfg.SLA.MakespanMs == nil
	return limitsCalls && !hasAdapters && (scope.Traffic.Assumed || !hasPeriod)
}

// tryPairs runs only so many P/D pairs that each of their prefill and decode layouts has run once. Idle pools do not
// hinder each other, so the best pair joins the prefill pool with the lowest TTFT to the decode pool with the lowest
// TPOT. That pair runs last.
func (t *idleTest) tryPairs(ctx context.Context, pairs []*space.Shape) error {
	numEarlier := len(t.misses)
	for _, pair := range pairs {
		hasRun := func(pool int) bool {
			return slices.ContainsFunc(t.misses[numEarlier:], func(o *Outcome) bool { return o.Part(pool) == pair.Part(pool) })
		}
		if hasRun(space.Prefill) && hasRun(space.Decode) {
			continue
		}
		if err := t.tryShape(ctx, pair); err != nil {
			return err
		}
	}

	misses := t.misses[numEarlier:]
	if len(misses) == 0 {
		return nil
	}
	fastestPart := func(pool int, metric string) *space.Part {
		return slices.MinFunc(misses, func(a, b *Outcome) int {
			return cmp.Or(
				cmp.Compare(a.Misses.NotCompleted, b.Misses.NotCompleted),
				cmp.Compare(a.Figure(metric), b.Figure(metric)),
			)
		}).Part(pool)
	}
	prefill := fastestPart(space.Prefill, summarykey.MeanTTFTMs)
	decode := fastestPart(space.Decode, summarykey.MeanTPOTMs)

	// If those two do not go together, any pair may be the best.
	fastest := lists.Filter(pairs, func(pair *space.Shape) bool {
		return pair.Part(space.Prefill) == prefill && pair.Part(space.Decode) == decode && space.Smallest(pair).CanRun()
	})
	if fastest != nil {
		pairs = fastest
	}
	for _, pair := range pairs {
		if err := t.tryShape(ctx, pair); err != nil {
			return err
		}
	}
	return nil
}

// tryShape runs a shape, unless it has run before, cannot run at all, or the test is over.
func (t *idleTest) tryShape(ctx context.Context, shape *space.Shape) error {
	hasRun := slices.ContainsFunc(t.misses, func(o *Outcome) bool { return o.Shape == shape })
	if t.mayPass || hasRun {
		return nil
	}

	smallest := space.Smallest(shape)
	base, _, err := smallest.Configure()
	if err != nil {
		return nil
	}

	idle, err := t.runIdle(ctx, smallest, base)
	if err != nil {
		return err
	}

	o := &Outcome{Candidate: smallest, Trial: idle, Base: base, attain: t.search.scope.Lab.Target.Attain}
	t.mayPass = idle.Status != study.OK || !t.isMiss(o)
	if !t.mayPass {
		t.misses = append(t.misses, o)
	}
	return nil
}

// runIdle lets one client use a fleet. If that is the search's own traffic, a complete trial of the search is such a run.
func (t *idleTest) runIdle(ctx context.Context, fleet space.Candidate, base *config.Base) (*study.Trial, error) {
	builder := t.search.scope.Lab
	if !t.search.scope.HasOneClient() {
		return builder.RunIdle(ctx, base, t.slowdown)
	}

	if tried := t.search.outcomes.get(fleet); tried != nil && tried.Status == study.OK {
		return tried.Trial, nil
	}

	traffic := t.search.traffic
	traffic.NoGaps = true
	idle, _, err := traffic.Run(ctx, builder, base, false)
	return idle, err
}
