package config

import (
	"fmt"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/simulate"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
	"github.com/reprise-sim/reprise/workload"
)

// begin builds the components that need no trace.
func (s *Simulation) begin() (err error) {
	c := s.config
	if err := c.Resolve(); err != nil {
		return err
	}
	if c.Output.Dir != nil {
		draft, err := rundir.Create(*c.Output.Dir, s.options.Overwrite)
		if err != nil {
			return err
		}
		s.draft.Store(draft)
	}
	return s.initPools(nil)
}

// initPools builds the pools and their latency models. Pools without overrides share common, which is
// built from the configuration if nil.
func (s *Simulation) initPools(common latency.Model) (err error) {
	s.pools = s.config.pools()
	s.ranges = s.config.ranges(s.pools)
	for _, p := range s.pools {
		if p.model = common; common == nil || p.ownEngine() {
			if p.model, err = latency.NewFor(p.Latency, p.deployment()); err != nil {
				return p.rename(inSection("latency", err))
			}
		}
		if !p.ownEngine() {
			common = p.model
		}
	}
	return s.planFleet()
}

// modelNames names the latency model of each pool.
func (s *Simulation) modelNames() string {
	return describePools(s.pools, func(p *pool) string { return p.model.Name() })
}

// prepare builds all components, running cheap checks first.
func (s *Simulation) prepare() (err error) {
	if err := s.begin(); err != nil {
		return err
	}
	c := s.config
	if s.trace, err = c.openTrace(); err != nil {
		return inSection("trace", err)
	}
	if err := c.sameTrace(s.trace); err != nil {
		return err
	}
	if err := s.countExperts(); err != nil {
		return err
	}
	if s.driver, err = s.newDriver(); err != nil {
		return err
	}
	s.cleanup = append(s.cleanup, s.driver.Close)
	s.calls = s.driver.Counts().InTrace
	if err := s.checkRanks(); err != nil {
		return err
	}
	if err := s.checkRouters(); err != nil {
		return err
	}
	if err := s.checkAcceptance(); err != nil {
		return err
	}
	s.tally = metrics.NewTally(metrics.Setup{
		Buckets: bucketNames(s.ranges), SLA: c.SLA, ClosedLoop: c.Arrival.Mode == workload.ModeConcurrency, Tasks: s.tasks,
	})
	s.cleanup = append(s.cleanup, s.tally.Close)
	if s.record, err = s.newRecord(); err != nil {
		return err
	}
	if s.loop, err = s.newLoop(); err != nil {
		return err
	}
	return c.checkSamples(s.trace.Report(), len(s.loop.Service.Instances()))
}

// Open opens and validates the configured trace.
func (t *Trace) Open() (trace.Trace, error) {
	o := formats.Options{Format: t.Format, IDs: t.IDs, IDsCover: t.IDsCover, Prompts: t.Prompts, Sessions: t.Sessions, OutputTokens: t.OutputTokens}
	if t.BlockSize != nil {
		o.BlockSize = *t.BlockSize
	}
	return t.tokenized(formats.Open(t.Path, o))
}

// openTrace opens the trace. When it repeats a run that read whole prompts, it overrides a guess
// that they are deltas: older versions made no such guess.
func (c *Config) openTrace() (trace.Trace, error) {
	t, err := c.Trace.Open()
	guessed := err == nil && c.Trace.Format == formats.Auto && c.Trace.Prompts == "" && t.Header().Reading.Prompts == trace.PromptsAdded
	if guessed && c.repeats != nil && c.repeats.format == "mooncake" {
		c.Trace.Prompts = trace.PromptsWhole
		return c.Trace.Open()
	}
	return t, err
}

// sameTrace refuses to repeat a run whose trace has changed.
func (c *Config) sameTrace(t trace.Trace) error {
	if c.repeats == nil || c.repeats.digest == rundir.Digest(t) {
		return nil
	}
	return fmt.Errorf("%s: the trace is not what it was when %s was written: its digest is %s, that of the run is %s; pass the trace with --trace to use it anyway",
		c.Trace.Path[0], c.repeats.file, rundir.Digest(t), c.repeats.digest)
}

// newLoop builds the event loop and its service.
func (s *Simulation) newLoop() (*simulate.Loop, error) {
	c := s.config
	calls := s.calls
	if c.Limits.Requests != nil {
		calls = min(calls, *c.Limits.Requests)
	}
	ledger := &metrics.Ledger{KeepTokens: s.record != nil && (c.Output.Tokens || c.Output.Trace && s.speculates())}
	service, err := s.newService(ledger)
	if err != nil {
		return nil, err
	}
	loop := &simulate.Loop{
		Driver: s.driver, Ledger: ledger, Observer: &observer{fleet: &s.fleet, tally: s.tally, tasks: s.tasks, record: s.record, flush: s.flushPasses, progress: s.options.Progress, calls: calls},
		Service: service,
		CapMs:   c.capMs(), Workers: s.options.Workers, Stepwise: s.options.Stepwise,
	}
	if s.record != nil && c.Output.Samples {
		loop.SampleMs = c.Output.SampleIntervalMs
	}
	return loop, nil
}
