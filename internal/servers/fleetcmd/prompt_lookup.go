package fleetcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// AsksForTokens reports whether a simulated router stands for one that asks a pool's servers for the tokens of each
// prompt. vllm-router's cache_aware does so on /render, and takes the least loaded server for a prompt without tokens
// (select_prepared in policies/cache_aware.rs of 0.2.0). The other gateways match the text itself.
func AsksForTokens(s routing.Settings) bool {
	matchesPrefixes := s.Mode == cacheAware && s.CacheThreshold < 1
	return matchesPrefixes && cmp.Or(s.Gateway, routing.VLLMRouter) == routing.VLLMRouter
}

// RoutesByCache reports whether the router is a vllm-router with that policy for the pool of a role. It may be nil.
func (r *Router) RoutesByCache(role string) bool {
	if r == nil || r.program.gateway != routing.VLLMRouter {
		return false
	}

	translation, _ := r.Translate(role)
	return slices.ContainsFunc(translation.Settings, func(s servercmd.Setting) bool {
		return s.Key == servercmd.RouterKey && s.Value == cacheAware
	})
}

// NeverAsksForTokens reports whether the user's router is an exception to [AsksForTokens] for the pool of a role.
// vllm-router matches text before 0.1.17, and tokenizes by itself for servers that speak gRPC. A router that cannot be
// simulated only has a stand-in. The router may be nil.
func (r *Router) NeverAsksForTokens(role string) bool {
	if r == nil {
		return false
	}

	_, gap := r.Translate(role)
	speaksGRPC := slices.ContainsFunc(r.workersByRole[role], func(url script.Word) bool {
		return strings.HasPrefix(url.Text(), "grpc://")
	})
	return gap != nil || speaksGRPC || r.isVLLMRouterBefore(0, 1, 17)
}
