package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/servercmd"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

const commandFlag = "--server-command"

// ServedName returns the name under which the server of [Sources].ServerCommand offers its model, or "".
func (c *Config) ServedName() string { return c.servedName }

// applyCommand sets the keys that the server's command line stands for. It runs before the other
// arguments, which override it.
func (c *Config) applyCommand(s *Sources) error {
	command, err := servercmd.Parse(s.ServerCommand, readFile)
	if err != nil {
		return err
	}
	c.undoCommand()
	// The meaning of some flags depends on the engine, GPU and model that the run ends up with.
	final := new(keys.Copy(*c))
	final.reading = c.reading.Fork(final)
	final.Engine.Backend, final.Latency.ModelName = command.Engine(), cmp.Or(command.Model(), final.Latency.ModelName)
	final.applyArguments(s)
	if final.namesGPU() && final.Latency.ModelName == "" {
		return errors.New("it names no model, or only by a variable: want --model as well")
	}
	model, _ := c.loader.Model(final.Latency.ModelName) // Resolve reports an unknown one
	t, err := command.Translate(model)
	if err != nil {
		return err
	}
	c.servedName, c.command = command.ServedName(), &rundir.ServerCommand{Unmodelled: t.Unmodelled}
	if t.Replicas > 1 {
		c.command.Replicas = t.Replicas
		if k := &final.Cluster; k.NumInstances == nil && k.Buckets == nil && !k.paired() {
			t.Settings = append(t.Settings, servercmd.Setting{Flag: "--data-parallel-size", Key: "cluster.num_instances", Value: fmt.Sprint(t.Replicas)})
		}
	}
	for _, set := range t.Settings {
		switch {
		case final.takes(set.Key, command.Engine()):
			c.reading.SetBy(commandFlag+" "+set.Flag, set.Key+"="+set.Value)
			c.command.Keys = append(c.command.Keys, set.Key)
		case set.Key != "latency.model_name": // without a GPU, the run says that it stands for none
			c.command.Unmodelled = append(c.command.Unmodelled, set.Flag)
		}
	}
	c.command.Keys, c.command.Unmodelled = sortedSet(c.command.Keys), sortedSet(c.command.Unmodelled)
	return nil
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// namesGPU reports whether any pool names a GPU.
func (c *Config) namesGPU() bool {
	return c.Latency.GPU != "" || slices.ContainsFunc(c.pools(), func(p *pool) bool { return p.Latency.GPU != "" })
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
	case key == "engine.max_num_batched_tokens":
		return c.Engine.Backend != "sglang"
	case section == "cluster" && name == "cache": // loads are priced by the bytes of a token
		return c.namesGPU() || c.Engine.KVCacheBytesPerToken != nil
	}
	return section != "latency" || c.namesGPU() && (!c.wrote("latency.model") || latency.Takes(c.Latency.Model, name))
}

// undoCommand takes back the keys that the server command of an earlier run set, since a new
// command replaces it.
func (c *Config) undoCommand() {
	if c.command == nil {
		return
	}
	for _, key := range c.command.Keys {
		if keys.Within(key, "engine.speculative") {
			key = "engine.speculative"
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
		return !exists || written && o.Dir == "" && !strings.HasPrefix(o.At, commandFlag)
	})
	return &record
}

// commandFindings returns the ways in which the run differs from the server command.
func (c *Config) commandFindings(pools []*pool) (found metrics.Findings) {
	if c.command == nil {
		return nil
	}
	if names := c.command.Unmodelled; len(names) > 0 {
		found.Add("unmodelled_flag", "This run does not model %s of the server command: check the figures against a replay on that server.", strings.Join(names, ", "))
	}
	instances := 0
	for _, p := range pools {
		instances += p.size
		if s := p.Engine.Speculative; s != nil && s.Acceptance.Rates == nil && !s.Acceptance.Recorded {
			found.Add("assumed_acceptance", "The server command does not say how many drafts are accepted, so the run assumes 85 %% of the first, 30 %% of the second and no others: set engine.speculative.acceptance.")
		}
	}
	if n := c.command.Replicas; n > 1 && n != instances {
		found.Add("server_replicas", "The server command starts %d data-parallel replicas, each an instance, but the run has %d in all: count the replicas of all servers, and leave the flag out.", n, instances)
	}
	return found
}
