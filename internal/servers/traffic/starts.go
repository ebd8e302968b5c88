package traffic

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// fall is what it means that a server's counters are lower than before.
type fall int

const (
	noFall  fall = iota
	restart      // they count from zero again
	dip          // the sample is out of date, as when Thanos merges two scrapers' samples (its issue 7623)
	foreign      // the sample is of another server
)

// sameMomentMs is the time within which two scrapers' samples can be in the wrong order.
const sameMomentMs = 1000

// fallOf compares a scrape with the highest values since the server's start.
func (s *server) fallOf(scrape []sample, sinceMs int64) fall {
	var before, now counts
	for _, one := range scrape {
		before[one.role] += one.last
		now[one.role] += one.value
	}
	isBelow := func(share float64) bool {
		return slices.ContainsFunc(needed, func(r role) bool { return now[r] < share*before[r] })
	}
	isSlight := count(before[finished]-now[finished]) <= 2+s.busiest/10
	mayBeYoung := now[finished] < before[finished] && count(now[finished]) <= s.busiest
	hasDipped := s.scrapedMs > s.lastMs
	switch {
	case !isBelow(1):
		return noFall
	case isBelow(0.5), sinceMs > longestStepMs:
		return restart
	case sinceMs < sameMomentMs:
		return dip
	case mayBeYoung && (hasDipped || !isSlight):
		return restart
	case isSlight:
		return dip
	}
	return foreign
}

// keepsFalling reports whether a server's counters fall more often than restarts and dips can explain.
func (s *server) keepsFalling() bool {
	const leastFalls, oneIn = 3, 5
	return s.falls >= leastFalls && oneIn*s.falls > len(s.totals)
}

// notOneServer refuses counters that several servers have answered for in turn.
func (s *server) notOneServer(when string) error {
	return usererr.New("the samples cannot be assigned to servers").
		Because("the counters of %.200s fall %s, as behind a load balancer", s.labels, when).
		Remedy("Let Prometheus scrape each server at its own address.")
}

// countNewServers gives a server that appears during the period what it had counted before its first scrape. An old
// server whose labels have changed appears too, so that count must fit into the busiest step of any server.
func countNewServers(servers []*server, period frommetrics.Span, stepMs int64) {
	busiest := 0
	for _, s := range servers {
		busiest = max(busiest, s.busiest)
	}
	for _, s := range servers {
		first := s.first
		first.FromMs = first.ToMs - stepMs
		isNew := stepMs > 0 && first.FromMs >= period.FromMs && first.Finished <= busiest
		if isNew && !isIdle(first) {
			s.Steps = slices.Insert(s.Steps, 0, first)
		}
	}
}
