package studypage

import (
	"encoding/json"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/trial"
	"github.com/reprise-sim/reprise/metrics"
)

const hourlyCostColumn = "usd_per_hour"

// sweepRecords returns the rows of a sweep with the metrics that a [SweepView] reads.
func sweepRecords(s *study.Sweep) []study.Record {
	keys := append(ranking.Columns(s), study.ReuseColumn, study.LongerColumn, summarykey.GPUHours)
	for _, c := range slices.Concat(trialColumns(s, nil), tokenColumns()) {
		keys = append(keys, c.key)
	}

	records := s.Rows.Records(append(keys, agentXKeys...)...)
	for i, row := range s.Rows.Rows {
		attachSigns(records[i], row.Findings(), row.Warming)
		records[i].SetOverload(row.Overload())
		settings, _ := row.Settings.MarshalJSON() // it cannot fail
		records[i].SetSettings(settings)
		records[i].SetDeployments(row.Trial)
		records[i].SetCutOff(row.Trial)
	}
	return records
}

// attachSigns gives a record its findings and the signs of warming up, which results.csv lacks.
func attachSigns(r study.Record, findings metrics.Findings, warming *metrics.Warming) {
	r.SetFindings(findings)
	if warming != nil {
		text, _ := json.Marshal(warming) // its numbers are finite
		r[summarykey.Warming] = string(text)
	}
}

// storedSweep is sweep.json with its rows as raw JSON.
type storedSweep struct {
	study.Sweep
	Rows json.RawMessage `json:"rows"`
}

// completeRecords gives the records of results.csv what only the rows of sweep.json have.
func (s *storedSweep) completeRecords(records []study.Record) {
	rowsByDigest := map[string]gjson.Result{}
	for _, row := range gjson.ParseBytes(s.Rows).Array() {
		rowsByDigest[row.Get("digest").Str] = row
	}

	for _, r := range records {
		var details struct {
			Objectives metrics.ObjectiveResults
			Findings   metrics.Findings
			Warming    *metrics.Warming
			Overload   *metrics.Overload
			Settings   json.RawMessage
		}
		if json.Unmarshal([]byte(rowsByDigest[r["digest"]].Raw), &details) == nil {
			r.SetObjectives(details.Objectives)
			attachSigns(r, details.Findings, details.Warming)
			r.SetOverload(slo.StoredOverload(details.Overload, details.Findings))
			r.SetSettings(details.Settings)
		}
	}
}

// attachTrials gives the records of a sweep's folder their pools, what is overloaded and what was cut off, as far as
// their trials are still stored.
func attachTrials(records []study.Record, trialsDir string) {
	store := trial.Store{Dir: trialsDir}
	for _, r := range records {
		if t := store.Get(r["digest"]); t != nil {
			r.SetDeployments(t)
			r.SetOverload(t.Overload())
			r.SetCutOff(t)
		}
	}
}

// ReadSweepHeadline returns the first sentence of a sweep, without its full stop, from the text of its sweep.json.
func ReadSweepHeadline(document []byte) (string, error) {
	var s storedSweep
	if err := json.Unmarshal(document, &s); err != nil {
		return "", err
	}

	var records []study.Record
	for _, row := range gjson.ParseBytes(s.Rows).Array() {
		records = append(records, study.RecordOfJSON(row))
	}
	s.completeRecords(records)
	return viewOfRecords(&s.Sweep, records).answer().headline, nil
}
