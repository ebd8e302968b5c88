package report

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheStatisticsOfObjectivesAreThePrimaryFigures(t *testing.T) {
	const meanTTFT = "objectives: [{metric: ttft, statistic: mean, limit_ms: 100000}]"
	const p90TTFT = "objectives: [{metric: ttft, statistic: p90, limit_ms: 100000}]"
	for sla, want := range map[string][]string{
		"{ttft_ms: null, itl_ms: null, " + meanTTFT + "}":   {"mean_ttft", "p99_ttft"}, // one run cannot test the mean
		"{ttft_ms: null, itl_ms: null, " + p90TTFT + "}":    {"p90_ttft"},
		"{ttft_ms: 100000, attain: 0.95, " + meanTTFT + "}": {"mean_ttft", "p95_ttft"},
	} {
		result, _ := compareRunDirs(t, onH100(t, "a", "sla="+sla), onH100(t, "b", "sla="+sla, "cluster.num_instances=4"))

		var ofTTFT []string
		for _, f := range result.Figures {
			if f.Primary && f.Subject() == compare.TTFT.Label {
				ofTTFT = append(ofTTFT, f.Key)
			}
		}
		slices.Sort(ofTTFT)
		expect.Same(t, sla, ofTTFT, want)
	}
}

// The objective limits the mean TTFT to 1,000 ms.
func TestAnUntestedObjectiveWithholdsOnlyAVerdictThatItOverrules(t *testing.T) {
	const noVerdict = "No verdict on b against a"
	sample, _ := compareRunDirs(t, onH100(t, "a"), onH100(t, "b"))
	figureNamed := func(key string) compare.Figure {
		i := slices.IndexFunc(sample.Figures, func(f compare.Figure) bool { return f.Key == key })
		return compare.Figure{Measure: sample.Figures[i].Measure, Primary: true}
	}

	for _, c := range []struct {
		name           string
		meansMs        [2]compare.Number
		ofMean, ofTail compare.Verdict
		tail, want     string
	}{
		{name: "both sides meet it", meansMs: [2]compare.Number{160, 180}, tail: "p99_tpot", ofTail: compare.Faster,
			want: "b does better than a, judged by p99 TPOT"},
		{name: "the winner misses it", meansMs: [2]compare.Number{900, 1100}, tail: "p99_tpot", ofTail: compare.Faster,
			want: noVerdict},
		{name: "the loser misses it", meansMs: [2]compare.Number{1100, 900}, tail: "p99_tpot", ofTail: compare.Faster,
			want: "b does better than a, judged by p99 TPOT"},
		{name: "its own tail disagrees", meansMs: [2]compare.Number{180, 160}, tail: "p99_ttft", ofTail: compare.Slower,
			want: noVerdict},
		{name: "nothing else decides", meansMs: [2]compare.Number{180, 160}, tail: "p99_ttft", ofTail: compare.NotShown,
			want: noVerdict},
		{name: "it is tested", meansMs: [2]compare.Number{180, 160}, ofMean: compare.Faster, tail: "p99_ttft", ofTail: compare.Slower,
			want: "b does partly better and partly worse than a, judged by mean TTFT and p99 TTFT"},
	} {
		mean := figureNamed("mean_ttft")
		mean.InSLO, mean.LimitMs = true, 1000
		mean.Base, mean.New = c.meansMs[0], c.meansMs[1]
		mean.Verdict = c.ofMean
		tail := figureNamed(c.tail)
		tail.Verdict = c.ofTail
		result := &compare.Result{Method: compare.Stretches, Base: compare.Side{Name: "a"}, New: compare.Side{Name: "b"}}
		result.Figures = []compare.Figure{mean, tail}

		got, _ := comparisonHeadline(result)

		expect.Equal(t, c.name, got, c.want)
	}
}

func TestTheFirstLineSaysThatAChangeIsWithinTheModelsError(t *testing.T) {
	_, screen := compareRunDirs(t, onH100(t, "a"), onH100(t, "b", "latency.max_cudagraph_capture_size=256", "latency.speedup=1.02"))

	wantAll(t, screen, "No verdict on b against a: the predicted change is under 10 %.")
}
