package transform

import (
	"math"
	"sort"
)

// steadyPeriod is a time in which conversations start at an even rate, as far as their number can tell.
type steadyPeriod struct {
	fromMs, toMs float64
	first, end   int // its conversations
}

// Limits of the division of a block.
const (
	// criticalGap is the critical value of the Kolmogorov–Smirnov test at the level of 1 %, times √n.
	criticalGap = 1.63
	minStarts   = 4
	minPeriodMs = 1000
)

// edgeMs returns the start of a block.
func (l *timeline) edgeMs(block int) float64 { return l.firstMs + float64(float64(block)*l.blockMs) }

// steadyPeriods divides the blocks in which conversations start, so that a peak gets a period of its own.
func (l *timeline) steadyPeriods(p *Pool, conversations []conversation) (periods []steadyPeriod) {
	startsMs := make([]float64, len(conversations))
	for i, c := range conversations {
		startsMs[i], _ = p.spanOf(c)
	}

	for b, block := range l.blocks {
		if len(block) > 0 {
			periods = steadyPeriod{
				l.edgeMs(b),
				l.edgeMs(b + 1),
				block[0],
				block[0] + len(block),
			}.divide(startsMs, periods)
		}
	}
	return periods
}

// divide cuts a period until its parts are even, and appends those that have a start.
func (s steadyPeriod) divide(startsMs []float64, periods []steadyPeriod) []steadyPeriod {
	if s.first == s.end {
		return periods
	}

	periodStartsMs := startsMs[s.first:s.end]
	cutMs, uneven := s.findCut(periodStartsMs)
	if !uneven {
		return append(periods, s)
	}

	middle := s.first + sort.SearchFloat64s(periodStartsMs, cutMs)
	periods = steadyPeriod{s.fromMs, cutMs, s.first, middle}.divide(startsMs, periods)
	return steadyPeriod{cutMs, s.toMs, middle, s.end}.divide(startsMs, periods)
}

// findCut returns the time at which the fraction of the starts so far differs most from the fraction of the time, and
// whether chance cannot explain that gap.
func (s steadyPeriod) findCut(startsMs []float64) (atMs float64, uneven bool) {
	const microsecond = 1e-3
	n, lengthMs := float64(len(startsMs)), s.toMs-s.fromMs
	if n < minStarts || lengthMs <= minPeriodMs {
		return 0, false
	}

	gap := 0.0
	for i, ms := range startsMs {
		elapsed := (ms - s.fromMs) / lengthMs
		if behind := elapsed - float64(i)/n; behind > gap {
			gap, atMs = behind, ms
		}
		if ahead := float64(i+1)/n - elapsed; ahead > gap {
			gap, atMs = ahead, ms+microsecond
		}
	}
	return atMs, gap*math.Sqrt(n) > criticalGap && s.fromMs < atMs && atMs < s.toMs
}
