package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"io/fs"
	"math"
	"os"
	"slices"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// groups is the number of roofline groups, plus a last one for front-end time.
const groups = int(roofline.Groups) + 1

func groupName(g int) string {
	if g == groups-1 {
		return calibration.Front
	}
	return roofline.Group(g).String()
}

// cell is a set of deployments with the same terms and bounds.
type cell struct {
	calibration.Scope
	Floors, Ceilings [groups]float64 // 0: none
}

// timed is an uncalibrated time, split by group.
type timed struct {
	Cell  int
	Parts [groups]float64
}

// sample is one measured time. It is predicted as in [accuracy.Split].
type sample struct {
	Row         int
	Value, Ms   float64 // as published; as a time
	SimulatedMs float64
	Sigma       float64 // 0: it is not fitted to

	Front           timed
	OtherMs, PassMs float64
	Pools           []timed // each takes 1 under the simulated factors
	Powers          []float64
}

// data is the input of the fit.
type data struct {
	Cells    []cell
	Rows     []results.Row
	Samples  []sample
	Measured []calibration.Deployment
	orders   []order
	unseen   []string // publishers whose runs are predicted, but never fitted to
}

// timed assigns parts to the cell of a setup.
func (d *data) timed(s *roofline.Setup, scope calibration.Scope, parts []float64) timed {
	c := cell{Scope: scope}
	floors := s.Floors()
	ceilings := s.Ceilings()
	copy(c.Floors[:], floors[:])
	copy(c.Ceilings[:], ceilings[:])
	t := timed{Cell: d.cell(c)}
	copy(t.Parts[:], parts)
	return t
}

// cell returns the index of a cell, which is added if it is new.
func (d *data) cell(c cell) int {
	if i := slices.Index(d.Cells, c); i >= 0 {
		return i
	}
	d.Cells = append(d.Cells, c)
	return len(d.Cells) - 1
}

// sigmas holds the expected standard deviation of ln(time) by figure.
var sigmas = map[string]float64{calibration.TPOT: 0.05, calibration.TTFT: 0.14, calibration.Run: 0.06, results.Saturation: 0.15}

// measure simulates cases under the given terms, with their publishers' own, and replaces their samples.
// The first call must have all cases.
func (d *data) measure(cases []*accuracy.Case, terms []calibration.Term) error {
	outcomes, err := accuracy.Predict(context.Background(), cases, accuracy.Options{Split: true, Weigh: func(c *accuracy.Case, s *roofline.Setup) {
		scope := s.Scope()
		scope.Source = c.Origin()
		s.Weigh(terms, scope)
	}})
	if d.Rows == nil {
		d.Rows = results.Of(outcomes)
	}
	byID := map[string]*accuracy.Outcome{}
	for i := range outcomes {
		if o := &outcomes[i]; o.Split != nil && o.Calibrated {
			byID[o.Value.ID] = o
		}
	}
	d.Samples = slices.DeleteFunc(d.Samples, func(s sample) bool { return byID[d.Rows[s.Row].ID] != nil })
	for i := range d.Rows {
		if o := byID[d.Rows[i].ID]; o != nil {
			d.add(i, o)
		}
	}
	return err
}

// recordedWithin is the change of ln(time) up to which recorded parts stand for a run.
const recordedWithin = 0.08

// Runs with more clients than mostClients take seconds each, and are simulated only once.
const mostClients = 1500

// moved returns the cases whose prediction by a fit is far from their last simulation. Runs at
// saturation keep their order of passes at any price.
func (d *data) moved(cases []*accuracy.Case, p *problem) []*accuracy.Case {
	far := map[string]bool{}
	for i := range d.Samples {
		s := &d.Samples[i]
		far[d.Rows[s.Row].ID] = s.Sigma > 0 && math.Abs(math.Log(p.predict(s, true)/s.SimulatedMs)) > recordedWithin
	}
	return slices.DeleteFunc(slices.Clone(cases), func(c *accuracy.Case) bool {
		isFar := func(v accuracy.Value) bool { return far[v.ID] }
		return c.Saturated() || c.Concurrency > mostClients || !slices.ContainsFunc(c.Values, isFar)
	})
}

// add adds the sample of a row.
func (d *data) add(row int, o *accuracy.Outcome) {
	split, figure := o.Split, d.Rows[row].Figure
	s := sample{
		Row: row, Value: o.Value.Value,
		SimulatedMs: split.FrontMs + split.OtherMs + split.PassMs, OtherMs: split.OtherMs, PassMs: split.PassMs,
	}
	s.Ms = s.SimulatedMs / o.Slower()
	for _, pool := range split.Pools {
		parts, scope := pool.Parts, pool.Setup.Scope()
		for g := range parts {
			parts[g] /= pool.Parts.Ms() * pool.Setup.Factors[g]
		}
		scope.Source = o.Case.Origin()
		s.Pools, s.Powers = append(s.Pools, d.timed(pool.Setup, scope, parts[:])), append(s.Powers, pool.Power)
	}
	s.Front.Cell = s.Pools[0].Cell
	if split.FrontMs > 0 {
		s.Front.Parts[groups-1] = split.FrontMs / split.Pools[0].Setup.FrontMs * roofline.FrontMs
	}
	if figure != "" {
		d.Measured = append(d.Measured, o.Deployments...)
	}
	// Loads in stages test routers and caches, for which the runs have only stand-ins.
	if o.Value.Stage == "" && d.Rows[row].Traits&calibration.Offload == 0 {
		s.Sigma = sigmas[figure] * max(1, slices.Max(s.Powers))
	}
	if o.Case.Trust == "C" {
		s.Sigma *= 3
	}
	d.Samples = append(d.Samples, s)
}

// load reads the simulations from a cache file, if it exists.
func (d *data) load(cache string) error {
	text, err := os.ReadFile(cache)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, gob.NewDecoder(bytes.NewReader(text)).Decode(d))
}

// save writes them to a cache file, unless it is "".
func (d *data) save(cache string) error {
	var text bytes.Buffer
	if err := gob.NewEncoder(&text).Encode(d); err != nil || cache == "" {
		return err
	}
	return os.WriteFile(cache, text.Bytes(), 0o666)
}
