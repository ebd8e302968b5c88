package metrics

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// SaturationRule describes the [Saturation] test for readers of summary.json.
const SaturationRule = "the queue (requests that have arrived and have neither a token nor ended), averaged over each quarter of the time " +
	"from the first to the last arrival, grows from the second to the third and to the fourth, in all by at least " +
	"5 % of the requests that arrive between their middles and by at least twice the square root of their number; " +
	"or it grows likewise in uncached prompt tokens or in output tokens"

// Saturation says whether more load was offered than the fleet could serve.
type Saturation struct {
	State  *bool   // nil if undetermined
	Reason string  // the evidence, or why the state is undetermined
	Growth float64 // share of the later arrivals, or of their tokens, by which the queue grew; NaN if State is nil
}

// backlog tracks the queue length of a group of requests over time. A request leaves the queue with
// its first token or its end. Arrivals and departures go into two histograms over the time since
// the first arrival, whose bins start at 1/128 ms and grow to 1/128 of that time.
type backlog struct {
	first, last                float64 // arrival times
	requests, prompts, outputs flow
}

// flow holds what entered and left the queue, in requests or in tokens.
type flow struct {
	arrived, left []int64
	squares       float64 // sum of the squared sizes
}

func (f *flow) add(in, out int, size int32) {
	count(&f.arrived, in, size)
	count(&f.left, out, size)
	f.squares += float64(float64(size) * float64(size))
}

const (
	saturationSamples     = 32  // points at which the queue is sampled
	saturationMinRequests = 100 // minimum requests for a verdict
)

// add records a request that was not refused.
func (b *backlog) add(r *Row) {
	if b.requests.arrived == nil {
		b.first = r.ArrivalMs
	}
	b.last = r.ArrivalMs
	leaves := r.FirstMs
	if r.OutputTokens == 0 || math.IsNaN(leaves) { // a non-streamed response has no token times
		leaves = r.EndMs
	}
	in := b.bin(r.ArrivalMs)
	out := b.bin(leaves)
	b.requests.add(in, out, 1)
	b.prompts.add(in, out, r.uncachedTokens())
	b.outputs.add(in, out, cmp.Or(r.OutputTokens, r.RequestedTokens))
}

func (r *Row) uncachedTokens() int32 { return r.InputTokens - max(0, r.CachedTokens) }

// bin returns the bin of a time: the leading bits of 1 + the ms since the first arrival.
func (b *backlog) bin(atMs float64) int {
	const drop = 52 - 7
	return int(math.Float64bits(1+max(0, atMs-b.first))>>drop - math.Float64bits(1)>>drop)
}

// count adds n to bin i.
func count(bins *[]int64, i int, n int32) {
	if i >= len(*bins) {
		*bins = append(*bins, make([]int64, i+1-len(*bins))...)
	}
	(*bins)[i] += int64(n)
}

// judge applies the SaturationRule. At equilibrium the quarters differ only by chance, and a
// draining burst makes them shrink. Steady overload grows the queue by a constant share of the
// arrivals. A random walk of n arrivals and n departures ends about √(2n) from its start, so small
// growth proves nothing. Tokens count too, because a scheduler that serves short or cached requests
// first leaves all the excess work in a few large ones.
func (b *backlog) judge() Saturation {
	requests := b.trend(&b.requests)
	total := requests.total
	switch {
	case total < saturationMinRequests:
		return undetermined(fmt.Sprintf("too few requests to tell growth from chance: %d of %d needed", total, saturationMinRequests))
	case b.bin(b.last) < saturationSamples:
		return undetermined("all requests arrive at once")
	}
	s := Saturation{
		State:  new(requests.exceeds(requests.later)),
		Reason: fmt.Sprintf("the queue was %.1f, %.1f and %.1f requests long in the last three quarters", requests.second, requests.third, requests.fourth),
		Growth: requests.growth(),
	}
	if *s.State || !requests.rises() || requests.later == 0 {
		return s
	}
	for _, f := range []*flow{&b.prompts, &b.outputs} {
		if tokens := b.trend(f); tokens.exceeds(requests.later * f.squares / float64(total)) {
			return Saturation{State: new(true), Reason: s.Reason, Growth: tokens.growth()}
		}
	}
	return s
}

// trend is the course of a queue, in the unit of its flow.
type trend struct {
	second, third, fourth float64 // mean length in each quarter
	later                 float64 // arrivals between the middles of the second and the fourth quarter
	total                 int64   // all arrivals
}

func (b *backlog) trend(f *flow) trend {
	const q = saturationSamples / 4
	queue, arrived := b.sample(f)
	return trend{
		second: mean(queue[q+1 : 2*q+1]), third: mean(queue[2*q+1 : 3*q+1]), fourth: mean(queue[3*q+1:]),
		later: float64(arrived[3*q+q/2] - arrived[q+q/2]), total: arrived[saturationSamples],
	}
}

func (t trend) rises() bool     { return t.second < t.third && t.third < t.fourth }
func (t trend) growth() float64 { return (t.fourth - t.second) / max(1, t.later) }

// exceeds reports whether the queue grows beyond chance, given the variance of the later arrivals.
func (t trend) exceeds(variance float64) bool {
	return t.rises() && t.fourth-t.second >= max(0.05*t.later, 2*math.Sqrt(variance))
}

// sample returns the length of the queue and the amount that has arrived at each of
// saturationSamples equal steps from the first arrival to the last.
func (b *backlog) sample(f *flow) (queue, arrived [saturationSamples + 1]int64) {
	var in, out int64
	next := 0
	for k := range queue {
		at := b.first + float64((b.last-b.first)*float64(k)/saturationSamples)
		for end := b.bin(at); next <= end; next++ {
			in += at64(f.arrived, next)
			out += at64(f.left, next)
		}
		queue[k], arrived[k] = in-out, in
	}
	return queue, arrived
}

// at64 returns bin i, or 0 if i is out of range.
func at64(bins []int64, i int) int64 {
	if i < len(bins) {
		return bins[i]
	}
	return 0
}

func mean(lengths []int64) float64 {
	return float64(float64(lists.Sum(lengths)) / float64(len(lengths)))
}

// undetermined returns an undetermined state with its reason.
func undetermined(why string) Saturation { return Saturation{Reason: why, Growth: math.NaN()} }

// worst combines the states of a fleet's parts. One saturated part saturates the fleet. Among equal
// states, the one with the most growth is reported.
func worst(names []string, parts []Saturation) Saturation {
	if len(parts) == 1 {
		return parts[0]
	}
	all := undetermined("nothing can be said about any bucket")
	for i, p := range parts {
		if p.rank() > all.rank() || p.rank() == all.rank() && p.Growth > all.Growth {
			all = p
			all.Reason = "bucket " + names[i] + ": " + p.Reason
		}
	}
	return all
}

// rank orders states: unknown, no, yes.
func (s *Saturation) rank() int {
	switch {
	case s.State == nil:
		return 0
	case !*s.State:
		return 1
	}
	return 2
}
