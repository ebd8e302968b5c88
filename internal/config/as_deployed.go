package config

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// AsDeployed returns b without the arguments that change the servers or the router of [Base.Fleet]. It keeps the
// arguments that supply what the fleet's commands or files leave open, as well as the GPU and the number of instances.
func (b *Base) AsDeployed() (*Base, error) {
	if b.config.userServers.fleet == nil {
		return b, nil
	}

	if b.config.showsPrompts {
		b = b.withShownPrompts(false)
	}
	if b.config.engineFlags.given != nil {
		b = b.clone()
		b.config.flagSync().dropFlags("engine", "latency")
	}

	var keysToUnset []string
	var keptArgs Sources
	for _, l := range b.config.keyTracker.Leaves() {
		origin, _ := b.config.keyTracker.Written(l.Path)
		isVariedGPU := origin.Kind == keys.Varied && l.Path == tunable.GPU
		isArgument := origin.Kind == keys.Argument || origin.Kind == keys.Flag || isVariedGPU
		if !isArgument || !withinAny(l.Path, "engine", "latency", "cluster") {
			continue
		}

		keysToUnset = append(keysToUnset, l.Path)
		if !b.config.serverSync().needsOtherFlags(l.Path, nil) {
			keptArgs.Set = append(keptArgs.Set, l.Path+"="+string(l.Value))
		} else if section := optionalSection(l.Path); section != "" {
			keysToUnset = append(keysToUnset, section)
		}
	}
	if len(keysToUnset) == len(keptArgs.Set) {
		return b, nil
	}

	// Remove all of these arguments, restore the servers' values, and then apply the kept arguments again.
	next := b.Without(keysToUnset...)
	cfg := next.config
	var err error
	cfg.retractDescriptions()
	switch {
	case cfg.userServers.deployment != nil:
		err = cfg.serverSync().readDeployment(&keptArgs, cfg.userServers.deployment)
	case cfg.userServers.sourceKind == keys.Server:
		err = cfg.serverSync().newFleetReader(&keptArgs, commandFlag, cfg.userServers.fleet).applyKeys()
	case cfg.userServers.sourceKind == keys.File:
		for _, l := range cfg.storedRun.leaves {
			wasUnset := withinAny(toCommonKey(l.Path), keysToUnset...) || withinAny(l.Path, keysToUnset...)
			if wasUnset || (!cfg.isSet(l.Path) && cfg.isFromServer(l.Path)) {
				cfg.keyTracker.SetAs(keys.Server, cfg.storedRun.file, l.Path+"="+string(l.Value))
			}
		}
		cfg.serverSync().resizeHostCache(tunable.TensorParallel)
	}
	if err != nil {
		return nil, err
	}

	cfg.applyArguments(&keptArgs)
	cfg.flagSync().applyDependentInputs()
	return next, cfg.keyTracker.Err()
}

func withinAny(key string, sections ...string) bool {
	return slices.ContainsFunc(sections, func(section string) bool { return keys.Within(key, section) })
}

// optionalSection returns the section that contains key, if the mere presence of that section turns a feature on.
// Otherwise it returns "".
func optionalSection(key string) string {
	for _, section := range []string{"engine.speculative", servercmd.StoreKey} {
		if keys.Within(key, section) {
			return section
		}
	}
	return ""
}

// commonKey is the inverse of [poolKey].
func commonKey(role, key string) string {
	for _, s := range overridableSections {
		if rest, ok := strings.CutPrefix(key, "cluster."+role+"."+s[0]+"."); ok {
			return s[1] + "." + rest
		}
	}
	return key
}

// needsOtherFlags reports whether the key at path would require the servers or the router to be started with other
// flags. The key's value comes from the configuration or from extraValues.
func (s serverKeySync) needsOtherFlags(path string, extraValues map[string]json.RawMessage) bool {
	return slices.ContainsFunc(s.fleet.Pools, func(serverPool servercmd.Pool) bool {
		key, command := commonKey(serverPool.Role, path), serverPool.Command()
		section := optionalSection(key)
		// These keys only describe the servers' cache tiers. If the servers have no tiers, the keys would add one.
		if section == "" && keys.Within(key, "cluster.cache") {
			section = "cluster.cache"
		}

		switch {
		case keys.Within(key, "cluster.router"):
			return s.showsRouter(serverPool)
		case !withinAny(key, "engine", "latency", "cluster.cache"), s.leavesOpen(command, key):
			return false
		case section != "" &&
			!slices.ContainsFunc(s.commandRecord.Keys, func(serverKey string) bool {
				return keys.Within(commonKey(serverPool.Role, serverKey), section)
			}):
			return true
		case keys.Within(key, "engine") && s.config.Engine.Backend != command.Engine():
			return true
		}

		// Whether a key needs a flag can depend on other keys. The configuration's values override extraValues.
		settings := map[string]json.RawMessage{}
		for path, value := range extraValues {
			settings[commonKey(serverPool.Role, path)] = value
		}
		for _, l := range s.config.keyTracker.Leaves() {
			settings[commonKey(serverPool.Role, l.Path)] = l.Value
		}
		return command.HasFlagFor(key, settings)
	})
}

// showsRouter reports whether the fleet's commands or files say how requests reach the servers of a pool. A single
// command does not, unless it balances its own ranks. Nor does a deployment without a router, because the router often
// lives in other files.
func (s serverKeySync) showsRouter(p servercmd.Pool) bool {
	if s.config.Cluster.Router.Mode == routing.Program {
		return false
	}
	if router := s.fleet.Router; router != nil {
		_, gap := router.Translate(p.Role)
		return gap == nil
	}

	if s.deployment != nil {
		return p.Servers <= 1 && p.Command().BalancesRanks()
	}
	return p.Servers > 0 || p.Command().BalancesRanks()
}

// leavesOpen reports whether the command's value for a key is unknown: its flag is unreadable or unmodelled, or the key
// describes a model that is unknown or only inferred.
func (s serverKeySync) leavesOpen(command *servercmd.Command, key string) bool {
	var unreadKeys []string
	for _, g := range command.Gaps() {
		unreadKeys = append(unreadKeys, g.Key)
	}
	for _, flag := range s.commandRecord.Unmodelled {
		unreadKeys = append(unreadKeys, servercmd.Key(command.Engine(), strings.TrimPrefix(flag, "--")))
	}

	if m, err := s.config.loader.Model(command.Model()); err != nil || checkpoint.IsInferred(command.Model(), m) {
		unreadKeys = append(unreadKeys, "latency.model_name", "latency.weights")
	}
	return withinAny(key, slices.DeleteFunc(unreadKeys, func(section string) bool { return section == "" })...)
}
