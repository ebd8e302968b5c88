package work

import (
	"fmt"
	"math/bits"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// Routing holds the skew a of expert popularity in each phase. The i-th most popular of E experts
// has a probability proportional to exp(−a·i/E), capped at 1. A skew of 0 is uniform routing, which
// overestimates how many experts a batch touches.
type Routing struct{ Prefill, Decode float64 }

// Routing profiles that were measured for Qwen3.6-35B-A3B.
var (
	Uniform  = Routing{}
	Recorded = Routing{Prefill: 3.5, Decode: 4.5} // tokens of real text
	Random   = Routing{Prefill: 12, Decode: 6.7}  // random token ids of the right length
)

// String returns the profile's name, or its exponents.
func (r Routing) String() string {
	switch r {
	case Uniform:
		return "uniform"
	case Recorded:
		return "recorded"
	case Random:
		return "random"
	}
	return fmt.Sprintf("prefill %v, decode %v", r.Prefill, r.Decode)
}

// distinct tabulates the expected number of a layer's experts that T tokens touch:
//
//	D(T) = Σ over experts of 1 − (1 − π)^T
type distinct struct {
	experts float64
	// points holds D at 0, 1, …, 2·octave tokens, then at octave points per doubling. The last value
	// applies to all larger T. The interpolation error is below experts / (14·octave²).
	points []float64
}

// octave is a power of two with bit length octaveBits. The table covers 32,768 tokens.
const octave, octaveBits, doublings = 512, 10, 6

// tables holds the latest results of distinctOf. Resolving and checking one configuration asks for the
// same table many times.
var tables struct {
	sync.Mutex
	of map[[3]float64]*distinct
}

// distinctOf is [newDistinct] with a small cache.
func distinctOf(experts, topK int, a float64) *distinct {
	const most = 64
	tables.Lock()
	defer tables.Unlock()
	key := [3]float64{float64(experts), float64(topK), a}
	if tables.of[key] == nil {
		if len(tables.of)%most == 0 {
			tables.of = map[[3]float64]*distinct{}
		}
		tables.of[key] = newDistinct(experts, topK, a)
	}
	return tables.of[key]
}

// newDistinct builds the table by repeated multiplication, so it is bit-identical on every CPU.
func newDistinct(experts, topK int, a float64) *distinct {
	missing := popularity(experts, topK, a) // becomes (1 − π)^step
	for i, p := range missing {
		missing[i] = 1 - p
	}
	power := make([]float64, experts)
	for i := range power {
		power[i] = 1
	}
	d := &distinct{experts: float64(experts), points: []float64{0}}
	d.add(octave, power, missing)
	for range doublings {
		if !d.add(octave, power, missing) {
			break
		}
		for i, m := range missing {
			missing[i] = float64(m * m)
		}
	}
	return d
}

// add appends equally spaced points. Each step multiplies power[i], the probability that expert i is
// untouched, by missing[i]. It returns false once all experts are touched.
func (d *distinct) add(points int, power, missing []float64) bool {
	for range points {
		sum := 0.0
		for i := range power {
			power[i] = float64(power[i] * missing[i])
			if power[i] < negligible { // avoid slow subnormal arithmetic
				power[i] = 0
			}
			sum += 1 - power[i]
		}
		d.points = append(d.points, sum)
		if d.experts-sum < 1e-6 {
			return false
		}
	}
	return true
}

// negligible is small enough that 1 − negligible rounds to 1.
const negligible = 1e-20

// popularity returns each expert's selection probability. They sum to topK and none exceeds 1.
func popularity(experts, topK int, a float64) []float64 {
	weight := make([]float64, experts)
	factor, w := decay(a/float64(experts)), 1.0
	for i := range weight {
		weight[i] = w
		w *= factor
	}
	return cappedShares(weight, topK)
}

// cappedShares scales descending weights to a sum of topK, with none above 1.
func cappedShares(weight []float64, topK int) []float64 {
	p := make([]float64, len(weight))
	for capped := 0; ; { // cap the largest at 1 and redistribute the excess
		share := float64(topK-capped) / lists.Sum(weight[capped:])
		if float64(share*weight[capped]) <= 1 || capped == topK-1 {
			for i := range p {
				p[i] = 1
				if i >= capped {
					p[i] = min(1, share*weight[i])
				}
			}
			return p
		}
		capped++
	}
}

// decay computes exp(−x) for x up to a few tens by its series, bit-identically on every CPU.
func decay(x float64) float64 {
	halvings := 0
	for x > 0.5 {
		x /= 2
		halvings++
	}
	sum, term := 1.0, 1.0
	for i := 1; i <= 20; i++ {
		term = float64(term * (-x / float64(i)))
		sum += term
	}
	for range halvings {
		sum *= sum
	}
	return sum
}

// at returns D(t) by linear interpolation.
func (d *distinct) at(t float64) float64 {
	last := len(d.points) - 1
	doubled := max(0, bits.Len64(uint64(t))-octaveBits)
	t = float64(octave*doubled) + t/float64(uint64(1)<<doubled)
	if t >= float64(last) {
		return d.points[last]
	}
	i := int(t)
	low := d.points[i]
	return low + float64((t-float64(i))*(d.points[i+1]-low))
}

// Distinct returns the expected number of a layer's experts that a pass touches. Prefill and decode
// tokens are routed independently, each by its own profile.
func (d *Deployment) Distinct(prefill, decode float64) float64 {
	p, q := d.prefill.at(prefill), d.decode.at(decode)
	return p + q - float64(p*(q/d.prefill.experts))
}
