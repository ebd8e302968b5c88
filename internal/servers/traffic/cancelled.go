package traffic

import (
	"math"

	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// cancellations finds the requests of one start of a vLLM that had a first token, and never finished.
type cancellations struct {
	ends             enginelog.Ends
	last             counts
	prompts, outputs float64 // the tokens of those that were found
	hasBase          bool    // those from before the period are behind
}

// addTo adds the newly cancelled requests to a step, at whose end the counters are at now. They share the tokens of all
// unfinished requests equally with the open ones.
func (c *cancellations) addTo(step *frommetrics.Step, now counts) {
	grown := func(r role) int { return int(now[r] - c.last[r]) }
	open := step.Running + min(step.Waiting, grown(preempted)) // a preempted request waits after its first token
	n := c.ends.Add(grown(begun), grown(finished), open)
	c.last = now
	tokens := func(all, ofFinished role, found *float64) float64 {
		own := float64(n) * now[ofFinished] / max(1, now[finished])
		if now[all] > 0 {
			own = float64(n) * max(0, now[all]-now[ofFinished]-*found) / float64(max(1, n+open))
		}
		*found += math.Round(own)
		return math.Round(own)
	}
	prompts := tokens(allPrompts, promptSum, &c.prompts)
	outputs := tokens(allOutputs, outputSum, &c.outputs)
	if n := count(float64(n)); c.hasBase && n > 0 {
		step.Prompts.Extend(step.Finished, n, prompts)
		step.Outputs.Extend(step.Finished, n, outputs)
		step.Finished += n
	}
	c.hasBase = true
}
