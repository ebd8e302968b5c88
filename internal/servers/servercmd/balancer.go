package servercmd

import (
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/routing"
)

// RouterKey is the key of a router's mode.
const RouterKey = "cluster.router.mode"

// BalancesRanks reports whether the command starts vLLM with one address for several data-parallel ranks.
func (c *Command) BalancesRanks() bool {
	external := c.values["data-parallel-rank"] != "" || slices.ContainsFunc([]string{"external-lb", "hybrid-lb", "multi-port-external-lb"},
		func(mode string) bool { return c.values["data-parallel-"+mode] == "true" })
	return c.server == vllm && c.Ranks() > 1 && !external
}

// Balancer returns the keys under cluster.router for a command that [Command.BalancesRanks] and starts
// so many independent engines.
func (c *Command) Balancer(engines int) []Setting {
	const ranks, clients = "--data-parallel-size", "api-server-count"
	all := []Setting{{ranks, RouterKey, routing.VLLMDP}, {ranks, "cluster.router.instances_per_server", strconv.Itoa(engines)}}
	if n, err := strconv.Atoi(c.values[clients]); err == nil && n > 0 {
		all = append(all, Setting{"--" + clients, "cluster.router.api_server_count", strconv.Itoa(n)})
	}
	return all
}
