package run

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// reuse holds the tokens of history per ms that calls looked for in the cache, and those that they found.
type reuse struct{ ageMs, wanted, found float64 }

// StartsWarm reports whether sessions that began before a log may find their history cached.
func (p *Plan) StartsWarm(t trace.Trace) bool {
	asLogged := p.Assumed == nil && p.Arrival.Mode == workload.ModeTrace && p.Arrival.DrawnArrivals() == nil
	return asLogged && !p.PredictsReplay && t.Report().OpeningMs > 0
}

// measureHistories decides which sessions that began before a log find their history cached. That depends on
// the router and the caches, so the log's opening runs first with all of them cached, and shows how often
// the later turns hit on this fleet (docs/design/logs.md 1).
func (s *Simulation) measureHistories(ctx context.Context) error {
	p := *s.given.plan
	if !p.StartsWarm(s.given.trace) || s.options.history != nil {
		return nil
	}
	spanMs := s.given.trace.Report().OpeningMs
	opening, err := Variation{SpanMs: spanMs}.part(s.given.trace, 1)
	if err != nil {
		return err
	}
	p.SLA = nil
	p.Window = metrics.Window{}
	p.Faults = nil
	var lookups []historyLookup
	histories := map[string]*trace.History{}
	options := Options{Workers: 1}
	options.history = func(n *trace.Node) bool {
		histories[n.ID] = n.Details.History
		return n.Details.History.BeforeLog
	}
	options.Row = func(r *metrics.Row) {
		if h := histories[r.Request]; h != nil && r.Status == metrics.Completed {
			lookups = append(lookups, historyLookup{h, r.CachedTokens})
		}
	}
	// The opening may not run alone, as when a small scale keeps none of its sessions. Then nothing shows that
	// histories would hit, and the run itself reports any error that is also its own.
	if _, err := Rows(ctx, &p, opening, options); err == nil {
		s.options.history = asOftenAs(reusesOf(lookups, spanMs))
	}
	return nil
}

// historyLookup is the history of a call in the opening, with the tokens that the call found cached.
type historyLookup struct {
	*trace.History
	cached int32
}

// reusesOf weights the lookups of an opening by the time in which it can show them. It shows think times up to
// its longest one. Sessions that appear later stand for the longer think times, which count as misses.
func reusesOf(lookups []historyLookup, spanMs float64) (reuses []reuse) {
	const mostShown = 0.9 // of the span; beyond that, a single turn would outweigh the others
	shownMs := spanMs / 2
	for _, l := range lookups {
		if !l.BeforeLog && l.AgeMs <= mostShown*spanMs {
			shownMs = max(shownMs, l.AgeMs)
		}
	}
	for _, l := range lookups {
		wanted := float64(l.Tokens - l.Common)
		switch {
		case !l.BeforeLog && l.AgeMs <= shownMs:
			seenMs := spanMs - l.AgeMs
			found := max(0, min(l.cached, l.Tokens)-l.Common)
			reuses = append(reuses, reuse{l.AgeMs, wanted / seenMs, float64(found) / seenMs})
		case l.BeforeLog && l.AgeMs > shownMs:
			reuses = append(reuses, reuse{l.AgeMs, wanted / (spanMs - shownMs), 0})
		}
	}
	return reuses
}

// asOftenAs lets histories from before the log hit as often as the reuses that were at least as old.
func asOftenAs(reuses []reuse) func(*trace.Node) bool {
	slices.SortStableFunc(reuses, func(a, b reuse) int { return cmp.Compare(a.ageMs, b.ageMs) })
	for i := len(reuses) - 2; i >= 0; i-- {
		reuses[i].wanted += reuses[i+1].wanted
		reuses[i].found += reuses[i+1].found
	}
	owed := 0.0
	return func(n *trace.Node) bool {
		h := n.Details.History
		i := sort.Search(len(reuses), func(i int) bool { return reuses[i].ageMs >= h.AgeMs })
		if !h.BeforeLog || i == len(reuses) {
			return false
		}
		owed += reuses[i].found / reuses[i].wanted
		if owed < 0.5 {
			return false
		}
		owed--
		return true
	}
}
