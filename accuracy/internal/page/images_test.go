package main

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestRunsWithImagesKeepTheirAccuracy(t *testing.T) {
	slow.Skip(t)
	if externaldata.Folder(externaldata.MeasurementsVariable) == "" {
		t.Skip("needs " + externaldata.MeasurementsVariable)
	}

	figures, err := imageMetrics(false)
	if err != nil {
		t.Fatal(err)
	}

	for i, want := range []struct {
		runs, near int
		error      float64
	}{{56, 46, 0.18}, {17, 0, 0.22}, {21, 18, 0.17}} {
		f := figures[i]
		t.Logf("%s: %d runs, %d within a factor of 1.5, median error %.3f", f.name, len(f.ratios), f.countNear(), f.medianError())

		if len(f.ratios) != want.runs || f.countNear() < want.near || f.medianError() > want.error {
			t.Errorf("%s: want %d runs, at least %d near, and an error of at most %v", f.name, want.runs, want.near, want.error)
		}
	}
}
