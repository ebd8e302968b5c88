package metrics

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/metrics/column"
)

// Gaps collects the inter-token latencies of one instance, pooled over its requests. A pass that
// continues k requests adds one gap with weight k.
//
// Means and variances accumulate here, so they do not depend on when a [Tally] collects the gaps.
type Gaps struct {
	// Gaps between adjacent passes arrive in pass order, and gaps across a pause arrive as their
	// requests end. Separate sums keep the result independent of how the two interleave.
	passes, breaks gapMoments

	values []float64 // not yet collected
	endsMs []float64 // when each ended
	runs   []gapRun  // their weights
}

// gapMoments describes gaps, in ms, and the rates that one user saw: 1000/gap
// tokens a second for each gap above 0.
type gapMoments struct{ gap, rate Moments }

// gapRun is n gaps that count weight times each.
type gapRun struct{ n, weight int32 }

// Add is [Gaps.AddAt] for a run without a [Window].
func (g *Gaps) Add(gapMs float64) { g.AddAt(gapMs, 0) }

// AddAt adds one gap, in ms, that ends at atMs between tokens that are not from adjacent passes.
func (g *Gaps) AddAt(gapMs, atMs float64) {
	gapMs = max(0, gapMs)
	g.breaks.gap.Add(gapMs)
	if gapMs > 0 {
		g.breaks.rate.Add(1000 / gapMs)
	}
	g.values, g.endsMs = append(g.values, gapMs), append(g.endsMs, atMs)
	g.weigh(1, 1)
}

// addStrided is [Gaps.AddAt] for the gap before each token of a strided run. It takes the time of the token
// before them.
func (g *Gaps) addStrided(lastMs float64, tokens tokenRun, log *PassLog) {
	at, n := len(g.values), int(tokens.n)
	g.values = slices.Grow(g.values, n)[:at+n]
	g.endsMs = slices.Grow(g.endsMs, n)[:at+n]
	gap, rate := g.breaks.gap, g.breaks.rate
	for i := range n {
		atMs := log.End(tokens.from + i*int(tokens.stride))
		gapMs := max(0, atMs-lastMs)
		gap = gap.with(gapMs)
		if gapMs > 0 {
			rate = rate.with(1000 / gapMs)
		}
		g.values[at+i], g.endsMs[at+i] = gapMs, atMs
		lastMs = atMs
	}
	g.breaks = gapMoments{gap, rate}
	g.weigh(tokens.n, 1)
}

// Totals returns a copy without the storage of single gaps, which must have been taken.
func (g *Gaps) Totals() *Gaps { return &Gaps{passes: g.passes, breaks: g.breaks} }

// Moments describes all gaps so far, in ms.
func (g *Gaps) Moments() Moments {
	m := g.passes.gap
	m.Merge(g.breaks.gap)
	return m
}

// Rates describes 1000/gap, in tokens per second, of all gaps above 0.
func (g *Gaps) Rates() Moments {
	m := g.passes.rate
	m.Merge(g.breaks.rate)
	return m
}

// addPasses adds the gaps of consecutive passes; before is the end of the pass
// before them.
func (g *Gaps) addPasses(before float64, ends []float64, continued []int32) {
	values, runs := len(g.values), len(g.runs)
	var sums gapSums
	for len(ends) > 0 {
		k, n := continued[0], 1
		for n < len(continued) && continued[n] == k {
			n++
		}
		if k > 0 {
			g.values = slices.Grow(g.values, n)[:len(g.values)+n]
			sums.add(g.values[len(g.values)-n:], before, ends[:n], int64(k))
			g.endsMs = append(g.endsMs, ends[:n]...)
			g.runs = append(g.runs, gapRun{int32(n), k})
		}
		before = ends[n-1]
		ends = ends[n:]
		continued = continued[n:]
	}
	g.passes.addAll(sums, g.values[values:], g.runs[runs:])
}

// gapSums holds the weighted counts and sums of gaps and of their rates.
type gapSums struct {
	gaps, rates     int64
	gapSum, rateSum float64
}

// add stores the gaps of consecutive passes in dst, and adds them.
func (s *gapSums) add(dst []float64, before float64, ends []float64, weight int64) {
	var gaps, rates float64
	positive := len(ends)
	dst = dst[:len(ends)]
	for i, end := range ends {
		v := end - before
		dst[i], before = v, end
		gaps += v
		if v > 0 {
			rates += 1000 / v
		} else {
			positive--
		}
	}
	s.gaps += weight * int64(len(ends))
	s.rates += weight * int64(positive)
	s.gapSum += float64(gaps * float64(weight))
	s.rateSum += float64(rates * float64(weight))
}

// weigh records the weight of the last n values.
func (g *Gaps) weigh(n, weight int32) {
	if last := len(g.runs) - 1; last >= 0 && g.runs[last].weight == weight {
		g.runs[last].n += n
		return
	}
	g.runs = append(g.runs, gapRun{n, weight})
}

// addAll adds weighted gaps whose sums are known. This second pass over them spares a division for each.
func (m *gapMoments) addAll(s gapSums, values []float64, runs []gapRun) {
	if s.gaps == 0 {
		return
	}
	gap := Moments{N: s.gaps, Mean: s.gapSum / float64(s.gaps)}
	rate := Moments{N: s.rates, Mean: s.rateSum / float64(max(1, s.rates))}
	eachRun(values, runs, func(values []float64, weight int64) {
		var gaps, rates float64
		for _, v := range values {
			d := v - gap.Mean
			gaps += float64(d * d)
			if v > 0 {
				d := 1000/v - rate.Mean
				rates += float64(d * d)
			}
		}
		gap.M2 += float64(gaps * float64(weight))
		rate.M2 += float64(rates * float64(weight))
	})
	m.gap.Merge(gap)
	m.rate.Merge(rate)
}

// merge adds the samples of o.
func (m *gapMoments) merge(o gapMoments) {
	m.gap.Merge(o.gap)
	m.rate.Merge(o.rate)
}

// moveTo moves the gaps into a column. With a window, it drops those that end outside.
func (g *Gaps) moveTo(c *column.Column, window *interval) (err error) {
	endsMs := g.endsMs
	eachRun(g.values, g.runs, func(values []float64, weight int64) {
		inside := values
		if window != nil {
			inside = values[:0]
			for i, v := range values {
				if window.contains(endsMs[i]) {
					inside = append(inside, v)
				}
			}
			endsMs = endsMs[len(values):]
		}
		if err == nil && len(inside) > 0 {
			err = c.AddEqual(inside, weight)
		}
	})
	g.Discard()
	return err
}

// Inherit takes over the larger storage of gaps that have been collected, so that many instances need only
// one large buffer. from may be nil.
func (g *Gaps) Inherit(from *Gaps) {
	if from != nil && len(from.values) == 0 && cap(from.values) > cap(g.values) {
		g.values, from.values = append(from.values, g.values...), g.values[:0]
		g.endsMs, from.endsMs = append(from.endsMs[:0], g.endsMs...), g.endsMs[:0]
	}
}

// Discard drops the gaps that were not yet collected. Their moments stay.
func (g *Gaps) Discard() {
	g.values = g.values[:0]
	g.endsMs = g.endsMs[:0]
	g.runs = g.runs[:0]
}

// momentsIn describes the gaps in some columns. The result does not depend on their order, which
// follows from when they were collected.
func momentsIn(columns []*column.Column) (m gapMoments, err error) {
	var gaps, rates, gapSquares, rateSquares fixedSum
	sum := func(values []float64, weight int64) {
		for _, gapMs := range values {
			m.gap.N += weight
			gaps.add(gapMs, weight)
			if rate := 1000 / gapMs; !math.IsInf(rate, 0) {
				m.rate.N += weight
				rates.add(rate, weight)
			}
		}
	}
	sumSquares := func(values []float64, weight int64) {
		for _, gapMs := range values {
			d := gapMs - m.gap.Mean
			gapSquares.add(float64(d*d), weight)
			if d := 1000/gapMs - m.rate.Mean; !math.IsInf(d, 0) {
				rateSquares.add(float64(d*d), weight)
			}
		}
	}
	for _, c := range columns {
		err = cmp.Or(err, c.Values(sum))
	}
	m.gap.Mean = gaps.value() / float64(max(1, m.gap.N))
	m.rate.Mean = rates.value() / float64(max(1, m.rate.N))
	for _, c := range columns {
		err = cmp.Or(err, c.Values(sumSquares))
	}
	m.gap.M2 = gapSquares.value()
	m.rate.M2 = rateSquares.value()
	return m, err
}

// eachRun calls visit for each run of gaps of equal weight.
func eachRun(values []float64, runs []gapRun, visit func(values []float64, weight int64)) {
	for _, r := range runs {
		visit(values[:r.n], int64(r.weight))
		values = values[r.n:]
	}
}
