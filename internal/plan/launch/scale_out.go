package launch

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// HiddenPrompts returns the prompts that a pool's simulated router would not see on real servers without
// [servercmd.ScaleOutFlag]. userCommand may be nil.
func HiddenPrompts(pool *simulate.Pool, userCommand *servercmd.Command) servercmd.HiddenPrompts {
	if pool.Engine.Backend != "vllm" || !fleetcmd.AsksForTokens(pool.Router) {
		return servercmd.HidesNone
	}
	return servercmd.HiddenWithoutScaleOut(Release(pool, userCommand))
}

// Release returns the release on which a script starts a pool. userCommand may be nil. The version of its image decides
// before that of the rules, which also stand for older releases.
func Release(pool *simulate.Pool, userCommand *servercmd.Command) releases.Engine {
	engine := releases.Engine{Version: pool.Facts.Version, Rules: pool.Engine.Rules}
	if userCommand != nil && userCommand.Engine() == pool.Engine.Backend {
		engine.Version = cmp.Or(userCommand.Version, engine.Version)
	}
	return engine
}

// enableScaleOut lets the router of a bucket see the prompts, as it does in the simulation. gateway is its program.
func (w *scriptWriter) enableScaleOut(bucket int, gateway string) {
	for i := range w.Plan.Pools {
		pool := w.Plan.Pools[i]
		pool.Router.Gateway = gateway // the script may start another program than the simulated one
		isBehindVLLMRouter := int(pool.Bucket) == bucket && gateway == routing.VLLMRouter
		if !isBehindVLLMRouter || HiddenPrompts(&pool, w.Pools[i].Own.Command) == servercmd.HidesNone {
			continue
		}

		w.poolCommands[i].EnableScaleOut()
		if i == 0 {
			w.standaloneCommand.EnableScaleOut()
		}

		w.ScaleOut = "--" + servercmd.ScaleOutFlag + " " + servercmd.ScaleOutEffect + "."
		w.fleetNotes = lists.AppendMissing(w.fleetNotes, w.ScaleOut)
	}
}
