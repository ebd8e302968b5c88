package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/predict"
)

// ungroupedEngine is an engine of a stored run that had no KV cache groups. If its model has sliding-window or Mamba
// layers, its blocks were counted by the scheme capacity.Reserved.
type ungroupedEngine struct {
	engine  engine.Settings
	latency latency.Settings
}

// cacheBytes returns the size of the engine's cache on one GPU, or 0 if u is nil or names no hardware.
func (u *ungroupedEngine) cacheBytes(current *deploy.Deployment) float64 {
	if u == nil || !predict.Hardware(u.latency) {
		return 0
	}
	stored, err := current.With(func(e *engine.Settings, l *latency.Settings) {
		*e, *l = u.engine, u.latency
	})
	if err != nil {
		return 0
	}
	return cmp.Or(stored.Memory.Reserved, stored.Memory).Bytes(u.engine.NumGPUBlocks)
}

// convertLegacyBlocks handles a number of KV blocks that was not derived, for a model with a cache layout. A number
// from a stored run without KV cache groups is converted so that the cache keeps its size in bytes. A number from
// elsewhere may also be meant for an earlier version, so it gets a finding if it looks too small. The parameter old is
// the engine of such a stored run, or nil.
func (c *Config) convertLegacyBlocks(derived *derivedEngine, old *ungroupedEngine, repeated bool) {
	engineCfg := &c.Engine
	repeatsUngrouped := old != nil && repeated
	if engineCfg.Layout == nil || (!c.isSet("engine.num_gpu_blocks") && !repeatsUngrouped) {
		return
	}

	// The repeated run keeps the approximation that these rules had.
	if repeatsUngrouped && engineCfg.Rules == "sglang-0.5" {
		engineCfg.Layout = nil
		derived.Engine.Layout = nil
		derived.Memory = cmp.Or(derived.Memory.Reserved, derived.Memory)
		return
	}

	memory := derived.Memory // the start-up check reports a lack of memory
	overridden := slices.ContainsFunc(c.keyTracker.Overrides(), func(key string) bool {
		return strings.HasSuffix(key, "num_gpu_blocks")
	})

	// SGLang's pages never included the Mamba states, so their number means what it always did.
	if engineCfg.Layout.States > 0 && engineCfg.NumGPUBlocks <= memory.Blocks {
		return
	}

	if bytes := old.cacheBytes(&derived.Deployment); bytes > 0 && !overridden {
		blocks := max(2, int((bytes-memory.States)/memory.BlockBytes))
		// The number is already converted if Resolve has run before.
		if engineCfg.NumGPUBlocks == old.engine.NumGPUBlocks || engineCfg.NumGPUBlocks == blocks {
			engineCfg.NumGPUBlocks = blocks
			derived.Engine.NumGPUBlocks = blocks
			derived.notes.Findings.Add("converted_blocks",
				"The %d KV blocks of the older run.json were %.1f GB, which are now %d blocks that sliding-window and Mamba layers share with full attention: results differ from that run's.",
				old.engine.NumGPUBlocks, bytes/1e9, blocks)
			return
		}
	}

	// A number within 10 % of what fits is probably that of a real server.
	if !engineCfg.Layout.Grouped() || engineCfg.NumGPUBlocks >= memory.Blocks-memory.Blocks/10 {
		return
	}

	// Work out what the number of blocks would have meant to an earlier version, which by default halved max_num_seqs
	// until the states fitted.
	legacyMemory := memory.Reserved
	for fewer := *engineCfg; legacyMemory.States > legacyMemory.Cache &&
		fewer.MaxNumSeqs > 1 && !c.isSet("engine.max_num_seqs"); {
		fewer.MaxNumSeqs /= 2
		withFewer, _ := derived.MemoryUnder(fewer)
		legacyMemory = withFewer.Reserved
	}

	bytes := legacyMemory.Bytes(engineCfg.NumGPUBlocks)
	if equivalentBlocks := int(bytes / memory.BlockBytes); equivalentBlocks > engineCfg.NumGPUBlocks {
		derived.notes.Findings.Add("hybrid_blocks",
			"The %d KV blocks are %.1f GB and hold this model's sliding-window or Mamba layers too, as in vLLM: if the number is from an earlier Reprise, it meant %.1f GB, so set engine.num_gpu_blocks=%d.",
			engineCfg.NumGPUBlocks, memory.Bytes(engineCfg.NumGPUBlocks)/1e9,
			bytes/1e9, min(equivalentBlocks, memory.Blocks))
	}
}
