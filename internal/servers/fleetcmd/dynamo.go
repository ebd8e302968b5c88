package fleetcmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// dynamoFrontend follows router_args.py and kv_router_args.py in dynamo/common/configuration/groups of NVIDIA Dynamo.
var dynamoFrontend = &routerProgram{
	name:          "Dynamo's frontend",
	entryPoints:   []string{"dynamo.frontend"},
	policyFlag:    "router-mode",
	defaultPolicy: "round-robin",
	modeByPolicy: map[string]string{
		"round-robin":  "round_robin",
		"random":       "random",
		"kv":           "kv_router",
		"power-of-two": "power_of_two",
		"least-loaded": "least_loaded",
	},
	unmodelledPrefixes: strings.Fields(`router- load-aware kv-overlap- kv-cache-block-size active- admission-control enforce-disagg
		use-remote-indexer serve-indexer shared-cache- aic-`),
	renamedFlags: map[string]string{
		"kv-events":               "router-kv-events",
		"durable-kv-events":       "router-durable-kv-events",
		"track-active-blocks":     "router-track-active-blocks",
		"track-output-blocks":     "router-track-output-blocks",
		"assume-kv-reuse":         "router-assume-kv-reuse",
		"kv-overlap-score-weight": "router-kv-overlap-score-weight",
	},
	toggleDefaults: map[string]bool{
		"router-kv-events":            true,
		"router-track-active-blocks":  true,
		"router-track-prefill-tokens": true,
		"router-assume-kv-reuse":      true,
		"router-durable-kv-events":    false,
		"router-replica-sync":         false,
		"router-track-output-blocks":  false,
		"router-reset-states":         false,
		"router-conditional-disagg":   false,
		"load-aware":                  false,
		"enforce-disagg":              false,
		"use-remote-indexer":          false,
		"serve-indexer":               false,
	},
}

// irregularVariables gives the flag of each variable that does not follow the usual rule, by which DYN_A_B sets --a-b.
var irregularVariables = map[string]string{
	"DYN_ROUTER_USE_KV_EVENTS": "router-kv-events",
	"DYN_ROUTER_LOAD_AWARE":    "load-aware",
	"DYN_OVERLAP_SCORE_WEIGHT": "router-kv-overlap-score-weight",
}

// parseDynamo reads the environment variables of Dynamo's frontend as flags, and then args, which take precedence.
func (r *Router) parseDynamo(variables map[string][]script.Word, args []script.Word) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		r.parseArgs(dynamoFlagOf(name, script.Join(variables[name]...)))
	}
	r.parseArgs(args)

	if r.hasFlag("load-aware") && r.flags["load-aware"] == nil {
		r.applyLoadAwarePreset()
	}
}

// dynamoFlagOf converts an environment variable to the equivalent arguments. It returns nil if the variable does not
// configure the router.
func dynamoFlagOf(variable string, value script.Word) []script.Word {
	suffix, hasPrefix := strings.CutPrefix(variable, "DYN_")
	regularFlag := strings.ToLower(strings.ReplaceAll(suffix, "_", "-"))
	flag := cmp.Or(irregularVariables[variable], regularFlag)
	if !hasPrefix || !dynamoFrontend.affectsResults(flag) {
		return nil
	}

	_, isToggle := dynamoFrontend.toggleDefaults[flag]
	if !isToggle || script.Variables(value.Text()) != nil {
		return []script.Word{script.Plain("--" + flag), value}
	}

	// Dynamo's env_or_default treats these values as true.
	isOn := slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(value.Text()))
	if !isOn {
		flag = "no-" + flag
	}
	return []script.Word{script.Plain("--" + flag)}
}

// applyLoadAwarePreset replaces --load-aware by the flags that it overrides (_LOAD_AWARE_KWARG_OVERRIDES).
func (r *Router) applyLoadAwarePreset() {
	const preset = `--router-mode=kv --router-kv-overlap-score-credit=0 --no-router-assume-kv-reuse
		--router-track-active-blocks --router-track-prefill-tokens`

	delete(r.flags, "load-aware")
	for flag := range strings.FieldsSeq(preset) {
		r.parseArgs([]script.Word{script.Plain(flag)})
	}
}

// IsDynamo reports whether the router is Dynamo's frontend, whose flags may come from variables.
func (r *Router) IsDynamo() bool { return r.program == dynamoFrontend }

// IgnoresKVEvents reports whether the router, which may be nil, is told to do without its workers' KV events.
func (r *Router) IgnoresKVEvents() bool { return r != nil && r.hasFlag("no-router-kv-events") }

// HiddenFlags names the unresolved variables that appear where Dynamo's frontend expects a flag.
func (r *Router) HiddenFlags() (variables []string) {
	if !r.IsDynamo() {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(r.flags)) {
		words := r.flags[name]
		if name != "" && words != nil { // a flag has at most one value
			words = words[1:]
		}
		variables = append(variables, script.Variables(script.Join(words...).Text())...)
	}
	return variables
}

// OverridingVariables names the variables with which a worker of Dynamo states other router settings than its frontend
// has (WorkerRouterConfig). The router may be nil.
func (r *Router) OverridingVariables(worker *servercmd.Command) (names []string) {
	if !worker.IsDynamo() {
		return nil
	}

	frontend := Router{program: dynamoFrontend, flags: map[string][]script.Word{}}
	if r != nil && r.IsDynamo() {
		frontend = *r
	}

	variables := worker.Variables()
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		changed := frontend
		changed.flags = maps.Clone(frontend.flags)
		changed.parseDynamo(nil, dynamoFlagOf(name, variables[name]))
		if !changed.Equal(&frontend) {
			names = append(names, name)
		}
	}
	return names
}
