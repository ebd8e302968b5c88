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
	server *engineSyntax
	words  []string
	left   map[string]json.RawMessage // the settings that have no flag yet, by key
	notes  []string
	store  bool // the servers use a shared store

	model   string
	missing []string // those of the notes that [commandBuilder.miss] added
}

// composed is the inverse of [Parse] and [Command.Translate]. It writes the flags for settings, which are
// JSON by key. Those without a flag stay in left. The server is nil for an engine without a table.
func composed(engine string, settings map[string]json.RawMessage) *commandBuilder {
	c := &commandBuilder{left: maps.Clone(settings)}
	maps.DeleteFunc(c.left, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	c.take("engine.backend")
	if i := slices.IndexFunc(servers, func(s *engineSyntax) bool { return s.name == engine }); i >= 0 {
		c.server = servers[i]
		c.start()
		c.kernels()
		c.formats()
		c.limits()
		c.server.compose(c)
		c.rows()
	}
	return c
}

// Brief writes settings for people: the engine, the model and the GPU, then flags, and keys where there are none.
func Brief(engine string, settings map[string]json.RawMessage) string {
	given := commandBuilder{left: settings}
	c := composed(engine, settings)
	if i := slices.Index(c.words, "--"+transferFlag); i >= 0 { // the user may have another connector for these tiers
		c.words = slices.Delete(c.words, i, i+2)
		for key, value := range settings {
			if strings.HasPrefix(key, "cluster.cache.") && !slices.Contains([]string{"0", "false", "null"}, string(value)) {
				c.left[key] = value
			}
		}
	}
	parts := []string{cmp.Or(c.take("engine.rules"), given.peek("engine.backend")), given.peek(tunable.Model), c.take(gpuKey)}
	c.take(tunable.Model)
	flags := c.words[slices.Index(c.words, c.model)+1:]
	if i := slices.Index(flags, "--tp-size"); i >= 0 && settings[tunable.TensorParallel] == nil {
		flags = slices.Delete(flags, i, i+2)
	}
	for _, key := range slices.Sorted(maps.Keys(c.left)) {
		flags = append(flags, key+"="+c.peek(key))
	}
	return human.Join(", ", append(parts, strings.Join(flags, " "))...)
}

func (c *commandBuilder) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// miss adds a note without which the command starts another server than the simulated one.
func (c *commandBuilder) miss(format string, args ...any) {
	c.note(format, args...)
	c.missing = append(c.missing, fmt.Sprintf(format, args...))
}

// peek returns the value of a setting as text, or "".
func (c *commandBuilder) peek(key string) (text string) {
	if json.Unmarshal(c.left[key], &text) != nil {
		return string(c.left[key])
	}
	return text
}

// take is peek, and counts the setting as dealt with.
func (c *commandBuilder) take(key string) string {
	defer delete(c.left, key)
	return c.peek(key)
}

// count returns a numeric setting, or 1 if it is unset or 0.
func (c *commandBuilder) count(key string) int {
	n, _ := strconv.Atoi(c.peek(key))
	return max(1, n)
}

// add appends a flag and its values.
func (c *commandBuilder) add(name string, values ...any) {
	c.words = append(c.words, "--"+name)
	for _, v := range values {
		c.words = append(c.words, fmt.Sprint(v))
	}
}

// start writes the program and its model.
func (c *commandBuilder) start() {
	c.words = []string{c.server.name, "serve"}
	model := cmp.Or(c.take("latency.model_name"), modelVariable)
	if strings.HasPrefix(model, "-") {
		model = "./" + model
	}
	c.model = model
	if c.server.name == "vllm" {
		c.words = append(c.words, model)
	} else {
		c.add(c.server.model, model)
	}
}

// formats writes the number formats. Both engines convert weights to fp8 while they load them.
func (c *commandBuilder) formats() {
	methods := map[precision.Format]string{precision.FP8: "fp8", precision.INT4: "awq_marlin", precision.NVFP4: "modelopt_fp4", precision.MXFP4: "mxfp4"}
	if name := c.take("latency.weights"); name != "" {
		f, _ := precision.Find(name) // a list of formats has no method
		if methods[f] != "" {
			c.add("quantization", methods[f])
		}
		if f == precision.INT4 {
			c.note("The checkpoint must hold its weights as %q. Unless it is in AWQ's format, leave --quantization out.", name)
		} else if f != precision.FP8 {
			c.note("The checkpoint must hold its weights as %q.", name)
		}
	}
	types := map[precision.Format]string{precision.FP8: "fp8_e4m3", precision.BF16: "bfloat16"}
	if name := c.take("latency.kv_cache_dtype"); name != "" {
		if f, _ := precision.Find(name); types[f] != "" {
			c.add("kv-cache-dtype", types[f])
		} else {
			c.miss("Set --kv-cache-dtype to your server's name for %q.", name)
		}
	}
}

// rows writes the settings that a row of the table pairs with a flag.
func (c *commandBuilder) rows() {
	for _, f := range c.server.flags {
		value := c.peek(f.key)
		if value == "" || f.values != "" && !slices.Contains(strings.Fields(f.values+" "+f.neutral), value) {
			continue
		}
		c.take(f.key)
		switch on := (value == "true") != f.inverted; {
		case f.kind != toggle && !slices.Contains(strings.Fields(f.neutral), value):
			c.add(f.name(), value)
		case f.kind != toggle:
		case on:
			c.add(f.name())
		case c.server.negates && f.neutral != "false":
			c.add("no-" + f.name())
		}
	}
}

// expertRanks takes the keys of expert parallelism and returns its size on so many GPUs.
func (c *commandBuilder) expertRanks(gpus int) int {
	all := c.take("latency.enable_expert_parallel") == "true"
	if n, _ := strconv.Atoi(c.take("latency.expert_parallel_size")); n > 0 || !all {
		return max(1, n)
	}
	return gpus
}

// The keys of the all-to-all of expert layers.
const (
	exchangeKey = "latency.all2all_backend"
	overlapKey  = "latency.two_batch_overlap"
)

// composeVLLM is the inverse of [combineVLLM].
func composeVLLM(c *commandBuilder) {
	ranks := c.count("engine.dp_size")
	gpus := c.count("engine.tensor_parallel_size") * ranks
	if ranks == 1 {
		c.take("engine.dp_size")
	}
	switch n := c.expertRanks(gpus); {
	case n == 1:
	case n == gpus:
		c.add("enable-expert-parallel")
	default:
		c.miss("vLLM cannot spread experts over %d of %d GPUs.", n, gpus)
	}
	if c.peek(exchangeKey) == "nvlink_one_sided" {
		c.take(exchangeKey)
		c.add("all2all-backend", oneSided)
	}
	if c.take(overlapKey) == "true" && ranks > 1 && strings.HasPrefix(c.peek(exchangeKey), "deepep") {
		c.add("enable-dbo")
	}
	if c.peek("latency.engine") == "vllm-eager" {
		c.take("latency.engine")
		c.add("enforce-eager")
	}
	if every := c.take("engine.vllm.prefix_cache_retention_interval"); every != "" {
		c.add("prefix-cache-retention-interval", strings.Replace(every, "-1", "None", 1))
	}
	composeOffloadVLLM(c, ranks)
	composeDraftsVLLM(c)
}

// composeSGLang is the inverse of [combineSGLang].
func composeSGLang(c *commandBuilder) {
	ranks := c.count("engine.dp_size")
	gpus := c.count("engine.tensor_parallel_size") * ranks
	c.take("engine.tensor_parallel_size")
	c.take("engine.dp_size")
	c.add("tp-size", gpus)
	if ranks > 1 && c.peek("engine.rules") == "sglang-0.5" {
		c.add("dp-size", ranks)
		c.add("enable-dp-attention")
	} else if ranks > 1 {
		c.add("attn-dp-size", ranks)
	}
	experts := c.expertRanks(gpus)
	if experts > 1 {
		c.add("ep-size", experts)
	}
	composeExchangeSGLang(c, experts > 1 && experts == gpus)
	for _, total := range []struct {
		key, flag string
		factor    int
	}{{"engine.max_num_seqs", "max-running-requests", ranks}, {"engine.num_gpu_blocks", "max-total-tokens", c.count("engine.block_size")}} {
		if n := c.count(total.key); c.take(total.key) != "" {
			if total.flag == "max-total-tokens" {
				c.take("engine.sglang.max_total_tokens") // the blocks stand above it
			}
			c.add(total.flag, n*total.factor)
		}
	}
	const lowFirst = "engine.sglang.schedule_low_priority_values_first"
	if c.peek("engine.sglang.enable_priority_scheduling") == "true" && c.peek(lowFirst) == "" {
		c.left[lowFirst] = json.RawMessage("true") // the key's default, unlike the flag's
	}
	composeOffloadSGLang(c, gpus*c.count("latency.pipeline_parallel_size"))
	composeDraftsSGLang(c)
}

// composeExchangeSGLang is the inverse of [exchangeSGLang]. An all-to-all needs every GPU to hold experts.
func composeExchangeSGLang(c *commandBuilder, possible bool) {
	method, overlaps := c.take(exchangeKey), c.take(overlapKey) == "true"
	switch {
	case !possible:
	case method == "nvlink_one_sided":
		c.add("moe-a2a-backend", oneSided)
	case strings.HasPrefix(method, "deepep"), overlaps:
		c.add("moe-a2a-backend", "deepep")
		if mode := map[string]string{"deepep_high_throughput": "normal", "deepep_low_latency": "low_latency"}[method]; mode != "" {
			c.add("deepep-mode", mode)
		}
		if overlaps {
			c.add("enable-two-batch-overlap")
		}
	}
}
