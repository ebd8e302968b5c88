package studypage

import (
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/trial"
)

const hourlyCostColumn = "usd_per_hour"

// sweepRecords returns the rows of a sweep with the metrics that a [SweepView] reads.
func sweepRecords(s *study.Sweep) []study.DetailedRecord {
	keys := append(ranking.Columns(s), study.ReuseColumn, study.LongerColumn, summarykey.MeanTPOTMs)
	for _, c := range slices.Concat(trialColumns(s, nil), tokenColumns()) {
		keys = append(keys, c.key)
	}
	return s.Rows.DetailedRecords(append(keys, agentXKeys...)...)
}

// storedSweep is sweep.json with its rows as raw JSON.
type storedSweep struct {
	study.Sweep
	Rows json.RawMessage `json:"rows"`
}

// addStoredTrials completes the records of a sweep's folder, as far as their trials are still stored.
func addStoredTrials(records []study.DetailedRecord, trialsDir string) {
	store := trial.Store{Dir: trialsDir}
	for i := range records {
		if t := store.Get(records[i].Record["digest"]); t != nil {
			records[i].AddTrial(t)
		}
	}
}

// ReadSweepHeadline returns the first sentence of a sweep, without its full stop, from the text of its sweep.json.
func ReadSweepHeadline(document []byte) (string, error) {
	var s storedSweep
	if err := json.Unmarshal(document, &s); err != nil {
		return "", err
	}
	return viewOf(&s.Sweep, study.RecordsOfJSON(s.Axes, s.Rows)).answer().headline, nil
}
