package routing

import "github.com/reprise-sim/reprise/arrival"

// tied collects the offered targets that have the lowest value, in the order of the offers. Its storage
// is reused from decision to decision.
type tied struct {
	targets []int32
	value   float64
}

func (t *tied) reset() { t.targets = t.targets[:0] }

func (t *tied) offer(target int, value float64) {
	switch {
	case len(t.targets) == 0 || value < t.value:
		t.targets = append(t.targets[:0], int32(target))
		t.value = value
	case value == t.value:
		t.targets = append(t.targets, int32(target))
	}
}

// drawing returns a function that picks one of some targets at random.
func drawing(draws *arrival.Rand) func(targets []int32) int32 {
	return func(targets []int32) int32 {
		if len(targets) == 1 {
			return targets[0]
		}
		return targets[draws.Below(uint64(len(targets)))]
	}
}
