package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/drafting"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// hasCorrection reports whether the latency model is the roofline with a correction from reprise fit.
func (c *Config) hasCorrection() bool { return c.loader.CorrectionOf(c.Latency) != nil }

// storedDescription is the content of [regression.Card].Description.
type storedDescription struct {
	Keys    map[string]json.RawMessage `json:"keys"`
	Command *rundir.ServerCommand      `json:"server_command,omitempty"`
}

// describesServers reports whether a key may appear in a correction's description of the servers.
func describesServers(key string) bool {
	common := toCommonKey(key)
	isCount := slices.ContainsFunc(poolRoles, func(role string) bool { return key == poolKey(role, numInstancesKey) })
	isSection := !strings.Contains(common, ".")
	isOfServers := withinAny(common, "engine", "latency", "cluster.cache", "cluster.router")
	choosesLatencyModel := withinAny(common, "latency.model", "latency.path")
	return isCount || (isOfServers && !isSection && !choosesLatencyModel)
}

// StoreIn writes the description of the servers into a correction, without secrets. The description covers one server,
// or a prefill and a decode pool. If there are several buckets, it covers the first.
func (b *Base) StoreIn(card *regression.Card) (err error) {
	cfg := b.clone().config
	servers := cfg.serverSync()
	stored := storedDescription{Keys: map[string]json.RawMessage{}}
	servers.commandRecord = new(*cmp.Or(servers.commandRecord, &rundir.ServerCommand{}))
	servers.commandRecord.Notes = nil // the card has them as findings
	servers.commandRecord.Routine = nil
	servers.Engine = card.Deployment.Backend
	servers.Cache = nil // the card has fields for it

	// The size of the fleet, a router that the servers' commands lack,
	// and the choices of a search do not describe a server.
	hasRouter := servers.fleet != nil &&
		(servers.fleet.Router != nil || servers.fleet.Pools[0].Command().BalancesRanks())
	pools := cfg.pools()
	for _, l := range b.Leaves() {
		key := l.Path
		if cfg.Cluster.Buckets != nil {
			for _, layer := range slices.Backward(pools[0].layers) {
				key = strings.TrimPrefix(key, layer.key+".")
			}
		}

		origin, _ := cfg.keyTracker.Written(l.Path)
		isOfRouter := keys.Within(toCommonKey(key), "cluster.router")
		isOfFleet := key == numInstancesKey || (isOfRouter && !(hasRouter && cfg.isFromServer(key)))
		if describesServers(key) && !isOfFleet && origin.Kind != keys.Searched {
			stored.Keys[key] = l.Value
		}
	}

	set := func(key string, value any) { stored.Keys[key], _ = json.Marshal(value) } // numbers and strings cannot fail
	set(tunable.Engine, card.Deployment.Backend)
	set(rulesKey, card.Deployment.Rules) // the correction's factor is relative to these rules
	set(tunable.GPU, card.Settings.GPU)
	set(tunable.Model, card.Settings.ModelName)

	if cfg.Cluster.Decode != nil {
		for _, p := range pools {
			set(poolKey(p.role.String(), numInstancesKey), p.numInstances)
		}
	} else if servers.commandRecord.Replicas > 1 {
		set(numInstancesKey, servers.commandRecord.Replicas)
	}

	// The number of servers in a single pool is not stored.
	if servers.fleet != nil && len(servers.fleet.Pools) == 1 {
		servers.fleet = &fleetcmd.Fleet{
			Pools:  []servercmd.Pool{{Commands: servers.fleet.Pools[0].Commands}},
			Router: servers.fleet.Router,
		}
	}

	limits := card.Server
	for key, field := range map[string]any{
		tunable.GPUMemoryUtilization: &limits.MemoryShare, tunable.MaxNumSeqs: &limits.Sequences,
		tokenBudgetKey: &limits.BatchedTokens, tunable.MaxModelLen: &limits.Context,
	} {
		_ = json.Unmarshal(stored.Keys[key], field) // the field stays zero if the key is absent
	}

	stored.Command = servers.recordToStore()
	card.Description, err = json.Marshal(stored)
	return err
}

// correctionPaths returns the paths of the corrections, by key prefix: "" for the common
// section, or a pool's prefix such as "cluster.decode.". A correction named in a run.json is left out, because that
// file already has the correction's keys.
func (c *Config) correctionPaths() map[string]string {
	paths := map[string]string{}
	add := func(section string, l latency.Settings) {
		origin, _ := c.keyTracker.Written(section + "latency.path")
		isRepeated := origin.Kind == keys.File && c.userServers.sourceKind == keys.File
		if c.loader.CorrectionOf(l) != nil && !isRepeated {
			paths[section] = l.Path
		}
	}

	add("", c.Latency)

	// This Config has no key tracker, which allLayers would copy. That is slow, and a search calls this often.
	for _, l := range (&Config{Cluster: c.Cluster}).allLayers() {
		if c.isSet(l.key+".latency.path") && l.Latency != nil {
			add(l.key+".", latency.Settings{Model: "fitted", Path: l.Latency.Path})
		}
	}
	return paths
}

// readCorrection returns the description in one of the [Config.correctionPaths].
func (c *Config) readCorrection(path string) *serverDescription {
	card := c.loader.CorrectionOf(latency.Settings{Model: "fitted", Path: path})
	description, err := parseDescription(card.Description)
	if err != nil {
		damaged := usererr.New("the description of the servers in %s is invalid (%w)", path, err).
			Remedy("Write the file again with reprise fit.")
		c.keyTracker.Check(&setting.Error{Field: "latency.path", Cause: damaged})
		return &serverDescription{}
	}

	description.sourceName = filepath.Base(path)
	return description
}

// parseDescription reads a [regression.Card].Description.
func parseDescription(text json.RawMessage) (*serverDescription, error) {
	var stored storedDescription
	err := jsonfield.UnmarshalText(text, &stored)
	description := &serverDescription{valuesByKey: stored.Keys}
	err = cmp.Or(err, description.servers.restore(cmp.Or(stored.Command, &rundir.ServerCommand{})))

	description.upgradeDraftKeys()
	description.upgradeRules()

	for _, key := range slices.Sorted(maps.Keys(stored.Keys)) {
		if !describesServers(key) || strings.ContainsAny(key, "=[]") {
			err = cmp.Or[error](err, usererr.New("the key %q does not describe a server", key))
		}
	}
	return description, err
}

// checkpointSpecificKeys lists the keys that describe a checkpoint rather than its architecture.
var checkpointSpecificKeys = []string{
	tunable.Model, checkpointBytesKey, tunable.Weights, "latency.linear_backend", tunable.KVCache,
}

// applicableSettings returns the part of a correction's description that the other inputs leave in force. The
// description applies wherever the correction's factor does. For a model of another shape, only the GPU applies. A
// server command replaces the description's flags, including those that the command omits.
func (c *Config) applicableSettings(description *serverDescription, section string, hasCommand bool) *serverDescription {
	measuredModel := gjson.ParseBytes(description.valuesByKey[tunable.Model]).Str
	configuredModel := cmp.Or(c.explicitValue(section+tunable.Model), c.Latency.ModelName, measuredModel)
	sameShape, sameCheckpoint := c.compareModels(measuredModel, configuredModel)
	report := cmp.Or(c.descriptions.report, &serverDescription{})
	isReplaced := func(key string) bool {
		return withinAny(key, report.reportedKeys...) ||
			(!sameCheckpoint && slices.Contains(checkpointSpecificKeys, key))
	}

	applicable := &serverDescription{sourceName: description.sourceName, valuesByKey: maps.Clone(description.valuesByKey)}
	maps.DeleteFunc(applicable.valuesByKey, func(key string, _ json.RawMessage) bool {
		switch common := toCommonKey(key); {
		case common == tunable.GPU:
			return false
		case !sameShape, isReplaced(common):
			return true
		case !hasCommand && !report.hasAllArgs, common == rulesKey, common == tunable.Model:
			return false
		case hasCommand && keys.Within(common, "cluster") &&
			slices.Contains(description.servers.commandRecord.Keys, key):
			return true
		}
		return c.serverSync().needsOtherFlags(key, description.valuesByKey)
	})
	if !sameShape {
		return applicable
	}

	c.adaptAcceptance(applicable, description)
	applicable.servers = description.servers
	applicable.servers.fleet = description.servers.fleet.Without(func(_, flag, key string) bool {
		isLeftToReport := report.hasAllArgs && key != "" && key != tunable.Model
		isOfOtherCheckpoint := !sameCheckpoint && flag == "revision"
		return isReplaced(key) || isLeftToReport || isOfOtherCheckpoint
	})

	// Even with a command, the defaults of an old measured version apply, unless other keys supersede them.
	utilization, isOld := servercmd.EarlierMemoryUtilization(description.servers.Engine, description.servers.Version)
	if isOld && hasCommand && !c.isSet(rulesKey) && !c.isSet(cacheBytesKey) && !c.isSet(tunable.Blocks) {
		applicable.valuesByKey[utilization.Key] = json.RawMessage(utilization.Value)
	}

	model, _ := c.loader.Model(configuredModel) // Resolve reports an unknown model
	caching, isOff := servercmd.EarlierCaching(description.servers.Engine, description.servers.Version, model)
	if isOff && hasCommand && !c.isSet(rulesKey) && !c.isExplicit("cluster.cache") &&
		description.valuesByKey[caching.Key] != nil {
		applicable.valuesByKey[caching.Key] = json.RawMessage(caching.Value)
	}
	return applicable
}

// explicitDrafts returns the speculative decoding method and the number of draft tokens. Each is zero unless it is
// explicit in the sense of [Config.isExplicit].
func (c *Config) explicitDrafts() (method string, tokens int) {
	if c.isExplicit(tunable.Drafts + ".num_speculative_tokens") {
		tokens = c.Engine.Speculative.NumTokens
	}
	return c.explicitValue(tunable.Drafts + ".method"), tokens
}

// adaptAcceptance adapts the acceptance rates in the applicable part of a description to the explicit draft settings.
// The rates and the length are dropped for another method, and additional draft tokens get the last rate.
func (c *Config) adaptAcceptance(applicable, description *serverDescription) {
	method, tokens := c.explicitDrafts()
	for key, value := range applicable.valuesByKey {
		var rates []float64
		section, isAcceptance := strings.CutSuffix(strings.TrimSuffix(key, "_length"), ".acceptance")
		hasRates := json.Unmarshal(value, &rates) == nil && len(rates) > 0
		measuredMethod := gjson.ParseBytes(description.valuesByKey[section+".method"]).Str
		switch {
		case !isAcceptance || (!hasRates && !strings.HasSuffix(key, "_length")):
		case method != "" && drafting.SimulatedMethod(method) != drafting.SimulatedMethod(measuredMethod):
			delete(applicable.valuesByKey, key)
		case hasRates && tokens > 0 &&
			int64(tokens) != gjson.ParseBytes(description.valuesByKey[section+".num_speculative_tokens"]).Int():
			applicable.valuesByKey[key] = ratesFor(tokens, rates)
		}
	}
}

// ratesFor cuts or extends acceptance rates to a number of draft tokens.
func ratesFor(tokens int, rates []float64) json.RawMessage {
	tokens = min(tokens, 256) // bounds the allocation; validation rejects so many tokens later
	text, _ := json.Marshal(slices.Concat(rates, slices.Repeat(rates[len(rates)-1:], tokens))[:tokens])
	return text
}

// compareModels reports whether a named model has the shape of a measured one, and whether it is the same checkpoint.
func (c *Config) compareModels(measured, named string) (sameShape, sameCheckpoint bool) {
	sameFile := modelname.SameFile(measured, named)
	measuredModel, err := c.loader.Model(measured)
	if err != nil { // the measured model's file may have moved
		return sameFile, sameFile
	}

	namedModel, err := c.loader.Model(named)
	sameShape = err == nil && measuredModel.SameShape(namedModel)
	return sameShape, sameShape &&
		(measuredModel.Name == namedModel.Name || sameFile) &&
		measuredModel.Weights == namedModel.Weights
}
