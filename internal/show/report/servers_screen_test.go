package report

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTwoServersAreJudgedUnderTheirAddresses(t *testing.T) {
	figure := func(label, unit string, base, changed float64, verdict compare.Verdict) compare.Figure {
		return compare.Figure{
			Measure:  compare.Measure{Label: label, Unit: unit},
			Estimate: compare.Estimate{Base: compare.Number(base), New: compare.Number(changed), Verdict: verdict},
			Primary:  true,
		}
	}
	slower := figure("TTFT", "ms", 100, 400, compare.Slower)
	higher := figure("throughput", "tok/s", 100, 150, compare.Higher)
	uncertain := figure("TPOT", "ms", 10, 20, compare.NotShown)

	for want, figures := range map[string][]compare.Figure{
		"a is faster than b, with 75.0 % lower TTFT.":                  {slower, uncertain},
		"b is faster than a, with 50.0 % higher throughput.":           {higher},
		"a has 75.0 % lower TTFT, but b has 50.0 % higher throughput.": {slower, higher},
		"a is faster than b, with lower E2E.":                          {figure("E2E", "ms", 1, math.Inf(1), compare.Slower)},
		"a does better than b, with 100.0 % higher hits.":              {figure("hits", "share", 0.5, 0.25, compare.Lower)},
		"Neither a nor b is shown to be faster.":                       {uncertain},
		"These runs cannot show whether a or b is faster.":             {figure("E2E", "ms", 2, 1, compare.Withheld)},
	} {
		r := &compare.Result{Figures: figures}
		expect.Equal(t, "headline", serversHeadline(r, "a", "b"), want)

		r.New.Findings.Add("invalid_run", "The run is invalid.")
		expect.Says(t, "headline of a void run", serversHeadline(r, "a", "b"), "cannot show")
	}
}
