package servercmd

import "github.com/reprise-sim/reprise/routing"

const keyFlag = "api-key"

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
