package misses

import (
	"cmp"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
)

// lateTask is a task that completed, but too late.
type lateTask struct {
	limitMs           float64 // the bound on its makespan; +Inf if only the slowdown is bounded
	inModelMs         float64
	toolsMs, pausesMs float64
	callsMs           float64 // the sum of its calls' E2E, which may overlap

	// sampledMs sums the E2E in the run of the task's sampled calls that were also simulated on an idle instance.
	// aloneMs sums their E2E on that instance.
	sampledMs, aloneMs float64
}

// taskOutcomes says how the tasks of a run did against their bounds.
type taskOutcomes struct {
	missCounts
	numCutOff int64 // tasks that were lost because the run ended first
	lateByID  map[string]*lateTask
}

var taskColumns = runs.Columns{Texts: []string{"task_id", "status", "resumed"},
	Numbers: []string{"start_ms", "makespan_ms", "in_model_ms", "in_tools_ms", "waiting_ms"}}

// JudgeTasks checks the tasks that started inside the window against the target's bounds for tasks, if it has any.
// aloneMs returns a task's makespan on an idle fleet. If aloneMs is nil, a bound on the slowdown is ignored.
func (r *Run) JudgeTasks(aloneMs func(task string) float64) error {
	if !r.Target.BoundsTasks() {
		return nil
	}
	rows, err := (&runs.Run{Dir: r.Dir}).Table(rundir.TasksFile, taskColumns)
	if err != nil {
		return err
	}

	const rounding = 1e-9 // a makespan is a difference of large times
	r.tasks = &taskOutcomes{lateByID: map[string]*lateTask{}}
	limitMs := *cmp.Or(r.Target.MakespanMs, new(math.Inf(1)))
	starts := rows.Numbers("start_ms")
	inModel := rows.Numbers("in_model_ms")
	inTools := rows.Numbers("in_tools_ms")
	waiting := rows.Numbers("waiting_ms")

	for i, makespanMs := range rows.Numbers("makespan_ms") {
		if table.NormalizeBool(rows.Texts("resumed").At(i)) == "true" || !r.startsInside(starts[i]) {
			continue
		}

		id := rows.Texts("task_id").At(i)
		allowedMs := limitMs
		if r.Target.Slowdown != nil && aloneMs != nil && aloneMs(id) > 0 {
			allowedMs = min(allowedMs, *r.Target.Slowdown*aloneMs(id))
		}

		r.tasks.total++
		switch status := rows.Texts("status").At(i); {
		case !strings.EqualFold(status, metrics.Completed.String()):
			r.tasks.numMissed++
			r.tasks.numLost++
			if strings.EqualFold(status, metrics.Unfinished.String()) {
				r.tasks.numCutOff++
			}
		case makespanMs*(1-rounding) > allowedMs:
			r.tasks.numMissed++
			r.tasks.lateByID[id] = &lateTask{
				limitMs: limitMs, inModelMs: optional.IfNaN(inModel[i], 0),
				toolsMs: optional.IfNaN(inTools[i], 0), pausesMs: optional.IfNaN(waiting[i], 0),
			}
		}
	}

	for _, c := range r.calls {
		if late := r.tasks.lateByID[c.Task]; late != nil {
			late.callsMs += c.endMs - c.arrivalMs
		}
	}
	return nil
}

// startsInside reports whether a task started inside the window, and not in a profile's overtime.
func (r *Run) startsInside(startMs float64) bool {
	return runs.StartsInside(r.Summary.Measured, r.Summary.Tasks, startMs)
}

// makespanBreakdown returns the mean parts of the late tasks' makespans, or nil if tasks were not checked. Calls may
// overlap, so their parts are scaled to add up to the task's time in the model.
func (r *Run) makespanBreakdown() *Latency {
	if r.tasks == nil {
		return nil
	}

	var sum partTimes
	seen := map[*lateTask]bool{}
	for _, c := range r.calls {
		t := r.tasks.lateByID[c.Task]
		if t == nil {
			continue
		}
		if t.callsMs > 0 {
			sum.add(c.partsWithRepeatedPrefill(), partRouting, partTools, t.inModelMs/t.callsMs)
		}
		if !seen[t] {
			seen[t] = true
			sum[partTools] += t.toolsMs
			sum[partPauses] += t.pausesMs
		}
	}

	var limitTexts []string
	if ms := r.Target.MakespanMs; ms != nil {
		limitTexts = append(limitTexts, formatLimit(*ms))
	}
	if factor := r.Target.Slowdown; factor != nil {
		limitTexts = append(limitTexts, human.Short(*factor)+" times that on an idle fleet")
	}

	l := &Latency{
		Missed:      int64(len(seen)),
		numAveraged: int64(len(seen)),
		heading:     "Task time above " + strings.Join(limitTexts, " or "),
		unit:        "task",
	}
	l.Parts, l.MeanMs = sum.meanParts(l.Missed)
	return l
}

// toolsAndPausesTooLong reports whether the time outside the model alone reaches the task's bound.
func (t *lateTask) toolsAndPausesTooLong() bool { return t.toolsMs+t.pausesMs >= t.limitMs }

// missesAlone reports whether the task would be late if each of its calls had the fleet to itself.
func (t *lateTask) missesAlone() bool {
	return t.sampledMs > 0 &&
		t.toolsMs+t.pausesMs+float64(t.inModelMs*(t.aloneMs/t.sampledMs)) > t.limitMs
}
