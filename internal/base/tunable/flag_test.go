package tunable_test

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAFlagStandsOnlyForItsOwnKey(t *testing.T) {
	for _, c := range []struct {
		place, key string
		want       bool
	}{
		{place: "--time-unit", key: "trace.time_unit", want: true},
		{place: "--tp", key: tunable.TensorParallel, want: true},
		{place: "--limit", key: "limits.requests", want: true},
		{place: "--slo", key: "sla.ttft_ms", want: true},
		{place: "--server-command --mem-fraction-static", key: tunable.GPUMemoryUtilization, want: true},
		{place: "--server-command --speculative-config", key: "engine.speculative.method"},
		{place: "--server-command", key: tunable.Model},
		{place: "--gpu", key: tunable.TensorParallel},
		{place: "--arrival", key: "arrival.cv"},
		{place: "--set arrival.rate=0", key: "arrival.rate"},
		{place: "a.yaml:1:2", key: "arrival.rate"},
		{place: "", key: "arrival.rate"},
	} {
		expect.Equal(t, c, tunable.IsFlagForKey(c.place, c.key), c.want)
	}
}
