package work

import "github.com/reprise-sim/reprise/metrics"

// warmUpWithinTimeLimit returns a shorter warm-up if the limit on time would end the run in its default warm-up, and
// otherwise nil. That limit keeps a quarter for the warm-up, as a duration does.
func (p *Prepared) warmUpWithinTimeLimit() *metrics.WarmUp {
	limitMs := p.spec.Limits.MaxSimTimeMs
	if limitMs == nil || warmUpMs(p.Window) == 0 || *limitMs > warmUpMs(p.Window) {
		return nil
	}
	return &metrics.WarmUp{Seconds: new(*limitMs / 1000 / 4)}
}

// WarmUpLimit returns the limit on requests if it may end the run in a default warm-up, and otherwise 0. Only the
// servers decide whether it does, so the run itself then drops the warm-up; see [metrics.Tasks.DropWarmUpAtLimit].
func (p *Prepared) WarmUpLimit() int {
	isDefault := p.spec.Window.WarmUp == nil && warmUpMs(p.Window) > 0

	// A pilot run sizes a warm-up only if the limit leaves room for the window too.
	isFromPilot := p.Generated != nil && p.Generated.HasSlowTurns()
	if !isDefault || isFromPilot || p.spec.Limits.Requests == nil {
		return 0
	}
	return *p.spec.Limits.Requests
}

// mayEndInWarmUp reports whether a fast server would drop the warm-up. It is for what must be decided before the run.
func (p *Prepared) mayEndInWarmUp() bool {
	return p.WarmUpLimit() > 0 && p.reachesLimitWithin(warmUpMs(p.Window))
}
