package metrics

import (
	"maps"
	"slices"
)

const quartersPerDay = 96

// Day is 24 hours of arrivals: an item of `days` in summary.json.
type Day struct {
	StartMs    float64          `json:"start_ms"`
	Requests   int64            `json:"requests"`
	Attainment float64          `json:"attainment"`
	Objectives ObjectiveResults `json:"objectives,omitempty"` // without the values of percentiles
}

// periodCounts counts the measured requests of a period, and those among them that meet the SLO.
type periodCounts struct{ requests, good int64 }

func (c periodCounts) plus(o periodCounts) periodCounts {
	return periodCounts{c.requests + o.requests, c.good + o.good}
}

// fillDays sets s.Days in a run with an SLO whose arrivals cover two days or more. The last day counts from 23 hours on,
// since a log may be quiet at its ends. A day with too few requests for a quarter of an hour is left out.
func (t *Tally) fillDays(s *Summary) {
	const minQuartersOfLastDay = 23 * 4
	numDays := (int(t.quarters.quarterIndex) + 1 + quartersPerDay - minQuartersOfLastDay) / quartersPerDay
	if s.Goodput == nil || numDays < 2 {
		return
	}

	for _, index := range slices.Sorted(maps.Keys(t.quarters.countsByDay)) {
		counts := t.quarters.countsByDay[index]
		if index < numDays && counts.requests >= minQuarterRequests {
			s.Days = append(s.Days, Day{
				StartMs:    t.quarters.firstArrivalMs + float64(float64(index)*quartersPerDay*quarterMs),
				Requests:   counts.requests,
				Attainment: Ratio(float64(counts.good), float64(counts.requests)),
				Objectives: t.periods.resultsOfDay(index),
			})
		}
	}
}

// resultsOfDay adds up the quarters of a day. p may be nil.
func (p *objectivePeriods) resultsOfDay(index int) ObjectiveResults {
	if p == nil {
		return nil
	}

	day := NewObjectiveTally(p.sla)
	for offset := range quartersPerDay {
		if quarter := p.quartersByIndex[float64(index*quartersPerDay+offset)]; quarter != nil {
			day.Merge(quarter)
		}
	}
	return day.Results()
}
