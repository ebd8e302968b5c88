package ui

import (
	"cmp"
	"crypto/rand"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
)

var dottedKey = lazyregexp.New(`^[\w-]+(\.[\w-]+)*$`)

// readSettings returns the dotted keys of a YAML configuration with their values. It checks only their syntax: the
// command that the page starts validates them.
func readSettings(name string, text []byte) (study.Object, error) {
	if len(text) > maxFormBytes {
		return nil, usererr.New("%s is larger than the %d KiB that a configuration may have here",
			name, maxFormBytes>>10).
			Remedy("Shorten it, or use the command line.")
	}

	var sections map[string]any
	if err := yaml.Unmarshal(text, &sections); err != nil {
		return nil, usererr.New("%s is not valid YAML (%s)", name, strings.TrimPrefix(err.Error(), "yaml: ")).
			Remedy("Check the indentation and the keys near that line.")
	}

	settings := flattenKeys("", sections)
	for _, setting := range settings {
		if !dottedKey.MatchString(setting.Key) {
			return nil, usererr.New("%q is not a key of the configuration", setting.Key).At(name).
				Remedy("Correct or remove it.")
		}
		if setting.Value == nil {
			return nil, usererr.New("the page cannot pass on the value of %s", setting.Key).At(name).
				Remedy("Write a finite number, text or a list, or remove the key.")
		}
	}
	return settings, nil
}

// flattenKeys turns {a: {b: 1}} into a.b = 1.
func flattenKeys(prefix string, section map[string]any) (settings study.Object) {
	for _, key := range slices.Sorted(maps.Keys(section)) {
		if inner, _ := section[key].(map[string]any); len(inner) > 0 {
			settings = append(settings, flattenKeys(prefix+key+".", inner)...)
		} else {
			settings.Add(prefix+key, section[key])
		}
	}
	return settings
}

// applySettings copies the settings of source into the fields of the traffic, the model and the setup "a", "b" or "c".
func (s *Server) applySettings(form formValues, setupLetter string, source upload) {
	var extraSettings study.Object // the settings that no field can show
	for _, setting := range source.settings {
		field, hasField := form.fieldForKey(setupLetter, setting.Key)
		value := field.displayValue(gjson.ParseBytes(setting.Value).String())
		_, fieldErr := s.validateField(field, value)

		// The name of a model or a GPU goes into its field even if it is invalid.
		if hasField && (fieldErr == nil || field.isCatalogueName()) {
			form.set(field, value)
			continue
		}

		// The field cannot show the new value, so clear its old one.
		if hasField && !field.required {
			form.set(field, "")
		}
		extraSettings = append(extraSettings, setting)
	}

	// The server stores the extra settings, and the form holds only their id.
	uploadID := ""
	if extraSettings != nil || source.kind == settingsFile {
		uploadID = rand.Text()
		stored := upload{
			kind:       source.kind,
			name:       source.name,
			pasteID:    source.pasteID,
			settings:   extraSettings,
			traceNames: source.traceNames,
		}
		s.uploads.put(uploadID, stored, maxFormBytes)
	}
	form.set(settingsSlot.forSetup(setupLetter).formField, uploadID)
}

// importConfig fills the form from an uploaded configuration. It returns the keys that the page ignores.
func (s *Server) importConfig(form formValues, setupLetter string, file upload) (ignoredKeys []string) {
	// First handle the keys that cannot simply be copied.
	var remaining study.Object
	for _, setting := range file.settings {
		value := gjson.ParseBytes(setting.Value).String()
		loadKind := strings.TrimPrefix(setting.Key, "arrival.")

		switch {
		case keys.Within(setting.Key, "output"):
			ignoredKeys = append(ignoredKeys, setting.Key)
		case keys.Within(setting.Key, "trace.path"):
			// The page does not open this path. An unknown upload id makes it ask for the trace.
			traceID := cmp.Or(form.get(logSlot.formField), missingTraceID)
			form.set(logSlot.formField, traceID)
			for _, tracePath := range gjson.ParseBytes(setting.Value).Array() {
				file.traceNames = append(file.traceNames, path.Base(tracePath.String()))
			}
		case slices.Contains([]string{byRate, byConcurrency, byUsers}, loadKind):
			form.set(loadKindField, loadKind)
			form.set(loadField, value)
		case setting.Key == "arrival.mode" && value == byConcurrency:
		// arrival.concurrency already implies this.
		case keys.Within(setting.Key, "sla"):
			// The file's SLO replaces the form's, including a limit or a share that the file leaves out.
			form.set(attainField, formatPercent(new(metrics.SLA).Share()))
			for _, row := range sloRows {
				form.set(row.limit, "")
				form.set(row.statistic, row.statistic.example)
			}
			remaining = append(remaining, setting)
		default:
			remaining = append(remaining, setting)
		}
	}

	remaining = form.importObjectives(remaining)
	file.settings = remaining
	s.applySettings(form, setupLetter, file)

	// The key trace.cached includes the system prompt, but the form has a separate field for that.
	setsCached := slices.ContainsFunc(remaining, func(setting study.Member) bool {
		return setting.Key == cachedField.configKey
	})
	if setsCached && form.systemPromptPercent() > 0 {
		historyPercent := toNumber(form.get(cachedField)) - form.systemPromptPercent()
		form.set(cachedField, formatDecimal(max(0, historyPercent)))
	}
	return ignoredKeys
}
