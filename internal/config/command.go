package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/kube"
)

const (
	commandFlag    = "--server-command"
	deploymentFlag = "--deployment"
)

// userServers holds what is known about the user's real servers apart from configuration keys, and the number of GPUs
// that the user has.
type userServers struct {
	commandRecord *rundir.ServerCommand // nil unless keys came from a description of servers
	sourceName    string                // the input that has the servers' commands
	sourceKind    keys.Kind             // Server, File for a run.json, or Described
	ownedGPUs     int                   // see [Sources].GPUs
	fleet         *fleetcmd.Fleet       // the servers' commands, or nil
	deployment    *manifest.Deployment  // the files of that fleet, or nil
	serverFacts

	hasAssumedVersion bool // Version is only a guess
}

// serverFacts are the facts about the servers that a run.json or a correction stores with their commands.
type serverFacts struct {
	Engine  string                `json:"engine,omitempty"`
	Version string                `json:"version,omitempty"`
	Cache   *deploy.ObservedCache `json:"kv_cache,omitempty"`
	// Adapters is stored beside the command, whose file of --config may list them.
	Adapters deploy.ServedAdapters `json:"adapters,omitzero"`
	// Prompts is what a trace has shown about the prompts that their router sees.
	Prompts promptEvidence `json:"prompts,omitzero"`
	// Overridden lists the keys of a stored command that the user has replaced, perhaps by their defaults.
	Overridden []string `json:"overridden,omitempty"`
	// AdviceByNote maps the text of a note to the advice in it. Copies of a configuration share the map.
	AdviceByNote map[string]advice.Advice `json:"advice,omitempty"`
	// SafeguardsByKey has the safeguards of each ScaledObject, by the key of its triggers. Copies share this map too.
	SafeguardsByKey map[string]kube.Safeguards `json:"safeguards,omitempty"`
}

// formatNote returns the text of a note, and remembers the advice among its arguments.
func (f *serverFacts) formatNote(format string, args ...any) string {
	note := fmt.Sprintf(format, args...)
	if noteAdvice := advice.FromArgs(args...); noteAdvice.Text != "" {
		adviceByNote := map[string]advice.Advice{note: noteAdvice}
		maps.Copy(adviceByNote, f.AdviceByNote)
		f.AdviceByNote = adviceByNote
	}
	return note
}

// storedServers is the content of [rundir.ServerCommand].Servers.
type storedServers struct {
	serverFacts
	Fleet *fleetcmd.Fleet `json:"fleet,omitempty"`
}

// recordToStore returns the record of the servers for a run.json or a correction, or nil.
func (s serverKeySync) recordToStore() *rundir.ServerCommand {
	record := s.effectiveRecord()
	if record != nil && s.Engine != "" {
		record.Unmodelled = s.unmodelledToStore()

		facts := s.serverFacts
		facts.Overridden = sortedSet(slices.Concat(facts.Overridden,
			lists.Filter(s.commandRecord.Keys, s.isOverridden)))

		notes := slices.Concat(slices.Collect(maps.Values(record.Notes))...)
		facts.AdviceByNote = maps.Clone(facts.AdviceByNote)
		maps.DeleteFunc(facts.AdviceByNote, func(note string, _ advice.Advice) bool {
			return !slices.Contains(notes, note)
		})

		record.Servers, _ = json.Marshal(storedServers{facts, s.fleet}) // strings and finite numbers cannot fail
	}
	return record
}

// restore is the inverse of [serverKeySync.recordToStore].
func (s *userServers) restore(record *rundir.ServerCommand) (err error) {
	var stored storedServers
	if record != nil && record.Servers != nil {
		err = jsonfield.UnmarshalText(record.Servers, &stored)
	}
	if record != nil { // up to version 0.20.0, this flag counted as unmodelled
		record.Unmodelled = slices.DeleteFunc(record.Unmodelled, func(flag string) bool { return flag == scaleOutOption })
	}

	s.commandRecord = record
	s.fleet = stored.Fleet
	s.serverFacts = stored.serverFacts
	return err
}

// serverKeySync keeps the keys of a configuration in step with the user's own servers. It translates their commands or
// deployment files into keys, unsets those keys when an argument overrides them,
// and reports where the run differs from the servers.
type serverKeySync struct {
	*userServers
	config *Config
}

func (c *Config) serverSync() serverKeySync { return serverKeySync{&c.userServers, c} }

// router returns the user's router, or nil.
func (s *userServers) router() *fleetcmd.Router {
	if s.fleet == nil {
		return nil
	}
	return s.fleet.Router
}

// AdapterPaths returns the paths of the LoRA adapters that the server command lists, by their names.
func (c *Config) AdapterPaths() map[string]string {
	if c.userServers.fleet == nil {
		return nil
	}
	return c.userServers.fleet.Pools[0].Command().AdapterPaths()
}

// Fleet returns the commands of the user's servers, from whichever input has them, or nil.
func (b *Base) Fleet() *fleetcmd.Fleet { return b.config.userServers.fleet }

// applySources sets keys from a server's command line or a deployment. It runs before the other arguments are applied,
// so that they override these keys.
func (s serverKeySync) applySources(sources *Sources) error {
	if len(sources.Deployments) > 0 || sources.ServerCommand != "" { // they replace the servers of a stored run
		s.Prompts = promptEvidence{}
	}

	switch deployed := len(sources.Deployments) > 0; {
	case deployed && sources.ServerCommand != "":
		return usererr.New("%s cannot be used with %s", deploymentFlag, commandFlag).
			Because("both describe the servers").
			Remedy("Remove one of them.")
	case deployed:
		return s.applyDeployment(sources)
	case sources.Workload != "":
		return usererr.Needs("--workload", deploymentFlag).Because("it names one of the servers in that file").
			Remedy("Add that file, or remove --workload.").
			Advise("", "Give a manifest as %s FILE. A trace file needs no flag.", deploymentFlag)
	case sources.ServerCommand == "":
		return nil
	}
	return prefixWithFlag(commandFlag, s.applyCommand(sources))
}

// prefixWithFlag puts a flag before a non-nil error. Callers skip it for errors that begin with FILE:LINE.
func prefixWithFlag(flag string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", flag, err)
}

func (s serverKeySync) applyCommand(sources *Sources) error {
	fleet, err := fleetcmd.ParseFleet(sources.ServerCommand, readFile)
	if err != nil {
		return err
	}
	return s.newFleetReader(sources, commandFlag, fleet).applyScript()
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// namesGPU reports whether any pool names a GPU, or a correction does.
func (c *Config) namesGPU() bool {
	return c.Latency.GPU != "" ||
		c.hasCorrection() ||
		slices.ContainsFunc(c.pools(), func(p *pool) bool { return p.Latency.GPU != "" })
}

// acceptsKey reports whether the configuration has a use for a key from the command line of an engine.
func (c *Config) acceptsKey(key, engine string) bool {
	section, name, _ := strings.Cut(key, ".")
	name, _, _ = strings.Cut(name, ".")
	switch {
	case key == "latency.engine", name == engine, name == "prefill_schedule_interval":
		if c.Engine.Backend != engine {
			return false
		}
	case key == "engine.rules":
		return c.Engine.Backend == engine
	case key == "engine.max_num_batched_tokens":
		return c.Engine.Backend != "sglang"
	case section == "cluster" && name == "cache": // the time of a load depends on the bytes of a token
		return c.namesGPU() || c.Engine.KVCacheBytesPerToken != nil
	}

	if section != "latency" {
		return true
	}
	return c.namesGPU() && (!c.isSet("latency.model") || c.loader.Takes(c.Latency, name))
}

// unsetCommandKeys resets the keys that the server command of an earlier run set, since a new
// command replaces it.
func (s serverKeySync) unsetCommandKeys() {
	if s.commandRecord == nil {
		return
	}
	for _, key := range s.commandRecord.Keys {
		// The mere presence of these sections turns a feature on, so they are removed as a whole.
		for _, section := range []string{"engine.speculative", "cluster.prefill", "cluster.decode"} {
			if keys.Within(key, section) {
				key = section
			}
		}
		s.config.keyTracker.Forget(key)
		s.config.resetValue(key)
	}

	if e := s.config.Latency.Experts; e != nil && *e == (latency.Experts{}) {
		s.config.Latency.Experts = nil
	}
}

// effectiveRecord returns the server command for run.json, without the keys that other arguments have
// overridden since, or nil.
func (s serverKeySync) effectiveRecord() *rundir.ServerCommand {
	if s.commandRecord == nil {
		return nil
	}

	record := *s.commandRecord
	record.Keys = slices.DeleteFunc(slices.Clone(record.Keys), s.isOverridden)
	record.Notes = maps.Clone(record.Notes)

	// A note is dropped with its key. General notes and those on autoscalers stay.
	maps.DeleteFunc(record.Notes, func(key string, _ []string) bool {
		if key == rulesKey { // the newest rules are a default, so they are not among the keys
			return s.isOverridden(key)
		}

		hasYielded := isPoolRouterKey(key) && !s.config.isSet(key) // see [serverKeySync.yieldToKey]
		return key != "" && !isAutoscalerNote(key) && (hasYielded || !slices.Contains(record.Keys, key))
	})
	return &record
}

// isPoolRouterKey reports whether a key chooses the router of the prefill or the decode pool alone.
func isPoolRouterKey(key string) bool {
	return key != servercmd.RouterKey && toCommonKey(key) == servercmd.RouterKey
}

func (s serverKeySync) isOverridden(key string) bool {
	_, exists := keys.Lookup(s.config, key)
	origin, written := s.config.keyTracker.Written(key)
	return !exists ||
		(written && !slices.Contains([]keys.Kind{keys.File, keys.Server, keys.Described}, origin.Kind))
}

// yieldToKey unsets or adjusts the servers' keys that assignedKey contradicts. With includePools, it also unsets the
// values that the servers gave to single pools, so that the assignment reaches all pools.
func (s serverKeySync) yieldToKey(assignedKey string, includePools bool) {
	// For servers from a description, [Config.applyDescriptions] decides whether their pools remain.
	if assignedKey == numInstancesKey && s.sourceKind == keys.Described {
		return
	}

	for _, role := range poolRoles {
		if key := poolKey(role, assignedKey); includePools && s.Engine != "" && key != assignedKey &&
			s.config.isSet(key) && s.config.isFromServer(key) {
			s.config.keyTracker.Forget(key)
			s.config.resetValue(key)
		}
	}

	// Another engine has no use for some flags of the servers' engine.
	if assignedKey == tunable.Engine && s.Engine != "" && s.Engine != s.config.Engine.Backend {
		for _, key := range s.effectiveRecord().Keys {
			if !s.config.acceptsKey(toCommonKey(key), s.Engine) {
				s.config.unsetKey(key)
			}
		}
	}

	// The logged size of a checkpoint does not hold for another model.
	if assignedKey == tunable.Model && includePools &&
		s.sourceKind != keys.Described && s.config.isFromServer(checkpointBytesKey) {
		s.config.unsetKey(checkpointBytesKey)
	}

	s.dropOverriddenAutoscaler(assignedKey)
	s.dropOverriddenQuery(assignedKey)
	s.resizeHostCache(assignedKey)
}

// blameUnmodelledFlags adds the server command's unmodelled flags to an out-of-memory error, since any of them may save
// memory on the real server.
func (s serverKeySync) blameUnmodelledFlags(err error) error {
	if !lacksMemory(err) || s.commandRecord == nil {
		return err
	}
	names := sortedSet(slices.Concat(s.commandRecord.Unmodelled, s.commandRecord.OfImages))
	if len(names) == 0 {
		return err
	}

	flagList := strings.Join(names, ", ")
	var p setting.Problems
	for _, e := range setting.All(err) {
		if shortage, ok := errors.AsType[*capacity.Shortage](e); ok {
			e.Wording = e.Message().
				Remedy("Check whether the real server needs less, because these flags are not modelled: %s.",
					flagList)
			// A search reports only the cause.
			shortage.Text += "; the real server may need less, because these flags are not modelled: " + flagList
		}
		p.Add(e)
	}
	return p.Err()
}

// unmodelledFlags lists the flags that set no key. For a known flag with an unknown value, the entry also names the
// value that the run uses instead.
func (s serverKeySync) unmodelledFlags(pools []*pool) []string {
	names := slices.Clone(s.commandRecord.Unmodelled)
	for _, serverPool := range cmp.Or(s.fleet, &fleetcmd.Fleet{}).Pools {
		command := serverPool.Command()
		poolIndex := max(0, slices.IndexFunc(pools, func(p *pool) bool {
			return p.role.String() == string(serverPool.Role)
		}))
		for i, flag := range s.commandRecord.Unmodelled {
			name := strings.TrimPrefix(flag, "--")
			choices := command.Choices(name)
			if choices == nil {
				continue
			}

			used, exists := keys.Lookup(pools[poolIndex].Config, servercmd.Key(command.Engine(), name))
			names[i] = fmt.Sprintf("%s %.40q (it uses %s, and knows %s)", flag, command.Value(name),
				cmp.Or(textIf(exists, used.String()), "the default"), strings.Join(choices, ", "))
		}
	}
	return names
}

// findings returns the ways in which the run differs from the server command.
func (s serverKeySync) findings(pools []*pool) (findings metrics.Findings) {
	if s.commandRecord == nil {
		return nil
	}
	unmodelled := s.unmodelledFlags(pools)
	if slices.ContainsFunc(pools, (*pool).hasAdapterSlots) { // see [Config.adapterSlotFindings]
		unmodelled = slices.DeleteFunc(unmodelled, servercmd.IsSlotFlag)
	}
	if !slices.ContainsFunc(pools, func(p *pool) bool { return !s.replacesDrafter(p) }) {
		unmodelled = slices.DeleteFunc(unmodelled, servercmd.IsDrafterFlag)
	}
	if i := slices.Index(unmodelled, "--no-enable-prefix-caching"); i >= 0 && s.config.Engine.EnablePrefixCaching {
		unmodelled = slices.Delete(unmodelled, i, i+1)
		findings.Add("unmodelled_flag",
			"This run does not model --no-enable-prefix-caching beside a cache tier, and keeps prefixes in GPU memory too: expect the server to load those hits from the tier, which takes longer.")
	}

	const conditionalFlag = "--router-conditional-disagg" // of Dynamo's frontend
	if slices.Contains(unmodelled, conditionalFlag) && s.config.Cluster.isDisaggregated() {
		unmodelled = slices.DeleteFunc(unmodelled, func(flag string) bool { return strings.HasPrefix(flag, conditionalFlag) })
		findings.Add("unmodelled_flag", conditionalPrefillFormat, conditionalFlag)
	}

	remedy := "Check the figures against a replay on that server"
	if slices.ContainsFunc(unmodelled, enablesAdapters) {
		remedy = unmodelledAdaptersRemedy
	}
	switch names, tuning := strings.Join(unmodelled, ", "), len(s.commandRecord.Tuning); {
	case names != "" && tuning > 0:
		findings.Add("unmodelled_flag", "This run does not model %s of the server command, nor %s of its kernels. %s.",
			names, human.Counted(tuning, "setting"), remedy)
	case names != "":
		findings.Add("unmodelled_flag", "This run does not model %s of the server command. %s.", names, remedy)
	case tuning > 0:
		findings.Add("tuned_kernels",
			"The server command has %s of kernels, but this run assumes the default kernels%s.",
			human.Counted(tuning, "setting"),
			advice.On("", "correct the times with reprise fit --requests").Tail())
	}
	if slices.Contains(s.commandRecord.Unmodelled, "--prefill-context-parallel-size") {
		findings.Add("unmodelled_flag",
			"vLLM's --prefill-context-parallel-size multiplies the GPUs of an instance, so this run's GPU count and cost are too low: multiply them by that size.")
	}

	instances := 0
	for _, p := range pools {
		instances += p.numInstances
	}

	findings.Join(s.draftShapeFindings(pools)...)
	findings.Join(s.startupFindings(pools)...)
	findings.Join(s.kvEventFindings(pools)...)
	findings.Join(s.hiddenPromptFindings(pools)...)

	// A note on the router matters only if a router has a choice,
	// and one on an autoscaler only if the run lacks that autoscaler. One on its settings matters only if the run has it.
	notes := s.effectiveRecord().Notes
	maps.DeleteFunc(notes, func(key string, _ []string) bool {
		if toCommonKey(key) == servercmd.RouterKey {
			return !slices.ContainsFunc(pools, (*pool).routerHasChoice)
		}
		if section, name, _ := strings.Cut(key, ".scaling."); name == "min" || name == "max" {
			return !hasAutoscaler(pools, section+".scaling.policy")
		}
		if isTriggerNote(key) {
			return !slices.ContainsFunc(pools, (*pool).hasQuery)
		}
		return isAutoscalerNote(key) && hasAutoscaler(pools, key)
	})
	for _, key := range slices.Sorted(maps.Keys(notes)) {
		for _, note := range notes[key] {
			severity := metrics.Caution
			if slices.Contains(s.commandRecord.Routine, note) {
				severity = metrics.Note
			}
			findings.Join(metrics.Finding{
				Code:   "deployment_reading",
				Text:   note,
				Advice: s.AdviceByNote[note],
			}.AtMost(severity))
		}
	}

	if n := s.commandRecord.Replicas; n > 1 && n != instances && !s.searchChoseCount() {
		findings.Add("server_replicas",
			"The server command starts %d data-parallel replicas, each an instance, but the run has %d in all: count the replicas of all servers, and leave the flag out.",
			n, instances)
	}
	return findings
}

// searchChoseCount reports whether a search chose the number of instances, and not the user.
func (s serverKeySync) searchChoseCount() bool {
	return slices.ContainsFunc(s.config.keyTracker.Overrides(), func(key string) bool {
		origin, _ := s.config.keyTracker.Written(key)
		return strings.HasSuffix(key, ".num_instances") && origin.Kind == keys.Searched
	})
}
