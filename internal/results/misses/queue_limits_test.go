package misses

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestALimitIsNamedOnlyIfTheRunShowsThatItWasReached(t *testing.T) {
	const header = "time_ms,bucket,pool,instance,running,kv_blocks_used,kv_blocks_total\n"
	for _, c := range []struct {
		name      string
		sample    string  // running calls, used blocks and all blocks, in the middle of the wait
		kvTokens  int     // 100,000 is far more than the calls have
		prefillMs float64 // of two other calls, which begin together with the wait of 1,000 ms
		want      queueLimit
	}{
		{name: "no limit was reached", sample: "20,79,100", kvTokens: 100_000, prefillMs: 10, want: limitUnknown},
		{name: "sliding windows fill the cache", sample: "20,80,100", kvTokens: 100_000, prefillMs: 10, want: limitKVMemory},
		{name: "no room for a third call", sample: "2,70,100", kvTokens: 100_000, prefillMs: 10, want: limitKVMemory},
		{name: "shared prefixes leave room", sample: "20,30,100", kvTokens: 1, prefillMs: 10, want: limitUnknown},
		{name: "no samples", kvTokens: 1, prefillMs: 10, want: limitKVMemory},
		{name: "each pass has a prompt", sample: "20,30,100", kvTokens: 100_000, prefillMs: 900, want: limitTokenBudget},
		{name: "prompts share their passes", sample: "20,30,100", kvTokens: 100_000, prefillMs: 600, want: limitUnknown},
	} {
		r := newRun()
		r.Dir = t.TempDir()
		if c.sample != "" {
			text := header + "500,,aggregated,0," + c.sample + "\n"
			expect.NoError(t, os.WriteFile(filepath.Join(r.Dir, rundir.SamplesFile), []byte(text), 0o666))
		}
		r.addTimedCall(0, 0, 0, c.prefillMs, 200)
		r.addTimedCall(0, 0, 0, c.prefillMs, 200)
		waiting := r.addTimedCall(0, 0, 1000, 100, 20)
		r.SetLimits(0, metrics.Aggregated, Limits{MaxSeqs: 256, KVTokens: c.kvTokens})

		limit := r.newCauseTester(nil, false).limitDuring(waiting.decodeRank, 0, 1000)

		expect.Equal(t, c.name, limit, c.want)
	}
}
