package paged

import (
	"math"

	"github.com/reprise-sim/reprise/engine"
)

// pipeline holds the rules of a rank with pipeline stages (docs/design/schedulers.md 11). It keeps a
// batch in flight for each stage. The chunks of a prompt follow one another, but a request decodes
// only when its last token has left the last stage.
type pipeline struct {
	stages int // 0 or 1: no pipeline
	// leastChunk: if it is not 0, the prompt tokens are cut into a chunk for each stage, of at least
	// this size (vLLM 0.35 PPMicrobatchCap).
	leastChunk int32
}

// addStages adapts a rule set to its pipeline.
func (r *rules) addStages(s *engine.Settings) {
	if s.Stages <= 1 {
		return
	}
	r.stages = s.Stages
	r.depth = s.Stages
	r.tokensOnSchedule = false // there is no decode set: a token is known only when it leaves the last stage
	r.tokensOnCompletion = true
	r.registersOnUpdate = true
	if s.Backend == "trtllm" { // max_batch_size limits one micro-batch
		r.maxRunning *= s.Stages
	}
}

// shareStages limits a step to one stage's share of the decoding requests and of the prompt tokens, so that all stages
// have work. prompts counts the prompt tokens of the waiting requests.
func (b *batch) shareStages(st *step, prompts int64) {
	decoding := 0
	for _, s := range b.partials {
		if q := b.requests[s]; q.pastPrefill {
			decoding++
		} else {
			prompts += int64(q.numTokens() - q.computed)
		}
	}
	// The turn goes to the first decoding requests that have no pass in flight, up to a stage's share.
	st.lastTurn = math.MaxInt
	turns := (decoding + b.stages - 1) / b.stages
	for _, s := range b.partials {
		if q := b.requests[s]; q.pastPrefill && b.spec.slots[s].passes == 0 {
			turns--
			if turns == 0 {
				st.lastTurn = q.order
				break
			}
		}
	}
	if b.leastChunk > 0 && prompts > 0 { // pp_microbatch_min_tokens is on
		chunk := max(int64(b.leastChunk), (prompts+int64(b.stages)-1)/int64(b.stages))
		decodeTokens := int64(decoding) * int64(1+b.drafts)
		st.budgetLeft = int32(min(int64(st.budgetLeft), chunk+decodeTokens))
	}
}
