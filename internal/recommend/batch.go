package recommend

import (
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// startsAtOnce reports whether a configuration plays a trace as recorded whose tasks all start together.
func startsAtOnce(t trace.Trace, c *config.Config) bool {
	r, a := t.Report(), c.Arrival
	a.ImplyMode()
	return a.Mode == workload.ModeTrace && a.DrawnArrivals() == nil && r.FirstMs == r.LastMs && r.Calls > 1
}

// admitBatch takes a trace whose tasks start together for a batch job, if the target has a deadline for their ends.
// The job is one burst, so the deadline includes every wait. All of it must be done by then, unless
// the user has named a share.
func (s *Study) admitBatch() (err error) {
	t, c := s.lab.Trace(s.Base), s.Base.Written()
	hasDeadline := c.SLA != nil && (c.SLA.MakespanMs != nil || c.SLA.E2EMs != nil && t.Report().Calls == t.Report().Tasks)
	if !hasDeadline || !startsAtOnce(t, c) {
		return nil
	}
	if !s.NamesShare {
		s.lab.Target.Attain = 1
	}
	s.Base, err = s.Base.With(set("arrival.process", "burst"))
	return err
}
