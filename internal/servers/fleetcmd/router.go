package fleetcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// routerProgram describes the command line of a router.
type routerProgram struct {
	name          string
	entryPoints   []string          // its executables and Python modules
	gateway       string            // cluster.router.gateway under cache_aware
	policyFlag    string            // the flag that chooses the policy
	defaultPolicy string            // the policy without that flag
	modeByPolicy  map[string]string // cluster.router.mode by policy
	nearestModes  map[string]string // the most similar mode for policies that are not modelled

	// ranksFlag makes the router address data-parallel ranks. It is "" if the router always does so, or cannot.
	ranksFlag          string
	unmodelledPrefixes []string // prefixes of flags that change results but set no key

	renamedFlags   map[string]string // current names by former name, without "no-"
	toggleDefaults map[string]bool   // defaults of the flags that also have a "no-" form
}

// affectsResults reports whether a flag, named without "no-", must be listed as unmodelled if it sets no key.
func (p *routerProgram) affectsResults(flag string) bool {
	return slices.ContainsFunc(p.unmodelledPrefixes, func(prefix string) bool {
		return strings.HasPrefix(flag, prefix)
	})
}

func gatewayModes(sessionPolicy string) map[string]string {
	return map[string]string{
		"round_robin":  "round_robin",
		"random":       "random",
		"power_of_two": "power_of_two",
		"cache_aware":  "cache_aware",
		sessionPolicy:  "session_affinity",
	}
}

var gatewayLimitFlags = []string{"max-concurrent-requests", "rate-limit-", "enable-program-scheduling"}

// vllmPlacementFlags keep a session on its worker, pair workers, or skip the prefill pool (vllm-router 0.2.0).
var vllmPlacementFlags = []string{
	"session-affinity", "prefill-session-affinity", "decode-session-affinity", "pd-pair", "pd-bypass-",
}

// routerPrograms follows RouterArgs of vllm-router 0.1.17 and sglang-router 0.3.2, and the arguments of
// the router of vLLM's production stack.
var routerPrograms = []*routerProgram{
	{
		name:               "vllm-router",
		entryPoints:        []string{"vllm-router", "vllm_router.launch_router"},
		gateway:            "vllm_router",
		policyFlag:         "policy",
		defaultPolicy:      "cache_aware",
		modeByPolicy:       gatewayModes("consistent_hash"),
		ranksFlag:          "intra-node-data-parallel-size",
		unmodelledPrefixes: slices.Concat(gatewayLimitFlags, vllmPlacementFlags),
	},
	{
		name:               "sglang-router",
		entryPoints:        []string{"sglang-router", "sglang_router.launch_router", "sgl-model-gateway"},
		gateway:            "sglang_router",
		policyFlag:         "policy",
		defaultPolicy:      "cache_aware",
		modeByPolicy:       gatewayModes("manual"),
		ranksFlag:          "dp-aware",
		unmodelledPrefixes: gatewayLimitFlags,
	},
	{
		name:               "smg",
		entryPoints:        []string{"smg", "smg.launch_router"},
		gateway:            "smg",
		policyFlag:         "policy",
		defaultPolicy:      "cache_aware",
		modeByPolicy:       gatewayModes("manual"),
		ranksFlag:          "dp-aware",
		unmodelledPrefixes: gatewayLimitFlags,
	},
	dynamoFrontend,
	productionStack,
}

var productionStack = &routerProgram{
	name:         "the production stack's router",
	entryPoints:  []string{"vllm_router.app"},
	policyFlag:   "routing-logic",
	modeByPolicy: map[string]string{"roundrobin": "round_robin", "session": "session_affinity"},
	nearestModes: map[string]string{"prefixaware": "cache_aware", "kvaware": "cache_aware"},
}

var endpointPicker = &routerProgram{
	name:          "llm-d's endpoint picker",
	defaultPolicy: "default",
	modeByPolicy:  map[string]string{"default": "llm_d"},
}

// routerKeys pairs the flags of each mode with the keys under cluster.router.
var routerKeys = map[string]map[string]string{
	"cache_aware": {
		"cache-threshold":        "cache_threshold",
		"balance-abs-threshold":  "balance_abs_threshold",
		"balance-rel-threshold":  "balance_rel_threshold",
		"eviction-interval-secs": "eviction_interval_secs",
		"eviction-interval":      "eviction_interval_secs",
		"max-tree-size":          "max_tree_size",
	},
	"kv_router": {
		"router-kv-overlap-score-credit":       "overlap_score_credit",
		"router-kv-overlap-score-credit-decay": "overlap_score_credit_decay",
		"router-prefill-load-scale":            "prefill_load_scale",
		"router-decode-active-request-weight":  "decode_active_request_weight",
		"router-host-cache-hit-weight":         "host_cache_hit_weight",
		"router-temperature":                   "temperature",
		"router-queue-threshold":               "queue_threshold",
		"router-queue-policy":                  "queue_policy",
		"router-prefill-load-model":            "prefill_load_model",
		"router-track-prefill-tokens":          "track_prefill_tokens",
		"router-track-active-blocks":           "track_active_blocks",
		"router-assume-kv-reuse":               "assume_kv_reuse",
	},
}

// Router is the parsed command line of a router.
type Router struct {
	program       *routerProgram
	programWord   script.Word
	flags         map[string][]script.Word // values by flag name, without the leading dashes
	workersByRole map[string][]script.Word // the URLs of each role

	guardedByVariable bool   // [guardVariable] is set in the router's environment
	version           string // of vllm-router, or "" for the newest
}

// EndpointPicker returns the router of an InferencePool. declaredAt locates the router in the user's files.
func EndpointPicker(declaredAt script.Word) *Router {
	return &Router{program: endpointPicker, programWord: declaredAt}
}

// IsEndpointPicker reports whether the router is that of an InferencePool.
func (r *Router) IsEndpointPicker() bool { return r.program == endpointPicker }

// Proxy returns an HTTP proxy that balances like the given cluster.router.mode.
// declaredAt locates the proxy in the user's files.
func Proxy(name, mode string, declaredAt script.Word) *Router {
	return &Router{
		program:     &routerProgram{name: name, defaultPolicy: mode, modeByPolicy: map[string]string{mode: mode}},
		programWord: declaredAt,
	}
}

// roleByWorkerFlag gives the role of the servers that each flag lists.
var roleByWorkerFlag = map[string]string{
	"worker-urls":     "",
	"static-backends": "",
	"prefill":         servercmd.Prefill,
	"decode":          servercmd.Decode,
}

// parseRouter returns the router that a call starts, or nil.
func parseRouter(call script.Call) *Router {
	for i, w := range call.Words {
		name := strings.TrimPrefix(path.Base(w.Text()), "-m")
		programIndex := slices.IndexFunc(routerPrograms, func(p *routerProgram) bool {
			return slices.Contains(p.entryPoints, name)
		})
		switch {
		case name == "serve", name == "install":
			return nil

		// A word after a flag is that flag's value, as with docker's --name.
		case programIndex < 0, i > 0 && strings.HasPrefix(call.Words[i-1].Text(), "--"):
			continue
		}

		router := &Router{
			program:       routerPrograms[programIndex],
			programWord:   w,
			flags:         map[string][]script.Word{},
			workersByRole: map[string][]script.Word{},
		}
		router.readVersion(slices.Concat(call.Launcher, call.Words[:i+1]))
		router.guardedByVariable = call.Variables[guardVariable] != nil
		if router.IsDynamo() {
			variables := maps.Clone(call.Variables)
			maps.Copy(variables, script.Assignments(call.Words[:i])) // set by env or docker run
			router.parseDynamo(variables, call.Words[i+1:])
		} else {
			router.parseArgs(call.Words[i+1:])
		}

		// With either flag, the program exits without starting a router.
		if router.hasFlag("help") || router.hasFlag("version") {
			return nil
		}
		return router
	}
	return nil
}

func (r *Router) parseArgs(args []script.Word) {
	name := ""
	for _, w := range args {
		if m := servercmd.FlagForm.FindStringSubmatch(w.Text()); m != nil {
			name = r.beginFlag(m[1])
			if m[3] == "" {
				continue
			}

			// The value is attached, as in --flag=value.
			w = w.Slice(len(w.Text())-len(m[3])+1, len(w.Text()))
		}

		r.flags[name] = append(r.flags[name], w)

		// Only the first value of --prefill or --decode is a URL, because a bootstrap port may follow.
		if role, listsWorkers := roleByWorkerFlag[name]; listsWorkers && (role == "" || len(r.flags[name]) == 1) {
			r.workersByRole[role] = append(r.workersByRole[role], w)
		}
	}

	// The production stack's executable is called vllm-router too, so only its flag identifies it.
	if r.hasFlag(productionStack.policyFlag) {
		r.program = productionStack
	}
}

// beginFlag records a flag in place of its earlier occurrences, negated or not, and returns its canonical name.
func (r *Router) beginFlag(spelling string) string {
	name := strings.ReplaceAll(strings.TrimLeft(spelling, "-"), "_", "-")
	name, isNegated := strings.CutPrefix(name, "no-")
	name = cmp.Or(r.program.renamedFlags[name], name)
	delete(r.flags, name)
	delete(r.flags, "no-"+name)

	if isNegated {
		name = "no-" + name
	}
	r.flags[name] = nil
	return name
}

func (r *Router) hasFlag(flag string) bool {
	_, ok := r.flags[flag]
	return ok
}

func (r *Router) flagValue(flag string) script.Word {
	if values := r.flags[flag]; len(values) > 0 {
		return values[0]
	}
	return script.Word{}
}

// Values returns the values of the first of some flags that has any. The names lack their leading dashes.
func (r *Router) Values(flags ...string) []script.Word {
	for _, flag := range flags {
		if values := r.flags[flag]; values != nil {
			return values
		}
	}
	return nil
}

// Outgrown returns advice to raise the router's concurrency limit if inFlight, the mean number of requests in flight,
// exceeds that limit. Otherwise it returns "".
func (r *Router) Outgrown(inFlight float64) string {
	const flag = "max-concurrent-requests"
	limit, _ := strconv.Atoi(r.flagValue(flag).Text()) // any other text counts as no limit
	if limit > 0 && inFlight > float64(limit) {
		return fmt.Sprintf("raise the router's --%s from %d to well above %.0f, the mean number of requests in flight",
			flag, limit, inFlight)
	}
	return ""
}

// Name returns the router's name for messages.
func (r *Router) Name() string { return r.program.name }

// Start returns the word that names the router's program.
func (r *Router) Start() script.Word { return r.programWord }

// Workers returns the number of servers that the router lists for a role. It is 0 if the router discovers its servers,
// or if an unresolved variable holds the list.
func (r *Router) Workers(role string) (n int) {
	for _, w := range r.workersByRole[role] {
		if script.IsUnknown(w.Text()) && role == "" {
			return 0
		}
		n += max(1, strings.Count(w.Text(), "://"))
	}
	return n
}

// urlHost matches the host of a URL.
var urlHost = lazyregexp.New(`://([\w.-]+)`)

// WorkerHosts returns the hosts of the servers that the router lists.
func (r *Router) WorkerHosts() (hosts []string) {
	for _, role := range slices.Sorted(maps.Keys(r.workersByRole)) {
		for _, w := range r.workersByRole[role] {
			for _, match := range urlHost.FindAllStringSubmatch(w.Text(), -1) {
				hosts = append(hosts, match[1])
			}
		}
	}
	return hosts
}

// Mentions reports whether a value of the router's flags contains a name, other than within one of some longer names.
func (r *Router) Mentions(name string, longerNames ...string) bool {
	containsName := func(w script.Word) bool {
		text := w.Text()
		for _, longer := range longerNames {
			text = strings.ReplaceAll(text, longer, " ")
		}
		return strings.Contains(text, name)
	}

	for _, values := range r.flags {
		if slices.ContainsFunc(values, containsName) {
			return true
		}
	}
	return false
}

// RanksFlag returns the flag that the router needs to address the given number of data-parallel ranks on each server.
// It returns "" if the command needs no change.
func (r *Router) RanksFlag(ranks int) string {
	flag := r.program.ranksFlag
	switch currentRanks := cmp.Or(r.flagValue(flag).Text(), "1"); {
	case flag == "dp-aware" && ranks > 1 && !r.hasFlag(flag):
		return "--" + flag
	case flag != "" && flag != "dp-aware" && currentRanks != strconv.Itoa(ranks):
		return fmt.Sprintf("--%s %d", flag, ranks)
	}
	return ""
}

// Translate returns the keys under cluster.router for the pool of a role. If the router's policy cannot be simulated,
// it returns a gap that says why.
func (r *Router) Translate(role string) (translation servercmd.Translation, gap *servercmd.Gap) {
	program := r.program
	flag := program.policyFlag
	if role != "" && r.hasFlag(role+"-policy") {
		flag = role + "-policy"
	}

	policy := r.flagValue(flag)
	mode := program.modeByPolicy[cmp.Or(policy.Text(), program.defaultPolicy)]
	if r.hasFlag("mini-lb") {
		mode = "random"
	}

	if mode == "" {
		location, cause := r.programWord, "a policy that Reprise does not model"
		if r.hasFlag(flag) {
			location = policy
			cause = fmt.Sprintf("%.40q is %s", policy.Text(), cause)
		}
		if nearestMode := program.nearestModes[policy.Text()]; nearestMode != "" {
			cause += " (the nearest is " + nearestMode + ")"
		}
		return translation, &servercmd.Gap{
			Key:       servercmd.RouterKey,
			Subject:   "--" + flag + " of " + program.name,
			Variables: script.Variables(policy.Text()),
			Cause:     cause,
			Word:      location,
		}
	}

	// No prefix match exceeds a threshold of 1, so cache_aware then routes by load alone.
	if threshold, _ := strconv.ParseFloat(r.flagValue("cache-threshold").Text(), 64); mode == "cache_aware" && threshold >= 1 {
		mode = "least_loaded"
	}

	translation.Settings = []servercmd.Setting{{Flag: program.name, Key: servercmd.RouterKey, Value: mode}}
	if mode == "cache_aware" {
		translation.Settings = append(translation.Settings, servercmd.Setting{
			Flag:  program.name,
			Key:   "cluster.router.gateway",
			Value: program.gateway,
		})
	}

	// Translate the flags that configure this mode, and list the others that would change the results.
	for _, name := range slices.Sorted(maps.Keys(r.flags)) {
		option, isNegated := strings.CutPrefix(name, "no-")
		key := routerKeys[mode][option]
		value, valid := r.keyValue(name, key)
		isOnByDefault, isToggle := program.toggleDefaults[option]
		repeatsDefault := isToggle && isOnByDefault != isNegated && r.flags[name] == nil

		switch {
		case key != "" && valid:
			translation.Settings = append(translation.Settings, servercmd.Setting{
				Flag:  "--" + name,
				Key:   "cluster.router." + key,
				Value: value,
			})
		case key != "", program.affectsResults(option) && name != program.policyFlag && !repeatsDefault:
			translation.Unmodelled = append(translation.Unmodelled, "--"+name)
		}
	}
	return translation, nil
}

// keyValue returns the value that a flag gives a key under cluster.router. Any number is valid here, so
// that the configuration rejects one that is out of range.
func (r *Router) keyValue(flag, key string) (value string, valid bool) {
	value = r.flagValue(flag).Text()
	if n, err := strconv.ParseFloat(value, 64); err == nil {
		return quantity.Format(n), true
	}

	// A flag without a value is a toggle.
	if value == "" {
		value = strconv.FormatBool(!strings.HasPrefix(flag, "no-"))
	} else {
		value = strconv.Quote(value)
	}

	// The value is valid if the router's settings accept it under this key.
	settings := routing.Defaults()
	return value, json.Unmarshal(fmt.Appendf(nil, "{%q: %s}", key, value), &settings) == nil &&
		settings.Validate() == nil
}

// Equal reports whether two routers route alike.
func (r *Router) Equal(other *Router) bool {
	for _, role := range []string{"", servercmd.Prefill, servercmd.Decode} {
		ours, _ := r.Translate(role)
		theirs, _ := other.Translate(role)
		if !slices.EqualFunc(ours.Settings, theirs.Settings, func(a, b servercmd.Setting) bool {
			return a.Key == b.Key && a.Value == b.Value
		}) {
			return false
		}
	}
	return true
}
