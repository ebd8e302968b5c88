package recommend

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/metrics"
)

// smallWork is the most calls that finding and confirming a winner may have taken, if it is also to be proven
// and compared unasked. Unlike a time, it is the same for any number of cores and of stored trials.
const smallWork = 100_000

// isLarge reports whether the trials so far have been more than [smallWork]. Long prompts count as several calls.
func (s *Study) isLarge() bool {
	const tokensOfACall = 16_000
	return s.lab.Runner.Calls()*(tokensOfACall+s.traffic.prompt(0.5))/tokensOfACall > smallWork
}

// answer finds, confirms and describes the best fleet. gpus is a guess of its size, or 0.
func (c *confirmation) answer(ctx context.Context, gpus int) (a *Answer, err error) {
	a = c.newAnswer()
	if c.reach, err = c.explore(ctx, gpus); err != nil {
		return nil, err
	}
	held, err := c.cheapestHolding(ctx)
	if err != nil {
		return nil, err
	}
	large := c.isLarge()
	c.brief = large && held != nil && !c.Thorough
	best, err := c.best(ctx, gpus, a)
	if err != nil {
		return nil, err
	}
	if best != nil {
		a.Search.Proven = a.Search.Proven && best.cost() <= c.leader().cost()
		a.Best = c.fleet(best)
		a.Trace = best.Trace()
		a.Findings.Join(c.cautions(best, a.Confirmation)...)
		a.ApplyVerdict()
	}
	if a.Best != nil {
		c.answered = best
	}
	if a.Best != nil && large && c.Answered != nil {
		c.Answered(a.Best)
	}
	return a, c.describe(ctx, best, a)
}

func (s *search) newAnswer() *Answer {
	return &Answer{Recommendation: study.Recommendation{
		Schema: study.RecommendationSchema, Version: study.Version, Target: s.lab.Target,
		Sensitivity: study.Sensitivity{Factor: 1 + s.ModelError}, Loads: []study.Load{}, Alternatives: []study.Alternative{},
		Comparisons: []study.Comparison{}, CheaperIf: []study.Saving{},
		Search: study.Search{Shapes: len(s.shapes), MaxGPUs: s.MaxGPUs, Excluded: s.exclusions(), NotSearched: s.notSearched()},
	}}
}

// best goes on with all that may still change the fleet, and returns what [confirmation.conclude] does. If no
// fleet passes, the answer gets the closest.
func (c *confirmation) best(ctx context.Context, gpus int, a *Answer) (best *outcome, err error) {
	if c.brief {
		a.Search.Brief = true
		a.Search.Skipped = c.skipped()
	} else if c.reach, err = c.explore(ctx, gpus); err != nil {
		return nil, err
	}
	if !c.brief || c.Prove {
		if a.Search.Proven, err = c.prove(ctx); err != nil {
			return nil, err
		}
	}
	a.Search.Trials = c.trials()
	if c.leader() == nil {
		o, err := c.closest(ctx)
		if err != nil || o == nil || o.Status != study.OK {
			return nil, err
		}
		if !o.meets {
			a.Closest = c.fleet(o)
			a.Trace = o.Trace()
			a.Findings = slices.DeleteFunc(o.Findings(), func(f metrics.Finding) bool { return f.Code == "overload" }) // its attainment shows that
		}
	}
	if best, err = c.widen(ctx); err != nil {
		return nil, err
	}
	if best, err = c.keepToday(ctx, best); err != nil {
		return nil, err
	}
	return c.conclude(ctx, best, a)
}

// skipped names the axes whose dearer values a brief answer does not size, and the levers that it does not price.
func (s *search) skipped() (names []string) {
	for _, axis := range s.axes {
		if (axis.Name == tunable.Router || axis.Name == poolsAxis && s.searchesDefaults()) && !s.isOwnAxis(axis.Name) {
			names = append(names, axis.Name)
		}
	}
	for _, set := range s.openLevers() {
		if len(set) == 1 {
			names = append(names, set[0].Name)
		}
	}
	return names
}

// step adds to an answer what it finds out about the best fleet.
type step func(context.Context, *outcome, *Answer) (metrics.Findings, error)

// describe adds what is shown beside the best fleet, which may be nil or void.
func (c *confirmation) describe(ctx context.Context, best *outcome, a *Answer) error {
	isVoid, pins := best != nil && a.Best == nil, c.pins(best)
	if !isVoid {
		if err := c.testRivals(ctx); err != nil {
			return err
		}
		a.Comparisons = c.comparisons(c.reach)
	}
	steps := []step{c.baseline}
	if leversMayHelp := !isVoid || a.Refuted(); leversMayHelp && !c.brief {
		steps = append(steps, func(ctx context.Context, best *outcome, a *Answer) (_ metrics.Findings, err error) {
			a.CheaperIf, err = c.cheaperIf(ctx, best, pins)
			return nil, err
		})
	}
	if a.Best != nil {
		a.trial = best.Trial
		a.best = best.point
		a.Alternatives = c.alternatives(best)
		a.Findings.Join(c.measured(best, a)...)
		steps = append(steps, c.headroom, c.sensitivity, c.after(c.refuted).oneFewer, c.fragile, c.sequenceCap, c.laterTraffic, c.closedLoop, c.commonStart, c.edit, c.launch, c.purchase, c.longPrompts, cheaperJob, c.extendedContext)
	}
	found, err := each(ctx, c.Study, steps, func(ctx context.Context, do step) (metrics.Findings, error) { return do(ctx, best, a) })
	a.Findings.Join(slices.Concat(append(found, c.contextFinding(c.space), c.uncorrected(), c.idleLevers(), c.removedChanges())...)...)
	a.Results = c.results(&a.Target)
	return err
}

// announcer returns the function that tells Better of each cheaper fleet, or nil.
func (s *search) announcer() func(*outcome) {
	if s.Better == nil {
		return nil
	}
	var mu sync.Mutex
	var best *outcome
	return func(o *outcome) {
		mu.Lock()
		defer mu.Unlock()
		if best == nil || o.cost() < best.cost() {
			best = o
			s.Better(s.fleet(o))
		}
	}
}

// SoFar returns the best fleet of a search that has been interrupted, or nil, and whether it is the answer.
func (s *Study) SoFar() (best *study.Fleet, confirmed bool) {
	c := s.current
	if c == nil {
		return nil, false
	}
	unrefuted := c.tried.best(func(o *outcome) bool { return canWin(o) && !c.isRefuted(o) })
	return c.fleet(cmp.Or(c.answered, unrefuted)), c.answered != nil
}
