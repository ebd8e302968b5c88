package workload

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

func TestWhileTheMixMovesTasksAreCountedByTheirCalls(t *testing.T) {
	// Tasks have 2 or 18 calls, so 1,000 calls in an hour sustain 100 of them.
	for name, c := range map[string]struct {
		ended, calls, failed int64
		recordedS            float64
		want                 string
	}{
		"steady":               {105, 1000, 0, 60, "105 false"},
		"moving":               {130, 1000, 0, 60, "100 false"},
		"short tasks first":    {200, 1000, 0, 60, "100 true"},
		"long tasks first":     {50, 1000, 0, 60, "100 true"},
		"chance":               {5, 40, 0, 60, "5 false"},
		"at the recorded pace": {130, 1000, 0, 3600, "130 false"},
		"tasks fail":           {50, 1000, 50, 60, "50 false"},
	} {
		all := cappedTimelines{byTask: make([]*cappedTimeline, 2), totalMs: 2000 * c.recordedS, maxTaskCalls: 18}
		all.callsPerTask.Add(2)
		all.callsPerTask.Add(18)
		s := metrics.TaskSummary{
			EndMs:    3.6e6,
			Measured: c.ended,
			Calls:    c.calls,
			Failed:   c.failed,
			PerHour:  float64(c.ended),
		}
		l := metrics.Load{Users: new(100), TaskS: new(100 * 3600 / s.PerHour)}

		found := all.correctForMix(&l, &s)

		expect.Same(t, name, fmt.Sprintf("%.0f %v", s.PerHour, found.Has("not_steady")), c.want)
		expect.Near(t, name, *l.TaskS*s.PerHour/3600, 100)
	}
}
