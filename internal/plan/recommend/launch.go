package recommend

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/precision"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
)

// Config returns config.yaml for a folder: the best fleet, with the trace and the targets. It is nil
// without a best fleet.
func (a *Answer) Config(dir string) []byte { return a.fileOfBest((*sweep.Point).ConfigFile, dir) }

// LongerRun returns longer-run.yaml for a folder, or nil unless the search has repeated its trace.
func (a *Answer) LongerRun(dir string) []byte { return a.fileOfBest((*sweep.Point).LongerRunFile, dir) }

func (a *Answer) fileOfBest(fileOf func(*sweep.Point, *config.Base, string) []byte, dir string) []byte {
	point, trial := a.recommendedRun()
	if point == nil {
		return nil
	}

	// This assignment is always valid.
	base, _ := withoutOverridden(point).With(space.Assign(sweep.Attain, a.Target.Attain))
	file := fileOf(point, a.lengths.ForFile(base, trial, 1), dir)
	if file == nil {
		return nil
	}

	text := launch.Comment(a.Best.System)
	switch {
	case a.keepsToday():
		text += launch.Comment(study.LaunchFile + " starts that fixed fleet. This file has today's deployment with its autoscaler.")
	case a.autoscaled != nil:
		text += launch.Comment(study.LaunchFile + " starts that fixed fleet. This file adds the tuned autoscaler.")
	}
	if p := a.bestPoint.Plan; p.RoutesByProgram() {
		text += launch.Comment(fmt.Sprintf(
			"Simulate it with --policy and the command of %s: a configuration never starts a program.",
			p.Program.Name))
	}
	return append([]byte(text), file...)
}

// KeepTraffic stores the trace that the folder's files name, if the search has made it. folder may be nil.
func (a *Answer) KeepTraffic(folder *sweep.Folder) error { return folder.KeepRepeats(a.bestPoint) }

// withoutOverridden returns a point's configuration without the common settings that every pool has replaced,
// such as the layout of the user's server.
func withoutOverridden(point *sweep.Point) *config.Base {
	var paths []string
	for _, l := range point.Base.Leaves() {
		paths = append(paths, l.Path)
	}

	var overridden []string
	for _, path := range paths {
		inherited := slices.ContainsFunc(point.Sections, func(section string) bool {
			return !slices.Contains(paths, section+"."+path)
		})
		if !inherited {
			overridden = append(overridden, path)
		}
	}
	return point.Base.Without(overridden...)
}

// Launch returns launch.sh, which starts the best fleet. It is nil without one.
func (a *Answer) Launch() []byte { return a.launchScript }

// holdsAtUsualUtilization reports whether the best fleet still holds with vLLM's lowest default GPU memory utilization
// in place of the one that Reprise assumed. That may take further trials.
func holdsAtUsualUtilization(ctx context.Context, settled *search.Settled, best *search.Outcome) (bool, error) {
	point := best.Point
	var change []keys.Assignment
	for i, section := range point.Sections {
		values := launch.KeysAtUsualUtilization(
			&point.Plan.Pools[i],
			space.PoolSettings(point.Base, section),
			minContextTokens(settled.Space().Scope()),
		)
		for _, key := range slices.Sorted(maps.Keys(values)) {
			change = append(change, space.Assign(tunable.PoolKey(section, key), values[key]))
		}
	}

	if change == nil {
		return true, nil
	}
	return settled.HoldsWith(ctx, best, change)
}

// minContextTokens returns the length below which launch.sh must not lower the simulated context as a precaution. A
// deployment keeps all of it, because its edited file gets only the simulated values, and a test of the script's server
// must be a test of that file.
func minContextTokens(scope *space.Scope) int {
	if scope.Base.Deployment() != nil {
		return math.MaxInt32
	}
	return scope.Traffic.LongestCall()
}

// writeScript stores launch.sh and its commands in the answer. It returns a warning for each part of the best fleet
// that the script cannot start.
func writeScript(scope *space.Scope, best *search.Outcome, answer *Answer) (findings metrics.Findings) {
	script := buildScript(scope, best, answer.holdsAtUsualUtilization)
	addLoweredLimits(answer.Best, script)

	answer.launchScript = script.Text
	answer.Router = script.Router
	answer.SessionHeader = script.SessionHeader
	answer.ScaleOut = script.ScaleOut
	answer.Command = script.Single
	answer.ServerCommand = script.Server
	answer.Speculates = slices.ContainsFunc(best.Point.Plan.Pools, func(p simulate.Pool) bool {
		return p.Engine.Speculative != nil
	})
	answer.NoCommand = !script.Starts
	if script.Starts {
		dropHostAdapterFindings(answer, best.Point.Plan, scope.NumAdapters(best.Point.Plan))
	}

	for _, sentence := range script.Missing {
		findings.Add("not_launched", "%s is not the whole fleet. %s", study.LaunchFile, sentence)
	}
	return findings
}

func buildScript(scope *space.Scope, o *search.Outcome, holdsAtUsualUtilization bool) launch.Script {
	fleet := fleetToLaunch(scope, o.Point, o.System(), o.InFlight())
	fleet.HoldsAtUsualShare = holdsAtUsualUtilization
	return launch.Write(fleet)
}

// addLoweredLimits puts each limit that a fleet's script has lowered in place of the search's repair of the same key.
func addLoweredLimits(fleet *study.Fleet, script launch.Script) {
	for _, l := range script.Lowered {
		replaced := func(r study.Repair) bool { return r.Key == l.Key && r.Pool == l.Pool }
		fleet.Repairs = append(slices.DeleteFunc(slices.Clone(fleet.Repairs), replaced), study.Repair(l))
	}
}

// withLaunch returns a copy of an outcome's fleet with its commands. They keep the simulated GPU memory utilization,
// because no other has been tried yet.
func withLaunch(scope *space.Scope, o *search.Outcome, fleet study.Fleet) *study.Fleet {
	script := buildScript(scope, o, false)
	addLoweredLimits(&fleet, script)
	fleet.Launch = &study.Launch{Command: script.Server, Script: string(script.Text)}
	return &fleet
}

func fleetToLaunch(scope *space.Scope, point *sweep.Point, title string, inFlight float64) launch.Fleet {
	base := scope.Base
	fleet := launch.Fleet{
		Title:      title,
		Plan:       point.Plan,
		InFlight:   inFlight,
		MinContext: minContextTokens(scope),
		CallsTools: scope.Traffic.CallsTools,
	}
	for i, section := range point.Sections {
		settings := space.PoolSettings(point.Base, section)

		// A value at the engine's default needs no flag, unless the user or the pool's own section has set it.
		for _, key := range scope.AtEngineDefault(point, i) {
			isCommon := space.PoolSettings(point.Base.Without(key), section)[key] == nil
			if isCommon && space.PoolSettings(base, section)[key] == nil {
				delete(settings, key)
			}
		}

		addAdapterCount(settings, scope, point.Plan)
		addCorrectionSettings(settings, &point.Plan.Pools[i])
		fleet.Pools = append(fleet.Pools, launch.Pool{
			Settings:   settings,
			Own:        userServer(base, &point.Plan.Pools[i]),
			Checkpoint: checkpointStep(base, point, i),
		})
	}

	if userFleet := base.Fleet(); userFleet != nil {
		fleet.Router = userFleet.Router
	}
	return fleet
}

// addAdapterCount makes the servers with these settings keep all LoRA adapters of the traffic in host memory.
func addAdapterCount(settings map[string]json.RawMessage, scope *space.Scope, plan *simulate.Plan) {
	if count := scope.NumAdapters(plan); count > 0 {
		settings[servercmd.AdapterCountKey] = json.RawMessage(strconv.Itoa(count))
	}
}

// dropHostAdapterFindings removes the warning that the user's command keeps too few adapters in host memory. It does not
// hold for the launch command, which [addAdapterCount] gives room for all.
func dropHostAdapterFindings(answer *Answer, plan *simulate.Plan, numAdapters int) {
	for i := range plan.Pools {
		ofUserCommand := plan.Pools[i].HostAdapterFindings(numAdapters)
		answer.Findings = slices.DeleteFunc(answer.Findings, func(f metrics.Finding) bool {
			return slices.Contains(ofUserCommand, f)
		})
	}
}

// addCorrectionSettings adds to a pool's settings those that may come from a correction without a description.
func addCorrectionSettings(settings map[string]json.RawMessage, pool *simulate.Pool) {
	limits := map[string]*int{
		"latency.max_cudagraph_capture_size": pool.Latency.GraphTokens,
		"latency.max_prefill_cudagraph_size": pool.Latency.PromptGraphTokens,
	}
	for key, limit := range limits {
		if limit != nil {
			settings[key] = json.RawMessage(strconv.Itoa(*limit))
		}
	}

	if !pool.Corrected() {
		return
	}
	settings["engine.rules"] = json.RawMessage(strconv.Quote(pool.Engine.Rules)) // the flags' names depend on the rules
	if pool.Latency.AllToAll != "" {
		settings[launch.ExchangeKey] = json.RawMessage(strconv.Quote(pool.Latency.AllToAll))
	}
	if pool.Latency.TwoBatches {
		settings["latency.two_batch_overlap"] = json.RawMessage("true")
	}
}

// checkpointStep returns the manual step of switching the i-th pool to a checkpoint in the pool's weight format, or ""
// if today's checkpoint will do.
func checkpointStep(b *config.Base, point *sweep.Point, i int) string {
	pool := &point.Plan.Pools[i]
	model, weights := pool.Checkpoint(), pool.Latency.Weights
	if model == nil || weights == "" {
		return ""
	}

	storedFormat, todaysFormat := model.Weights[arch.Experts], ""
	if today, err := b.AsDeployed(); err == nil {
		todaysFormat = space.Unquoted(space.PoolSettings(today, point.Sections[i])[tunable.Weights])
	}

	// If today's servers use a format that needs its own checkpoint, the user has that checkpoint.
	if f, err := precision.Find(todaysFormat); err == nil && servercmd.NeedsCheckpoint(storedFormat, todaysFormat) {
		storedFormat = f
	}

	if weights == todaysFormat || !servercmd.NeedsCheckpoint(storedFormat, weights) {
		return ""
	}
	return fmt.Sprintf("replace the model by a checkpoint of it with weights in %s, since yours has them in %s; that checkpoint names its own method, so leave out --quantization if they differ",
		weights, storedFormat.Name)
}

// userServer returns the user's server that has the same role as a pool, or else the server that decodes.
func userServer(b *config.Base, p *simulate.Pool) launch.UserServer {
	fleet := b.FleetToLaunch()
	if fleet == nil {
		return launch.UserServer{}
	}

	pool := fleet.PoolFor(launch.Role(p))

	// A path on another machine cannot be loaded, and counts as the model that the user has named. An inferred model is
	// compared by its dimensions instead of its name.
	served, err := b.Loader().Model(pool.Command().Model())
	isOtherModel := err == nil && p.Sharded != nil && served.Name != p.Sharded.Model.Name
	if isOtherModel && checkpoint.IsInferred(pool.Command().Model(), served) {
		isOtherModel = served.Hidden != p.Sharded.Model.Hidden || served.Depth() != p.Sharded.Model.Depth()
	}

	return launch.UserServer{
		Command: pool.Command(), Role: pool.Role,
		Alone:      pool.Role == "" && (pool.Servers <= 1 || b.Deployment() != nil),
		OtherModel: isOtherModel,
	}
}
