package config

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// sglang101Rules are the rules of SGLang 1.0.0 and 1.0.1. Up to version 0.19.0, those releases got the name sglang-1.0,
// which now follows a later one.
const sglang101Rules = "sglang-1.0.1"

// keysOfSGLang101 lists the stored keys of rules that followed from servers of such a release. Rules that the user chose
// are not among them.
func (s *userServers) keysOfSGLang101() (ruleKeys []string) {
	if s.commandRecord == nil {
		return nil
	}

	isOtherRelease := func(c *servercmd.Command) bool {
		rules, _ := releases.RulesFor(c.Engine(), cmp.Or(c.Version, s.Version)) // the command of a report has none
		return rules != sglang101Rules
	}
	for _, key := range s.commandRecord.Keys {
		isFromServers := toCommonKey(key) == rulesKey && !slices.Contains(s.Overridden, key)
		commands := s.commandsBehind(key)
		if isFromServers && commands != nil && !slices.ContainsFunc(commands, isOtherRelease) {
			ruleKeys = append(ruleKeys, key)
		}
	}
	return ruleKeys
}

// upgradeRules gives a stored run, whose keys have been read, today's name for the rules of its servers.
func (c *Config) upgradeRules() {
	for _, key := range c.userServers.keysOfSGLang101() {
		if field, exists := keys.Lookup(c, key); exists {
			field.SetString(sglang101Rules)
		}
	}
}

// upgradeRules gives the description in a correction today's name for the rules of its servers.
func (s *serverDescription) upgradeRules() {
	for _, key := range s.servers.keysOfSGLang101() {
		if s.valuesByKey[key] != nil {
			s.valuesByKey[key] = json.RawMessage(strconv.Quote(sglang101Rules))
		}
	}
}
