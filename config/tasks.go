package config

import (
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/workload"
)

// checkTasks checks the settings of task results.
func (c *Config) checkTasks(p *setting.Problems) {
	under(p, "metrics", c.Metrics.Validate())
	if c.Metrics != (metrics.Window{}) {
		p.Check(!c.served, "metrics", "set", "nothing: a server sees no tasks")
		p.Check(c.Output.Tasks != setting.Off, "output.tasks", false, "auto or true: the window of metrics applies to task figures")
	}
	p.Check(!c.Output.Trace || c.Arrival.SnapshotSeed == nil, "output.trace", true, "false with arrival.snapshot_seed, which replays only parts of tasks")
	if c.Arrival.Profile != nil {
		p.Check(!c.Output.Trace, "output.trace", true, "false with arrival.profile, which repeats and cuts off tasks")
		p.Check(c.Output.Tasks != setting.Off, "output.tasks", false, "auto or true: the task figures report arrival.profile")
	}
}

// newDriver builds the workload driver and, if enabled, its task metrics.
func (s *Simulation) newDriver() (_ *workload.Driver, err error) {
	c := s.config
	if s.trace, err = workload.Drawn(s.trace, c.Arrival.DrawnArrivals(), c.Seed); err != nil {
		return nil, err
	}
	hasTasks := !s.trace.Report().Independent || c.Metrics != metrics.Window{} || c.Arrival.SnapshotSeed != nil || c.Arrival.Profile != nil
	if c.Output.Tasks.Is(hasTasks) {
		var write func(*metrics.Task) error
		if d := s.draft.Load(); d != nil {
			lines, err := d.Tasks()
			if err != nil {
				return nil, err
			}
			write = func(t *metrics.Task) error { return lines.Add(*t) }
		}
		s.tasks = metrics.NewTasks(c.Metrics, write)
		s.cleanup = append(s.cleanup, s.tasks.Close)
	}
	return workload.New(s.trace, c.Arrival, c.Limits, workload.Seed(uint64(c.Seed)), workload.ReportTasks(s.tasks))
}

// summarizeTasks adds the task figures to the summary of a run that ended at clockMs.
func (s *Simulation) summarizeTasks(summary *metrics.Summary, clockMs float64) error {
	if s.tasks == nil {
		return nil
	}
	tasks, err := s.tasks.Summary(summary.GPUHours() * 3.6e6 / clockMs)
	summary.SetTasks(tasks)
	return err
}
