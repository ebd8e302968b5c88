package livefit

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/gateway"
)

// REPRISE_HOSTED_SEED draws other servers.
func TestAHostedAPIIsMeasuredTrulyOrRefusedForItsCause(t *testing.T) {
	for i, habits := range gateway.DrawHabits(12) {
		habits.RefusesExtensions = false                                              // a measurement needs forced lengths
		habits.CountsZero = habits.CountsZero && !habits.HidesReasoning()             // only the count reveals a short reasoning
		if len(habits.Models) > 1 && !slices.Contains(habits.Models, gateway.Model) { // it would take the first
			habits.Models = []string{"vendor/*"}
		}

		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Logf("%+v", habits)
			synctest.Test(t, func(t *testing.T) {
				site := newSite(t, &gateway.Hosted{Habits: habits})
				server, err := QueryServer(t.Context(), habits.Target("http://server"), gateway.Model, &site.options.Live)
				expect.NoError(t, err)
				probe, err := New(t.Context(), baseOf(t, append(smallServer, "cluster.num_instances=1")...), server, site.dir, 0)
				expect.NoError(t, err)

				err = probe.Measure(t.Context(), site.options)

				if habits.HidesReasoning() {
					expect.Says(t, "refusal", err, "reasoning")
					return
				}
				if habits.BufferTokens > 1 {
					expect.Says(t, "refusal", err, "buffered")
					return
				}
				expect.NoError(t, err)
				for _, load := range probe.Loads {
					run, err := rundir.Open(filepath.Join(site.dir, load.Name))
					expect.NoError(t, err)
					expect.Near(t, "TTFT", run.Summary.Latencies.TTFT.Mean, gateway.TokenMs)
					expect.Near(t, "TPOT", run.Summary.Latencies.TPOT.Mean, gateway.TokenMs)
				}
			})
		})
	}
}
