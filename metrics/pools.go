package metrics

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/metrics/column"
)

// PoolSummary holds the metrics of one pool.
type PoolSummary struct {
	Bucket, Pool string
	Instances    int
	Requests     int64 // sent to its instances
	Preemptions  int64
	Passes       int64
	BusyMs       float64
	BusyShare    float64 // BusyMs / (Instances × DurationMs)
	GPUHours     float64
	// Queue is the wait for the first admission in the pool, and Service is the time from then until
	// the pool is done. Both cover completed requests.
	Queue, Service Distribution
}

// MarshalJSON implements [json.Marshaler].
func (s *PoolSummary) MarshalJSON() ([]byte, error) { return writeFields(s.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *PoolSummary) UnmarshalJSON(b []byte) error { return readFields(b, s.fields()) }

func (s *PoolSummary) fields() []field {
	fields := []field{
		{"bucket", &s.Bucket}, {"pool", &s.Pool}, {"instances", &s.Instances}, {"requests", &s.Requests},
		{"preemptions", &s.Preemptions}, {"passes", &s.Passes}, {"busy_ms", &s.BusyMs}, {"busy_share", &s.BusyShare},
		{"gpu_hours", &s.GPUHours},
	}
	return append(append(fields, s.Queue.fields("queue", "_ms")...), s.Service.fields("service", "_ms")...)
}

// samples are the values of one metric.
type samples struct {
	column *column.Column
	sum    float64
}

func (s *samples) add(v float64, spill *column.Spill) error {
	if s.column == nil {
		s.column = column.New(spill)
	}
	s.sum += v
	return s.column.Add(v)
}

func (s *samples) describe() (Distribution, error) {
	if s.column == nil {
		return describe(0, nil)
	}
	return describe(s.sum, []*column.Column{s.column})
}

// pairTally accumulates the hand-offs of one bucket.
type pairTally struct {
	prefills       []counts                // by prefill instance
	queue, service [DecodePool + 1]samples // by pool
}

// countHandoff counts a row that went through a pair.
func (g *group) countHandoff(r *Row) {
	h := r.Handoff
	if h.PrefillInstance < 0 {
		return
	}
	c := countsOf(&g.pair.prefills, h.PrefillInstance)
	c.requests++
	c.preemptions += int64(h.PrefillPreemptions)
	g.of(r.Instance).preemptions -= int64(h.PrefillPreemptions)
	g.unplaced.preemptions += int64(h.PrefillPreemptions) // they stay in the bucket's total
	if r.Status == Completed {
		c.completed++
		c.inputTokens += int64(r.InputTokens)
	}
}

// sampleHandoff keeps the times of a completed row, if it went through a pair.
func (t *Tally) sampleHandoff(g *group, r *Row) error {
	h, pair := r.Handoff, &g.pair
	if h == nil || h.PrefillInstance < 0 {
		return nil
	}
	c, parts := countsOf(&pair.prefills, h.PrefillInstance), r.TTFTParts()
	if ttft := r.TTFTMs(); !math.IsNaN(ttft) {
		c.ttfts++
		c.ttftSum += ttft
		t.handoffs++
		for i, sum := range t.ttftParts.list() {
			*sum += *parts.list()[i]
		}
	}
	return cmp.Or(
		pair.queue[PrefillPool].add(parts.Queue, t.spill), pair.service[PrefillPool].add(parts.Prefill, t.spill),
		pair.queue[DecodePool].add(parts.DecodeQueue, t.spill), pair.service[DecodePool].add(r.EndMs-h.DecodeAdmitMs, t.spill))
}

// pools aggregates instance metrics into prefill and decode pool metrics.
func (t *Tally) pools(s *Summary, uses []Use) (err error) {
	absentMs := 0.0
	for i, u := range uses {
		if u.Pool == Aggregated {
			continue
		}
		in := &s.PerInstance[i]
		if i == 0 || uses[i-1].Bucket != u.Bucket || uses[i-1].Pool != u.Pool {
			p, pair := PoolSummary{Bucket: in.Bucket, Pool: in.Pool}, &t.groups[u.Bucket].pair
			p.Queue, err = pair.queue[u.Pool].describe()
			if err != nil {
				return err
			}
			p.Service, err = pair.service[u.Pool].describe()
			if err != nil {
				return err
			}
			s.PerPool, absentMs = append(s.PerPool, p), 0
		}
		p := &s.PerPool[len(s.PerPool)-1]
		p.Instances++
		absentMs += u.AbsentMs(s.DurationMs)
		p.Requests += in.Requests
		p.Preemptions += in.Preemptions
		p.Passes += u.Passes
		p.BusyMs += u.BusyMs
		p.GPUHours += u.GPUSeconds / 3600
		p.BusyShare = ratio(p.BusyMs, float64(float64(p.Instances)*s.DurationMs)-absentMs)
	}
	if t.handoffs > 0 {
		s.MeanTTFTParts = new(t.ttftParts)
		for _, part := range s.MeanTTFTParts.list() {
			*part /= float64(t.handoffs)
		}
	}
	return nil
}

// poolTable renders a row for each prefill and decode pool; "" if there are none.
func poolTable(s *Summary, width int) []string {
	if len(s.PerPool) == 0 {
		return nil
	}
	t := screen.NewTable("pool", "instances", "requests", "busy", "queue p99", "GPU-hours")
	for i := range s.PerPool {
		p := &s.PerPool[i]
		name := p.Pool
		if len(s.PerBucket) > 1 {
			name = p.Bucket + " " + name
		}
		t.Add(name, p.Instances, p.Requests, percentage(p.BusyShare)+" %", figure(p.Queue.P99)+" ms", figure(p.GPUHours))
	}
	return t.Lines(width)
}
