package fleet

import (
	"math"
	"sort"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

func init() {
	Register(Builder{
		Name: "slo",
		Doc:  "keep latencies within the SLO, with as few instances as they allow",
		Keys: trackerKeys("percentile", "headroom"),
		New:  newSLO,
	})
}

// slo sizes a pool for the highest load at which the delays that this pool causes keep requests within the SLO
// (docs/design/scaling.md, section 4). More instances only remove the delays that requests cause each other, so each
// latency is split into those delays and the time on idle instances. From the completed requests, the [margin] learns
// the highest load, and the [tracker] applies the size that follows from that load.
type slo struct {
	tracker
	margin
	goals  []goal
	bursts bursts

	history []loadUntil
	// evidence covers the requests that have completed since fromMs. loads is the sum of the loads that they saw.
	evidence struct {
		fromMs, loads float64
		safe          []float64 // for each request, the load at which it would just meet its goals
		missed        int
	}
}

// loadUntil is the integral of the pool's load from the start of the run to atMs. Two entries give a mean load.
type loadUntil struct{ atMs, loadMs float64 }

// goal is a bound of the SLA.
type goal struct {
	name    string
	boundMs float64
	early   bool // the latency is known at the first token, as TTFT is
	// split returns the latency of a request, and how much of it the pool that prefills and the pool that
	// decodes have added to its time on idle instances.
	split func(*Completion) (ms, prefill, decode float64)

	seen, beyond int     // requests, and how many of them would miss the bound even on idle instances
	beyondMs     float64 // the sum of the idle latencies of the requests that beyond counts
}

// splitTTFT and the next two functions are the values of goal.split.
func splitTTFT(c *Completion) (ms, prefill, decode float64) {
	return c.TTFTMs, c.PrefillDelayMs, c.HandoffDelayMs
}

func splitTPOT(c *Completion) (ms, prefill, decode float64) {
	return c.TPOTMs, 0, c.DecodeDelayMs / float64(c.OutputTokens-1)
}

func splitE2E(c *Completion) (ms, prefill, decode float64) {
	return c.E2EMs, c.PrefillDelayMs, c.HandoffDelayMs + c.DecodeDelayMs
}

func newSLO(s Setup) (Policy, error) {
	if len(s.SLA.OwnTargets()) > 0 {
		return nil, policyConflictError("slo", "sla.classes", "that policy sees the latencies of all classes together")
	}
	o := &slo{tracker: tracker{Setup: s}, margin: newMargin(), history: []loadUntil{{}}}
	o.rule = o.wanted
	// A pool that has shrunk too early misses its targets for as long as an instance takes to start. So the cooldown is
	// extended by the start-up time, but at most doubled. The run's first cooldown is extended by the whole start-up
	// time, by starting it later (neededMs), because only short outputs have ended then and demand looks too low.
	capped := min(s.StartupMs, s.CooldownMs)
	o.CooldownMs, o.neededMs = s.CooldownMs+capped, s.StartupMs-capped
	add := func(applies bool, g goal, bound *float64) {
		if applies && bound != nil {
			g.boundMs = *bound
			o.goals = append(o.goals, g)
		}
	}
	if s.SLA != nil {
		add(true, goal{name: "TTFT", early: true, split: splitTTFT}, s.SLA.TTFTMs)
		add(s.Pool.Job != Prefill, goal{name: "TPOT", split: splitTPOT}, s.SLA.ITLMs)
		add(true, goal{name: "E2E", split: splitE2E}, s.SLA.E2EMs)
	}
	if o.goals == nil {
		latencies := "TTFT, TPOT or end-to-end latency"
		if s.Pool.Job == Prefill {
			latencies = "TTFT or end-to-end latency for the prefill pool"
		}
		needs := usererr.Needs(usererr.Words("%s slo", usererr.This), "an SLO on "+latencies).
			Remedy("Add one, such as %s.", usererr.Key("sla.ttft_ms").To(2000))
		return nil, invalid.Setting("policy", "slo", needs)
	}
	return o, nil
}

// wanted is the policy's rule. It collects the window's requests as evidence, learns from that once there is enough,
// and returns the size that the demand and the recent bursts need.
func (o *slo) wanted(s *Snapshot, have int) int {
	p, e := &s.Pools[0], &o.evidence
	o.record(s)
	if !o.watch(s) { // the latencies still show an earlier backlog
		o.dropEvidence(s.AtMs)
	}
	for i := range s.Traffic.Completed {
		c := &s.Traffic.Completed[i]
		if factor, spanMs := o.slack(c); c.ArrivalMs >= o.sinceMs { // skip requests that arrived during a backlog
			load := o.meanLoad(c.ArrivalMs, c.ArrivalMs+spanMs)
			e.safe = append(e.safe, loadFor(load, factor))
			e.loads += load
			if factor < 1 {
				e.missed++
			}
		}
	}
	// Learn once ten requests lie beyond the percentile (the tail), or else after two minutes with five requests. The
	// target is missed if the misses exceed the tail by a standard error. The safe load is the one that the
	// percentile's share of the requests tolerate, hence the low percentile of their safe loads.
	n := float64(len(e.safe))
	tail := n * (100 - o.Percentile) / 100
	overdue := n >= 5 && s.AtMs-e.fromMs >= 120_000
	if tail >= 10 || overdue {
		missed := float64(e.missed) > tail+math.Sqrt(tail)
		o.learn(s, e.loads/n, percentile(e.safe, 100-o.Percentile), missed)
		o.dropEvidence(s.AtMs)
	}
	need := o.size(&o.Setup, p, have)
	return max(need, o.bursts.floor(s, need, have))
}

func (o *slo) dropEvidence(nowMs float64) {
	e := &o.evidence
	e.fromMs = nowMs
	e.loads = 0
	e.safe = e.safe[:0]
	e.missed = 0
}

// slack returns the factor by which this pool's delays could grow before a request misses a goal; below 1, it has
// missed one. Goals that no size of this pool would meet are ignored, and the factor is infinite if none is left.
// spanMs is the time from the arrival until the tightest goal was decided. Only the load in that time matters, since a
// long output may end in a much larger pool than the request waited in.
func (o *slo) slack(c *Completion) (factor, spanMs float64) {
	factor, spanMs = math.Inf(1), c.E2EMs
	for i := range o.goals {
		g := &o.goals[i]
		ms, own, other := g.split(c)
		idleMs := ms - own - other
		if math.IsNaN(idleMs) {
			continue
		}
		g.seen++
		if idleMs > g.boundMs {
			g.beyond++
			g.beyondMs += idleMs
			continue
		}
		// split has put the prefill delay in own and the decode delay in other. Make own the delay of this pool.
		switch o.Pool.Job {
		case Aggregated:
			own, other = own+other, 0
		case Decode:
			own, other = other, own
		}
		// room is the request's budget for delays. Under P/D disaggregation each pool may use half of it, plus what the
		// other pool leaves of its half. If the other pool alone exceeds the budget, this pool cannot save the request.
		room := float64((g.boundMs - idleMs) * (1 - o.Headroom))
		if f := max(room-other, room/2) / own; own > 0 && other <= room && f < factor {
			factor, spanMs = f, c.E2EMs
			if g.early {
				spanMs = ms
			}
		}
	}
	return factor, spanMs
}

// record adds the window to the history of the load.
func (o *slo) record(s *Snapshot) {
	last := o.history[len(o.history)-1]
	o.history = append(o.history, loadUntil{s.AtMs, last.loadMs + float64(s.Pools[0].load()*s.WindowMs)})
	for len(o.history) > 2 && o.history[0].atMs < s.AtMs-memoryMs {
		o.history = o.history[1:]
	}
}

// meanLoad returns the mean load of the windows that overlap a period.
func (o *slo) meanLoad(fromMs, toMs float64) float64 {
	h := o.history
	// end returns the index of the entry that ends the window around a time. A time outside the history gets the first
	// or the last window.
	end := func(ms float64) int { return 1 + sort.Search(len(h)-2, func(i int) bool { return h[i+1].atMs >= ms }) }
	from, to := h[end(fromMs)-1], h[end(toMs)]
	return (to.loadMs - from.loadMs) / (to.atMs - from.atMs)
}

// Findings implements [Reporter].
func (o *slo) Findings() (found metrics.Findings) {
	for _, g := range o.goals {
		if share := float64(g.beyond) / float64(g.seen); 100*share > 100-o.Percentile {
			found.Add("target_out_of_reach", "No number of instances reaches %s ≤ %s ms, because %s of the requests take longer on an idle instance (%s ms on average): relax the SLO, or use faster instances.",
				g.name, human.Short(g.boundMs), human.Percent(share), human.Count(g.beyondMs/float64(g.beyond)))
		}
	}
	return found
}
