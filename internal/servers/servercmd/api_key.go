package servercmd

// KeyFlag gives a server or a router its API key.
const KeyFlag = "api-key"

// vllmKeyVariable gives vLLM its API key without that flag.
const vllmKeyVariable = "VLLM_API_KEY"

// RequiresKey reports whether the flags or the variables of a vLLM server are known to give it an API key.
func (c *Command) RequiresKey() bool {
	return c.flagValues[KeyFlag] != "" || c.Variables()[vllmKeyVariable].Text() != ""
}

// requireAPIKey makes the servers require an API key if the user's fleet does. Servers without a key of their own get
// clientKey, the router's key, because clients can bypass the router, or there may be no router. SGLang's gateways send
// their own key to their workers, and vllm-router forwards the client's key.
func (l *Line) requireAPIKey(clientKey string) {
	readsVariable := l.syntax == vllm && l.Key != ""
	if l.hasFlag(KeyFlag) || readsVariable {
		return
	}

	if l.Key == "" {
		l.Key = l.variables.Hide("--"+KeyFlag, clientKey)
	}
	if l.Key != "" {
		l.arguments = append(l.arguments, lineArgument{KeyFlag, []string{"--" + KeyFlag, l.Key}})
	}
}
