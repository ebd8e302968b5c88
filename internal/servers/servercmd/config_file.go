package servercmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"

	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// mergeConfigFile reads the YAML file of --config, whose keys are flags. The command line wins over it.
func (c *Command) mergeConfigFile(file string, read func(path string) ([]byte, error)) error {
	text, err := read(file)
	if err != nil {
		return err
	}
	entries, err := parseYAMLMapping(file, text)
	if err != nil {
		return err
	}

	fromFile := &Command{syntax: c.syntax, flagValues: map[string]string{}, isConfigFile: true, isPasted: true}
	spellings := c.syntax.spellings()
	for _, e := range entries {
		option := strings.ReplaceAll(fmt.Sprint("--", e.Key), "_", "-")
		if _, known := spellings[option]; !known && e.Value == false { // the same as omitting the flag
			continue
		}

		if err := fromFile.applyConfigEntry(spellings, configEntryArgs(option, e.Value)); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}

	c.fileArguments = fromFile.arguments
	maps.Copy(fromFile.flagValues, c.flagValues)
	c.flagValues, c.unknownNames = fromFile.flagValues, append(c.unknownNames, fromFile.unknownNames...)
	return nil
}

// parseYAMLMapping decodes a YAML mapping. It rejects aliases, which can expand without bound.
func parseYAMLMapping(file string, text []byte) (entries yaml.MapSlice, err error) {
	if _, err := keys.Parse(file, text); err != nil {
		return nil, err
	}

	text = textfile.RepairYAML(text)
	for _, t := range lexer.Tokenize(string(text)) {
		if t.Type == token.AliasType || t.Type == token.TagType {
			return nil, usererr.New("YAML aliases and tags are not supported in a server's configuration").
				At(fmt.Sprintf("%s:%d", file, t.Position.Line)).
				Remedy("Write the value itself in its place.")
		}
	}

	if yaml.Unmarshal(text, &entries) != nil { // its message would quote the file
		return nil, usererr.New("%s must be a YAML mapping that has each of the server's flags at most once", file).
			Remedy(`Write one flag on each line, such as "max-num-seqs: 256".`)
	}
	return entries, nil
}

// applyConfigEntry reads the words of one entry, all of which must belong to its flag.
func (c *Command) applyConfigEntry(spellings map[string]flagSpelling, args []string) error {
	if len(args) == 0 {
		return nil
	}

	words := plainWords(args...)
	if !isFlag(words[0]) {
		return usererr.New("a key is not the name of a flag").
			Remedy(`Write one flag on each line, such as "max-num-seqs: 256".`)
	}

	option, numWords, err := c.applyFlag(spellings, words, "the previous key")
	if err == nil && numWords < len(words) {
		return usererr.New("%s takes no list", option).Remedy("Write one value, and put quotes around it if it is JSON.")
	}
	return err
}

// configEntryArgs writes an entry of the file as on a command line. Each item of a list is a word of its own
// (load_config_file in vLLM, ConfigArgumentMerger in SGLang).
func configEntryArgs(option string, value any) []string {
	items, isList := value.([]any)
	switch {
	case value == nil:
		return nil
	case !isList:
		return []string{option + "=" + configValueText(value)}
	}

	var texts []string
	for _, item := range items {
		texts = append(texts, configValueText(item))
	}
	return optionWith(option, texts...)
}

func configValueText(value any) string {
	if object, isObject := value.(map[string]any); isObject {
		text, _ := json.Marshal(object) // the flag rejects an empty text
		return string(text)
	}
	return fmt.Sprint(value)
}
