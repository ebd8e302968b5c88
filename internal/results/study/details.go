package study

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// CompletedColumn counts the requests that a trial has completed.
const CompletedColumn = "completed_requests"

// DetailedRecord is a row of results.csv, with the facts about its trial for which that file has no column.
type DetailedRecord struct {
	Record

	// A row of sweep.json has these.
	Objectives metrics.ObjectiveResults
	Findings   metrics.Findings
	Warming    *metrics.Warming
	Settings   Object // the keys that the axes set
	Overload   metrics.Overload

	// Only the trial's own file has these, and a folder may lack it.
	Deployments []metrics.Deployment
	// LostOnlyLongAnswers says that the trial has lost calls, and that all of them are in [Trial].CutOff.
	LostOnlyLongAnswers bool
}

// DetailedRecords returns the rows of a sweep that has just run, with the metrics that [Results.Records] gives them.
func (r *Results) DetailedRecords(metricKeys ...string) (detailed []DetailedRecord) {
	for i, record := range r.Records(metricKeys...) {
		row := &r.Rows[i]
		d := DetailedRecord{
			Record:     record,
			Objectives: row.Objectives,
			Findings:   row.Findings(),
			Warming:    row.Warming,
			Settings:   row.Settings,
		}
		d.AddTrial(row.Trial)
		detailed = append(detailed, d)
	}
	return detailed
}

// WithDetails joins the records of a stored sweep to the rows of its sweep.json, by their digests. Those rows also
// tell a label such as "True" from a spreadsheet's spelling of a boolean.
func WithDetails(axes []string, records []Record, jsonRows []byte) (detailed []DetailedRecord) {
	rowsByDigest := map[string]gjson.Result{}
	labelsByAxis := map[string][]string{}
	for _, row := range gjson.ParseBytes(jsonRows).Array() {
		rowsByDigest[row.Get("digest").Str] = row
		for _, axis := range axes {
			labelsByAxis[axis] = lists.AppendMissing(labelsByAxis[axis], row.Get(gjson.Escape(axis)).String())
		}
	}

	for _, record := range records {
		for axis, labels := range labelsByAxis {
			record[axis] = restoreLabel(record[axis], labels)
		}

		var row struct {
			Objectives metrics.ObjectiveResults
			Findings   metrics.Findings
			Warming    *metrics.Warming
			Settings   Object
			Overload   *metrics.Overload
		}
		_ = json.Unmarshal([]byte(rowsByDigest[record["digest"]].Raw), &row) // a record without a row has no details

		detailed = append(detailed, DetailedRecord{
			Record:     record,
			Objectives: row.Objectives,
			Findings:   row.Findings,
			Warming:    row.Warming,
			Settings:   row.Settings,
			Overload:   slo.StoredOverload(row.Overload, row.Findings),
		})
	}
	return detailed
}

// RecordsOfJSON returns the rows of a sweep.json as records.
func RecordsOfJSON(axes []string, jsonRows []byte) []DetailedRecord {
	var records []Record
	for _, row := range gjson.ParseBytes(jsonRows).Array() {
		records = append(records, RecordOfJSON(row))
	}
	return WithDetails(axes, records, jsonRows)
}

// restoreLabel returns the label that [restoreCell] has taken for a boolean, or else the cell as it is.
func restoreLabel(cell string, labels []string) string {
	i := slices.IndexFunc(labels, func(label string) bool { return table.NormalizeBool(label) == cell })
	if i < 0 || slices.Contains(labels, cell) {
		return cell
	}
	return labels[i]
}

// AddTrial fills in what the trial's own file has.
func (d *DetailedRecord) AddTrial(t *Trial) {
	d.Deployments = t.Deployments()
	d.Overload = t.Overload()
	d.LostOnlyLongAnswers = t.CutOff != nil && t.CutOff.Calls == t.Misses.NotCompleted
}

// Number returns the number in a column, or the value of the objective with that [metrics.ObjectiveResult.Label], or NaN.
func (d *DetailedRecord) Number(key string) float64 {
	for _, result := range d.Objectives {
		if result.Label() == key {
			return optional.Or(result.ValueMs, math.NaN())
		}
	}
	return d.Record.Number(key)
}

// Result returns how the trial did.
func (d *DetailedRecord) Result() *slo.Result {
	return &slo.Result{
		Attainment: optional.Finite(d.Number("attainment")),
		Lowest:     optional.Finite(d.Number(LowestColumn)),
		Objectives: d.Objectives,
	}
}

// IsStrained reports whether the trial was overloaded, if only at times.
func (d *DetailedRecord) IsStrained() bool {
	return slices.ContainsFunc(d.Findings, slo.DescribesStrain)
}

// WasHeldBack is [slo.WasHeldBack] for the trial.
func (d *DetailedRecord) WasHeldBack() bool { return slo.WasHeldBack(d.Findings) }

// ServedInFull reports that no finding tells of rejected, lost or clipped requests. The counts of requests cannot show
// that, because they include those that the planned end of a run cancels.
func (d *DetailedRecord) ServedInFull() bool { return !d.reportsLosses() && !d.Findings.Has("clipped") }

// FailsOnlyByItsEnd reports that a trial without an SLO fails only because the planned end of its run has cancelled
// long answers. It is false if a cancelled request was stalled or starved, or if the trial does not show that.
func (d *DetailedRecord) FailsOnlyByItsEnd() bool {
	hasOtherReason := d.Record["reason"] != "" || d.IsStrained() || !d.ServedInFull() || d.Findings.Has("short_answers")
	return d.Record["meets"] == "false" && d.LostOnlyLongAnswers && !hasOtherReason
}

// ReachedLoad reports that no finding says otherwise.
func (d *DetailedRecord) ReachedLoad() bool { return !slo.FactsOfFindings(d.Findings...).Unreached }

func (d *DetailedRecord) reportsLosses() bool {
	return d.Findings.Has("rejected") || d.Findings.Has("not_completed")
}

// LostRequests is 0 if only the planned end of the run has cut requests off, and NaN if the trial has no counts.
func (d *DetailedRecord) LostRequests() float64 {
	if !d.reportsLosses() {
		return 0
	}
	return d.Number(summarykey.NumRequests) - d.Number(CompletedColumn)
}
