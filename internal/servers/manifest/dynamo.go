package manifest

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/releases"
)

// dynamoComponent returns the type and the main container of a component of NVIDIA Dynamo's operator, in the schema
// v1alpha1 or v1beta1. If the component has no main container, main is the component itself. The type is "" if the
// mapping is not a component.
func (m *nestedMapping) dynamoComponent() (componentType string, main yamlNode) {
	if alphaType := m.get("componentType").text(); alphaType != "" {
		if main := m.get("extraPodSpec", "mainContainer"); main.isMapping() {
			return alphaType, main
		}
		return alphaType, m.yamlNode
	}

	isInGraph := m.object.kind == "DynamoGraphDeployment" && m.key == "components"
	standsAlone := m.object.kind == "DynamoComponentDeployment" && m.key == "spec"
	if !isInGraph && !standsAlone {
		return "", yamlNode{}
	}
	for _, container := range m.get("podTemplate", "spec", "containers").items() {
		if container.get("name").text() == "main" {
			main = container
		}
	}
	return m.get("type").text(), cmp.Or(main, m.yamlNode)
}

// runsImplicitly reports whether the mapping is the main container of a component of the given type, and does not name
// the program, which the operator then supplies.
func (m *nestedMapping) runsImplicitly(componentType string, program *lazyregexp.Regexp) bool {
	for ancestor := range m.selfAndAncestors {
		if foundType, main := ancestor.dynamoComponent(); foundType != "" {
			return foundType == componentType && main.raw == m.raw && !m.containsMatch(program)
		}
	}
	return false
}

var frontendProgram = lazyregexp.New(`(^|\s|-m)dynamo\.frontend(\s|$)`)

// isFrontend reports whether a mapping is the container of a frontend that leaves its program to the operator.
func isFrontend(mapping *nestedMapping) bool {
	args := mapping.get("args").items()
	hasOnlyFlags := args == nil || strings.HasPrefix(args[0].text(), "--")
	return hasOnlyFlags && mapping.get("command").items() == nil && mapping.runsImplicitly("frontend", frontendProgram)
}

// runsDynamo reports whether the container starts a worker of Dynamo.
func (c *container) runsDynamo() bool { return c.Pools != nil && c.Pools[0].Command().IsDynamo() }

// dynamoImage matches NVIDIA's images of a release, also in another registry, and captures the tag.
var dynamoImage = lazyregexp.New(
	`(?:dynamo/[\w-]+|dynamo-(?:planner|frontend)|(?:vllm|sglang|tensorrtllm)-runtime):(.+)`)

// dynamoVersion is a release of Dynamo, which may be unknown.
type dynamoVersion struct{ releases.Release }

// dynamoVersionOf returns the release in the first image of some containers whose tag has one.
func dynamoVersionOf(containers ...*container) (v dynamoVersion) {
	for _, c := range containers {
		if match := dynamoImage.FindStringSubmatch(c.expandedText(c.get("image"))); match != nil && v.Release == nil {
			v.Release = releases.Parse(match[1])
		}
	}
	return v
}

// String needs a known release.
func (v dynamoVersion) String() string { return fmt.Sprint(v.Release[0], ".", v.Release[1]) }
