package sheet

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/token"
)

// Access logs, such as nginx's, stamp a request when it ends. Their measured times show that: a request's
// tokens come more slowly the more prompts its server reads meanwhile, and that holds far better if
// all requests are placed where they really ran.

// namesStart matches the keys of the time columns that say which moment they hold.
var namesStart = regexp.MustCompile(`start|arriv|sen[dt]|submit|receiv|schedul|plan|request`)

// stamped is a streamed or whole answer. Its tokens came between firstMs and lastMs after its start.
type stamped struct {
	stampMs, firstMs, lastMs float64
	instance                 uint64 // hashed
	prompt, output           int32
}

// stamps holds the first completed requests of a log.
type stamps []stamped

func (s *stamps) add(w *row) {
	const most = 5000
	times := &w.result
	if len(*s) == most || !(times.latencyMs > 0) || times.finish != "" || w.output < 2 {
		return
	}
	one := stamped{w.timeMs, 0, times.latencyMs, token.Identity(times.instance), w.input - max(0, min(w.cached, w.input)), w.output}
	if times.ttftMs < 0.99*times.latencyMs {
		one.firstMs = times.ttftMs
	}
	*s = append(*s, one)
}

// areEnds reports whether the stamps explain the times clearly better as ends than as starts. The two
// correlations are compared by Fisher's z, which is at most 2.2 in 46 runs of real servers.
func (s stamps) areEnds() bool {
	const leastCorrelation, leastZ, fewest = 0.5, 4, 50
	if len(s) < fewest {
		return false
	}
	earlier := slices.Clone(s)
	for i := range earlier {
		earlier[i].stampMs -= earlier[i].lastMs
	}
	asStarts, asEnds := s.correlation(), earlier.correlation()
	return asEnds > leastCorrelation && (math.Atanh(asEnds)-math.Atanh(asStarts))*math.Sqrt(float64(len(s))/2) > leastZ
}

// correlation returns Spearman's correlation of each request's time per token with the rate of the prompt
// tokens that its instance read meanwhile, if the stamps are starts. It sorts s.
func (s stamps) correlation() float64 {
	order := func(a stamped, instance uint64, ms float64) int {
		return cmp.Or(cmp.Compare(a.instance, instance), cmp.Compare(a.stampMs+a.firstMs, ms))
	}
	slices.SortStableFunc(s, func(a, b stamped) int { return order(a, b.instance, b.stampMs+b.firstMs) })
	before := make([]int64, len(s)+1) // prompt tokens
	for i, one := range s {
		before[i+1] = before[i] + int64(one.prompt)
	}
	var rates, tokensMs []float64
	for i, one := range s {
		next := sort.Search(len(s), func(j int) bool { return j > i && order(s[j], one.instance, one.stampMs+one.lastMs) >= 0 })
		rates = append(rates, float64(before[next]-before[i+1])/(one.lastMs-one.firstMs))
		tokensMs = append(tokensMs, (one.lastMs-one.firstMs)/float64(one.output-1))
	}
	x, y := centredRanks(rates), centredRanks(tokensMs)
	var xy, xx, yy int64
	for i := range x {
		xy += x[i] * y[i]
		xx += x[i] * x[i]
		yy += y[i] * y[i]
	}
	return float64(xy) / math.Sqrt(float64(xx)*float64(yy))
}

// centredRanks returns for each value how many more are below it than above it.
func centredRanks(values []float64) (ranks []int64) {
	sorted := slices.Sorted(slices.Values(values))
	for _, v := range values {
		above := len(sorted) - sort.Search(len(sorted), func(i int) bool { return sorted[i] > v })
		ranks = append(ranks, int64(sort.SearchFloat64s(sorted, v)-above))
	}
	return ranks
}
