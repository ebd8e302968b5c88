package promql

import "github.com/reprise-sim/reprise/internal/monitoring/servermetric"

func (s *Store) UseOldRates(on bool) { s.hasOldRates = on }

// VisitLastScrape visits the arguments of [Store.Add] since the last scrape began.
func (s *Store) VisitLastScrape(visit func(metric *servermetric.Metric, instance int32, values []float64)) {
	for _, metric := range s.metrics {
		for _, h := range s.historiesByMetric[metric] {
			if h.lastMs() == s.lastScrapeMs {
				visit(metric, h.instance, h.values[len(h.values)-h.numColumns:])
			}
		}
	}
}
