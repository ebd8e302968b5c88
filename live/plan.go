package live

import (
	"cmp"
	"errors"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/workload"
)

// plan holds the data, other than events, needed to compute a repetition's results. It is the first
// line of the journal.
type plan struct {
	Version  int
	Info     rundir.Info        // includes the settings
	InTrace  int64              // calls
	Classes  map[string]int     `json:",omitempty"`
	Alone    workload.Makespans `json:",omitempty"` // each task's time without other load, for its slowdown
	Planned  Fidelity
	Layers   int64  `json:",omitempty"` // the model's layers if experts are forced, otherwise 0
	Exact    string // the fidelity level, if no call differs
	Servers  []liveView
	Astray   []string         // forcing failures that belong to no single call
	ColdFlag string           `json:",omitempty"` // the flag that a server needs for a cold cache
	Trace    string           `json:",omitempty"` // how a request log was read
	Load     *metrics.Load    `json:",omitempty"` // the load that was asked for
	Findings metrics.Findings `json:",omitempty"`
	Notes    []string         `json:",omitempty"` // written by versions without findings
	// EarlierDrafts has the earlier passes of the servers over the same work.
	EarlierDrafts []draftreuse.Earlier `json:",omitempty"`
	// Replaces was set by earlier versions while the folder still had the files of an overwritten run.
	Replaces bool `json:",omitempty"`
}

const journalVersion = 1

// plan returns what is known of a repetition before its first call.
func (r *Replay) plan(l *loop) (plan, error) {
	info, err := r.info(l.repetition)
	if err != nil {
		return plan{}, err
	}
	report := r.trace.Report()
	priming := int64(max(0, l.driver.Counts().InTrace-report.Calls)) // calls that fill the cache, with one output token each
	p := plan{
		Version: journalVersion, Info: *info, InTrace: int64(l.driver.Counts().InTrace), Exact: r.exact().String(),
		Findings: r.findings, Classes: r.classes, Alone: r.alone, EarlierDrafts: r.earlier,
		Planned: Fidelity{PlannedCalls: int64(report.Calls) + priming, PlannedTokens: report.OutputTokens + priming},
	}
	p.Trace = report.Summary
	p.Load = l.driver.Asked()
	if r.routes != nil {
		positions := report.InputTokens + report.OutputTokens - int64(report.Calls) // no pass computes a call's last token
		p.Layers = int64(r.servers[0].Package.MoE.HiddenLayers)
		p.Planned.PlannedExperts = positions * p.Layers
	}
	for _, c := range r.servers {
		p.Servers = append(p.Servers, liveView{URL: c.URL, About: c.Lines()})
		p.ColdFlag = cmp.Or(p.ColdFlag, c.Dialect.Advice.Cold)
	}
	for _, c := range r.workers {
		p.Servers = append(p.Servers, liveView{URL: c.URL, About: []string{"worker " + c.Title()}})
	}
	if err := r.TokenizerMismatch(); err != nil {
		p.Astray = []string{strings.TrimSuffix(usererr.Of(err).OneLine(), ".")} // a finding ends the sentence
	}
	return p, nil
}

// summarize computes a repetition's results. All rows must have been flushed.
func (p plan) summarize(b *collector, s *Settings, notReleased map[metrics.Reason]int64, preemptions []int64) (*Repetition, error) {
	run := metrics.Run{LatencyModel: metrics.Measured, InTrace: p.InTrace, NotReleased: notReleased}
	for k := range b.gaps {
		run.Uses = append(run.Uses, metrics.Use{Instance: int32(k), Gaps: &b.gaps[k]})
	}
	summary, err := b.tally.Summary(run)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(b.summarizeTasks(summary, s.GPUs), summary.SetUserRates(b.userRates(&summary.Measured))); err != nil {
		return nil, err
	}
	// The calls beyond the request limit are not planned work. Which those are is known only after the run.
	if beyond := notReleased[metrics.Limit]; beyond > 0 && s.Arrival.Users == nil {
		v := &b.fidelity
		v.PlannedCalls -= beyond
		v.PlannedTokens = b.released.outputs
		v.PlannedExperts = b.released.positions * p.Layers
	}
	b.fidelity.PlannedExperts -= b.cachedPositions * p.Layers // no experts are chosen for cached tokens
	if p.Layers > 0 && summary.Accounting.Completed > 0 && b.fidelity.ForcedExperts == 0 {
		p.Astray = append(p.Astray, "no expert was forced, because the recording has none for the tokens that the server computed; record it again")
	}
	summary.Outside(preemptions) // marks the figures that a client cannot observe as undefined
	summary.Trace = p.Trace
	summary.Findings.Join(append(olderNotes(p.Notes), p.Findings...)...)
	b.compareReuse(summary)
	if !b.cached { // no server reported its cache hits
		summary.ReuseRatio, summary.FirstReuse = math.NaN(), math.NaN()
	}
	return &Repetition{Summary: summary, Info: &p.Info, Fidelity: b.fidelity, Failures: b.failures, Tools: b.tools,
		Lag: lagOf(b.lags, b.stalls, s.MaxLagMs), Tasks: b.results, Astray: p.Astray, Warm: b.warm, coldFlag: p.ColdFlag}, nil
}
