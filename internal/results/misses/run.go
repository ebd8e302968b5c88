// Package misses finds out why the calls or tasks of a run missed its target.
//
// [Read] loads a run folder and judges it. A caller that has the trace or a simulator adds what the
// folder cannot tell: which prefixes had been computed before, and how long a call takes alone.
// [Run.Explain] then names the causes. The package simulates nothing.
package misses

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// bound is a latency that a target limits.
type bound uint8

const (
	ttft bound = iota
	tpot
	e2e
	bounds
)

// Call is a completed call.
type Call struct {
	ID, Task      string
	Bucket        int32
	Input, Output int32
	Images        *metrics.Images // nil without images

	class              string
	cached             int32     // tokens that came from a cache; −1 if a server did not say
	evicted, elsewhere int32     // computed tokens that its own rank, or only another one, had computed before
	source             tier.Tier // from which it waited longest for blocks
	hostBlocks         int32     // came through the host memory
	inPassMs           float64   // the part of its loads for which its passes waited

	prompter, decoder *rank // they differ only with a hand-off

	arrivalMs, firstMs, endMs float64
	admitMs, promptMs         float64 // from its admission until its prompt was computed
	decodeAdmitMs             float64
	reservedFirstMs           float64 // its wait for a decode rank's blocks before the prefill
	delayedMs                 float64 // for which a policy program held it back, with its tokenizing
	times                     times

	measured, interrupted bool // interrupted: it lost its instance
	targets               *metrics.SLA
	missed                [bounds]bool
}

// Reusable returns the tokens of the prompt that a cache without limits would have held.
func (c *Call) Reusable() int32 { return max(c.cached, 0) + c.evicted + c.elsewhere }

func (c *Call) computed() float64 { return float64(max(1, c.Input-max(c.cached, 0))) }
func (c *Call) ttftMs() float64   { return c.firstMs - c.arrivalMs }
func (c *Call) gaps() float64     { return float64(max(1, c.Output-1)) }
func (c *Call) tpotMs() float64   { return (c.endMs - c.firstMs) / c.gaps() }
func (c *Call) misses() bool      { return c.missed != [bounds]bool{} }
func (c *Call) handedOff() bool   { return c.prompter != c.decoder }

// Run is a run folder, held against a target.
type Run struct {
	*rundir.Run
	// Target is the caller's, or else the run's. Without either, it bounds TTFT by [tailOf], or E2E
	// if no TTFT was measured.
	Target *metrics.SLA

	assumed  bool    // nobody gave a target
	tail     string  // name of the percentile that serves as an assumed target
	calls    []*Call // in order of arrival
	unjudged int
	fleet    fleet
	faults   []period
	tasks    *judgedTasks   // nil unless tasks have bounds
	strain   metrics.Strain // under Target, also if that is assumed
}

// Read loads a run. target may be nil.
func Read(dir string, target *metrics.SLA) (*Run, error) {
	stored, err := rundir.Open(dir)
	if err != nil {
		return nil, err
	}
	r := &Run{Run: stored, Target: target}
	if g := stored.Summary.Goodput; target == nil && g != nil {
		r.Target = &g.SLA
	}
	if r.Target == nil {
		r.assumed = true
		r.Target = &metrics.SLA{TTFTMs: new(math.MaxFloat64)}
		r.tail = "p99 of TTFT"
		if times := &stored.Summary.Latencies; times.TTFT.P99 > 0 {
			r.Target.TTFTMs, r.tail = tailOf(times.TTFT, "TTFT")
		} else if times.E2E.P99 > 0 {
			r.Target.TTFTMs = nil
			r.Target.E2EMs, r.tail = tailOf(times.E2E, "E2E")
		}
	}
	var queues metrics.Queues
	if err := r.readCalls(&queues); err != nil {
		return nil, err
	}
	underTarget := r.Summary
	if target != nil || r.assumed {
		queues.Restate(&underTarget)
	}
	r.strain = underTarget.Strain()
	if target != nil {
		r.Summary = underTarget
	}
	r.faults, err = readFaults(dir)
	return r, err
}

// tailOf returns the p99 with its name, or the median if the p99 is the maximum, as it is among few requests.
func tailOf(d metrics.Distribution, name string) (*float64, string) {
	if d.P99 >= d.Max && d.Median > 0 && d.Median < d.Max {
		return &d.Median, "p50 of " + name
	}
	return &d.P99, "p99 of " + name
}

// Assumed reports whether nobody gave a target.
func (r *Run) Assumed() bool { return r.assumed }

// Live reports whether the run was measured on servers.
func (r *Run) Live() bool { return r.Info.Kind == rundir.KindLive }

// Logged reports whether the run was made from a request log.
func (r *Run) Logged() bool { return r.Live() && r.Info.Live == nil }

// measurement says which calls count. Older versions stored none, and measured the whole run.
func (r *Run) measurement() metrics.Measurement {
	s := &r.Summary
	if s.Measured.Calls > 0 || s.Measured.Windowed {
		return s.Measured
	}
	return s.Accounting.WholeRun(-1, s.DurationMs, s.Tasks != nil && s.Tasks.Profile != nil)
}

func (r *Run) readCalls(queues *metrics.Queues) error {
	rows, err := r.Requests()
	if errors.Is(err, os.ErrNotExist) {
		return usererr.New("the run %s has no %s, from which its misses are explained", r.Dir, rundir.RequestsFile).
			Remedy("Repeat it with that file: reprise simulate %s --set output.per_request=true --out DIR",
				filepath.Join(r.Dir, rundir.InfoFile))
	}
	if err != nil {
		return err
	}
	defer rows.Close()
	window, byClass := r.measurement(), map[string]*metrics.SLA{}
	var row rundir.Record
	for n := int64(0); ; n++ {
		switch err := rows.Next(&row); {
		case err == io.EOF && n != r.Summary.Accounting.Offered-runs.Unlisted(&r.Info):
			return runs.RequestCountError(filepath.Join(r.Dir, rundir.RequestsFile), n, r.Summary.Accounting.Offered)
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case row.Status != metrics.Completed:
			continue
		}
		if byClass[row.Class] == nil {
			byClass[row.Class] = new(r.Target.For(row.Class))
		}
		if window.Contains(row.EndMs) {
			queues.Add(0, &row.Row, r.Target)
		}
		c := r.newCall(&row)
		c.targets = byClass[row.Class]
		if r.Logged() && math.IsNaN(row.FirstMs+row.LastMs) {
			c.targets = r.measurable(*c.targets, &row)
		}
		c.judge(&row, &window)
		c.measured = c.measured && !(r.Logged() && math.IsNaN(row.FirstMs) && math.IsNaN(row.LastMs))
		r.calls = append(r.calls, c)
	}
}

// measurable returns the bounds that a log's row can be held against, although it lacks its first or last token.
// A whole latency within a bound on TTFT or TPOT shows that bound to be met.
func (r *Run) measurable(all metrics.SLA, row *rundir.Record) *metrics.SLA {
	drop := func(bound **float64, atMostMs float64) (open bool) {
		open = *bound != nil && !(atMostMs <= **bound)
		*bound = nil
		return open
	}
	openTPOT := drop(&all.ITLMs, row.E2EMs/float64(max(1, row.OutputTokens-1)))
	openTTFT := math.IsNaN(row.FirstMs) && drop(&all.TTFTMs, row.E2EMs)
	openE2E := math.IsNaN(row.LastMs) && drop(&all.E2EMs, math.NaN())
	if openTTFT || openTPOT || openE2E {
		r.unjudged++
	}
	return &all
}

// Unjudged counts the requests of a log that lack the time for one of their bounds.
func (r *Run) Unjudged() int { return r.unjudged }

func (r *Run) newCall(row *rundir.Record) *Call {
	c := &Call{
		ID: row.Request, Task: row.Task, class: row.Class, Bucket: max(row.Bucket, 0),
		Input: row.InputTokens, Output: row.OutputTokens, cached: row.CachedTokens,
		arrivalMs: row.ArrivalMs, firstMs: optional.IfNaN(row.FirstMs, row.EndMs), endMs: optional.IfNaN(row.LastMs, row.EndMs),
		admitMs: optional.IfNaN(row.AdmitMs, row.ArrivalMs), times: divide(row), interrupted: row.Loss != nil, Images: row.Images,
	}
	if r.Logged() { // it has no times between the arrival and the first token
		c.times[unreported] += c.times[rest]
		c.times[rest] = 0
	}
	if r.Info.Policy != nil {
		c.delayedMs = c.times[routing] + c.times[held] - optional.IfNaN(row.RouterQueueMs, 0)
	}
	if row.Admissions == 0 {
		c.cached = -1
	}
	for source := tier.Device + 1; source < tier.Count; source++ {
		if blocks := *row.Tiers.From(source); blocks > 0 && (c.source == tier.Device || blocks > *row.Tiers.From(c.source)) {
			c.source = source
		}
	}
	if row.Tiers.PrefetchMs > row.Tiers.LoadWaitMs/2 {
		c.source = tier.Store
	}
	c.hostBlocks = max(0, row.Tiers.L1) + max(0, row.Tiers.Storage)
	c.promptMs = c.firstMs
	c.decodeAdmitMs = c.admitMs
	c.decoder = r.fleet.rank(place{c.Bucket, row.Pool()}, row.Instance, row.Rank)
	c.prompter = c.decoder
	if h := row.Handoff; h != nil {
		c.prompter = r.fleet.rank(place{c.Bucket, metrics.PrefillPool}, h.PrefillInstance, h.PrefillRank)
		c.promptMs = optional.IfNaN(h.HeldMs, c.firstMs)
		c.decodeAdmitMs = optional.IfNaN(h.DecodeAdmitMs, c.firstMs)
		c.reservedFirstMs = reservedFirstMs(row)
	}
	return c
}

// judge holds a call against its bounds as the summary does. One that was cut short counts as lost.
func (c *Call) judge(row *rundir.Record, window *metrics.Measurement) {
	c.measured = window.Contains(row.EndMs) && row.Reason != metrics.ContextClipped
	all := *c.targets
	if window.Windowed && row.FirstMs <= window.StartMs {
		all.TTFTMs = nil
	}
	if !c.measured || all == (metrics.SLA{}) || all.Good(&row.Row) {
		return
	}
	for b, one := range [bounds]metrics.SLA{{TTFTMs: all.TTFTMs}, {ITLMs: all.ITLMs}, {E2EMs: all.E2EMs}} {
		c.missed[b] = one != metrics.SLA{} && !one.Good(&row.Row)
	}
}

// limitMs returns one of the call's bounds, or +Inf.
func (c *Call) limitMs(b bound) float64 {
	return *cmp.Or([bounds]*float64{c.targets.TTFTMs, c.targets.ITLMs, c.targets.E2EMs}[b], new(math.Inf(1)))
}

// count says how many calls or tasks were judged, and how many of them missed. The lost ones are among those.
type count struct{ all, missed, lost int64 }

func (n count) attainment() float64 { return float64(n.all-n.missed) / float64(n.all) }

func (r *Run) countCalls() count { return countOf(r.calls, r.measurement()) }

// countOf counts some completed calls, and the lost ones of their measurement.
func countOf(calls []*Call, m metrics.Measurement) count {
	lost := m.Lost + m.Clipped
	n := count{all: lost, missed: lost, lost: lost}
	for _, c := range calls {
		if c.measured {
			n.all++
		}
		if c.misses() {
			n.missed++
		}
	}
	return n
}

// lowestClass returns the class that attains least. Its count is zero unless classes have their own targets.
func (r *Run) lowestClass() (name string, lowest count) {
	if r.Target.OwnTargets() == nil {
		return "", count{}
	}
	for _, class := range r.Summary.PerClass {
		own := slices.DeleteFunc(slices.Clone(r.calls), func(c *Call) bool { return c.class != class.Name })
		if n := countOf(own, class.Measured); lowest.all == 0 || n.attainment() < lowest.attainment() {
			name, lowest = class.Name, n
		}
	}
	return name, lowest
}

// AnyMissed reports whether a call missed the target.
func (r *Run) AnyMissed() bool { return r.countCalls().missed > 0 }

// judged returns the count that decides the attainment: that of the calls, or of the tasks if theirs is lower.
func (r *Run) judged() (n count, ofTasks bool) {
	n = r.countCalls()
	t := r.tasks
	if t == nil || t.all == 0 {
		return n, false
	}
	onlyTasks := r.Target.For("") == metrics.SLA{} && r.Target.Classes == nil
	onlyTasksMatter := onlyTasks && n.missed == 0 || n.all == 0
	if onlyTasksMatter || t.attainment() < n.attainment() {
		return t.count, true
	}
	return n, false
}
