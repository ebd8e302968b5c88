package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trial"
)

func TestASweepWritesItsProgressToAPipeEveryHalfMinute(t *testing.T) {
	for name, c := range map[string]struct {
		quiet, json, events bool
		totalTrials         int
		want                string
	}{
		"a search": {want: "reprise: searching: 0 trials so far\nreprise: searching: 1 trial so far\n"},
		"a grid": {
			totalTrials: 3,
			want:        "reprise: simulating: 0 of 3 trials\nreprise: simulating: 1 of 3 trials\n",
		},
		"--quiet":         {quiet: true},
		"--json":          {json: true},
		"--progress json": {events: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stderr strings.Builder
			var f sweepFlags
			f.quiet = c.quiet
			f.json = c.json
			if c.events {
				f.events.out = &stderr
			}
			runner := trial.NewRunner(1, nil)

			// The first trial ends after 45 s, and the sweep after 89 s.
			_, stop := f.showProgress(&stderr, runner, c.totalTrials)
			time.Sleep(45 * time.Second)
			runner.Count()
			time.Sleep(44 * time.Second)
			stop()
			stop()
			time.Sleep(time.Hour)

			expect.Equal(t, name, stderr.String(), c.want)
		})
	}
}
