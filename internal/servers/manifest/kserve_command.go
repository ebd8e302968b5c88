package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

const (
	additionalArgsVariable = "VLLM_ADDITIONAL_ARGS"
	tensorSizeFlag         = "tensor-parallel-size"
)

// takesPresetCommand reports whether the mapping is a container to which KServe's preset gives its command.
func (m *nestedMapping) takesPresetCommand() bool {
	if m.llmPool() == nil || m.parent.key != "template" || !m.isMainContainer() {
		return false
	}

	// A service without a model or a preset for one is only a part of its definition, such as a patch.
	mayHaveModel := m.object.get("spec", "model").exists() || m.object.presetRefs() != nil
	return mayHaveModel && m.get("command").items() == nil
}

// presetCommand returns the command of KServe's presets for a single node (config/llmisvcconfig in KServe 0.20), without
// the flags for ports, logs and TLS. The presets pass the variable and the arguments through a shell's eval.
func (c *container) presetCommand() ([]script.Word, error) {
	modelName := cmp.Or(c.expandedText(c.object.get("spec", "model", "name")), c.object.name)
	words := c.impliedWords("vllm", "serve", kserveModelFolder)
	if modelName != "" {
		words = append(words, c.impliedWords("--served-model-name="+modelName)...)
	}
	if size := c.llmPool().get("parallelism", "tensor"); size.isScalar() {
		words = append(words, c.impliedWords("--" + tensorSizeFlag)[0], c.env.expand(size))
	}

	additional, isSet := c.env.Values[additionalArgsVariable]
	if !isSet && c.env.Open {
		additional = script.Unknown(additionalArgsVariable)
	}
	additionalWords, err := splitWords(c.fillKServeTemplates(additional), c.yamlNode)
	if err != nil {
		return nil, err
	}
	words = append(words, additionalWords...)

	for _, item := range c.get("args").items() {
		itemWords, err := c.evaluateArgument(item)
		if err != nil {
			return nil, err
		}
		words = append(words, itemWords...)
	}

	// vLLM does not read the variable, so a command that is written from these words does not need it.
	c.env.Values = maps.Clone(c.env.Values)
	delete(c.env.Values, additionalArgsVariable)
	return words, nil
}

// unquotedJSON matches an argument with a JSON object that has no quotes for a shell around it.
var unquotedJSON = lazyregexp.New(`^(-[\w.-]+=)?\{\s*"`)

// evaluateArgument returns the words that a shell's eval makes of an item of args. Before 0.18, KServe's presets had no
// shell, so JSON without quotes was written for those, and stays one word.
//
// A line break counts as a space.
func (c *container) evaluateArgument(item yamlNode) ([]script.Word, error) {
	if item.isMapping() {
		return nil, &servercmd.Error{Word: locationOf(item), Err: errMappingInCommand}
	}

	word := c.fillKServeTemplates(c.env.expand(item))
	if unquotedJSON.MatchString(word.Text()) || !strings.ContainsAny(word.Text(), " \t\n'\"\\") {
		return []script.Word{word}, nil
	}
	return splitWords(word, item)
}

// kserveTemplate matches an action of a Go template that KServe fills in, unlike those of Helm. The group is the action's
// text.
var kserveTemplate = lazyregexp.New(`\{\{-?\s*([^{}]*\.(?:Spec|ObjectMeta|GlobalConfig)\.[^{}]*?)\s*-?\}\}`)

// fillKServeTemplates replaces each action that names a field of the service, such as {{ .Spec.Model.Name }}, by that
// field. The result of any other action is unknown.
func (c *container) fillKServeTemplates(word script.Word) script.Word {
	text := word.Text()
	var pieces []script.Word
	consumed := 0
	for _, match := range kserveTemplate.FindAllStringSubmatchIndex(text, -1) {
		action := strings.Replace(text[match[2]:match[3]], "ObjectMeta", "Metadata", 1)
		path := strings.Split(strings.ToLower(action), ".")

		value := script.Unknown("")
		if field := c.object.get(path[1:]...); path[0] == "" && field.isScalar() {
			value = field.word()
		}
		pieces = append(pieces, word.Slice(consumed, match[0]), value.Through(word.Slice(match[0], match[1])))
		consumed = match[1]
	}

	filled := script.Join(append(pieces, word.Slice(consumed, len(text)))...)
	filled.Home = word.Home
	return filled
}

// takesSizeFromField reports whether only parallelism.tensor gives a command its tensor-parallel size.
func (m workloadMember) takesSizeFromField() bool {
	argument := m.pool.Command().Argument(tensorSizeFlag)
	return m.takesPresetCommand() && argument.Words != nil && lacksPosition(argument.Words[0])
}

// parallelismFlags gives the flag of vLLM that each field of parallelism stands for.
var parallelismFlags = map[string]string{
	"tensor":    tensorSizeFlag,
	"pipeline":  "pipeline-parallel-size",
	"data":      "data-parallel-size",
	"dataLocal": "data-parallel-size-local",
	"expert":    "enable-expert-parallel",
}

// parallelismNotes returns the sentences on the fields of parallelism that may not reach the server.
func (m workloadMember) parallelismNotes(serverNoun string) (notes []string) {
	if !m.takesPresetCommand() {
		return nil
	}

	command := m.pool.Command()
	if size := command.Value(tensorSizeFlag); m.takesSizeFromField() && size != "1" {
		notes = append(notes, fmt.Sprintf(
			"The run gives the %s TP%s, as parallelism.tensor says, but KServe before 0.20 ignores that field, and the "+
				"server then uses one GPU: put --%s %s into %s.",
			serverNoun, size, tensorSizeFlag, size, additionalArgsVariable))
	}

	for field, value := range m.llmPool().get("parallelism").entries() {
		flag, hasFlag := parallelismFlags[field]
		applied := command.Value(flag)
		switch field {
		case "expert":
			applied = cmp.Or(applied, "false")
		case "dataLocal":
			applied = cmp.Or(applied, command.Value(parallelismFlags["data"]))
		}

		if hasFlag && value.isScalar() && m.expandedText(value) != cmp.Or(applied, "1") {
			notes = append(notes, fmt.Sprintf(
				"The run does not apply parallelism.%s to the %s, because on a single node its flags decide: set --%s in %s.",
				field, serverNoun, flag, additionalArgsVariable))
		}
	}
	return notes
}

// unreadLLMFields names the fields of an LLMInferenceService that change its servers, but are not read.
func (o *manifestObject) unreadLLMFields() (names []string) {
	if o.kind != llmServiceKind {
		return nil
	}

	if runtime := o.get("spec", "runtime").text(); runtime != "" {
		names = append(names, "the runtime "+displayName(runtime))
	}
	if o.get("spec", "model", "lora").exists() {
		names = append(names, "model.lora")
	}
	(&nestedMapping{yamlNode: o.yamlNode, object: o}).walk(func(mapping *nestedMapping) {
		if mapping.key == "kvCacheOffloading" && !slices.Contains(names, mapping.key) {
			names = append(names, mapping.key)
		}
	})

	// Only servers with a command of their own get this far with such a preset.
	for _, name := range o.presetRefs() {
		if o.checkPreset(name.text()) != nil {
			names = append(names, "the preset "+displayName(name.text()))
		}
	}
	return names
}
