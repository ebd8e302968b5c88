package servercmd

import (
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// eventsEnabled matches what turns on the KV events of each engine in its KVEventsConfig.
var eventsEnabled = map[*engineSyntax]*lazyregexp.Regexp{
	vllm:   lazyregexp.New(`(?i)enable.kv.cache.events\W*(true|1)`),
	sglang: lazyregexp.New(`publisher\W*zmq`),
}

// LacksKVEvents reports whether the server is a Dynamo worker whose flags do not enable KV events. It is false if an
// unread file or an unresolved variable may hold their configuration.
func (c *Command) LacksKVEvents() bool {
	if !c.IsDynamo() || eventsEnabled[c.syntax] == nil || c.HasUnreadConfig() {
		return false
	}

	// The object may be given as a whole or by fields, and need not be valid JSON before its variables are filled in.
	config := c.flagValues[eventsFlag]
	for _, a := range c.arguments {
		if a.Name == eventsFlag+".enable_kv_cache_events" {
			config = a.Name + "=" + a.Value.Text()
		}
	}
	return !script.IsUnknown(config) && !eventsEnabled[c.syntax].MatchString(config)
}
