package workload

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// A run may fall short of the load that was asked for, because the trace runs out, a limit ends the run, or the run is
// too short to settle. Its latencies then look better than they would be. The judge functions detect this for each kind
// of load, and return findings with a remedy (docs/design/loads.md, "A reached load").

// leastLevel is the level from which a load counts as reached. The level is the share of the load that was present
// while the measured calls ran (level.go).
const leastLevel = 0.75

// Asked returns the load that the run is to offer, without anything that only the run can show.
func (d *Driver) Asked() *metrics.Load {
	a := &d.meter.asked
	l := &metrics.Load{Scale: a.scale(), Speedup: d.speedup}
	l.SingleCalls = d.meter.singleCalls()
	if a.Rate != nil {
		l.Rate = new(*a.Rate * a.scale())
	}
	if a.Users != nil {
		l.Users = new(a.slots())
	} else if free := d.slots(); free != nil {
		l.Concurrency = new(free.used + free.unused)
	}
	return l
}

// singleCalls reports whether each task of the trace is one call.
func (m *meter) singleCalls() bool {
	return m.driver.trace.Report().Calls == m.driver.trace.Report().Tasks
}

// task returns the noun for a task of the trace.
func (m *meter) task() string { return human.Task(m.singleCalls()) }

// Describe sets the Load in the summary of a run that has ended. If that load is not the one that was asked for, it
// adds findings that say why. The summary must already hold its task figures.
func (d *Driver) Describe(s *metrics.Summary) {
	m := &d.meter
	a := &m.asked
	l := d.Asked()
	l.Tasks = d.counts.Tasks
	l.SpanS = (m.lastMs - m.firstMs) / 1000
	l.Level = 1
	m.describeWindow(l, &s.Measured)
	if c, ok := d.starts.(*cappedArrivals); ok {
		l.HeldTasks = &c.held
		if l.Rate != nil {
			l.SlotWaitMs = c.waitMs / float64(max(1, c.started))
		}
	}
	s.SetLoad(l)
	var short metrics.Findings // why the run fell short of its load
	switch {
	case a.Users != nil:
		short = m.judgeUsers(l, s)
	case l.WindowS != nil && *l.WindowS == 0:
		short = m.judgeEmptyWindow(l)
	case m.closedSlots() != nil:
		short = m.judgeSlots(l, s)
		s.Findings.Join(m.judgeDrain(l, s)...)
		if m.isStaggered() && s.Tasks != nil && variesLittle(&m.outputs) { // clients that started apart may fall into step
			s.Findings.Join(m.judgeLockStep(s)...)
		}
	default:
		short = m.judgeArrivals(l, s)
	}
	l.Reached = len(short) == 0
	s.Findings.Join(d.sequenceFindings()...)
	if !a.asRecorded() { // for a trace that plays as recorded, only l.Reached tells
		s.Findings.Join(short...)
	}
	scalesRecorded := a.Mode == ModeTrace && a.DrawnArrivals() == nil && l.Scale != 1
	if scalesRecorded && d.stopped == Limit {
		s.Findings.Add("limit_counts_copies", "--limit also counts the copies that --scale adds, so each scale runs a different part of the trace, here its first %s, and may leave out a peak: cut the trace first, with reprise trace slice.",
			human.Duration(1000*l.SpanS*l.Speedup))
	}
}

// judgeEmptyWindow sets the level of a run that ended during its warm-up, and says so.
func (m *meter) judgeEmptyWindow(l *metrics.Load) (found metrics.Findings) {
	l.Level = 0
	remedy := "shorten the warm-up, or let the run last longer"
	if m.driver.stopped == Limit {
		remedy = "raise --limit, which ended the run"
	}
	found.Add("load_not_reached", "No request was measured under this load: %s.", remedy)
	return found
}

// describeWindow fills in the lengths of the warm-up and of the measured window, and what a profile repeated.
func (m *meter) describeWindow(l *metrics.Load, measured *metrics.Measurement) {
	d := m.driver
	beganMs := 0.0
	if free := d.slots(); free != nil {
		beganMs = free.fromMs // the warm-up begins after the priming calls
	}
	if measured.Windowed && !math.IsNaN(measured.EndMs) {
		l.WarmUpS = new(seconds(measured.StartMs - beganMs))
		l.WindowS = new(seconds(measured.EndMs - measured.StartMs))
	}
	if d.profile != nil {
		l.Repeats = new(d.trace.Report().Tasks)
		l.IdleCapS = d.caps.TaskS
		l.ThinkSpread = d.profile.think.share
	}
}

// seconds converts a difference of times to seconds, rounded to 1 µs so that no floating-point error shows.
func seconds(ms float64) float64 { return math.Round(max(0, ms)*1000) / 1e6 }

// judgeSlots sets the level of a closed loop, and returns the findings that say why the load was not reached, if any.
func (m *meter) judgeSlots(l *metrics.Load, s *metrics.Summary) (found metrics.Findings) {
	slots := *l.Concurrency
	used := m.closedSlots().used
	l.PeakTasks = &used
	toMs := s.Measured.EndMs
	if math.IsNaN(toMs) {
		toMs = math.Inf(1)
	}
	l.Level = min(m.occupancy.level(slots, s.Measured.StartMs, toMs), float64(used)/float64(slots))
	switch {
	case used < slots:
		found.Add("load_not_reached", "Only %s ran at once, so %d of the %d clients stayed idle: %s.",
			human.Plural(used, m.task()), slots-used, slots, m.advise(m.fillAdvice(slots)))
	case l.Level < leastLevel:
		found.Add("load_not_reached", "Only %s of the %d clients were busy on average while requests ran: %s.",
			human.Short(l.Level*float64(slots)), slots, m.advise(m.fillAdvice(slots)))
	case m.driver.profile != nil:
		return m.judgeProfile(slots, s)
	}
	return found
}

// judgeDrain warns if much of the measured window is the drain: the end of a closed loop, in which the slots empty. The
// last request of each slot ends while no new prompt interrupts it, so it is faster than under a steady load. The
// warning is only for runs with a warm-up, whose window has left out the start.
func (m *meter) judgeDrain(l *metrics.Load, s *metrics.Summary) (found metrics.Findings) {
	const leastRounds = 4 // measured requests for each slot
	slots := *l.Concurrency
	measured := int(s.Measured.Calls)
	hasWarmUp := l.WarmUpS != nil && *l.WarmUpS > 0
	measuresDrain := m.driver.profile == nil && s.Measured.EndMs > m.lastMs
	isFull := slots > 1 && l.Level >= leastLevel
	if hasWarmUp && measuresDrain && isFull && measured < leastRounds*slots {
		found.AddAtMost(metrics.Caution, "not_steady", "Of the %s, %d ended while the concurrency was falling at the end of the run, so a steady load may be much slower than shown: %s.",
			human.Plural(measured, "measured request"), min(slots, measured), m.advise(m.fillAdvice(slots)))
	}
	return found
}

// fillAdvice says how to keep the given number of slots busy.
func (m *meter) fillAdvice(slots int) string {
	d := m.driver
	r := d.trace.Report()
	switch {
	case d.stopped == Limit:
		return "raise --limit, which ended the run"
	case d.profile != nil || d.stopped != "":
		return "let the run last longer"
	case r.Independent && r.LastMs > r.FirstMs: // a log may not show what one user does
		return "the trace ran out, and --duration repeats it"
	}
	return fmt.Sprintf("the trace ran out; --users %d repeats it in a steady state, and --duration for a fixed time", slots)
}

// judgeProfile finds the signs that a run of fixed duration has not settled.
func (m *meter) judgeProfile(slots int, s *metrics.Summary) (found metrics.Findings) {
	d := m.driver
	const leastWoken = 5
	woken := m.burstCalls                               // calls whose long pauses the idle cap ended at the same instant
	isBurst := woken >= leastWoken && 20*woken >= slots // at least 5 % of the slots
	if isBurst && s.Measured.Contains(m.wakeMs()) {
		found.Add("not_steady", "%d requests of the %d clients arrived in one burst, %s after the start, because the limit on think times ended their pauses together: %s.",
			woken, slots, human.Duration(capMs(d.caps.TaskS)), advice.On("arrival.users", "--users %d has no such burst", slots))
	}
	t := s.Tasks
	if t == nil || t.Completed == 0 && t.Failed > 0 {
		return found
	}
	durationMs := d.profile.CutOffMs - d.profile.StartMs
	remedy := func(taskMs float64) string {
		if d.trace.Report().Independent {
			return "run for at least " + human.Duration(4*taskMs)
		}
		return fmt.Sprintf("run for at least %s, or use --users %d", human.Duration(4*taskMs), slots)
	}
	if t.Makespan.N == 0 {
		found.Add("not_steady", "No whole %s ended in the measured part of %s, so the run shows only some of their stages: %s.", m.task(), human.Duration(durationMs), remedy(durationMs))
		return found
	}
	// By Little's law, a task in a steady state takes slots ÷ the rate at which tasks end. If that is far above the
	// measured mean, the long tasks were still running at the end, and the mean leaves them out. Measured counts only
	// completed tasks, so the failed ones are added in proportion.
	ended := float64(t.Measured) * float64(t.Completed+t.Failed) / float64(t.Completed)
	taskMs := float64(slots) * (min(t.EndMs, d.profile.CutOffMs) - t.StartMs) / ended
	switch startsTogether := d.resumePoints == nil; { // no task was resumed in its middle
	case taskMs > 1.5*t.Makespan.Mean:
		found.Add("not_steady", "The mean time of %s counts only the short %ss, since each of the %d clients finishes only one every %s: %s.",
			human.Duration(t.Makespan.Mean), m.task(), slots, human.Duration(taskMs), remedy(taskMs))
	case startsTogether && slots > 1 && durationMs < 2*t.Makespan.Mean:
		found.Add("not_steady", "The run lasted only %s and a %s takes %s, so those that started together were still synchronized: %s.",
			human.Duration(durationMs), m.task(), human.Duration(t.Makespan.Mean), remedy(t.Makespan.Mean))
	}
	return found
}

// judgeArrivals sets the level of an open loop, and returns the findings that say why the load was not reached, if any.
// A burst gets none, because it has no rate to sustain. Nor does a queue that keeps growing or a long wait for a slot,
// because the fleet causes those, and not the workload.
func (m *meter) judgeArrivals(l *metrics.Load, s *metrics.Summary) (found metrics.Findings) {
	d := m.driver
	w := &s.Measured
	if l.HeldTasks != nil {
		s.Findings.Join(d.Findings()...)
	}
	burst := m.asked.DrawnArrivals() != nil && m.asked.Rate == nil
	measuredNothing := d.counts.Offered == 0 || math.IsNaN(w.EndMs) || w.EndMs <= w.StartMs
	if burst || measuredNothing {
		return found
	}
	spanMs := m.lastMs - m.firstMs
	sent := min(1, float64(d.counts.Offered+d.counts.Skipped)/float64(m.calls)) // below 1 if a limit cut tasks short
	l.Level = sent * m.ages.level(spanMs, max(0, w.StartMs-m.firstMs), w.EndMs-m.firstMs)
	if saturated := s.Saturation.State; saturated != nil && *saturated {
		return found
	}
	if l.Level >= leastLevel {
		drawn := float64(l.Tasks-1) / l.SpanS // the rate at which the tasks really started
		queuesForSlots := l.SlotWaitMs > 0 && s.Overloaded()
		if l.Rate != nil && drawn < leastLevel**l.Rate && !queuesForSlots {
			found.Add("load_not_reached", "The %s are too few to average out, and arrived at only %s per second: %s.",
				human.Plural(l.Tasks, m.task()), human.Short(drawn), m.advise(m.sustainAdvice(spanMs, 2*spanMs)))
		}
		return found
	}
	buildUpMs := m.ages.buildUpMs()
	if spanMs == 0 {
		found.Add("load_not_reached", "No %s started later than the first, so the run is one batch and not a steady load: %s.",
			m.task(), m.advise(m.sustainAdvice(spanMs, buildUpMs)))
		return found
	}
	found.Add("load_not_reached", "The %s started within %s, but one goes on for up to %s, so the load reached only %.0f %% of its steady-state level: %s.",
		human.Plural(l.Tasks, m.task()), human.Duration(spanMs), human.Duration(buildUpMs), 100*l.Level,
		m.advise(m.sustainAdvice(spanMs, buildUpMs)))
	return found
}

// sustainAdvice says how to keep arrivals up until their load is steady. Tasks started over spanMs, and their load
// takes buildUpMs to build up.
func (m *meter) sustainAdvice(spanMs, buildUpMs float64) string {
	a := &m.asked
	needMs := 3 * buildUpMs
	var remedy string
	switch {
	case m.driver.stopped == Limit:
		remedy = "raise --limit, which ended the run"
	case m.driver.stopped != "":
		remedy = "let the run last longer"
	case spanMs >= needMs:
		return fmt.Sprintf("measure between %s and %s", human.Duration(buildUpMs), human.Duration(spanMs))
	case m.driver.lastStartMs < needMs:
		remedy = "raise --duration, which ended the arrivals, to at least " + human.Duration(needMs)
	case a.Rate != nil && spanMs > 0 && !a.Capped():
		const enoughRequests = 500 // to meet the bursts that chance makes
		r := m.driver.trace.Report()
		// Multiplying the scale and dividing the rate by one factor keeps the total rate, and makes the arrivals last
		// longer by that factor. Find the smallest power of two that suffices.
		times := 2.0
		for times*spanMs < needMs || r.Independent && times*float64(r.Tasks) < enoughRequests {
			times *= 2
		}
		remedy = fmt.Sprintf("--rate %.6g --scale %.6g keeps that rate up for longer", *a.Rate/times, a.scale()*times)
	default:
		remedy = "use a trace whose " + m.task() + "s start over at least " + human.Duration(needMs)
	}
	if m.driver.trace.Report().Independent {
		return remedy
	}
	return remedy + ", or keep a constant number of users active with --users N"
}

// advise attaches a remedy to the setting that it concerns. A trace of single calls (Independent) reaches its load with
// more copies, and a trace with longer tasks with a number of users.
func (m *meter) advise(remedy string) advice.Advice {
	if m.driver.trace.Report().Independent {
		return advice.On("arrival.scale", "%s", remedy)
	}
	return advice.On("arrival.users", "%s", remedy)
}
