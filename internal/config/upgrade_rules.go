package config

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/models/releases"
)

// patchRules are the rules of SGLang 1.0.0 and 1.0.1. Up to version 0.19.0, those releases got the name sglang-1.0, which
// now follows a later one.
const patchRules = "sglang-1.0.1"

// keysOfPatchRules lists the stored keys that must have the value [patchRules], because they followed from the version
// of the servers. Rules that the user chose are not among them.
func (s *userServers) keysOfPatchRules() (ruleKeys []string) {
	if rules, _ := releases.RulesFor(s.Engine, s.Version); rules != patchRules || s.commandRecord == nil {
		return nil
	}

	for _, key := range s.commandRecord.Keys {
		if toCommonKey(key) == rulesKey && !slices.Contains(s.Overridden, key) {
			ruleKeys = append(ruleKeys, key)
		}
	}
	return ruleKeys
}

// upgradeRules gives a stored run, whose keys have been read, today's name for the rules of its servers.
func (c *Config) upgradeRules() {
	for _, key := range c.userServers.keysOfPatchRules() {
		if field, exists := keys.Lookup(c, key); exists {
			field.SetString(patchRules)
		}
	}
}

// upgradeRules gives the description in a correction today's name for the rules of its servers.
func (s *serverDescription) upgradeRules() {
	for _, key := range s.servers.keysOfPatchRules() {
		if s.valuesByKey[key] != nil {
			s.valuesByKey[key] = json.RawMessage(strconv.Quote(patchRules))
		}
	}
}
