package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/precision"
)

// commandBuilder is a command in the making.
type commandBuilder struct {
	syntax    *engineSyntax
	words     []string
	remaining map[string]json.RawMessage // the settings that have no flag yet, by key
	notes     []string
	usesStore bool // the servers use a shared store

	model   string
	missing []string // those of the notes that [commandBuilder.addMissing] added
}

// composeCommand is the inverse of [Parse] and [Command.Translate]. It writes the flags for settings, which are
// JSON by key. Those without a flag stay in remaining. The syntax is nil for an engine without a table.
func composeCommand(engine string, settings map[string]json.RawMessage) *commandBuilder {
	c := &commandBuilder{remaining: maps.Clone(settings)}
	maps.DeleteFunc(c.remaining, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	c.take("engine.backend")

	if i := slices.IndexFunc(writableEngines, func(s *engineSyntax) bool { return s.name == engine }); i >= 0 {
		c.syntax = writableEngines[i]
		c.writeProgram()
		c.writeKernels()
		c.writeFormats()
		c.writeLimits()
		c.syntax.compose(c)
		c.writeTableFlags()
	}
	return c
}

// DescribeSettings writes settings for people: the engine, the model and the GPU, then flags, and keys where there are none.
func DescribeSettings(engine string, settings map[string]json.RawMessage) string {
	original := commandBuilder{remaining: settings}
	c := composeCommand(engine, settings)

	// Show the cache tiers as keys instead of a connector, because the user may have another connector for them.
	if i := slices.Index(c.words, "--"+transferFlag); i >= 0 {
		c.words = slices.Delete(c.words, i, i+2)
		for key, value := range settings {
			if strings.HasPrefix(key, "cluster.cache.") &&
				!slices.Contains([]string{"0", "false", "null"}, string(value)) {
				c.remaining[key] = value
			}
		}
	}

	parts := []string{
		cmp.Or(c.take("engine.rules"), original.peek("engine.backend")),
		original.peek(tunable.Model),
		c.take(gpuKey),
	}
	c.take(tunable.Model)
	flags := c.words[slices.Index(c.words, c.model)+1:]

	// SGLang's command always gets --tp-size, even if the settings have no TP size.
	if i := slices.Index(flags, "--tp-size"); i >= 0 && settings[tunable.TensorParallel] == nil {
		flags = slices.Delete(flags, i, i+2)
	}

	for _, key := range slices.Sorted(maps.Keys(c.remaining)) {
		flags = append(flags, key+"="+c.peek(key))
	}
	return human.Join(", ", append(parts, strings.Join(flags, " "))...)
}

func (c *commandBuilder) addNote(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// addMissing adds a note without which the command starts another server than the simulated one.
func (c *commandBuilder) addMissing(format string, args ...any) {
	c.addNote(format, args...)
	c.missing = append(c.missing, fmt.Sprintf(format, args...))
}

// peek returns the value of a setting as text, or "".
func (c *commandBuilder) peek(key string) (text string) {
	if json.Unmarshal(c.remaining[key], &text) != nil {
		return string(c.remaining[key])
	}
	return text
}

// take is peek, and counts the setting as dealt with.
func (c *commandBuilder) take(key string) string {
	defer delete(c.remaining, key)
	return c.peek(key)
}

// peekCount returns a numeric setting, or 1 if it is unset or 0.
func (c *commandBuilder) peekCount(key string) int {
	n, _ := strconv.Atoi(c.peek(key))
	return max(1, n)
}

// addFlag appends a flag and its values.
func (c *commandBuilder) addFlag(name string, values ...any) {
	c.words = append(c.words, "--"+name)
	for _, v := range values {
		c.words = append(c.words, fmt.Sprint(v))
	}
}

// writeProgram writes the program and its model.
func (c *commandBuilder) writeProgram() {
	c.words = []string{c.syntax.name, "serve"}
	model := cmp.Or(c.take("latency.model_name"), modelVariable)
	if strings.HasPrefix(model, "-") {
		model = "./" + model
	}
	c.model = model

	if c.syntax.name == "vllm" {
		c.words = append(c.words, model)
	} else {
		c.addFlag(c.syntax.modelFlag, model)
	}
}

// writeFormats writes the number formats. Both engines convert weights to fp8 while they load them.
func (c *commandBuilder) writeFormats() {
	methods := map[precision.Format]string{
		precision.FP8:   "fp8",
		precision.INT4:  "awq_marlin",
		precision.NVFP4: "modelopt_fp4",
		precision.MXFP4: "mxfp4",
	}
	if name := c.take("latency.weights"); name != "" {
		f, _ := precision.Find(name) // a list of formats has no method
		if methods[f] != "" {
			c.addFlag("quantization", methods[f])
		}
		if f == precision.INT4 {
			c.addNote(
				"The checkpoint must hold its weights as %q. Unless it is in AWQ's format, leave --quantization out.",
				name)
		} else if f != precision.FP8 {
			c.addNote("The checkpoint must hold its weights as %q.", name)
		}
	}

	types := map[precision.Format]string{precision.FP8: "fp8_e4m3", precision.BF16: "bfloat16"}
	if name := c.take("latency.kv_cache_dtype"); name != "" {
		if f, _ := precision.Find(name); types[f] != "" {
			c.addFlag("kv-cache-dtype", types[f])
		} else {
			c.addMissing("Set --kv-cache-dtype to your server's name for %q.", name)
		}
	}
}

// writeTableFlags writes the settings that a row of the table pairs with a flag.
func (c *commandBuilder) writeTableFlags() {
	for _, f := range c.syntax.flags {
		value := c.peek(f.configKey)
		if value == "" ||
			(f.choices != "" &&
				!slices.Contains(strings.Fields(f.choices+" "+f.neutralValues), value)) {
			continue
		}

		c.take(f.configKey)
		switch on := (value == "true") != f.inverted; {
		case f.kind != kindToggle && !slices.Contains(strings.Fields(f.neutralValues), value):
			c.addFlag(f.name(), value)
		case f.kind != kindToggle:
		case on:
			c.addFlag(f.name())
		case c.syntax.negatesToggles && f.neutralValues != "false":
			c.addFlag("no-" + f.name())
		}
	}
}

// takeEPSize takes the keys of expert parallelism and returns its size on the given number of GPUs.
func (c *commandBuilder) takeEPSize(gpus int) int {
	isEnabled := c.take("latency.enable_expert_parallel") == "true"
	if n, _ := strconv.Atoi(c.take("latency.expert_parallel_size")); n > 0 || !isEnabled {
		return max(1, n)
	}
	return gpus
}

// The keys of the all-to-all of expert layers.
const (
	allToAllKey = "latency.all2all_backend"
	overlapKey  = "latency.two_batch_overlap"
)

// composeVLLM is the inverse of [combineVLLM].
func composeVLLM(c *commandBuilder) {
	ranks := c.peekCount("engine.dp_size")
	gpus := c.peekCount("engine.tensor_parallel_size") * ranks
	if ranks == 1 {
		c.take("engine.dp_size")
	}

	switch epSize := c.takeEPSize(gpus); {
	case epSize == 1:
	case epSize == gpus:
		c.addFlag("enable-expert-parallel")
	default:
		c.addMissing("vLLM cannot spread experts over %d of %d GPUs.", epSize, gpus)
	}
	if c.peek(allToAllKey) == "nvlink_one_sided" {
		c.take(allToAllKey)
		c.addFlag("all2all-backend", oneSidedBackend)
	}
	if c.take(overlapKey) == "true" && ranks > 1 && strings.HasPrefix(c.peek(allToAllKey), "deepep") {
		c.addFlag("enable-dbo")
	}

	if c.peek("latency.engine") == "vllm-eager" {
		c.take("latency.engine")
		c.addFlag("enforce-eager")
	}
	if interval := c.take("engine.vllm.prefix_cache_retention_interval"); interval != "" {
		c.addFlag("prefix-cache-retention-interval", strings.Replace(interval, "-1", "None", 1))
	}

	composeOffloadVLLM(c, ranks)
	composeDraftsVLLM(c)
}

// composeSGLang is the inverse of [combineSGLang].
func composeSGLang(c *commandBuilder) {
	ranks := c.peekCount("engine.dp_size")
	gpus := c.peekCount("engine.tensor_parallel_size") * ranks
	c.take("engine.tensor_parallel_size")
	c.take("engine.dp_size")
	c.addFlag("tp-size", gpus)
	if ranks > 1 && c.peek("engine.rules") == "sglang-0.5" {
		c.addFlag("dp-size", ranks)
		c.addFlag("enable-dp-attention")
	} else if ranks > 1 {
		c.addFlag("attn-dp-size", ranks)
	}

	epSize := c.takeEPSize(gpus)
	if epSize > 1 {
		c.addFlag("ep-size", epSize)
	}
	composeAllToAllSGLang(c, epSize > 1 && epSize == gpus)

	// These flags are totals: of the requests on all ranks, and of the tokens in all blocks.
	for _, total := range []struct {
		key, flag string
		factor    int
	}{
		{"engine.max_num_seqs", "max-running-requests", ranks},
		{"engine.num_gpu_blocks", "max-total-tokens", c.peekCount("engine.block_size")},
	} {
		if n := c.peekCount(total.key); c.take(total.key) != "" {
			if total.flag == "max-total-tokens" {
				c.take("engine.sglang.max_total_tokens") // the number of blocks takes precedence
			}
			c.addFlag(total.flag, n*total.factor)
		}
	}

	const lowFirst = "engine.sglang.schedule_low_priority_values_first"
	if c.peek("engine.sglang.enable_priority_scheduling") == "true" && c.peek(lowFirst) == "" {
		c.remaining[lowFirst] = json.RawMessage("true") // the key's default, unlike the flag's
	}

	composeOffloadSGLang(c, gpus*c.peekCount("latency.pipeline_parallel_size"))
	composeDraftsSGLang(c)
}

// composeAllToAllSGLang is the inverse of [translateAllToAllSGLang]. An all-to-all needs every GPU to hold experts.
func composeAllToAllSGLang(c *commandBuilder, possible bool) {
	method, overlaps := c.take(allToAllKey), c.take(overlapKey) == "true"
	switch {
	case !possible:
	case method == "nvlink_one_sided":
		c.addFlag("moe-a2a-backend", oneSidedBackend)
	case strings.HasPrefix(method, "deepep"), overlaps:
		c.addFlag("moe-a2a-backend", "deepep")
		if mode := map[string]string{"deepep_high_throughput": "normal", "deepep_low_latency": "low_latency"}[method]; mode != "" {
			c.addFlag("deepep-mode", mode)
		}
		if overlaps {
			c.addFlag("enable-two-batch-overlap")
		}
	}
}
