package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestTimeOfHungRequestsCounts(t *testing.T) {
	done := requestSpec{tokens: []float64{50, 100}, input: 20}
	s := mustTally(t, Setup{}, Run{}, done, done, done,
		requestSpec{end: 2000, status: Failed, reason: TimedOut}, requestSpec{arrival: 9000, end: 9000, status: Rejected, reason: EmptyPrompt})
	e, inf := s.Elapsed, math.Inf(1)
	if s.DurationMs != 100 || s.RequestRate != 30 || e.Ms != 2000 || e.RequestRate != 1.5 || e.OutputRate != 3 || e.TTFT != (Percentiles{50, inf, inf, inf, inf}) {
		t.Errorf("duration %v ms, %+v", s.DurationMs, e)
	}
	for _, want := range []string{"1.500 requests/s", "over 2.000 s", "E2E p50 100.0, p90 ∞"} {
		if got := fmt.Sprint((summaryView{Summary: s}).resultRows()); !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}
