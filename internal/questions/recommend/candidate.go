package recommend

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/trial"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// candidate is a shape with a number of instances in each pool.
type candidate struct {
	*shape
	counts []int
}

// withCounts returns the candidate of a shape with so many instances in each pool.
func (h *shape) withCounts(counts ...int) candidate { return candidate{h, counts} }

// smallest returns the candidate of a shape with one instance in each pool.
func smallest(h *shape) candidate { return candidate{h, slices.Repeat([]int{1}, len(h.pools))} }

// size returns the candidate's GPUs and its cost: its price, or else its GPUs again.
func (c candidate) size() (gpus int, cost float64) {
	for i, p := range c.pools {
		own := c.poolGPUs(i)
		gpus += own
		cost += float64(float64(own) * *cmp.Or(p.USDPerGPUHour, new(1.0)))
	}
	return gpus, trial.Round(cost)
}

func (c candidate) poolGPUs(pool int) int { return c.counts[pool] * int(c.pools[pool].GPUs()) }

func (c candidate) numGPUs() int {
	gpus, _ := c.size()
	return gpus
}

func (c candidate) cost() float64 {
	_, cost := c.size()
	return cost
}

// with returns the candidate with n instances in one pool.
func (c candidate) with(pool, n int) candidate {
	c.counts = slices.Clone(c.counts)
	c.counts[pool] = n
	return c
}

// isRedundant reports whether a candidate has a single rank in each pool, and runs as another does whose
// router is the usual one.
func (c candidate) isRedundant() bool {
	for pool, p := range c.pools {
		if c.counts[pool]*p.Engine.DPSize > 1 {
			return false
		}
	}
	return c.otherRouter
}

// candidateKey is equal for equal candidates.
type candidateKey struct {
	*shape
	counts string
}

func (c candidate) key() candidateKey { return candidateKey{c.shape, fmt.Sprint(c.counts)} }

// inGridOrder compares candidates by their shapes and then their counts.
func inGridOrder(a, b candidate) int {
	return cmp.Or(cmp.Compare(a.index, b.index), slices.Compare(a.counts, b.counts))
}

// times returns a candidate with a multiple of the instances in each pool.
func (c candidate) times(factor float64) candidate {
	c.counts = slices.Clone(c.counts)
	for pool, n := range c.counts {
		c.counts[pool] = max(1, int(math.Round(float64(n)*factor)))
	}
	return c
}

// poolSizes returns the GPUs of each pool of a pair.
func (c candidate) poolSizes() [2]int { return [2]int{c.poolGPUs(prefill), c.poolGPUs(decode)} }

// configure returns the candidate's configuration, or why its shape cannot run. Unless answerTokens is 0,
// a run must cut each answer to that length, as in [run.Variation].
func (c candidate) configure() (b *config.Base, answerTokens int32, err error) {
	u, err := c.setup()
	if err != nil {
		return nil, 0, err
	}
	instances := c.counts
	if u.counts != nil {
		instances = u.counts(instances)
	}
	var assignments []keys.Assignment
	for i, section := range u.sections {
		assignments = append(assignments, assign(tunable.In(section, tunable.Instances), instances[i]))
	}
	b, err = u.base.With(assignments...)
	return b, u.answerTokens, err
}
