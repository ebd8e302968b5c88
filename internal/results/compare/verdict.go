package compare

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/stats"
)

// rounding is the relative tolerance for equal values. A latency is a difference of two clock times,
// so its last digits depend on when it happened.
const rounding = 1e-9

// estimateAll compares every figure and judges the primary ones.
func (c *comparison) estimateAll() {
	var primary, infinite []judged
	for i := range c.Figures {
		f := &c.Figures[i]
		f.Estimate = *c.estimate(f, false)
		if c.infinite && f.quantile > 0 && f.latency != ITL {
			f.Infinite = c.estimate(f, true)
		}
		if f.Primary {
			primary = append(primary, judged{&f.Estimate, f.latency == nil})
		}
		if f.Primary && f.Infinite != nil && c.options.Failures == FailuresInfinite {
			infinite = append(infinite, judged{Estimate: f.Infinite})
		}
	}
	c.judge(primary)
	c.judge(infinite)
}

func (c *comparison) estimate(f *Figure, infinite bool) *Estimate {
	e := &Estimate{Ratio: missing, Low: missing, High: missing, P: missing, AdjustedP: missing, change: stats.Untested(math.NaN())}
	var drawn [2][]stats.Drawn
	for _, r := range c.all {
		d, ok := r.figures[variant{f.Key, infinite}]
		if !ok || math.IsNaN(d.All) {
			d.All, e.Verdict, e.Reason = math.NaN(), NotMeasured, r.whyMissing(f, infinite)
		}
		drawn[r.side], e.values[r.side] = append(drawn[r.side], d), append(e.values[r.side], d.All)
	}
	e.Base, e.New = Number(stats.GeometricMean(e.values[0])), Number(stats.GeometricMean(e.values[1]))
	e.BaseSpread, e.NewSpread = Number(stats.Variation(e.values[0])), Number(stats.Variation(e.values[1]))
	if e.Verdict == NotMeasured {
		return e
	}
	all := slices.Concat(e.values[:]...)
	switch {
	case math.IsInf(slices.Max(all), 1):
		e.change = c.changeToInfinite(e, f.Primary)
	case slices.Min(all) <= 0:
		e.Reason = "a run has 0"
		if e.Base > 0 {
			e.Ratio = e.New / e.Base
		}
	default:
		e.Ratio = e.New / e.Base
		e.change, e.Reason = c.change(f, e, drawn)
		low, high := e.change.Interval(stats.Confidence)
		e.Low, e.High = Number(math.Exp(low)), Number(math.Exp(high))
	}
	if slices.Max(all) <= slices.Min(all)*(1+rounding) {
		e.change.P = max(e.change.P, 1) // NaN stays NaN
		e.Verdict, e.Ratio, e.Reason = Same, 1, ""
	}
	if f.Primary {
		e.P = Number(e.change.P)
	}
	return e
}

func (r *run) whyMissing(f *Figure, infinite bool) string {
	switch {
	case r.Figure("accounting.completed") == 0:
		return "no request completed in " + r.Name
	case f.latency == Makespan && r.tasks != nil:
		return "no task completed in " + r.Name
	case infinite:
		return r.Name + " has no values by request"
	}
	return r.Name + " has no " + f.Summary
}

// change applies the method to positive, finite values. reason explains a missing interval if the
// method normally has one.
func (c *comparison) change(f *Figure, e *Estimate, drawn [2][]stats.Drawn) (_ stats.Change, reason string) {
	base, new := e.values[0], e.values[1]
	untested := stats.Untested(math.Log(float64(e.Ratio)))
	switch {
	case c.Method == Repeats && f.Primary:
		return stats.Repeats(base, new, seed), ""
	case c.Method == Repeats, c.Method == Crossed && (c.Base.Live && len(base) > 1 || c.New.Live && len(new) > 1):
		return stats.Welch(base, new), ""
	case c.draws == nil:
		return untested, ""
	case f.latency == ITL:
		return untested, "runs do not store individual gaps"
	case f.latency == Makespan && len(c.all[0].tasks) < minTasks:
		return untested, fmt.Sprintf("fewer than %d tasks", minTasks)
	}
	change := c.draws.Compare(drawn[0], drawn[1])
	if math.IsNaN(change.Error) {
		return change, "per_request.csv has too few values"
	}
	if f.Key == "mean_ttft" { // its intervals cover only 79 to 91 %
		change.P = math.NaN()
	}
	return change, ""
}

// changeToInfinite handles a percentile that falls among the failures in some run. That run is
// infinitely slow, so only the sign of the change is meaningful.
func (c *comparison) changeToInfinite(e *Estimate, primary bool) stats.Change {
	var capped [2][]float64
	for side, values := range e.values {
		for _, v := range values {
			capped[side] = append(capped[side], min(max(v, 1e-300), 1e300))
		}
	}
	change := stats.Untested(stats.Welch(capped[0], capped[1]).Log)
	switch {
	case c.Method == Repeats && primary:
		change.P = stats.Repeats(capped[0], capped[1], seed).P
	case c.Method == Stretches && e.Base != e.New:
		change.P = 0
	}
	return change
}

// judged is a primary figure.
type judged struct {
	*Estimate
	rate bool // higher is better
}

// judge applies Holm's correction across the primary figures and sets their verdicts.
func (c *comparison) judge(figures []judged) {
	var p []float64
	for _, f := range figures {
		p = append(p, f.change.P)
	}
	tested := len(stats.Sorted(p))
	a, b := len(c.sides[0]), len(c.sides[1])
	if c.Method == Repeats && c.NoVerdict == "" && float64(tested)*stats.SmallestP(a, b) > stats.Level {
		c.NoVerdict = fmt.Sprintf("%d and %d runs are too few for %d primary figures: add runs, or name fewer with --primary", a, b, tested)
	}
	for i, adjusted := range stats.Holm(p) {
		f := figures[i]
		if f.AdjustedP = Number(adjusted); f.Verdict != "" || math.IsNaN(adjusted) {
			continue
		}
		if c.NoVerdict == "" {
			f.Verdict = f.verdict()
		}
		switch {
		case f.Verdict.Better(), f.Verdict.Worse(), !f.Low.Known():
		case c.Method == Repeats:
			f.RunsNeeded = stats.RunsNeeded(f.values[0], f.values[1], tested, c.Show, stats.Level)
		default:
			f.LongerTrace = max(1, int(math.Ceil(stats.Longer(f.change, tested, c.Show, stats.Level))))
		}
	}
}

func (f judged) verdict() Verdict {
	switch up := f.change.Log > 0; {
	case f.AdjustedP > stats.Level:
		return NotShown
	case f.rate && up:
		return Higher
	case f.rate:
		return Lower
	case up:
		return Slower
	}
	return Faster
}
