package ui

import (
	"cmp"
	"crypto/rand"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

var keyForm = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// readSettings returns the keys that a configuration sets. The program judges them.
func readSettings(name string, text []byte) (study.Object, error) {
	if len(text) > maxFormBytes {
		return nil, usererr.New("%s is larger than the %d KiB that a configuration may have here", name, maxFormBytes>>10).
			Remedy("Shorten it, or use the command line.")
	}
	var sections map[string]any
	if err := yaml.Unmarshal(text, &sections); err != nil {
		return nil, usererr.New("%s is not valid YAML (%s)", name, strings.TrimPrefix(err.Error(), "yaml: ")).
			Remedy("Check the indentation and the keys near that line.")
	}
	settings := leaves("", sections)
	for _, m := range settings {
		if !keyForm.MatchString(m.Key) {
			return nil, usererr.New("%q is not a key of the configuration", m.Key).At(name).Remedy("Correct or remove it.")
		}
		if m.Value == nil {
			return nil, usererr.New("the page cannot pass on the value of %s", m.Key).At(name).
				Remedy("Write a finite number, text or a list, or remove the key.")
		}
	}
	return settings, nil
}

func leaves(path string, section map[string]any) (settings study.Object) {
	for _, key := range slices.Sorted(maps.Keys(section)) {
		if inner, _ := section[key].(map[string]any); len(inner) > 0 {
			settings = append(settings, leaves(path+key+".", inner)...)
		} else {
			settings.Add(path+key, section[key])
		}
	}
	return settings
}

// applySettings puts settings into the fields of a setup and of the traffic. It keeps those that no field holds under an id.
func (s *Server) applySettings(v formValues, x string, from upload) {
	var rest study.Object
	for _, m := range from.settings {
		f, hasField := v.fieldOf(x, m.Key)
		value := f.displayValue(gjson.ParseBytes(m.Value).String())
		_, refused := s.validateField(f, value)
		if hasField && (refused == nil || f.isName()) {
			v.set(f, value)
			continue
		}
		if hasField && !f.required {
			v.set(f, "")
		}
		rest = append(rest, m)
	}
	id := ""
	if rest != nil || from.kind == settingsFile {
		id = rand.Text()
		s.uploads.put(id, upload{kind: from.kind, name: from.name, settings: rest}, maxFormBytes)
	}
	v.set(settingsSlot.forSetup(x).formField, id)
}

// takeSettings fills the form from a configuration. It returns the keys that the page has no use for.
func (s *Server) takeSettings(v formValues, x string, file upload) (unused []string) {
	var rest study.Object
	for _, m := range file.settings {
		value := gjson.ParseBytes(m.Value).String()
		axis, _ := strings.CutPrefix(m.Key, "arrival.")
		switch {
		case keys.Within(m.Key, "output"):
			unused = append(unused, m.Key)
		case keys.Within(m.Key, "trace.path"):
			v.set(logSlot.formField, cmp.Or(v.get(logSlot.formField), "missing"))
		case slices.Contains([]string{byRate, byConcurrency, byUsers}, axis):
			v.set(axisField, axis)
			v.set(loadField, value)
		case m.Key == "arrival.mode" && value == byConcurrency: // the axis says so
		case keys.Within(m.Key, "sla"):
			v.set(ttftField, "")
			v.set(tpotField, "")
			fallthrough
		default:
			rest = append(rest, m)
		}
	}
	file.settings = rest
	s.applySettings(v, x, file)
	if i := slices.IndexFunc(rest, func(m study.Member) bool { return m.Key == cachedField.key }); i >= 0 && v.systemPromptPercent() > 0 {
		v.set(cachedField, decimal(max(0, toNumber(v.get(cachedField))-v.systemPromptPercent())))
	}
	return unused
}
