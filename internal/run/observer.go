package run

import (
	"slices"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/run/output"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
)

// observer forwards a run's results to all that count or write them.
type observer struct {
	options  *Options
	tally    *metrics.Tally // nil if the run has no summary
	tasks    *metrics.Tasks // nil if tasks are not reported
	files    *output.Files
	fleet    *fleetRun
	calls    *calls
	pressure *pressure // nil for a server
	due      int       // calls that the run will release, for progress
}

// reportEvery is the number of finished requests between progress reports.
const reportEvery = 512

// Row implements [simulate.Observer].
func (o *observer) Row(n int32, r *metrics.Row) error {
	if o.tally != nil {
		o.fleet.impact.Row(r)
		o.calls.add(r)
		if err := o.tally.Add(r); err != nil {
			return err
		}
	}
	if o.pressure != nil {
		o.pressure.add(r)
	}
	if o.tasks != nil {
		if err := o.tasks.Add(r, r.LastMs-r.AdmitMs); err != nil {
			return err
		}
	}
	if o.options.Row != nil {
		o.options.Row(r)
	}
	ended := int(n) + 1
	reportsProgress := o.options.Progress != nil && o.due > 0
	if reportsProgress && (ended%reportEvery == 0 || ended == o.due) {
		o.options.Progress(ended, o.due)
	}
	return o.files.Row(r)
}

// Gaps implements [simulate.Observer].
func (o *observer) Gaps(in *cluster.Instance, g *metrics.Gaps) error {
	if err := o.files.Flush(); err != nil {
		return err
	}
	if o.tally == nil {
		g.Discard()
		return nil
	}
	return o.tally.Take(in.Bucket(), g)
}

// Sample implements [simulate.Observer].
func (o *observer) Sample(s metrics.Sample) error { return o.files.Sample(s) }

// passObservers tells several observers of an instance's passes.
type passObservers []cluster.PassObserver

// Passes implements [cluster.PassObserver].
func (all passObservers) Passes(in *cluster.Instance, first *latency.Pass, startMs float64, ends []float64) {
	for _, o := range all {
		o.Passes(in, first, startMs, ends)
	}
}

// sources sums the time of one instance's passes by the origin of their prices.
type sources struct {
	name   string // the model's name
	model  latency.Sourced
	shares latency.Shares
	// withoutTable lists the operators that the model's tables have left to a formula.
	withoutTable []string
}

// tabled is a model that may have tables of operators.
type tabled interface{ WithoutTable(*latency.Pass) []string }

// Passes implements [cluster.PassObserver].
func (s *sources) Passes(_ *cluster.Instance, first *latency.Pass, _ float64, ends []float64) {
	shares := s.model.Shares(first)
	s.shares.Add(&shares, float64(len(ends)))
	if m, ok := s.model.(tabled); ok {
		s.withoutTable = lists.AppendMissing(s.withoutTable, m.WithoutTable(first)...)
	}
}

// withoutTable returns the operators that a model's tables have left to a formula, sorted.
func withoutTable(m latency.Model, all []*sources) (names []string) {
	for _, s := range all {
		if len(s.withoutTable) > 0 && s.name == m.Name() {
			names = append(names, s.withoutTable...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// sharesOf returns the share of each origin in a model's prices.
func sharesOf(m latency.Model, all []*sources) map[string]float64 {
	var sum latency.Shares
	name := m.Name()
	for _, s := range all {
		if s.name == name {
			sum.Add(&s.shares, 1)
		}
	}
	return sum.Fractions()
}
