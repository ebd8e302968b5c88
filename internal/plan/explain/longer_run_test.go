package explain

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

const generatedTraffic = "latency.gpu=h100-sxm;latency.model_name=llama-3.1-8b;arrival.process=poisson;"

func diagnoseGenerated(t *testing.T, keys string) *Diagnosis {
	dir := filepath.Join(t.TempDir(), "run")
	mustSimulate(t, config.Sources{Out: dir, Set: strings.Split(generatedTraffic+keys, ";")})

	d, err := Run(context.Background(), dir, Options{})
	mustSucceed(t, err)
	return d
}

// Each pass is judged a second time by a run of its own, which has the change, the next seed and a window of 20 minutes.
func TestAPassOfAShortenedRunMustHoldInALongerRun(t *testing.T) {
	slow.Skip(t)
	const setup = "trace.input=6000;trace.output=150;arrival.rate=8;sla.ttft_ms=2000;seed=42;" +
		"cluster.prefill.num_instances=1;cluster.decode.num_instances=3;"

	short := diagnoseGenerated(t, setup+"arrival.profile.duration_s=120")

	numByVerdict := map[bool]int{}
	for _, c := range slices.Concat(short.Changes, short.Pairs) {
		passesShortRun := c.Lowest >= short.Attain
		expect.Equal(t, c.Flags+" has a longer run", c.LongerRun != nil, passesShortRun)
		if !passesShortRun {
			continue
		}

		keys := append(strings.Split(generatedTraffic+setup+"seed=1;metrics.window_s=1200", ";"), c.Settings...)
		expect.Equal(t, c.Flags+" meets the SLO", c.Meets, *mustSimulate(t, config.Sources{Set: keys}).Summary.Meets)
		numByVerdict[c.Meets]++

		table := short.table("one change", []*Change{c})
		expect.Equal(t, c.Flags+" is doubted", slices.Contains(table.Rows[1].Cells, "only briefly"), !c.Meets)
		expect.Equal(t, c.Flags+" has a note", len(table.Notes) > 0, !c.Meets)
	}
	if numByVerdict[true] == 0 || numByVerdict[false] == 0 {
		t.Errorf("%d passes hold and %d do not: the test needs both", numByVerdict[true], numByVerdict[false])
	}
}

func TestARunThatWasNotShortenedNeedsNoLongerRun(t *testing.T) {
	slow.Skip(t)
	const setup = "trace.input=4000;trace.output=20;arrival.rate=2;sla.ttft_ms=800;"

	for name, keys := range map[string]string{"the default length": "seed=0", "a longer one": "arrival.profile.duration_s=1800"} {
		changes := diagnoseGenerated(t, setup+keys).Changes

		expect.Equal(t, name+": a change passes", changes[0].Meets, true)
		expect.Equal(t, name+": its longer run", changes[0].LongerRun, nil)
	}
}
