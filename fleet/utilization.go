package fleet

func init() {
	Register(Builder{
		Name: "utilization",
		Doc:  "keep a share of the instances' capacity in use",
		Keys: trackerKeys("target_utilization", "metric"),
		New:  func(s Setup) (Policy, error) { return &tracker{Setup: s, rule: s.utilization}, nil },
	})
}

// utilization asks for the capacity in use ÷ target_utilization. With the default metric, the capacity in use is the
// demand. The metrics busy and occupancy read the ready instances, and follow the rule of Kubernetes' autoscaler:
//
//	occupancy = max(share of KV blocks in use, (running + waiting) ÷ batch slots)
func (s *Setup) utilization(seen *Snapshot, have int) int {
	p := &seen.Pools[0]
	if s.Metric == "auto" {
		return s.sized(p.Demand/s.TargetUtilization, have)
	}
	l, ready := p.Load(), float64(p.Count(Ready))
	used := l.Busy
	if s.Metric == "occupancy" {
		used = max(l.KVUsage, float64(l.Running+l.Waiting)/max(ready*float64(p.MaxSeqs), 1))
	}
	pressure := used / s.TargetUtilization
	n := instances(float64(ready * pressure))
	switch {
	case pressure > 1+s.Hysteresis:
		return max(n, have)
	case pressure >= 1-s.Hysteresis:
		return have
	}
	return n
}
