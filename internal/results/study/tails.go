package study

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// TailRanges says how far the p99 latencies of real servers may lie from those of the objectives, in a clause that
// follows "real servers". It returns "" if no objective limits a p99 that published runs have checked. The pools must
// have a latency model with error ranges.
func TailRanges(objectives metrics.ObjectiveResults, pools []metrics.Deployment) string {
	isDisaggregated := slices.ContainsFunc(pools, func(d metrics.Deployment) bool {
		return strings.HasSuffix(d.Name, metrics.DecodePool.String())
	})

	var ranges, transfers string
	isShown := map[string]bool{} // of several classes, only the tightest gets a range
	for _, result := range objectives.Sorted() {
		factors, isChecked := calibration.FindTailRange(result.Metric)
		if !isChecked || result.Percent() != 99 || isShown[result.Metric] {
			continue
		}
		isShown[result.Metric] = true

		if result.LimitsGaps() && isDisaggregated {
			factors, _ = calibration.FindTailRange(calibration.DisaggregatedITL)
			transfers = fmt.Sprintf(
				"may pause decoding to receive KV caches, which is not simulated; their p99 ITL was %.2g to %.2g times the prediction",
				factors.Low, factors.High)
			continue
		}

		times := calibration.Range{Low: factors.Low, High: factors.High}.FormatTimes(optional.Or(result.ValueMs, 0))
		ranges = human.Join(", and ", ranges, "a "+result.Name()+" of "+times+human.InClass(result.Class))
	}

	if ranges != "" {
		ranges = "may have " + ranges
	}
	return human.Join(", and ", ranges, transfers)
}
