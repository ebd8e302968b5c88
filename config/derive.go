package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/invalid"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
)

// derivation explains how the unset keys of one engine were filled in.
type derivation struct {
	notes    []string
	findings metrics.Findings
	// shortage explains a default that leaves little memory, in case the model does not fit.
	shortage string
}

// Derivations explains the settings that follow from the backend and the hardware, one per line.
func (c *Config) Derivations() (lines []string) {
	seen := map[string]bool{}
	for _, p := range c.pools() {
		if d := c.derivations[p.engineKey()]; d != nil && !seen[p.engineKey()] {
			seen[p.engineKey()] = true
			for _, note := range d.notes {
				lines = append(lines, p.prefix()+note)
			}
		}
	}
	return lines
}

// resolveEngine checks the sections engine and latency, and fills in the defaults that depend on the
// backend and the hardware. stored is the engine of an earlier run, or nil. If that run is repeated,
// its values stand, however this version would derive them.
func (c *Config) resolveEngine(d *derivation, stored *engine.Settings, repeated bool) error {
	var p setting.Problems
	e := &c.Engine
	if stored != nil && stored.Backend == e.Backend && !c.wrote("engine.rules") {
		e.Rules = stored.Rules
	}
	if e.Speculative != nil && e.Speculative.Seed == nil {
		e.Speculative = clone(e.Speculative)
		e.Speculative.Seed = new(c.Seed)
	}
	c.chooseModel()
	err := c.deriveCache(d)
	if stored != nil && repeated {
		stored.Speculative = e.Speculative
		if stored.NumGPUBlocks != e.NumGPUBlocks {
			d.notes = nil
		}
		if e.Layout != nil {
			memory, _ := run.Memory(*stored, c.Latency)
			stored.Layout = memory.Layout
		}
		*e, err = *stored, nil
	}
	p.Add(err)
	p.Add(invalid.In("engine", engine.Resolve(e)))
	p.Add(invalid.In("latency", c.Latency.Validate()))
	return p.Err()
}

// deriveCache fills in the size and the number of KV blocks, and the limits that go with them.
func (c *Config) deriveCache(d *derivation) error {
	e, defaults := &c.Engine, engine.Defaults()
	e.Layout = nil
	backend, _ := e.Builder() // engine.Resolve reports it
	resized := backend.BlockSize > 0 && !c.wrote("engine.block_size")
	if resized {
		e.BlockSize = backend.BlockSize
	}
	err := c.fitMemory(d)
	switch {
	case resized && c.wrote("engine.num_gpu_blocks"):
		d.findings.Add("block_size", "The %d KV blocks hold %d tokens, because a block of %s has %s by default: set engine.block_size together with engine.num_gpu_blocks.",
			e.NumGPUBlocks, e.NumGPUBlocks*e.BlockSize, e.Backend, human.Plural(e.BlockSize, "token"))
	case resized && !predict.Hardware(c.Latency): // the same memory for every backend
		e.NumGPUBlocks = defaults.NumGPUBlocks * defaults.BlockSize / e.BlockSize
	}
	return err
}

// deployment returns the engine settings that a latency model needs.
func (c *Config) deployment() latency.Deployment { return run.Deployment(c.Engine) }

// chooseModel selects the hardware latency model if the configuration names hardware but no latency
// model.
func (c *Config) chooseModel() {
	s := &c.Latency
	if (s.GPU != "" || s.ModelName != "") && s.Path == "" && !c.wrote("latency.model") && s.Model == latency.Defaults().Model {
		s.Model = "roofline"
	}
}

// fitMemory derives the number of KV blocks and the bytes per token from the GPU and the model,
// unless the user set them.
func (c *Config) fitMemory(d *derivation) error {
	if e := c.Engine; !predict.Hardware(c.Latency) || c.Latency.Validate() != nil || engine.Resolve(&e) != nil {
		return nil // the section that owns the setting reports the error
	}
	if u := c.Engine.GPUMemoryUtilization; !(u > 0 && u <= 1) {
		return &setting.Error{Field: "engine.gpu_memory_utilization", Value: u, Want: "a fraction above 0, at most 1"}
	}
	spread, err := predict.Deployment(c.Latency, c.deployment())
	if err == nil {
		err = c.applyGPUDefaults(spread, d)
	}
	if err != nil {
		return invalid.In("latency", err)
	}
	if c.Engine.KVCacheBytesPerToken == nil {
		c.Engine.KVCacheBytesPerToken = new(spread.Model.KVBytesPerToken(spread.Cache))
	}
	b, err := run.Memory(c.Engine, c.Latency)
	c.Engine.Layout = b.Layout
	if c.wrote("engine.num_gpu_blocks") {
		return nil
	}
	if wrong, ok := errors.AsType[*setting.Error](err); ok {
		wrong.Want += d.shortage
	}
	if short, ok := errors.AsType[*capacity.Shortage](err); ok {
		short.Text += d.shortage
	}
	if err != nil {
		return invalid.In("latency", err)
	}
	if bytes := c.Engine.KVCacheMemoryBytes; bytes > 0 {
		c.Engine.NumGPUBlocks = int(min((float64(bytes)-b.States)/b.BlockBytes, math.MaxInt32))
		if c.Engine.NumGPUBlocks < 2 { // engines reserve one
			c.Engine.NumGPUBlocks = b.Blocks
			return &setting.Error{Field: "engine.kv_cache_memory_bytes", Value: bytes, Want: fmt.Sprintf("at least %.0f, for two blocks", math.Ceil(b.States+float64(2*b.BlockBytes)))}
		}
		d.notes = append(d.notes, fmt.Sprintf("engine.num_gpu_blocks: %d blocks of %d tokens fit engine.kv_cache_memory_bytes", c.Engine.NumGPUBlocks, c.Engine.BlockSize))
		return nil
	}
	c.Engine.NumGPUBlocks = b.Blocks
	d.notes = append(d.notes, "engine.num_gpu_blocks: "+predict.Explain(&b, c.Engine.BlockSize))
	return nil
}

// byGPU is an engine setting whose default depends on the GPU.
type byGPU[T comparable] struct {
	key   string
	value *T
	set   T // the user's value; zero if unset
}

func gpuKey[T comparable](c *Config, key string, value *T, defaults T) byGPU[T] {
	k := byGPU[T]{key: key, value: value}
	if c.wrote("engine."+key) || *value != defaults {
		k.set = *value
	}
	return k
}

// take applies the server's choice unless the user set the key, and lists it.
func (k byGPU[T]) take(chosen T, taken []string) []string {
	var zero T
	if k.set != zero || chosen == zero {
		return taken
	}
	*k.value = chosen
	return append(taken, fmt.Sprint(k.key, " ", chosen))
}

// budget returns the setting that limits the tokens per pass.
func (c *Config) budget() byGPU[int] {
	e, defaults := &c.Engine, engine.Defaults()
	if e.Backend == "sglang" {
		return gpuKey(c, "sglang.chunked_prefill_size", &e.SGLang.ChunkedPrefillSize, defaults.SGLang.ChunkedPrefillSize)
	}
	return gpuKey(c, "max_num_batched_tokens", &e.MaxNumBatchedTokens, defaults.MaxNumBatchedTokens)
}

// applyGPUDefaults gives unset engine settings the values that the simulated server chooses on
// the named GPU, and notes them.
func (c *Config) applyGPUDefaults(spread *work.Deployment, d *derivation) error {
	e, defaults, tokens := &c.Engine, engine.Defaults(), c.budget()
	block, seqs := gpuKey(c, "block_size", &e.BlockSize, defaults.BlockSize), gpuKey(c, "max_num_seqs", &e.MaxNumSeqs, defaults.MaxNumSeqs)
	share := gpuKey(c, "gpu_memory_utilization", &e.GPUMemoryUtilization, defaults.GPUMemoryUtilization)
	server := c.deployment()
	chosen, err := predict.Choose(c.Latency, server, capacity.Settings{BlockSize: block.set, MaxTokens: tokens.set, MaxSeqs: seqs.set, Utilization: share.set})
	if err != nil {
		return err
	}
	if !e.EnableChunkedPrefill && e.Backend == "vllm" && chosen.MaxTokens > 0 { // a whole prompt must fit into a pass
		chosen.MaxTokens = max(chosen.MaxTokens, *cmp.Or(e.MaxModelLen, &defaults.MaxNumBatchedTokens))
	}
	taken := block.take(chosen.BlockSize, nil)
	taken = share.take(chosen.Utilization, taken)
	if share.set == 0 && chosen.Rule == capacity.Measured {
		taken[len(taken)-1] += " (less a safety margin)"
	}
	if n := chosen.RankGraphs; n > 0 {
		taken[len(taken)-1] += fmt.Sprintf(" (beside CUDA graphs for %d requests on each rank)", n)
		d.shortage = fmt.Sprintf("; SGLang's default leaves room for chunks of %d tokens, and for CUDA graphs of %d requests on each of %d ranks", chosen.MaxTokens, n, e.DPSize)
		if server.Rules == "sglang-1.0" {
			d.shortage += ", which a lower engine.max_num_seqs shrinks"
		}
	}
	taken = tokens.take(chosen.MaxTokens, taken)
	taken = seqs.take(chosen.MaxSeqs, taken)
	if chosen.ServerSeqs > 0 {
		taken[len(taken)-1] += fmt.Sprintf(" (the server allows %d, but their linear-attention states would fill the memory)", chosen.ServerSeqs)
	}
	if chosen.Speculative {
		d.findings.Add("speculative_batch", "With speculative decoding SGLang runs at most %s at once on a rank, unless it is told otherwise: set engine.max_num_seqs if your server has --max-running-requests.",
			human.Plural(chosen.MaxSeqs, "request"))
	}
	if c.Latency.KVCache == "" && spread.Cache.Name != "bf16" {
		taken = append(taken, "kv_cache_dtype "+spread.Cache.Name)
	}
	if len(taken) > 0 {
		d.notes = append(d.notes, fmt.Sprintf("defaults of %s on %s: %s", server.Rules, c.Latency.GPU, strings.Join(taken, ", ")))
	}
	return nil
}
