package servercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// keepOffloading keeps the command's connectors if they all offload KV from the GPU, and reports whether it did. In a
// prefill or decode pool, it joins them with handOff in a MultiConnector.
func (l *Line) keepOffloading(c *Command, handOff, kvRole string) bool {
	connectors := connectorsOf(c.flagValues)
	isOtherKind := func(k kvConnector) bool {
		return !slices.Contains(
			[]string{offloadingConnector, simpleOffloadConnector, mooncakeStoreConnector, lmCacheMPConnector},
			k.name,
		)
	}
	index := slices.IndexFunc(l.arguments, func(a lineArgument) bool { return a.name == transferFlag })
	if index < 0 ||
		connectors == nil ||
		slices.ContainsFunc(connectors, isOtherKind) ||
		l.hasFlag(offloadFlag) ||
		c.Role() != "" {
		return false
	}

	if kvRole != "" {
		joined := joinConnectors(kvRole, connectorJSON(handOff, kvRole, ""), l.arguments[index].value())
		l.arguments[index].words = []string{"--" + transferFlag, joined}
		l.Connector = multiConnector
	}
	return true
}

// setConnector gives vLLM the KV connector that its role needs.
func (l *Line) setConnector(command *Command, server Server) {
	const nixl = "NixlConnector"
	kvRole := map[string]string{Prefill: "kv_producer", Decode: "kv_consumer"}[server.Role]
	if l.keepOffloading(command, nixl, kvRole) {
		return
	}

	// Keep the user's connector if the role is unchanged, or if neither the old nor the new server hands KV over.
	userConnector := command.flagValues[transferFlag+".kv_connector"]
	connectsPools := server.OwnRole != "" || command.Role() != "" || userConnector == nixl
	keepsRole := server.Role == server.OwnRole && (server.Role != "" || command.Role() == "")
	keepsConnector := l.hasFlag(transferFlag) && keepsRole
	if keepsConnector || (server.Role == "" && !connectsPools) {
		l.Connector = userConnector
	} else {
		if l.hasFlag(transferFlag) && !connectsPools {
			l.addMissing("%s replaces your KV connector: join the two in a MultiConnector.", nixl)
		}
		l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.setsFlag(transferFlag) })
	}

	switch {
	case server.Role == "":
		return
	case !keepsConnector:
		l.Connector = nixl
		l.arguments = append(l.arguments, lineArgument{
			transferFlag,
			[]string{"--" + transferFlag, fmt.Sprintf(`{"kv_connector":%q,"kv_role":%q}`, nixl, kvRole)},
		})
	case userConnector == nixl: // kv_both is deprecated for it, and names no pool
		for _, a := range l.arguments {
			if last := len(a.words) - 1; a.setsFlag(transferFlag) {
				a.words[last] = strings.Replace(a.words[last], "kv_both", kvRole, 1)
			}
		}
	}

	if l.hasFlag(offloadFlag) {
		l.joinOffloading(command, kvRole)
	}
}

// joinOffloading puts the host cache of --kv-offloading-size into a MultiConnector, because that flag would
// overwrite the connector between the pools (VllmConfig._post_init_kv_transfer_config).
func (l *Line) joinOffloading(c *Command, kvRole string) {
	gib := positiveOrZero(c.flagValues[offloadFlag])
	index := slices.IndexFunc(l.arguments, func(a lineArgument) bool { return a.name == transferFlag })
	native := cmp.Or(c.flagValues["kv-offloading-backend"], "native") == "native"
	if index < 0 || gib == 0 || !native || l.Connector == multiConnector {
		l.addMissing(
			"--%s overwrites the connector between the pools: replace both flags by a MultiConnector with %s and %s.",
			offloadFlag, l.Connector, offloadingConnector)
		return
	}

	l.arguments[index].words = []string{
		"--" + transferFlag,
		joinConnectors(kvRole, l.arguments[index].value(), offloadingJSON(gib, "")),
	}
	l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.setsFlag(offloadFlag) })
}
