package simulate

import (
	"cmp"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

const (
	// callsAhead and maxCallsAhead limit a batch of calls placed in advance, per instance and in total.
	callsAhead    = 128
	maxCallsAhead = 8192
	// passesAhead is the target number of passes between two flushes of results.
	passesAhead = 1 << 16
	// samplesAhead limits the samples of one window, over all instances.
	samplesAhead = 1 << 16
	// shortRun is how long a run keeps to one goroutine by default. Several goroutines take a fifth more CPU time, and
	// would not noticeably speed up a short run.
	shortRun = 500 * time.Millisecond
)

// ahead plays the run by placing calls ahead of time, in batches, and then advancing the instances in parallel. It
// requires that no call waits for another and that routing reads no state, so that instances never interact.
func (l *Loop) ahead(ctx context.Context) (workload.Reason, error) {
	a := newAdvance(l)
	l.batch = cmp.Or(l.batch, min(callsAhead*len(l.Service.Instances()), maxCallsAhead))
	if err := a.placeAll(ctx); err != nil {
		return "", err
	}
	if ctx.Err() != nil {
		return workload.Interrupted, nil
	}
	// All calls up to the time cap are placed. Run the instances until they are idle or reach the cap.
	l.nowMs = max(l.nowMs, l.early.Arrive(l.CapMs)) // submits the requests that are still in a front end
	for l.busy() && a.nowMs < l.CapMs {
		if err := a.to(min(a.nowMs+a.windowMs, l.CapMs)); err != nil {
			return "", err
		}
		if ctx.Err() != nil {
			l.nowMs = a.nowMs
			return workload.Interrupted, nil
		}
	}
	if a.nowMs == l.CapMs { // the events at the cap itself still belong to the run
		if err := a.finish(); err != nil {
			return "", err
		}
	}
	if l.workRemains() {
		if err := a.flushSamples(math.Nextafter(l.CapMs, 0)); err != nil {
			return "", err
		}
		return workload.TimeCap, l.samples(l.CapMs)
	}
	if err := a.flushSamples(l.nowMs); err != nil {
		return "", err
	}
	if err := l.flush(false); err != nil {
		return "", err
	}
	return l.outcome()
}

// workRemains reports whether a request runs, is in a front end, is still to arrive, or waits for the fleet.
func (l *Loop) workRemains() bool {
	if l.busy() || l.early.InTransit() || !math.IsInf(l.Driver.Next(), 1) {
		return true
	}
	return l.fleet != nil && l.fleet.Pending()
}

// placeAll places all calls up to the time cap, batch by batch, and lets the instances catch up after each batch. A
// batch stops before the fleet's next event (a fault, start-up or scaling tick), which may change the ready instances.
func (a *advance) placeAll(ctx context.Context) error {
	l := a.loop
	for ctx.Err() == nil {
		t := l.fleetMs()
		placed, err := l.placeAhead(min(math.Nextafter(t, -1), l.CapMs))     // strictly before t
		fleetIsNext := placed < l.batch && t <= l.CapMs && !math.IsInf(t, 1) // all calls before t are placed
		switch {
		case err != nil:
		case fleetIsNext:
			if alive, err := a.runFleetAt(t); err != nil || !alive {
				return err
			}
		case placed == 0:
			return nil
		default:
			err = a.to(l.nowMs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// placeAhead places one batch of the calls that arrive by untilMs and returns its size.
func (l *Loop) placeAhead(untilMs float64) (int, error) {
	placed := 0
	for placed < l.batch {
		t := max(l.nowMs, l.Driver.Next())
		if t > untilMs {
			break
		}
		l.nowMs = t
		l.early.Arrive(t) // requests that leave a front end by t must reach their instances first
		l.calls = l.Driver.Release(t, l.calls[:0])
		for i := range l.calls {
			if err := l.place(&l.calls[i], t); err != nil {
				return 0, err
			}
		}
		placed += len(l.calls)
	}
	return placed, nil
}

// advance runs all instances in time windows and flushes the results after each. The window size
// affects only speed.
type advance struct {
	loop     *Loop
	samplers *samplers
	nowMs    float64 // all instances have been advanced to here
	windowMs float64 // adapts, so that a window has about passesAhead passes
	widestMs float64 // keeps a window within samplesAhead samples
	passes   int64   // scheduled so far
}

func newAdvance(l *Loop) *advance {
	instances := len(l.Service.Instances())
	a := &advance{loop: l, samplers: newSamplers(instances, l.SampleMs), widestMs: math.Inf(1)}
	if l.SampleMs > 0 {
		a.widestMs = l.SampleMs * float64(max(1, samplesAhead/instances))
	}
	a.windowMs = min(1000, a.widestMs)
	return a
}

// to advances all instances to untilMs.
func (a *advance) to(untilMs float64) error {
	for a.nowMs < untilMs {
		if err := a.window(min(a.nowMs+a.windowMs, untilMs)); err != nil {
			return err
		}
	}
	return nil
}

// window advances all instances to untilMs at once.
func (a *advance) window(untilMs float64) error {
	l := a.loop
	err := l.each(func(i int, in *cluster.Instance) error {
		if err := a.samplers.sample(i, in, untilMs); err != nil {
			return err
		}
		return in.AdvanceTo(untilMs)
	})
	if err != nil {
		return err
	}
	before := a.passes
	wholeWindow := untilMs >= a.nowMs+a.windowMs
	a.nowMs = untilMs
	a.passes = 0
	for _, in := range l.Service.Instances() {
		l.nowMs = max(l.nowMs, in.NowMs())
		a.passes += in.Use().Passes
		in.Ended(func(cluster.Ended) {}) // nothing waits for these ends
	}
	switch done := a.passes - before; { // steer the next window toward passesAhead passes
	case done > 2*passesAhead:
		a.windowMs /= 2
	case done < passesAhead/2 && wholeWindow:
		a.windowMs = min(2*a.windowMs, a.widestMs)
	}
	// The run may end at its last event, l.nowMs, and the instant untilMs is not over, so later samples must wait.
	if err := a.flushSamples(min(l.nowMs, math.Nextafter(untilMs, 0))); err != nil {
		return err
	}
	defer l.review(untilMs)
	return l.flush(false)
}

// finish completes the current instant on all instances.
func (a *advance) finish() error {
	l := a.loop
	err := l.each(func(_ int, in *cluster.Instance) error { return in.Finish(a.nowMs) })
	for _, in := range l.Service.Instances() {
		l.nowMs = max(l.nowMs, in.NowMs())
		in.Ended(func(cluster.Ended) {})
	}
	return err
}

// flushSamples sends the samples up to untilMs to the observer in time order. It holds back later
// samples, because the run may end before them.
func (a *advance) flushSamples(untilMs float64) error {
	l := a.loop
	first := l.sample
	for ; l.sampleDue(untilMs); l.sample++ {
		for i, in := range l.Service.Instances() {
			s, err := a.samplers.get(i, in, l.sample-first)
			if err == nil {
				err = l.observe(in, s)
			}
			if err != nil {
				return err
			}
		}
	}
	a.samplers.drop(l.sample - first)
	return nil
}

// each calls f for all instances in parallel. It returns the error of the first instance that has one, so the result
// does not depend on the order in which the goroutines run.
func (l *Loop) each(f func(i int, in *cluster.Instance) error) error {
	instances := l.Service.Instances()
	errs := make([]error, len(instances))
	var next atomic.Int32
	work := func() {
		for i := int(next.Add(1)) - 1; i < len(instances); i = int(next.Add(1)) - 1 {
			errs[i] = f(i, instances[i])
		}
	}
	var wg sync.WaitGroup
	if time.Now().After(l.aloneUntil) { // a run that is still short keeps to one goroutine
		for range min(l.Workers, len(instances)) - 1 {
			wg.Go(work)
		}
	}
	work()
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// busy reports whether any instance has a pending event.
func (l *Loop) busy() bool {
	for _, in := range l.Service.Instances() {
		if !in.Idle() {
			return true
		}
	}
	return false
}

// samplers buffers the samples of instances that advance independently.
type samplers struct {
	everyMs float64
	taken   [][]metrics.Sample // buffered samples, by instance
	count   []int              // samples ever taken, by instance
}

func newSamplers(n int, everyMs float64) *samplers {
	return &samplers{everyMs: everyMs, taken: make([][]metrics.Sample, n), count: make([]int, n)}
}

// sample takes the samples of instance i that are due before untilMs. It stops once the instance is idle, because the
// run may end before the remaining samples. get takes those if they are needed.
func (s *samplers) sample(i int, in *cluster.Instance, untilMs float64) error {
	for s.everyMs > 0 && !in.Idle() && float64(s.count[i])*s.everyMs < untilMs {
		if err := s.one(i, in); err != nil {
			return err
		}
	}
	return nil
}

// one takes the next sample of instance i.
func (s *samplers) one(i int, in *cluster.Instance) error {
	taken, err := in.Sample(float64(s.count[i]) * s.everyMs)
	s.taken[i] = append(s.taken[i], taken)
	s.count[i]++
	return err
}

// get returns the n-th buffered sample of instance i. If that sample is missing, the instance has been idle since
// before its time, so get can still take it.
func (s *samplers) get(i int, in *cluster.Instance, n int) (metrics.Sample, error) {
	if n == len(s.taken[i]) {
		if err := s.one(i, in); err != nil {
			return metrics.Sample{}, err
		}
	}
	return s.taken[i][n], nil
}

// drop discards the first n buffered samples of each instance.
func (s *samplers) drop(n int) {
	for i, taken := range s.taken {
		s.taken[i] = append(taken[:0], taken[n:]...)
	}
}

// restart continues at a sample index with n instances, after the fleet may have changed. The buffers must be empty.
func (s *samplers) restart(n, sample int) {
	if n != len(s.taken) {
		*s = *newSamplers(n, s.everyMs)
	}
	for i := range s.count {
		s.count[i] = sample
	}
}
