package frommetrics

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// Verdict says how traffic has fared on a simulation of the servers that counted it. It is "" before any attempt.
type Verdict string

// The verdicts.
const (
	Stated    Verdict = "stated"    // the user has said where the hits lie
	Unchecked Verdict = "unchecked" // the servers cannot be simulated
	Holds     Verdict = "holds"
	Slower    Verdict = "slower"  // they are overloaded, and there are too few hits to be the cause
	Refuted   Verdict = "refuted" // they are overloaded wherever the hits lie
)

const (
	minuteMs   = 60_000
	longWaitMs = 10_000
)

// fewHits is the hit rate below which it hardly matters where the hits lie.
const fewHits = 0.05

// measureTimes takes the times of running and of waiting from the gauges, by Little's law.
func (t *Traffic) measureTimes(servers []Server, originMs int64, outputTokens float64) {
	minutes := t.requests[len(t.requests)-1].atMs/minuteMs + 1
	waitedMs := make([]float64, minutes)
	arrived := make([]float64, minutes)
	ranMs := 0.0
	for _, server := range servers {
		for _, s := range server.Steps {
			ms := min(s.Ms(), 2*t.StepMs) // a gauge says nothing about a gap before it
			ranMs += float64(int64(s.Running) * ms)
			waitedMs[max(0, min((s.ToMs-originMs)/minuteMs, minutes-1))] += float64(int64(s.Waiting) * ms)
		}
	}
	for _, r := range t.requests {
		arrived[r.atMs/minuteMs]++
	}
	t.TokenMs = min(ranMs/max(1, outputTokens), minuteMs)
	for m := range minutes {
		from := max(0, m-1)
		to := min(m+2, minutes)
		t.WaitsMs = append(t.WaitsMs, math.Round(lists.Sum(waitedMs[from:to])/max(1, lists.Sum(arrived[from:to]))))
	}
}

// Simulator runs a trace on the observed servers. It shows each request to row, and may stop once that returns false.
type Simulator func(t trace.Trace, row func(*metrics.Row) bool) error

// mostPrefixes is the most shared prefixes that are tried for each server.
const mostPrefixes = 16

// Check gives the traffic its verdict. It tries conversations and then ever fewer shared prefixes, which need ever less
// cache. It takes the first guess that does not overload the observed servers and, if there is one, keeps their hits.
func (t *Traffic) Check(simulate Simulator) error {
	guesses := slices.Compact([]int{0, mostPrefixes * t.Servers, mostPrefixes / 4 * t.Servers, t.Servers, 1})
	verdict := Refuted
	if t.HitRate() < fewHits {
		guesses = guesses[:1]
		verdict = Slower
	}
	chosen := 0
	for _, prefixes := range guesses {
		t.Prefixes = prefixes
		overloaded, hitRate, err := t.try(simulate)
		if err != nil {
			t.Prefixes = 0
			t.Verdict = Unchecked
			return err
		}
		fits := !overloaded && t.keepsHits(hitRate)
		if fits || !overloaded && verdict != Holds {
			chosen = prefixes
			verdict = Holds
		}
		if fits {
			break
		}
	}
	t.Prefixes = chosen
	t.Verdict = verdict
	return nil
}

// keepsHits judges a simulated hit rate. Conversations stand until they lose most hits, since they are the guess that
// needs the larger fleet.
func (t *Traffic) keepsHits(simulated float64) bool {
	const mostLost = 0.1 // of the prompts' tokens
	lost := t.HitRate() - simulated
	return lost <= mostLost || t.Prefixes == 0 && lost <= simulated
}

// try simulates a guess. It overloads the servers if many requests wait for long at times when the real ones had no
// lasting queue. Near its capacity a queue multiplies any error of the speed, so the two limits are far apart.
func (t *Traffic) try(simulate Simulator) (overloaded bool, hitRate float64, err error) {
	const lastingMs, oneIn = 1000, 20
	allowed := len(t.requests) / oneIn
	var hits, prompts int64
	err = simulate(t.laidOut(), func(r *metrics.Row) bool {
		hits += int64(r.CachedTokens)
		prompts += int64(r.InputTokens)
		realMs := t.WaitsMs[min(int(r.ArrivalMs/minuteMs), len(t.WaitsMs)-1)]
		if realMs < lastingMs && r.AdmitMs-r.ArrivalMs > longWaitMs {
			allowed--
		}
		return allowed >= 0
	})
	return allowed < 0, float64(hits) / float64(max(1, prompts)), err
}
