package live

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/metrics"
)

func TestABusyClientIsReported(t *testing.T) {
	for _, c := range []struct {
		cpuMs, wallMs float64 // CPU time of each core
		want          string
	}{
		{950, 1000, "The client used 95 %"},
		{810, 1000, "The client used 81 %"},
		{790, 1000, ""},
		{400, 400, ""}, // too short to tell
		{0, 1000, ""},  // the system does not report CPU time
	} {
		r := Repetition{Summary: &metrics.Summary{}, Client: clientOf(msToDuration(c.cpuMs)*time.Duration(runtime.GOMAXPROCS(0)), c.wallMs)}

		r.addFindings()

		if got, _, _ := strings.Cut(strings.Join(r.warnings(), "\n"), " of its "); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
