package servercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// keepOffloading deals with a command whose connectors all keep KV outside the GPU, and reports whether it is
// one. In a pool, they are joined with the connector for hand-offs.
func (l *Line) keepOffloading(c *Command, handOff, kvRole string) bool {
	list := connectorsOf(c.values)
	other := func(k connector) bool {
		return !slices.Contains([]string{offloading, simple, mooncakeStore, lmCacheServer}, k.name)
	}
	at := slices.IndexFunc(l.arguments, func(a lineArgument) bool { return a.name == transferFlag })
	if at < 0 || list == nil || slices.ContainsFunc(list, other) || l.has(offloadFlag) || c.Role() != "" {
		return false
	}
	if kvRole != "" {
		joined := joinConnectors(kvRole, connectorJSON(handOff, kvRole, ""), l.arguments[at].value())
		l.arguments[at].words = []string{"--" + transferFlag, joined}
		l.Connector = multi
	}
	return true
}

// connect gives vLLM the KV connector of its role. One that the user's pool of that role has stays.
func (l *Line) connect(c *Command, s Server) {
	const nixl = "NixlConnector"
	kvRole := map[string]string{Prefill: "kv_producer", Decode: "kv_consumer"}[s.Role]
	if l.keepOffloading(c, nixl, kvRole) {
		return
	}
	own := c.values[transferFlag+".kv_connector"]
	transfers := s.OwnRole != "" || c.Role() != "" || own == nixl
	keepsRole := s.Role == s.OwnRole && (s.Role != "" || c.Role() == "")
	stays := l.has(transferFlag) && keepsRole
	if stays || s.Role == "" && !transfers {
		l.Connector = own
	} else {
		if l.has(transferFlag) && !transfers {
			l.miss("%s replaces your KV connector: join the two in a MultiConnector.", nixl)
		}
		l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.is(transferFlag) })
	}
	switch {
	case s.Role == "":
		return
	case !stays:
		l.Connector = nixl
		l.arguments = append(l.arguments, lineArgument{transferFlag, []string{"--" + transferFlag, fmt.Sprintf(`{"kv_connector":%q,"kv_role":%q}`, nixl, kvRole)}})
	case own == nixl: // kv_both is deprecated for it, and names no pool
		for _, a := range l.arguments {
			if last := len(a.words) - 1; a.is(transferFlag) {
				a.words[last] = strings.Replace(a.words[last], "kv_both", kvRole, 1)
			}
		}
	}
	if l.has(offloadFlag) {
		l.joinOffloading(c, kvRole)
	}
}

// joinOffloading puts the host cache of --kv-offloading-size into a MultiConnector, because that flag would
// overwrite the connector between the pools (VllmConfig._post_init_kv_transfer_config).
func (l *Line) joinOffloading(c *Command, kvRole string) {
	gib := positive(c.values[offloadFlag])
	at := slices.IndexFunc(l.arguments, func(a lineArgument) bool { return a.name == transferFlag })
	native := cmp.Or(c.values["kv-offloading-backend"], "native") == "native"
	if at < 0 || gib == 0 || !native || l.Connector == multi {
		l.miss("--%s overwrites the connector between the pools: replace both flags by a MultiConnector with %s and %s.", offloadFlag, l.Connector, offloading)
		return
	}
	l.arguments[at].words = []string{"--" + transferFlag, joinConnectors(kvRole, l.arguments[at].value(), offloadingJSON(gib, ""))}
	l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.is(offloadFlag) })
}
