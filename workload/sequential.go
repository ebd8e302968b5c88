package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// sequential starts a task at its recorded time, but not before the previous one has ended.
type sequential struct{ cappedArrivals }

// keepSequence makes a live replay run its tasks one at a time if they seem to be the calls of one client that waited
// for each answer. The recorder makes separate tasks of such calls if it has no names by which to join them. At their
// recorded times they would overlap on a slower server, which that client would never have let them do.
func (d *Driver) keepSequence(s *Settings) error {
	times, isTimed := d.starts.(*timetable)
	mayWait := isTimed && s.asRecorded() && s.Turns != TurnsRecorded
	// Only a live replay has lateFeedback, and Doubt is set if the recorder had to guess the tasks.
	if !d.lateFeedback || !mayWait || d.trace.Header().Doubt == "" {
		return nil
	}
	waited, err := ranInSequence(d.trace)
	if waited {
		d.starts = &sequential{cappedArrivals{slots: &slots{unused: 1, lateFeedback: true}, times: times}}
		d.independent = false
	}
	return err
}

// ranInSequence reports whether no recorded tasks overlap, and most follow the previous one at once. Independent
// arrivals that are so close together would sometimes overlap.
func ranInSequence(t trace.Trace) (bool, error) {
	const (
		atOnce   = 0.1 // the longest pause that counts as "at once", as a share of the previous task's time
		jitterMs = 5   // a client may have its answer before the recorder notes the end
	)
	var independent, following int
	previous := metrics.Span{StartMs: math.Inf(-1)}
	err := trace.Each(t, func(task *trace.Task) error {
		isRetimed := math.Abs(task.ReleaseMs-recordedRelease(task)) > jitterMs // the task was moved after the recording
		switch pauseMs := task.ReleaseMs - previous.StartMs - previous.Ms; {
		case isRetimed, pauseMs < -jitterMs:
			independent++
		case pauseMs < atOnce*previous.Ms:
			following++
		}
		previous = metrics.Span{StartMs: task.ReleaseMs}
		for _, node := range newTimeline(task) {
			previous.Ms = max(previous.Ms, node.StartMs+node.Ms)
		}
		return nil
	})
	return independent == 0 && 2*following > t.Report().Tasks, err
}

// sequenceFindings returns a finding if [sequential] made any task wait for the previous one.
func (d *Driver) sequenceFindings() (found metrics.Findings) {
	if s, ok := d.starts.(*sequential); ok && s.held > 0 {
		found.Add("tasks_in_doubt", "The unnamed tasks were recorded one right after another, so each waited for the previous one: "+
			"if they are independent users, pass --turns recorded.")
	}
	return found
}
