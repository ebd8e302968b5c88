package servercmd

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/routing"
)

const keyFlag = "api-key"

// keyOf returns the router's --api-key with marks, or "". The router may be nil.
func (v *Variables) keyOf(r *Router) string {
	if r == nil {
		return ""
	}
	return v.hide("--"+keyFlag, r.value(keyFlag).Text())
}

// requireKey lets the servers ask for a key if the user's fleet does. They get that of its router if they
// have none, because clients can reach them beside the router or without one. SGLang's gateways send
// their own key to their workers, and vllm-router passes on that of a client.
func (l *Line) requireKey(router *Router) {
	readsVariable := l.server == vllm && l.key != ""
	if l.has(keyFlag) || readsVariable {
		return
	}
	guardsClients := router != nil && router.program.gateway != routing.VLLMRouter // the key of vllm-router is only for its workers
	if l.key == "" && guardsClients {
		l.key = l.variables.keyOf(router)
	}
	if l.key != "" {
		l.arguments = append(l.arguments, lineArgument{keyFlag, []string{"--" + keyFlag, l.key}})
	}
}

// guardFlag matches the flags of a router that limit who may use it.
var guardFlag = regexp.MustCompile(`api-key|auth|jwt|tls|ssl|cert|cors|rate-limit`)

// guardVariable is where vllm-router also reads --api-key-validation-urls.
const guardVariable = "API_KEY_VALIDATION_URLS"

// Lost names what a script loses of the user's router, apart from its key: the settings that guard the
// fleet, and the others. kept reports that the script starts the same program.
func (r *Router) Lost(kept bool) (guards, others []string) {
	if r.guardedByVariable {
		guards = append(guards, guardVariable)
	}
	for _, name := range slices.Sorted(maps.Keys(r.flags)) {
		switch {
		case kept, decidedFlag.MatchString(name), name == r.program.flag, strings.HasPrefix(name, "static-"):
		case guardFlag.MatchString(name):
			guards = append(guards, "--"+name)
		default:
			others = append(others, "--"+name)
		}
	}
	return guards, others
}
