package servercmd

import (
	"encoding/json"
	"errors"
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

	fromFile := &Command{syntax: c.syntax, flagValues: map[string]string{}, isPasted: true}
	spellings := c.syntax.spellings()
	for _, e := range entries {
		option := strings.ReplaceAll(fmt.Sprint("--", e.Key), "_", "-")
		if _, known := spellings[option]; !known && e.Value == false { // the same as omitting the flag
			continue
		}

		args := configEntryArgs(option, e.Value)
		if items, isList := e.Value.([]any); isList && option == "--"+c.syntax.adapters.listFlag {
			list, _ := json.Marshal(items) // a list that is not JSON has no items
			args = optionWith(option, jsonItems(string(list))...)
		}
		if option == "--"+sglangGraphListFlag { // its largest item counts, not its first
			args = configEntryArgs(option, fmt.Sprint(e.Value))
		}
		if err := fromFile.applyArgs(spellings, plainWords(args...)); err != nil {
			return fmt.Errorf("%s: %w", file, errors.Unwrap(err)) // drop the word, which has no position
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

// configEntryArgs writes an entry of the file as on a command line.
func configEntryArgs(option string, value any) []string {
	switch v := value.(type) {
	case nil:
		return nil
	case []any:
		if len(v) == 0 {
			return nil
		}
		value = v[0]
	case map[string]any:
		text, _ := json.Marshal(v) // the flag rejects an empty text
		value = string(text)
	}
	return []string{fmt.Sprint(option, "=", value)}
}
