package config

import (
	"errors"
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/eventloop"
	"github.com/reprise-sim/reprise/internal/workload/adapters"
)

// Serving is a simulated service that takes calls from a server instead of a trace, and records
// them. The caller must call Finish or Abort.
type Serving struct {
	config *Config
	folder runFolder
	server *simulate.Server
}

// PrepareServing builds a service from a configuration loaded with [Sources].Served.
func PrepareServing(c *Config, o Options) (*Serving, error) {
	s := &Serving{config: c}
	plan, options, err := s.folder.begin(c, &o)
	if err == nil {
		plan, err = c.planThatStarts(plan, nil)
	}
	if err == nil {
		plan.Findings = c.WeighAssumedVersion(plan.Findings, "")
		err = c.fillRunInfo(plan, o.Tool)
	}
	if err == nil {
		s.server, err = simulate.NewServer(plan, options)
	}
	if err != nil {
		return nil, errors.Join(c.ExplainRunError(err), s.Abort())
	}
	return s, nil
}

// dropWorkload removes the keys that only a client can apply, so that one file describes both a server and its replay.
// The limits on requests stay, because the server's summary and its policies use them.
func (c *Config) dropWorkload() {
	if count := c.Trace.Adapters; count != nil {
		c.numServedAdapters = min(*count, adapters.MaxCount)
	}

	for _, section := range []string{"trace", "arrival", "limits", "metrics"} {
		c.unsetKey(section)
	}
	if !c.SLA.BoundsTasks() {
		return
	}

	c.unsetKey("sla.makespan_ms")
	c.unsetKey("sla.slowdown")
	if c.SLA != nil && c.SLA.String() == "" {
		c.unsetKey("sla")
	}
}

// Stepper returns the service as a stepper at time 0. notify receives each call's progress.
func (s *Serving) Stepper(notify func(eventloop.News)) *eventloop.Stepper {
	return s.server.Stepper(notify)
}

// ContextTokens returns the limit on a call's prompt plus output: the smaller of the model's context
// and a rank's KV capacity, in the largest pool.
func (s *Serving) ContextTokens() int { return s.server.ContextTokens() }

// Engine returns the engine settings that the service's metrics report, which are those of the last pool.
func (s *Serving) Engine() engine.Settings {
	pools := s.config.pools()
	return pools[len(pools)-1].deployment().Engine
}

// Position returns an instance's index in the service.
func (s *Serving) Position(in *cluster.Instance) int {
	return slices.Index(s.server.Instances(), in)
}

// Ranks returns the number of data-parallel ranks of each instance.
func (s *Serving) Ranks() (ranks []int) {
	for _, in := range s.server.Instances() {
		ranks = append(ranks, max(1, in.Use().Ranks))
	}
	return ranks
}

// Changes reports whether the configuration scales instances or schedules faults.
func (s *Serving) Changes() bool { return s.server.Changes() }

// Config returns the resolved configuration.
func (s *Serving) Config() *Config { return s.config }

// Findings returns the findings that are known before any call arrives.
func (s *Serving) Findings() metrics.Findings { return s.server.Findings() }

// Finish completes the files of a run that has ended.
func (s *Serving) Finish(end eventloop.End) (*Result, error) {
	r, err := s.server.Finish(end)
	return s.folder.save(r, err)
}

// Abort deletes the run's files.
func (s *Serving) Abort() error { return s.folder.abort() }
