package sweep

import (
	"context"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/workload"
)

// MaxIdleLogCalls is the number of calls after which an idle run leaves out the rest of a trace.
const MaxIdleLogCalls = 5000

// RunIdle returns the trial in which a single client sends the traffic of a configuration, so that nothing queues.
// slowdown is as in [Traffic]. The trial is not reported as progress, and does not count towards the size of a question.
func (tb *TrialBuilder) RunIdle(ctx context.Context, b *config.Base, slowdown float64) (*study.Trial, error) {
	p, err := tb.idlePoint(b)
	if err != nil {
		return RefusedTrial(err), nil
	}

	if slowdown != 0 {
		p.slowDown(slowdown)
	}
	p.NoGaps = true
	p.IsIdle = true
	return tb.runWith(ctx, tb.Runner.Run, p, false)
}

func (tb *TrialBuilder) idlePoint(b *config.Base) (*Point, error) {
	loaded, err := tb.Point(b)
	if err != nil {
		return nil, err
	}

	changes := []keys.Assignment{newAssignment("arrival.mode", workload.ModeConcurrency), newAssignment(Concurrency, 1)}
	if loaded.Plan.Assumed != nil { // the default seed depends on the load, but the client needs the same lengths
		changes = append(changes, newAssignment(tunable.Seed, loaded.Plan.Seed))
	} else {
		numCalls := min(MaxIdleLogCalls, optional.Or(loaded.Plan.Limits.Requests, MaxIdleLogCalls))
		changes = append(changes, newAssignment("limits.requests", numCalls))
	}
	b, err = b.Without("arrival", "limits", "metrics", "cluster.faults").With(changes...)
	if err != nil {
		return nil, err
	}

	// A benchmark or a batch job has equal lengths by default, which the client keeps.
	if traffic := loaded.Plan.Assumed; traffic != nil && traffic.Spread == 0 {
		equalLengths := &SensitivityCase{Set: []keys.Assignment{newAssignment("trace.spread", 0)}}
		return tb.PointUnder(equalLengths, Repetition{}, b)
	}
	return tb.Point(b)
}
