package misses

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/rundir"
)

// part is a part of a latency (docs/outputs.md), in the order of a call's life.
type part uint8

const (
	routing part = iota
	clientLag
	imageQueue
	ownImages
	queue
	loads
	ownPrefill
	missedCache
	othersPrefill
	recompute
	reserve
	transfer
	decodeQueue
	firstStep
	held       // by a policy program, before the routing
	unreported // by a server that says nothing of its queue
	rest

	decode // the first part after the first token
	interruptions
	recomputeLater

	tools // these two belong to tasks
	pauses
	partCount
)

// partNames holds the key of each part, and the words for many calls and for one. Parts on both sides of the
// first token may share a key.
var partNames = [partCount]struct{ key, many, one string }{
	routing:        {"routing", "They were tokenized and sent to the engine.", "It was tokenized and sent to the engine."},
	clientLag:      {"routing", "The client sent them late.", "The client sent it late."},
	imageQueue:     {"image_queue", "They waited while the CPU preprocessed other images.", "It waited while the CPU preprocessed other images."},
	ownImages:      {"own_images", "The CPU preprocessed their images.", "The CPU preprocessed its images."},
	queue:          {"queue", "They waited in the queue.", "It waited in the queue."},
	loads:          {"loads", "Their cached blocks were loaded.", "Its cached blocks were loaded."},
	ownPrefill:     {"own_prefill", "Their new prompt tokens were prefilled.", "Its prompt was prefilled."},
	missedCache:    {"missed_cache", "Prefixes seen before missed the cache and were prefilled again.", ""},
	othersPrefill:  {"others_prefill", "Other requests delayed their forward passes.", "Other requests delayed its forward passes."},
	recompute:      {"recompute", "They were preempted and recomputed.", "It was preempted and recomputed."},
	reserve:        {"reserve", "They waited for KV blocks in the decode pool.", "It waited for KV blocks in the decode pool."},
	transfer:       {"transfer", "Their KV cache moved to the decode pool.", "Its KV cache moved to the decode pool."},
	decodeQueue:    {"decode_queue", "They waited in the queue of the decode pool.", "It waited in the queue of the decode pool."},
	firstStep:      {"first_step", "The decode pool computed their first token.", "The decode pool computed its first token."},
	held:           {"held", "The router held them.", "The router held it."},
	unreported:     {"rest", "They were at a server that does not report its queue.", "It was at a server that does not report its queue."},
	rest:           {"rest", "They were between forward passes, or on the network.", "It was between forward passes, or on the network."},
	decode:         {"decode", "They were decoded.", "It was decoded."},
	interruptions:  {"others_prefill", "Other requests' prefills interrupted them.", "Other requests' prefills interrupted it."},
	recomputeLater: {"recompute", "They were preempted and recomputed.", "It was preempted and recomputed."},
	tools:          {"tools", "Their tools ran.", ""},
	pauses:         {"pauses", "They were in think time.", ""},
}

// times holds the ms that a call spent in each part. They add up to its E2E.
type times [partCount]float64

// remainder is the time that no part has been given yet. Logged durations may overlap, so each part gets at most
// what is left, and the parts add up to the latency.
type remainder struct {
	*times
	leftMs float64
}

func (s *remainder) give(p part, ms float64) {
	ms = min(max(optional.IfNaN(ms, 0), 0), s.leftMs)
	s.times[p] += ms
	s.leftMs -= ms
}

// divide splits the latency of a completed call.
func divide(r *rundir.Record) (t times) {
	firstMs := optional.IfNaN(r.FirstMs, r.EndMs)
	before := remainder{&t, firstMs - r.ArrivalMs}
	after := remainder{&t, optional.IfNaN(r.LastMs, r.EndMs) - firstMs}
	if r.Split.Present && !math.IsNaN(r.Split.DecodeMs) {
		after.give(decode, r.Split.DecodeMs)
		after.give(recomputeLater, r.Split.RecomputeMs)
		after.give(interruptions, after.leftMs)
	}
	after.give(decode, after.leftMs)
	if r.Live != nil {
		before.give(held, r.RouterQueueMs)
		before.onServer(r.Live)
	} else {
		before.simulated(r)
	}
	if r.Live == nil && r.LocalPolicy == "program" {
		t[held] = min(t[routing], optional.IfNaN(r.RouterQueueMs, 0))
		t[routing] -= t[held]
	}
	before.give(rest, before.leftMs)
	return t
}

func (s *remainder) onServer(c *rundir.LiveCall) {
	s.give(clientLag, c.LagMs)
	s.give(queue, c.ServerQueueMs)
	s.give(ownPrefill, c.ServerPrefillMs)
	if math.IsNaN(c.ServerQueueMs + c.ServerPrefillMs) {
		s.give(unreported, s.leftMs)
	}
}

func (s *remainder) simulated(r *rundir.Record) {
	early := reservedFirstMs(r)
	s.give(reserve, early)
	prefetchMs := optional.IfNaN(r.Tiers.PrefetchMs, 0) // it precedes the submission
	queuedLoadsMs := max(0, min(r.Tiers.LoadWaitMs-r.Tiers.ReloadWaitMs-prefetchMs, r.QueueMs))
	if m := r.Images; m != nil { // they precede the submission too
		s.give(ownImages, m.HostMs)
		s.give(imageQueue, m.QueueMs-m.HostMs)
	}
	s.give(routing, r.SubmitMs-r.ArrivalMs-early-prefetchMs-s.times[ownImages]-s.times[imageQueue])
	s.give(loads, prefetchMs+queuedLoadsMs)
	s.give(queue, r.QueueMs-queuedLoadsMs)
	if r.Handoff != nil {
		p := r.TTFTParts()
		s.give(reserve, p.Reserve)
		s.give(transfer, p.Transfer)
		s.give(decodeQueue, p.DecodeQueue)
		s.give(firstStep, p.FirstStep)
	}
	if !r.Split.Present || math.IsNaN(r.Split.OwnPrefillMs) {
		s.give(ownPrefill, r.PrefillMs)
		return
	}
	s.give(ownPrefill, r.Split.OwnPrefillMs)
	s.give(recompute, r.Split.RecomputeMs-s.times[recomputeLater])
	s.give(othersPrefill, r.PrefillMs-s.times[ownPrefill]-s.times[recompute])
}

// reservedFirstMs returns the wait for a decode rank's blocks if it came before the prefill, as under SGLang.
func reservedFirstMs(r *rundir.Record) float64 {
	if h := r.Handoff; h != nil && h.ReservedMs <= r.SubmitMs {
		return max(0, h.ReservedMs-r.ArrivalMs-optional.IfNaN(r.RouterQueueMs, 0))
	}
	return 0
}

// loadInPass moves the time of a load from the call's prefill to its loads, if the passes waited for it: they
// take the longer of their compute time and their loads.
func (c *Call) loadInPass(ms float64) {
	t := &c.times
	hiddenByCompute := ms < 0.9*t[ownPrefill]
	if hiddenByCompute {
		return
	}
	prefill := remainder{t, t[ownPrefill] + t[othersPrefill]}
	t[ownPrefill] = 0
	t[othersPrefill] = 0
	c.inPassMs = min(ms, prefill.leftMs)
	if c.inPassMs > t[loads] {
		c.source = tier.Host
	}
	prefill.give(loads, ms)
	prefill.give(othersPrefill, prefill.leftMs)
}

// add adds other[first:end] × factor to t.
func (t *times) add(other *times, first, end part, factor float64) {
	for p := first; p < end; p++ {
		t[p] += float64(other[p] * factor)
	}
}

// withRepeats returns the call's times with its own prefill split by tokens into new and repeated.
func (c *Call) withRepeats() *times {
	t := c.times
	t[missedCache] = float64(t[ownPrefill] * (float64(c.evicted+c.elsewhere) / c.computed()))
	t[ownPrefill] -= t[missedCache]
	return &t
}

// Latency divides one latency of the calls or tasks that missed its bound.
type Latency struct {
	Missed int64   `json:"missed"`
	MeanMs float64 `json:"mean_ms"`
	Parts  Parts   `json:"parts"` // their sum is MeanMs

	heading string // such as "TTFT above 2 s"
	unit    string // request or task
}

// Part is the mean time of one part.
type Part struct {
	Key, Words string
	Ms         float64
}

// Parts lists the parts that took time, the longest first. In JSON it is an object of times.
type Parts []Part

// MarshalJSON implements [json.Marshaler].
func (parts Parts) MarshalJSON() ([]byte, error) {
	object := study.Object{}
	for _, p := range parts {
		ms, err := json.Marshal(p.Ms)
		if err != nil {
			return nil, err
		}
		object = append(object, study.Member{Key: p.Key, Value: ms})
	}
	return object.MarshalJSON()
}

// list turns the sum of n times into parts.
func (t *times) list(n int64) (parts Parts, totalMs float64) {
	const leastMs = 1e-6 // times are whole nanoseconds
	for p, sum := range t {
		name, ms := partNames[p], sum/float64(max(n, 1))
		totalMs += ms
		if same := slices.IndexFunc(parts, func(o Part) bool { return o.Key == name.key }); same >= 0 {
			parts[same].Ms += ms
		} else if ms >= leastMs {
			parts = append(parts, Part{name.key, name.many, ms})
		}
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Compare(b.Ms, a.Ms) })
	return parts, totalMs
}

// partsOf returns the parts of a call's TTFT, TPOT or E2E. gaps is the number of its output tokens minus one.
func (t *times) partsOf(b bound, gaps float64) (of times) {
	switch b {
	case ttft:
		of.add(t, routing, decode, 1)
	case tpot:
		of.add(t, decode, tools, 1/gaps)
	default:
		of = *t
	}
	return of
}

var boundNames = [bounds]string{"TTFT", "TPOT", "E2E"}

// latency divides a latency of the calls that missed its bound.
func (r *Run) latency(b bound) *Latency {
	l := &Latency{unit: "request"}
	var sum times
	var limits []float64
	for _, c := range r.calls {
		if !c.missed[b] {
			continue
		}
		l.Missed++
		own := c.withRepeats().partsOf(b, c.gaps())
		sum.add(&own, routing, partCount, 1)
		limits = lists.AppendMissing(limits, c.limitMs(b))
	}
	l.Parts, l.MeanMs = sum.list(l.Missed)
	l.heading = boundNames[b] + " above the SLO of their class"
	if len(limits) == 1 {
		l.heading = boundNames[b] + " above " + formatLimit(limits[0])
	}
	for i, p := range l.Parts {
		if r.Live() && p.Key == partNames[ownPrefill].key {
			l.Parts[i].Words = "Their new prompt tokens were prefilled, beside any other prompts."
		}
		if r.Live() && p.Key == partNames[decode].key {
			l.Parts[i].Words = "They were decoded, and other prompts may have interrupted them."
		}
	}
	return l
}

// Lines returns a heading and a line for each part that shows, or nothing if there was no miss.
func (l *Latency) Lines() []string {
	if l == nil || l.Missed == 0 {
		return nil
	}
	heading := fmt.Sprintf("%s: %s, %s on average", l.heading, human.Counted(l.Missed, l.unit), inUnitOf(l.MeanMs, l.MeanMs))
	return append([]string{heading}, l.Parts.lines(l.MeanMs)...)
}

// TimeColumns is the width of the time in the line of a part.
const TimeColumns = 12

func (parts Parts) lines(totalMs float64) (lines []string) {
	const leastShare = 0.002
	for _, p := range parts {
		if p.Ms >= leastShare*totalMs {
			lines = append(lines, fmt.Sprintf("%*s  %s", TimeColumns-2, inUnitOf(p.Ms, totalMs), p.Words))
		}
	}
	return lines
}

// OfRequest returns the lines that divide the TTFT and the TPOT of one completed request.
func OfRequest(r *rundir.Record) (first, later []string) {
	t := divide(r)
	lines := func(b bound) []string {
		of := t.partsOf(b, float64(max(1, r.OutputTokens-1)))
		var parts Parts
		totalMs := 0.0
		for p, ms := range of {
			if ms > 0 {
				parts = append(parts, Part{Words: partNames[p].one, Ms: ms})
				totalMs += ms
			}
		}
		if parts == nil {
			return nil
		}
		return append([]string{boundNames[b] + ": " + inUnitOf(totalMs, totalMs)}, parts.lines(totalMs)...)
	}
	return lines(ttft), lines(tpot)
}

// inUnitOf formats a part with the unit and the decimals of its whole.
func inUnitOf(ms, wholeMs float64) string {
	const longMs = 100_000
	if wholeMs >= longMs {
		return human.Fixed(ms/1000, 1) + " s"
	}
	return human.Fixed(ms, human.Decimals(wholeMs)) + " ms"
}

// formatLimit formats a bound without trailing zeros.
func formatLimit(ms float64) string {
	if ms >= 1000 {
		return human.Short(ms/1000) + " s"
	}
	return human.Short(ms) + " ms"
}
