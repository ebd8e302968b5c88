package loadtest

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// address names a server in stored settings. No test connects to it.
const address = "http://127.0.0.1:8000"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newWork returns a sweep over the concurrency.
func newWork() *Work {
	s := live.Defaults()
	s.Targets = []string{address}
	s.Run = "run"
	s.Arrival.Concurrency = new(1)
	s.SLA = &metrics.SLA{TTFTMs: new(100.0)}
	return &Work{
		Axis: sweep.Concurrency, Settings: s, Reading: config.Defaults().Trace,
		Files: []trace.File{{Digest: "sha256:1"}}, trace: rundir.Trace{Digest: "sha256:1"},
	}
}

func TestShortAnswersMissHoweverFastTheyCame(t *testing.T) {
	for _, c := range []struct {
		name     string
		level    force.Level
		asked    int32
		got      [2]int32 // by two calls that meet the bound; they end at 10 and 20 ms
		warmUpMs float64
		want     float64
	}{
		{"three quarters suffice", force.Lengths, 100, [2]int32{75, 100}, 0, 1},
		{"less misses", force.Lengths, 100, [2]int32{74, 100}, 0, 0.5},
		{"the last token may be uncounted", force.Lengths, 2, [2]int32{1, 2}, 0, 1},
		{"the warm-up is not judged", force.Lengths, 100, [2]int32{1, 100}, 15, 1},
		{"a free model may write half", force.Floating, 100, [2]int32{10, 90}, 0, 1},
		{"but not less", force.Floating, 100, [2]int32{9, 90}, 0, 0.5},
	} {
		w := newWork()
		measured := metrics.Measurement{Windowed: true, StartMs: c.warmUpMs, EndMs: 20, Calls: 2, Good: 2}
		if c.warmUpMs > 0 {
			measured.Calls = 1
			measured.Good = 1
		}
		run := &rundir.Run{Info: rundir.Info{Live: &rundir.Live{Level: int(c.level)}}}
		run.Summary.Measured = measured
		run.Summary.PerClass = []metrics.ClassSummary{{Measured: measured}}
		calls := func(each func(*metrics.Row)) error {
			for i, tokens := range c.got {
				endMs := float64(10 * (i + 1))
				each(&metrics.Row{Status: metrics.Completed, FirstMs: 5, LastMs: endMs, EndMs: endMs, OutputTokens: tokens, RequestedTokens: c.asked})
			}
			return nil
		}
		got, err := w.Score("8", run, calls, &study.Target{SLA: w.Settings.SLA})
		must(t, err)
		named := strings.Contains(string(got.Summary), "short_answers")
		if *got.Attainment != c.want || named != (c.want < 1) {
			t.Errorf("%s: attains %v, with a finding %v: want %v", c.name, *got.Attainment, named, c.want)
		}
		if run.Summary.Measured != measured || run.Summary.PerClass[0].Measured != measured {
			t.Errorf("%s: the run's own summary has changed", c.name)
		}
	}
}
