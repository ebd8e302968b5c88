package config

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/trace"
)

// sampleLog lets the run compare its latencies with those logged in the trace,
// if the trace has any and the load is comparable.
func (s *Simulation) sampleLog(o *simulate.Options) (err error) {
	if !measurement.Comparable(s.trace, s.config.Arrival) {
		return nil
	}

	s.loggedTimes, err = measurement.NewSample(s.trace, s.config.SLA)
	observe := o.Row
	o.Row = func(r *metrics.Row) {
		s.loggedTimes.Add(r)
		if observe != nil {
			observe(r)
		}
	}
	return err
}

// describeLog adds the measured medians to a summary, and how to correct a prediction that misses them.
func (s *Simulation) describeLog(summary *metrics.Summary) {
	if s.loggedTimes == nil {
		return
	}

	s.loggedTimes.IsFitted = simulate.WasFittedTo(s.config.Plan(), s.trace)
	s.loggedTimes.Describe(summary, false)
	if s.config.hasChosenFleet() && logMissesMetSLO(summary) && !s.config.isNewToSearch(s.trace) {
		summary.Findings.AddAtMost(metrics.Note, "log_differs",
			"Your log misses the SLO, but a search has chosen this fleet, so the log's times are probably those of other servers.")
	}
}

// logMissesMetSLO reports whether a run meets an SLO that the times in its log miss.
func logMissesMetSLO(summary *metrics.Summary) bool {
	logged := summary.Logged
	if logged == nil || !optional.Or(summary.Meets, false) {
		return false
	}

	missesAttainment := logged.Attainment != nil && logged.Attainment.Measured < summary.Goodput.SLA.Share()
	return missesAttainment || optional.Or(logged.Objectives, nil).Missed()
}

// hasChosenFleet reports whether the fleet comes from a search, and no argument describes the user's own servers.
func (c *Config) hasChosenFleet() bool {
	return c.isFromSearch && c.userServers.sourceKind != keys.Server
}

// HasChosenFleet reports whether the fleet comes from a search. Other servers have probably written the log that the search
// read, and nothing says which have written any other log.
func (b *Base) HasChosenFleet() bool { return b.config.hasChosenFleet() }

// IsNewToSearch reports whether the search of [Base.HasChosenFleet] has read another log than this one. It is false if the
// folder of that search stores no digest.
func (b *Base) IsNewToSearch(log trace.Trace) bool { return b.config.isNewToSearch(log) }

func (c *Config) isNewToSearch(log trace.Trace) bool {
	digest := traceDigestBeside(c.sourceFile.path)
	return digest != "" && digest != rundir.Digest(log)
}

// traceDigestBeside returns the digest of the trace that the folder of a file with [isAnswerOfSearch] stores, or "".
func traceDigestBeside(file string) string {
	dir, name := filepath.Split(file)
	digestIn := func(name, field string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // a folder has only some of these files
		return gjson.GetBytes(text, field).Str
	}

	if name == rundir.InfoFile {
		return digestIn(name, "traces.0.digest")
	}
	const field = "target.trace_digest"
	return cmp.Or(digestIn(study.RecommendationFile, field), digestIn(study.SweepFile, field))
}

// serversOfLog holds what a configuration file or a run.json names beside its log. It is zero if an argument names the log.
type serversOfLog struct{ gpu, model string }

// ReplacedGPUOfLog returns the GPU that a file names beside the log, if an argument has replaced it. Otherwise it returns "".
func (b *Base) ReplacedGPUOfLog() string {
	c := b.config
	if c.canonicalGPU(c.serversOfLog.gpu) == c.canonicalGPU(c.Latency.GPU) {
		return ""
	}
	return c.serversOfLog.gpu
}

// ReplacesModelOfLog reports whether an argument has replaced the model that a file names beside the log.
func (b *Base) ReplacesModelOfLog() bool {
	c := b.config
	return c.serversOfLog.model != "" && c.serversOfLog.model != c.Latency.ModelName
}

// isAnswerOfSearch reports whether a file is the configuration in the folder of a recommendation or a sweep, or a run that
// has noted such an origin.
func isAnswerOfSearch(file string) bool {
	dir, name := filepath.Split(file)
	switch name {
	case study.ConfigFile:
		return stored.OfSetup(file).Kind == stored.Recommendation
	case rundir.InfoFile:
		return storedFindings(dir).Of(metrics.Note).Has("log_differs")
	}
	return name == study.BestTrialFile || name == study.LongerRunFile
}
