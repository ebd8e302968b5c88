package readerkit

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/trace"
)

func TestTwentyTasksWithinTenMinutesMayShowAWrongTimeUnit(t *testing.T) {
	for _, c := range []struct {
		tasks  int
		spanMs float64
		want   bool
	}{
		{19, 1, false},
		{20, 1, true},
		{1e6, 599_999, true},
		{1e6, 600_000, false},
	} {
		expect.Equal(t, c, ArrivesTooFast(&trace.Report{Tasks: c.tasks, LastMs: c.spanMs}, MaxPlausibleRate), c.want)
	}
}
