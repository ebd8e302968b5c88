//go:build linux

package suite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func summaryWithMedians(ttftMs, tpotMs float64) gjson.Result {
	return gjson.Parse(fmt.Sprintf(`{%q: %g, %q: %g}`, ttftKey, ttftMs, tpotKey, tpotMs))
}

func TestALoadMeetsTheTargetOnlyIfBothMediansDo(t *testing.T) {
	run := runOn(t, "h200-sxm", "qwen3-8b")
	run.table = &Table{}
	run.table.addModel(run.model.Name)

	// Each load has measured 100 ms and 10 ms, and only the first two are within 10 % and 5 % after the fit.
	var loads []measuredLoad
	for i, fitted := range []gjson.Result{
		summaryWithMedians(109, 10.4),
		summaryWithMedians(91, 9.6),
		summaryWithMedians(89, 10),
		summaryWithMedians(100, 10.6),
		summaryWithMedians(100, 9.4),
	} {
		loads = append(loads, measuredLoad{
			label:       fmt.Sprint("load ", i),
			summary:     summaryWithMedians(100, 10),
			predictions: []gjson.Result{summaryWithMedians(150, 10), fitted},
		})
	}
	run.addPredictions(1000, loads)

	expect.Equal(t, "before", run.table.Cell("loads within the target before the fit", run.model.Name), "0 of 5")
	expect.Equal(t, "after", run.table.Cell("loads within the target after the fit", run.model.Name), "2 of 5")

	lines := strings.Split(strings.TrimSpace(run.table.String()), "\n")
	expect.Equal(t, "the count is last", strings.Contains(lines[len(lines)-1], "2 of 5"), true)
}

func TestALoadThatHitThePrefixCacheFails(t *testing.T) {
	loadWithHits := func(name string, ratio float64) measuredLoad {
		return measuredLoad{name: name, summary: gjson.Parse(fmt.Sprintf(`{%q: %g}`, summarykey.CacheHitRatio, ratio))}
	}
	cold := loadWithHits("cold", 0)

	expect.NoError(t, checkNoCacheHits([]measuredLoad{cold}))
	expect.Says(t, "error", checkNoCacheHits([]measuredLoad{cold, loadWithHits("warm", 0.25)}), "plain/warm: 25 %")
}

func TestAnOpenLoopSendsItsFractionOfTheCapacity(t *testing.T) {
	loop := OpenLoop{Lengths: varied(200, 100), Fraction: 0.25, Seconds: 4}
	lengths := "--input 200 --output 100 --set trace.spread=0.5 "

	expect.Equal(t, "quick server", strings.Join(loop.flags(40), " "), lengths+"--rate 10 --limit 40")
	expect.Equal(t, "slow server", strings.Join(loop.flags(1), " "), lengths+"--rate 0.25 --limit 3")
}
