package fleetcmd

import (
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// vllmRouterPin captures the version in vllm-router's image, or in a requirement for pip.
var vllmRouterPin = lazyregexp.New(`(?:^|/)vllm/vllm-router:(.+)|^vllm[-_]router==(.+)`)

// ReadVersion gives a vllm-router the version that an image or a requirement names. Any other text changes nothing.
func (r *Router) ReadVersion(text string) {
	if match := vllmRouterPin.FindStringSubmatch(text); match != nil {
		r.version = releases.Numbers(match[1] + match[2])
	}
}

func (r *Router) readVersion(words []script.Word) {
	for _, w := range words {
		r.ReadVersion(w.Text())
	}
}

// HasVersion reports whether the user's files give the router's version.
func (r *Router) HasVersion() bool { return r.version != "" }

// isVLLMRouterBefore reports whether the router is a vllm-router that is known to be older than a release. It may be nil.
func (r *Router) isVLLMRouterBefore(numbers ...int) bool {
	return r != nil && r.program.gateway == routing.VLLMRouter && releases.Parse(r.version).IsBefore(numbers...)
}

// TakesFirstOfTied is the field of that name in [routing.Settings]. The router may be nil.
func (r *Router) TakesFirstOfTied() bool { return r.isVLLMRouterBefore(0, 1, 18) }

// DrawsLeastLoaded reports whether the router that runs least_loaded for an engine's pools draws among tied servers. That
// is the user's, which may be nil, if isOwnMode is set, and otherwise the one that a launch script starts.
func DrawsLeastLoaded(engine string, isDisaggregated bool, userRouter *Router, isOwnMode bool) bool {
	gateway := userRouter.GatewayFor(engine, isDisaggregated)
	if isOwnMode && userRouter != nil {
		gateway = userRouter.program.gateway
	}
	return routing.DrawsAmongTied(gateway, userRouter.TakesFirstOfTied())
}
