package recommend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/launch"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// editor turns the best fleet into targets for the pools of a deployment.
type editor struct {
	scope  *space.Scope
	files  *manifest.Deployment
	best   *sweep.Point
	byHand []string

	replacesRouter bool
}

// editDeployment changes the question's deployment, if there is one, into the best fleet.
func editDeployment(s *space.Scope, best *search.Outcome, a *Answer) (found metrics.Findings) {
	e := &editor{scope: s, files: s.Base.Deployment(), best: best.Point}
	if e.files == nil {
		return nil
	}
	var targets []manifest.Target
	if e.sameKind() {
		for i := range e.files.Pools {
			t, err := e.target(i)
			targets = append(targets, t)
			a.NotEdited = cmp.Or(a.NotEdited, err)
		}
	} else {
		for i := range e.best.Plan.Pools {
			p := &e.best.Plan.Pools[i]
			e.step("start %s of %s as the pool %q, with the command in %s", human.Plural(p.Instances, "server"), p.Engine.Backend, cmp.Or(p.Name, "all"), study.LaunchFile)
		}
	}
	for i := range e.best.Plan.Pools {
		if other := otherCheckpoint(s.Base, e.best, i); other != "" {
			e.step("%s", other)
		}
	}
	if r := e.files.Router; r != nil && r.Outgrown(best.InFlight()) != "" {
		e.step("%s", r.Outgrown(best.InFlight()))
	}
	edit, err := e.files.Edit(targets, e.byHand...)
	a.NotEdited = cmp.Or(a.NotEdited, err)
	if a.NotEdited == nil {
		a.Edited = edit.Text
	}
	a.Deployment = &study.Edit{
		Files: e.files.Files(), Lines: edit.Lines,
		Changes: append([]string{}, edit.Changes...), ByHand: append([]string{}, edit.ByHand...),
	}
	a.Deployment.KeepsRouter = e.files.Router != nil && e.sameKind() && !e.replacesRouter
	if n := len(edit.ByHand); n > 0 {
		found.Add("edit_by_hand", "Changing values is not enough to turn your deployment into the recommended fleet: take the %s by hand too.", human.Plural(n, "step"))
	}
	return found
}

func (e *editor) step(format string, args ...any) {
	e.byHand = lists.AppendMissing(e.byHand, fmt.Sprintf(format, args...))
}

// sameKind reports whether the best fleet has the pools and the engine of the files.
func (e *editor) sameKind() bool {
	plan := e.best.Plan
	return len(plan.Buckets) == 1 && slices.EqualFunc(plan.Pools, e.files.Pools, func(p run.Pool, own servercmd.Pool) bool {
		return p.Engine.Backend == own.Command().Engine()
	})
}

// target returns what the i-th pool of the files must become.
func (e *editor) target(i int) (manifest.Target, error) {
	p := &e.best.Plan.Pools[i]
	own := e.files.Pools[i]
	site := e.files.Sites[i]
	var model *arch.Model
	t := manifest.Target{Servers: p.Instances, Simulated: p.GPU, Needs: p.Needs()}
	if p.Sharded != nil {
		model = p.Checkpoint()
		if site.GPU != "" || len(e.scope.GPUs) > 1 || slices.Concat(e.scope.Axes, e.scope.Also).Sets(e.scope.Fixed, tunable.GPU) { // otherwise the user only described the nodes
			t.GPU = p.GPUName()
		}
	}
	if served, err := e.scope.Base.Loader().Model(own.Command().Model()); err == nil && model != nil && served.Name != model.Name {
		e.step("serve the model %s", model.Name)
	}
	has, err := own.Translate(model)
	if err != nil {
		return t, err
	}
	engines := e.engines(i, has.Replicas)
	t.Servers = (p.Instances + engines - 1) / engines
	settings := space.PoolSettings(e.best.Base, e.best.Sections[i])
	launch.SpellOut(e.best.Plan, p, own.Role, settings)
	if cache := &e.best.Plan.Cache; p.Role != metrics.DecodePool {
		t.HostGiB = float64(engines) * max(cache.L1GiB, p.HostGiB(cache))
	}
	e.router(i, engines, settings)
	maps.DeleteFunc(settings, func(key string, _ json.RawMessage) bool { return strings.HasPrefix(key, "cluster.router.") })
	atDefault := e.scope.AtEngineDefault(e.best, i)
	if share, differs := servercmd.EarlierShare(p.Engine.Backend, own.Command().Version); differs && string(settings[share.Key]) == share.Value {
		atDefault = append(atDefault, share.Key)
	}
	if caching, isOff := servercmd.EarlierCaching(p.Engine.Backend, own.Command().Version, model); isOff && !p.Engine.EnablePrefixCaching {
		atDefault = append(atDefault, caching.Key)
	}
	for _, key := range atDefault { // the files need no new flag for these
		if !slices.ContainsFunc(has.Settings, func(s servercmd.Setting) bool { return s.Key == key }) {
			delete(settings, key)
		}
	}
	revision, err := own.Command().Changes(model, settings, engines)
	t.Changes = revision.Changes
	for _, key := range revision.Flagless {
		// Some keys only describe the servers to the simulator, so the user has nothing to set for them.
		isFixedLatency := strings.HasPrefix(key, "latency.") && !slices.Concat(e.scope.Axes, e.scope.Also).Sets(e.scope.Fixed, key)
		describesRun := isFixedLatency || key == tunable.GPU || strings.HasPrefix(key, "engine.speculative.acceptance")
		if !describesRun && string(settings[key]) != "0" && !e.hasToday(i, key, settings[key]) {
			e.step("give the servers what %s=%s stands for, since no flag sets it", key, space.Unquoted(settings[key]))
		}
	}
	return t, err
}

// hasToday reports whether the user has said that the i-th pool has a value already, such as the size of its store.
func (e *editor) hasToday(i int, key string, value json.RawMessage) bool {
	today, err := e.scope.Base.AsDeployed()
	return err == nil && string(space.PoolSettings(today, e.best.Sections[i])[key]) == string(value)
}

// engines returns how many independent engines each server of a pool starts from now on. A server keeps
// those that it has if the instances and the GPUs still divide so.
func (e *editor) engines(i, today int) int {
	p, site := &e.best.Plan.Pools[i], e.files.Sites[i]
	switch divides := p.Instances%today == 0; {
	case site.Pods > 1 && !divides:
		e.step("the answer has %s, but each server starts %d across its pods, so the file has more", human.Plural(p.Instances, "instance"), today)
	case site.Pods == 1 && (!divides || !site.Holds(p.GPU, today*int(p.GPUs()))):
		return 1
	}
	return today
}

// router adds the steps that give a pool the best fleet's router, whose keys are among settings. Each server
// starts so many engines.
func (e *editor) router(i, engines int, settings map[string]json.RawMessage) {
	p, role := &e.best.Plan.Pools[i], e.files.Pools[i].Role
	has := map[string]string{tunable.Router: "random"}
	if r := e.files.Router; r != nil {
		t, gap := r.Translate(role)
		if gap != nil { // the user has said what stands for it
			return
		}
		for _, s := range t.Settings {
			has[s.Key] = s.Value
		}
	}
	if p.Instances*p.Engine.DPSize == 1 {
		return
	}
	pool := strings.TrimSpace(role + " servers")
	if e.files.Router == nil && p.Router.Mode == routing.VLLMDP {
		if p.Router.InstancesPerServer > engines { // the edit has parted the ranks that vLLM balanced
			e.step("put the router least_loaded in front of the %s, in place of vLLM's own balancer", pool)
		}
		return
	}
	for _, s := range e.files.Pools[i].Command().Balancer(engines) { // only vLLM's own balancer has these keys
		delete(settings, s.Key)
	}
	if p.Router.Mode != has[tunable.Router] {
		e.replacesRouter = true
		e.step("put the router %s in front of the %s", p.Router.Mode, pool)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if value := space.Unquoted(settings[key]); strings.HasPrefix(key, "cluster.router.") && key != tunable.Router && value != has[key] {
			e.step("give the router of the %s %s=%s", pool, strings.TrimPrefix(key, "cluster.router."), value)
		}
	}
}
