package recommend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// deploymentEditor turns the best fleet into targets for the pools of a deployment.
type deploymentEditor struct {
	scope       *space.Scope
	files       *manifest.Deployment
	best        *sweep.Point
	manualSteps []string

	replacesRouter bool
}

// editDeployment changes the question's deployment, if there is one, into the best fleet.
func editDeployment(scope *space.Scope, best *search.Outcome, answer *Answer) (findings metrics.Findings) {
	editor := &deploymentEditor{scope: scope, files: scope.Base.Deployment(), best: best.Point}
	if editor.files == nil {
		return nil
	}
	if answer.keepsToday() {
		edit := editor.files.Unchanged()
		answer.Edited = edit.Text
		answer.Deployment = describeEdit(editor.files, edit)
		return nil
	}

	// The files can be edited only if the pools and the engine stay. Otherwise the user must start new servers.
	var targets []manifest.Target
	if editor.hasSamePools() {
		for i := range editor.files.Pools {
			t, err := editor.buildTarget(i)
			targets = append(targets, answer.withAutoscaler(t))
			answer.NotEdited = cmp.Or(answer.NotEdited, err)
		}
	} else {
		for i := range editor.best.Plan.Pools {
			p := &editor.best.Plan.Pools[i]
			editor.addManualStep("start %s of %s as the pool %q, with the command in %s",
				human.Counted(p.Instances, "server"), p.Engine.Backend, cmp.Or(p.Name, "all"), study.LaunchFile)
		}
	}

	for i := range editor.best.Plan.Pools {
		if step := checkpointStep(scope.Base, editor.best, i); step != "" {
			editor.addManualStep("%s", step)
		}
	}
	if answer.scaleOutStep != "" {
		editor.addManualStep("%s", answer.scaleOutStep)
	}
	if r := editor.files.Router; r != nil && r.Outgrown(best.InFlight()) != "" {
		editor.addManualStep("%s", r.Outgrown(best.InFlight()))
	}

	edit, err := editor.files.Edit(targets, editor.manualSteps...)
	answer.NotEdited = cmp.Or(answer.NotEdited, err)
	if answer.NotEdited == nil {
		answer.Edited = edit.Text
	}

	answer.Deployment = describeEdit(editor.files, edit)
	answer.Deployment.KeepsRouter = editor.files.Router != nil && editor.hasSamePools() && !editor.replacesRouter
	if n := len(edit.ByHand); n > 0 {
		findings.Add("edit_by_hand",
			"Changing values is not enough to turn your deployment into the recommended fleet. You also need %s by hand.",
			human.Counted(n, "step"))
	}
	return findings
}

func describeEdit(files *manifest.Deployment, edit *manifest.Edit) *study.Edit {
	return &study.Edit{
		Files:   files.Files(),
		Lines:   edit.Lines,
		Changes: append([]string{}, edit.Changes...),
		ByHand:  append([]string{}, edit.ByHand...),
	}
}

func (e *deploymentEditor) addManualStep(format string, args ...any) {
	e.manualSteps = lists.AppendMissing(e.manualSteps, fmt.Sprintf(format, args...))
}

// hasSamePools reports whether the best fleet has the pools and the engine of the files.
func (e *deploymentEditor) hasSamePools() bool {
	plan := e.best.Plan
	return len(plan.Buckets) == 1 &&
		slices.EqualFunc(plan.Pools, e.files.Pools, func(p simulate.Pool, userPool servercmd.Pool) bool {
			return p.Engine.Backend == userPool.Command().Engine()
		})
}

// buildTarget returns what the i-th pool of the files must become.
func (e *deploymentEditor) buildTarget(i int) (manifest.Target, error) {
	pool := &e.best.Plan.Pools[i]
	userPool := e.files.Pools[i]
	site := e.files.Sites[i]

	var model *arch.Model
	target := manifest.Target{Servers: pool.Instances, Simulated: pool.GPU, Needs: pool.Needs()}
	if pool.Sharded != nil {
		model = pool.Checkpoint()

		// Unless the files name a GPU or the search has chosen one, the GPU only describes the user's nodes.
		if site.GPU != "" ||
			len(e.scope.GPUs) > 1 ||
			slices.Concat(e.scope.Axes, e.scope.Also).Sets(e.scope.Fixed, tunable.GPU) {
			target.GPU = pool.GPUName()
		}
	}

	if served, err := e.scope.Base.Loader().Model(userPool.Command().Model()); err == nil &&
		model != nil && served.Name != model.Name {
		e.addManualStep("serve the model %s", model.Name)
	}

	current, err := userPool.Translate(model)
	if err != nil {
		return target, err
	}

	engines := e.chooseEngineCount(i, current.Replicas)
	target.Servers = (pool.Instances + engines - 1) / engines
	settings := space.PoolSettings(e.best.Base, e.best.Sections[i])
	addAdapterCount(settings, e.scope, e.best.Plan)
	launch.AdaptToEngineFlags(e.best.Plan, pool, userPool.Role, settings)
	if cache := &e.best.Plan.Cache; pool.Role != metrics.DecodePool {
		target.HostGiB = float64(engines) * max(cache.L1GiB, pool.HostGiB(cache))
	}

	e.addRouterSteps(i, engines, settings)
	maps.DeleteFunc(settings, func(key string, _ json.RawMessage) bool {
		return strings.HasPrefix(key, "cluster.router.")
	})

	// A setting that equals the default of the user's engine version needs no new flag in the files.
	atDefault := e.scope.AtEngineDefault(e.best, i)
	version := cmp.Or(userPool.Command().Version, pool.Facts.Version)
	if utilization, differs := servercmd.EarlierMemoryUtilization(pool.Engine.Backend, version); differs &&
		string(settings[utilization.Key]) == utilization.Value {
		atDefault = append(atDefault, utilization.Key)
	}
	if caching, isOff := servercmd.EarlierCaching(pool.Engine.Backend, version, model); isOff &&
		!pool.Engine.EnablePrefixCaching {
		atDefault = append(atDefault, caching.Key)
	}
	for _, key := range atDefault {
		if !slices.ContainsFunc(current.Settings, func(s servercmd.Setting) bool { return s.Key == key }) {
			delete(settings, key)
		}
	}

	revision, err := userPool.Command().Changes(model, settings, engines)
	target.Changes = revision.Changes
	if e.hiddenPrompts(i) != servercmd.HidesNone && e.requiresKey(i) {
		target.Changes = append(target.Changes, enableScaleOut)
	}

	for _, key := range revision.Flagless {
		// Some keys only describe the servers to the simulator, so the user has nothing to set for them.
		isFixedLatency := strings.HasPrefix(key, "latency.") &&
			!slices.Concat(e.scope.Axes, e.scope.Also).Sets(e.scope.Fixed, key)
		describesRun := isFixedLatency || key == tunable.GPU || strings.HasPrefix(key, "engine.speculative.acceptance")
		if !describesRun && string(settings[key]) != "0" && !e.isAlreadySet(i, key, settings[key]) {
			e.addManualStep("give the servers what %s=%s stands for, since no flag sets it",
				key, space.Unquoted(settings[key]))
		}
	}
	return target, err
}

// isAlreadySet reports whether today's deployment already has a value for a key in the i-th pool,
// such as the size of its store.
func (e *deploymentEditor) isAlreadySet(i int, key string, value json.RawMessage) bool {
	today, err := e.scope.Base.AsDeployed()
	return err == nil &&
		string(space.PoolSettings(today, e.best.Sections[i])[key]) == string(value)
}

// chooseEngineCount returns how many independent engines each server of the i-th pool starts after the edit. A server
// in one pod keeps currentEngines if that count divides the instances and the pod holds their GPUs, and otherwise gets
// 1. A server across several pods always keeps its count,
// with a manual step if the count does not divide the instances.
func (e *deploymentEditor) chooseEngineCount(i, currentEngines int) int {
	p, site := &e.best.Plan.Pools[i], e.files.Sites[i]
	switch divides := p.Instances%currentEngines == 0; {
	case site.Pods > 1 && !divides:
		e.addManualStep("the answer has %s, but each server starts %d across its pods, so the file has more",
			human.Counted(p.Instances, "instance"), currentEngines)
	case site.Pods == 1 && (!divides || !site.Holds(p.GPU, currentEngines*int(p.GPUs()))):
		return 1
	}
	return currentEngines
}

// pickerSettings returns the keys that the endpoint picker's configuration gives the i-th pool, with today's values.
func (e *deploymentEditor) pickerSettings(i int) map[string]string {
	if e.files.Picker == nil {
		return nil
	}
	today, err := e.scope.Base.AsDeployed()
	if err != nil {
		return nil
	}

	todaysSettings := space.PoolSettings(today, e.best.Sections[i])
	valueByKey := map[string]string{}
	for _, s := range e.files.Picker.SettingsByPool[i] {
		valueByKey[s.Key] = space.Unquoted(todaysSettings[s.Key])
	}
	return valueByKey
}

// addRouterSteps adds the manual steps that give the i-th pool the best fleet's router, whose keys are in settings.
// engines is the number of engines per server. It may delete the keys of vLLM's own balancer from settings.
func (e *deploymentEditor) addRouterSteps(i, engines int, settings map[string]json.RawMessage) {
	pool, role := &e.best.Plan.Pools[i], e.files.Pools[i].Role
	current := map[string]string{tunable.Router: "random"}
	if r := e.files.Router; r != nil {
		t, untranslatable := r.Translate(role)
		if untranslatable != nil { // the user has said which router to simulate in its place
			return
		}
		for _, s := range t.Settings {
			current[s.Key] = s.Value
		}
	}
	maps.Copy(current, e.pickerSettings(i))

	// A single rank needs no router.
	if pool.Instances*pool.Engine.DPSize == 1 {
		return
	}

	poolLabel := strings.TrimSpace(role + " servers")
	if e.files.Router == nil && pool.Router.Mode == routing.VLLMDP {
		if pool.Router.InstancesPerServer > engines { // the edit has separated the ranks that vLLM balanced
			e.addManualStep("put the router least_loaded in front of the %s, in place of vLLM's own balancer",
				poolLabel)
		}
		return
	}

	for _, s := range e.files.Pools[i].Command().Balancer(engines) { // only vLLM's own balancer has these keys
		delete(settings, s.Key)
	}

	if pool.Router.Mode != current[tunable.Router] {
		e.replacesRouter = true
		e.addManualStep("put the router %s in front of the %s", pool.Router.Mode, poolLabel)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if value := space.Unquoted(settings[key]); strings.HasPrefix(key, "cluster.router.") &&
			key != tunable.Router && value != current[key] {
			e.addManualStep("give the router of the %s %s=%s",
				poolLabel, strings.TrimPrefix(key, "cluster.router."), value)
		}
	}
}
