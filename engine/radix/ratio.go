package radix

import "github.com/reprise-sim/reprise/engine"

// Defaults of SGLang 1.0 environ.py.
const (
	initialRatio = 0.7  // SGLANG_INIT_NEW_TOKEN_RATIO
	lowestFactor = 0.14 // SGLANG_MIN_NEW_TOKEN_RATIO_FACTOR
	decaySteps   = 600  // SGLANG_NEW_TOKEN_RATIO_DECAY_STEPS
	retractSteps = 20   // SGLANG_RETRACT_DECODE_STEPS
)

// newTokenRatio is the new-token ratio: the share of their remaining outputs that admission
// expects running requests to generate.
// It starts at initial and falls by step with each decode pass, down to lowest. A retraction sets it anew.
type newTokenRatio struct{ now, initial, lowest, step float64 }

// newRatio returns the ratio of a new rank, which starts no higher than most.
func newRatio(s *engine.Settings, most float64) newTokenRatio {
	scale := s.SGLang.Conservativeness
	if s.DPSize > 1 {
		scale *= 0.3 // as SGLang's ServerArgs do under attention data parallelism
	}
	initial := min(float64(initialRatio*scale), most)
	lowest := float64(lowestFactor * initial)
	return newTokenRatio{initial, initial, lowest, (initial - lowest) / decaySteps}
}

// decay applies n steps one by one, because multiplying would round differently.
func (r *newTokenRatio) decay(n int) {
	now := r.now
	for ; n > 0 && now > r.lowest; n-- {
		now -= r.step
	}
	r.now = max(now, r.lowest)
}

// floor returns a value that the ratio does not fall below within n steps.
func (r *newTokenRatio) floor(n int) float64 {
	return min(r.now, max(r.lowest, r.now-float64(float64(n+1)*r.step)))
}

// estimate sets the ratio after a retraction: the survivors' outputs so far, plus retractSteps each, over their limits.
func (r *newTokenRatio) estimate(survivors []*request) {
	generated := 0
	asked := 1 // avoids a division by zero
	for _, q := range survivors {
		generated += q.outputsDone + retractSteps
		asked += q.maxNew
	}
	r.now = min(1, float64(generated)/float64(asked))
}

func (r *newTokenRatio) reset() { r.now = r.initial }
