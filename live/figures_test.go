package live_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/live/livetest"
)

// faultyServerOptions configures a server that injects f into every call except probes.
func faultyServerOptions(f livetest.Faults) livetest.Options {
	o := timedServerOptions
	o.Faults = func(r *livetest.Received) livetest.Faults {
		if r.ID == "" {
			return livetest.Faults{}
		}
		return f
	}
	return o
}

// replayOneCall replays one call with 40 tokens in and out.
func replayOneCall(t *testing.T, o livetest.Options, p live.Settings) *live.Repetition {
	t.Helper()
	tr := textTrace(strings.Repeat("word ", 8), `[{"content":"word word"}]`)
	n := &tr[0].Nodes[0]
	n.Output, n.OutputTokens = n.Input, n.InputTokens

	r, err := replayOnFakeServer(t, o, p, tr, live.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r.Repetitions[0]
}

func TestAUsersRateCountsTokensAndNotChunks(t *testing.T) {
	for size, want := range map[int]string{1: "100 10 1", 4: "100 NaN 1", 40: "NaN NaN 0"} {
		l := replayOneCall(t, faultyServerOptions(livetest.Faults{IDsPerChunk: size}), live.Defaults()).Summary.Latencies
		if got := fmt.Sprint(l.Rate.Mean, l.TTST.Mean, l.TPOT.N); got != want {
			t.Errorf("chunks of %d: rate, TTST and TPOT samples %s, want %s", size, got, want)
		}
	}
}

func TestRetryAfterIsWaitedForOrEndsTheCall(t *testing.T) {
	p := live.Defaults()
	p.Retries = 1

	r := replayOneCall(t, faultyServerOptions(livetest.Faults{Unavailable: 1, RetryAfter: "Sat, 01 Jan 2000 00:01:00 GMT"}), p) // the clock starts at midnight
	if ms := r.Summary.Latencies.TTFT.Mean; !(ms > 58_000 && ms < 61_000) {
		t.Errorf("first token after %v ms", ms)
	}

	r = replayOneCall(t, faultyServerOptions(livetest.Faults{Unavailable: 1, RetryAfter: "3600"}), p)
	if r.Failures.Retried > 0 || !strings.Contains(fmt.Sprint(r.Failures), "retry after 3600 s") {
		t.Errorf("%+v", r.Failures)
	}
}

func TestUnexplainedHitsAreAWarmCache(t *testing.T) {
	if r := replayOneCall(t, faultyServerOptions(livetest.Faults{ExtraCached: 32}), live.Defaults()); r.Warm != (live.WarmCache{Calls: 1, Tokens: 25}) {
		t.Errorf("%+v", r.Warm)
	}

	r, err := replayOnFakeServer(t, timedServerOptions, live.Defaults(), openTestTrace(t, "agents.jsonl"), live.Options{})
	if err != nil || r.Repetitions[0].Warm.Calls > 0 ||
		!(r.Repetitions[0].Summary.ReuseRatio > 0) {
		t.Errorf("hits within the run: %v, %+v", err, r)
	}
}

func TestAnotherTokenizerIsFaithfulOnlyByLengths(t *testing.T) {
	o, p := timedServerOptions, live.Defaults()
	o.Detokenize = func([]uint32) string { return "other text" }
	if r := replayOneCall(t, o, p); r.Faithful() || r.Fidelity.Faithful > 0 {
		t.Errorf("%+v", r.Fidelity)
	}

	o.Vocabulary, p.Tokens = 100, live.TokensLength // "w" is 119
	if r := replayOneCall(t, o, p); !r.Faithful() {
		t.Errorf("%+v", r.Failures)
	}
}
