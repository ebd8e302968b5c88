package recommend

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// The flag that shows vllm-router the prompts also lets any client abort the requests of others. So an edit gives it only
// to servers that require an API key, and otherwise leaves the choice to the user.

var enableScaleOut = servercmd.Change{Name: servercmd.ScaleOutFlag, Option: "--" + servercmd.ScaleOutFlag}

// hiddenPrompts returns the prompts that the servers of the files' i-th pool would hide from the best fleet's router.
func (e *deploymentEditor) hiddenPrompts(i int) servercmd.HiddenPrompts {
	pool, userPool := &e.best.Plan.Pools[i], e.files.Pools[i]
	routerHasChoice := pool.Instances*pool.Engine.DPSize > 1 || pool.Scaling.Policy != fleet.None || e.scope.TunesAutoscaler
	if !routerHasChoice || !userPool.Command().LacksScaleOut() || e.files.Router.NeverAsksForTokens(userPool.Role) {
		return servercmd.HidesNone
	}
	return launch.HiddenPrompts(pool, userPool.Command())
}

// requiresKey reports whether all servers of the files' i-th pool require an API key.
func (e *deploymentEditor) requiresKey(i int) bool {
	isOpen := func(c *servercmd.Command) bool { return !c.Follows() && !c.RequiresKey() }
	return !slices.ContainsFunc(e.files.Pools[i].Commands, isOpen)
}

// describeScaleOutStep returns the manual step for the servers of a deployment that need the flag and require no key, or
// "". It runs the best fleet without that step.
func describeScaleOutStep(ctx context.Context, scope *space.Scope, best *sweep.Point) (string, error) {
	editor := &deploymentEditor{scope: scope, files: scope.Base.Deployment(), best: best}
	if editor.files == nil || !editor.hasSamePools() {
		return "", nil
	}

	var hidden servercmd.HiddenPrompts
	var roles []string
	var byLoad []keys.Assignment
	for i, section := range best.Sections {
		if editor.hiddenPrompts(i) != servercmd.HidesNone && !editor.requiresKey(i) {
			hidden = editor.hiddenPrompts(i)
			roles = append(roles, editor.files.Pools[i].Role)
			byLoad = append(byLoad, space.Assign(tunable.PoolKey(section, tunable.Router), "least_loaded"))
		}
	}
	if byLoad == nil {
		return "", nil
	}

	point, err := scope.Vary(best.Base, byLoad...)
	if err != nil {
		return "", err
	}
	trial, err := scope.Lab.Run(ctx, point, false)
	if err != nil {
		return "", err
	}

	servers := human.Join(" ", strings.Join(roles, " and "), "servers")
	step := fmt.Sprintf("add %s to the %s, for which the files show no key: it %s. Without it, %s are routed by load",
		enableScaleOut.Option, servers, servercmd.ScaleOutEffect, hidden)
	if trial.Status == study.OK {
		target := &scope.Lab.Target
		result := trial.ResultUnder(target)
		step += ", which for such traffic gives " + result.Describe(target.SLA, "an SLO attainment of ", "")
	}
	return step, nil
}
