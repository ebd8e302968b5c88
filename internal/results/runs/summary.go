package runs

import (
	"encoding/json"
	"math"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// section decodes a part of summary.json, and reports whether that was possible.
func (r *Run) section(key string, into any) bool {
	return json.Unmarshal([]byte(r.Summary.Get(key).Raw), into) == nil
}

// Decode returns summary.json as [metrics.Summary] reads it, which completes that of an older version. It returns nil if
// the file lacks a required key.
func (r *Run) Decode() *metrics.Summary {
	s := new(metrics.Summary)
	if json.Unmarshal([]byte(r.Summary.Raw), s) != nil {
		return nil
	}
	return s
}

// Timed reports whether the run repeated its trace for a fixed time.
func (r *Run) Timed() bool { return r.Summary.Get(summarykey.TasksProfile).IsObject() }

// IsBatchJob reports whether all the work arrived at once, with no limit on concurrency. A log is none, because a
// benchmark sends such a burst in order to measure latencies.
func (r *Run) IsBatchJob() bool {
	var l *metrics.Load
	return !r.IsLog() && r.section(summarykey.Load, &l) && l.IsJob() && l.Concurrency == nil
}

// WholeRun counts the run's calls without regard to a window.
func (r *Run) WholeRun() metrics.Measurement {
	var a metrics.Accounting
	r.section("accounting", &a)
	good := int64(-1)
	if n := r.Summary.Get(summarykey.GoodputCompletedRequests); n.Exists() {
		good = n.Int()
	}
	return a.WholeRun(good, r.Figure(summarykey.DurationMs), r.Timed())
}

// Measured says which calls the run's figures cover. Older versions measured the whole run.
func (r *Run) Measured() (m metrics.Measurement) {
	if r.section("measured", &m) {
		return m
	}
	return r.WholeRun()
}

// Targets returns the run's latency targets, which have no bound if it had none.
func (r *Run) Targets() *metrics.SLA {
	var sla metrics.SLA
	r.section("sla", &sla)
	return &sla
}

// OfMeasured copies a column, with NaN for requests that did not complete inside the window. A TTFT
// counts if its first token falls inside.
func (r *Run) OfMeasured(column string) []float64 {
	values, measured := r.OfCompleted(column, math.NaN()), r.Measured()
	arrival, end := r.Requests.Numbers("arrival_ms"), r.Requests.Numbers("end_ms")
	for i, v := range values {
		atMs := end[i]
		if column == "ttft_ms" {
			atMs = arrival[i] + v
		}
		if !measured.Contains(atMs) {
			values[i] = math.NaN()
		}
	}
	return values
}

// Findings returns the findings of the run. For a run of an older version, which stored none, it
// derives those that its files still show.
func (r *Run) Findings() (f metrics.Findings) {
	if !r.section("findings", &f) {
		f = r.olderFindings()
	} else if s := r.Decode(); s != nil {
		f = s.Findings
	}
	if r.Info.Interrupted && !f.Has(metrics.InterruptedRun.Code) {
		f.Join(metrics.InterruptedRun)
	}
	if r.unfinished != nil {
		f.Add("unfinished_repetitions", "%s", r.unfinished.OneLine())
	}
	return f
}

func (r *Run) olderFindings() (f metrics.Findings) {
	if r.Summary.Get(summarykey.Saturated).Bool() {
		f.Add("saturated", "The queue keeps growing, so the latencies depend on the length of the trace; add instances or lower the load.")
	}
	if r.Setting("metrics.warm_up").IsObject() || r.Setting("metrics.window_s").Num > 0 {
		f.Add("window_ignored", "The version that wrote this run applied its window to task figures only; run it again.")
	}
	if faithful := r.Live.Get("faithful"); faithful.Exists() && !faithful.Bool() {
		f.Add("unfaithful", "The run is not faithful: calls failed or differ from the recording; live.json lists them.")
	}
	if n := r.Live.Get("warm_cache.calls").Int(); n > 0 {
		f.Add("warm_cache", "The prompts of %s were in a warm cache; replay with a cache salt.", human.Plural(n, "call"))
	}
	if gone := r.Live.Get("failures.servers_gone.0"); gone.Exists() {
		f.Add("server_lost", "The server %s stopped answering; replay again.", gone)
	}
	if valid := r.Live.Get("valid"); valid.Exists() && !valid.Bool() {
		f.Add("invalid_run", "The run is invalid: the client did not keep up; replay from a larger machine.")
	} else if r.Live.Get("lag.degraded").Bool() {
		f.Add("client_lag", "Calls were sent late, by %s at p99; replay from a larger machine.", human.Duration(r.Live.Get("lag.p99_ms").Num))
	}
	return f
}
