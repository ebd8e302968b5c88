package work

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheUnluckyRankExceedsTheMeanButHasNoMoreExpertsThanItHolds(t *testing.T) {
	// Two ranks hold 4 experts each in 3 layers.
	d := &Deployment{
		Placement:       &Placement{Mixture: Mixture{Layers: 3}, replicas: make([]expertReplica, 24)},
		stragglerSpread: 0.5,
	}

	got := d.Unlucky([]Load{
		{Pairs: 10, Distinct: 1, Host: 1},
		{Pairs: 22, Distinct: 3, Host: 2},
	})
	expect.Same(t, "from the means", got, Load{stragglerCount(16, 0.5, math.Inf(1)), stragglerCount(2, 0.5, 4), 1.5})
	expect.Same(t, "above them", got.Pairs > 16 && got.Distinct > 2, true)

	expect.Near(t, "all experts", d.Unlucky([]Load{{Distinct: 4}, {Distinct: 4}}).Distinct, 4)
}
