package stats

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

const (
	// NumSegments is the number of equal time segments that the block bootstrap resamples. More segments would be too
	// short to be independent.
	NumSegments = 10
	// CorrelationLimit is the [CorrelationTime] at or above which the bootstrap's intervals are too narrow.
	CorrelationLimit = 0.3

	numResamples  = 1000
	numTimePoints = 400 // sample points of CorrelationTime
)

// SegmentOf returns the segment of an arrival, given that arrivals span the time from 0 to lastArrival.
func SegmentOf(arrival, lastArrival float64) uint8 {
	if !(arrival > 0 && lastArrival > 0) {
		return 0
	}
	return uint8(min(NumSegments-1, arrival/lastArrival*NumSegments))
}

// SegmentTotals holds one number for each segment.
type SegmentTotals [NumSegments]float64

func (t *SegmentTotals) weightedSum(weights *SegmentTotals) (total float64) {
	for k, w := range weights {
		total += float64(w * t[k])
	}
	return total
}

// Bootstrap holds bootstrap resamples of the ten segments, the same for both sides and all metrics.
type Bootstrap struct {
	weights []SegmentTotals // by resample: how often each segment is picked
}

// NewBootstrap returns 1,000 resamples.
func NewBootstrap(seed uint64) *Bootstrap {
	random, b := rand.New(rand.NewPCG(seed, 0)), &Bootstrap{make([]SegmentTotals, numResamples)}
	for i := range b.weights {
		for range NumSegments {
			b.weights[i][random.IntN(NumSegments)]++
		}
	}
	return b
}

// Resampled holds a metric's value for the full sample (All) and for each resample (Each). An empty resample gives NaN.
type Resampled struct {
	All  float64
	Each []float64
}

func (b *Bootstrap) resample(statistic func(weights *SegmentTotals) float64) Resampled {
	result := Resampled{
		statistic(&SegmentTotals{1, 1, 1, 1, 1, 1, 1, 1, 1, 1}),
		make([]float64, len(b.weights)),
	}
	for i := range b.weights {
		result.Each[i] = statistic(&b.weights[i])
	}
	return result
}

// Ratio bootstraps a ratio of sums, such as a mean or a throughput.
func (b *Bootstrap) Ratio(numerator, denominator SegmentTotals) Resampled {
	return b.resample(func(w *SegmentTotals) float64 { return numerator.weightedSum(w) / denominator.weightedSum(w) })
}

// Mean bootstraps the mean of a sample.
func (b *Bootstrap) Mean(s *Sample) Resampled { return b.Ratio(s.sums, s.counts) }

// Quantile bootstraps a quantile of a sample.
func (b *Bootstrap) Quantile(s *Sample, q float64) Resampled {
	return b.resample(func(w *SegmentTotals) float64 { return s.quantile(w, q) })
}

// Compare returns the change between two sides. The runs of a side are averaged within each resample. The standard
// deviation of the resamples is itself the standard error of the change, since resamples are not independent samples.
func (b *Bootstrap) Compare(base, new []Resampled) Change {
	logRatio := func(valueOf func(Resampled) float64) float64 { return meanLog(new, valueOf) - meanLog(base, valueOf) }
	change := Untested(logRatio(func(x Resampled) float64 { return x.All }))

	var logRatios []float64
	for i := range b.weights {
		if v := logRatio(func(x Resampled) float64 { return x.Each[i] }); !math.IsNaN(v) {
			logRatios = append(logRatios, v)
		}
	}
	if 100*len(logRatios) < 99*len(b.weights) { // the metric exists in too few segments
		return change
	}

	// A bootstrap of n segments underestimates the variance by a factor of (n − 1) ÷ n.
	change.Freedom = NumSegments - 1
	change.Error = math.Sqrt(variance(logRatios) * NumSegments / change.Freedom)
	switch {
	case change.Log == 0:
		change.P = 1
	case !math.IsNaN(change.Log + change.Error):
		change.P = studentTails(change.Log/change.Error, change.Freedom)
	}
	return change
}

func meanLog(side []Resampled, valueOf func(Resampled) float64) float64 {
	var buffer [16]float64
	logs := buffer[:0]
	for _, x := range side {
		logs = append(logs, math.Log(valueOf(x)))
	}
	return Mean(logs)
}

// TraceFactorNeeded returns the factor by which a trace must grow to detect a relative change with 80 % power.
func TraceFactorNeeded(c Change, numPrimary int, change, level float64) float64 {
	return varianceBound(NumSegments-1) * c.Error * c.Error * precisionNeeded(NumSegments-1, numPrimary, change, level)
}

// Sample holds the values of a run, sorted once for the quantiles of all resamples.
type Sample struct {
	values            []float64
	segments          []uint8
	countsBeforeBlock []SegmentTotals // for each block of blockLen sorted values, the counts of all earlier values
	sums, counts      SegmentTotals
}

const blockLen = 64

// NewSample sorts values with their segments. It leaves out NaN.
func NewSample(values []float64, segments []uint8) *Sample {
	s := &Sample{
		values:   make([]float64, 0, len(values)),
		segments: make([]uint8, 0, len(values)),
	}
	var bySegment [NumSegments][]float64
	for i, v := range values {
		if !math.IsNaN(v) {
			bySegment[segments[i]] = append(bySegment[segments[i]], v)
		}
	}

	n := 0
	for k, list := range bySegment {
		slices.Sort(list)
		s.sums[k] = lists.Sum(list)
		n += len(list)
	}

	// Merge the sorted segments. The counts at the start of each block let quantile skip whole blocks.
	for i := range n {
		if i%blockLen == 0 {
			s.countsBeforeBlock = append(s.countsBeforeBlock, s.counts)
		}

		next, minValue := 0, math.Inf(1)
		for k := range bySegment {
			if len(bySegment[k]) > 0 && bySegment[k][0] <= minValue {
				next, minValue = k, bySegment[k][0]
			}
		}

		s.values = append(s.values, minValue)
		s.segments = append(s.segments, uint8(next))
		bySegment[next] = bySegment[next][1:]
		s.counts[next]++
	}
	return s
}

func (s *Sample) quantile(weights *SegmentTotals, q float64) float64 {
	n := int(s.counts.weightedSum(weights))
	if n == 0 {
		return math.NaN()
	}

	// Each value counts as often as its segment was picked. Find the block with the wanted index, then scan it.
	wantedIndex := float64(quantileIndex(n, q))
	block := sort.Search(len(s.countsBeforeBlock), func(b int) bool {
		return s.countsBeforeBlock[b].weightedSum(weights) > wantedIndex
	}) - 1
	for i, seen := block*blockLen, s.countsBeforeBlock[block].weightedSum(weights); ; i++ {
		seen += weights[s.segments[i]]
		if seen > wantedIndex {
			return s.values[i]
		}
	}
}

// CorrelationTime returns the correlation time of a run's queues, in segments: the first lag at which the
// autocorrelation of the number of requests in the system, at 400 points, is below 1/e. Times count
// from the start of the run; an end may be NaN for a request that never ended.
func CorrelationTime(arrival, end []float64) float64 {
	if len(arrival) == 0 || !(slices.Max(arrival) > 0) {
		return 0
	}

	offsets, random := slices.Repeat([]float64{0.5}, numTimePoints), rand.New(rand.NewPCG(0, 0))
	regular := correlationTimeAt(offsets, arrival, end)
	for i := range offsets {
		offsets[i] = random.Float64()
	}

	// Evenly spaced arrivals alias with evenly spaced sample points, which looks like a long correlation time.
	if jittered := correlationTimeAt(offsets, arrival, end); jittered < regular/4 {
		return jittered
	}
	return regular
}

// correlationTimeAt computes [CorrelationTime] from one sample point in each 400th of the run. offsets holds each
// point's position within its interval, from 0 to 1.
func correlationTimeAt(offsets, arrival, end []float64) float64 {
	last, inSystem := slices.Max(arrival), make([]float64, numTimePoints)
	add := func(t, step float64) {
		if position := max(0, t/last*numTimePoints); position < numTimePoints {
			if next := int(position + 1 - offsets[int(position)]); next < numTimePoints {
				inSystem[next] += step
			}
		}
	}

	// Record each arrival and end at the next sample point. The running sum is the number of requests in the system.
	for i := range arrival {
		add(arrival[i], 1)
		add(end[i], -1)
	}
	for i := 1; i < numTimePoints; i++ {
		inSystem[i] += inSystem[i-1]
	}

	mean := Mean(inSystem)
	covariance := func(lag int) (total float64) {
		for i, v := range inSystem[lag:] {
			total += float64((v - mean) * (inSystem[i] - mean))
		}
		return total
	}

	lag, lagZero := 0, covariance(0)
	for lag < numTimePoints/2 && covariance(lag)/lagZero >= 1/math.E {
		lag++
	}
	return float64(lag) / (numTimePoints / NumSegments)
}

// Durations returns the length of each segment in one run: from its first arrival to the next segment's first arrival,
// or to the end of the run.
func Durations(arrival []float64, segments []uint8, end float64) (durations SegmentTotals) {
	firstArrival := slices.Repeat([]float64{end}, NumSegments+1)
	for i, k := range segments {
		firstArrival[k] = min(firstArrival[k], arrival[i])
	}
	for k := NumSegments - 1; k >= 0; k-- {
		firstArrival[k] = min(firstArrival[k], firstArrival[k+1])
		durations[k] = firstArrival[k+1] - firstArrival[k]
	}
	return durations
}
