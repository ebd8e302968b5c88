package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/setting"
)

const (
	commandFlag    = "--server-command"
	deploymentFlag = "--deployment"
)

// ServedName returns the name under which the server of [Sources].ServerCommand or Deployments offers its model, or "".
func (c *Config) ServedName() string { return c.servedName }

// Fleet returns the servers of [Sources].ServerCommand or Deployments as the user wrote them, or nil.
func (b *Base) Fleet() *servercmd.Fleet { return b.c.fleet }

// applyServers sets the keys that a server's command line or a deployment stands for. It runs before
// the other arguments, which override it.
func (c *Config) applyServers(s *Sources) error {
	flag, apply := commandFlag, c.applyCommand
	switch deployed := len(s.Deployments) > 0; {
	case deployed && s.ServerCommand != "":
		return fmt.Errorf("%s and %s: want one of the two", deploymentFlag, commandFlag)
	case deployed:
		flag, apply = deploymentFlag, c.applyDeployment
	case s.Workload != "":
		return fmt.Errorf("--workload: want %s as well", deploymentFlag)
	case s.ServerCommand == "":
		return nil
	}
	if err := apply(s); err != nil {
		return fmt.Errorf("%s: %w", flag, err)
	}
	return nil
}

func (c *Config) applyCommand(s *Sources) error {
	fleet, err := servercmd.ParseFleet(s.ServerCommand, readFile)
	if err != nil {
		return err
	}
	return c.newFleetReader(s, commandFlag, fleet).apply()
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// namesGPU reports whether any pool names a GPU, or a correction does.
func (c *Config) namesGPU() bool {
	return c.Latency.GPU != "" || c.corrected() || slices.ContainsFunc(c.pools(), func(p *pool) bool { return p.Latency.GPU != "" })
}

// takes reports whether the configuration has a use for a key from the command line of an engine.
func (c *Config) takes(key, engine string) bool {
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
	case section == "cluster" && name == "cache": // loads are priced by the bytes of a token
		return c.namesGPU() || c.Engine.KVCacheBytesPerToken != nil
	}
	return section != "latency" || c.namesGPU() && (!c.wrote("latency.model") || c.loader.Takes(c.Latency, name))
}

// undoCommand takes back the keys that the server command of an earlier run set, since a new
// command replaces it.
func (c *Config) undoCommand() {
	if c.command == nil {
		return
	}
	for _, key := range c.command.Keys {
		for _, section := range []string{"engine.speculative", "cluster.prefill", "cluster.decode"} {
			if keys.Within(key, section) {
				key = section
			}
		}
		c.reading.Forget(key)
		c.reset(key)
	}
	if e := c.Latency.Experts; e != nil && *e == (latency.Experts{}) {
		c.Latency.Experts = nil
	}
}

// commandRecord returns the server command for run.json, without the keys that other arguments have
// overridden since, or nil.
func (c *Config) commandRecord() *rundir.ServerCommand {
	if c.command == nil {
		return nil
	}
	record := *c.command
	record.Keys = slices.DeleteFunc(slices.Clone(record.Keys), func(key string) bool {
		_, exists := keys.Lookup(c, key)
		o, written := c.reading.Written(key)
		return !exists || written && o.Dir == "" && !fromFleet(o)
	})
	record.Notes = maps.Clone(record.Notes)
	maps.DeleteFunc(record.Notes, func(key string, _ []string) bool {
		return key != "" && !isAutoscalerNote(key) && !slices.Contains(record.Keys, key)
	})
	return &record
}

// fromFleet reports whether a server's command or a deployment set a key.
func fromFleet(o keys.Origin) bool {
	return strings.HasPrefix(o.At, commandFlag) || strings.HasPrefix(o.At, deploymentFlag)
}

// yieldPools takes back what a fleet has set for single pools under a common key, so that a later
// assignment to that key reaches all pools.
func (c *Config) yieldPools(common string) {
	if c.fleet == nil {
		return
	}
	for _, p := range c.fleet.Pools {
		key := poolKey(p.Role, common)
		if o, written := c.reading.Written(key); key != common && written && fromFleet(o) && c.reading.Wrote(key) {
			c.reading.Forget(key)
			c.reset(key)
		}
	}
}

// blameUnreadFlags adds to a lack of memory the flags of the server command that save some on the real
// server, but that the run does not model.
func (c *Config) blameUnreadFlags(err error) error {
	if _, short := errors.AsType[*capacity.Shortage](err); !short || c.command == nil {
		return err
	}
	var hint string
	for _, name := range c.command.Unmodelled {
		switch {
		case name == "--quantization" && c.Latency.Weights == "":
			hint += "; this --quantization is not modelled, so state its format, as in latency.weights=int4"
		case name == "--cpu-offload-gb", name == "--offload-group-size":
			hint += "; weights in host memory (" + name + ") are not modelled"
		}
	}
	if hint == "" {
		return err
	}
	var p setting.Problems
	for _, e := range setting.All(err) {
		if _, short := errors.AsType[*capacity.Shortage](e); short {
			e.Want += hint
		}
		p.Add(e)
	}
	return p.Err()
}

// commandFindings returns the ways in which the run differs from the server command.
func (c *Config) commandFindings(pools []*pool) (found metrics.Findings) {
	if c.command == nil {
		return nil
	}
	switch names, tuning := strings.Join(c.command.Unmodelled, ", "), len(c.command.Tuning); {
	case names != "" && tuning > 0:
		found.Add("unmodelled_flag", "This run does not model %s of the server command, nor %s of its kernels: check the figures against a replay on that server.", names, human.Plural(tuning, "setting"))
	case names != "":
		found.Add("unmodelled_flag", "This run does not model %s of the server command: check the figures against a replay on that server.", names)
	case tuning > 0:
		found.Add("tuned_kernels", "The server command has %s of kernels, which this run prices as the default ones: correct the times with reprise fit --requests.", human.Plural(tuning, "setting"))
	}
	if slices.Contains(c.command.Unmodelled, "--prefill-context-parallel-size") {
		found.Add("unmodelled_flag", "vLLM's --prefill-context-parallel-size multiplies the GPUs of an instance, so this run's GPU count and cost are too low: multiply them by that size.")
	}
	instances, targets := 0, 0
	for _, p := range pools {
		instances += p.size
		targets = max(targets, p.size*p.Engine.DPSize)
	}
	found.Join(c.fleetRefusals(pools)...)
	notes := c.commandRecord().Notes
	if targets < 2 { // no router has a choice
		delete(notes, servercmd.RouterKey)
	}
	maps.DeleteFunc(notes, func(key string, _ []string) bool { return isAutoscalerNote(key) && scales(pools, key) })
	for _, key := range slices.Sorted(maps.Keys(notes)) {
		for _, note := range notes[key] {
			weight := metrics.Caution
			if slices.Contains(c.command.Routine, note) {
				weight = metrics.Note
			}
			found.AddAtMost(weight, "deployment_reading", "%s", note)
		}
	}
	if n := c.command.Replicas; n > 1 && n != instances {
		found.Add("server_replicas", "The server command starts %d data-parallel replicas, each an instance, but the run has %d in all: count the replicas of all servers, and leave the flag out.", n, instances)
	}
	return found
}
