package studypage

import (
	"encoding/json"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/metrics"
)

const (
	completedColumn  = "completed_requests"
	hourlyCostColumn = "usd_per_hour"
	// strainedColumn is not in results.csv. It is set in the record of a trial that was overloaded, if only at times.
	strainedColumn = "strained"
	// Nor is noLossColumn. It is set if a trial has findings, and none of them reports lost requests.
	noLossColumn = "no_loss"
	// Nor is clippedColumn. It is set if some outputs were cut at the context length.
	clippedColumn = "clipped"
)

// SweepRecords returns the rows of a sweep with the metrics that [SweepScreen] shows.
func SweepRecords(s *study.Sweep) []study.Record {
	keys := []string{
		study.LowestColumn, study.ReuseColumn, study.LongerColumn, completedColumn,
		summarykey.NumRequests, summarykey.USD, summarykey.GPUHours, summarykey.DurationMs,
		summarykey.MeanTTFTMs, tieBreakFigure(s).key,
		s.Target.FigureOf("ttft"), s.Target.FigureOf("tpot"), s.Target.FigureOf("e2e_latency"),
	}
	for _, c := range slices.Concat(trialColumns(s, nil), tokenColumns()) {
		keys = append(keys, c.key)
	}

	records := s.Rows.Records(append(keys, agentXKeys...)...)
	for i, row := range s.Rows.Rows {
		attachSigns(records[i], row.Findings(), row.Warming)
	}
	return records
}

// attachSigns gives a record the signs of strain, of losses and of warming up, which results.csv lacks.
func attachSigns(r study.Record, findings metrics.Findings, warming *metrics.Warming) {
	if slices.ContainsFunc(findings, slo.DescribesStrain) {
		r[strainedColumn] = "true"
	}
	if len(findings) > 0 && !findings.Has("rejected") && !findings.Has("not_completed") {
		r[noLossColumn] = "true"
	}
	if findings.Has("clipped") {
		r[clippedColumn] = "true"
	}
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
		}
		if json.Unmarshal([]byte(rowsByDigest[r["digest"]].Raw), &details) == nil {
			r.SetObjectives(details.Objectives)
			attachSigns(r, details.Findings, details.Warming)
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
	return answerOfSweep(&s.Sweep, records).headline, nil
}
