package deploy

import (
	"fmt"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/predict"
)

// separatePools returns the settings that size SGLang's pools of windows and states.
func separatePools(e *engine.Settings) capacity.Pools {
	g := &e.SGLang
	pools := capacity.Pools{WindowRatio: g.WindowRatio, StateRatio: g.StateRatio}
	if g.NoWindowPool {
		pools.WindowRatio = 0
	}
	if g.MaxStates != nil {
		pools.States = max(1, *g.MaxStates/max(1, e.DPSize))
	}
	return pools
}

// explainGraphs says why SGLang's default leaves little memory beside the CUDA graphs of many ranks. It
// continues the message of a model that does not fit.
func (d *Deployment) explainGraphs(chosen *predict.Choice) string {
	text := fmt.Sprintf("; SGLang's default leaves room for chunks of %d tokens, and for CUDA graphs of %d requests on each of %d ranks",
		chosen.MaxTokens, chosen.RankGraphs, d.Engine.DPSize)
	if d.Server().Rules == "sglang-1.0" {
		text += ", which a lower engine.max_num_seqs shrinks"
	}
	return text
}
