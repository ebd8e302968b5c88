package routing

import (
	"math"
	"slices"
)

// scrape is what llm-d's endpoint picker last read from a server's metrics.
type scrape struct {
	untilMs          float64
	waiting, running int
	usage            float64 // of the KV cache, from 0 to 1
}

// scrape renews the gauges of the candidates. They are read at the first request of each refresh interval, and all
// requests of that interval see the same values.
func (p *picker) scrape(v View, nowMs float64) {
	for len(p.scrapes) < v.Len() {
		p.scrapes = append(p.scrapes, scrape{untilMs: math.Inf(-1)})
	}
	untilMs := nowMs
	if every := p.RefreshMetricsIntervalMs; every > 0 {
		untilMs = nowMs - math.Mod(nowMs, every) + every // the end of the current interval
	}
	for i := range Candidates(v) {
		if nowMs >= p.scrapes[i].untilMs {
			l := Reported(v, i)
			p.scrapes[i] = scrape{untilMs: untilMs, waiting: l.Waiting, running: l.Running, usage: Load(l, 0)}
		}
	}
}

// dropSaturated removes the kept targets that have reached a threshold, unless none would remain. This is
// the utilization detector's Filter, which llm-d's loader appends to every profile (ensureSaturationDetector).
func (p *picker) dropSaturated(waiting func(target int32) int) {
	saturated := func(i int32) bool {
		longQueue := p.QueueDepthThreshold > 0 && waiting(i) >= p.QueueDepthThreshold
		fullCache := p.KVCacheUtilThreshold > 0 && p.scrapes[i].usage >= p.KVCacheUtilThreshold
		return longQueue || fullCache
	}
	if slices.ContainsFunc(p.filteredTargets, func(i int32) bool { return !saturated(i) }) {
		p.filteredTargets = slices.DeleteFunc(p.filteredTargets, saturated)
	}
}
