package enginelog

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const newStart = "Initializing a V1 LLM engine (v0.36.0)\nGPU KV cache size: 100,000 tokens\n"

// intervalStats is 10 s of a server. Tokens are sums, and shares are in percent.
type intervalStats struct {
	rank, posts, running, waiting, deferred, finished int
	computed, output, usage, hits, external           float64
}

func logOfIntervals(all ...intervalStats) string {
	var text strings.Builder
	second := 0
	for _, i := range all {
		if i.rank == 0 {
			second += 10
		}

		fmt.Fprintf(&text, "%sINFO %s Engine %03d: Avg prompt throughput: %.1f tokens/s, Avg generation throughput: %.1f tokens/s, Running: %d reqs, Waiting: %d reqs, "+
			"Deferred: %d reqs, Finished: %d reqs, GPU KV cache usage: %.1f%%, Prefix cache hit rate: %.1f%%, External prefix cache hit rate: %.1f%%\n",
			strings.Repeat(postLine, i.posts), timestampAt(second), i.rank, i.computed/10, i.output/10,
			i.running, i.waiting, i.deferred, i.finished, i.usage, i.hits, i.external)
	}
	return text.String()
}

func TestALineBecomesTheCountsOfItsInterval(t *testing.T) {
	type counts struct{ ended, unserved, prompt, cached float64 }
	cold := intervalStats{finished: 500, computed: 1000}
	warm := intervalStats{finished: 500, computed: 1000, hits: 50}
	const twoEngines = "non-default args: {'data_parallel_size': 2}\n"
	second := intervalStats{rank: 1, finished: 10, running: 1, output: 9}

	for name, c := range map[string]struct {
		text string
		want counts // of the last line
	}{
		"the rate covers earlier lines": {newStart + logOfIntervals(cold, warm), counts{ended: 500, prompt: 3000, cached: 2000}},
		"but only 1,000 requests":       {newStart + logOfIntervals(cold, warm, warm), counts{ended: 500, prompt: 1000}},
		"an excerpt's window is full": {
			text: logOfIntervals(intervalStats{finished: 100, computed: 100}, warm),
			want: counts{ended: 500, prompt: 2500, cached: 1500},
		},
		"unless its rate jumps": {
			text: logOfIntervals(
				intervalStats{finished: 1, computed: 100},
				intervalStats{finished: 1, computed: 100, hits: 50},
			),
			want: counts{ended: 1, prompt: 300, cached: 200},
		},
		// The GPU misses half of the prompt, and the external cache a fifth of that, which leaves a tenth to compute.
		"external hits": {
			text: newStart + logOfIntervals(intervalStats{finished: 1, computed: 100, hits: 50, external: 80}),
			want: counts{ended: 1, prompt: 1000, cached: 900},
		},
		"a hand-over": {
			text: newStart + logOfIntervals(intervalStats{
				finished: 7, running: 3, waiting: 1, deferred: 1, output: 2000, usage: 8, external: 100,
			}),
			want: counts{ended: 7, prompt: 10*2000 - 1000},
		},
		"cancelled streams": {
			text: newStart + logOfIntervals(intervalStats{posts: 20, finished: 10, running: 3, waiting: 2}),
			want: counts{ended: 15},
		},
		"clients leave the queue": {
			text: newStart + logOfIntervals(intervalStats{posts: 20, finished: 10, running: 3, waiting: 3}),
			want: counts{ended: 10, unserved: 4},
		},
		"no streams": {
			text: logOfIntervals(intervalStats{running: 9}, intervalStats{posts: 9, finished: 9}),
			want: counts{ended: 9},
		},
		"two engines share access lines": {
			text: twoEngines + logOfIntervals(
				intervalStats{posts: 21, finished: 10, output: 9}, second,
				intervalStats{posts: 24, finished: 10}, second,
			),
			want: counts{ended: 13},
		},
	} {
		all := mustReadLog(t, c.text).Recent

		last := all[len(all)-1]
		got := counts{
			ended:    last.Requests,
			unserved: last.Unserved,
			prompt:   math.Round(10 * last.Prompt),
			cached:   math.Round(10 * last.Cached),
		}
		expect.Equal(t, name, got, c.want)
	}
}

// Twice the output, a block of 64 for each request and the rounding are 2,228 tokens.
func TestDecodingExplainsOnlySoMuchGrowth(t *testing.T) {
	for _, c := range []struct {
		usage               float64
		finished            int
		steady, interrupted bool
	}{
		{usage: 2.2, steady: true},
		{usage: 2.3, interrupted: true},
		{usage: 1, finished: 1},
	} {
		before := intervalStats{running: 2}
		after := intervalStats{running: 2, output: 1000, usage: c.usage, finished: c.finished}

		sample := mustReadLog(t, newStart+logOfIntervals(before, after)).Recent[1]

		expect.Equal(t, fmt.Sprint(c, ": steady"), sample.DecodeOnly, c.steady)
		expect.Equal(t, fmt.Sprint(c, ": interrupted"), sample.Interrupted, c.interrupted)
	}
}

func TestAQueueIsALongWaitOfEnoughRequests(t *testing.T) {
	between := func(calm int, peak ...intervalStats) string {
		half := []intervalStats{{running: 1, finished: calm / 2}}
		return logOfIntervals(slices.Concat(half, peak, half)...)
	}
	lasting := func(lines, waiting, deferred int) []intervalStats {
		return slices.Repeat([]intervalStats{{waiting: waiting, deferred: deferred, finished: 100}}, lines)
	}
	withQueue := func(name string) string {
		return strings.Replace(sglangDecodeLine(0, 1, 1), "gen", name+": 9, gen", 1)
	}

	peakOf19 := intervalStats{waiting: 5, finished: 19}
	withBreak := slices.Concat(lasting(5, 10, 0), lasting(1, 0, 0), lasting(5, 10, 0))
	rising := slices.Concat(lasting(30, 1, 0), lasting(6, 10, 0))
	queuedEngine := intervalStats{rank: 1, waiting: 50, finished: 100}

	// By Little's law, the wait in a line of 10 s is 10 s * waiting / finished.
	for name, c := range map[string]struct {
		text string
		want bool
	}{
		"2.5 s for 20 of 2,000": {between(1980, intervalStats{waiting: 5, finished: 20}), true},
		"2 s":                   {between(1980, intervalStats{waiting: 4, finished: 20}), false},
		"under 1 %":             {between(1982, intervalStats{waiting: 5, finished: 20}), false},
		"two periods of 19":     {between(200, peakOf19, intervalStats{}, peakOf19), false},
		"0.6 s for a minute":    {between(200, lasting(6, 6, 0)...), true},
		"0.5 s for minutes":     {between(200, lasting(20, 5, 0)...), false},
		"1 s with a break":      {between(200, withBreak...), false},
		"1 s after 0.1 s":       {between(200, rising...), true},
		"1 s for KV transfers":  {between(200, lasting(20, 10, 9)...), false},
		"they still wait":       {logOfIntervals(intervalStats{finished: 200}, intervalStats{waiting: 20}), true},
		"one engine of two":     {logOfIntervals(intervalStats{finished: 9000}, queuedEngine), true},
		"no counts":             {logOfIntervals(intervalStats{waiting: 2, deferred: 1}), true},
		"deferred":              {logOfIntervals(intervalStats{waiting: 2, deferred: 2}), false},
		"preallocation":         {withQueue("#prealloc-req"), true},
		"retraction":            {withQueue("#retracted-req"), true},
		"transfer":              {withQueue("#transfer-req"), false},
	} {
		l, err := Read("", strings.NewReader(c.text), nil)

		expect.NoError(t, err)
		expect.Equal(t, name, l.HasQueue(), c.want)
	}
}
