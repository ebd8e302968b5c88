package sweep

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// An answer is made firm in two steps. A longer run corrects it for chance, and for a queue that grows too slowly
// to show (repetition.go). Then the opposite of each assumption shows whether the answer rests on it (opposites.go).

// Tolerance is the factor by which an opposite must move an answer to be worth a row.
const Tolerance = 1.15

// lowerUntilHolds returns the first load that holds as it falls in steps of 4 %, or 0. After some steps the load
// is far too high, so the rest is bisected.
func lowerUntilHolds(axis string, passed float64, holds func(load float64) (Verdict, error)) (held float64, err error) {
	const (
		step      = 0.96
		mostSteps = 6
	)
	b := NewBracket(axis)
	b.Most = passed
	steps := 0
	b.Propose = func() float64 {
		steps++
		if b.Meets > 0 || steps > mostSteps {
			return 0
		}
		return b.Times(b.Fails, step)
	}
	err = b.Narrow(passed, holds)
	return b.Meets, err
}

// LoadUnder tests a highest load against an opposite, under which try runs a load. One trial shows that the answer
// holds within the [Tolerance]. Otherwise the new load is found to a tenth. If the answer is 0, any load that holds moves
// it. LoadUnder returns nil if the opposite cannot run.
func (l *TrialBuilder) LoadUnder(o *SensitivityCase, axis string, answer float64, try func(load float64) (*study.Trial, error)) (*study.Dependence, error) {
	const furthest = 32 // factor on the answer
	b := NewBracket(axis)
	b.Precision = 1.1
	first := 1.0
	if answer > 0 {
		b.Least = max(b.Least, answer/furthest)
		b.Most = answer * furthest
		first = b.Times(answer, Tolerance)
	}
	if o.Harder {
		first = max(b.Least, cmp.Or(b.Times(answer, 1/Tolerance), answer))
	}
	d := o.Dependence()
	err := b.Narrow(first, func(load float64) (Verdict, error) {
		t, err := try(load)
		if err != nil || t.Status == study.Refused && d.Trials == 0 {
			return Unknown, err
		}
		d.Trials++
		holds := t.Meets(&l.Target) && (o.Harder || t.Reached())
		if d.Trials == 1 && answer > 0 && holds == o.Harder {
			return Unknown, nil
		}
		return VerdictOf(holds), nil
	})
	if err != nil || d.Trials == 0 {
		return nil, err
	}
	d.Moves = b.Meets > 0 || o.Harder && b.HasFailed()
	if !d.Moves {
		b.Meets = answer
	}
	if b.Meets > 0 {
		d.Load = new(b.Meets)
	}
	return d, nil
}

// PointUnder resolves a configuration under an opposite, which may be nil, and on a repetition of its traffic.
func (l *TrialBuilder) PointUnder(o *SensitivityCase, r Repetition, b *config.Base) (*Point, error) {
	if o == nil {
		return r.Point(l, b)
	}
	given := l.traces[traceKey(b)]
	set := o.Set
	if o.inPools != nil {
		fleet, err := l.Point(b)
		if err != nil {
			return nil, err
		}
		set = o.inPools(fleet)
	}
	b, err := b.With(set...)
	if err != nil {
		return nil, err
	}
	p, err := r.Point(l, b)
	if err != nil {
		return nil, err
	}
	p.Opposite = o.Name
	p.Variation.Continued = o.continued
	p.traceDigest = given.digest
	p.trace = given.trace
	if o.reread != nil {
		p.trace, err = transform.Variant(given.trace, o.Name, func(trace.Trace) (trace.Trace, error) { return o.reread() })
	}
	return p, err
}

// DowngradeTested returns some findings, with a note in place of each caution whose opposite has run. The guess that
// the prompts of a session extend each other becomes a note without one, since it seldom changes a fleet.
func DowngradeTested(found metrics.Findings, opposites []*SensitivityCase, ran []study.Dependence) (lighter metrics.Findings) {
	for _, f := range found {
		if f.Assumption == tasks.SessionsOnly {
			f = f.AtMost(metrics.Note)
		}
		for _, o := range opposites {
			hasRun := slices.ContainsFunc(ran, func(d study.Dependence) bool { return d.Assumption == o.Name })
			if hasRun && o.replaces(f) {
				f = f.AtMost(metrics.Note)
			}
		}
		lighter.Join(f)
	}
	return lighter
}
