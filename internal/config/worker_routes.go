package config

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// WorkerRoutes returns what routers get from the server that the user's command starts, and no routes without a command.
func (c *Config) WorkerRoutes() servercmd.WorkerRoutes {
	if c.userServers.fleet == nil {
		return servercmd.WorkerRoutes{}
	}

	command, pool := c.userServers.fleet.Pools[0].Command(), &c.Plan().Pools[0]
	return command.WorkerRoutes(releases.Engine{Version: cmp.Or(command.Version, pool.Facts.Version), Rules: pool.Engine.Rules})
}
