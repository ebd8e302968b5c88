package ui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// measure is a figure of a trial that more load makes worse.
type measure struct {
	of    func(study.Point) *float64
	worse float64 // 1 if it rises with the load, and −1 if it falls
}

var (
	attainment = measure{func(p study.Point) *float64 { return p.Attainment }, -1}
	ttft       = measure{func(p study.Point) *float64 { return p.TTFTMs }, 1}
	tpot       = measure{func(p study.Point) *float64 { return p.TPOTMs }, 1}
)

// colour returns the setup's place among the colours of runs.
func (u *setup) colour() int { return slices.Index(letters, u.letter) + 1 }

// trials returns the trials by rising load, and their knee, which may be empty. Of two trials at one load it takes the
// later, which is the longer run.
func (u *setup) trials(slower bool) ([]study.Point, *study.Knee) {
	points := lists.Filter(u.points, func(p study.Point) bool { return p.Slower == slower && p.Load != nil })
	slices.Reverse(points)
	slices.SortStableFunc(points, func(a, b study.Point) int { return cmp.Compare(*a.Load, *b.Load) })
	knee := cmp.Or(u.knee, &study.Knee{})
	if slower {
		knee = cmp.Or(knee.Slower, &study.Knee{})
	}
	return slices.CompactFunc(points, func(a, b study.Point) bool { return *a.Load == *b.Load }), knee
}

func (m measure) isKnown(p study.Point) bool { return m.of(p) != nil }

func isAt(p study.Point, load *float64) bool { return *p.Load == optional.Or(load, 0) }

// marks returns the mark of a trial at the capacity or at the user's load, or none.
func (u *setup) marks(p study.Point, at [2]float64, knee *study.Knee, load float64) []page.Mark {
	mark := page.Mark{Run: u.colour(), At: at, Hollow: p.Slower}
	switch {
	case isAt(p, knee.Meets) && !p.Slower:
		mark.Name = "capacity"
		mark.Letter = strings.ToUpper(u.letter)
	case isAt(p, knee.Meets), isAt(p, &load) && !p.Slower:
	default:
		return nil
	}
	return []page.Mark{mark}
}

// curve returns a measure against the load. It passes through the trials that the setup's verdict and capacity rest on.
func (u *setup) curve(m measure, slower bool, load float64) page.Series {
	const decisive = 1e9
	s := page.Series{Colour: u.colour(), Run: u.colour(), Uncertain: slower}
	points, knee := u.trials(slower)
	var weights []float64
	for _, p := range lists.Filter(points, m.isKnown) {
		at := [2]float64{*p.Load, *m.of(p)}
		s.Line = append(s.Line, at)
		s.Marks = append(s.Marks, u.marks(p, at, knee, load)...)
		weight := 1.0
		endsCapacity := m.worse == attainment.worse && isAt(p, knee.Fails)
		if isAt(p, knee.Meets) || isAt(p, &load) || endsCapacity {
			weight = decisive
		}
		weights = append(weights, weight)
	}
	levelOut(s.Line, weights, m.worse)
	return s
}

// levelOut makes a line monotonic in the direction of a sign. Trials at nearby loads have other requests, and so differ
// by chance: neighbours in the wrong order get their weighted mean (isotonic regression by pooling adjacent violators).
func levelOut(line [][2]float64, weights []float64, sign float64) {
	for end := range line {
		start := end
		sum, weight := float64(weights[end]*line[end][1]), weights[end]
		for start > 0 && sign*line[start-1][1] > sign*sum/weight {
			start--
			sum += float64(weights[start] * line[start][1])
			weight += weights[start]
		}
		for i := start; start < end && i <= end; i++ {
			line[i][1] = sum / weight
		}
	}
}

// tradeOff returns the price of output tokens against a user's speed, at the loads that meet the SLO. Its line joins the
// trials than which no other is both faster and cheaper.
func (u *setup) tradeOff(load float64) page.Series {
	s := page.Series{Colour: u.colour(), Run: u.colour()}
	points, knee := u.trials(false)
	for _, p := range points {
		isWithinCapacity := *p.Load <= optional.Or(knee.Meets, 0) || isAt(p, &load) && u.meets()
		hasFigures := p.PerUser != nil && optional.Or(p.USDPerMillion, 0) > 0
		if isWithinCapacity && optional.Or(p.Meets, false) && hasFigures {
			at := [2]float64{*p.PerUser, *p.USDPerMillion}
			s.Line = append(s.Line, at)
			s.Marks = append(s.Marks, u.marks(p, at, knee, load)...)
		}
	}
	s.Line = study.Pareto(s.Line, func(at [2]float64) (speed, cost float64) { return at[0], at[1] })
	return s
}
