package ui

import (
	"maps"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
)

// fieldsByName finds a field by what the program calls it, such as "engine.backend", "--engine" or "--vary rate".
type fieldsByName map[string]formField

const (
	quotedPattern = `"(?:[^"\\]|\\.)*"`
	keyPattern    = `\b[a-z]+(?:\.\w+)+`
	flagPattern   = `--[a-z][a-z0-9-]*`
	// assignmentPattern matches a flag that takes NAME=VALUE.
	assignmentPattern = `--(?:set|vary|column) \w+(?:\.\w+)*(?:=(?:'[^']*'|\w(?:[\w./=:,-]*\w)?%?))?`
)

var (
	// settingName also matches a user's quoted text as a whole, so that nothing inside it counts as a name.
	settingName = lazyregexp.New(quotedPattern + "|" + assignmentPattern + "|" + flagPattern + "|" + keyPattern)
	// flagValueGap matches what separates two flags of one command line: at most a value with a digit, such as fp8.
	flagValueGap = lazyregexp.New(`^( \S*\d\w*%?)? $`)
	// keyWithFlag matches a key, and the flag that has set it in parentheses.
	keyWithFlag = lazyregexp.New("(" + keyPattern + `) \(` + flagPattern + `\)`)
	plainWord   = lazyregexp.New(`^[a-z]+$`)
)

// namedFields indexes the fields of a setup by key and by flag. It omits flags such as --tp if a launch line or a
// file describes the server, because a message may then mean the engine's flags of those names.
func (v formValues) namedFields(setupLetter string) fieldsByName {
	fields := fieldsByName{
		"--" + v.loadKind():      v.loadField(),
		"--vary " + v.loadKind(): v.loadField(),
	}
	for _, f := range append(v.fieldsOf(setupLetter), launchLineField) {
		fields[f.configKey] = f
		fields[f.altConfigKey] = f
		if !f.isEngineFlag() || !v.describesServer(setupLetter) {
			fields[human.Join(" ", "--"+f.flag(), f.columnRole)] = f
		}
	}
	return fields
}

// keepOnlyFlags removes the entries for keys, so that a message about a configuration file keeps the
// keys that the user wrote there.
func (fields fieldsByName) keepOnlyFlags() {
	maps.DeleteFunc(fields, func(name string, _ formField) bool { return !strings.HasPrefix(name, "--") })
}

// rewordForPage removes the command-line advice from the message of a finding or an error, and replaces flags and keys
// with the labels of their fields.
func (fields fieldsByName) rewordForPage(message string, a advice.Advice) string {
	message = keyWithFlag.ReplaceAllString(a.RemoveFrom(message), "$1")
	return settingName.ReplaceAllStringFunc(fields.joinFlags(message), fields.label)
}

// joinFlags puts "and" between flags that follow each other as on a command line, if labels will replace either.
func (fields fieldsByName) joinFlags(message string) string {
	mentions := settingName.FindAllStringIndex(message, -1)
	for i := len(mentions) - 1; i > 0; i-- {
		previous, next := message[mentions[i-1][0]:mentions[i-1][1]], message[mentions[i][0]:mentions[i][1]]
		areFlags := strings.HasPrefix(previous, "--") && strings.HasPrefix(next, "--")
		getsLabel := fields.label(previous) != previous || fields.label(next) != next
		if start := mentions[i][0]; areFlags && getsLabel && flagValueGap.MatchString(message[mentions[i-1][1]:start]) {
			message = message[:start] + "and " + message[start:]
		}
	}
	return message
}

// label returns the text that replaces a match of [settingName] on the page.
func (fields fieldsByName) label(mention string) string {
	name, value, _ := strings.Cut(mention, "=")
	name, setsKey := strings.CutPrefix(name, "--set ")
	value = strings.Trim(value, "'")

	switch f, hasField := fields[name]; {
	case hasField:
		return human.Join(" ", f.quotedLabel(), f.displayValue(value))
	case setsKey && value != "":
		return "“" + name + ": " + value + "” in a configuration file"
	case name == "--deployment":
		return "a dropped file"
	}
	return mention
}

// withCapital begins a text with a capital, unless its first word is a name such as that of a file.
func withCapital(text string) string {
	if firstWord, _, _ := strings.Cut(text, " "); plainWord.MatchString(firstWord) {
		return human.Capitalize(text)
	}
	return text
}
