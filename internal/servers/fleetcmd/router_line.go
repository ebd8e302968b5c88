package fleetcmd

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// gatewaySyntax describes the command of a router that a launch script can start.
type gatewaySyntax struct {
	command       string
	engine        string // the engine whose prefill and decode pools it can pair
	disaggFlag    string // the flag that turns that pairing on
	sessionHeader string // the header by which it keeps a session on a server
}

// gateways holds the syntax for each value of cluster.router.gateway.
var gateways = map[string]gatewaySyntax{
	routing.VLLMRouter:   {"vllm-router", "vllm", "--vllm-pd-disaggregation", "X-Session-ID"},
	routing.SGLangRouter: {"python3 -m sglang_router.launch_router", "sglang", "--pd-disaggregation", "X-SMG-Routing-Key"},
	routing.SMG:          {"python3 -m smg.launch_router", "sglang", "--pd-disaggregation", "X-SMG-Routing-Key"},
}

// The modes that need more than a policy's name.
const (
	cacheAware      = "cache_aware"
	leastLoaded     = "least_loaded"
	sessionAffinity = "session_affinity"
	roundRobin      = "round_robin"
	random          = "random"
)

// LoadPolicy is the mode that replaces least_loaded if two pools' thresholds conflict; see [ThresholdsConflict].
const LoadPolicy = "power_of_two"

// Gateway returns the cluster.router.gateway that belongs to an engine.
func Gateway(engine string) string {
	if engine == "sglang" {
		return routing.SGLangRouter
	}
	return routing.VLLMRouter
}

func gatewayProgram(name string) *routerProgram {
	return routerPrograms[slices.IndexFunc(routerPrograms, func(p *routerProgram) bool { return p.gateway == name })]
}

// policyOf returns a program's policy for a mode, or "".
func (p *routerProgram) policyOf(mode string) string {
	if mode == leastLoaded {
		return cacheAware
	}
	for policy, m := range p.modeByPolicy {
		if m == mode {
			return policy
		}
	}
	return ""
}

// HasPolicy reports whether the engines' routers have a policy for a mode.
func HasPolicy(mode string) bool { return gatewayProgram(routing.VLLMRouter).policyOf(mode) != "" }

// ThresholdsConflict reports whether the modes of two pools need different values of --cache-threshold,
// which a router has only once.
func ThresholdsConflict(a, b string) bool {
	return (a == cacheAware && b == leastLoaded) || (a == leastLoaded && b == cacheAware)
}

// Route is a pool as its router sees it.
type Route struct {
	*servercmd.Line
	Settings routing.Settings
	Ranks    int // data-parallel ranks of each server
	Release  releases.Engine

	// Servers holds the URLs as words of the script. The URL of an SGLang prefill server is
	// followed by its bootstrap port.
	Servers []string
}

// RouterLine is the command of a router.
type RouterLine struct {
	Command string // without the listen addresses; "" if no router fits the pools
	Summary string // its program and policies, and what clients must send
	// SessionHeader is the header in which clients must name their session, or "" if no policy reads one.
	SessionHeader string
	// Gateway is the program that the command starts, as a value of cluster.router.gateway.
	Gateway string

	// Missing holds sentences on how the command falls short of the simulated router.
	Missing []string
	// KeepsOwn reports that the command starts the same program as the user's router, and keeps the user's other flags.
	KeepsOwn bool
}

func (r *RouterLine) addMissing(format string, args ...any) {
	r.Missing = append(r.Missing, fmt.Sprintf(format, args...))
}

// adviceByMode says how to get each mode that the engines' routers lack.
var adviceByMode = map[string]string{
	"kv_router": `run "python3 -m dynamo.frontend --router-mode kv", and these servers as Dynamo's workers`,
	"llm_d":     "put llm-d's endpoint picker before the servers, with an InferencePool",
}

// NewRouterLine returns the command of the router in front of one pool, or of a prefill and a decode pool.
// userRouter may be nil.
func NewRouterLine(variables *servercmd.Variables, routes []Route, userRouter *Router) (line RouterLine) {
	routes = slices.Clone(routes)
	for i := range routes {
		line.replaceVLLMDP(&routes[i])
	}

	for _, route := range routes {
		if mode := route.Settings.Mode; !HasPolicy(mode) {
			line.addMissing("It starts no router, because those of vLLM and SGLang have no policy %s: %s.",
				mode, cmp.Or(adviceByMode[mode], "your gateway must follow that rule"))
			return line
		}
	}
	if first, last := routes[0].Engine(), routes[len(routes)-1].Engine(); first != last {
		line.addMissing("It starts no router, because none pairs a pool of %s with one of %s.", first, last)
		return line
	}

	gateway := line.chooseGateway(routes, userRouter)
	line.Gateway = gateway
	for i := range routes {
		line.limitToSGLang(gateway, &routes[i])
	}

	program := gatewayProgram(gateway)
	line.KeepsOwn = userRouter != nil && userRouter.program == program
	policies := line.policyArgs(program, routes)
	line.Summary = program.name + " " + strings.Join(policies, " ")
	if slices.ContainsFunc(routes, func(route Route) bool { return route.Settings.Mode == sessionAffinity }) {
		line.SessionHeader = gateways[gateway].sessionHeader
		line.Summary += "; clients must name their session in the header " + line.SessionHeader
	}

	rankArgs := line.rankArgs(program, routes)
	args := slices.Concat([]string{gateways[gateway].command}, policies, rankArgs)

	// vllm-router passes a client's key on, and needs a key of its own only to ask the servers for their ranks. The
	// other routers need one to register servers.
	key := cmp.Or(maskedAPIKey(variables, userRouter), routes[0].Key)
	needsKey := rankArgs != nil || gateway != routing.VLLMRouter
	if key != "" && (needsKey || (line.KeepsOwn && userRouter.hasFlag(servercmd.KeyFlag))) {
		args = append(args, "--"+servercmd.KeyFlag, variables.Word(key))
	}

	if line.KeepsOwn {
		args = append(args, passThroughArgs(variables, userRouter)...)
	}
	args = append(args, "--worker-startup-timeout-secs 3600 --worker-startup-check-interval 1")
	line.Command = strings.Join(append(args, line.workerArgs(gateways[gateway], routes)...), " ")

	if routes[0].Scheme() == "https" {
		line.addMissing("The router speaks plain HTTP to its clients, and must trust the certificate of --ssl-certfile: end TLS before it instead.")
	}
	return line
}

// replaceVLLMDP replaces the mode vllm_dp, which no router has. If each server is one vLLM instance, the router picks a
// server at random and leaves the ranks to vLLM. Otherwise least_loaded approximates the mode.
func (r *RouterLine) replaceVLLMDP(route *Route) {
	s := &route.Settings
	if s.Mode != routing.VLLMDP {
		return
	}

	oneInstanceEach := s.InstancesPerServer == 1 || (s.InstancesPerServer == 0 && route.Ranks > 1)
	if oneInstanceEach && route.Engine() == "vllm" {
		s.Mode = "random"
		route.Ranks = 1
		return
	}

	s.Mode = leastLoaded
	r.addMissing("Its router takes the least loaded data-parallel rank, in place of vLLM's own balancer: compare with --router %s.",
		leastLoaded)
}

// chooseGateway returns the gateway whose rules were simulated, or else the user's, or else the engine's.
func (r *RouterLine) chooseGateway(routes []Route, userRouter *Router) string {
	engine := routes[0].Engine()
	supportsPools := func(name string) bool { return len(routes) == 1 || gateways[name].engine == engine }
	for _, route := range routes {
		switch name := cmp.Or(route.Settings.Gateway, routing.VLLMRouter); {
		case route.Settings.Mode != cacheAware:
		case supportsPools(name):
			return name
		default:
			r.addMissing("The gateway %s cannot pair pools of %s, so it starts %s, whose cache_aware has other rules.",
				name, engine, Gateway(engine))
			return Gateway(engine)
		}
	}

	return userRouter.GatewayFor(engine, len(routes) > 1)
}

// limitToSGLang names a mode that the gateway cannot follow on a pool of SGLang, and leaves to the servers the ranks that
// it cannot address.
func (r *RouterLine) limitToSGLang(gateway string, route *Route) {
	if route.Engine() != "sglang" {
		return
	}

	pool := SGLangPool{Gateway: gateway, Role: route.Role, Ranks: route.Ranks, Engine: route.Release}
	hasChoice := len(route.Servers)*route.Ranks > 1
	if mode := route.Settings.Mode; hasChoice && pool.Shortfall(mode) != "" {
		r.addMissing("Its router %s: compare with --router %s.", pool.Shortfall(mode), pool.RealMode(mode))
	}
	if pool.HidesRanks() {
		route.Ranks = 1
	}
}

// policyArgs returns the flags that choose and tune each pool's policy.
func (r *RouterLine) policyArgs(program *routerProgram, routes []Route) (args []string) {
	var tuning []string
	for i, route := range routes {
		mode, otherMode := route.Settings.Mode, routes[len(routes)-1-i].Settings.Mode
		if mode == leastLoaded && ThresholdsConflict(mode, otherMode) {
			r.addMissing("The %s pool gets %s instead of %s, which needs the --cache-threshold that cache_aware has in the other pool.",
				route.Role, LoadPolicy, mode)
			mode = LoadPolicy
		}

		// The flag is --prefill-policy or --decode-policy, or --policy for a pool without a role.
		flag := strings.TrimPrefix(route.Role+"-policy", "-")
		if mode == LoadPolicy && len(route.Servers) == 1 {
			flag, mode = r.singleServerPolicy(route)
		}
		if !slices.Contains(args, "--"+flag) {
			args = append(args, "--"+flag, program.policyOf(mode))
		}

		if mode == cacheAware && route.Settings.BalanceRelThreshold < 1 {
			r.addMissing(
				"The router refuses a --balance-rel-threshold below 1 (ConfigValidator::validate_policy): raise it.")
		}

		// The router's cache_aware policy implements least_loaded too, so both modes need its flags.
		switch poolTuning := cacheAwareArgs(mode, route.Settings); {
		case mode != cacheAware && mode != leastLoaded:
		case i > 0 && mode == otherMode && !slices.Equal(poolTuning, tuning):
			r.addMissing(
				"The decode pool gets the prefill pool's settings of cache_aware, because a router has only one set.")
		default:
			tuning = poolTuning
		}
	}
	return append(args, tuning...)
}

// singleServerPolicy returns the flag and the mode for a pool of one server that should use power_of_two. The routers
// reject that policy for a single URL, however many ranks the server has (ConfigValidator::validate_compatibility). But
// they check --policy against the URLs of both pools together, and a pool without a policy of its own follows --policy.
func (r *RouterLine) singleServerPolicy(route Route) (flag, mode string) {
	switch {
	case route.Role != "":
		return "policy", LoadPolicy
	case route.Ranks > 1:
		r.addMissing("Its router takes the least loaded data-parallel rank, because it refuses %s for a single server: compare with --router %s.",
			LoadPolicy, leastLoaded)
	}
	return "policy", leastLoaded
}

// NeedsTwoServers reports whether the router would reject a single URL for the pool of a role; see
// [RouterLine.singleServerPolicy].
func (r *Router) NeedsTwoServers(role string) bool {
	return r.flagValue(strings.TrimPrefix(role+"-policy", "-")).Text() == LoadPolicy
}

// cacheAwareArgs returns the flags of cache_aware that differ from their defaults.
func cacheAwareArgs(mode string, s routing.Settings) (args []string) {
	if mode == leastLoaded {
		return []string{"--cache-threshold", "1.0"} // no prefix match exceeds it, so the load alone decides
	}

	add := func(flag string, value, defaultValue float64) {
		if value != defaultValue {
			args = append(args, "--"+flag, quantity.Format(value))
		}
	}

	defaults := routing.Defaults()
	add("cache-threshold", s.CacheThreshold, defaults.CacheThreshold)
	add("balance-abs-threshold", float64(s.BalanceAbsThreshold), float64(defaults.BalanceAbsThreshold))
	add("balance-rel-threshold", s.BalanceRelThreshold, defaults.BalanceRelThreshold)

	if s.EvictionIntervalSecs != nil {
		const never = math.MaxInt32 // the routers reject 0
		add("eviction-interval-secs", cmp.Or(math.Ceil(*s.EvictionIntervalSecs), never), 0)
	}
	if s.MaxTreeSize != nil {
		add("max-tree-size", float64(*s.MaxTreeSize), 0)
	}
	return args
}

// rankArgs returns the flag that makes a router address the data-parallel ranks of each server.
func (r *RouterLine) rankArgs(program *routerProgram, routes []Route) []string {
	first, last := routes[0].Ranks, routes[len(routes)-1].Ranks
	switch {
	case max(first, last) == 1:
		return nil
	case program.ranksFlag == "dp-aware":
		return []string{"--dp-aware"}
	case first != last:
		r.addMissing("Each server chooses among its data-parallel ranks by itself, because %s takes one number of ranks for both pools: expect fewer cache hits.",
			program.name)
		return nil
	}
	return []string{"--" + program.ranksFlag, fmt.Sprint(first)}
}

func (r *RouterLine) workerArgs(gateway gatewaySyntax, routes []Route) []string {
	if len(routes) == 1 {
		return append([]string{"--worker-urls"}, routes[0].Servers...)
	}

	args := []string{gateway.disaggFlag}
	switch connector := routes[0].Connector; connector {
	case "", "NixlConnector", "MultiConnector":
	case "MooncakeConnector":
		args = append(args, "--kv-connector mooncake")
	default:
		r.addMissing("The router pairs the pools as NixlConnector needs it: check that your KV connector works so too.")
	}

	for _, route := range routes {
		for _, url := range route.Servers {
			args = append(args, "--"+route.Role, url)
		}
	}
	return args
}

// scriptManagedFlag matches the router flags that a launch script decides itself, such as addresses,
// server lists and policies.
var scriptManagedFlag = lazyregexp.New(
	`^(host|port|prometheus-(host|port)|worker-.*|(prefill|decode)(-.*)?|policy|.*pd-.*|mini-lb|kv-.*|api-key|` +
		`.*discovery.*|selector|dp-aware|intra-node-.*|cache-threshold|balance-.*|eviction-.*|max-tree-size|)$`)

// passThroughArgs returns the flags of the user's router that a script does not decide.
func passThroughArgs(v *servercmd.Variables, userRouter *Router) (args []string) {
	for _, name := range slices.Sorted(maps.Keys(userRouter.flags)) {
		if scriptManagedFlag.MatchString(name) {
			continue
		}
		args = append(args, "--"+name)
		for _, w := range userRouter.flags[name] {
			args = append(args, v.Word(v.Hide("--"+name, w.Text())))
		}
	}
	return args
}

// Value returns the first value of one of the router's flags, with ${NAME} for what is unknown.
func (r *Router) Value(flag string) string { return r.flagValue(flag).String() }
