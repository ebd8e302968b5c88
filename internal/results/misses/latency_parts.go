package misses

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// latencyPart is a part of a latency (docs/outputs.md), in the order of a call's life.
type latencyPart uint8

const (
	partRouting latencyPart = iota
	partClientLag
	partRetries // from the first attempt to the last
	partImageQueue
	partOwnImages
	partAdapterSlot
	partQueue
	partKVLoads
	partOwnPrefill
	partMissedCache
	partOthersPrefill
	partRecompute
	partReserve
	partTransfer
	partDecodeQueue
	partFirstStep
	partRouterHold // held by a policy program, before the routing
	partHiddenReasoning
	partUnstreamed // before the first chunk of a stream that has a ceiling, and no count of hidden reasoning
	partUnreported // at a server that says nothing of its queue
	partRest

	partDecode // the first part after the first token
	partInterruptions
	partRecomputeLater

	partTools // partTools and partPauses belong to tasks, not to calls
	partPauses
	partCount
)

// partNames holds the key of each part, and a noun phrase for it. Parts on both sides of the first token may share a
// key.
var partNames = [partCount]struct{ key, words string }{
	partRouting:         {"routing", "tokenization and dispatch"},
	partClientLag:       {"routing", "late sending by the client"},
	partRetries:         {"routing", "failed attempts and waits to retry"},
	partHiddenReasoning: {"rest", "reasoning that was not streamed (estimated from the TPOT)"},
	partUnstreamed:      {"rest", "waiting for the first chunk (perhaps hidden reasoning or a buffer)"},
	partImageQueue:      {"image_queue", "waiting while the CPU preprocessed other images"},
	partAdapterSlot:     {"adapter_slots", "waiting for a LoRA adapter slot"},
	partOwnImages:       {"own_images", "image preprocessing on the CPU"},
	partQueue:           {"queue", "waiting in the queue"},
	partKVLoads:         {"loads", "loading of cached KV blocks"},
	partOwnPrefill:      {"own_prefill", "prefill of new tokens"},
	partMissedCache:     {"missed_cache", "prefill of prefixes that missed the cache"},
	partOthersPrefill:   {"others_prefill", "work for other requests during the prefill"},
	partRecompute:       {"recompute", "preemption and recomputation"},
	partReserve:         {"reserve", "waiting for KV blocks in the decode pool"},
	partTransfer:        {"transfer", "KV transfer to the decode pool"},
	partDecodeQueue:     {"decode_queue", "waiting in the queue of the decode pool"},
	partFirstStep:       {"first_step", "first step in the decode pool"},
	partRouterHold:      {"held", "waiting at the router"},
	partUnreported:      {"rest", "time at the server, which reports no queue time"},
	partRest:            {"rest", "time between forward passes or on the network"},
	partDecode:          {"decode", "decode"},
	partInterruptions:   {"others_prefill", "stalls for other requests' prefills"},
	partRecomputeLater:  {"recompute", "preemption and recomputation"},
	partTools:           {"tools", "tool runs"},
	partPauses:          {"pauses", "think time"},
}

// partTimes holds the ms that a call spent in each part. They add up to its E2E.
type partTimes [partCount]float64

// timeSplitter assigns the time that is left of a latency to its parts. Logged durations may overlap, so each part gets
// at most what is left, and the parts add up to the latency.
type timeSplitter struct {
	*partTimes
	leftMs float64
}

func (s *timeSplitter) assign(p latencyPart, ms float64) {
	ms = min(max(optional.IfNaN(ms, 0), 0), s.leftMs)
	s.partTimes[p] += ms
	s.leftMs -= ms
}

// splitLatency divides the E2E of a completed call into its parts.
func splitLatency(row *rundir.Record) (times partTimes) {
	firstMs := optional.IfNaN(row.FirstMs, row.EndMs)
	beforeFirstToken := timeSplitter{&times, firstMs - row.ArrivalMs}
	afterFirstToken := timeSplitter{&times, optional.IfNaN(row.LastMs, row.EndMs) - firstMs}

	// Split the time after the first token first. The TTFT then gets only the recomputation that did not fit there.
	if row.Split.Present && !math.IsNaN(row.Split.DecodeMs) {
		afterFirstToken.assign(partDecode, row.Split.DecodeMs)
		afterFirstToken.assign(partRecomputeLater, row.Split.RecomputeMs)
		afterFirstToken.assign(partInterruptions, afterFirstToken.leftMs)
	}
	afterFirstToken.assign(partDecode, afterFirstToken.leftMs)

	if row.Live != nil {
		beforeFirstToken.assign(partRouterHold, row.RouterQueueMs)
		beforeFirstToken.assignLiveParts(row)
	} else {
		beforeFirstToken.assignUnstreamed(row)
		beforeFirstToken.assignSimulatedParts(row)
	}
	if row.Live == nil && row.LocalPolicy == "program" {
		times[partRouterHold] = min(times[partRouting], optional.IfNaN(row.RouterQueueMs, 0))
		times[partRouting] -= times[partRouterHold]
	}

	beforeFirstToken.assign(partRest, beforeFirstToken.leftMs)
	return times
}

func (s *timeSplitter) assignLiveParts(row *rundir.Record) {
	c := row.Live
	s.assign(partClientLag, c.LagMs)
	if c.Attempts > 1 {
		s.assign(partRetries, row.SubmitMs-row.ArrivalMs-s.partTimes[partRouterHold]-s.partTimes[partClientLag])
	}

	s.assign(partQueue, c.ServerQueueMs)
	s.assign(partOwnPrefill, c.ServerPrefillMs)
	s.assignUnstreamed(row)
	if math.IsNaN(c.ServerQueueMs + c.ServerPrefillMs) {
		s.assign(partUnreported, s.leftMs)
	}
}

func (s *timeSplitter) assignUnstreamed(row *rundir.Record) {
	part := partUnstreamed
	if row.HiddenTokens > 0 && row.Row.TPOTMs() > 0 {
		part = partHiddenReasoning
	}
	s.assign(part, metrics.UnstreamedMs(row.Row.TTFTMs(), row.Row.TPOTMs(), row.TPOTCeilingMs, float64(row.HiddenTokens)))
}

func (s *timeSplitter) assignSimulatedParts(row *rundir.Record) {
	reserveMs := reservedFirstMs(row)
	s.assign(partReserve, reserveMs)

	// A prefetch and the preprocessing of images precede the submission, so they are taken out of the routing time.
	prefetchMs := optional.IfNaN(row.Tiers.PrefetchMs, 0)
	queuedLoadsMs := max(0, min(row.Tiers.LoadWaitMs-row.Tiers.ReloadWaitMs-prefetchMs, row.QueueMs))
	if m := row.Images; m != nil {
		s.assign(partOwnImages, m.HostMs)
		s.assign(partImageQueue, m.QueueMs-m.HostMs)
	}
	s.assign(partRouting,
		row.SubmitMs-row.ArrivalMs-reserveMs-prefetchMs-s.partTimes[partOwnImages]-s.partTimes[partImageQueue])
	s.assign(partKVLoads, prefetchMs+queuedLoadsMs)
	s.assign(partAdapterSlot, min(row.AdapterWaitMs, row.QueueMs-queuedLoadsMs))
	s.assign(partQueue, row.QueueMs-queuedLoadsMs-s.partTimes[partAdapterSlot])

	if row.Handoff != nil {
		p := row.TTFTParts()
		s.assign(partReserve, p.Reserve)
		s.assign(partTransfer, p.Transfer)
		s.assign(partDecodeQueue, p.DecodeQueue)
		s.assign(partFirstStep, p.FirstStep)
	}

	if !row.Split.Present || math.IsNaN(row.Split.OwnPrefillMs) {
		s.assign(partOwnPrefill, row.PrefillMs)
		return
	}
	s.assign(partOwnPrefill, row.Split.OwnPrefillMs)
	s.assign(partRecompute, row.Split.RecomputeMs-s.partTimes[partRecomputeLater])
	s.assign(partOthersPrefill, row.PrefillMs-s.partTimes[partOwnPrefill]-s.partTimes[partRecompute])
}

// reservedFirstMs returns the wait for a decode rank's blocks if it came before the prefill, as under SGLang.
func reservedFirstMs(row *rundir.Record) float64 {
	if h := row.Handoff; h != nil && h.ReservedMs <= row.SubmitMs {
		return max(0, h.ReservedMs-row.ArrivalMs-optional.IfNaN(row.RouterQueueMs, 0))
	}
	return 0
}

// moveLoadOutOfPrefill reassigns up to loadMs from the call's prefill to its KV loads, unless computation hid the load.
// A pass takes the longer of its compute time and its load time.
func (c *Call) moveLoadOutOfPrefill(loadMs float64) {
	t := &c.partsMs
	hiddenByCompute := loadMs < 0.9*t[partOwnPrefill]
	if hiddenByCompute {
		return
	}

	prefill := timeSplitter{t, t[partOwnPrefill] + t[partOthersPrefill]}
	t[partOwnPrefill] = 0
	t[partOthersPrefill] = 0
	c.inPassLoadMs = min(loadMs, prefill.leftMs)
	if c.inPassLoadMs > t[partKVLoads] {
		c.loadTier = tier.Host
	}
	prefill.assign(partKVLoads, loadMs)
	prefill.assign(partOthersPrefill, prefill.leftMs)
}

func (t *partTimes) add(other *partTimes, first, end latencyPart, factor float64) {
	for p := first; p < end; p++ {
		t[p] += float64(other[p] * factor)
	}
}

// partsWithRepeatedPrefill returns a copy of the call's parts in which the prefill of repeated tokens has moved from
// partOwnPrefill to partMissedCache, in proportion to the tokens.
func (c *Call) partsWithRepeatedPrefill() *partTimes {
	t := c.partsMs
	t[partMissedCache] = float64(t[partOwnPrefill] * (float64(c.evictedTokens+c.elsewhereTokens) / c.computedTokens()))
	t[partOwnPrefill] -= t[partMissedCache]
	return &t
}

// Latency is the breakdown of one latency, averaged over the calls or tasks that missed its bound. Without an SLO,
// it is averaged over all that were measured.
type Latency struct {
	Missed int64   `json:"missed"`
	MeanMs float64 `json:"mean_ms"`
	Parts  Parts   `json:"parts"` // their sum is MeanMs

	numAveraged  int64
	isOnlyInJSON bool
	heading      string // such as "TTFT above 2 s"
	unit         string // request or task
}

// Part is the mean time of one part of a latency. Words is the noun phrase that describes the part to the user.
type Part struct {
	Key, Words string
	Ms         float64
}

// Parts lists the parts of a latency. In JSON it is an object of times, in which parts with the same key are merged.
type Parts []Part

// MarshalJSON implements [json.Marshaler].
func (parts Parts) MarshalJSON() ([]byte, error) {
	var merged Parts
	for _, p := range parts {
		if i := slices.IndexFunc(merged, func(o Part) bool { return o.Key == p.Key }); i >= 0 {
			merged[i].Ms += p.Ms
		} else {
			merged = append(merged, p)
		}
	}

	object := study.Object{}
	for _, p := range merged {
		ms, err := json.Marshal(p.Ms)
		if err != nil {
			return nil, err
		}
		object = append(object, study.Member{Key: p.Key, Value: ms})
	}
	return object.MarshalJSON()
}

// meanParts turns times that were summed over n calls or tasks into means, the longest first.
// Parts with the same words are merged.
func (t *partTimes) meanParts(n int64) (parts Parts, totalMs float64) {
	const minMs = 1e-6 // times are whole nanoseconds
	for p, sum := range t {
		name, ms := partNames[p], sum/float64(max(n, 1))
		totalMs += ms

		if i := slices.IndexFunc(parts, func(o Part) bool { return o.Words == name.words }); i >= 0 {
			parts[i].Ms += ms
		} else if ms >= minMs {
			parts = append(parts, Part{name.key, name.words, ms})
		}
	}

	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Compare(b.Ms, a.Ms) })
	return parts, totalMs
}

// partsOf returns the parts of a call's TTFT, TPOT or E2E. gaps is the number of its output tokens minus one.
func (t *partTimes) partsOf(b latencyBound, gaps float64) (parts partTimes) {
	switch b {
	case boundTTFT:
		parts.add(t, partRouting, partDecode, 1)
	case boundTPOT:
		parts.add(t, partDecode, partTools, 1/gaps)
	default:
		parts = *t
	}
	return parts
}

var boundNames = [numBounds]string{"TTFT", "TPOT", "E2E"}

// latencyBreakdown returns the mean parts of a latency, over the calls that missed its bound.
func (r *Run) latencyBreakdown(b latencyBound) *Latency {
	latency := r.meanLatency(b, func(c *Call) bool { return c.missedBounds[b] })

	var limits []float64
	for _, c := range r.calls {
		if c.missedBounds[b] {
			latency.Missed++
			limits = lists.AppendMissing(limits, c.limitMs(b))
		}
	}
	latency.heading = boundNames[b] + " above the SLO of their class"
	if len(limits) == 1 {
		latency.heading = boundNames[b] + " above " + formatLimit(limits[0])
	}
	if b == boundTPOT && r.examinesGaps() {
		latency.heading = "The highest TPOTs"
	}
	return latency
}

// meanLatency returns the mean parts of a latency, over the timed calls that isIncluded accepts.
func (r *Run) meanLatency(b latencyBound, isIncluded func(*Call) bool) *Latency {
	latency := &Latency{heading: boundNames[b], unit: "request"}
	var sum partTimes
	for _, c := range r.calls {
		if isIncluded(c) && !c.isUntimed[b] {
			latency.numAveraged++
			callParts := c.partsWithRepeatedPrefill().partsOf(b, c.numTokenGaps())
			sum.add(&callParts, partRouting, partCount, 1)
		}
	}
	latency.Parts, latency.MeanMs = sum.meanParts(latency.numAveraged)

	// A live server does not separate the time of other requests' prompts.
	for i, p := range latency.Parts {
		if r.Live() && p.Key == partNames[partOwnPrefill].key {
			latency.Parts[i].Words = "prefill of new tokens, including any delay from other requests"
		}
		if r.Live() && p.Key == partNames[partDecode].key {
			latency.Parts[i].Words = "decode, including any stalls for other requests' prefills"
		}
	}
	return latency
}

// Lines returns a heading and a line for each part that is not negligible, or nil if nothing was averaged.
func (l *Latency) Lines() []string {
	if l == nil || l.numAveraged == 0 {
		return nil
	}
	heading := fmt.Sprintf("%s: %s, %s on average",
		l.heading, human.Counted(l.numAveraged, l.unit), inUnitOf(l.MeanMs, l.MeanMs))
	return append([]string{heading}, l.Parts.lines(l.MeanMs)...)
}

// TimeColumns is the number of screen columns before the description in a part's line.
const TimeColumns = 12

func (parts Parts) lines(totalMs float64) (lines []string) {
	const minFraction = 0.002
	for _, p := range parts {
		if p.Ms >= minFraction*totalMs {
			lines = append(lines, fmt.Sprintf("%*s  %s", TimeColumns-2, inUnitOf(p.Ms, totalMs), p.Words))
		}
	}
	return lines
}

// OfRequest returns the lines that break down the TTFT and the TPOT of one completed request.
func OfRequest(r *rundir.Record) (ttftLines, tpotLines []string) {
	lines := func(b latencyBound) []string {
		parts, totalMs := partsOfRequest(r, b)
		if parts == nil {
			return nil
		}
		return append([]string{boundNames[b] + ": " + inUnitOf(totalMs, totalMs)}, parts.lines(totalMs)...)
	}
	return lines(boundTTFT), lines(boundTPOT)
}

// LongestTTFTPart returns the part that took most of a completed request's TTFT. It is zero if there is only one.
func LongestTTFTPart(r *rundir.Record) Part {
	parts, _ := partsOfRequest(r, boundTTFT)
	if len(parts) < 2 {
		return Part{}
	}
	return slices.MaxFunc(parts, func(a, b Part) int { return cmp.Compare(a.Ms, b.Ms) })
}

// partsOfRequest returns the parts of one latency of a completed request, in the order of its life.
func partsOfRequest(r *rundir.Record, b latencyBound) (parts Parts, totalMs float64) {
	times := splitLatency(r)
	for p, ms := range times.partsOf(b, float64(max(1, r.OutputTokens-r.HiddenTokens-1))) {
		words := partNames[p].words
		if latencyPart(p) == partOwnPrefill { // a record does not say which of its tokens were new
			words = "its own prefill"
		}

		if ms > 0 {
			parts = append(parts, Part{Words: words, Ms: ms})
			totalMs += ms
		}
	}
	return parts, totalMs
}

// inUnitOf formats a part with the unit and the decimals of its total.
func inUnitOf(ms, totalMs float64) string {
	const longMs = 100_000
	if totalMs >= longMs {
		return human.Fixed(ms/1000, 1) + " s"
	}
	return human.Fixed(ms, human.Decimals(totalMs)) + " ms"
}

// formatLimit formats a bound without trailing zeros.
func formatLimit(ms float64) string {
	if ms >= 1000 {
		return human.Short(ms/1000) + " s"
	}
	return human.Short(ms) + " ms"
}
