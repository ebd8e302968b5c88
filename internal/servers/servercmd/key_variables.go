package servercmd

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// keyVariables pairs the environment variables of SGLang (srt/environ.py) with the keys that mean the same.
var keyVariables = []flagSpec{
	{names: "SGLANG_CLIP_MAX_NEW_TOKENS_ESTIMATION", kind: kindInteger, configKey: "engine.sglang.clip_max_new_tokens"},
	{
		names:     "SGLANG_ENABLE_WAITING_PREFIX_REFRESH",
		kind:      kindToggle,
		configKey: "engine.sglang.waiting_prefix_refresh",
	},
	{
		names:     "SGLANG_DISABLE_OVERLAP_AFTER_PREFILL",
		kind:      kindToggle,
		configKey: "engine.sglang.disable_overlap_after_prefill",
	},
}

// envValue returns the value of one of the server's environment variables, or "".
func (t *translator) envValue(name string) string {
	return script.Join(t.env[name]...).Text()
}

func (t *translator) markVariablesTranslated(names ...string) {
	t.Unmodelled = slices.DeleteFunc(t.Unmodelled, func(name string) bool { return slices.Contains(names, name) })
}

func translateVariablesSGLang(t *translator) {
	boolByText := map[string]string{
		"true":  "true",
		"1":     "true",
		"yes":   "true",
		"y":     "true",
		"false": "false",
		"0":     "false",
		"no":    "false",
		"n":     "false",
	}
	for _, v := range keyVariables {
		value := boolByText[strings.ToLower(t.envValue(v.names))]
		if v.kind == kindInteger {
			n, err := strconv.Atoi(t.envValue(v.names))
			if err != nil {
				continue
			}
			value = strconv.Itoa(n)
		}
		if value != "" {
			t.Settings = append(t.Settings, Setting{v.names, v.configKey, value})
			t.markVariablesTranslated(v.names)
		}
	}
}

// setKeyVariables gives the servers the [keyVariables] for some settings, in place of the user's.
func (l *Line) setKeyVariables(settings map[string]json.RawMessage) {
	for _, v := range keyVariables {
		if value := string(settings[v.configKey]); l.hasVariableForKey(v.configKey) && value != "" && value != "null" {
			l.setVariable(v.names, value)
		}
	}
}

func (l *Line) hasVariableForKey(key string) bool {
	return l.syntax == sglang && slices.ContainsFunc(keyVariables, func(v flagSpec) bool { return v.configKey == key })
}
