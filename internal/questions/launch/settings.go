package launch

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/metrics"
)

const cacheSection = "cluster.cache."

// AdaptToEngineFlags changes the settings of a pool into those that the flags of its engine can state. userRole is the
// role of the user's server that gets them.
func AdaptToEngineFlags(plan *run.Plan, p *run.Pool, userRole string, settings map[string]json.RawMessage) {
	set := func(key string, value any) { settings[key], _ = json.Marshal(value) } // numbers
	if p.Engine.Backend == "sglang" && p.Engine.Speculative != nil {              // the server's default falls to 48
		set(tunable.MaxNumSeqs, p.Engine.MaxNumSeqs)
	}
	if n := p.SafeSequences(); n > 0 && n < p.ServerSequences() {
		set(tunable.MaxNumSeqs, n)
	}

	if math.IsInf(float64(plan.Cache.L1StoreGBps), 1) { // the engines store in the background
		delete(settings, cacheSection+"l1_store_gbps")
	}
	if gib := p.HostGiB(&plan.Cache); gib > 0 && p.Engine.Backend == "vllm" { // vLLM takes only a size, for each rank
		ranks := float64(p.Engine.DPSize)
		delete(settings, tunable.HostRatio)
		set(tunable.HostGiB, math.Ceil(gib/ranks)*ranks)
	}
	if p.Role == metrics.DecodePool {
		dropPrefillTiers(p, userRole, settings)
	}
}

// maxLegacyUtilization is the largest GPU memory utilization that is usual for vLLM before its extensible KV cache.
const maxLegacyUtilization = 0.95

// usualUtilization was vLLM's default until 0.20, and is the lowest that any of its versions has.
const usualUtilization = 0.9

// KeysAtUsualUtilization returns the keys with which a pool's command would run if it set no GPU memory utilization,
// and met a vLLM with the lowest default. It is nil if an input states the utilization, or if none would be written.
func KeysAtUsualUtilization(p *run.Pool, settings map[string]json.RawMessage, longestCall int) map[string]any {
	if settings[tunable.GPUMemoryUtilization] != nil || !p.AssumesShare() {
		return nil
	}

	changed := map[string]any{tunable.GPUMemoryUtilization: usualUtilization}
	for key, limit := range map[string]int{
		tunable.MaxModelLen: p.SafeContext(longestCall),
		tunable.MaxNumSeqs:  p.SafeSequences(),
	} {
		if limit > 0 {
			changed[key] = limit
		}
	}
	return changed
}

// pinStartupSettings adds to the settings of a pool those that decide whether its servers start.
func (w *scriptWriter) pinStartupSettings(pool *run.Pool, settings map[string]json.RawMessage) {
	set := func(key string, value any) { settings[key], _ = json.Marshal(value) } // numbers
	recordLowered := func(key string, value int) {
		w.Lowered = lists.AppendMissing(w.Lowered, Limit{pool.Name, key, value})
	}

	// State the simulated GPU memory utilization, unless the fleet also meets its SLO at vLLM's lowest default.
	anyDefaultSuffices := w.HoldsAtUsualShare && pool.AssumesShare()
	if utilization := pool.MemoryShare(); utilization > 0 &&
		settings[tunable.GPUMemoryUtilization] == nil &&
		!anyDefaultSuffices {
		set(tunable.GPUMemoryUtilization, utilization)
		note := "The fleet needs a GPU memory utilization above 0.9, and relies on the default of " + pool.Engine.Rules +
			". An older version may not start with it: size the fleet again with its engine.rules."
		if utilization > maxLegacyUtilization && pool.AssumesShare() && !slices.Contains(w.fleetNotes, note) {
			w.fleetNotes = append(w.fleetNotes, note)
		}
	}

	if context := pool.SafeContext(w.LongestCall); context > 0 {
		set(tunable.MaxModelLen, context)
		recordLowered(tunable.MaxModelLen, context)
	}
	if n := pool.SafeSequences(); n > 0 {
		set(tunable.MaxNumSeqs, n)
		if n < pool.ServerSequences() {
			recordLowered(tunable.MaxNumSeqs, n)
		}
	}
}

// dropPrefillTiers takes the cache tiers that belong to the prefill pool from the settings of a decode pool.
// A key that is left out stays as the user's command has it, and null removes its flags.
func dropPrefillTiers(p *run.Pool, userRole string, settings map[string]json.RawMessage) {
	drop := func(prefix string) {
		maps.DeleteFunc(settings, func(key string, _ json.RawMessage) bool { return strings.HasPrefix(key, prefix) })
	}

	drop(tunable.Store)
	switch {
	case userRole == servercmd.Decode:
		drop(cacheSection)
	case p.Engine.Backend == "sglang": // it has no radix cache, which HiCache needs (handle_cache_compatibility)
		drop(cacheSection)
		for _, key := range []string{tunable.HostRatio, tunable.HostGiB, tunable.Store} {
			settings[key] = json.RawMessage("null")
		}
	}
}

// toolFlags turn on an engine's tool calling. Without them, vLLM refuses a request with tools and the default
// tool_choice, and SGLang returns the calls as text.
var toolFlags = map[string]string{
	"vllm":   "--enable-auto-tool-choice --tool-call-parser PARSER",
	"sglang": "--tool-call-parser PARSER",
}

// toolNotes names the flags that a pool needs for tool calls, unless its command starts from the user's.
func (w *scriptWriter) toolNotes(pool int) []string {
	backend, userCommand := w.Plan.Pools[pool].Engine.Backend, w.Pools[pool].Own.Command
	userCommandDecides := userCommand != nil && userCommand.Engine() == backend && showsToolFlags(userCommand)
	if !w.CallsTools || userCommandDecides || toolFlags[backend] == "" {
		return nil
	}
	return []string{
		"The trace has tool calls, so add " + toolFlags[backend] +
			" to the server's command, with the parser that the model's card names.",
	}
}

// showsToolFlags reports whether a command tells if its server parses tool calls. One that was made from a server's
// report has no first word, and only the flags that Reprise models.
func showsToolFlags(c *servercmd.Command) bool {
	return c.Start().Text() != "" || c.IsLogged || c.Value("tool-call-parser") != ""
}
