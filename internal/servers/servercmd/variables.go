package servercmd

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// keyVariables pairs the environment variables of SGLang (srt/environ.py) with the keys that mean the same.
var keyVariables = []flag{
	{names: "SGLANG_CLIP_MAX_NEW_TOKENS_ESTIMATION", kind: integer, key: "engine.sglang.clip_max_new_tokens"},
	{names: "SGLANG_ENABLE_WAITING_PREFIX_REFRESH", kind: toggle, key: "engine.sglang.waiting_prefix_refresh"},
	{names: "SGLANG_DISABLE_OVERLAP_AFTER_PREFILL", kind: toggle, key: "engine.sglang.disable_overlap_after_prefill"},
}

// variable returns the value of one of the server's environment variables, or "".
func (t *translation) variable(name string) string { return script.Join(t.variables[name]...).Text() }

// readVariables counts variables as translated.
func (t *translation) readVariables(names ...string) {
	t.Unmodelled = slices.DeleteFunc(t.Unmodelled, func(name string) bool { return slices.Contains(names, name) })
}

// variablesSGLang translates [keyVariables].
func variablesSGLang(t *translation) {
	truths := map[string]string{"true": "true", "1": "true", "yes": "true", "y": "true", "false": "false", "0": "false", "no": "false", "n": "false"}
	for _, v := range keyVariables {
		value := truths[strings.ToLower(t.variable(v.names))]
		if v.kind == integer {
			n, err := strconv.Atoi(t.variable(v.names))
			if err != nil {
				continue
			}
			value = strconv.Itoa(n)
		}
		if value != "" {
			t.Settings = append(t.Settings, Setting{v.names, v.key, value})
			t.readVariables(v.names)
		}
	}
}

// setVariables gives the servers the [keyVariables] for some settings, in place of the user's.
func (l *Line) setVariables(settings map[string]json.RawMessage) {
	for _, v := range keyVariables {
		if value := string(settings[v.key]); l.hasVariable(v.key) && value != "" && value != "null" {
			l.setVariable(v.names, value)
		}
	}
}

// hasVariable reports whether an environment variable of the servers sets a key.
func (l *Line) hasVariable(key string) bool {
	return l.server == sglang && slices.ContainsFunc(keyVariables, func(v flag) bool { return v.key == key })
}
