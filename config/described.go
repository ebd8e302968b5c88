package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// reportedSettings is what a correction or a report says of its servers. It is never modified.
type reportedSettings struct {
	name string
	keys map[string]json.RawMessage
	text serverText
	// reportedKeys are those that a report states, if only by a default. whole: it has all arguments.
	reportedKeys []string
	whole        bool
	// cacheDoubts says why the KV cache of a report may not be that of the described servers.
	cacheDoubts metrics.Findings
	drafts      *loggedDrafts
}

// descriptions are the inputs that rank below a configuration file. Later ones win:
//
//	defaults, correction, report, configuration file, command or deployment, flags
//
// The later inputs name them and decide whether they apply, so they fill in what those have left open.
type descriptions struct {
	report     *reportedSettings
	correction *reportedSettings // it stays if latency.path is taken away, as for a new fit
	drafts     *loggedDrafts     // of a log, also if that is the deployment
	appliedFor string            // what their keys depended on
}

// applyDescriptions sets the keys of the report and of the corrections, and does so anew once the user names
// another correction, model, engine or topology. Problems stay in the reading.
func (c *Config) applyDescriptions() {
	d := &c.described
	paths := c.correctionPaths()
	if len(paths) == 0 && d.report == nil && d.correction == nil && d.drafts == nil {
		return
	}
	isPaired := c.states("cluster.prefill") || c.states("cluster.decode")
	statesAggregated := c.states("cluster.topology") && c.Cluster.Topology == aggregated
	isSingle := !isPaired && (c.states(countKey) || c.states("cluster.buckets") || statesAggregated)
	basis := func() string {
		method, tokens := c.statedDrafts()
		overridesPools := isSingle && (d.report.hasPools() || d.correction.hasPools())
		return fmt.Sprint(paths, method, tokens, c.stated(tunable.Model), c.stated(tunable.Engine), overridesPools)
	}
	if d.appliedFor == basis() {
		return
	}
	c.retractDescriptions()
	if paths[""] != "" {
		d.correction = c.readCorrection(paths[""])
	}
	d.appliedFor = basis()
	hasCommand := c.serverText.fleet != nil
	commandHasOnePool := hasCommand && len(c.serverText.fleet.Pools) == 1
	isSingle = isSingle || !isPaired && c.earlier != nil || commandHasOnePool
	if d.report != nil {
		c.supply(d.report.inPools(!isSingle), "")
	}
	c.supplyAcceptance()
	for _, section := range slices.Backward(slices.Sorted(maps.Keys(paths))) {
		if section != "" {
			c.supply(c.bearingOf(c.readCorrection(paths[section]).inPools(false), section, hasCommand), section)
		}
	}
	if d.correction != nil {
		c.supply(c.bearingOf(d.correction.inPools(!isSingle), "", hasCommand), "")
	}
}

// states reports whether an input above the descriptions gives a value to a key, or to one below it.
func (c *Config) states(key string) bool {
	v, exists := keys.Lookup(c, key)
	return exists && !v.IsZero() && c.keyTracker.States(key)
}

// stated returns the text that such an input gives to a key, or "".
func (c *Config) stated(key string) string {
	v, _ := keys.Lookup(c, key)
	return when(c.states(key), v.String())
}

// retractDescriptions takes back all that [Config.applyDescriptions] did.
func (c *Config) retractDescriptions() {
	for _, l := range c.keyTracker.Leaves() {
		if o, _ := c.keyTracker.Written(l.Path); o.Kind == keys.Described {
			c.unset(l.Path)
		}
	}
	if c.serverText.origin == keys.Described {
		c.serverText = serverText{gpus: c.serverText.gpus}
	}
	c.described.appliedFor = ""
}

// supply sets those keys of a description that are open and of use. section is "", or that of a pool with a dot.
func (c *Config) supply(d *reportedSettings, section string) {
	leaves := (&Base{c}).Leaves()
	if c.earlier != nil && c.states(tunable.Model) { // a run.json does not say which defaults were chosen, but its layout stands
		for _, key := range []string{
			tunable.Engine, tunable.TensorParallel, tunable.DataParallel, tunable.PipelineParallel,
			tunable.ExpertParallel, tunable.AllExpertParallel, deploy.DCPKey,
		} {
			leaves = append(leaves, keys.Leaf{Path: key})
		}
	}
	isTaken := func(key string) bool {
		return slices.ContainsFunc(leaves, func(l keys.Leaf) bool {
			return keys.Within(l.Path, key) || keys.Within(key, l.Path) && string(l.Value) != "{}"
		})
	}
	var supplied []string
	for _, key := range slices.Sorted(maps.Keys(d.keys)) {
		hasCounts := key == countKey && (c.Cluster.Buckets != nil || c.Cluster.paired())
		isForAllPools := section != "" && !withinAny(key, "engine", "latency")
		if !isTaken(section+key) && !isTaken(inCommon(key)) && !hasCounts && !isForAllPools {
			c.keyTracker.SetAs(keys.Described, d.name, section+key+"="+string(d.keys[key]))
			supplied = append(supplied, key)
		}
	}
	if section != "" {
		return
	}
	for _, key := range supplied {
		lacksRule := strings.HasPrefix(c.Engine.Rules, "aisimulate") && keys.Within(key, "engine."+d.text.Engine)
		if lacksRule || !c.takes(inCommon(key), d.text.Engine) {
			c.unset(key)
		}
	}
	c.servers().borrow(&d.text, supplied)
	if c.states(tunable.TensorParallel) || c.states(tunable.DataParallel) || c.states(tunable.PipelineParallel) {
		c.servers().resizeHostCache(tunable.TensorParallel)
	}
}

// borrow takes from a description what is not yet known of the servers, and counts its keys as theirs. The command
// of a correction replaces that of a report, which lacks the unmodelled flags.
func (s serverKeySync) borrow(from *serverText, supplied []string) {
	record := *cmp.Or(s.command, &rundir.ServerCommand{})
	supplied = sortedSet(slices.Concat(record.Keys, supplied))
	if s.command == nil {
		s.origin = keys.Described
	}
	if from.fleet != nil && (s.fleet == nil || s.origin == keys.Described) {
		s.fleet = from.fleet
		unmodelled := record.Unmodelled
		record = *from.command
		record.Unmodelled = sortedSet(slices.Concat(unmodelled, record.Unmodelled))
	}
	record.Keys = supplied
	s.command = &record
	s.Engine = cmp.Or(s.Engine, from.Engine)
	s.Version = cmp.Or(s.Version, when(s.Engine == from.Engine, from.Version))
	s.Cache = cmp.Or(s.Cache, from.Cache)
}

// inCommon returns the common key that a key of a prefill or decode pool overrides, and any other as it is.
func inCommon(key string) string {
	return commonKey(servercmd.Prefill, commonKey(servercmd.Decode, key))
}

func (d *reportedSettings) hasPools() bool {
	return d != nil && d.keys[poolKey(servercmd.Decode, countKey)] != nil
}

// inPools returns the description for a fleet that may have prefill and decode pools, or that has not. The latter
// gets the servers that decode.
func (d *reportedSettings) inPools(paired bool) *reportedSettings {
	if paired || !d.hasPools() {
		return d
	}
	single := *d
	single.keys = maps.Clone(d.keys)
	for key, value := range d.keys {
		if common := commonKey(servercmd.Decode, key); common != key {
			single.keys[common] = value
		}
		if withinAny(key, "cluster.prefill", "cluster.decode") {
			delete(single.keys, key)
		}
	}
	return &single
}

// sourceLines says for each description of the servers what the configuration has from it.
func (c *Config) sourceLines() (lines []string) {
	bySource := map[string]map[string]json.RawMessage{}
	for _, l := range c.keyTracker.Leaves() {
		o, _ := c.keyTracker.Written(l.Path)
		if o.Kind != keys.Described {
			o.At = c.serverText.name
		}
		if !c.ofServer(l.Path) {
			continue
		}
		if bySource[o.At] == nil {
			bySource[o.At] = map[string]json.RawMessage{}
		}
		bySource[o.At][l.Path] = l.Value
	}
	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		text := servercmd.Brief(c.Engine.Backend, bySource[name])
		if d := c.pools()[0].deployment(); d.CacheOrigin() != "" && d.ObservedCache().Source == name {
			text += "; KV cache as " + d.CacheOrigin()
		}
		lines = append(lines, human.Printable("from "+name+": "+text))
	}
	return lines
}
