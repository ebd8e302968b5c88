package gate

import (
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestObjectivesAndSpeedsInTheUsualSpellings(t *testing.T) {
	for want, spellings := range map[string][]string{
		"p95 TTFT ≤ 2 s":                {"p95_ttft<=2s", "P95 TTFT < 2 s", "ttft_p95_ms<=2000", "TTFT p(95) ≤ 2s", "p95(ttft):2000"},
		"p99.9 E2E ≤ 1 min":             {"p99.9_e2e<=1m", "p999_e2el_ms<=60000", "e2e_latency_p99.9<60s"},
		"p99 ITL ≤ 50 ms (single gaps)": {"p99_itl<=50ms", "p99-tbt<50"},
		"TPOT ≤ 40 ms":                  {"tps>=25", "tok/s > 25", "speed ≥ 25 tokens/s", "itl<=40", "tbt<=40"},
		"mean TPOT ≤ 33.3 ms":           {"mean_tps>=30", "avg tps>30"},
		"median TPOT ≤ 15.625 ms":       {"median_tps>=64"},
		"p90 TPOT ≤ 40 ms":              {"p10_tps>=25", "p90_tps>=25"},
		"max TPOT ≤ 40 ms":              {"min_tps>=25", "max_tpot<=40"},
		"mean TTFT ≤ 1 s; TTFT ≤ 3 s":   {"ttft<=3s, mean_ttft<=1s"},
	} {
		for _, text := range spellings {
			sla, err := ParseSLO(text)

			expect.NoError(t, err)
			expect.Equal(t, text, sla.String(), want)
		}
	}
}

func TestAnObjectiveWithoutAMeaningIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"max_tps>=25":               "Use min_tps",
		"min_ttft<=1s":              "Use max_ttft",
		"tps<=25":                   "Write 'tps>=25'",
		"tps>=25ms":                 "tokens per second",
		"tps>=0":                    "above 0",
		"p95_ttft<=0":               "above 0",
		"p95 ttft>2s":               "Write 'p95_ttft<=2s'",
		"p0.95_ttft<=1":             "Write it like p95",
		"p150_ttft<=1":              "at most 100",
		"p95_makespan<=1h":          "--attain",
		"median_tps>=9,p50_tpot<=1": "second limit",
	} {
		_, err := ParseSLO(text)

		expect.Says(t, text, err, want)
	}
}

func TestAndSeparatesTargetsButNotTheWordsOfAClass(t *testing.T) {
	got := SplitTargets("p99 TTFT ≤ 2 s AND tpot<50 and q and a:e2e<=1m")

	expect.Equal(t, "targets", got, []string{"p99 TTFT ≤ 2 s", "tpot<50", "q and a:e2e<=1m"})
}

func FuzzAParsedObjectiveReadsBack(f *testing.F) {
	f.Add("p95 ttft < 2s, p1.5_tps>=25, avg_itl:5")
	f.Fuzz(func(t *testing.T, text string) {
		sla, err := ParseSLO(text)
		if err != nil || sla.Validate() != nil {
			return
		}

		for _, o := range sla.ObjectivesFor("") {
			again, err := ParseSLO(o.Name() + "<=" + strconv.FormatFloat(o.LimitMs, 'f', -1, 64))
			expect.NoError(t, err)
			expect.Equal(t, text, again.ObjectivesFor("")[0], o)
		}
	})
}
