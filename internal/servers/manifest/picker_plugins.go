package manifest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// The rules of this file are those of llm-d-router 1.0 (pkg/epp/config/loader).

// pickerPlugin is an entry of the list "plugins".
type pickerPlugin struct {
	pluginType string
	parameters map[string]yamlNode
	isListed   bool // some profile refers to it
	isUsed     bool // a pool's keys stand for it
}

// profileEntry is a plugin as a scheduling profile lists it.
type profileEntry struct {
	*pickerPlugin
	weight    float64
	hasWeight bool
}

// pickerReader translates one configuration.
type pickerReader struct {
	Picker
	plugins       []*pickerPlugin // in the order of the file
	pluginByName  map[string]*pickerPlugin
	profileByName map[string][]profileEntry
	detector      *pickerPlugin // the saturation detector, which llm-d appends to every profile
	addsNoFilter  bool          // the picker is too old to append it
	err           error         // the first invalid value
}

// maxPickerItems limits the plugins, the profiles, and the entries of a profile.
const maxPickerItems = 1000

var (
	// schedulingPlugin matches the types that act only where a profile lists them.
	schedulingPlugin = lazyregexp.New(`-(scorer|filter|picker|detector)\b|^(context-length-aware|by-label.*)$`)

	// The types with these suffixes or names do not choose among the servers of a pool. The policies of flow control are
	// among them, because flow control is named as a whole.
	inertSuffixes = []string{
		"-handler", "-parser", "-source", "-extractor", "-producer", "-discovery", "-reporter", "-responder", "-syncer",
		"-fairness", "order-policy", "ordering-policy", "fairness-policy", "limit-policy", "ceiling-policy",
		"selection-policy", "holdback-policy",
	}
	inertNames = []string{
		"prefill-filter", "decode-filter", "encode-filter", "max-score-picker", "tokenizer", "agent-identity",
		"outlen-bucket", "always-disagg-pd-decider", "always-disagg-multimodal-decider",
	}

	roleLabel = lazyregexp.New(`(^|/)role$`)
)

// translatePicker turns a configuration into keys for the pools of some roles.
func translatePicker(root yamlNode, roles []string, addsNoFilter bool) (*Picker, error) {
	r := &pickerReader{
		pluginByName:  map[string]*pickerPlugin{},
		profileByName: map[string][]profileEntry{},
		addsNoFilter:  addsNoFilter,
	}
	r.leaveOutOtherFields(root, "apiVersion", "kind", "metadata", "plugins", "schedulingProfiles", "featureGates",
		"flowControl", "saturationDetector", "dataLayer", "data", "requestHandler", "parser")
	r.readPlugins(root.get("plugins"))
	r.readProfiles(root.get("schedulingProfiles"))
	r.readFlowControl(root)
	if r.err != nil {
		return nil, r.err
	}

	for _, role := range roles {
		r.SettingsByPool = append(r.SettingsByPool, r.translateProfile(r.profileFor(role)))
	}
	for _, plugin := range r.plugins {
		r.nameWhatIsLeftOut(plugin, roles[0] != "")
	}
	if r.err != nil {
		return nil, r.err
	}

	if slices.Contains(roles, servercmd.Prefill) {
		r.readPrefillDecider()
	}
	r.LeftOut = slices.Compact(slices.Sorted(slices.Values(r.LeftOut)))
	return &r.Picker, nil
}

// fail records why the configuration is not read. The reason quotes no value, because the file may hold secrets.
func (r *pickerReader) fail(format string, args ...any) {
	r.err = cmp.Or(r.err, fmt.Errorf(format, args...))
}

func (r *pickerReader) leaveOut(name string) { r.LeftOut = append(r.LeftOut, name) }

func (r *pickerReader) leaveOutOtherFields(mapping yamlNode, known ...string) {
	for field := range mapping.entries() {
		if !slices.Contains(known, field) {
			r.leaveOut("the field " + displayName(field))
		}
	}
}

// listItems returns the items of a list that may be missing.
func (r *pickerReader) listItems(field string, list yamlNode) []yamlNode {
	items := list.items()
	switch {
	case list.isScalar(), list.isMapping():
		r.fail("its %s are not a list", field)
	case len(items) > maxPickerItems:
		r.fail("it has more than %d %s", maxPickerItems, field)
		return nil
	}
	return items
}

// number returns a value that must be a number from low to high, or the fallback if the value is missing or invalid.
func (r *pickerReader) number(field string, n yamlNode, fallback, low, high float64) float64 {
	if !n.exists() {
		return fallback
	}

	var value float64
	if !n.isScalar() || n.raw.Decode(&value) != nil || !(value >= low && value <= high) {
		r.fail("it has an invalid %s", field)
		return fallback
	}
	return value
}

// count returns a parameter that must be an integer of at least low.
func (r *pickerReader) count(plugin *pickerPlugin, name string, fallback, low float64) float64 {
	value := r.number(name, plugin.parameters[name], fallback, low, math.MaxInt64)
	if value != math.Trunc(value) {
		r.fail("it has an invalid %s", name)
	}
	return value
}

func (r *pickerReader) readPlugins(list yamlNode) {
	for _, item := range r.listItems("plugins", list) {
		r.leaveOutOtherFields(item, "type", "name", "parameters")
		plugin := &pickerPlugin{pluginType: item.get("type").text(), parameters: map[string]yamlNode{}}
		parameters := item.get("parameters")
		for name, value := range parameters.entries() {
			plugin.parameters[name] = value
		}

		name := cmp.Or(item.get("name").text(), plugin.pluginType)
		switch {
		case plugin.pluginType == "":
			r.fail("a plugin has no type")
		case r.pluginByName[name] != nil:
			r.fail("two plugins have the name %s", displayName(name))
		case parameters.exists() && !parameters.isMapping():
			r.fail("the parameters of %s are not a mapping", displayName(name))
		}
		r.plugins = append(r.plugins, plugin)
		r.pluginByName[name] = plugin
	}

	if r.plugins == nil {
		r.fail("it lists no plugins")
	}
}

func (r *pickerReader) readProfiles(list yamlNode) {
	for _, profile := range r.listItems("schedulingProfiles", list) {
		r.leaveOutOtherFields(profile, "name", "plugins")
		name := profile.get("name").text()
		if _, isTaken := r.profileByName[name]; isTaken || name == "" {
			r.fail("a profile has no name of its own")
		}

		var entries []profileEntry
		for _, item := range r.listItems("plugins", profile.get("plugins")) {
			r.leaveOutOtherFields(item, "pluginRef", "weight")
			reference, weight := item.get("pluginRef").text(), item.get("weight")
			plugin := r.pluginByName[reference]
			if plugin == nil {
				r.fail("a profile refers to the undeclared plugin %s", displayName(reference))
				continue
			}

			plugin.isListed = true
			entries = append(entries, profileEntry{plugin, r.number("weight", weight, 1, 0, maxWeight), weight.exists()})
		}
		r.profileByName[name] = entries
	}

	if len(r.profileByName) > 0 {
		return
	}
	for _, plugin := range r.plugins {
		if schedulingPlugin.MatchString(plugin.pluginType) {
			r.profileByName["default"] = append(r.profileByName["default"], profileEntry{pickerPlugin: plugin, weight: 1})
		}
	}
}

// readFlowControl finds the saturation detector, and notes whether flow control is configured beyond that.
func (r *pickerReader) readFlowControl(root yamlNode) {
	for _, gate := range root.get("featureGates").items() {
		name, value, _ := strings.Cut(gate.text(), "=")
		r.hasFlowControl = r.hasFlowControl || (name == "flowControl" && value != "false")
	}
	for field := range root.get("flowControl").entries() {
		r.hasFlowControl = r.hasFlowControl || field != "saturationDetector"
	}

	// Earlier versions have the section at the top level.
	name := utilizationDetector
	for _, section := range []yamlNode{root.get("saturationDetector"), root.get("flowControl", "saturationDetector")} {
		r.leaveOutOtherFields(section, "pluginRef")
		name = cmp.Or(section.get("pluginRef").text(), name)
	}

	r.detector = cmp.Or(r.pluginByName[name], &pickerPlugin{pluginType: utilizationDetector})
	if r.pluginByName[name] == nil && name != utilizationDetector {
		r.fail("its saturationDetector refers to the undeclared plugin %s", displayName(name))
	}
}

// profileFor returns the profile that picks the servers of a role. Servers without a role decode their requests, so
// they get the decode profile.
func (r *pickerReader) profileFor(role string) []profileEntry {
	if len(r.profileByName) < 2 {
		for _, only := range r.profileByName {
			return only
		}
		return nil
	}

	// A profile handler may give the profile of a stage another name.
	stage := cmp.Or(role, servercmd.Decode)
	name := stage
	for _, plugin := range r.plugins {
		if strings.HasSuffix(plugin.pluginType, "-profile-handler") {
			name = cmp.Or(plugin.parameters["profiles"].get(stage).text(), plugin.parameters[stage+"Profile"].text(), name)
		}
	}

	profile, exists := r.profileByName[name]
	if !exists {
		r.fail("none of its profiles is named %s", displayName(name))
	}
	for other := range r.profileByName {
		if role == "" && other != name {
			r.leaveOut("the profile " + displayName(other))
		}
	}
	return profile
}

// nameWhatIsLeftOut names a plugin that acts outside the profiles, or the parameters that no key expresses.
func (r *pickerReader) nameWhatIsLeftOut(plugin *pickerPlugin, isDisaggregated bool) {
	switch {
	case plugin.isUsed:
		for name := range plugin.parameters {
			if !plugin.isSimulated(name) {
				r.leaveOut(displayName(name) + " of " + plugin.pluginType)
			}
		}

	// These decide whether a request is disaggregated at all; see [pickerReader.readPrefillDecider].
	case plugin.pluginType == "pd-profile-handler", plugin.pluginType == prefixDecider:
	case strings.HasSuffix(plugin.pluginType, "-decider") && !isDisaggregated:

	case !plugin.isListed && !plugin.isInert() && !schedulingPlugin.MatchString(plugin.pluginType):
		r.leaveOut(displayName(plugin.pluginType))
	}
}

// isInert reports whether a plugin leaves the choice within a pool alone. A filter by the label of the role does.
func (p *pickerPlugin) isInert() bool {
	if p.pluginType != "label-selector-filter" && !strings.HasPrefix(p.pluginType, "by-label") {
		hasSuffix := func(suffix string) bool { return strings.HasSuffix(p.pluginType, suffix) }
		return slices.Contains(inertNames, p.pluginType) || slices.ContainsFunc(inertSuffixes, hasSuffix)
	}

	labels := []string{p.parameters["label"].text()}
	for label := range p.parameters["matchLabels"].entries() {
		labels = append(labels, label)
	}
	for _, expression := range p.parameters["matchExpressions"].items() {
		labels = append(labels, expression.get("key").text())
	}
	return !slices.ContainsFunc(labels, func(label string) bool { return label != "" && !roleLabel.MatchString(label) })
}
