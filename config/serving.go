package config

import (
	"errors"
	"slices"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/simulate"
)

// Serving is a simulated service that takes calls from a server instead of a trace, and records
// them. The caller must call Finish or Abort.
type Serving struct {
	config *Config
	folder runFolder
	server *run.Server
}

// PrepareServing builds a service from a configuration loaded with [Sources].Served.
func PrepareServing(c *Config, o Options) (*Serving, error) {
	v := &Serving{config: c}
	plan, options, err := v.folder.begin(c, &o)
	if err == nil {
		err = c.fillRunInfo(plan, o.Tool)
	}
	if err == nil {
		v.server, err = run.NewServer(plan, options)
	}
	if err != nil {
		return nil, errors.Join(c.explainRunError(err), v.Abort())
	}
	return v, nil
}

// Stepper returns the service as a stepper at time 0. notify receives each call's progress.
func (v *Serving) Stepper(notify func(simulate.News)) *simulate.Stepper {
	return v.server.Stepper(notify)
}

// ContextTokens returns the limit on a call's prompt plus output: the smaller of the model's context
// and a rank's KV capacity, in the largest pool.
func (v *Serving) ContextTokens() int { return v.server.ContextTokens() }

// Engine returns the engine that stands for the service in its metrics: that of the last pool.
func (v *Serving) Engine() engine.Settings {
	pools := v.config.pools()
	return pools[len(pools)-1].deployment().Engine
}

// Position returns an instance's index in the service.
func (v *Serving) Position(in *cluster.Instance) int {
	return slices.Index(v.server.Instances(), in)
}

// Instances returns the number of instances.
func (v *Serving) Instances() int { return len(v.server.Instances()) }

// Ranks returns the number of data-parallel ranks of each instance.
func (v *Serving) Ranks() (ranks []int) {
	for _, in := range v.server.Instances() {
		ranks = append(ranks, max(1, in.Use().Ranks))
	}
	return ranks
}

// Changes reports whether the configuration scales instances or schedules faults.
func (v *Serving) Changes() bool { return v.server.Changes() }

// Config returns the resolved configuration.
func (v *Serving) Config() *Config { return v.config }

// Findings returns the findings that are known before any call arrives.
func (v *Serving) Findings() metrics.Findings { return v.server.Findings() }

// Notes returns the derivations of settings, and the text of the findings.
func (v *Serving) Notes() []string { return noteLines(v.config, v.Findings()) }

// Finish completes the files of a run that has ended.
func (v *Serving) Finish(end simulate.End) (*Result, error) {
	r, err := v.server.Finish(end)
	return v.folder.save(r, err)
}

// Abort deletes the run's files.
func (v *Serving) Abort() error { return v.folder.abort() }
