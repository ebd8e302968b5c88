package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

const (
	pickerMode       = "llm_d"
	indexCapacityKey = "cluster.router.lru_capacity_per_server"
)

// readPicker gives llm_d the keys of the endpoint picker's configuration, which may be nil,
// whether the files or the user have named the router.
func (r *fleetReader) readPicker(picker *manifest.Picker) {
	if picker == nil {
		return
	}

	name := "the EndpointPickerConfig at " + filepath.Base(picker.At)
	if !slices.ContainsFunc(r.fleet.Pools, r.hasPicker) {
		if r.fleet.Router == nil {
			r.addNote(servercmd.RouterKey, "The run does not use %s, because the files put no picker before the servers%s.",
				name, usePickerAdvice.Tail())
		}
		return
	}

	for i, settings := range picker.SettingsByPool {
		for _, s := range settings {
			r.addSetting(i, script.Word{}, s)
		}
	}
	r.notePicker(name, picker)
}

// hasPicker reports whether a pool ends up with the router llm_d.
func (r *fleetReader) hasPicker(serverPool servercmd.Pool) bool {
	if key := poolKey(serverPool.Role, servercmd.RouterKey); r.isOverridden(key) {
		mode, exists := keys.Lookup(r.finalConfig, key)
		return exists && mode.String() == pickerMode
	}

	if router := r.fleet.Router; router != nil && !r.isOverridden(servercmd.RouterKey) {
		if translation, gap := router.Translate(serverPool.Role); gap == nil {
			return translation.Settings[0].Value == pickerMode
		}
	}
	return r.finalConfig.Cluster.Router.Mode == pickerMode
}

const (
	allThroughPrefill = "The run sends every request through the prefill pool"
	// conditionalPrefillFormat takes the name of what turns conditional disaggregation on.
	conditionalPrefillFormat = allThroughPrefill + ", because conditional disaggregation is not modelled. " +
		"With %s, the real decode servers compute some prompts themselves: check the figures against a replay."
)

// notePicker says how the simulated picker differs from its configuration, which is called name.
func (r *fleetReader) notePicker(name string, picker *manifest.Picker) {
	// A note under the router's key is kept only while the files choose the router of every pool.
	namesRouter := func(p servercmd.Pool) bool {
		return r.isOverridden(servercmd.RouterKey) || r.isOverridden(poolKey(p.Role, servercmd.RouterKey))
	}
	noteKey := textIf(r.fleet.Router != nil && !slices.ContainsFunc(r.fleet.Pools, namesRouter), servercmd.RouterKey)

	if picker.LacksFilter && !r.isOverridden("cluster.router.queue_depth_threshold") &&
		!r.isOverridden("cluster.router.kv_cache_util_threshold") {
		r.addRoutineNote(noteKey,
			"The picker's image predates the saturation filter that llm-d-router 1.0 adds, so the run has that filter only where a profile lists it.")
	}
	if picker.IsKServeDefault {
		r.addRoutineNote(noteKey,
			"KServe configures the scheduler itself, so the run assumes the default weights of llm_d. KServe 0.20 has "+
				"those too, but adds no-hit-lru-scorer to a single pool, and scores a decode pool by its active requests "+
				"and prefixes. Versions 0.17 to 0.19 score only the queue and the prefixes.")
	}

	// These notes have no key, because they also hold if each pool has only one instance.
	if picker.SkipsPrefill != "" {
		r.addNote("", allThroughPrefill+", but with %s, llm-d sends none to that pool, because %s.", name, picker.SkipsPrefill)
	} else if picker.SkipsSomePrefills {
		r.addNote("", conditionalPrefillFormat, name)
	}

	if picker.NotRead != nil {
		r.addNote(noteKey, "The run does not have the weights and thresholds of %s, because %s%s.",
			name, picker.NotRead, pickerAdvice.Tail())
		return
	}

	var differences []string
	if picker.LeftOut != nil {
		differences = append(differences, "leaves out "+strings.Join(picker.LeftOut, ", "))
	}
	if picker.KeepsDefaultWeights {
		differences = append(differences, "keeps the default weights in place of a profile with an unknown scorer")
	}
	if picker.AssumesTokenLoad {
		differences = append(differences, "assumes token-load-scorer after prefix-cache-affinity-filter")
	}
	if picker.ScalesWithoutHeadroom {
		differences = append(differences, "applies the headroom of utilization-detector to the autoscaler's saturation too")
	}
	if picker.ScalesByDefaultThresholds {
		differences = append(differences, "computes the autoscaler's saturation from the default thresholds")
	}
	if differences != nil {
		r.addNote(noteKey, "The run differs from %s, because it %s: %s.%s",
			name, strings.Join(differences, ", and "), leftOutAdvice,
			textIf(picker.PicksByLottery, " With weighted-random-picker, the real hit rate can be far lower."))
	}

	if picker.HasPreciseIndex {
		r.addRoutineNote(noteKey,
			"The picker's precise index of prefixes is simulated by the approximate one, which does not learn of evictions.")
	}
}

// convertIndexCapacity restates the capacity that the files gave the picker's index in the blocks of the simulated
// index. Those are as large as the engine's KV blocks, whose size is known only once the servers' keys are resolved.
func (r *fleetReader) convertIndexCapacity(sources *Sources) {
	capacityKeys := slices.DeleteFunc(slices.Clone(r.record.Keys), func(key string) bool {
		return !slices.ContainsFunc(r.fleet.Pools, func(p servercmd.Pool) bool {
			return commonKey(p.Role, key) == indexCapacityKey
		})
	})
	if len(capacityKeys) == 0 {
		return
	}

	resolved := (&Base{r.config}).clone().config
	resolved.applyArguments(sources)
	_ = resolved.resolveAndReport() // the run reports what is invalid

	// A prefill and a decode pool have the same block size.
	blockTokens := manifest.IndexBlockTokens
	for _, p := range resolved.pools() {
		blockTokens = max(blockTokens, p.deployment().Engine.BlockSize)
	}

	for _, key := range capacityKeys {
		value, _ := keys.Lookup(r.config, key)
		blocks := cmp.Or(int(value.Elem().Int())*manifest.IndexBlockTokens/blockTokens, 1)
		origin, _ := r.config.keyTracker.Written(key)
		r.config.keyTracker.SetAs(keys.Server, origin.At, fmt.Sprintf("%s=%d", key, blocks))
	}
}
