package metrics

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/metrics/column"
)

// Run describes a finished run to a [Tally].
type Run struct {
	LatencyModel string
	InTrace      int64            // requests of the trace that the run was given
	NotReleased  map[Reason]int64 // requests never offered, by reason
	Uses         []Use            // usage of all instances, in order of (bucket, pool, instance)
	PrefillFleet Fleet
	DecodeFleet  Fleet
	Engine       string // see [Summary]
}

// Use is the activity of one instance.
type Use struct {
	Bucket, Instance int32
	Passes           int64
	BusyMs           float64 // total duration of its passes
	Gaps             *Gaps   // nil: none
	Pool             Pool
	Ranks            int
	RankWaitMs       float64 // total time that ranks waited for the slowest one
	GPUSeconds       float64
	// An instance lives from FromMs until the run ends or, if it is Gone, until GoneMs.
	FromMs, GoneMs float64
	Gone           bool
}

// Summary finishes the tally and collects any remaining gaps. All rows must have been added.
func (t *Tally) Summary(run Run) (*Summary, error) {
	if w := t.measured.window; w != nil && t.err == nil {
		w.known(math.Inf(1))
		t.err = t.catchUp()
	}
	for _, u := range run.Uses {
		if u.Gaps != nil {
			t.Take(u.Bucket, u.Gaps)
		}
	}
	if t.err != nil {
		return nil, t.err
	}
	s := &Summary{
		LatencyModel: run.LatencyModel,
		Engine:       run.Engine,
		PrefillFleet: run.PrefillFleet,
		DecodeFleet:  run.DecodeFleet,
		Preemptions:  t.preemptions,
		Queue:        t.waits.queue(),
		openWaitMs:   t.waits.waitMs / max(1, float64(t.measured.Calls)),
		PerBucket:    []BucketSummary{},
		PerInstance:  []InstanceSummary{},
	}
	if err := t.close(&s.Accounting, run); err != nil {
		return nil, err
	}
	t.throughput(s)
	t.engines(s, run.Uses)
	if err := t.parts(s, run.Uses); err != nil {
		return nil, err
	}
	t.findings(s, run.Uses)
	err := cmp.Or(t.perClass(s), t.latencies(s, run.Uses))
	s.describeStrain()
	if err == nil {
		s.Elapsed, err = t.elapsed(s)
	}
	return s, err
}

// close completes the accounting.
func (t *Tally) close(a *Accounting, run Run) error {
	*a = t.all
	a.InTrace = run.InTrace
	for why, n := range run.NotReleased {
		if _, ok := Code(why); !ok {
			return fmt.Errorf("requests were not released for the reason %q, which is none of %q", why, reasons)
		}
		a.NotReleased += n
		a.countReason(notReleased, why, n)
	}
	if a.InTrace != a.Offered+a.NotReleased {
		return fmt.Errorf("accounting: %d requests in the trace, but %d offered and %d not released", a.InTrace, a.Offered, a.NotReleased)
	}
	return nil
}

// throughput fills in the totals and rates of completed requests.
func (t *Tally) throughput(s *Summary) {
	for _, g := range t.groups {
		c := g.total()
		s.InputTokens += c.inputTokens
		s.OutputTokens += c.outputTokens
	}
	s.DurationMs = t.lastEndMs
	if s.Accounting.Completed == 0 {
		s.DurationMs = math.NaN()
	}
	s.Measured = t.measurement(s)
	m := &t.measured
	perSecond := func(n int64) float64 { return ratio(float64(n), (m.EndMs-m.StartMs)/1000) }
	s.RequestRate = perSecond(m.Calls - m.Lost)
	s.InputRate, s.OutputRate, s.TotalRate = m.tokenRates(s.DurationMs)
	s.ReuseRatio = ratio(float64(m.cachedMax), float64(m.inputTokens))
	s.FirstReuse = ratio(float64(m.cachedFirst), float64(m.inputTokens))
	if t.setup.SLA != nil {
		s.Goodput = &Goodput{*t.setup.SLA, t.good, perSecond(m.good), perSecond(m.goodTokens)}
		if m.Windowed && m.outputTokens > 0 { // only the calls that have ended can be judged, and stand for all
			s.Goodput.OutputRate = s.OutputRate * (float64(m.goodTokens) / float64(m.outputTokens))
		}
	}
}

// ratio returns a/b, or NaN if b is 0.
func ratio(a, b float64) float64 {
	if b == 0 {
		return math.NaN()
	}
	return a / b
}

// latencies fills in the distributions over all buckets.
func (t *Tally) latencies(s *Summary, uses []Use) (err error) {
	if len(t.groups) == 1 {
		s.Latencies = s.PerBucket[0].Latencies
		return nil
	}
	s.Latencies, err = t.describe(t.groups, t.sums, momentsOf(uses, func(Use) bool { return true }))
	return err
}

// describe describes the samples of some groups. gaps are the moments of the whole run.
func (t *Tally) describe(groups []*group, sums [figures]float64, gaps gapMoments) (l Latencies, err error) {
	into := [figures]*Distribution{ttft: &l.TTFT, ttst: &l.TTST, tpot: &l.TPOT, e2e: &l.E2E}
	columns := make([]*column.Column, len(groups))
	for m, d := range into {
		for i, g := range groups {
			columns[i] = g.columns[m]
		}
		*d, err = describe(sums[m], columns)
		if err != nil {
			return l, err
		}
	}
	for i, g := range groups {
		columns[i] = g.gaps
	}
	if t.measured.window != nil {
		gaps, err = momentsIn(columns)
		if err != nil {
			return l, err
		}
	}
	l.ITL, l.Rate, err = describeGaps(gaps, columns)
	return l, err
}

// momentsOf merges the gaps of some instances, in order.
func momentsOf(uses []Use, which func(Use) bool) (m gapMoments) {
	for _, u := range uses {
		if u.Gaps != nil && which(u) {
			m.merge(gapMoments{u.Gaps.Moments(), u.Gaps.Rates()})
		}
	}
	return m
}

// parts fills in the per-bucket and per-instance figures, and the totals derived from them.
func (t *Tally) parts(s *Summary, uses []Use) error {
	var saturated []Saturation
	for i, g := range t.groups {
		b, err := t.bucket(i, g, uses, s.DurationMs)
		if err != nil {
			return err
		}
		s.PerBucket = append(s.PerBucket, b)
		saturated = append(saturated, b.Saturation)
	}
	s.Saturation = worst(t.setup.Buckets, saturated)
	placed := int64(0)
	for _, u := range uses {
		c, pool := t.groups[u.Bucket].of(u.Instance), ""
		if u.Pool != Aggregated {
			pool = u.Pool.String()
		}
		if u.Pool == PrefillPool {
			c = countsOf(&t.groups[u.Bucket].pair.prefills, u.Instance)
		} else {
			placed += c.requests
		}
		s.PerInstance = append(s.PerInstance, InstanceSummary{
			Bucket: t.setup.Buckets[u.Bucket], Instance: int(u.Instance), Pool: pool,
			Requests: c.requests, Completed: c.completed,
			InputTokens: c.inputTokens, OutputTokens: c.outputTokens,
			Preemptions: c.preemptions, MeanTTFTMs: ratio(c.ttftSum, float64(c.ttfts)),
			Passes: u.Passes, BusyMs: u.BusyMs, BusyShare: ratio(u.BusyMs, s.DurationMs-u.AbsentMs(s.DurationMs)),
		})
	}
	if placed != t.placed {
		return fmt.Errorf("%d requests were sent to instances, %d of them to those that the run lists", t.placed, placed)
	}
	return t.pools(s, uses)
}

// bucket computes the metrics of one bucket.
func (t *Tally) bucket(i int, g *group, uses []Use, durationMs float64) (b BucketSummary, err error) {
	c := g.total()
	b = BucketSummary{
		Bucket: i, Name: t.setup.Buckets[i],
		Requests: c.requests, Completed: c.completed, Rejected: c.rejected,
		InputTokens: c.inputTokens, OutputTokens: c.outputTokens, Preemptions: c.preemptions,
		MissBlocks: g.tiers.miss, RemoteStaleBlocks: g.tiers.stale, LoadWaitMs: g.tiers.loadWaitMs,
		LengthMatchRate: ratio(float64(g.atHome), float64(g.homes)),
		Saturation:      undetermined("closed loop: arrivals wait for completions"),
	}
	for source := range tier.Count {
		*b.from(source) = g.tiers.found[source]
	}
	if !t.setup.ClosedLoop {
		b.Saturation = g.queue.judge()
		b.WorstPeriod = g.overload.worstAmong(b.Requests)
	}
	absentMs := 0.0
	mine := func(u Use) bool { return int(u.Bucket) == i }
	for _, u := range uses {
		if mine(u) {
			b.Instances++
			absentMs += u.AbsentMs(durationMs)
			b.Passes += u.Passes
			b.BusyMs += u.BusyMs
		}
	}
	b.Utilisation = ratio(b.BusyMs, float64(float64(b.Instances)*durationMs)-absentMs)
	b.Latencies, err = t.describe([]*group{g}, g.sums, momentsOf(uses, mine))
	return b, err
}
