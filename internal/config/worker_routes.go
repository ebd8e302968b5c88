package config

import (
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// WorkerRoutes returns what routers get from the server that the user's command starts, and no routes without a command.
func (c *Config) WorkerRoutes() servercmd.WorkerRoutes {
	if c.userServers.fleet == nil {
		return servercmd.WorkerRoutes{}
	}

	command := c.userServers.fleet.Pools[0].Command()
	engine := releases.Engine{Version: c.serverSync().versionOf(command), Rules: c.Plan().Pools[0].Engine.Rules}
	return command.WorkerRoutes(engine)
}
