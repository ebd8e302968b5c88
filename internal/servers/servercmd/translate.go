package servercmd

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
)

// Setting is a configuration key that a command sets.
type Setting struct {
	Flag  string // the server's flag, such as --max-num-seqs
	Key   string
	Value string // YAML
}

// Translation is a command in the terms of the configuration.
type Translation struct {
	Settings []Setting
	// Defaults holds the server's defaults for absent flags, where they differ from Reprise's.
	Defaults []Setting
	// Replicas is the number of independent engines that the command starts; each is an instance.
	Replicas int
	// Unmodelled names the flags and environment variables that may change capacity or scheduling but
	// set no key. Tuning names those that only tune kernels.
	Unmodelled, Tuning []string
	// StorePerNode reports that the instances of a node share a store.
	StorePerNode bool
	// StoreOnDisk reports that the store is a folder of files.
	StoreOnDisk bool

	onlyHandOffsLeft bool // the KV connectors that are not translated only connect pools
}

// translation is a Translation in the making.
type translation struct {
	Translation
	left  map[string]string // the values that have not been translated yet
	model *arch.Model       // nil if unknown

	variables map[string][]script.Word
}

// Translate returns the settings that a command stands for. m is the model that it will run, or nil
// if that is unknown.
func (c *Command) Translate(m *arch.Model) (*Translation, error) {
	t := &translation{Translation: Translation{Replicas: 1, Unmodelled: slices.Clone(c.unknown)}, left: maps.Clone(c.values), model: m}
	t.variables = c.variables
	for _, f := range c.server.flags {
		if f.harmless || slices.Contains(strings.Fields(f.neutral), t.left[f.name()]) {
			delete(t.left, f.name())
		}
	}
	for name, value := range c.values {
		if _, open := c.gapKey(name, value); open {
			delete(t.left, name)
		}
	}
	t.Settings = []Setting{{c.server.name, "engine.backend", c.server.name}}
	if t.take(c.server.model) != "" && c.Model() != "" {
		t.left[c.server.model] = c.Model()
	}
	if c.revision() != "" && c.Model() == c.repository() {
		t.Unmodelled = append(t.Unmodelled, "--revision")
	}
	if c.server == trtllm {
		defer t.spellAsTyped(c)
	} else {
		t.kernels(c)
	}
	t.formats()
	t.limits(c)
	if err := c.server.combine(t); err != nil {
		return nil, err
	}
	for _, f := range c.server.flags {
		value, given := t.left[f.name()]
		switch {
		case !given, f.key == "", script.Variables(value) != nil, f.values != "" && !slices.Contains(strings.Fields(f.values), value):
			continue
		case f.inverted:
			value = strconv.FormatBool(value != "true")
		case f.kind == word:
			value = strconv.Quote(value)
		}
		t.set(f.name(), f.key, value)
	}
	for name := range t.left {
		t.Unmodelled = append(t.Unmodelled, "--"+name)
	}
	t.sortOut(c)
	return &t.Translation, nil
}

// set translates a flag to a key.
func (t *translation) set(name, key string, value any) {
	delete(t.left, name)
	t.Settings = append(t.Settings, Setting{"--" + name, key, fmt.Sprint(value)})
}

// take returns the value of a flag, "" if it is not given, and counts the flag as translated.
func (t *translation) take(name string) string {
	defer delete(t.left, name)
	return t.left[name]
}

// peek returns the numeric value of a flag, or unset if it is not given or is no number.
func (t *translation) peek(name string, unset float64) float64 {
	v, err := strconv.ParseFloat(t.left[name], 64)
	if err != nil || !(math.Abs(v) < 1<<53) {
		return unset
	}
	return v
}

// maxCount is far above any real count of GPUs or tokens per page, and keeps products in range.
const maxCount = 1 << 20

// counts returns the values of flags that count GPUs, ranks or tokens, and default to 1.
func (t *translation) counts(names ...string) (counts []int, err error) {
	for _, name := range names {
		n := t.peek(name, 1)
		if n < 1 || n > maxCount {
			return nil, invalidValue("--"+name, usererr.Words("%s", t.left[name]), "from 1 to "+human.Count(maxCount))
		}
		counts = append(counts, int(n))
	}
	return counts, nil
}

// ownExchange keeps the server's default all-to-all, where Reprise alone would assume DeepEP.
func (t *translation) ownExchange(name string, gpus, ranks int) {
	if ranks > 1 && gpus > 8 {
		t.set(name, "latency.all2all_backend", "auto")
	}
}

// formats translates the number formats, which both engines name alike.
func (t *translation) formats() {
	if name := t.take("kv-cache-dtype"); name != "" {
		if f, err := precision.Find(name); err == nil {
			t.set("kv-cache-dtype", "latency.kv_cache_dtype", f.Name)
		} else {
			t.Unmodelled = append(t.Unmodelled, "--kv-cache-dtype")
		}
	}
	stored := precision.BF16
	if t.model != nil {
		stored = t.model.Weights[arch.Experts]
	}
	method := t.take("quantization")
	switch f, known := quantizations[method]; {
	case method == "":
	case f == precision.W8A8 && stored == precision.INT8: // a name that ends in INT8 does not tell the activations
		t.set("quantization", "latency.weights", f.Name)
	case int4Tool(method) != "" && stored == precision.INT8: // the method has no width of its own
	case known && math.Abs(f.Bytes-stored.Bytes) < 0.25,
		t.model != nil && hasFP4Experts(t.model, method),
		slices.Contains(loaders, method) && stored.Bytes < 2:
		// The method is the checkpoint's own.
	case known:
		t.set("quantization", "latency.weights", f.Name)
	default:
		t.Unmodelled = append(t.Unmodelled, "--quantization")
	}
}
