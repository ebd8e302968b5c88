package cluster_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// byTokens prices a pass by its tokens and contexts, so that no two ranks take equally long.
type byTokens struct{ latency.Fixed }

func (byTokens) Cost(p *latency.Pass) (latency.Duration, error) {
	return latency.Duration{
		PrefillMs: float64(p.PrefillNew),
		DecodeMs:  float64(4*p.DecodeNew) + float64(p.DecodeContext)/64,
	}, nil
}

func (m byTokens) Decodes(first *latency.Pass, dst []float64) error {
	p := *first
	for i := range dst {
		cost, _ := m.Cost(&p)
		dst[i] = cost.DecodeMs
		p.Advance(1)
	}
	return nil
}

func TestAPassIsChargedToThePromptsAndDecodesInIt(t *testing.T) {
	r := newRig(1)
	r.model = byTokens{}

	// After the first prompt, one pass has its decode (4 + 64/64 ms) and prompts of 20 and 30 tokens.
	p := r.playCalls(t, "0:63/2 1:20/1 2:30/1")
	for i, want := range []string{"63 50 5 0", "25 30 0 0", "35 20 0 0"} {
		expect.Same(t, i, fmt.Sprint(p.rows[i].Parts.Ms()), want)
	}

	// Storing adds 0.5 ms a token, so the longer prompt takes 40 + 20 ms.
	r.equip = func(e *cluster.Equipment) { e.StoreMs = 0.5 }
	r.engine.DPSize = 2
	p = r.playCalls(t, "0:40/1 0:10/1")
	expect.Same(t, "ranks store side by side", p.formatTokenTimes(), "0 [60]; 0 [60]")
	expect.Same(t, "the shorter prompt", fmt.Sprint(p.rows[1].Parts.Ms()), "15 45 0 0")
	expect.Near(t, "its rank's wait", p.uses[0].RankWaitMs, 30)
}

// Shortcuts skip instants, plan stretches and repeat steady rounds. Without them, every pass goes through the scheduler.
func TestShortcutsChangeNoTimeInAChangingFleet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, calls := drawRig(t)
		r.withoutTokens = true
		quick := r.playCalls(t, calls)

		r.withoutTokens = false
		r.stepwise = true
		r.equip = func(e *cluster.Equipment) { e.Singly = true }
		stepwise := r.playCalls(t, calls)

		if got, want := quick.formatTimings(), stepwise.formatTimings(); got != want {
			t.Fatalf("%s\n%s\nwant\n%s", calls, got, want)
		}

		for _, row := range stepwise.rows {
			timesMs := append([]float64{row.ArrivalMs, row.SubmitMs, row.AdmitMs}, row.TokenMs...)
			isWhole := len(row.TokenMs) == int(row.RequestedTokens) && slices.IsSorted(timesMs)
			completed := row.Status == metrics.Completed
			if (completed && !isWhole) || (!completed && row.Reason != metrics.NoInstance) {
				t.Fatalf("%+v", row)
			}
		}
	})
}

// SGLang's decode ranks hold a request during its whole prefill, and the other ranks run stretches meanwhile.
func TestRanksThatAwaitAHandoffChangeNoStretch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, calls := drawRig(t)
		r := pairRig(1)
		r.model = byTokens{}
		r.engine.Backend = "sglang"
		r.engine.DPSize = oneOf(t, "decode ranks", 2, 4)
		r.engine.NumGPUBlocks = oneOf(t, "pages", 100, 12)
		r.engine.SGLang.DisableOverlap = rapid.Bool().Draw(t, "serial")

		quick := r.playCalls(t, calls)
		r.stepwise = true
		r.equip = func(e *cluster.Equipment) { e.Singly = true }

		if got, want := quick.formatTimings(), r.playCalls(t, calls).formatTimings(); got != want {
			t.Fatalf("%s\n%s\nwant\n%s", calls, got, want)
		}
	})
}

func (p *rigRun) formatTimings() (text string) {
	for _, r := range p.rows {
		text += fmt.Sprintln(r.Instance, r.Status, r.OutputTokens, r.AdmitMs, r.FirstMs, r.LastMs,
			r.CachedTokens, r.Tiers, r.Preemptions, fmt.Sprint(r.Parts.Ms()))
	}

	for _, u := range p.uses {
		text += fmt.Sprintln(u.Passes, u.BusyMs, u.RankWaitMs)
	}
	return text + fmt.Sprintln(p.orders)
}

func oneOf[T any](t *rapid.T, label string, values ...T) T {
	return rapid.SampledFrom(values).Draw(t, label)
}

func drawRig(t *rapid.T) (r bucketRig, calls string) {
	r = newRig(oneOf(t, "instances", 2, 1))
	r.model = cluster.DrawLaunches(t, byTokens{})
	r.router = oneOf(t, "router", "round_robin", "least_loaded", "precise")

	e := &r.engine
	e.Backend = oneOf(t, "backend", "vllm", "sglang")
	e.VLLM.AsyncScheduling = rapid.Bool().Draw(t, "async")
	e.DPSize = oneOf(t, "ranks", 1, 2)
	e.NumGPUBlocks = oneOf(t, "blocks", 100, 12)
	switch oneOf(t, "rounds", "", "drafts", "stages") {
	case "drafts":
		e.Speculative = &engine.Speculative{Method: "mtp", NumTokens: 2}
	case "stages":
		e.Stages = 2
	}

	pools := []string{""}
	if rapid.Bool().Draw(t, "pair") {
		r.pair = pairRig(1, cluster.Link{GBps: 0.25}).pair
		pools = []string{"prefill", "decode"}
	}

	storeOnly := storeRig(1, 0).tiers
	hostAndStore := storeRig(1, 6).tiers
	r.tiers = oneOf(t, "tiers", tiersOf(0, nil), tiersOf(6, nil), storeOnly, hostAndStore)

	for range oneOf(t, "faults", 0, 1, 3) {
		kind := oneOf(t, "kind", fleet.Crash, fleet.Hang, fleet.Slow, fleet.Restart)
		instance := oneOf(t, "instance", 0, 1)
		atMs := float64(rapid.IntRange(0, 400).Draw(t, "at"))
		pool := oneOf(t, "pool", pools...)
		r.faults = append(r.faults, instanceFault(kind, instance, atMs, 40, inPool(pool)))
	}

	atMs := 0
	for range rapid.IntRange(2, 8).Draw(t, "calls") {
		input := oneOf(t, "input", 70, 5, 33)
		output := oneOf(t, "output", 30, 1, 4)
		text := oneOf(t, "text", 1, 2, 3)
		calls += fmt.Sprintf("%d:%d/%d@%d ", atMs, input, output, text)
		atMs += oneOf(t, "gap", 0, 7, 90)
	}
	return r, calls
}
