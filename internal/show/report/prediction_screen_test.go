package report

import (
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

func TestAPredictionIsShownWithItsChangeItsRangeAndOnlyItsOwnWarnings(t *testing.T) {
	mean := func(label, key string, predicted, measured compare.Number) compare.Figure {
		return compare.Figure{
			Measure:  compare.Measure{Label: label, Unit: "ms", Summary: key},
			Estimate: compare.Estimate{Base: predicted, New: measured, Ratio: measured / predicted},
		}
	}
	r := &compare.Result{SameWork: true, Figures: []compare.Figure{
		mean("TTFT", summarykey.MeanTTFTMs, 200, 400),
		mean("TPOT", summarykey.MeanTPOTMs, 22, 20),
	}}
	r.Base.Findings.Add("idle_instances", "Idle.")
	r.Base.Findings.Add("clipped", "Clipped in the simulation.")
	r.New.Findings.Add("clipped", "Clipped in the replay.")
	expected := &metrics.Expected{TTFT: &metrics.Interval{Low: 100, High: 300}, TPOT: &metrics.Interval{Low: 18, High: 26}}

	var screen strings.Builder
	expect.NoError(t, page.WriteText(&screen, []page.Table{PredictionTable(r, expected, true)}, false))

	expect.Equal(t, "screen", strings.Fields(screen.String()), strings.Fields(`
		      predicted  measured   change  range for real servers
		TTFT     200 ms    400 ms +100.0 %  above 100 ms to 300 ms
		TPOT    22.0 ms   20.0 ms   −9.1 %  within 18.0 ms to 26.0 ms
		! predicted: Idle. [idle_instances]`))
}

func TestUnforcedOutputsAreNamedWhereCacheHitsFallShort(t *testing.T) {
	warns := func(measuredRatio float64, forcedOutputs bool) bool {
		r := &compare.Result{SameWork: true, Figures: []compare.Figure{{
			Measure:  compare.Measure{Unit: "share", Summary: summarykey.CacheHitRatio},
			Estimate: compare.Estimate{Base: 0.85, New: compare.Number(measuredRatio)},
		}}}
		return PredictionTable(r, nil, forcedOutputs).Findings.Has("reuse_differs")
	}

	expect.Equal(t, "far fewer hits", warns(0.45, false), true)
	expect.Equal(t, "far fewer hits of forced outputs", warns(0.45, true), false)
	expect.Equal(t, "about as many hits", warns(0.83, false), false)
	expect.Equal(t, "unreported hits", warns(math.NaN(), false), false)
}
