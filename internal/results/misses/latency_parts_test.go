package misses

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// simulatedRecord returns a simulated call that arrived at 1,000 ms and had its three tokens from 2,000 to 2,600.
func simulatedRecord(submitMs, queueMs, prefillMs float64) *rundir.Record {
	r := &rundir.Record{QueueMs: queueMs, PrefillMs: prefillMs, E2EMs: 1600}
	r.Row = metrics.Row{
		ArrivalMs:    1000,
		SubmitMs:     submitMs,
		AdmitMs:      submitMs + queueMs,
		FirstMs:      2000,
		LastMs:       2600,
		EndMs:        2600,
		InputTokens:  100,
		OutputTokens: 3,
		Admissions:   1,
	}
	return r
}

func TestALatencyIsDividedIntoPartsThatAddUp(t *testing.T) {
	r := simulatedRecord(1100, 400, 490)
	expect.Same(t, "plain", splitLatency(r),
		partTimes{partRouting: 100, partQueue: 400, partOwnPrefill: 490, partRest: 10, partDecode: 600})

	r.Tiers = metrics.Tiers{PrefetchMs: 30, LoadWaitMs: 100, ReloadWaitMs: 20}
	r.Split.Present = true
	r.Split.OwnPrefillMs, r.Split.DecodeMs = 200, 350
	expect.Same(t, "with loads and other prompts", splitLatency(r),
		partTimes{
			partRouting:       70,
			partKVLoads:       80,
			partQueue:         350,
			partOwnPrefill:    200,
			partOthersPrefill: 290,
			partRest:          10,
			partDecode:        350,
			partInterruptions: 250,
		})

	r.Split.RecomputeMs = 300
	expect.Same(t, "recomputed on both sides", splitLatency(r),
		partTimes{
			partRouting:        70,
			partKVLoads:        80,
			partQueue:          350,
			partOwnPrefill:     200,
			partRecompute:      50,
			partOthersPrefill:  240,
			partRest:           10,
			partDecode:         350,
			partRecomputeLater: 250,
		})

	r = simulatedRecord(1100, 100, 200)
	r.Handoff = &metrics.Handoff{HeldMs: 1400, ReservedMs: 1450, ActivatedMs: 1700, DecodeAdmitMs: 1990}
	expect.Same(t, "handed off", splitLatency(r), partTimes{
		partRouting:     100,
		partQueue:       100,
		partOwnPrefill:  200,
		partReserve:     50,
		partTransfer:    250,
		partDecodeQueue: 290,
		partFirstStep:   10,
		partDecode:      600,
	})

	r.Handoff.ReservedMs = 1100
	r.RouterQueueMs = 30
	expect.Same(t, "reserved first", splitLatency(r), partTimes{
		partRouting:     30,
		partQueue:       100,
		partOwnPrefill:  200,
		partReserve:     70,
		partTransfer:    300,
		partDecodeQueue: 290,
		partFirstStep:   10,
		partDecode:      600,
	})

	first, later := OfRequest(simulatedRecord(1000, 999, 1))
	expect.Same(t, "one request", strings.Fields(strings.Join(append(first, later...), " ")), "[TTFT: 1,000 ms 999 ms waiting in the queue TPOT: 300 ms 300 ms decode]")

	expect.Equal(t, "a part of a long time", inUnitOf(2500, 100_000), "2.5 s")
	expect.Equal(t, "a limit under a second", formatLimit(999), "999 ms")
	expect.Equal(t, "a limit over a second", formatLimit(1500), "1.5 s")
}

func TestALoadCountsOnlyIfThePassWaitedForIt(t *testing.T) {
	for blocks, want := range map[int32]partTimes{
		89:  {partOwnPrefill: 100, partOthersPrefill: 50},
		90:  {partKVLoads: 90, partOthersPrefill: 60},
		200: {partKVLoads: 150},
	} {
		r := newRun()
		c := r.addTimedCall(0, 0, 0, 100, 0)
		c.partsMs[partOthersPrefill] = 50
		c.hostBlocks = 2 * blocks

		r.SetLimits(0, metrics.Aggregated, Limits{LoadMs: 0.5})

		expect.Equal(t, blocks, c.partsMs, want)
		expect.Equal(t, blocks, c.inPassLoadMs, want[partKVLoads])
		expect.Equal(t, blocks, c.loadTier == tier.Host, blocks >= 90)
	}

	c := &Call{Input: 100, cachedTokens: 20, evictedTokens: 15, elsewhereTokens: 5, partsMs: partTimes{partOwnPrefill: 400}}
	expect.Same(t, "a quarter was computed before", *c.partsWithRepeatedPrefill(), partTimes{partOwnPrefill: 300, partMissedCache: 100})
	expect.Same(t, "reusable", c.Reusable(), 40)
}

func TestACallWaitedLongestForTheTierWithMostOfItsBlocks(t *testing.T) {
	for _, c := range []struct {
		tiers metrics.Tiers
		want  tier.Tier
		host  int32
	}{
		{tiers: metrics.Tiers{L0: 9, L1: -1}, want: tier.Device, host: 0},
		{
			tiers: metrics.Tiers{L0: 9, L1: 2, Remote: 2, Storage: 1, LoadWaitMs: 10, PrefetchMs: 5},
			want:  tier.Host,
			host:  3,
		},
		{tiers: metrics.Tiers{L1: 2, Remote: 3}, want: tier.Remote, host: 2},
		{
			tiers: metrics.Tiers{L1: 2, LoadWaitMs: 10, PrefetchMs: 6},
			want:  tier.Store,
			host:  2,
		},
	} {
		row := simulatedRecord(1000, 0, 0)
		row.Tiers = c.tiers

		call := newRun().newCall(row)

		expect.Equal(t, c, call.loadTier, c.want)
		expect.Equal(t, c, call.hostBlocks, c.host)
		expect.Equal(t, c, call.cachedTokens, 0)
	}
}

func TestACallIsJudgedOnlyByWhatTheWindowAndTheLogShow(t *testing.T) {
	sla := metrics.SLA{TTFTMs: new(999.0), ITLMs: new(300.0), E2EMs: new(1599.0)}
	both := [numBounds]bool{boundTTFT: true, boundE2E: true}

	// The call gets its first token at 2,000 ms, and ends at 2,600 ms.
	for window, want := range map[metrics.Measurement][numBounds]bool{
		{Windowed: true, StartMs: 1999, EndMs: 2000}:                    both,
		{Windowed: true, StartMs: 2000, EndMs: 2600}:                    {},
		{Windowed: true, EndMs: 1999}:                                   {},
		{Windowed: true, StartMs: 1999, EndMs: 2600, CountsByEnd: true}: both,
		{Windowed: true, StartMs: 2000, EndMs: 2600, CountsByEnd: true}: {boundE2E: true},
		{Windowed: true, EndMs: 2599, CountsByEnd: true}:                {},
	} {
		c := &Call{slo: &sla}
		c.checkSLO(simulatedRecord(1000, 0, 0), &window)
		expect.Same(t, window, c.missedBounds, want)
	}

	// Without a first token, an E2E of 1,600 ms shows a TTFT within that, and a TPOT within half of it.
	for limits, unchecked := range map[[2]float64]int{
		{1600, 800}: 0,
		{1599, 800}: 1,
		{1600, 799}: 1,
	} {
		r := newRun()
		row := simulatedRecord(1000, 0, 0)
		row.FirstMs = math.NaN()

		left := r.checkableBounds(metrics.SLA{
			TTFTMs: &limits[0],
			ITLMs:  &limits[1],
			E2EMs:  sla.E2EMs,
		}, row)

		expect.Equal(t, limits, r.NumUnchecked(), unchecked)
		expect.Equal(t, limits, *left == metrics.SLA{E2EMs: sla.E2EMs}, true)
	}
}

func TestWaitsBeforeTheSubmissionAreNotRouting(t *testing.T) {
	r := simulatedRecord(1500, 0, 500)
	r.Images = &metrics.Images{QueueMs: 300, HostMs: 100}
	expect.Same(t, "images", splitLatency(r),
		partTimes{partRouting: 200, partOwnImages: 100, partImageQueue: 200, partOwnPrefill: 500, partDecode: 600})

	r = simulatedRecord(1500, 0, 500)
	r.RouterQueueMs = 400
	expect.Same(t, "a built-in router", splitLatency(r), partTimes{partRouting: 500, partOwnPrefill: 500, partDecode: 600})

	r.LocalPolicy = "program"
	expect.Same(t, "a policy program", splitLatency(r),
		partTimes{partRouting: 100, partRouterHold: 400, partOwnPrefill: 500, partDecode: 600})

	run := newRun()
	run.Info.Policy = &rundir.Policy{}
	expect.Same(t, "its delay is all but its queue", run.newCall(r).policyDelayMs, 100)
}

func TestAServerThatReportsNoTimesLeavesThemUnreported(t *testing.T) {
	r := simulatedRecord(1000, 0, 0)
	r.RouterQueueMs = 5
	r.Live = &rundir.LiveCall{LagMs: 10, ServerQueueMs: 100, ServerPrefillMs: 200}
	expect.Same(t, "reported", splitLatency(r),
		partTimes{partRouterHold: 5, partClientLag: 10, partQueue: 100, partOwnPrefill: 200, partRest: 685, partDecode: 600})

	r.Live.ServerQueueMs = math.NaN()
	expect.Same(t, "no queue", splitLatency(r),
		partTimes{partRouterHold: 5, partClientLag: 10, partOwnPrefill: 200, partUnreported: 785, partDecode: 600})

	log := newRun()
	log.Info.Kind = rundir.KindLive
	expect.Same(t, "a log",
		log.newCall(simulatedRecord(1000, 0, 0)).partsMs,
		partTimes{partUnreported: 1000, partDecode: 600})
}

func TestPartsWithOneKeyKeepTheirWordsAndMergeOnlyInJSON(t *testing.T) {
	sum := partTimes{partOthersPrefill: 100, partInterruptions: 900}

	parts, totalMs := sum.meanParts(1)
	encoded, err := json.Marshal(parts)

	expect.NoError(t, err)
	expect.Says(t, "after the first token", parts.lines(totalMs), "900 ms  stalls for other requests' prefills")
	expect.Says(t, "before it", parts.lines(totalMs), "100 ms  work for other requests during the prefill")
	expect.Equal(t, "JSON", string(encoded), `{"others_prefill":1000}`)
}

func TestPartsWithTheSameWordsAreListedTogether(t *testing.T) {
	sum := partTimes{partRecompute: 2, partRecomputeLater: 4, partQueue: 20, partKVLoads: 2e-6, partRest: 1e-6}

	parts, _ := sum.meanParts(2)
	var got []string
	for _, p := range parts {
		got = append(got, fmt.Sprint(p.Key, " ", p.Ms))
	}
	expect.Same(t, "means down to a nanosecond", got, "[queue 10 recompute 3 loads 1e-06]")

	lines := Parts{{Words: "Shown.", Ms: 2}, {Words: "Too short.", Ms: 1.9}}.lines(1000)
	expect.Same(t, "lines from 0.2 %", fmt.Sprintf("%q", lines), `["      2 ms  Shown."]`)
	expect.Same(t, "a second", formatLimit(1000), "1 s")
}

func TestAServersPhasesMayIncludeOtherPrompts(t *testing.T) {
	for kind, want := range map[string]string{
		"":              "[waiting in the queue decode prefill of new tokens]",
		rundir.KindLive: "[waiting in the queue decode, including any stalls for other requests' prefills prefill of new tokens, including any delay from other requests]",
	} {
		r := newRun()
		r.Info.Kind = kind
		r.Target.E2EMs = new(500.0)
		r.addTimedCall(0, 0, 300, 100, 20)

		var words []string
		for _, p := range r.Explain(r.Misses()).E2E.Parts {
			words = append(words, p.Words)
		}

		expect.Same(t, kind, words, want)
		expect.Same(t, "no miss has no lines", len(r.latencyBreakdown(boundTTFT).Lines()), 0)
	}
}
