package compare

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAShorterQueueIsNoWarmCache(t *testing.T) {
	// burst is a log of 64 requests that arrive at once. They are admitted in batches, whose prompts share a forward pass.
	// A batch then holds the server for decodeMs.
	burst := func(batchSize int, promptMs, decodeMs float64) *runs.Run {
		const passMs = 5
		rows := []string{"status,arrival_ms,ttft_ms,end_ms,tpot_ms"}
		prefillMs := passMs + float64(float64(batchSize)*promptMs)
		for i := range 64 {
			waitMs := float64(float64(i/batchSize) * (prefillMs + decodeMs))
			rows = append(rows, fmt.Sprintf("completed,0,%v,%v,10", waitMs+prefillMs, waitMs+prefillMs+decodeMs))
		}
		return runFromRows(t, `"kind":"live"`, "", rows...)
	}

	for _, c := range []struct {
		name      string
		base, new *runs.Run
		warns     bool
	}{
		{name: "more requests run at once", base: burst(4, 1, 2000), new: burst(64, 1, 2000)},
		{name: "smaller forward passes", base: burst(64, 20, 0), new: burst(2, 20, 0)},
		{name: "cached prompts", base: burst(8, 20, 0), new: burst(8, 1, 0), warns: true},
	} {
		sides := sidesOf(c.base, c.new)

		sides.warnOfWarmCache()

		expect.Equal(t, c.name, sides.Findings.Has("reuse_differs"), c.warns)
	}
}

func TestOneQuickRequestOfTheColdSideHidesNoWarmCache(t *testing.T) {
	// The first prompt is cached on both sides, because the benchmark has tested the server with it.
	benchmark := func(laterTTFTMs int) *runs.Run {
		rows := []string{"status,arrival_ms,ttft_ms,end_ms,tpot_ms", "completed,0,40,2040,10"}
		for arrivalMs := 700; arrivalMs < 35_000; arrivalMs += 700 {
			rows = append(rows, fmt.Sprintf("completed,%d,%d,%d,10", arrivalMs, laterTTFTMs, arrivalMs+laterTTFTMs+2000))
		}
		return runFromRows(t, `"kind":"live"`, "", rows...)
	}
	sides := sidesOf(benchmark(250), benchmark(40))

	sides.warnOfWarmCache()

	expect.Equal(t, "the caution", sides.Findings.Has("reuse_differs"), true)
}
