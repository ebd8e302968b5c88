package servercmd

import (
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tunable"
)

// decodeCacheFlag gives a decode server of SGLang a radix cache, even beside --disable-radix-cache. Other servers
// ignore it (handle_pd_disaggregation).
const decodeCacheFlag = "disaggregation-decode-enable-radix-cache"

// EnablesDecodeCache reports whether the command has SGLang's flag for a prefix cache on a decode server.
func (c *Command) EnablesDecodeCache() bool { return c.flagValues[decodeCacheFlag] == "true" }

func translateDecodeCache(t *translator) {
	if t.take(decodeCacheFlag) != "" && t.remaining["disaggregation-mode"] == Decode {
		t.take("disable-radix-cache")
		t.setKey(decodeCacheFlag, tunable.PrefixCaching, true)
	}
}

// decodeCacheChanges adds or removes the flag, so that a decode server has the prefix caching of the settings.
func (c *Command) decodeCacheChanges(settings map[string]json.RawMessage) []Change {
	caches := string(settings[tunable.PrefixCaching]) == "true"
	switch {
	case c.syntax != sglang || c.Role() != Decode || caches == c.EnablesDecodeCache():
		return nil
	case caches:
		return []Change{{Name: decodeCacheFlag, Option: "--" + decodeCacheFlag}}
	}
	return []Change{{Name: decodeCacheFlag}}
}

// setDecodeCache makes the flag follow the server's role, which may differ from that of the user's command.
func (l *Line) setDecodeCache(server Server) {
	l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.name == decodeCacheFlag })
	if server.Role == Decode && string(server.Settings[tunable.PrefixCaching]) == "true" {
		l.arguments = append(l.arguments, lineArgument{decodeCacheFlag, []string{"--" + decodeCacheFlag}})
	}
}
