package misses

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// newRun returns an empty simulation whose SLO is a TTFT of 1 s and a TPOT of 50 ms.
func newRun() *Run {
	return &Run{
		Run:    &rundir.Run{},
		Target: &metrics.SLA{TTFTMs: new(1000.0), ITLMs: new(50.0)},
	}
}

// addTimedCall gives a run a call of 100 prompt tokens and 11 output tokens on an instance.
func (r *Run) addTimedCall(instance int32, arrivalMs, queueMs, prefillMs, tpotMs float64) *Call {
	rank := r.fleet.ensureRank(poolKey{}, instance, 0)
	c := &Call{
		Input:       100,
		Output:      11,
		prefillRank: rank,
		decodeRank:  rank,
		arrivalMs:   arrivalMs,
		admitMs:     arrivalMs + queueMs,
		isMeasured:  true,
		slo:         r.Target,
	}
	c.firstTokenMs = c.admitMs + prefillMs
	c.prefillEndMs = c.firstTokenMs
	c.endMs = c.firstTokenMs + 10*tpotMs
	c.partsMs = partTimes{partQueue: queueMs, partOwnPrefill: prefillMs, partDecode: 10 * tpotMs}
	c.missedBounds = [numBounds]bool{
		boundTTFT: c.ttftMs() > c.limitMs(boundTTFT),
		boundTPOT: tpotMs > c.limitMs(boundTPOT),
		boundE2E:  c.endMs-arrivalMs > c.limitMs(boundE2E),
	}

	r.calls = append(r.calls, c)
	return c
}

// handOff moves a call's decoding to another pool, after a transfer and a wait.
func (r *Run) handOff(c *Call, transferMs, queueMs float64) {
	c.decodeRank = r.fleet.ensureRank(poolKey{role: metrics.DecodePool}, 0, 0)
	c.partsMs[partTransfer], c.partsMs[partDecodeQueue] = transferMs, queueMs
	c.firstTokenMs += transferMs + queueMs
	c.decodeAdmitMs = c.firstTokenMs
	c.endMs += transferMs + queueMs
	c.missedBounds[boundTTFT] = c.ttftMs() > 1000
}

// causesOf examines the first call of a run, which alone would have a TTFT of 100 ms and a TPOT of 10. For each of its
// delays, it prints the causes, the number of the limit that held the call back, and the pool's role.
func causesOf(r *Run) string {
	m := &Miss{Call: r.calls[0], LoneTTFTMs: 100, LoneTPOTMs: 10}
	var all []string
	for _, d := range r.newCauseTester([]*Miss{m}, false).delaysOf(m) {
		all = append(all, fmt.Sprint(d.causes, d.limit, d.rank.pool.role))
	}
	return strings.Join(all, "; ")
}

func TestEachCauseHoldsFromItsThreshold(t *testing.T) {
	// These calls are slow in their decodes too, so their rank has no time to spare.
	slow := func(r *Run) *Call { return r.addTimedCall(0, 0, 1100, 100, 30) }
	with := func(change func(*Run, *Call)) func(*Run) {
		return func(r *Run) { change(r, slow(r)) }
	}
	queuedBehind := func(n int, l Limits) func(*Run) {
		return func(r *Run) {
			r.addTimedCall(0, 100, 1100, 100, 20)
			for range n {
				r.addTimedCall(0, 0, 0, 10, 200).Output = 50 // with half of its output, it has 125 tokens
			}
			r.SetLimits(0, metrics.Aggregated, l)
		}
	}
	beside := func(here, there int) func(*Run) {
		return func(r *Run) {
			r.addTimedCall(0, 1, 1100, 100, 30)
			for i := range here + there {
				r.addTimedCall(int32(min(1, i/here)), 0, 0, 0, 10)
			}
			r.addTimedCall(2, 100, 0, 0, 10)
		}
	}
	decoding := func(queueMs, othersMs float64) func(*Run) {
		return func(r *Run) { r.addTimedCall(0, 0, queueMs, 100, 60).partsMs[partInterruptions] = othersMs }
	}
	loadingKV := func(queueMs, loadsMs float64) func(*Run) {
		return func(r *Run) { r.addTimedCall(0, 0, queueMs, 100, 30).partsMs[partKVLoads] = loadsMs }
	}
	missingCache := func(evicted, elsewhere int32) func(*Run) {
		return with(func(_ *Run, c *Call) {
			c.cachedTokens = 10
			c.evictedTokens, c.elsewhereTokens = evicted, elsewhere
		})
	}
	type phasesMs struct{ queue, prefill, tpot, transfer, decodeQueue float64 }
	handedOff := func(ms phasesMs) func(*Run) {
		return func(r *Run) {
			call := r.addTimedCall(0, 0, ms.queue, ms.prefill, ms.tpot)
			r.handOff(call, ms.transfer, ms.decodeQueue)
		}
	}

	const load = "[load] 0 aggregated"
	for i, c := range []struct {
		build func(*Run)
		want  string
	}{
		{func(r *Run) { slow(r) }, load},
		{with(func(_ *Run, c *Call) { c.partsMs[partClientLag] = 600 }), "[client_lag] 0 aggregated"},
		{with(func(_ *Run, c *Call) { c.partsMs[partClientLag] = 599 }), load},

		{with(func(_ *Run, c *Call) { c.policyDelayMs = 1001 }), "[held_back] 4 aggregated"},
		{with(func(_ *Run, c *Call) { c.policyDelayMs = 1000 }), load},
		{with(func(_ *Run, c *Call) { c.partsMs[partRouterHold] = 601 }), "[held_back] 4 aggregated"},
		{with(func(_ *Run, c *Call) { c.partsMs[partRouterHold] = 600 }), load},
		{with(func(r *Run, c *Call) {
			c.partsMs[partRouterHold] = 601
			r.strain = metrics.Peaked
		}), load},
		{func(r *Run) {
			r.addTimedCall(0, 0, 2900, 100, 30).policyDelayMs = 1500
		}, load},

		{with(func(_ *Run, c *Call) { c.lostInstance = true }), "[fault] 0 aggregated"},
		{with(func(r *Run, _ *Call) {
			r.faults = []faultPeriod{{1500, 9999}}
		}), "[fault] 0 aggregated"},
		{with(func(r *Run, _ *Call) {
			r.faults = []faultPeriod{{1501, 9999}}
		}), load},

		{with(func(_ *Run, c *Call) { c.partsMs[partKVLoads] = 400 }), "[slow_store] 0 aggregated"},
		{with(func(_ *Run, c *Call) { c.partsMs[partKVLoads] = 399 }), load},
		{loadingKV(1400, 500), "[slow_store] 0 aggregated"},
		{loadingKV(2900, 1499), load},
		{loadingKV(2900, 1500), "[slow_store] 0 aggregated"},
		{with(func(_ *Run, c *Call) { c.inPassLoadMs = 101 }), "[slow_store] 0 aggregated"},
		{with(func(_ *Run, c *Call) { c.inPassLoadMs = 100 }), load},
		{func(r *Run) {
			r.addTimedCall(0, 0, 1100, 75, 30).prefillRank.pool.StoreMs = 0.25
		}, "[slow_store] 0 aggregated"},
		{func(r *Run) {
			r.addTimedCall(0, 0, 1100, 76, 30).prefillRank.pool.StoreMs = 0.25
		}, load},

		{missingCache(15, 15), "[cache_too_small] 0 aggregated"},
		{missingCache(14, 16), "[cache_elsewhere] 0 aggregated"},
		{missingCache(14, 15), load},

		{queuedBehind(0, Limits{}), "[held_back] 0 aggregated"},
		{queuedBehind(3, Limits{MaxSeqs: 5, KVTokens: 1}), "[held_back] 2 aggregated"},
		{queuedBehind(3, Limits{MaxSeqs: 6, KVTokens: 600}), "[held_back] 3 aggregated"},
		{queuedBehind(3, Limits{MaxSeqs: 6, KVTokens: 601}), "[held_back] 0 aggregated"},
		{func(r *Run) { r.addTimedCall(0, 0, 600, 600, 20) }, load},

		{beside(6, 2), "[uneven] 0 aggregated"},
		{beside(5, 2), load},

		{decoding(400, 301), "[interrupted] 0 aggregated"},
		{decoding(400, 300), load},
		{decoding(401, 301), load},

		{handedOff(phasesMs{prefill: 100, tpot: 30, transfer: 500, decodeQueue: 500}), "[slow_transfer] 0 decode"},
		{handedOff(phasesMs{prefill: 100, tpot: 30, transfer: 500, decodeQueue: 501}), "[load] 0 decode"},
		{handedOff(phasesMs{prefill: 400, tpot: 30, transfer: 499, decodeQueue: 200}), "[load] 0 decode"},
		{handedOff(phasesMs{prefill: 100, tpot: 20, transfer: 10, decodeQueue: 1000}), "[held_back] 0 decode"},
		{handedOff(phasesMs{prefill: 600, tpot: 30, transfer: 600}), load},
		{handedOff(phasesMs{prefill: 1001, tpot: 30, decodeQueue: 1002}), "[load] 0 decode; " + load},
		{handedOff(phasesMs{prefill: 1000, tpot: 30, decodeQueue: 1002}), "[load] 0 decode"},

		// The prefill rank had time, so the call waited for blocks: those of slow hand-offs, or else of the rank's own.
		{handedOff(phasesMs{queue: 900, prefill: 100, tpot: 30, decodeQueue: 101}), "[load] 0 decode"},
		{handedOff(phasesMs{queue: 900, prefill: 100, tpot: 30, decodeQueue: 100}), "[held_back] 0 aggregated"},
	} {
		r := newRun()
		c.build(r)
		expect.Same(t, i, causesOf(r), c.want)
	}
}

func TestAPromptIsUnusuallyLongAboveFourTimesTheP90(t *testing.T) {
	for _, c := range []struct {
		input, cached, evicted int32
		want                   string
	}{
		{input: 401, cached: 301, evicted: 0, want: "long_prompts"},
		{input: 401, cached: 302, evicted: 0, want: "load"},
		{input: 400, cached: 0, evicted: 0, want: "load"},
		{input: 401, cached: 300, evicted: 1, want: "load"},
	} {
		r := newRun()
		r.addTimedCall(0, 0, 1100, 100, 30)
		long := r.addTimedCall(0, 0, 0, 100, 10)
		long.Input = c.input
		long.cachedTokens, long.evictedTokens = c.cached, c.evicted
		for i := range 9 {
			r.addTimedCall(0, 5000*float64(i+1), 0, 10, 10)
		}

		expect.Says(t, c, causesOf(r), c.want)
	}
}

func TestEvictionsCountForAHeldCallOnlyIfTheyTookAThirdOfItsWait(t *testing.T) {
	for _, c := range []struct {
		prefillMs float64
		limits    Limits
		want      string
	}{
		{399, Limits{MaxSeqs: 1}, "[held_back]"},
		{401, Limits{MaxSeqs: 1}, "[cache_too_small held_back]"},
		{399, Limits{MaxSeqs: 9, KVTokens: 1}, "[held_back]"},
		{399, Limits{MaxSeqs: 9, KVTokens: 1, NoPrefixCache: true}, "[cache_too_small held_back]"},
		{399, Limits{MaxSeqs: 9, KVTokens: 999}, "[cache_too_small held_back]"},
	} {
		r := newRun()
		r.addTimedCall(0, 0, 1200-c.prefillMs, c.prefillMs, 20).evictedTokens = 100
		r.SetLimits(0, metrics.Aggregated, c.limits)

		expect.Says(t, c, causesOf(r), c.want)
	}
}

func TestABurstIsTwiceTheMeanAndBeyondChance(t *testing.T) {
	// At 4 a second, chance allows 4 + 4×2 + 4. At 100, twice the mean is more.
	for perSecond, usual := range map[float64]int{4: 16, 100: 200} {
		for _, atMs := range []float64{4001, 5000, 5500} {
			p := &pool{arrivalsPerMs: perSecond / 1000, arrivalsMs: slices.Repeat([]float64{atMs}, usual)}
			expect.Same(t, "usual", p.isBurstAt(5000), false)

			p.arrivalsMs = append(p.arrivalsMs, atMs)
			expect.Same(t, atMs, p.isBurstAt(5000), true)
			expect.Same(t, "later", p.isBurstAt(6500), false)
		}
	}

	p := &pool{arrivalsMs: []float64{5000, 1000, 2000, 2500, 3000}}
	p.measureRate(&metrics.Measurement{})
	expect.Near(t, "five in 4 s", p.arrivalsPerMs, 5.0/4000)

	p.measureRate(&metrics.Measurement{Windowed: true, StartMs: 2000, EndMs: 3000})
	expect.Near(t, "three in a window of 1 s", p.arrivalsPerMs, 3.0/1000)
}

func TestACallIsTooSlowAloneByItsLoneRunOrByCallsThatWereAlone(t *testing.T) {
	r := newRun()
	r.Target.E2EMs = new(1500.0)
	c := r.addTimedCall(0, 0, 0, 2000, 60)
	tester := r.newCauseTester(nil, false)

	for b := range numBounds {
		lone := func(ttftMs, tpotMs float64) bool {
			miss := &Miss{Call: c, LoneTTFTMs: ttftMs, LoneTPOTMs: tpotMs}
			return tester.missesAlone(&callDelay{Miss: miss, bound: b})
		}
		expect.Equal(t, b, lone(1000, 50), false)
		expect.Equal(t, b, lone(1001, 50.1), true)
	}

	unknown := &Miss{Call: c, LoneTTFTMs: math.NaN(), LoneTPOTMs: math.NaN()}
	for evicted, want := range map[int32]bool{49: true, 50: false} {
		c.evictedTokens = evicted
		expect.Same(t, evicted, tester.missesAlone(&callDelay{Miss: unknown, bound: boundTTFT}), want)
	}

	for soloTPOTMs, want := range map[float64]bool{50: false, 51: true} {
		r = newRun()
		unknown.Call = r.addTimedCall(0, 0, 0, 10, 60)
		r.addTimedCall(0, 1, 0, 10, 60)
		for i := range 3 {
			r.addTimedCall(0, 5000*float64(i+1), 0, 10, soloTPOTMs+float64(i))
		}

		tester = r.newCauseTester([]*Miss{unknown}, false)
		delay := &callDelay{Miss: unknown, bound: boundTPOT}
		expect.Same(t, soloTPOTMs, tester.missesAlone(delay), want)
	}
}

func TestAnE2EIsLateOnTheSideThatLostMoreTime(t *testing.T) {
	// The call loses 200 ms before its first token, and 10 × (TPOT − 10) ms after it.
	for tpotMs, early := range map[float64]bool{30: true, 31: false} {
		r := newRun()
		m := &Miss{Call: r.addTimedCall(0, 0, 200, 100, tpotMs), LoneTTFTMs: 100, LoneTPOTMs: 10}

		delays := r.newCauseTester(nil, false).locateDelays(m, boundE2E)

		expect.Same(t, tpotMs, delays[0].beforeFirstToken, early)
	}
}

func TestInstancesAreIdleIfATenthOfThemGetUnderATenth(t *testing.T) {
	for want, requests := range map[string][]int64{
		"3 1":  {100, 9, 10},
		"10 1": {100, 9, 99, 99, 99, 99, 99, 99, 99, 99},
		"11 0": {100, 9, 99, 99, 99, 99, 99, 99, 99, 99, 99},
	} {
		r := newRun()
		r.Summary.PerInstance = []metrics.InstanceSummary{{Pool: "decode"}, {Bucket: "other"}}
		for _, n := range requests {
			r.Summary.PerInstance = append(r.Summary.PerInstance, metrics.InstanceSummary{Requests: n})
		}

		expect.Same(t, "ranks and idle ones", fmt.Sprint(r.sizeOf(&pool{})), want)

		r.faults = []faultPeriod{{}}
		ranks, idle := r.sizeOf(&pool{})
		expect.Equal(t, "ranks with a fault", ranks, len(requests))
		expect.Equal(t, "idle ones with a fault", idle, 0)

		r.Summary.Scaling = &metrics.Scaling{FleetUse: metrics.FleetUse{Started: 1, Stopped: 1}}
		expect.Same(t, "scaled", fmt.Sprint(r.sizeOf(&pool{})), "0 0")
	}
}

func TestFaultsMatterIfCallsMissThreeTimesAsOftenInThem(t *testing.T) {
	dir := t.TempDir()
	orders := "time_ms,order\n1,recover\n1000,hang\n2000,slow\n3000,recover\n4000,recover\n5000,start\n900000,crash\n"
	path := filepath.Join(dir, rundir.FleetFile)
	expect.NoError(t, os.WriteFile(path, []byte(orders), 0o644))

	faults, err := readFaults(dir)
	expect.NoError(t, err)
	expect.Same(t, "periods", faults,
		[]faultPeriod{{1000, 64_000}, {900_000, math.Inf(1)}})

	for healthy, want := range map[int]bool{1: false, 2: true} {
		r := newRun()
		r.faults = faults
		r.addTimedCall(0, 64_000, 2000, 0, 0)
		r.addTimedCall(0, 64_001, 2000, 0, 0)
		for range healthy {
			r.addTimedCall(0, 70_000, 0, 0, 0)
		}

		expect.Same(t, healthy, r.faultsMatter((*Call).missesSLO), want)
	}

	for want, f := range map[string]*metrics.Faults{
		"an instance had crashed": {Crashes: 1},
		"2 instances had hung":    {Hangs: 2},
		"had failed, slowed":      {Crashes: 1, Hangs: 1},
		"or was restarting":       {Slowdowns: 1, Restarts: 1},
	} {
		r := newRun()
		r.Summary.Faults = f
		expect.Says(t, f, r.faultText(""), want)
	}
}
