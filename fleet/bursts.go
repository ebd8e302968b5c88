package fleet

import "math"

// bursts keeps instances through the lulls of a load that comes in bursts. A burst is over before a
// decision can help it, so only the instances that are already there count.
type bursts struct {
	offered float64    // arrivals in the previous window
	rising  bool       // the direction of the latest jump
	jumpsMs [3]float64 // times of the latest jumps, oldest first, which alternate in direction; 0: none
	kept    float64    // instances
}

// fadeMs is the time constant in which the size that a burst needed is given up.
const fadeMs = 1_800_000

// floor returns the size below which the pool should not shrink, given the size that it needs now.
func (b *bursts) floor(s *Snapshot, need, have int) int {
	now, before := float64(s.Traffic.Offered), b.offered
	doubledOrHalved := max(now, before) > 2*min(now, before)
	beyondChance := math.Abs(math.Sqrt(now)-math.Sqrt(before)) > 2.5 // 3.5 standard errors for two Poisson counts
	jumped := s.AtMs > s.WindowMs && doubledOrHalved && beyondChance
	alternates := b.jumpsMs[2] == 0 || b.rising != (now > before)
	if jumped && alternates {
		b.rising = now > before
		b.jumpsMs = [3]float64{b.jumpsMs[1], b.jumpsMs[2], s.AtMs}
	}
	b.offered = now
	notBursty := b.jumpsMs[0] == 0 || s.AtMs-b.jumpsMs[0] > memoryMs // fewer than three recent jumps
	if notBursty {
		b.kept = float64(have)
		return 0
	}
	b.kept = max(float64(b.kept*max(0, 1-s.WindowMs/fadeMs)), float64(need))
	return min(instances(b.kept), have)
}
