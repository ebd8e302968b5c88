package main

import (
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/latency/fit"
)

func TestTheMemoryPlanAgreesWithRealStarts(t *testing.T) {
	slow.Skip(t)
	if externaldata.Folder(externaldata.MeasurementsVariable) == "" {
		t.Skip("needs " + externaldata.MeasurementsVariable)
	}

	for _, sizes := range []bool{false, true} {
		s, err := scoreMemory(filepath.Join(externaldata.Folder(externaldata.MeasurementsVariable), "memory"), sizes)
		expect.NoError(t, err)
		t.Log(s.tableRow("errors"))

		for _, c := range []struct {
			name        string
			errors      []float64
			median, p90 float64
		}{
			{name: "weights", errors: s.weightErrors, median: 1, p90: 4.5},
			{name: "cache", errors: s.cacheErrorsGiB, median: 0.5, p90: 2},
			{name: "tokens", errors: s.tokenErrors, median: 2, p90: 10},
		} {
			if fit.Quantile(c.errors, 0.5) > c.median || fit.Quantile(c.errors, 0.9) > c.p90 {
				t.Errorf("%s: want errors of at most %v / %v", c.name, c.median, c.p90)
			}
		}

		if fit.Quantile(s.smallCacheErrors, 0.5) > 9 || s.falseStarts > 1 || s.falseRefusals > 0 {
			t.Error("want small caches within 9 %, at most one false start and no false refusal")
		}
	}
}
