package simulate

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

// This file decides whether a fleet can sustain an arrival rate. A queue that grows by a few percent of the arrivals
// looks like noise, and takes hours to reach a loose TTFT limit. A second run that fills the fleet measures its maximum
// throughput, which shows such an overload at once.
const (
	// fillFactor is the multiple of the rate that fills the fleet. One burst of all calls would do so too, but
	// routers and prefix caches would then work as under no steady load.
	fillFactor = 1.1

	// The second run lasts fillServiceTimes times the service time of a call, but has between minFillCalls and
	// maxFillCalls calls. Assumed traffic has a higher minimum, because its lengths do not repeat.
	fillServiceTimes    = 40
	minFillCalls        = 1000
	minAssumedFillCalls = 20_000
	maxFillCalls        = 400_000

	// fillSeed is fixed, so that a run and its confirmation with another seed find the same capacity.
	fillSeed = 43
)

// MaxRerunOutputTokens limits a run that repeats some traffic to check a result. The limits on calls alone would let two
// answers of 100,000 tokens grow to 40 billion.
const MaxRerunOutputTokens = 1e9

// CapacityCheck says when a second run measures the fleet's maximum throughput.
// A rate near that maximum counts as saturated.
type CapacityCheck uint8

// IfCrowded and IfBusy also check any run that had a long queue, or that has the finding concurrency_cap.
const (
	// IfCrowded checks on clear signs of a full fleet. It suits a short run, which the second run would far outlast.
	IfCrowded CapacityCheck = iota

	// IfBusy checks whenever the fleet may be full. It suits repeated traffic, which represents an endless load.
	IfBusy

	// Never is for the inner trials of a search, whose answer is confirmed later.
	Never
)

// hasLastingRate reports whether the run shows only the beginning of a load that continues at a steady rate, so that
// its capacity is worth checking. It is always false under [Never].
func (s *Simulation) hasLastingRate() bool {
	p := s.original.plan
	// The calls of agents wait for each other, so they have no rate of their own.
	isIndependent := p.Assumed != nil || s.trace.Report().Independent
	switch {
	case s.options.CapacityCheck == Never, !isIndependent, !(s.ArrivalSpanMs() > 0):
		return false
	case s.options.CapacityCheck == IfBusy:
		return p.Arrival.Rate != nil || (p.Arrival.Mode == workload.ModeTrace && s.options.Variation.Copies > 1)
	}
	return p.Arrival.Rate != nil && !work.EndedByLimit(s.driver)
}

// hasShortenedWindow reports whether the run has short generated requests and a shortened window, so that it ends
// before a slight overload has built a queue.
func (s *Simulation) hasShortenedWindow() bool {
	p := s.original.plan
	return p.Assumed.SuitsBriefRun(&p.Arrival) && p.Assumed.MayRunBriefly
}

// checkCapacity marks a run as saturated if its rate is too near the fleet's maximum throughput. It measures that
// throughput only if the fleet may be full and the run is not already overloaded.
func (s *Simulation) checkCapacity(ctx context.Context, result *Result) error {
	summary := result.Summary
	pressure := s.observer.pressure
	checksIfUncrowded := s.hasShortenedWindow() || (s.options.CapacityCheck == IfBusy && !pressure.hasSlack())
	isBusy := pressure.mayBeFull() && (checksIfUncrowded || pressure.isCrowded())
	mayBeFull := summary.Strain() != metrics.KeptUp || summary.Findings.Has("concurrency_cap") || isBusy
	if !mayBeFull || summary.Overloaded() {
		return nil
	}

	capacity, calls, err := s.measureCapacity(ctx, summary)
	if err != nil || metrics.MaxUtilization*capacity >= 1 {
		return err
	}

	maximum := "the fleet's maximum throughput"
	if limit := summary.Load.Concurrency; limit != nil { // the second run had it too, even if it held back none here
		maximum = "the maximum throughput at a concurrency of " + human.Count(*limit)
	}
	reason := fmt.Sprintf("the load is %.1f %% of %s, and at most %.0f %% is sustainable",
		100/capacity, maximum, 100*metrics.MaxUtilization)
	summary.SetSaturated(reason, max(0, 1-capacity))
	frommeans.RetractGuesses(summary)
	result.FullPool = fullPool(calls)
	return nil
}

// measureCapacity reruns the plan under a higher load. It returns the fleet's maximum throughput as a multiple of the
// original load, up to about [fillFactor], and the calls of the rerun.
func (s *Simulation) measureCapacity(ctx context.Context, summary *metrics.Summary) (float64, []requestSpan, error) {
	plan := *s.original.plan
	plan.Limits = workload.Limits{}
	plan.Window = metrics.Window{}
	plan.Faults = nil
	plan.Seed = fillSeed
	plan.SLA = withoutTaskBounds(plan.SLA)

	// Raise the load by fillFactor, and shorten its duration to match.
	variation := s.options.Variation
	if a := &plan.Arrival; a.Rate != nil { // even arrivals leave less to chance
		a.Rate = new(fillFactor * *a.Rate)
		a.Process = "constant"
		a.CV = nil
		a.Smoothness = nil
	} else {
		a.Speedup *= fillFactor
	}
	variation.SpanMs /= fillFactor
	if profile := plan.Arrival.Profile; profile != nil {
		plan.Arrival.Profile = &workload.Profile{DurationS: new(*profile.DurationS / fillFactor)}
	}

	inService := s.observer.pressure.serviceMs / s.ArrivalSpanMs() // calls, by Little's law
	meanOutputTokens := max(1, float64(summary.OutputTokens)) / max(1, float64(summary.Accounting.Completed))
	wantedCalls := max(minFillCalls, min(fillServiceTimes*inService, maxFillCalls, MaxRerunOutputTokens/meanOutputTokens))
	if wantedCalls < inService { // all of them arrive before a usual call ends, which fewer calls show as well
		wantedCalls = minFillCalls
	}

	// A trace is repeated until it has enough calls, and the first third of the copies warms the fleet up.
	if plan.Assumed == nil {
		variation.Copies = max(3, int(math.Ceil(wantedCalls*float64(max(1, variation.Copies))/float64(s.Calls()))))
		calls, err := s.requestSpans(ctx, &plan, variation)
		if err != nil {
			return 0, nil, err
		}

		// Whole copies are measured, so that both ends have the same place in the log's peaks.
		warmUpCalls := len(calls) * (variation.Copies / 3) / variation.Copies
		fromMs := calls[max(0, warmUpCalls-1)].arrivalMs
		toMs := calls[len(calls)-1].arrivalMs
		served, arrived := servedFraction(calls, len(plan.Buckets), fromMs, toMs)
		if plan.Arrival.Capped() { // calls that wait for a slot arrive late
			return served * float64(arrived) / (*summary.Load.Rate * (toMs - fromMs) / 1000), calls, nil
		}
		return fillFactor * served, calls, nil
	}

	// Assumed traffic is generated for as long as it takes to send enough calls.
	plan.Arrival.Profile = nil
	rate := *summary.Load.Rate
	totalS := max(wantedCalls, minAssumedFillCalls) / (fillFactor * rate)
	warmUpS := max(totalS/4, summary.Measured.StartMs/1000)
	windowS := 3 * totalS / 4
	plan.Window = metrics.Window{WarmUp: &metrics.WarmUp{Seconds: &warmUpS}, Seconds: &windowS}

	calls, err := s.requestSpans(ctx, &plan, variation)
	served, arrived := servedFraction(calls, len(plan.Buckets), 1000*warmUpS, 1000*(warmUpS+windowS))
	return served * float64(arrived) / (rate * windowS), calls, err // conversations that wait send fewer calls
}

// requestSpan is the time that a call spent in a bucket, with the call's size.
type requestSpan struct {
	arrivalMs, endMs          float64
	bucket                    int32
	inputTokens, outputTokens int32
	// The waits for the pools under P/D disaggregation. Both are NaN unless the call has passed through both pools.
	prefillWaitMs, decodeWaitMs float32
}

// requestSpans runs a plan, and returns its calls in the order of their arrival.
func (s *Simulation) requestSpans(ctx context.Context, p *Plan, v Variation) (calls []requestSpan, err error) {
	_, err = Rows(ctx, p, s.original.trace, Options{
		Workers:   s.options.Workers,
		Variation: v,
		Draws:     s.options.Draws,
		Row: func(r *metrics.Row) {
			prefillMs, decodeMs := poolWaitsMs(r)
			calls = append(calls, requestSpan{
				r.ArrivalMs, r.EndMs, r.Bucket, r.InputTokens, r.OutputTokens,
				float32(prefillMs), float32(decodeMs),
			})
		},
	})
	return calls, cmp.Or(ctx.Err(), err)
}

// servedFraction returns the tokens of the calls that end in (fromMs, toMs] as a fraction of the tokens that arrive in
// that period, and the number of arrivals. It takes the lowest fraction of any bucket's input or output tokens, because
// a scheduler may postpone the large calls.
func servedFraction(calls []requestSpan, numBuckets int, fromMs, toMs float64) (fraction float64, arrivals int) {
	const minCalls = 200 // in a bucket with fewer, single calls would decide
	type work struct{ calls, input, output float64 }
	arrived := make([]work, numBuckets)
	ended := slices.Clone(arrived)
	count := func(sums []work, c *requestSpan, atMs float64) {
		if c.bucket >= 0 && fromMs < atMs && atMs <= toMs {
			w := &sums[c.bucket]
			w.calls++
			w.input += float64(c.inputTokens)
			w.output += float64(c.outputTokens)
		}
	}

	for i := range calls {
		c := &calls[i]
		count(arrived, c, c.arrivalMs)
		count(ended, c, c.endMs)
		if fromMs < c.arrivalMs && c.arrivalMs <= toMs {
			arrivals++
		}
	}

	fraction = 1
	for i, in := range arrived {
		if in.calls >= minCalls && in.input > 0 && in.output > 0 {
			fraction = min(fraction, ended[i].input/in.input, ended[i].output/in.output)
		}
	}
	return fraction, arrivals
}
