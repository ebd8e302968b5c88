package run

import (
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// planner is the policy that sizes a prefill and a decode pool together. The configuration gives both the same one.
const planner = "planner"

// bounded keeps the targets of a pool's scaling policy between cluster.scaling.min and max.
type bounded struct {
	fleet.Policy
	name        string
	least, most int

	ticks  int
	capped int // ticks that wanted to grow the pool beyond most
}

// withBounds returns the policy of a pool within that pool's bounds. A schedule has none, because it refuses
// targets outside them before the run, and the Planner has its own floors and budget.
func withBounds(policy fleet.Policy, p *Pool) fleet.Policy {
	if _, ok := policy.(*fleet.Schedule); ok && p.Scaling.Policy == "schedule" || p.Scaling.Policy == planner {
		return policy
	}
	return &bounded{Policy: policy, name: p.Scaling.Policy, least: p.Scaling.Min, most: p.Scaling.MostUnder(p.Scaling.Policy, p.Instances)}
}

// Tick implements [fleet.Policy]. It passes on a negative target, which the cluster refuses.
func (b *bounded) Tick(s *fleet.Snapshot, targets []int) (nextMs float64) {
	size := targets[0]
	nextMs = b.Policy.Tick(s, targets)
	b.ticks++
	if targets[0] > max(b.most, size) {
		b.capped++
	}
	if targets[0] >= 0 {
		targets[0] = min(max(targets[0], b.least), b.most)
	}
	return nextMs
}

// Outcome implements [fleet.Fallible].
func (b *bounded) Outcome() (reason string, err error) {
	if f, ok := b.Policy.(fleet.Fallible); ok {
		return f.Outcome()
	}
	return "", nil
}

// Findings implements [fleet.Reporter].
func (b *bounded) Findings() (found metrics.Findings) {
	if r, ok := b.Policy.(fleet.Reporter); ok {
		found.Join(r.Findings()...)
	}
	if b.capped > 0 {
		found.Add("policy_bounded", "The policy %s wanted more than %d instances in %d of %d decisions and did not get them: %s.",
			b.name, b.most, b.capped, b.ticks, advice.On("cluster.scaling.max", "raise cluster.scaling.max"))
	}
	return found
}
