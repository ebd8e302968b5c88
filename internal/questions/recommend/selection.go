package recommend

import (
	"context"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/metrics"
)

// Effort says how far a selection goes beyond finding and confirming the winner.
type Effort struct {
	// Thorough asks for the proof, the other routers, the dearer splits and the levers, however large the
	// question is. Prove asks for the proof alone.
	Thorough, Prove bool
	MaxTrials       int // the most candidates that the proof may add
}

// selection picks the cheapest fleet of a space that holds. It searches on the given traffic, and tests
// the finalists on ever more copies of it, so that most failures are cheap.
type selection struct {
	scope  *Scope
	space  *space
	effort Effort

	given *search      // on the given traffic
	reach map[cell]int // the result of [search.explore]
	large bool         // the result of [isLarge] once the winner was confirmed

	stages []*search // on 3 copies, 9, and all
	calls  float64   // of one copy
	isLong bool      // one copy lasts as long as a confirmation must, and reaches its load
	// finalists has the cheapest size of each shape that has passed, and enlisted the sizes with which they began.
	finalists []*finalist
	entered   map[candidateKey]bool
	// refuted is the number of the last stage, counted from 1, on which a would-be winner has failed, or 0.
	refuted       int
	searchedAgain bool // the shapes have been searched on the copies too
	nothingHolds  bool // every finalist has failed on the copies
}

// newSelection returns a selection that has run no trial yet.
func newSelection(sp *space, effort Effort) *selection {
	given := newSearch(sp).withScreening()
	given.brief = true // until the winner is confirmed
	return &selection{scope: sp.scope, space: sp, effort: effort, given: given, entered: map[candidateKey]bool{}}
}

// Space returns the shapes among which the selection picks.
func (c *selection) Space() *space { return c.space }

// Given returns the search on the given traffic.
func (c *selection) Given() *search { return c.given }

// IsLarge reports whether finding and confirming the winner has been much work.
func (c *selection) IsLarge() bool { return c.large }

// run returns the cheapest fleet that holds, or nil, and records in a how it was found and confirmed. gpus is
// a guess of its size, or 0. If fleets pass but none holds on the copies, it returns the refuted winner.
func (c *selection) run(ctx context.Context, gpus int, a *study.Recommendation) (best *outcome, err error) {
	if c.reach, err = c.given.explore(ctx, gpus); err != nil {
		return nil, err
	}
	if best, err = c.cheapestHolding(ctx); err != nil {
		return nil, err
	}
	c.large = isLarge(c.scope)
	c.given.brief = c.large && best != nil && !c.effort.Thorough
	if best, err = c.finish(ctx, gpus, a); best != nil {
		a.Search.Proven = a.Search.Proven && best.cost() <= c.given.leader().cost()
	}
	return best, err
}

// smallWork is the most calls that finding and confirming a winner may have taken, if it is also to be proven
// and compared unasked. Unlike a time, it is the same for any number of cores and of stored trials.
const smallWork = 100_000

// isLarge reports whether the trials so far have been more than [smallWork]. Long prompts count as several calls.
func isLarge(s *Scope) bool {
	const tokensOfACall = 16_000
	return s.lab.Runner.Calls()*(tokensOfACall+s.traffic.promptQuantile(0.5))/tokensOfACall > smallWork
}

// finish goes on with all that may still change the fleet, and returns what [confirmation.conclude] does. If no
// fleet passes, the answer gets the closest.
func (c *selection) finish(ctx context.Context, gpus int, a *study.Recommendation) (best *outcome, err error) {
	if c.given.brief {
		a.Search.Brief = true
		a.Search.Skipped = c.given.skipped()
	} else if c.reach, err = c.given.explore(ctx, gpus); err != nil {
		return nil, err
	}
	if !c.given.brief || c.effort.Prove {
		if a.Search.Proven, err = c.given.prove(ctx, c.effort.MaxTrials); err != nil {
			return nil, err
		}
	}
	a.Search.Trials = c.given.trials()
	if c.given.leader() == nil {
		o, err := c.given.closest(ctx)
		if err != nil || o == nil || o.Status != study.OK {
			return nil, err
		}
		if !o.passed {
			a.Closest = fleetOf(c.scope, o)
			a.Trace = o.Trace()
			a.Findings = slices.DeleteFunc(o.Findings(), func(f metrics.Finding) bool { return f.Code == "overload" }) // its attainment shows that
		}
	}
	if best, err = c.sizeAlternatives(ctx); err != nil {
		return nil, err
	}
	if best, err = c.keepToday(ctx, best); err != nil {
		return nil, err
	}
	return c.conclude(ctx, best, a)
}

// skipped names the axes whose dearer values a brief answer does not size, and the levers that it does not price.
func (s *search) skipped() (names []string) {
	for _, axis := range s.space.axes {
		if (axis.Name == tunable.Router || axis.Name == poolsAxis && s.scope.searchesDefaults()) && !s.scope.isOwnAxis(axis.Name) {
			names = append(names, axis.Name)
		}
	}
	for _, set := range s.scope.openLevers() {
		if len(set) == 1 {
			names = append(names, set[0])
		}
	}
	return names
}

// keepToday gives the best fleet, which may be nil, those of today's values with which it costs no more.
func (c *selection) keepToday(ctx context.Context, best *outcome) (*outcome, error) {
	if best == nil {
		return nil, nil
	}
	for _, h := range c.space.nearerToToday(best.shape) {
		if _, err := c.given.resize(ctx, h, best.candidate, limit{c.scope.MaxGPUs, best.cost()}); err != nil {
			return nil, err
		}
		other, err := c.confirm(ctx)
		if err != nil || other != best {
			return other, err
		}
	}
	return best, nil
}

// findAny returns a fleet that holds, or nil. It explores and confirms, but proves nothing. gpus is a guess
// of its size, or 0.
func (c *selection) findAny(ctx context.Context, gpus int) (*outcome, error) {
	if _, err := c.given.explore(ctx, gpus); err != nil {
		return nil, err
	}
	return c.confirm(ctx)
}

// confirmLike sizes and confirms the shape of a fleet that was found for another load. It returns nil if no size holds.
func (c *selection) confirmLike(ctx context.Context, other *outcome) (*outcome, error) {
	h := c.space.counterpart(other.shape)
	if h == nil {
		return nil, nil
	}
	if _, err := c.given.resize(ctx, h, other.candidate, upTo(c.scope.MaxGPUs)); err != nil {
		return nil, err
	}
	return c.confirm(ctx)
}

// announce has the selection call tell with each fleet that is cheaper than those before.
func (c *selection) announce(tell func(*study.Fleet)) {
	var mu sync.Mutex
	var best *outcome
	c.given.onSized = func(o *outcome) {
		mu.Lock()
		defer mu.Unlock()
		if best == nil || o.cost() < best.cost() {
			best = o
			tell(fleetOf(c.scope, o))
		}
	}
}

// unrefuted returns the best fleet so far that has failed on no copies, or nil.
func (c *selection) unrefuted() *outcome {
	return c.given.tried.best(func(o *outcome) bool { return canWin(o) && !c.isRefuted(o) })
}
