package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// This file tells whether the verdict "overloaded" holds within the error of the latency model. Near the
// capacity, a small error in the passes is a large one in the waits, so no range of factors applies.

// A second simulation decides it. The signs in [pressure] spare most runs that, and so does their size.
const (
	fewestCallsToFlip = metrics.LeastDelayed // fewer make no period of overload
	mostCallsToRepeat = 250_000
)

// flips says how real servers may differ from a run with each strain, in full and in brief. A batch has no capacity to
// be near.
var flips = map[metrics.Strain]struct{ outcome, brief string }{
	metrics.KeptUp:     {"would be overloaded", "may be overloaded at the busiest times, if slower than predicted"},
	metrics.Peaked:     {"would avoid the queue at its peak", "may avoid the queue at the peak, if faster than predicted"},
	metrics.FellBehind: {"would keep up", "may keep up, but only if they are faster than predicted"},
}

// mayFlip reports whether the signs of the finished run leave open that its verdict flips within the range r
// of its passes.
func (s *Simulation) mayFlip(summary *metrics.Summary, r calibration.Range) bool {
	load := s.observer.pressure
	switch strain := summary.Strain(); {
	case s.plan.Arrival.Mode != workload.ModeTrace || load.calls < fewestCallsToFlip:
		return false
	case strain == metrics.Batched, summary.Load.IsJob():
		return false
	case strain == metrics.Peaked, strain == metrics.FellBehind:
		return !load.hopeless(r.Low)
	}
	return !load.light(r.High)
}

// openVerdict returns the line that replaces the ranges if that verdict does flip, and otherwise "".
func (s *Simulation) openVerdict(ctx context.Context, summary *metrics.Summary, r calibration.Range) string {
	if repeatable := s.plan.Program == nil && s.observer.pressure.calls <= mostCallsToRepeat; !repeatable {
		return ""
	}
	strain := summary.Strain()
	queued := strain != metrics.KeptUp
	factor := r.High
	if queued {
		factor = r.Low
	}
	if !queued && s.peaksHold(ctx, summary, factor) {
		return ""
	}
	again, err := s.repeat(ctx, summary, factor, Variation{})
	if err != nil || (again != keepsUp) == queued { // without a second result, the first stands
		return ""
	}
	return fmt.Sprintf("mean TPOT and TTFT: no range, because the load is near the capacity: the fleet %s if forward passes took %.2f times as long, which is within the model's error", flips[strain].outcome, factor)
}

// peaksHold reports whether the busiest stretches show that the whole run would keep up with passes that take
// factor times as long. A stretch that keeps up vouches for all calmer ones. If the busiest one delays too few
// requests to count in the whole run, the next one decides.
func (s *Simulation) peaksHold(ctx context.Context, whole *metrics.Summary, factor float64) bool {
	for _, stretch := range s.busiestStretches() {
		switch part, err := s.repeat(ctx, whole, factor, stretch); {
		case err != nil, part == fallsBehind:
			return false
		case part == keepsUp:
			return true
		}
	}
	return false
}

// busiestStretches returns the two parts of a long run that would be overloaded first. Alone a part is so sooner
// than in the whole run, because its caches start cold and fewer delayed requests make 1 % of its own. A run has
// no such parts if its calls wait for earlier ones, or if its fleet changes.
func (s *Simulation) busiestStretches() (stretches []Variation) {
	const parts, leastWindows = 6, 6
	p, shares := s.plan, s.observer.pressure.shares
	scales := func(pool Pool) bool { return pool.Scaling.Policy != fleet.None }
	isFixed := p.Faults == nil && !slices.ContainsFunc(p.Pools, scales)
	length := len(shares) / parts
	if length < leastWindows || len(shares) > mostWindows || !isFixed || !s.trace.Report().Independent || p.Arrival.Profile != nil || p.Window != (metrics.Window{}) {
		return nil
	}
	left := slices.Clone(shares)
	for range 2 {
		first := busiest(left, length)
		clear(left[first : first+length])
		stretches = append(stretches, Variation{FromMs: float64(first) * pressureWindowMs, SpanMs: float64(first+length) * pressureWindowMs})
	}
	return stretches
}

// busiest returns where the busiest run of so many windows begins.
func busiest(shares []float64, length int) (first int) {
	most := 0.0
	for from := range len(shares) - length + 1 {
		sum := 0.0
		for _, share := range shares[from : from+length] {
			sum += float64(share * share * share * share) // a high peak outweighs a long plateau
		}
		if sum > most {
			first = from
			most = sum
		}
	}
	return first
}

// repetition says how a repeated run or a part of it fares, measured against the whole run.
type repetition int

const (
	keepsUp     repetition = iota
	smallPeak              // it is overloaded, but delays too few requests to count in the whole run
	fallsBehind            // its overload would count in the whole run, or had not ended
)

// repeat simulates the run or a part of it again, with passes that take factor times as long. It stops once it
// has delayed enough requests, which nothing later can undo.
func (s *Simulation) repeat(ctx context.Context, whole *metrics.Summary, factor float64, part Variation) (repetition, error) {
	p := *s.given.plan
	p.Pools = slices.Clone(p.Pools)
	for i := range p.Pools {
		pool := &p.Pools[i]
		pool.Model = nil
		pool.Latency.Speedup = cmp.Or(pool.Latency.Speedup, 1) / factor
	}
	again, err := New(&p, s.given.trace, Options{Workers: s.options.Workers, Variation: part, NoSources: true, NoGaps: true, NoPartialSummary: true, CapacityCheck: Never})
	if err != nil {
		return 0, err
	}
	undecided, stop := context.WithCancel(ctx)
	defer stop()
	tally := again.observer.tally
	again.options.Row = func(*metrics.Row) {
		if tally.Overloads(whole) {
			stop()
		}
	}
	r, err := again.Run(undecided)
	switch err := cmp.Or(err, ctx.Err()); {
	case err != nil:
		return 0, err
	case undecided.Err() != nil:
		return fallsBehind, nil
	case r.Summary.Strain() == metrics.KeptUp:
		return keepsUp, nil
	case r.Summary.Overloaded(), tally.Overloads(whole):
		return fallsBehind, nil
	}
	return smallPeak, nil
}

// pressure collects signs of how near a run is to its capacity, from its requests alone.
type pressure struct {
	buckets []bucketPressure
	calls   int
	peak    float64 // see [bucketPressure.share]

	shares []float64 // the like, in even windows from the first arrival and summed over the buckets

	serviceMs float64 // from admission to end, summed over the calls

	firstMs float64 // the first arrival
	late    [lateSteps]int

	tracksBacklogs bool // [pressure.hasSlack] needs them
}

// bucketPressure sums what the requests that arrived in one window took of a bucket.
type bucketPressure struct {
	prefillRanks, seqs, tokens float64 // what the bucket has

	fromMs, toMs float64
	busyMs       float64 // the time for which the requests would occupy the whole bucket

	allBusyMs float64 // the like, of all windows
	heldMs    float64 // the part of it that is due to sequences and KV cache
	waitMs    float64 // from arrival to admission, summed over the calls
	prefillMs float64 // from admission to the first token, likewise

	backlogs map[int32]promptBacklog // by instance
}

// promptBacklog is the time in which an instance had any request before its first token.
type promptBacklog struct{ totalMs, untilMs float64 }

const pressureWindowMs, mostWindows = 30_000, 7 * 24 * 120

// late counts the requests by the time of their admission over that of their arrival, in steps of lateStep.
// The arrival counts as lateWaitMs later, which is well above the wait that means overload.
const lateSteps, lateStep, lateWaitMs = 40, 0.1, 10_000

func newPressure(plan *Plan) *pressure {
	p := &pressure{buckets: make([]bucketPressure, len(plan.Buckets))}
	for i := range plan.Pools {
		pool := &plan.Pools[i]
		b, e := &p.buckets[pool.Bucket], &pool.Engine
		ranks := float64(max(1, pool.Instances) * e.DPSize)
		if pool.Role != metrics.DecodePool {
			b.prefillRanks = ranks
		}
		if pool.Role != metrics.PrefillPool {
			b.seqs = ranks * float64(e.MaxNumSeqs)
			b.tokens = ranks * float64(e.NumGPUBlocks) * float64(e.BlockSize)
		}
	}
	return p
}

// add records a request. Requests come in order of arrival.
func (p *pressure) add(r *metrics.Row) {
	p.calls++
	if p.calls == 1 {
		p.firstMs = r.ArrivalMs
	}
	if r.Bucket < 0 || !(r.FirstMs >= r.AdmitMs) {
		return
	}
	ratio := (r.AdmitMs - p.firstMs) / (r.ArrivalMs - p.firstMs + lateWaitMs)
	p.late[int(min(max(ratio/lateStep, 0), lateSteps-1))]++

	b := &p.buckets[r.Bucket]
	if r.ArrivalMs >= b.fromMs+pressureWindowMs {
		p.peak = max(p.peak, b.busyMs/pressureWindowMs)
		b.fromMs = r.ArrivalMs
		b.busyMs = 0
	}
	b.toMs = r.ArrivalMs
	held := 1/b.seqs + float64(r.InputTokens+r.OutputTokens)/b.tokens
	busyMs := (r.FirstMs-r.AdmitMs)/b.prefillRanks + float64(held*(r.EndMs-r.AdmitMs))
	b.busyMs += busyMs
	b.allBusyMs += busyMs
	b.heldMs += float64(held * (r.EndMs - r.AdmitMs))
	b.waitMs += r.AdmitMs - r.ArrivalMs
	b.prefillMs += r.FirstMs - r.AdmitMs
	if p.tracksBacklogs {
		b.addBacklog(r)
	}
	p.serviceMs += r.EndMs - r.AdmitMs
	window := int(min((r.ArrivalMs-p.firstMs)/pressureWindowMs, mostWindows))
	p.shares = append(p.shares, make([]float64, max(0, window+1-len(p.shares)))...)
	p.shares[window] += busyMs / pressureWindowMs
}

func (b *bucketPressure) addBacklog(r *metrics.Row) {
	instance := r.Instance
	if r.Handoff != nil { // its prompt passes two instances and a link, so the pools count as one
		instance = 0
	}
	if b.backlogs == nil {
		b.backlogs = map[int32]promptBacklog{}
	}
	l := b.backlogs[instance]
	l.totalMs += max(0, r.FirstMs-max(r.ArrivalMs, l.untilMs))
	l.untilMs = max(l.untilMs, r.FirstMs)
	b.backlogs[instance] = l
}

// share returns the sum of the shares of its prefill time, sequences and KV cache that the requests of the
// open window took. A short window counts as one stretch of the rule for overload.
func (b *bucketPressure) share() float64 { return b.busyMs / max(b.toMs-b.fromMs, pressureWindowMs/3) }

// light reports whether the run is far from overload, even with passes that take factor times as long.
// Batches grow faster than the passes slow down, hence the margin.
func (p *pressure) light(factor float64) bool {
	const margin = 0.6
	peak := p.peak
	for i := range p.buckets {
		peak = max(peak, p.buckets[i].share())
	}
	return factor*peak < margin
}

// mayBeFull reports whether the requests took so much of some bucket, on average, that it may be at its capacity.
func (p *pressure) mayBeFull() bool {
	const share = 0.6
	return slices.ContainsFunc(p.buckets, func(b bucketPressure) bool { return b.allBusyMs > share*max(0, b.toMs-p.firstMs) })
}

// hasSlack reports whether every instance often had no prompt to compute.
// Unlike [pressure.mayBeFull], it counts the time of prompts that share a pass once.
func (p *pressure) hasSlack() bool {
	const mostBacklog = 0.75
	for _, b := range p.buckets {
		spanMs := b.toMs - p.firstMs
		for _, l := range b.backlogs {
			if l.totalMs > mostBacklog*spanMs {
				return false
			}
		}
	}
	return true
}

// isCrowded reports whether some bucket is short of more than prefill time, which prompts that share a pass count
// several times. A lack of that time shows at once in the waits, whereas sequences and KV cache fill slowly.
func (p *pressure) isCrowded() bool {
	const share = 0.4
	return slices.ContainsFunc(p.buckets, func(b bucketPressure) bool {
		return b.heldMs > share*max(0, b.toMs-p.firstMs) || b.waitMs > 2*b.prefillMs
	})
}

// hopeless reports whether a twentieth of the requests would still wait long if the whole run went
// faster by more than passes that take factor times as long can make it.
func (p *pressure) hopeless(factor float64) bool {
	waiting := lists.Sum(p.late[min(int(1/factor/lateStep)+2, lateSteps):])
	return waiting >= max(fewestCallsToFlip, p.calls/20)
}
