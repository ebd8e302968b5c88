package fleetcmd

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/routing"
)

// gateway is a router that a script can start.
type gateway struct {
	command string
	engine  string // whose pools it can pair
	pools   string // the flag for that
	session string // the header by which it keeps a session on a server
}

// gateways holds them by cluster.router.gateway.
var gateways = map[string]gateway{
	routing.VLLMRouter:   {"vllm-router", "vllm", "--vllm-pd-disaggregation", "X-Session-ID"},
	routing.SGLangRouter: {"python3 -m sglang_router.launch_router", "sglang", "--pd-disaggregation", "X-SMG-Routing-Key"},
	routing.SMG:          {"python3 -m smg.launch_router", "sglang", "--pd-disaggregation", "X-SMG-Routing-Key"},
}

// The modes that need more than a policy's name.
const (
	cacheAware      = "cache_aware"
	leastLoaded     = "least_loaded"
	sessionAffinity = "session_affinity"
)

// LoadPolicy is the mode that stands in for least_loaded where [ShareThreshold] holds.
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
	for policy, m := range p.modes {
		if m == mode {
			return policy
		}
	}
	return ""
}

// HasPolicy reports whether the engines' routers have a policy for a mode.
func HasPolicy(mode string) bool { return gatewayProgram(routing.VLLMRouter).policyOf(mode) != "" }

// ShareThreshold reports whether the modes of two pools would need two values of a router's one
// --cache-threshold.
func ShareThreshold(a, b string) bool {
	return a == cacheAware && b == leastLoaded || a == leastLoaded && b == cacheAware
}

// Route is a pool as its router sees it.
type Route struct {
	*servercmd.Line
	Settings routing.Settings
	Ranks    int      // data-parallel ranks of each server
	Servers  []string // their URLs as words of the script; an SGLang prefill server's is followed by its bootstrap port
}

// RouterLine is the command of a router.
type RouterLine struct {
	Command string // without the addresses that it listens on; "" if no router has the policy
	Summary string // its program and policies, and what clients must send
	Missing []string
	// KeepsOwn reports that it is the program of the user's router, with that one's other flags.
	KeepsOwn bool
}

func (r *RouterLine) miss(format string, args ...any) {
	r.Missing = append(r.Missing, fmt.Sprintf(format, args...))
}

// elsewhere says what has the modes that the engines' routers lack.
var elsewhere = map[string]string{
	"kv_router": `run "python3 -m dynamo.frontend --router-mode kv", and these servers as Dynamo's workers`,
	"llm_d":     "put llm-d's endpoint picker before the servers, with an InferencePool",
}

// NewRouterLine returns the command of the router before one pool, or before a prefill and a decode pool.
// own is the user's router, or nil.
func NewRouterLine(v *servercmd.Variables, routes []Route, own *Router) (r RouterLine) {
	routes = slices.Clone(routes)
	for i := range routes {
		r.leaveRanks(&routes[i])
	}
	for _, route := range routes {
		if mode := route.Settings.Mode; !HasPolicy(mode) {
			r.miss("It starts no router, because those of vLLM and SGLang have no policy %s: %s.", mode, cmp.Or(elsewhere[mode], "your gateway must follow that rule"))
			return r
		}
	}
	if first, last := routes[0].Engine(), routes[len(routes)-1].Engine(); first != last {
		r.miss("It starts no router, because none pairs a pool of %s with one of %s.", first, last)
		return r
	}
	name := r.choose(routes, own)
	program := gatewayProgram(name)
	r.KeepsOwn = own != nil && own.program == program
	policies := r.policies(program, routes)
	r.Summary = program.name + " " + strings.Join(policies, " ")
	if slices.ContainsFunc(routes, func(route Route) bool { return route.Settings.Mode == sessionAffinity }) {
		r.Summary += "; clients must name their session in the header " + gateways[name].session
	}
	ranks := r.ranks(program, routes)
	words := slices.Concat([]string{gateways[name].command}, policies, ranks)
	// vllm-router passes a client's key on. Its own serves to ask for ranks, and that of the others to register servers.
	key := cmp.Or(keyOf(v, own), routes[0].Key)
	needsKey := ranks != nil || name != routing.VLLMRouter
	if key != "" && (needsKey || r.KeepsOwn && own.has(servercmd.KeyFlag)) {
		words = append(words, "--"+servercmd.KeyFlag, v.Word(key))
	}
	if r.KeepsOwn {
		words = append(words, otherFlags(v, own)...)
	}
	words = append(words, "--worker-startup-timeout-secs 3600 --worker-startup-check-interval 1")
	r.Command = strings.Join(append(words, r.workers(gateways[name], routes)...), " ")
	if routes[0].Scheme() == "https" {
		r.miss("The router speaks plain HTTP to its clients, and must trust the certificate of --ssl-certfile: end TLS before it instead.")
	}
	return r
}

// leaveRanks turns vllm_dp into the policy of a router that leaves the ranks to vLLM.
func (r *RouterLine) leaveRanks(route *Route) {
	s := &route.Settings
	if s.Mode != routing.VLLMDP {
		return
	}
	oneInstanceEach := s.InstancesPerServer == 1 || s.InstancesPerServer == 0 && route.Ranks > 1
	if oneInstanceEach && route.Engine() == "vllm" {
		s.Mode = "random"
		route.Ranks = 1
		return
	}
	s.Mode = leastLoaded
	r.miss("Its router takes the least loaded data-parallel rank, in place of vLLM's own balancer: compare with --router %s.", leastLoaded)
}

// choose returns the gateway whose rules were simulated, or else the user's, or else the engine's.
func (r *RouterLine) choose(routes []Route, own *Router) string {
	engine := routes[0].Engine()
	fits := func(name string) bool { return len(routes) == 1 || gateways[name].engine == engine }
	for _, route := range routes {
		switch name := cmp.Or(route.Settings.Gateway, routing.VLLMRouter); {
		case route.Settings.Mode != cacheAware:
		case fits(name):
			return name
		default:
			r.miss("The gateway %s cannot pair pools of %s, so it starts %s, whose cache_aware has other rules.", name, engine, Gateway(engine))
			return Gateway(engine)
		}
	}
	if own != nil && own.program.gateway != "" && fits(own.program.gateway) {
		return own.program.gateway
	}
	return Gateway(engine)
}

// policies returns the flags that choose the policies and set their keys.
func (r *RouterLine) policies(program *routerProgram, routes []Route) (words []string) {
	var tuning []string
	for i, route := range routes {
		mode, other := route.Settings.Mode, routes[len(routes)-1-i].Settings.Mode
		if mode == leastLoaded && ShareThreshold(mode, other) {
			r.miss("The %s pool gets %s instead of %s, which needs the --cache-threshold that cache_aware has in the other pool.", route.Role, LoadPolicy, mode)
			mode = LoadPolicy
		}
		flag := strings.TrimPrefix(route.Role+"-policy", "-")
		if mode == LoadPolicy && len(route.Servers) == 1 {
			flag, mode = r.withOneServer(route)
		}
		if !slices.Contains(words, "--"+flag) {
			words = append(words, "--"+flag, program.policyOf(mode))
		}
		if mode == cacheAware && route.Settings.BalanceRelThreshold < 1 {
			r.miss("The router refuses a --balance-rel-threshold below 1 (ConfigValidator::validate_policy): raise it.")
		}
		switch own := tuningOf(mode, route.Settings); {
		case mode != cacheAware && mode != leastLoaded:
		case i > 0 && mode == other && !slices.Equal(own, tuning):
			r.miss("The decode pool gets the prefill pool's settings of cache_aware, because a router has only one set.")
		default:
			tuning = own
		}
	}
	return append(words, tuning...)
}

// withOneServer returns the flag and the mode for a pool of one server that shall have power_of_two. The routers
// refuse that policy for a single URL, whatever its ranks (ConfigValidator::validate_compatibility). They
// hold --policy against the URLs of both pools, and a pool without a policy of its own follows it.
func (r *RouterLine) withOneServer(route Route) (flag, mode string) {
	switch {
	case route.Role != "":
		return "policy", LoadPolicy
	case route.Ranks > 1:
		r.miss("Its router takes the least loaded data-parallel rank, because it refuses %s for a single server: compare with --router %s.", LoadPolicy, leastLoaded)
	}
	return "policy", leastLoaded
}

// NeedsTwoServers reports whether the router would refuse a single URL for the pool of a role; see
// [RouterLine.withOneServer].
func (r *Router) NeedsTwoServers(role string) bool {
	return r.value(strings.TrimPrefix(role+"-policy", "-")).Text() == LoadPolicy
}

// tuningOf returns the flags of cache_aware that differ from their defaults.
func tuningOf(mode string, s routing.Settings) (words []string) {
	if mode == leastLoaded {
		return []string{"--cache-threshold", "1.0"} // no match exceeds it
	}
	add := func(flag string, value, usual float64) {
		if value != usual {
			words = append(words, "--"+flag, servercmd.Decimal(value))
		}
	}
	usual := routing.Defaults()
	add("cache-threshold", s.CacheThreshold, usual.CacheThreshold)
	add("balance-abs-threshold", float64(s.BalanceAbsThreshold), float64(usual.BalanceAbsThreshold))
	add("balance-rel-threshold", s.BalanceRelThreshold, usual.BalanceRelThreshold)
	if s.EvictionIntervalSecs != nil {
		const never = math.MaxInt32 // the routers refuse 0
		add("eviction-interval-secs", cmp.Or(math.Ceil(*s.EvictionIntervalSecs), never), 0)
	}
	if s.MaxTreeSize != nil {
		add("max-tree-size", float64(*s.MaxTreeSize), 0)
	}
	return words
}

// ranks returns the flag that makes a router address the data-parallel ranks of each server.
func (r *RouterLine) ranks(program *routerProgram, routes []Route) []string {
	first, last := routes[0].Ranks, routes[len(routes)-1].Ranks
	switch {
	case max(first, last) == 1:
		return nil
	case program.ranks == "dp-aware":
		return []string{"--dp-aware"}
	case first != last:
		r.miss("Each server chooses among its data-parallel ranks by itself, because %s takes one number of ranks for both pools: expect fewer cache hits.", program.name)
		return nil
	}
	return []string{"--" + program.ranks, fmt.Sprint(first)}
}

// workers returns the flags that list the servers.
func (r *RouterLine) workers(g gateway, routes []Route) []string {
	if len(routes) == 1 {
		return append([]string{"--worker-urls"}, routes[0].Servers...)
	}
	words := []string{g.pools}
	switch connector := routes[0].Connector; connector {
	case "", "NixlConnector", "MultiConnector":
	case "MooncakeConnector":
		words = append(words, "--kv-connector mooncake")
	default:
		r.miss("The router pairs the pools as NixlConnector needs it: check that your KV connector works so too.")
	}
	for _, route := range routes {
		for _, url := range route.Servers {
			words = append(words, "--"+route.Role, url)
		}
	}
	return words
}

// decidedFlag matches the flags of a router that say where it runs, or whom it sends what.
var decidedFlag = regexp.MustCompile(`^(host|port|prometheus-(host|port)|worker-.*|(prefill|decode)(-.*)?|policy|.*pd-.*|mini-lb|kv-.*|api-key|` +
	`.*discovery.*|selector|dp-aware|intra-node-.*|cache-threshold|balance-.*|eviction-.*|max-tree-size|)$`)

// otherFlags returns the flags of the user's router that a script does not decide.
func otherFlags(v *servercmd.Variables, own *Router) (words []string) {
	for _, name := range slices.Sorted(maps.Keys(own.flags)) {
		if decidedFlag.MatchString(name) {
			continue
		}
		words = append(words, "--"+name)
		for _, w := range own.flags[name] {
			words = append(words, v.Word(v.Hide("--"+name, w.Text())))
		}
	}
	return words
}

// Value returns the first value of one of the router's flags, with ${NAME} for what is unknown.
func (r *Router) Value(flag string) string { return r.value(flag).String() }
