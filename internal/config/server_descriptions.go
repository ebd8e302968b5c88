package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
)

// serverDescription is what a correction or a report says of its servers. It is never modified.
type serverDescription struct {
	sourceName  string
	valuesByKey map[string]json.RawMessage
	servers     userServers
	// reportedKeys are the keys that a report states, if only by a default.
	reportedKeys []string
	hasAllArgs   bool // the report lists all of the server's arguments
	// cacheWarnings says why the KV cache of a report may not be that of the described servers.
	cacheWarnings metrics.Findings
	drafts        *loggedDrafts
}

// serverDescriptions are the inputs that rank below a configuration file. In rising precedence, the inputs are:
//
//	defaults, correction, report, configuration file, command or deployment, flags
//
// The higher inputs name the descriptions and decide whether they apply. So the descriptions are applied last, and fill
// in only the keys that are still unset.
type serverDescriptions struct {
	report             *serverDescription
	correction         *serverDescription // kept if latency.path is unset later, as for a new fit
	drafts             *loggedDrafts      // from a log, whether given as a report or as the deployment
	appliedFingerprint string             // the inputs with which the descriptions were last applied
}

// applyDescriptions sets the keys of the report and of the corrections. A later call sets them anew if the user has
// changed the correction, model, engine, draft settings or topology. Problems stay in the key tracker.
func (c *Config) applyDescriptions() {
	descriptions := &c.descriptions
	paths := c.correctionPaths()
	if len(paths) == 0 && descriptions.report == nil && descriptions.correction == nil && descriptions.drafts == nil {
		return
	}

	isDisaggregated := c.isExplicit("cluster.prefill") || c.isExplicit("cluster.decode")
	statesAggregated := c.isExplicit("cluster.topology") && c.Cluster.Topology == topologyAggregated
	isAggregated := !isDisaggregated &&
		(c.isExplicit(numInstancesKey) || c.isExplicit("cluster.buckets") || statesAggregated)

	fingerprint := func() string {
		method, tokens := c.explicitDrafts()
		overridesPools := isAggregated && (descriptions.report.hasPools() || descriptions.correction.hasPools())
		return fmt.Sprint(paths, method, tokens, c.explicitValue(tunable.Model),
			c.explicitValue(tunable.Engine), overridesPools)
	}
	if descriptions.appliedFingerprint == fingerprint() {
		return
	}

	c.retractDescriptions()
	if paths[""] != "" {
		descriptions.correction = c.readCorrection(paths[""])
	}
	descriptions.appliedFingerprint = fingerprint()

	hasCommand := c.userServers.fleet != nil
	commandHasOnePool := hasCommand && len(c.userServers.fleet.Pools) == 1
	isAggregated = isAggregated || (!isDisaggregated && c.storedRun != nil) || commandHasOnePool

	// The first description to set a key wins: the report, then the corrections of pools, then the common correction.
	if descriptions.report != nil {
		c.fillUnsetKeys(descriptions.report.forTopology(!isAggregated), "")
	}
	c.fillAcceptanceRates()
	for _, section := range slices.Backward(slices.Sorted(maps.Keys(paths))) {
		if section != "" {
			c.fillUnsetKeys(
				c.applicableSettings(c.readCorrection(paths[section]).forTopology(false), section, hasCommand),
				section,
			)
		}
	}
	if descriptions.correction != nil {
		c.fillUnsetKeys(c.applicableSettings(descriptions.correction.forTopology(!isAggregated), "", hasCommand), "")
	}
}

// isExplicit reports whether a key is non-zero, and an input that outranks the [serverDescriptions]
// has set it or a key below it.
func (c *Config) isExplicit(key string) bool {
	v, exists := keys.Lookup(c, key)
	return exists && !v.IsZero() && c.keyTracker.States(key)
}

// explicitValue returns the value of a string key if [Config.isExplicit] holds for it, or else "".
func (c *Config) explicitValue(key string) string {
	v, _ := keys.Lookup(c, key)
	return textIf(c.isExplicit(key), v.String())
}

func (c *Config) retractDescriptions() {
	for _, l := range c.keyTracker.Leaves() {
		if origin, _ := c.keyTracker.Written(l.Path); origin.Kind == keys.Described {
			c.unsetKey(l.Path)
		}
	}
	if c.userServers.sourceKind == keys.Described {
		c.userServers = userServers{ownedGPUs: c.userServers.ownedGPUs}
	}
	c.descriptions.appliedFingerprint = ""
}

// fillUnsetKeys sets those keys of a description that are unset and that the configuration can use. The section is "",
// or a pool's key prefix such as "cluster.decode.".
func (c *Config) fillUnsetKeys(description *serverDescription, section string) {
	if section == "" {
		c.serverSync().yieldAssumedVersion(description)
	}
	leaves := (&Base{c}).Leaves()

	// A run.json does not say which default values the user chose, so treat its engine and layout as set.
	if c.storedRun != nil && c.isExplicit(tunable.Model) {
		for _, key := range []string{
			tunable.Engine, tunable.TensorParallel, tunable.DataParallel, tunable.PipelineParallel,
			tunable.ExpertParallel, tunable.AllExpertParallel, deploy.DCPKey,
		} {
			leaves = append(leaves, keys.Leaf{Path: key})
		}
	}

	isTaken := func(key string) bool {
		return slices.ContainsFunc(leaves, func(l keys.Leaf) bool {
			return keys.Within(l.Path, key) || (keys.Within(key, l.Path) && string(l.Value) != "{}")
		})
	}
	var supplied []string
	for _, key := range slices.Sorted(maps.Keys(description.valuesByKey)) {
		hasCounts := key == numInstancesKey && (c.Cluster.Buckets != nil || c.Cluster.isDisaggregated())
		isForAllPools := section != "" && !withinAny(key, "engine", "latency")
		if !isTaken(section+key) && !isTaken(toCommonKey(key)) && !hasCounts && !isForAllPools {
			c.keyTracker.SetAs(keys.Described, description.sourceName,
				section+key+"="+string(description.valuesByKey[key]))
			supplied = append(supplied, key)
		}
	}
	if section != "" {
		return
	}

	// Whether a key is of use depends on the engine and the GPU, which may only just have been set.
	for _, key := range supplied {
		lacksRule := strings.HasPrefix(c.Engine.Rules, "aisimulate") &&
			keys.Within(key, "engine."+description.servers.Engine)
		if lacksRule || !c.acceptsKey(toCommonKey(key), description.servers.Engine) {
			c.unsetKey(key)
		}
	}

	c.serverSync().mergeDescription(&description.servers, supplied)
	if c.isExplicit(tunable.TensorParallel) ||
		c.isExplicit(tunable.DataParallel) ||
		c.isExplicit(tunable.PipelineParallel) {
		c.serverSync().resizeHostCache(tunable.TensorParallel)
	}
}

// mergeDescription fills in the unknown facts about the servers from a description, and records the supplied keys as
// coming from the servers. A correction's command replaces a report's, because a report lacks the unmodelled flags.
func (s serverKeySync) mergeDescription(from *userServers, supplied []string) {
	record := *cmp.Or(s.commandRecord, &rundir.ServerCommand{})
	supplied = sortedSet(slices.Concat(record.Keys, supplied))
	if s.commandRecord == nil {
		s.sourceKind = keys.Described
	}
	if from.fleet != nil && (s.fleet == nil || s.sourceKind == keys.Described) {
		s.fleet = from.fleet
		s.Adapters = from.Adapters
		unmodelled := record.Unmodelled
		record = *from.commandRecord
		record.Unmodelled = sortedSet(slices.Concat(unmodelled, record.Unmodelled))
	}

	record.Keys = supplied
	s.commandRecord = &record
	s.Engine = cmp.Or(s.Engine, from.Engine)
	s.Version = cmp.Or(s.Version, textIf(s.Engine == from.Engine, from.Version))
	s.Cache = cmp.Or(s.Cache, from.Cache)
}

// toCommonKey returns the common key that a key of a prefill or decode pool overrides.
// Other keys are returned unchanged.
func toCommonKey(key string) string {
	return commonKey(servercmd.Prefill, commonKey(servercmd.Decode, key))
}

func (s *serverDescription) hasPools() bool {
	return s != nil && s.valuesByKey[poolKey(servercmd.Decode, numInstancesKey)] != nil
}

// forTopology returns the description for a fleet with or without prefill and decode pools. An aggregated fleet gets
// the settings of the decode servers.
func (s *serverDescription) forTopology(allowsPools bool) *serverDescription {
	if allowsPools || !s.hasPools() {
		return s
	}

	single := *s
	single.valuesByKey = maps.Clone(s.valuesByKey)
	for key, value := range s.valuesByKey {
		if common := commonKey(servercmd.Decode, key); common != key {
			single.valuesByKey[common] = value
		}
		if withinAny(key, "cluster.prefill", "cluster.decode") {
			delete(single.valuesByKey, key)
		}
	}
	return &single
}

// sourceLines returns one line for each command or description of the servers, with the settings taken from it.
func (c *Config) sourceLines() (lines []string) {
	bySource := map[string]map[string]json.RawMessage{}
	for _, l := range c.keyTracker.Leaves() {
		origin, _ := c.keyTracker.Written(l.Path)
		if origin.Kind != keys.Described {
			origin.At = c.userServers.sourceName
		}
		if !c.isFromServer(l.Path) {
			continue
		}

		if bySource[origin.At] == nil {
			bySource[origin.At] = map[string]json.RawMessage{}
		}
		bySource[origin.At][l.Path] = l.Value
	}

	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		settings := bySource[name]
		if fleet := c.userServers.fleet; fleet != nil {
			settings = fleet.PoolFor(servercmd.Decode).Command().WithDraftModel(settings, c.pools()[0].servedModel())
		}

		text := servercmd.DescribeSettings(c.Engine.Backend, settings)
		if d := c.pools()[0].deployment(); d.CacheOrigin() != "" && d.ObservedCache().Source == name {
			text += "; KV cache as " + d.CacheOrigin()
		}
		lines = append(lines, human.Printable("from "+name+": "+text))
	}
	return lines
}
