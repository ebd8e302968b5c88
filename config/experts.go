package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/traces/moe"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
)

// countExperts makes pools price passes by the trace's recorded expert ids, if enabled and the ids
// fit the model.
func (s *Simulation) countExperts() error {
	open := sync.OnceValues(func() (*moe.Recording, error) {
		r, err := moe.Open(s.trace)
		if r != nil {
			s.cleanup = append(s.cleanup, r.Close)
		}
		return r, err
	})
	for _, p := range s.pools {
		note, err := p.countExperts(open)
		if err != nil {
			return p.rename(err)
		}
		if note != "" && !slices.Contains(s.notes, note) {
			s.notes = append(s.notes, note)
		}
	}
	return nil
}

func (p *pool) countExperts(open func() (*moe.Recording, error)) (note string, err error) {
	l := p.Latency
	e := cmp.Or(l.Experts, &latency.Experts{})
	if !*cmp.Or(e.IDs, new(predict.Hardware(l) && e.Profile == "" && l.Routing == "")) {
		return "", nil
	}
	r, err := open()
	if err != nil || r == nil && e.IDs == nil {
		return "", err
	}
	if p.experts, err = countable(r, &l); err != nil && e.IDs == nil {
		return "experts: the ids beside the trace are not used: " + err.Error(), nil
	} else if err != nil {
		return "", &setting.Error{Field: "latency.experts.ids", Value: true, Want: "false: " + err.Error()}
	}
	l.Experts = e.WithRecorded(p.experts.Shares())
	p.model, err = latency.NewFor(l, p.deployment())
	return fmt.Sprintf("experts: passes are counted from the ids of %d positions; %d positions have none and follow the profile", r.Known, r.Holes), inSection("latency", err)
}

// countable returns the recording adapted to the configured model, or an error if it cannot price
// that model's passes.
func countable(r *moe.Recording, l *latency.Settings) (*moe.Recording, error) {
	switch {
	case r == nil:
		return nil, errors.New("no expert ids were found beside the trace (TRACE.experts.safetensors)")
	case l.Model != "roofline":
		return nil, errors.New("only latency.model roofline counts ids")
	case l.Pipeline > 1:
		return nil, errors.New("ids are not counted with pipeline stages; use latency.experts.profile")
	}
	model, err := predict.Model(l.ModelName)
	if err != nil {
		return nil, err
	}
	return r.For(work.MixtureOf(model))
}

// newInstance creates an instance that counts expert activations if the pool has expert ids.
func (p *pool) newInstance(id int32, e cluster.Equipment) *cluster.Instance {
	if p.experts == nil {
		return cluster.NewInstance(p.bucket, id, e)
	}
	m := &countedModel{Model: e.Model, counter: p.experts.Counter(), ledger: e.Ledger}
	e.Model, e.Singly = m, true
	m.instance = cluster.NewInstance(p.bucket, id, e)
	return m.instance
}

// countedModel attaches expert ids to the pass that its instance just scheduled.
type countedModel struct {
	latency.Model
	instance *cluster.Instance
	ledger   *metrics.Ledger
	counter  *moe.Counter
	shares   []engine.Share
}

func (m *countedModel) Needs() latency.Detail { return latency.Rows }
func (m *countedModel) Window() int64         { return latency.Window(m.Model) }

func (m *countedModel) Cost(p *latency.Pass) (latency.Duration, error) {
	ranks, err := m.counted(*p)
	if err != nil {
		return latency.Duration{}, err
	}
	return m.Model.Cost(&ranks[0])
}

// Step implements [latency.Grouped].
func (m *countedModel) Step(ranks []latency.Pass) (latency.Duration, error) {
	ranks, err := m.counted(ranks...)
	if err != nil {
		return latency.Duration{}, err
	}
	return latency.Step(m.Model, ranks)
}

// counted attaches expert ids to the passes of a step. An instance also prices partial steps; these
// get no ids and use the profile.
func (m *countedModel) counted(ranks ...latency.Pass) ([]latency.Pass, error) {
	m.shares = m.instance.Shares(m.shares[:0])
	missing := int64(0)
	for _, s := range m.shares {
		missing += int64(s.New)
	}
	for i := range ranks {
		missing -= ranks[i].PrefillNew + ranks[i].DecodeNew
	}
	if missing > 0 {
		return ranks, nil
	}
	m.counter.Reset()
	for _, s := range m.shares {
		if err := m.counter.Add(m.ledger.Row(s.Row).Request, s.Before, s.New); err != nil {
			return nil, err
		}
	}
	ranks = slices.Clone(ranks)
	ranks[0].Routed = &m.counter.Routed
	return ranks, nil
}
