package recommend

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// search tries the candidates of a space, on the given traffic or on its repetition.
type search struct {
	scope      *Scope
	space      *space
	repetition repetition
	// given is the search on the given traffic, if this one repeats it. A candidate must pass both.
	given *search
	tried *record
	// screening, if set, compares shapes for this search, and screens is the search for which this one does that.
	screening, full *search
	// brief: only the fleets that may win, and those of the user's own axes, are sought.
	brief bool
	// onSized, if set, gets each fleet that could not be made smaller.
	onSized func(*outcome)
}

// newSearch returns a search of a space on the given traffic.
func newSearch(sp *space) *search {
	return &search{scope: sp.scope, space: sp, tried: &record{outcomes: map[candidateKey]*outcome{}}}
}

// Space returns the shapes that the search tries.
func (s *search) Space() *space { return s.space }

// record holds the outcomes of a search. Steps that run side by side use it only to skip trials: what it
// holds then depends on timing.
type record struct {
	mu       sync.Mutex
	outcomes map[candidateKey]*outcome
}

func (r *record) get(c candidate) *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[c.key()]
}

// add keeps an outcome, unless there is one of a whole run.
func (r *record) add(o *outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier := r.outcomes[o.key()]; earlier == nil || earlier.Status != study.OK {
		r.outcomes[o.key()] = o
	}
}

// candidates lists the outcomes of the space's own shapes, in the order of the axes.
func (r *record) candidates() []*outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.DeleteFunc(slices.Collect(maps.Values(r.outcomes)), func(o *outcome) bool { return o.auxiliary })
	slices.SortFunc(all, func(a, b *outcome) int { return inGridOrder(a.candidate, b.candidate) })
	return all
}

// best returns the best outcome that meets the target and has a property, or nil.
func (r *record) best(holds func(*outcome) bool) (best *outcome) {
	for _, o := range r.candidates() {
		if o.passed && holds(o) {
			best = better(best, o)
		}
	}
	return best
}

// cheapestSizes returns the best outcome of each shape that has met the target.
func (r *record) cheapestSizes() (list []*outcome) {
	passed := slices.DeleteFunc(r.candidates(), func(o *outcome) bool { return !o.passed })
	for _, sizes := range groupBy(passed, func(o *outcome) *shape { return o.shape }) {
		list = append(list, slices.MinFunc(sizes, inOrderOfMerit))
	}
	return list
}

// trials counts the runs, with those of single pools of pairs and those on the screen.
func (s *search) trials() int {
	digests := map[string]bool{}
	for _, r := range []*record{s.tried, cmp.Or(s.screening, s).tried} {
		r.mu.Lock()
		for _, o := range r.outcomes {
			digests[o.Digest] = true
		}
		r.mu.Unlock()
	}
	delete(digests, "") // of impossible settings
	return len(digests)
}

// hasFailed reports whether a candidate is known to miss the target.
func (s *search) hasFailed(c candidate) bool {
	o := s.tried.get(c)
	return o != nil && !o.passed
}

// leader returns the best candidate so far, or nil.
func (s *search) leader() *outcome { return s.tried.best(func(o *outcome) bool { return !o.advisory }) }

// try runs a candidate until it is known whether it meets the target.
func (s *search) try(ctx context.Context, c candidate) (*outcome, error) {
	if _, share := s.scaledDown(c); s.full != nil && share == 1 {
		return s.full.try(ctx, c)
	}
	if s.given != nil {
		if o, err := s.given.try(ctx, c); err != nil || !o.passed {
			return o, err
		}
	}
	if o := s.tried.get(c); o != nil {
		return o, nil
	}
	return s.run(ctx, c, true)
}

// runWhole runs a candidate to its end. It tries it first, so that its digest is the same whichever step
// of the search asks for it first.
func (s *search) runWhole(ctx context.Context, c candidate) (o *outcome, err error) {
	if o = s.tried.get(c); o == nil {
		o, err = s.run(ctx, c, true)
	}
	if err != nil || o.Status != study.Aborted {
		return o, err
	}
	return s.run(ctx, c, false)
}

func (s *search) run(ctx context.Context, c candidate, abort bool) (*outcome, error) {
	counts, share := s.scaledDown(c)
	o := &outcome{candidate: c, share: share}
	var p *sweep.Point
	b, answerTokens, err := c.withCounts(counts...).configure()
	if err == nil {
		o.base = b
		if share < 1 {
			o.base, _ = o.base.With(scaling(o.base, share)...) // valid assignments
		}
		p, err = s.repetition.point(s.scope.lab, o.base)
	}
	if err != nil {
		o.Trial = sweep.Refusal(err)
	} else {
		p.Variation.AnswerTokens = answerTokens
		if o.Trial, err = s.scope.lab.Run(ctx, p, abort); err != nil {
			return nil, err
		}
	}
	if o.Status == study.Refused && share < 1 { // not all traffic can be scaled
		return s.full.try(ctx, c)
	}
	if o.Status == study.OK {
		o.point = p
		o.passed = o.Meets(&s.scope.lab.Target)
	}
	s.tried.add(o)
	return o, nil
}

// each applies a step to the items of a list side by side, and returns the results in their order.
func each[T, R any](ctx context.Context, lab *sweep.Lab, list []T, step func(context.Context, T) (R, error)) ([]R, error) {
	results := make([]R, len(list))
	err := lab.Runner.Each(ctx, len(list), func(ctx context.Context, i int) (err error) {
		results[i], err = step(ctx, list[i])
		return err
	})
	return results, err
}

// results lists the candidates that were tried and the shapes that were excluded, in the order of the axes.
func (s *search) results() study.Results {
	rows := s.space.excludedRows()
	for _, o := range s.tried.candidates() {
		rows = append(rows, o.rowOf(study.Row{Trial: o.Trial}, nil))
	}
	sortRows(rows)
	return s.space.results(rows)
}
