package workload

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// Users start where the recorded pace would put them. A much slower fleet, or a policy that favours some tasks,
// moves them to other tasks and stages, which takes about as long as the longest task. Until then, more or fewer
// tasks end than the fleet can sustain. But each task of the trace runs equally often, so in the long run tasks end
// at the rate of calls ÷ the mean calls of a task: the forced flow law (Denning and Buzen, 1978).

// taskFlow holds two counts of the tasks of a window, which agree in a steady state.
type taskFlow struct {
	ended  float64 // tasks that ended
	served float64 // completed calls ÷ the mean calls of a task
	chance float64 // the standard deviation of their difference, roughly
}

// flowOf counts the tasks of a window in both ways.
func (c *cappedTimelines) flowOf(t *metrics.TaskSummary) taskFlow {
	f := taskFlow{ended: float64(t.Measured), served: float64(t.Calls) / c.taskCalls.Mean}
	// Whole rounds of the trace have exactly the mean length. The calls of half a round vary most, as much as those
	// of a quarter as many independent tasks as the trace has.
	drawn := min(max(f.ended, f.served), float64(len(c.each))/4)
	spread := c.taskCalls.Std() / c.taskCalls.Mean
	f.chance = math.Sqrt(f.served + float64(drawn*spread*spread))
	return f
}

// differs reports whether the counts are further apart than a factor, and than so many standard deviations.
func (f taskFlow) differs(factor, deviations float64) bool {
	more := max(f.ended, f.served)
	fewer := min(f.ended, f.served)
	return more > factor*fewer && more-fewer > deviations*f.chance
}

// correctForMix derives a population's rate of tasks from its calls if the mix of tasks was still moving, and
// overwrites the rates in t and the task time in l. Latencies have no such law, so it returns a finding if the mix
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
		longestS := float64(c.mostCalls) * userMs / float64(t.Calls) / 1000
		warmUpS := float64(hourS * math.Ceil(max(longestS, t.EndMs/1000)/hourS))
		found.Add("not_steady", "The mix of tasks was still changing, as %s ended while the fleet served enough calls for %.0f, so latencies and throughput will change too: %s.",
			human.Plural(t.Measured, "task"), f.served,
			advice.On("metrics.window_s", "run for longer than the longest task, with metrics.warm_up.seconds=%.0f and metrics.window_s=%.0f", warmUpS, 2*warmUpS))
	}
	return found
}
