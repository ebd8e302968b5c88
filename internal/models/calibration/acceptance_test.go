package calibration

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

func TestOnlyAFewDraftsOfMTPCountAsMeasured(t *testing.T) {
	for _, method := range []string{"mtp", "eagle", "dflash", "dspark", "ngram"} {
		for drafts := 1; drafts < 6; drafts++ {
			rates, measured := Acceptance(method, drafts)
			if len(rates) != drafts || slices.Min(rates) <= 0 || measured != (method == "mtp" && drafts < 4) {
				t.Errorf("%s with %d drafts: %v, measured: %v", method, drafts, rates, measured)
			}
		}
	}
}

func TestDefaultAcceptanceIsTheMedianOfThePublishedRuns(t *testing.T) {
	folder := externaldata.Folder(externaldata.MeasurementsVariable)
	text, err := os.ReadFile(filepath.Join(folder, "deployments", "runs.jsonl"))
	if folder == "" || err != nil {
		t.Skip("needs deployments/runs.jsonl under", externaldata.MeasurementsVariable)
	}

	published := map[int][]float64{} // by the number of drafts
	for line := range strings.Lines(string(text)) {
		var rates []float64
		_, rest, speculates := strings.Cut(line, `"acceptance":`) // in whichever pool
		if speculates {
			if err := json.NewDecoder(strings.NewReader(rest)).Decode(&rates); err != nil {
				t.Fatal(err)
			}
		}
		if len(rates) > 0 && strings.Contains(line, "mean ITL") { // the other runs assume their rates
			published[len(rates)] = append(published[len(rates)], rates[0])
		}
	}

	for drafts := 1; drafts <= maxMeasuredDrafts; drafts++ {
		all := slices.Sorted(slices.Values(published[drafts]))
		rates, _ := Acceptance("mtp", drafts)
		n := len(all)
		if n < 10 {
			t.Errorf("%d drafts: only %d runs", drafts, n)
			continue
		}

		median := (all[n/2] + all[(n-1)/2]) / 2
		if math.Abs(median-rates[0]) > 0.01 {
			t.Errorf("%d drafts: %v, but the runs have %v", drafts, rates, all)
		}
	}
}
