package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/metrics"
)

func TestAdviceCanBeFollowed(t *testing.T) {
	for want, e := range map[string]compare.Estimate{
		"a trace 41 times as long would detect 3 %; a change of this size needs 22 times the trace": {Ratio: 0.96, LongerTrace: 41},
		"a trace 41 times as long would detect 3 %":                                                 {Ratio: 0.99, LongerTrace: 41},
		"it varies too much to detect 3 %; a change of this size needs 4 times the trace":           {Ratio: 0.298, LongerTrace: 5843},
		"it varies too much to detect 3 %":                                                          {Ratio: 1.586, RunsNeeded: 83962},
	} {
		if got := verdictOf(&compare.Result{Show: 0.03}, &e); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestAComparisonSaysHowItAveragesRuns(t *testing.T) {
	one := compare.Side{Runs: []string{"a"}, Measured: &metrics.Measurement{}}
	two := compare.Side{Runs: []string{"b", "c"}, Measured: one.Measured}
	for want, side := range map[bool]compare.Side{false: one, true: two} {
		text := fmt.Sprint(heading(&compare.Result{Base: one, New: side}, false))
		if strings.Contains(text, "geometric mean") != want {
			t.Errorf("%d runs: %s", len(side.Runs), text)
		}
	}
}
