package fleetcmd

import (
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// SGLangPool is a pool of SGLang servers behind a gateway. SGLang has changed what its gateways rely on, so they do not
// follow every policy.
type SGLangPool struct {
	Gateway string // a value of cluster.router.gateway
	Role    string
	Ranks   int // data-parallel ranks of each server
	Engine  releases.Engine
}

// HidesLoads reports whether power_of_two routes at random. sglang-router 0.3.2 polls /get_load, which SGLang lost in
// 0.5.21, and then gives every server the load -1 (core/worker_manager.rs).
func (p SGLangPool) HidesLoads() bool {
	return p.Gateway == routing.SGLangRouter && !p.Engine.Simulated().IsBefore(0, 5, 21)
}

// HidesRanks reports whether each server chooses among its ranks by itself, with or without --dp-aware.
//
//   - sglang-router 0.3.2 names no rank to a pair of pools (routers/http/pd_router.rs). It counts ranks by dp_size, which
//     from SGLang 0.5.22 leaves out those of attention DP, and then names rank 0 in every request.
//   - smg 1.13 sends routed_dp_rank to a pair. To one pool it sends data_parallel_rank, as sglang-router does, which
//     SGLang 1.0 no longer reads (entrypoints/openai/protocol.py of 1.0.2).
func (p SGLangPool) HidesRanks() bool {
	switch release := p.Engine.Simulated(); {
	case p.Ranks <= 1:
		return false
	case p.Gateway == routing.SGLangRouter:
		return p.Role != "" || !release.IsBefore(0, 5, 22)
	case p.Gateway == routing.SMG:
		return p.Role == "" && !release.IsBefore(1, 0)
	}
	return false
}

// RealMode returns the mode that the pool can follow in place of another, or that mode itself. A prefill server takes
// its rank from a random number of the request, and other servers take their ranks in turn (load_balance_method in
// arg_groups/serving_hook.py).
func (p SGLangPool) RealMode(mode string) string {
	switch {
	case !HasPolicy(mode), mode == random:
		return mode
	case p.HidesRanks() && p.Role == servercmd.Prefill:
		return random
	case p.HidesRanks():
		return roundRobin
	case p.HidesLoads() && mode == LoadPolicy:
		return random
	}
	return mode
}

// Shortfall returns a clause that says why the pool does not follow a mode, or "" if it does.
func (p SGLangPool) Shortfall(mode string) string {
	if p.RealMode(mode) == mode {
		return ""
	}

	name := gatewayProgram(p.Gateway).name
	if p.HidesRanks() {
		return name + " cannot address the data-parallel ranks of these SGLang servers, so " + mode + " chooses only among servers"
	}
	return name + " cannot read the loads of SGLang 0.5.21 or later, so " + mode + " routes at random"
}

// SGLangPool returns a pool of the user's servers behind this router. It is zero, and so follows every mode, for
// another engine.
func (r *Router) SGLangPool(role string, command *servercmd.Command, engine releases.Engine) SGLangPool {
	if command.Engine() != "sglang" {
		return SGLangPool{}
	}
	return SGLangPool{Gateway: r.program.gateway, Role: role, Ranks: command.Ranks(), Engine: engine}
}

// GatewayFor returns the gateway that a script starts for pools of an engine, unless the rules of another are simulated.
// The router is the user's, and may be nil.
func (r *Router) GatewayFor(engine string, isPair bool) string {
	if r != nil && r.program.gateway != "" && (!isPair || gateways[r.program.gateway].engine == engine) {
		return r.program.gateway
	}
	return Gateway(engine)
}
