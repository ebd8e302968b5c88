package metrics

import (
	"cmp"
	"math"
	"slices"
)

// Measurement says which calls the latencies, rates and shares of a [Summary] cover: `measured` in
// summary.json. Without a [Window] it is the whole run. Counts and cost always cover the whole run.
type Measurement struct {
	Windowed       bool    // a warm-up or the end of a window leaves calls out
	StartMs, EndMs float64 // rates are per second of this time; EndMs is NaN if no call completed
	Calls          int64   // calls that completed inside the window, and the lost ones
	// Lost counts the calls that were due but not served: rejected, failed, cancelled, unfinished or
	// never released. It leaves out a call that was lost in the warm-up and is older than all that
	// outlast it, a call that arrived after the window, and one that the planned end of the run cut off
	// before it had taken longer than every completed call.
	Lost    int64
	Clipped int64 // completed, but cut short at the context length
	Good    int64 // served in full and within the SLA; −1 without one
}

// MarshalJSON implements [json.Marshaler].
func (m *Measurement) MarshalJSON() ([]byte, error) { return writeFields(m.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (m *Measurement) UnmarshalJSON(b []byte) error { return readFields(b, m.fields()) }

func (m *Measurement) fields() []field {
	return []field{{"windowed", &m.Windowed}, {"start_ms", &m.StartMs}, {"end_ms", &m.EndMs},
		{"calls", &m.Calls}, {"lost", &m.Lost}, {"clipped", &m.Clipped}, {"good", &m.Good}}
}

// Contains reports whether an event at atMs is measured.
func (m *Measurement) Contains(atMs float64) bool {
	return !m.Windowed || atMs > m.StartMs && atMs <= m.EndMs
}

// Attainment returns the share of the measured calls that met every bound of the SLA. Lost and
// clipped calls miss it. It is NaN without an SLA or without calls.
func (m *Measurement) Attainment() float64 {
	if m.Good < 0 {
		return math.NaN()
	}
	return ratio(float64(m.Good), float64(m.Calls))
}

// Attainment returns [Measurement.Attainment], or that of the tasks if they have bounds and it is lower.
func (s *Summary) Attainment() float64 {
	if t := s.taskTargets(); t != nil {
		return min(s.Measured.Attainment(), t.Attainment())
	}
	return s.Measured.Attainment()
}

// WholeRun returns the measurement of a run without a window, from its counts. good is the number of
// requests within the SLA, or −1. A timed run has a [Profile].
func (a *Accounting) WholeRun(good int64, durationMs float64, timed bool) Measurement {
	lost := a.Offered - a.Completed + a.neverSent(timed)
	return Measurement{EndMs: durationMs, Calls: a.Completed + lost, Lost: lost, Good: good,
		Clipped: a.Reasons[Completed.String()][ContextClipped]}
}

// neverSent counts the unreleased calls that the user did not leave out on purpose. over is set if
// the measurement ended as planned, so that later calls were not due.
func (a *Accounting) neverSent(over bool) int64 {
	reasons := a.Reasons[notReleased]
	n := a.NotReleased - reasons[Limit] - reasons[BeforeSnapshot]
	if over {
		n -= reasons[TimeCap]
	}
	return n
}

// measuring is the part of a [Tally] that a window limits.
type measuring struct {
	Measurement
	window *interval // nil: the whole run

	// Rows and gaps wait here until the start of the window is known.
	rows []Row
	gaps []bucketGaps

	timed *Profile // nil unless the run has a fixed duration

	// Whether these calls are lost depends on the completed ones.
	earlyMs   []float64 // arrivals of calls that were lost in the warm-up
	cutOffMs  []float64 // how long calls had been open at the planned end
	oldestMs  float64   // first arrival of a call that completed after the warm-up
	longestMs float64   // the longest E2E latency of completed calls

	unsent int64 // calls that were due but never released; known at the end

	inputTokens, outputTokens int64 // tokens of completed calls
	cachedFirst, cachedMax    int64
	good, goodTokens          int64 // with clipped calls

	produced production // only with a window
}

type bucketGaps struct {
	bucket int32
	Gaps
}

func (m *measuring) waits() bool { return m.window != nil && !m.window.started() }

func (m *measuring) contains(atMs float64) bool { return m.window == nil || m.window.contains(atMs) }

// warmingUp reports whether an event precedes the window.
func (m *measuring) warmingUp(atMs float64) bool { return m.window != nil && m.window.precedes(atMs) }

// measure adds a row to the figures of the window, or keeps it until that is possible.
func (t *Tally) measure(r *Row) error {
	m := &t.measured
	if tasks := t.setup.Tasks; tasks != nil {
		m.timed = tasks.summary.Profile
	}
	if m.waits() {
		kept := *r
		if r.Handoff != nil {
			kept.Handoff = new(*r.Handoff)
		}
		m.rows = append(m.rows, kept)
		return nil
	}
	return cmp.Or(t.catchUp(), t.sample(r))
}

// measureGaps does the same for the gaps of an instance, and empties g.
func (t *Tally) measureGaps(bucket int32, g *Gaps) error {
	m := &t.measured
	if !m.waits() {
		return g.moveTo(t.groups[bucket].gaps, m.window)
	}
	copied := Gaps{values: slices.Clone(g.values), endsMs: slices.Clone(g.endsMs), runs: slices.Clone(g.runs)}
	m.gaps = append(m.gaps, bucketGaps{bucket, copied})
	g.Discard()
	return nil
}

// catchUp measures the rows and gaps that have waited for the start of the window.
func (t *Tally) catchUp() (err error) {
	m := &t.measured
	for i := range m.rows {
		err = cmp.Or(err, t.sample(&m.rows[i]))
	}
	for _, g := range m.gaps {
		err = cmp.Or(err, g.moveTo(t.groups[g.bucket].gaps, m.window))
	}
	m.rows, m.gaps = nil, nil
	return err
}

// sample counts a row. The times to its first tokens count if the first token falls inside the
// window, and everything else if its end does.
func (t *Tally) sample(r *Row) error {
	m := &t.measured
	c := t.classOf(r)
	t.opening.see(r)
	if m.window != nil && (r.Status == Completed || m.isCutOff(r)) {
		m.produced.add(r, m.window)
	}
	if r.Status != Completed {
		lost := m.Lost
		m.lose(r)
		if m.Lost > lost {
			t.quarters.add(r.ArrivalMs, false)
		}
		if c != nil {
			c.timed = m.timed
			c.lose(r)
		}
		return nil
	}
	m.longestMs = max(m.longestMs, r.EndMs-r.ArrivalMs)
	if !m.warmingUp(r.EndMs) {
		m.oldestMs = min(m.oldestMs, r.ArrivalMs)
	}
	if t.setup.SLA.leavesWaitOpen(r.Class) {
		t.waits.add(r, m.contains(r.EndMs))
	}
	samples, g := samplesOf(r), t.groups[r.Bucket]
	if !m.contains(r.FirstMs) {
		samples[ttft], samples[ttst] = math.NaN(), math.NaN()
	} else if err := t.sampleHandoff(g, r); err != nil {
		return err
	}
	if m.contains(r.EndMs) {
		good := m.Good
		m.complete(r, t.setup.SLA)
		t.opening.count(r, m.Good > good)
		t.quarters.add(r.ArrivalMs, m.Good > good)
		if c != nil {
			c.complete(r, t.setup.SLA)
		}
	} else {
		samples[tpot], samples[e2e] = math.NaN(), math.NaN()
	}
	for k, v := range samples {
		if !math.IsNaN(v) {
			t.sums[k] += v
		}
	}
	if c != nil {
		return cmp.Or(c.samples.sample(-1, samples), g.sample(r.Instance, samples))
	}
	return g.sample(r.Instance, samples)
}

// lose counts a call that did not complete.
func (m *measuring) lose(r *Row) {
	switch {
	case m.window != nil && r.ArrivalMs > m.window.endMs():
	case m.warmingUp(r.EndMs):
		m.earlyMs = append(m.earlyMs, r.ArrivalMs)
	case m.isCutOff(r):
		m.cutOffMs = append(m.cutOffMs, r.EndMs-r.ArrivalMs)
	default:
		m.Lost++
	}
}

// isCutOff reports whether a call was still open at the planned end of the run.
func (m *measuring) isCutOff(r *Row) bool {
	if r.Reason != TimeCap {
		return false
	}
	pastCutOff := m.timed != nil && r.EndMs >= m.timed.CutOffMs
	pastWindow := m.window != nil && r.EndMs >= m.window.endMs()
	return pastCutOff || pastWindow
}

// complete counts a call that completed inside the window.
func (m *measuring) complete(r *Row, sla *SLA) {
	m.Calls++
	m.inputTokens += int64(r.InputTokens)
	m.outputTokens += int64(r.OutputTokens)
	m.cachedFirst += int64(r.CachedTokens)
	m.cachedMax += int64(r.CachedMax)
	clipped := r.Reason == ContextClipped
	if clipped {
		m.Clipped++
	}
	if sla == nil {
		return
	}
	bounds := sla.For(r.Class)
	if m.warmingUp(r.FirstMs) {
		bounds.TTFTMs = nil
	}
	if bounds == (SLA{}) || bounds.Good(r) {
		m.good++
		m.goodTokens += int64(r.OutputTokens)
		if !clipped {
			m.Good++
		}
	}
}

// until returns the end of the window in a run whose last event of some kind was at lastMs.
func (m *measuring) until(lastMs float64) float64 {
	if m.window == nil {
		return lastMs
	}
	return max(m.StartMs, min(m.window.endMs(), m.timed.lastedMs(lastMs)))
}

// measurement completes the measurement of a summary that has its accounting and duration.
func (t *Tally) measurement(s *Summary) Measurement {
	m := &t.measured
	over := m.timed != nil
	if m.window != nil {
		m.Windowed, m.StartMs = true, min(m.window.startMs, t.elapsedMs)
		over = over || m.window.endMs() <= t.elapsedMs
	}
	m.EndMs = m.until(s.DurationMs)
	m.unsent = s.Accounting.neverSent(over)
	return m.settle(m, t.setup.SLA)
}

// settle counts the calls whose loss depends on the completed calls of the whole run.
func (m *measuring) settle(whole *measuring, sla *SLA) Measurement {
	m.Windowed = whole.Windowed
	m.StartMs = whole.StartMs
	m.EndMs = whole.EndMs
	m.Lost += m.unsent
	for _, ms := range m.cutOffMs {
		if ms > whole.longestMs {
			m.Lost++
		}
	}
	for _, ms := range m.earlyMs {
		if ms >= whole.oldestMs {
			m.Lost++
		}
	}
	m.Calls += m.Lost
	if sla == nil {
		m.Good = -1
	}
	return m.Measurement
}
