package ui

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// errorWording puts the program's errors into the terms of the page, which has fields and no flags.
type errorWording struct {
	catalogue *catalogue
	fields    []field
	keepsKeys bool // the error is about a configuration file, in which the user wrote keys
}

const (
	deploymentFlag = "--deployment"
	// literalPattern matches what is never reworded: a user's quoted text, and a command for a terminal.
	literalPattern = `"(?:[^"\\]|\\.)*"|\breprise [a-z].*`
	valuePattern   = `'[^']*'|\w(?:[\w./=:-]*\w)?%?`
)

var (
	// mention matches an assignment to a key, a flag with the word after it, or a key.
	mention = regexp.MustCompile(literalPattern + `|--(?:set|vary) ([\w.]+)=(` + valuePattern + `)(?:,max)?` +
		`|(--[a-z][a-z0-9-]*)(?: (` + valuePattern + `))?|\b([a-z]+(?:\.\w+)+)`)

	placeInFile     = regexp.MustCompile(`^[^:]+:\d+(:\d+)?: `)
	sentenceBreak   = regexp.MustCompile(`([.?]) ([A-Z])`)
	optionalClause  = regexp.MustCompile(`, (or|and|such as|as) |; | \(|$`)
	plainWord       = regexp.MustCompile(`^[a-z]+$`)
	deploymentNames = strings.NewReplacer(
		"another "+deploymentFlag, "another dropped file",
		"with "+deploymentFlag+" FILE", "by dropping it here",
		deploymentFlag+" FILE", "a dropped manifest",
		deploymentFlag, "a dropped manifest")
)

// errorWording returns the wording of the errors of a setup.
func (c *catalogue) errorWording(form values, letter string) errorWording {
	return errorWording{catalogue: c, fields: append(form.fieldsOf(letter), lineField)}
}

// rewordReason is [errorWording.reword] for an error that a trial has stored on one line.
func (w errorWording) rewordReason(reason string) string {
	return w.reword(sentenceBreak.ReplaceAllString(reason, "$1\n  $2"))
}

// reword gives settings the labels of their fields, and leaves out the remedies that need a flag without a field.
func (w errorWording) reword(message string) string {
	var lines []string
	for line := range strings.Lines(message) {
		text := strings.TrimSpace(line)
		if isRemedy := strings.HasPrefix(line, " ") && !placeInFile.MatchString(text); isRemedy {
			lines = append(lines, w.rewordRemedy(text))
		} else {
			lines = append(lines, w.rewordStatement(text))
		}
	}
	return human.Join("\n", lines...)
}

func (w errorWording) rewordStatement(statement string) string {
	place, rest, _ := strings.Cut(statement, ": ")
	if place == deploymentFlag || place == "--fitted" { // the page has passed the user's file with this flag
		statement = rest
	}

	// In the description of a server, --tp and --model are the engine's flags.
	if place == deploymentFlag || place == "--"+lineField.flag || placeInFile.MatchString(statement) {
		w = w.withoutEngineFlags()
	}
	statement, _ = w.withLabels(statement)
	return statement
}

func (w errorWording) withoutEngineFlags() errorWording {
	w.fields = slices.Clone(w.fields)
	for i, f := range w.fields {
		if f.isEngineFlag() {
			w.fields[i].flag = ""
		}
	}
	return w
}

// rewordRemedy ends each sentence before its first clause that the page cannot follow.
func (w errorWording) rewordRemedy(remedy string) string {
	var sentences []string
	for sentence := range strings.SplitSeq(sentenceBreak.ReplaceAllString(remedy, "$1\n$2"), "\n") {
		for _, end := range slices.Backward(optionalClause.FindAllStringIndex(sentence, -1)) {
			beginning := sentence[:end[0]]
			if beginning != sentence {
				beginning += "."
			}
			if text, needsFlag := w.withLabels(beginning); !needsFlag {
				sentences = append(sentences, text)
				break
			}
		}
	}
	return strings.Join(sentences, " ")
}

// withLabels names the fields of the settings in a text, and reports whether a flag of the program has none.
func (w errorWording) withLabels(text string) (reworded string, needsFlag bool) {
	reworded = mention.ReplaceAllStringFunc(deploymentNames.Replace(text), func(words string) string {
		match := mention.FindStringSubmatch(words)
		assignedKey, value := match[1], match[2]
		flag, nextWord := match[3], match[4]
		key := match[5]

		f, hasField := w.fieldNamed(assignedKey + flag + key)
		switch {
		case assignedKey != "" && hasField:
			return f.withValue(value)
		case assignedKey != "":
			return "“" + assignedKey + ": " + strings.Trim(value, "'") + "” in a configuration file"
		case !hasField || (key != "" && w.keepsKeys):
			needsFlag = needsFlag || slices.Contains(w.catalogue.programFlags, flag)
			return words
		case w.isValue(f, nextWord):
			return f.withValue(nextWord)
		}
		return human.Join(" ", f.quotedLabel(), nextWord)
	})
	return reworded, needsFlag
}

// fieldNamed returns the field of a key, a flag or an axis of the load.
func (w errorWording) fieldNamed(name string) (f field, ok bool) {
	for _, f := range w.fields {
		if f.sets(name) || f.hasFlag(name) || f.sets("arrival."+strings.TrimPrefix(name, "--")) {
			return f, true
		}
	}
	return f, false
}

// isValue tells a flag's value from the next word of its sentence.
func (w errorWording) isValue(f field, word string) bool {
	isOption := slices.ContainsFunc(w.catalogue.options(f), func(o option) bool { return o.value == word })
	return word != "" && (isOption || !plainWord.MatchString(word))
}

// withValue words the entry of a value into the field.
func (f field) withValue(value string) string {
	return f.shown(strings.Trim(value, "'")) + " under " + f.quotedLabel()
}

// withCapital begins a text with a capital, unless its first word is a name such as that of a file.
func withCapital(text string) string {
	if firstWord, _, _ := strings.Cut(text, " "); plainWord.MatchString(firstWord) {
		return human.Capital(text)
	}
	return text
}
