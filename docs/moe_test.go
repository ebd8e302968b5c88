package docs_test

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
)

func TestTheExpertStudyCanBeRepeated(t *testing.T) {
	const dir = "../examples/moe/"
	rowPattern := regexp.MustCompile("(?m)^\\| `(.+?)` \\|" + strings.Repeat(` (\S+) / (\S+) \|`, 3))
	rows := rowPattern.FindAllStringSubmatch(readPage(t, "../accuracy/errors.md"), -1)
	if len(rows) == 0 {
		t.Fatal("errors.md has no table of times")
	}

	for _, row := range rows {
		var means []float64
		for _, routing := range []string{
			"latency.experts.ids=true",
			"latency.experts.profile=" + dir + "text.profile.json",
			"latency.experts.ids=false",
			"trace.path=" + dir + "random.jsonl",
		} {
			placement := "latency.experts={placement_profile: " + dir + "random.profile.json, " + row[1] + "}"
			sources := config.Sources{File: dir + "moe.yaml", Set: []string{placement, routing}}
			result, err := loadAndSimulate(t.Context(), sources)
			if err != nil {
				t.Fatal(err)
			}
			means = append(means, result.Summary.Latencies.TTFT.Mean, result.Summary.Latencies.TPOT.Mean)
		}

		if means[1] == means[3] {
			t.Errorf("%s: ids and their profile give the same TPOT, so the ids were not counted", row[1])
		}

		// TTFT and TPOT alternate in means. The page gives each in percent above that of the first run.
		for i := 2; i < len(means); i++ {
			got := 100 * (means[i]/means[i%2] - 1)
			t.Logf("%s: %+.1f %%, the page says %s", row[1], got, row[i])
			want, err := strconv.ParseFloat(row[i], 64)
			if err != nil || math.Abs(got-want) > 2 {
				t.Fail()
			}
		}
	}
}
