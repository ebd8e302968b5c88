package servercmd

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/overrides"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/trace"
)

// reportedNames pairs flags with the other names under which servers report them.
var reportedNames = map[string]string{
	"kv-cache-dtype":    "cache-dtype",
	"scheduling-policy": "policy",
	mediaLimitsFlag:     "limit-per-prompt",
	"context-length":    "max-model-len",
	"spec-tokens":       "num-speculative-tokens",
	"page-size":         "block-size",
}

// FromReport reconstructs a server's command from the settings that the server reports. reportedKeys lists the keys
// that the report covers, even with a default value. An unknown engine is read with vLLM's flag names.
func FromReport(s *trace.Server) (c *Command, reportedKeys []string, err error) {
	c = &Command{syntax: cmp.Or(syntaxOf(s.Engine), vllm), isPasted: true, isReported: true, readFile: noFile}
	c.Version = releases.Numbers(s.Version)
	values := reportedValues(s)

	words := reportedGraphWords(values)
	for _, flag := range c.syntax.flags {
		names := strings.Fields(flag.names + " " + reportedNames[flag.name()])
		i := slices.IndexFunc(names, func(name string) bool { return values[name] != "" })
		if i < 0 || flag.harmless {
			continue
		}

		name := names[i] // the server's version knows this spelling
		value := values[name]
		if name == reportedNames[flag.name()] {
			name = flag.name()
		}
		if key := c.syntax.keyOf(flag.name()); key != "" && flag.name() != c.syntax.modelFlag {
			reportedKeys = append(reportedKeys, key)
		}

		isNeededByOthers := IsSpeculativeFlag(name) || name == loRATargetsFlag
		switch {
		case flag.name() == c.syntax.modelFlag && !hub.IsID(value): // a report must not make Reprise read local files
		case slices.Contains(strings.Fields(flag.neutralValues), value) && !isNeededByOthers:
		case flag.kind == kindList:
			words = append(words, optionWith("--"+name, jsonItems(value)...)...)
		case flag.kind != kindToggle || !isBoolText(value):
			words = append(words, "--"+name, value)
		case value == "true":
			words = append(words, "--"+name)
		case c.syntax.negatesToggles, slices.Contains(names, "no-"+name):
			words = append(words, "--no-"+name)
		}
	}
	err = c.parse(plainWords(words...))

	// The default of later releases depends on the GPU, which a report does not name, so their limit stays a flag.
	if err == nil && overrides.HasFixedDraftLimit(c.Version) && c.reportsDraftLimit() {
		c = c.Without(func(flag, _ string) bool { return flag == maxRunningFlag })
	}
	return c, reportedKeys, err
}

// reportsDraftLimit reports whether the limit on running requests in a report of SGLang is its default for drafts. The
// server reports its settings after it has filled that in.
func (c *Command) reportsDraftLimit() bool {
	model, err := arch.Find(c.repository())
	if err != nil || c.syntax != sglang || c.DraftMethod(model) == "" {
		return false
	}

	defaults := sglangDraftDefaults(model)
	return defaults.DraftsLimitRunning && c.flagCount(maxRunningFlag) == defaults.MaxRunning
}

// IsSpeculativeFlag reports whether a flag describes speculative decoding. SGLang takes these only together.
func IsSpeculativeFlag(name string) bool { return strings.HasPrefix(name, "speculative-") }

// reportedValues returns the arguments of a report as they were given to the server, by names with dashes.
func reportedValues(server *trace.Server) map[string]string {
	values := map[string]string{}
	for name, raw := range server.Args {
		values[strings.ReplaceAll(name, "_", "-")] = gjson.Parse(dialect.Setting(name, gjson.ParseBytes(raw))).String()
	}
	delete(values, "dtype") // it is the checkpoint's, as PyTorch prints it
	dropUnusedAdapterValues(values)
	if values["speculative-config"] != "" {
		delete(values, "num-speculative-tokens")
	}

	// The report has the TP size of one attention rank, but SGLang's --tp-size counts the GPUs of all ranks.
	parallel := server.Parallel
	ranks, _ := strconv.Atoi(values["attn-dp-size"])
	if values["enable-dp-attention"] == "true" {
		ranks = max(ranks, parallel.Data)
	}
	if ranks > 1 {
		parallel.Tensor *= ranks
		undoAttentionDP(values, float64(ranks))
	}

	if values["attn-dp-size"] == "1" ||
		(values["enable-dp-attention"] == "true" && values["attn-dp-size"] == values["dp-size"]) {
		delete(values, "attn-dp-size") // --dp-size counts the ranks
	} else if values["attn-dp-size"] != "" {
		parallel.Data = 0
	}

	// Fill in the sizes that the arguments lack.
	sizes := map[string]int{
		"tensor-parallel-size":   parallel.Tensor,
		"pipeline-parallel-size": parallel.Pipeline,
		"data-parallel-size":     parallel.Data,
		"ep-size":                parallel.Expert,
		"block-size":             server.BlockSize,
	}
	for name, n := range sizes {
		if n > 0 && values[name] == "" {
			values[name] = strconv.Itoa(n)
		}
	}
	if parallel.Expert > 1 {
		values["enable-expert-parallel"] = "true"
	}
	return values
}

// undoAttentionDP undoes what SGLang does to its arguments under attention data parallelism: it divides the chunk among
// the ranks, and multiplies the conservativeness by 0.3.
func undoAttentionDP(values map[string]string, ranks float64) {
	for name, factor := range map[string]float64{"chunked-prefill-size": ranks, "schedule-conservativeness": 1 / 0.3} {
		if v := positiveOrZero(values[name]); v > 0 {
			values[name] = quantity.Format(math.Round(v*factor*1e9) / 1e9)
		}
	}
}
