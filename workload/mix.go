package workload

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// Users start in the tasks and stages where the recorded pace would put them. A much slower fleet, or a policy that
// favours some tasks, shifts this mix, and the shift takes about as long as the longest task. During the shift, more or
// fewer tasks end than the fleet can sustain. But each task of the trace runs equally often, so in the long run tasks
// end at the rate of calls ÷ the mean calls of a task: the forced flow law (Denning and Buzen, 1978). This file uses
// the law to correct the measured rate of tasks.

// taskFlow holds two counts of the tasks of a window, which agree in a steady state.
type taskFlow struct {
	ended  float64 // tasks that ended
	served float64 // completed calls ÷ the mean calls of a task
	chance float64 // the standard deviation of their difference, roughly
}

// flowOf counts the tasks of a window in both ways.
func (c *cappedTimelines) flowOf(t *metrics.TaskSummary) taskFlow {
	f := taskFlow{ended: float64(t.Measured), served: float64(t.Calls) / c.taskCalls.Mean}
	// Chance has two parts: the Poisson noise of a count, and the luck of drawing long or short tasks. The second is
	// bounded, because a whole round of the trace has exactly the mean length. It is largest for half a round, whose
	// calls vary as much as those of N ÷ 4 independent tasks, where the trace has N.
	drawn := min(max(f.ended, f.served), float64(len(c.each))/4)
	spread := c.taskCalls.Std() / c.taskCalls.Mean
	f.chance = math.Sqrt(f.served + float64(drawn*spread*spread))
	return f
}

// differs reports whether the two counts differ both by more than a factor and by more than a number of standard
// deviations.
func (f taskFlow) differs(factor, deviations float64) bool {
	more := max(f.ended, f.served)
	fewer := min(f.ended, f.served)
	return more > factor*fewer && more-fewer > deviations*f.chance
}

// correctForMix derives a population's rate of tasks from its calls if the mix of tasks was still moving, and
// overwrites the rates in t and the task time in l. No law corrects the latencies, so it returns a finding if the mix
// moved fast.
func (c *cappedTimelines) correctForMix(l *metrics.Load, t *metrics.TaskSummary) (found metrics.Findings) {
	const (
		slowPace           = 1.5 // task time ÷ the recorded one
		moving, movingFast = 1.1, 1.5
		likely, certain    = 1, 3 // standard deviations
	)
	if t.Measured == 0 || t.Calls == 0 || t.Failed > 0 { // a task that fails may not make all its calls
		return nil
	}
	f := c.flowOf(t)
	// userMs ÷ a count of tasks is the mean task time (Little's law). The larger count gives the shorter time, so
	// isSlowed holds only if both counts show a slowdown.
	userMs := float64(*l.Users) * (t.EndMs - t.StartMs)
	isSlowed := userMs/max(f.ended, f.served) > slowPace*c.ms/float64(len(c.each))
	if !isSlowed || !f.differs(moving, likely) {
		return nil
	}
	for _, rate := range []*float64{&t.PerHour, &t.PerUser, &t.PerGPU} {
		*rate *= f.served / f.ended
	}
	l.TaskS = new(seconds(userMs / f.served))
	if f.differs(movingFast, certain) {
		const hourS = 3600
		// Advise a warm-up, in whole hours, that outlasts both this run and the longest task at the measured pace.
		longestS := float64(c.mostCalls) * userMs / float64(t.Calls) / 1000
		warmUpS := float64(hourS * math.Ceil(max(longestS, t.EndMs/1000)/hourS))
		found.Add("not_steady", "The mix of tasks was still changing, as %s ended while the fleet served enough calls for %.0f, so latencies and throughput will change too: %s.",
			human.Plural(t.Measured, "task"), f.served,
			advice.On("metrics.window_s", "run for longer than the longest task, with metrics.warm_up.seconds=%.0f and metrics.window_s=%.0f", warmUpS, 2*warmUpS))
	}
	return found
}
