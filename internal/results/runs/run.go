// Package runs reads run folders into typed columns.
//
// A [Run] holds run.json, summary.json and the requested columns of per_request.csv. Missing values
// are NaN, never 0. The package computes no statistics and prints nothing.
package runs

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// Run is a complete run.
type Run struct {
	Dir       string
	Name      string // folder name, with parents if needed for uniqueness
	Info      rundir.Info
	Summary   gjson.Result // summary.json
	Live      gjson.Result // live.json; does not exist for a simulation
	Requests  Table        // in order of arrival; empty if the run wrote no per_request.csv
	Completed []bool       // by row of Requests
	// PrefixHitRatio is the hit rate of an unlimited cache, for a recording that has no cached token. It is nil
	// for any other run.
	PrefixHitRatio *float64
	// Log is the log or recording from which the run was made, or nil.
	Log trace.Trace
	// Argument names the folder or file from which the run was made, if that gave several runs. Otherwise it is "".
	Argument string

	unfinishedErr *usererr.Error // set if the replay that the run belongs to is incomplete

	lastDecoded atomic.Pointer[decodedSummary]
}

// baseColumns lists the columns that are always read.
var baseColumns = Columns{Texts: []string{"request_id", "task_id", "status"}, Numbers: []string{"arrival_ms", "end_ms"}}

// Open reads a run and parses only the wanted columns of its requests.
func Open(dir string, want Columns) (*Run, error) {
	r := &Run{Dir: dir, Name: filepath.Base(dir)}
	info, err := r.readJSON(rundir.InfoFile, rundir.InfoSchema, rundir.InfoVersion)
	if err != nil {
		return nil, err
	}
	if err := jsonfield.UnmarshalText([]byte(info.Raw), &r.Info); err != nil {
		return nil, usererr.New("%s is not as Reprise wrote it, because %w", r.Path(rundir.InfoFile), err).
			Remedy(restoreRemedy)
	}

	r.Summary, err = r.readJSON(rundir.SummaryFile, metrics.SummarySchema, metrics.SummaryVersion)
	if err != nil {
		return nil, err
	}

	r.Live, err = r.readJSON(rundir.LiveFile, "reprise.live", 1)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return r, r.readRequests(baseColumns.With(want))
}

// Path returns the path of one of the run's files.
func (r *Run) Path(file string) string { return filepath.Join(r.Dir, file) }

func (r *Run) readJSON(file, schema string, version int64) (gjson.Result, error) {
	text, err := textfile.ReadFile(r.Path(file))
	if err != nil {
		return gjson.Result{}, err
	}

	if err := jsonfield.UnmarshalFile(r.Path(file), text, new(json.RawMessage)); err != nil {
		return gjson.Result{}, usererr.Of(err).Remedy(restoreRemedy)
	}
	v := gjson.ParseBytes(text)
	if s, n := v.Get("schema").Str, v.Get("version").Int(); s != schema || n != version {
		return v, study.SchemaError(s, n, schema, version).At(r.Path(file))
	}
	return v, nil
}

// restoreRemedy is the remedy for a file of a run that was damaged or edited.
const restoreRemedy = "Restore the file as Reprise wrote it, or repeat the run."

// RequestCountError is the error for a per_request.csv whose number of rows contradicts the run's summary.
func RequestCountError(path string, numRows, numOffered int64) error {
	return usererr.New("%s has %s, but %s counts %d",
		path, human.Counted(numRows, "request"), rundir.SummaryFile, numOffered).
		Remedy(restoreRemedy)
}

func (r *Run) readRequests(want Columns) (err error) {
	offered, path := r.Summary.Get(summarykey.AccountingOffered), r.Path(rundir.RequestsFile)
	r.Requests, err = r.loadTable(rundir.RequestsFile, want, offered.Int())
	if err != nil || !r.Requests.Has("request_id") {
		return err
	}

	if !r.Requests.Has("status") {
		return usererr.New("%s:1: the column status is missing", path).Remedy(restoreRemedy)
	}
	if offered.Type == gjson.Number && int64(r.Requests.Len)+NumWithoutRow(&r.Info) != offered.Int() {
		return RequestCountError(path, int64(r.Requests.Len), offered.Int())
	}

	r.Completed = make([]bool, r.Requests.Len)
	names := r.Requests.Texts("status")
	for i := range r.Completed {
		status, ok := metrics.ParseStatus(names.At(i))
		if !ok {
			status, ok = metrics.ParseStatus(strings.ToLower(strings.TrimSpace(names.At(i))))
		}
		if !ok {
			return &rundir.CellError{
				File:  path,
				Line:  i + 2,
				Field: "status",
				Value: names.At(i),
				Want:  "a status such as completed",
			}
		}
		r.Completed[i] = status == metrics.Completed
	}
	delete(r.Requests.columns, "status")

	if err := r.validateDigits(); err != nil {
		return err
	}
	r.sortByArrival()
	return nil
}

// NumWithoutRow counts the offered requests that have no row: those that a log lists as failed without an answer.
func NumWithoutRow(info *rundir.Info) int64 {
	isLog := info.Kind == rundir.KindLive && info.Live == nil
	if !isLog || len(info.Traces) == 0 {
		return 0
	}
	return info.Traces[0].LeftOut[tasks.FailedRequest]
}

// Table reads another CSV file of the run. A file that the run did not write has no rows.
func (r *Run) Table(file string, want Columns) (Table, error) {
	return r.loadTable(file, want, 0)
}

func (r *Run) loadTable(file string, want Columns, expectedRows int64) (Table, error) {
	f, err := os.Open(r.Path(file))
	if errors.Is(err, os.ErrNotExist) {
		return Table{}, nil
	}
	if err != nil {
		return Table{}, err
	}
	defer f.Close()
	return readTable(f, f.Name(), want, int(min(max(expectedRows, 0), 1<<20)))
}

// IsLive reports whether the run was measured on servers.
func (r *Run) IsLive() bool { return r.Info.Kind == rundir.KindLive }

// IsLog reports whether the run was made from a log with measured times, which records no server settings.
func (r *Run) IsLog() bool { return r.IsLive() && r.Info.Live == nil }

// Figure returns the number at a dotted path of summary.json, or NaN.
func (r *Run) Figure(path string) float64 { return Number(r.Summary.Get(path)) }

// Number returns the value of a JSON number, or NaN for other types.
func Number(v gjson.Result) float64 {
	if v.Type != gjson.Number {
		return math.NaN()
	}
	return v.Num
}

// Setting returns the value at a dotted path of the run's configuration.
func (r *Run) Setting(path string) gjson.Result { return gjson.GetBytes(r.Info.Config, path) }

// Digest identifies the run's trace.
func (r *Run) Digest() string {
	var digests []string
	for _, t := range r.Info.Traces {
		digests = append(digests, t.Digest)
	}
	return strings.Join(digests, " ")
}

// OfCompleted copies a column, substituting fallback for requests that did not complete.
func (r *Run) OfCompleted(column string, fallback float64) []float64 {
	values := make([]float64, r.Requests.Len)
	for i, v := range r.Requests.Numbers(column) {
		values[i] = fallback
		if r.Completed[i] {
			values[i] = v
		}
	}
	return values
}

// Outcomes counts the requests that have a reason, by names such as "rejected: needs_blocks".
func (r *Run) Outcomes() map[string]float64 {
	counts := map[string]float64{}
	for status, reasons := range r.Summary.Get(summarykey.AccountingReasons).Map() {
		for reason, n := range reasons.Map() {
			counts[strings.ReplaceAll(status, "_", " ")+": "+reason] = n.Num
		}
	}
	return counts
}

// PairRequests returns, for each request of run b, its row in run a, or −1. Requests are matched by id, which is unique
// in a trace. Rows would not do, because a closed loop may release the requests in a different order in each run.
func PairRequests(a, b *Run) []int32 {
	idsA := a.Requests.Texts("request_id")
	idsB := b.Requests.Texts("request_id")
	inA := make([]int32, b.Requests.Len)
	if idsA.equal(idsB) {
		for i := range inA {
			inA[i] = int32(i)
		}
		return inA
	}

	// The map holds row + 1, so that an unknown id gives −1.
	rowByID := make(map[string]int32, a.Requests.Len)
	for i := range a.Requests.Len {
		rowByID[trace.CurrentID(idsA.At(i))] = int32(i) + 1
	}
	for i := range inA {
		inA[i] = rowByID[trace.CurrentID(idsB.At(i))] - 1
	}
	return inA
}

// NotRead names the columns of the run's request log that were not read.
func (r *Run) NotRead() (names []string) {
	for _, name := range r.Summary.Get(summarykey.NotRead).Array() {
		names = append(names, name.Str)
	}
	return names
}
