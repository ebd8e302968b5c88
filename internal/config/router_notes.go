package config

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// noteRouter adds notes on what the run assumes about the fleet's own router, which is simulated in the given mode.
func (r *fleetReader) noteRouter(mode string) {
	router := r.fleet.Router

	// If an argument restates the mode, notes under the router's key would be dropped, so they go under "".
	noteKey := textIf(!r.isOverridden(servercmd.RouterKey), servercmd.RouterKey)
	if hidden := router.HiddenFlags(); hidden != nil {
		r.addNote(noteKey,
			"The command of %s takes words from %s, which has no value here: if that holds flags, write them out.",
			router.Name(), servercmd.NameVariables(hidden))
	}

	const oneRouter = "The deployment has %d replicas of %s, but the run simulates one router."
	tracksLoad := !slices.Contains([]string{"round_robin", "random", "session_affinity"}, mode)
	switch replicas := r.fleet.RouterReplicas; {
	case replicas > 1 && tracksLoad:
		r.addNote(noteKey,
			oneRouter+" Unless the replicas synchronize, each sees only its own requests, so expect a less even load.",
			replicas, router.Name())
	case replicas > 1:
		r.addRoutineNote(noteKey, oneRouter, replicas, router.Name())
	}
}

// noteReach adds a note if the fleet's own router cannot apply its mode to all that the run lets it choose among.
func (r *fleetReader) noteReach(serverPool *servercmd.Pool, mode string) {
	router, command := r.fleet.Router, serverPool.Command()
	engine := releases.Engine{
		Version: cmp.Or(command.Version, r.config.userServers.Version),
		Rules:   r.finalConfig.Engine.Rules,
	}

	pool := router.SGLangPool(serverPool.Role, command, engine)
	if shortfall := pool.Shortfall(mode); shortfall != "" {
		r.addNote(textIf(!r.isOverridden(servercmd.RouterKey), servercmd.RouterKey),
			"The run follows your router's policy, but %s%s.",
			shortfall, advice.On(servercmd.RouterKey, "compare with --router %s", pool.RealMode(mode)).Tail())
	}

	if flag := router.RanksFlag(command.Ranks()); flag != "" && !pool.HidesRanks() {
		r.addNote("", "The run lets the router choose among each server's data-parallel ranks, but %s does so only with %s: without it, expect fewer cache hits.",
			router.Name(), flag)
	}
}

// kvEventFindings warns if the simulated KV router relies on events that Dynamo's workers do not publish. Up to Dynamo
// 1.0, vLLM workers published the events by default (create_kv_events_config; Dynamo's pull request 7591).
func (s serverKeySync) kvEventFindings(pools []*pool) (findings metrics.Findings) {
	if s.fleet == nil || s.fleet.Router.IgnoresKVEvents() || !slices.ContainsFunc(pools, (*pool).routesByKVEvents) {
		return nil
	}

	if worker := s.fleet.Pools[0].Command(); worker.LacksKVEvents() {
		findings.Add("deployment_reading",
			"The run assumes that the workers publish KV events, but no --kv-events-config enables them. "+
				"Without that, the KV router of Dynamo%s cannot see what they have cached, so expect fewer cache hits.",
			textIf(worker.Engine() == "vllm", " 1.1 or later"))
	}
	return findings
}

// routesByKVEvents reports whether KV events can change where the pool's requests go.
func (p *pool) routesByKVEvents() bool {
	router := &p.Cluster.Router
	creditsHits := router.Mode == "kv_router" && router.OverlapScoreCredit > 0 && p.role != metrics.DecodePool
	return creditsHits && p.routerHasChoice() && p.Engine.EnablePrefixCaching
}

// routerHasChoice reports whether the pool has several ranks, or an autoscaler that may add some.
func (p *pool) routerHasChoice() bool {
	return p.numInstances*p.Engine.DPSize > 1 || p.Cluster.Scaling.Policy != fleet.None
}
