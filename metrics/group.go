package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/metrics/column"
)

// Metrics with at most one sample per completed request.
const (
	ttft = iota
	ttst
	tpot
	e2e
	figures // number of metrics
)

// samplesOf returns a completed row's sample of each figure, NaN if it has none. Negative values,
// caused by a clock step, count as 0.
func samplesOf(r *Row) [figures]float64 {
	return [...]float64{
		ttft: max(0, r.TTFTMs()),
		ttst: max(0, r.TTSTMs()),
		tpot: max(0, r.TPOTMs()),
		e2e:  max(0, r.E2EMs()),
	}
}

// group accumulates the requests of one bucket.
type group struct {
	columns   [figures]*column.Column
	sums      [figures]float64 // column sums, accumulated in row order
	gaps      *column.Column
	queue     backlog
	overload  overload
	instances []counts // by instance
	unplaced  counts   // sent to the bucket, but to none of its instances

	pair          pairTally
	tiers         tierSums
	homes, atHome int64
}

// counts are the figures of one instance.
type counts struct {
	requests, completed, rejected int64
	inputTokens, outputTokens     int64 // tokens of completed requests
	preemptions                   int64
	ttftSum                       float64
	ttfts                         int64
}

// tierSums sums blocks by source tier. A sum is NaN until some row has a value.
type tierSums struct {
	found                   [tier.Count]float64
	miss, stale, loadWaitMs float64
}

func newGroup(s *column.Spill) *group {
	nan := math.NaN()
	g := &group{gaps: column.New(s), tiers: tierSums{miss: nan, stale: nan, loadWaitMs: nan}}
	for source := range tier.Count {
		g.tiers.found[source] = nan
	}
	for m := range g.columns {
		g.columns[m] = column.New(s)
	}
	return g
}

// of returns the counts of an instance.
func (g *group) of(instance int32) *counts {
	if instance < 0 {
		return &g.unplaced
	}
	return countsOf(&g.instances, instance)
}

// countsOf returns an entry of a list that grows as needed.
func countsOf(list *[]counts, instance int32) *counts {
	for int(instance) >= len(*list) {
		*list = append(*list, counts{})
	}
	return &(*list)[instance]
}

// count adds a row of any status.
func (g *group) count(r *Row) {
	c := g.of(r.Instance)
	c.requests++
	c.preemptions += int64(r.Preemptions)
	if r.Status == Completed {
		c.completed++
		c.inputTokens += int64(r.InputTokens)
		c.outputTokens += int64(r.OutputTokens)
	}
	if r.Status == Rejected {
		c.rejected++
	} else {
		g.queue.add(r)
		g.overload.add(r)
	}
	g.tiers.add(&r.Tiers)
	if r.Tiers.LengthMatch != NoHome {
		g.homes++
	}
	if r.Tiers.LengthMatch == Matched {
		g.atHome++
	}
}

// sample keeps the samples of a completed row.
func (g *group) sample(instance int32, samples [figures]float64) error {
	if !math.IsNaN(samples[ttft]) {
		c := g.of(instance)
		c.ttfts++
		c.ttftSum += samples[ttft]
	}
	for m, v := range samples {
		if math.IsNaN(v) {
			continue
		}
		g.sums[m] += v
		if err := g.columns[m].Add(v); err != nil {
			return err
		}
	}
	return nil
}

// total sums the counts of all instances.
func (g *group) total() counts {
	sum := g.unplaced
	for _, c := range g.instances {
		sum.requests += c.requests
		sum.completed += c.completed
		sum.rejected += c.rejected
		sum.inputTokens += c.inputTokens
		sum.outputTokens += c.outputTokens
		sum.preemptions += c.preemptions
	}
	return sum
}

// add adds the known counts of a row.
func (s *tierSums) add(t *Tiers) {
	for source := range tier.Count {
		addKnown(&s.found[source], *t.From(source))
	}
	addKnown(&s.miss, t.Miss)
	addKnown(&s.stale, t.RemoteStale)
	if !math.IsNaN(t.LoadWaitMs) {
		addTo(&s.loadWaitMs, t.LoadWaitMs)
	}
}

// addKnown adds n to sum unless n is -1.
func addKnown(sum *float64, n int32) {
	if n >= 0 {
		addTo(sum, float64(n))
	}
}

// addTo adds v to a sum that starts as NaN.
func addTo(sum *float64, v float64) {
	if math.IsNaN(*sum) {
		*sum = 0
	}
	*sum += v
}
