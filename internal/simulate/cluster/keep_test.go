package cluster_test

import (
	"fmt"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// keepingRouter adds values to the choices of a placement. It tells each value only at its request's end.
type keepingRouter struct {
	routing.Placement
	sessions string    // a letter for each row
	values   []float64 // by row
	keeps    map[int32]*float64
}

func (k *keepingRouter) Needs() routing.Needs {
	return k.Placement.Needs()&^routing.Lazily | routing.Ends
}

func (k *keepingRouter) Place(r *routing.Request, v routing.View, nowMs float64) (routing.Choice, bool, error) {
	r.Session = k.sessions[r.Row : r.Row+1]
	r.LastOfSession = false
	choice, isQueued, err := k.Placement.Place(r, v, nowMs)
	choice.Keep = new(math.NaN())
	k.keeps[r.Row] = choice.Keep
	return choice, isQueued, err
}

func (k *keepingRouter) Tell(n routing.Notice, nowMs float64, released []routing.Choice) []routing.Choice {
	if keep := k.keeps[n.Row]; keep != nil && n.Kind == engine.Finished {
		*keep = k.values[n.Row]
	}
	return k.Placement.Tell(n, nowMs, released)
}

func (r bucketRig) withValues(sessions string, values ...float64) bucketRig {
	r.setUp = func(s *cluster.Setup) {
		s.Placement = &keepingRouter{Placement: s.Placement, sessions: sessions, values: values, keeps: map[int32]*float64{}}
	}
	return r
}

// The cache has 7 blocks of 16 tokens, apart from vLLM's null block and the page that SGLang frees for decoding. Each
// prompt of 33 tokens leaves two blocks in it. The prompt of 65 tokens needs five, and so evicts one of those prompts.
// Only one request runs at a time.
func TestValuesFollowASession(t *testing.T) {
	none := math.NaN()
	for _, c := range []struct {
		name       string
		calls      string
		sessions   string
		values     []float64
		wantCached int32 // tokens of the last call
	}{
		{
			name:  "without values, the oldest blocks go",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 600:33/1@1", sessions: "abcd", values: []float64{none, none, none, none},
		},
		{
			name:  "the higher value stays",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 600:33/1@1", sessions: "abcd", values: []float64{2, 1, none, none},
			wantCached: 32,
		},
		{
			name:  "the lower value goes while a stranger waits for it",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 400:33/1@1", sessions: "abcd", values: []float64{1, 2, none, none},
		},
		{
			name:  "it stays while its session waits for it",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 400:33/1@1", sessions: "abca", values: []float64{1, 2, none, none},
			wantCached: 32,
		},
		{
			name:  "blocks without a value do not wait for their session",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 400:33/1@1", sessions: "abca", values: []float64{none, 2, none, none},
		},
		{
			name:  "its session comes after a long output has evicted it",
			calls: "0:33/1@1 200:33/1@2 400:33/40@3 860:33/1@1", sessions: "abca", values: []float64{1, 2, none, none},
		},
		{
			name:  "blocks that the session has left lose their value",
			calls: "0:33/1@1 200:33/1@2 400:65/1@3 600:33/1@1", sessions: "aacd", values: []float64{2, 1, none, none},
		},
	} {
		for _, backend := range []string{"vllm", "sglang", "trtllm"} {
			r := newRig(1).withValues(c.sessions, c.values...)
			r.engine.Backend = backend
			r.engine.VLLM.AsyncScheduling = true // its default
			r.engine.MaxNumSeqs = 1
			r.engine.NumGPUBlocks = map[string]int{"vllm": 8, "sglang": 8, "trtllm": 7}[backend]
			if backend == "sglang" {
				r.engine.Rules = "sglang-1.0.1" // later releases evict ahead, which would empty so small a cache
			}

			rows := r.playCalls(t, c.calls).rows

			expect.Equal(t, backend+": "+c.name, rows[len(rows)-1].CachedTokens, c.wantCached)
		}
	}
}

// The cache has 12 blocks. Two short prompts with long outputs preempt the second call of session a, and evict all but two
// of its blocks. One of them ends with a value, and the other then needs as many blocks as that one has left.
func TestAPreemptedRequestKeepsItsSessionsPlace(t *testing.T) {
	endMsAfter := func(firstValue float64) float64 {
		r := newRig(1).withValues("acda", firstValue, 1, 9, 1)
		r.model = byTokens{}
		r.engine.NumGPUBlocks = 13 // with the null block

		rows := r.playCalls(t, "0:97/1@1 400:16/130@2 400:16/55@3 400:97/60@1").rows

		expect.Equal(t, "preemptions", rows[3].Preemptions, 1)
		return rows[3].EndMs
	}

	// A prompt token takes 1 ms.
	expect.Near(t, "the time for two blocks", endMsAfter(math.NaN())-endMsAfter(1), 32)
}

// drawCrowdedRig returns a rig whose caches are too small for its calls, and a session for each call.
func drawCrowdedRig(t *rapid.T) (r bucketRig, calls, sessions string) {
	r, _ = drawRig(t)
	r.engine.NumGPUBlocks = oneOf(t, "few blocks", 14, 20)
	if rapid.Bool().Draw(t, "without tiers") {
		r.tiers = nil
		r.router = "round_robin"
	}

	atMs := 0
	for range rapid.IntRange(6, 20).Draw(t, "calls") {
		input := oneOf(t, "input", 70, 33, 64, 100)
		output := oneOf(t, "output", 60, 1, 20)
		text := rapid.IntRange(1, 5).Draw(t, "text")
		calls += fmt.Sprintf("%d:%d/%d@%d ", atMs, input, output, text)
		sessions += oneOf(t, "session", fmt.Sprint(text), "a")
		atMs += oneOf(t, "gap", 0, 7, 90, 300)
	}
	return r, calls, sessions
}

func TestShortcutsChangeNothingUnderValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, calls, sessions := drawCrowdedRig(t)
		value := rapid.SampledFrom([]float64{1, 2, 3, math.NaN()})
		r = r.withValues(sessions, rapid.SliceOfN(value, len(sessions), len(sessions)).Draw(t, "values")...)
		quick := r.playCalls(t, calls)

		r.stepwise = true
		r.equip = func(e *cluster.Equipment) { e.Singly = true }
		stepwise := r.playCalls(t, calls)

		if got, want := quick.formatTimings(), stepwise.formatTimings(); got != want {
			t.Fatalf("%s\n%s\nwant\n%s", calls, got, want)
		}
	})
}

func TestARuleWithoutValuesChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, calls, sessions := drawCrowdedRig(t)
		values := make([]float64, len(sessions))
		for i := range values {
			values[i] = math.NaN()
		}

		got := r.withValues(sessions, values...).playCalls(t, calls).formatTimings()

		if want := r.playCalls(t, calls).formatTimings(); got != want {
			t.Fatalf("%s\n%s\nwant\n%s", calls, got, want)
		}
	})
}

// constantKeeper sends every request to instance 0 with one value.
type constantKeeper struct{}

func (constantKeeper) RouteInstance(r *routing.Request, _ routing.View, _ float64) (routing.Choice, error) {
	return routing.Choice{Row: r.Row, Keep: new(1.0)}, nil
}

func TestAKeepThatWouldHaveNoEffectIsRefused(t *testing.T) {
	for _, c := range []struct {
		name     string
		needs    routing.Needs
		isHybrid bool
		want     string
	}{
		{name: "ends on time", needs: routing.Ends},
		{name: "no ends", needs: routing.Views, want: "does not learn on time when a request ends"},
		{name: "late ends", needs: routing.Ends | routing.Lazily, want: "does not learn on time when a request ends"},
		{name: "a hybrid model", needs: routing.Ends, isHybrid: true, want: "sliding-window or Mamba layers"},
	} {
		r := newRig(1)
		r.setUp = func(s *cluster.Setup) { s.Placement = routing.Immediate(constantKeeper{}, c.needs) }
		r.equip = func(e *cluster.Equipment) { e.FreesInStretch = c.isHybrid }
		run := r.buildService(t)
		run.ledger.Open(metrics.Label{}, 0, 1, 1)

		err := run.service.Place(&routing.Request{InputTokens: 1, Rank: -1}, &engine.Request{InputTokens: 1, MaxTokens: 1}, 0)

		expect.Says(t, c.name, err, c.want)
	}
}
