package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// An LLMInferenceService is merged with presets, which have the kind LLMInferenceServiceConfig. The rules are those of
// combineBaseRefsConfig in pkg/controller/v1alpha2/llmisvc of KServe 0.20.

const (
	// builtInPreset is a part of the name of each preset that comes with KServe. Distributions add a prefix.
	builtInPreset = "kserve-config-llm-"
	mainContainer = "main"

	giveGeneratedObjects = `In its place, give what KServe has generated: the output of ` +
		`"kubectl get deployments,leaderworkersets -o yaml".`
)

var errWorkerPods = usererr.New("an LLMInferenceService with worker pods is not read").Remedy(giveGeneratedObjects)

// addPresetFields gives an LLMInferenceService the mappings that KServe's presets would add to it: the prefill pool of
// the preset for prefill, and each pool's main container.
func (o *manifestObject) addPresetFields() {
	spec := o.get("spec")
	if !spec.isMapping() {
		return
	}
	if o.namesBuiltInPreset("prefill-") {
		spec.ensureChild("prefill", yaml.MappingNode)
	}

	runsServer := func(container yamlNode) bool {
		return container.isMainContainer() || container.get("command").containsMatch(servercmd.Mention)
	}
	for _, pool := range lists.Filter([]yamlNode{spec, spec.get("prefill")}, yamlNode.isMapping) {
		containers := pool.ensureChild("template", yaml.MappingNode).ensureChild("containers", yaml.SequenceNode)
		if !slices.ContainsFunc(containers.items(), runsServer) {
			main := containers.newNode(yaml.MappingNode, "")
			main.Content = []*yaml.Node{
				containers.newNode(yaml.ScalarNode, "name"),
				containers.newNode(yaml.ScalarNode, mainContainer),
			}
			containers.raw.Content = append(containers.raw.Content, main)
		}
	}
}

// ensureChild returns the value of a key in a mapping, which it first adds as an empty node if it is missing.
func (n yamlNode) ensureChild(key string, kind yaml.Kind) yamlNode {
	if child := n.get(key); child.exists() || !n.isMapping() {
		return cmp.Or(child, n)
	}

	n.raw.Content = append(n.raw.Content, n.newNode(yaml.ScalarNode, key), n.newNode(kind, ""))
	return n.get(key)
}

// newNode returns a node that the files lack, at the position of n.
func (n yamlNode) newNode(kind yaml.Kind, value string) *yaml.Node {
	return &yaml.Node{Kind: kind, Value: value, Line: n.raw.Line, Column: n.raw.Column}
}

func (n yamlNode) isMainContainer() bool { return n.get("name").text() == mainContainer }

// llmPool returns the spec or the spec.prefill of the LLMInferenceService that has this container in its template or
// among its workers. It returns nil for any other mapping.
func (m *nestedMapping) llmPool() *nestedMapping {
	if m.object.kind != llmServiceKind || m.key != "containers" {
		return nil
	}
	if pool := m.parent.parent; pool != nil && (pool.key == "spec" || pool.key == "prefill") {
		return pool
	}
	return nil
}

// llmRole returns the role that an LLMInferenceService with a prefill pool gives the container, or "".
func (m *nestedMapping) llmRole() string {
	switch pool := m.llmPool(); {
	case pool == nil:
		return ""
	case pool.key == "prefill":
		return servercmd.Prefill
	case pool.get("prefill").exists():
		return servercmd.Decode
	}
	return ""
}

// hasOwnReplicas reports whether KServe makes a workload of the mapping, which the enclosing replicas do not multiply.
func (m *nestedMapping) hasOwnReplicas() bool {
	isKServeResource := m.object.kind == llmServiceKind || m.object.kind == llmPresetKind
	return isKServeResource && (m.key == "prefill" || m.key == "scheduler")
}

// presetRefs returns the names in the baseRefs of an LLMInferenceService. Later presets override earlier ones.
func (o *manifestObject) presetRefs() (names []yamlNode) {
	for _, ref := range o.get("spec", "baseRefs").items() {
		if name := ref.get("name"); name.isScalar() {
			names = append(names, name)
		}
	}
	return names
}

// namesBuiltInPreset reports whether baseRefs has one of KServe's presets whose own name holds some text.
func (o *manifestObject) namesBuiltInPreset(part string) bool {
	return slices.ContainsFunc(o.presetRefs(), func(name yamlNode) bool {
		_, ownName, _ := strings.Cut(name.text(), builtInPreset)
		return strings.Contains(ownName, part)
	})
}

// findPreset returns a preset of the user's own, or nil. KServe looks in the service's namespace, and then in its own.
func (o *manifestObject) findPreset(name string) *manifestObject {
	presets := o.allObjects.resolve(objectID{llmPresetKind, o.namespace, name})
	if presets == nil {
		presets = o.allObjects.resolve(objectID{kind: llmPresetKind, name: name})
	}
	if presets == nil || strings.Contains(name, builtInPreset) {
		return nil
	}

	o.dependencies = lists.AppendMissing(o.dependencies, presets...)
	return presets[0]
}

// checkPresets refuses an LLMInferenceService whose servers depend on more than the presets for a single node.
func (o *manifestObject) checkPresets() error {
	spec := o.get("spec")
	if worker := cmp.Or(spec.get("worker"), spec.get("prefill", "worker")); worker.exists() {
		return o.doc.errorAt(worker.offset(), errWorkerPods)
	}
	if o.namesBuiltInPreset("worker-") {
		return o.doc.errorAt(spec.get("baseRefs").offset(), errWorkerPods)
	}

	for _, name := range o.presetRefs() {
		if err := o.checkPreset(name.text()); err != nil {
			return o.doc.errorAt(name.offset(), err)
		}
	}
	return o.checkRuntime()
}

// checkPreset accepts one of KServe's presets, or one in the files that sets only the router.
func (o *manifestObject) checkPreset(name string) error {
	if strings.Contains(name, builtInPreset) {
		return nil
	}

	preset := o.findPreset(name)
	if preset == nil {
		return usererr.New("the LLMInferenceService has the preset %s, which is not in the files", displayName(name)).
			Remedy(giveGeneratedObjects).
			Advise("", "If the preset sets only spec.router, add its file as another --deployment instead.")
	}

	for field, value := range preset.get("spec").entries() {
		if field != "router" && value.exists() {
			return usererr.New(
				"the LLMInferenceService has the preset %s, which sets spec.%s, but only a preset's spec.router is read",
				displayName(name), displayName(field)).
				Remedy(giveGeneratedObjects)
		}
	}
	return nil
}

// withoutKServeDuplicates leaves out the containers that describe the servers of another container again: those of an
// LLMInferenceService whose generated servers are in the files, and those of KServe's presets beside such a service.
func withoutKServeDuplicates(containers []*container) []*container {
	return lists.Filter(containers, func(c *container) bool {
		o := c.object
		if o.kind == llmPresetKind && strings.Contains(o.name, builtInPreset) {
			return o.allObjects.ofKind(llmServiceKind) == nil
		}

		isGenerated := func(other *container) bool {
			return other.Pools != nil &&
				other.object.kind != llmServiceKind &&
				other.object.mayShareNamespace(o) &&
				other.podLabels()[llmServiceLabel] == o.name
		}
		return !c.takesPresetCommand() || !slices.ContainsFunc(containers, isGenerated)
	})
}

// preferStatedCommands sets aside the LLMInferenceServices that take all their commands from KServe's presets, if another
// object states a command. That object may be what KServe has generated.
func preferStatedCommands(servers []*container) (preferred, setAside []*container) {
	statesCommand := map[*manifestObject]bool{}
	for _, c := range servers {
		if !c.takesPresetCommand() {
			statesCommand[c.object] = true
		}
	}

	for _, c := range servers {
		if len(statesCommand) == 0 || statesCommand[c.object] {
			preferred = append(preferred, c)
		} else {
			setAside = append(setAside, c)
		}
	}
	return preferred, setAside
}

// unusedServicesNote names the services of some containers as --workload selects them among all servers, or returns "".
func unusedServicesNote(unused, servers []*container) string {
	var names []string
	for _, c := range unused {
		ofOtherObjects := lists.Filter(servers, func(other *container) bool { return other.object != c.object })
		names = lists.AppendMissing(names, displayName(c.workloadName(ofOtherObjects)))
	}
	if names == nil {
		return ""
	}

	return fmt.Sprintf("The run uses the servers whose command is in the files, and not the LLMInferenceService %s. "+
		"To choose that service, add --workload %s.", strings.Join(names, " or "), names[0])
}
