package fleetcmd

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// AsksForTokens reports whether a simulated router stands for one that asks a pool's servers for the tokens of each
// prompt. vllm-router's cache_aware does so on /render, and takes the least loaded server for a prompt without tokens
// (select_prepared in policies/cache_aware.rs of 0.2.0). The other gateways match the text itself.
func AsksForTokens(s routing.Settings) bool {
	matchesPrefixes := s.Mode == cacheAware && s.CacheThreshold < 1
	return matchesPrefixes && cmp.Or(s.Gateway, routing.VLLMRouter) == routing.VLLMRouter
}
