package servercmd

// KeyFlag gives a server or a router its API key.
const KeyFlag = "api-key"

// requireAPIKey lets the servers ask for a key if the user's fleet does. They get that of its router if they
// have none, because clients can reach them beside the router or without one. SGLang's gateways send
// their own key to their workers, and vllm-router passes on that of a client.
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
