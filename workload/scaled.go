package workload

import (
	"cmp"
	"errors"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// scale returns the factor on the load.
func (s Settings) scale() float64 { return *cmp.Or(s.Scale, new(1.0)) }

// scaleSlots multiplies a number of slots by the scale, and rounds up.
func (s Settings) scaleSlots(slots int) int {
	const rounding = 1e-9 // in floating point, a whole product can come out slightly too high
	if s.Scale == nil {
		return slots
	}
	return int(min(math.MaxInt32, max(1, math.Ceil(float64(float64(slots)**s.Scale)-rounding))))
}

// A fleet that falls behind holds every copy that has arrived in memory. These are the limit for all copies, and the
// estimated size of the row and the request of one waiting call.
const (
	maxCopyBytes     = 8e9
	waitingCallBytes = 600
)

// Scaled returns t with [Settings].Scale times as many conversations. Each copy is made only when a reader reaches it.
// If t comes from [Drawn], its arrival process gives each copy an arrival of its own, at Scale times the rate. A closed
// loop gets t itself, because the driver multiplies its slots instead.
func Scaled(t trace.Trace, s Settings, l Limits, seed int64) (trace.Trace, error) {
	closedLoop := s.Users != nil || s.Mode == ModeConcurrency && !s.Capped()
	if s.scale() == 1 || closedLoop {
		return t, nil
	}
	if err := Check(t, s); err != nil {
		return nil, err
	}
	if d, ok := t.(*drawn); ok && !math.IsInf(d.process.Rate(), 1) { // a burst has no rate to multiply
		return d.scaled(s.scale(), l)
	}
	pool, err := loadForCopies(t, s.scale(), l)
	if err != nil {
		return nil, err
	}
	scaled, err := pool.Scale(s.scale(), uint64(seed), 0)
	if err != nil {
		return nil, blameScale(err)
	}
	open := func() (trace.Source, error) { return scaled.Source(), nil }
	return &tasks.Derived{Head: t.Header(), Counts: scaled.Report(t.Report()), Open: open}, nil
}

// loadForCopies reads a trace of which a multiple is to be made.
func loadForCopies(t trace.Trace, factor float64, l Limits) (*transform.Pool, error) {
	pool, err := transform.LoadForCopies(t)
	if err != nil {
		return nil, err
	}
	return pool, checkScale(pool, t.Report(), factor, l)
}

// blameScale names the key of a wrong factor.
func blameScale(err error) error {
	if wrong, ok := errors.AsType[*transform.FactorError](err); ok {
		return &setting.Error{Field: "arrival.scale", Value: wrong.Factor, Want: wrong.Want}
	}
	return err
}

// scaled copies the tasks first, and then draws the arrivals of them all at a multiple of the rate.
func (d *drawn) scaled(factor float64, l Limits) (trace.Trace, error) {
	// Interleave orders the copies, and needs evenly spaced tasks for that. The real times are drawn below.
	evenly, _ := transform.Variant(d.Trace, "evenly spaced", func(t trace.Trace) (trace.Trace, error) { // it cannot fail
		return &drawn{Trace: t, report: *t.Report(), process: arrival.Constant{PerSecond: 1}}, nil
	})
	pool, err := loadForCopies(evenly, factor, l)
	if err != nil {
		return nil, err
	}
	recorded := d.Trace.Report()
	copies, err := pool.Interleave(factor, d.seed, recorded.LastMs > recorded.FirstMs)
	if err != nil {
		return nil, blameScale(err)
	}
	gapMs := d.gaps()
	// times restarts the arrivals of all copies, for each pass over the result.
	times := func() *arrival.Times {
		if cycle, ok := d.process.(arrival.Diurnal); ok { // its gaps depend on the time of day
			cycle.PerSecond *= factor
			return (&drawn{process: cycle, seed: d.seed}).times()
		}
		origin := copies.Origins() // yields the original task and the copy number of each arrival
		origin()                   // the first task has no gap before it
		return arrival.NewTimes(arrival.ProcessFunc(func(_ int64, previousMs float64, _ *arrival.Rand) float64 {
			return previousMs + float64(gapMs(origin())/factor)
		}), nil)
	}
	report := copies.Report(&d.report)
	report.FirstMs = 0
	all := times()
	for range report.Tasks {
		report.LastMs = all.Next()
	}
	return &tasks.Derived{Head: d.Header(), Counts: report, Open: func() (trace.Source, error) {
		own := times()
		return movedSource{copies.Source(), func(float64) float64 { return own.Next() }}, nil
	}}, nil
}

// gaps returns a function that gives the time between a copy of a task and the arrival before it, at the unscaled rate.
// Copy number 0 is the original. A copy gets the same gap at any scale, and the originals keep the gaps of the unscaled
// run, so that a slightly larger scale has the same bursts.
func (d *drawn) gaps() func(task, number int) float64 {
	originalMs := make([]float64, d.report.Tasks)
	times := d.times()
	previousMs := 0.0
	for i := range originalMs {
		ms := times.Next()
		originalMs[i] = ms - previousMs
		previousMs = ms
	}
	return func(task, number int) float64 {
		if number == 0 && task > 0 {
			return originalMs[task]
		}
		seed := token.Chain(token.Chain(token.Key(d.seed), uint64(number)), uint64(task))
		return d.process.Next(1, 0, arrival.NewRand(uint64(seed), "scale.gap"))
	}
}

// checkScale refuses a factor whose copies may not fit in memory.
func checkScale(pool *transform.Pool, r *trace.Report, factor float64, l Limits) error {
	most := max(1, maxCopyBytes/(pool.CopyBytes()+float64(waitingCallBytes*float64(r.Tasks))))
	started := factor // copies of the trace that can start; each task uses up at least one request of the limit
	if l.Requests != nil {
		started = min(started, float64(*l.Requests)/float64(max(1, r.Tasks)))
	}
	if started <= most {
		return nil
	}

	tooLarge := usererr.Invalid(usererr.This, factor, "at most "+human.Count(math.Floor(most))+" for this trace").
		Remedy("Lower it, or use a shorter trace. A fleet that falls behind holds every copy in memory, and the limit is %g GB.",
			maxCopyBytes/1e9)
	return invalid.Setting("arrival.scale", factor, tooLarge)
}
