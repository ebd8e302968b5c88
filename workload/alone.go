package workload

import (
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

// Makespans holds how long each task of a trace takes, in ms.
type Makespans map[string]float64

// Of returns the makespan of a task, or of the one that it repeats. It is NaN if unknown.
func (m Makespans) Of(task string) float64 {
	if ms, ok := m[task]; ok {
		return ms
	}
	if i := strings.LastIndex(task, tasks.RoundMark); i >= 0 {
		return m.Of(task[:i])
	}
	return math.NaN()
}

// alone measures each task's makespan, its time from start to end, in a run of one task at a time. That is the baseline
// of a task's slowdown under load.
type alone struct {
	makespans Makespans
	capMs     float64 // the limit on a pause in the run under load, with which this run is compared

	startMs   float64 // start of the current task
	skippedMs float64 // pause time of the current task that counts in its makespan, but was not waited for
}

// livePauseS is the longest pause that a lone task waits in a live replay. It lets the server's state settle.
const livePauseS = 1.0

// Alone returns the settings and the option of a driver that plays each task of a trace once, one task at a time. Tools
// and pauses last as long as under s. The driver stores the time of each task that does not fail in makespans. If the
// option follows [LateFeedback], long pauses are added to the makespan instead of being waited for.
func Alone(s Settings, makespans Makespans) (Settings, Option) {
	one := Defaults()
	one.Mode = ModeConcurrency
	one.Concurrency = new(1)
	one.Tools = s.Tools
	one.Think = s.Think
	one.GraphRules = s.GraphRules
	capS := s.idleCaps().TaskS
	return one, func(d *Driver) {
		d.alone = &alone{makespans: makespans, capMs: capMs(capS)}
		d.speedup = s.Speedup
		d.caps = &IdleCaps{TaskS: capS}
		if d.lateFeedback && d.alone.capMs > livePauseS*1000 {
			d.caps.TaskS = new(livePauseS)
		}
	}
}

// begin records the start of a task. Like the other methods, it does nothing on a nil receiver, which is what an
// ordinary run has.
func (a *alone) begin(atMs float64) {
	if a != nil {
		a.startMs = atMs
		a.skippedMs = 0
	}
}

// skip records that a gap was cut out of a pause that began at sinceMs. Only the part of the gap that the run under
// load would have waited for, which ends a.capMs into the pause, counts in the makespan.
func (a *alone) skip(sinceMs float64, g gap) {
	if a != nil {
		a.skippedMs += min(g.toMs, sinceMs+a.capMs) - g.fromMs
	}
}

// end records the makespan of a task that is over, unless it failed.
func (a *alone) end(p *taskRun) {
	if a != nil && !p.failed {
		a.makespans[strings.Clone(p.task.ID)] = p.endMs - a.startMs + a.skippedMs
	}
}
