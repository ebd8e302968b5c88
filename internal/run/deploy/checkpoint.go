package deploy

import (
	"cmp"
	"fmt"

	"github.com/reprise-sim/reprise/internal/models/checkpoint"
)

// noteCheckpoint notes how the size of the checkpoint's files changes the estimated memory of the weights.
func (r *resolver) noteCheckpoint() {
	const key = "latency.checkpoint_bytes"
	sharded := r.Sharded
	if sharded.Model.CheckpointBytes == 0 || !checkpoint.SizeApplies(sharded.Model, sharded.Weights) {
		return
	}

	effect := "which confirms the estimate of the weights"
	if scale := checkpoint.LayerScale(sharded.Model, sharded.Weights); scale != 1 {
		effect = fmt.Sprintf("so the layers take %.2f times their estimated memory", scale)
	}
	size := cmp.Or(r.Latency.CheckpointBytes, r.Checkpoint().CheckpointBytes)
	r.notes.Lines = append(r.notes.Lines, fmt.Sprintf("%s: %.1f GB, %s", key, float64(size)/1e9, effect))
}
