package workload

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

// recordedLoop is the [startPolicy] for tasks that a client ran with a fixed number of workers. Each worker's first
// task starts at its recorded time. Every later task waits for a free worker, and then for its recorded pause.
type recordedLoop struct {
	*timetable
	workers  int
	pausesMs []float64 // before each of the later tasks

	startedTasks int
	lastStartMs  float64
	freeMs       callHeap // known times at which workers become free
}

func (l *recordedLoop) nextStartMs(nowMs float64) float64 {
	switch {
	case l.startedTasks < l.workers:
		return l.timetable.nextStartMs(nowMs)
	case len(l.freeMs) == 0:
		return math.Inf(1)
	}
	pauseMs := l.pausesMs[l.startedTasks-l.workers]
	return max(l.lastStartMs, l.freeMs[0].atMs+pauseMs)
}

func (l *recordedLoop) earliestStartMs(nowMs float64) float64 {
	return min(nowMs, l.nextStartMs(nowMs))
}

func (l *recordedLoop) predictStartMs(t *trace.Task, offset int) float64 {
	if l.startedTasks+offset >= l.workers {
		return math.Inf(1)
	}
	return l.timetable.predictStartMs(t, offset)
}

func (l *recordedLoop) taskStarts() {
	l.lastStartMs = l.nextStartMs(0)
	if l.startedTasks >= l.workers {
		l.freeMs.pop()
	}
	l.startedTasks++
}

func (l *recordedLoop) taskEnds(atMs float64) { l.freeMs.push(queuedCall{atMs: atMs}) }

// applyRecordedLoop detects tasks that seem to come from a fixed number of workers that waited for their answers. The
// recorder makes separate tasks of a worker's calls if it has no names by which to join them. At their recorded times,
// such tasks would pile up on a slower server and finish no sooner on a faster one, unlike the real client. So with
// [RecordedWorkers], guessed tasks run in a closed loop. Otherwise the number of workers is kept for a finding.
func (d *Driver) applyRecordedLoop(s *Settings) error {
	times, isTimed := d.startPolicy.(*timetable)
	mayWait := isTimed && s.arrivesAsRecorded() && s.Turns != TurnsRecorded
	tasksAreGuessed := d.trace.Header().Doubt != ""
	isRecording := tasksAreGuessed || tasks.IsRecording(d.trace.Header())
	if !mayWait || !isRecording {
		return nil
	}

	spans, err := transform.Memoize(d.trace, "recorded spans", func() ([]metrics.Span, error) {
		return recordedSpans(d.trace)
	})
	switch loop := findClosedLoop(spans); {
	case loop == nil:
	case d.keepsWorkers && tasksAreGuessed:
		loop.timetable = times
		d.startPolicy = loop
		d.independent = false
	default:
		d.ignoredWorkers = loop.workers
	}
	return err
}

// recorderJitterMs is how long a client may have its answer before the recorder notes the end.
const recorderJitterMs = 5

// recordedSpans returns when each task ran, or nil if any was moved after the recording.
func recordedSpans(t trace.Trace) (spans []metrics.Span, err error) {
	isRetimed := false
	err = trace.Each(t, func(task *trace.Task) error {
		if math.Abs(task.ReleaseMs-recordedRelease(task)) > recorderJitterMs {
			isRetimed = true
		}

		span := metrics.Span{StartMs: task.ReleaseMs}
		for _, node := range newTimeline(task) {
			span.Ms = max(span.Ms, node.StartMs+node.Ms)
		}
		spans = append(spans, span)
		return nil
	})

	if isRetimed {
		return nil, err
	}
	return spans, err
}

// findClosedLoop returns the loop that explains when the tasks ran, or nil. The workers of a closed loop start
// together, and most later tasks start as soon as another one ends. Independent arrivals need longer to reach their
// peak, and then stay below it.
func findClosedLoop(byStart []metrics.Span) *recordedLoop {
	const (
		maxRampFraction  = 0.25 // all workers must start within this fraction of the mean task time
		maxPauseFraction = 0.1  // a pause below this fraction of the preceding task's time counts as none
	)
	endMs := func(s metrics.Span) float64 { return s.StartMs + s.Ms }
	byEnd := slices.Clone(byStart)
	slices.SortStableFunc(byEnd, func(a, b metrics.Span) int { return cmp.Compare(endMs(a), endMs(b)) })

	// The number of workers is the largest number of tasks that ran at once.
	loop := &recordedLoop{}
	meanMs := 0.0
	for i, task := range byStart {
		if i == 0 || endMs(byEnd[i-loop.workers]) > task.StartMs+recorderJitterMs {
			loop.workers++
		}
		meanMs += task.Ms / float64(len(byStart))
	}

	// The nth of the later tasks took the place of the nth task that ended.
	immediateStarts := 0
	for i, task := range byStart[loop.workers:] {
		pauseMs := max(0, task.StartMs-endMs(byEnd[i]))
		loop.pausesMs = append(loop.pausesMs, pauseMs)
		if pauseMs < maxPauseFraction*byEnd[i].Ms {
			immediateStarts++
		}
	}
	if 2*immediateStarts <= len(loop.pausesMs) {
		return nil
	}

	rampMs := byStart[loop.workers-1].StartMs - byStart[0].StartMs
	if rampMs > maxRampFraction*meanMs {
		return nil
	}
	return loop
}

// recordedLoopFindings says how the run has treated a recorded closed loop.
func (d *Driver) recordedLoopFindings() (findings metrics.Findings) {
	if loop, ok := d.startPolicy.(*recordedLoop); ok && loop.startedTasks > loop.workers {
		findings.Add("tasks_in_doubt",
			"The unnamed tasks were recorded one right after another, so they ran in a closed loop of %s: %s.",
			human.Counted(loop.workers, "worker"), advice.On("arrival.turns", "if they are independent users, pass --turns recorded"))
	}

	if workers := d.ignoredWorkers; workers > 0 && d.counts.Tasks > workers {
		severity := metrics.Caution
		if workers == 1 { // most recordings are made one job after another
			severity = metrics.Note
		}
		findings.AddAtMost(severity, "trace_reading",
			"The tasks seem to come from %s, but start at their recorded times at any speed of the server: %s.",
			human.Counted(workers, "worker"), advice.On("arrival.mode", "to start each when a worker is free, pass --concurrency %d", workers))
	}
	return findings
}
