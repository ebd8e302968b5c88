package servercmd

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// FlagForm matches a flag, and captures its name, its ".field" and its "=value".
var FlagForm = lazyregexp.New(`(?s)^(--?[A-Za-z][\w-]*)(\.[^=\s]*)?(=.*)?$`)

func isFlag(w script.Word) bool { return FlagForm.MatchString(w.Text()) }

// applyArgs reads the arguments of the server.
func (c *Command) applyArgs(spellings map[string]flagSpelling, args []script.Word) error {
	// Errors locate a word by what precedes it, because the word itself may be a secret.
	previous := "the command"
	for len(args) > 0 {
		numWords := 1
		var err error
		if isFlag(args[0]) {
			previous, numWords, err = c.applyFlag(spellings, args, previous)
		} else {
			err = c.applyPositional(args[0], previous)
			previous = "the model"
		}
		if err != nil {
			return &Error{args[0], err}
		}
		args = args[numWords:]
	}
	return nil
}

// applyPositional reads a word that belongs to no flag: the model, or a variable that may hold flags.
func (c *Command) applyPositional(w script.Word, previous string) error {
	unknown := script.IsUnknown(w.Text())
	if !unknown {
		c.dropGuessedModel()
	}

	switch {
	case !c.hasModel():
		c.flagValues[c.syntax.modelFlag] = w.Text()
		c.arguments = append(c.arguments, Argument{c.syntax.modelFlag, []script.Word{w}, w})
	case unknown && !c.isPasted:
		c.arguments = append(c.arguments, Argument{Words: []script.Word{w}})
	default:
		return usererr.New("a stray word after %s belongs to no flag", previous).
			Remedy(
				"Remove it, or put quotes around a value with spaces, such as JSON. Replace a variable with its value.")
	}
	return nil
}

// dropGuessedModel is called where the command names its model. A variable that was taken for the model becomes one
// that may hold flags.
func (c *Command) dropGuessedModel() {
	for i, a := range c.arguments {
		if a.Name == c.syntax.modelFlag && script.IsUnknown(a.Words[0].Text()) {
			c.arguments[i] = Argument{Words: a.Words}
			delete(c.flagValues, c.syntax.modelFlag)
		}
	}
}

// applyFlag reads the flag that begins args. It returns its option and the number of its words.
func (c *Command) applyFlag(
	spellings map[string]flagSpelling, args []script.Word, previous string,
) (option string, numWords int, err error) {
	first := args[0]
	m := FlagForm.FindStringSubmatch(first.Text())
	option = strings.ReplaceAll(m[1], "_", "-")
	field, attached := m[2], m[3]

	matches := resolveOption(spellings, option)

	// A short flag may have its value attached, as in -O3.
	if _, short := spellings[option[:2]]; short && matches == nil {
		option = option[:2]
		field = ""
		attached = "=" + first.Text()[2:]
		matches = resolveOption(spellings, option)
	}

	// The error does not quote the word, which may be a secret that begins with a dash.
	if matches == nil && option[1] != '-' {
		return "", 0, usererr.New("the short flag after %s is not a known flag of %s", previous, c.syntax.name).
			Remedy("Write its full name with two dashes. If it is a value, write --FLAG=VALUE.")
	}

	flag, err := c.chooseFlag(option, matches)
	if err != nil {
		return "", 0, err
	}
	if flag.name() == c.syntax.modelFlag {
		c.dropGuessedModel()
	}

	// The value is attached with "=", or else the values are the following words.
	numWords = 1
	values := []script.Word{first.Slice(len(first.Text())-len(attached)+1, len(first.Text()))}
	if attached == "" {
		values = args[1 : 1+c.arity(flag.flagSpec, args[1:])]
		numWords += len(values)
	}

	a := Argument{
		Name:  cmp.Or(flag.name(), strings.TrimLeft(option, "-")) + field,
		Words: args[:numWords:numWords],
	}
	if len(values) > 0 {
		a.Value = values[0]
	}
	c.arguments = append(c.arguments, a)
	if err := c.storeValue(flag, option, field, values); err != nil {
		return "", 0, err
	}
	return option, numWords, nil
}

// chooseFlag picks the flag that an option means from its matches. It records an unknown option in unknownNames, and
// makes up a row for it.
func (c *Command) chooseFlag(option string, matches []flagSpelling) (flagSpelling, error) {
	switch {
	case len(matches) == 1,
		len(matches) > 1 && matches[0].configKey != "" &&
			strings.HasPrefix(matches[len(matches)-1].name(), matches[0].name()):
		return matches[0], nil // the others extend its name, and older versions lack them
	case slices.ContainsFunc(matches, func(f flagSpelling) bool { return f.configKey != "" }):
		return flagSpelling{}, usererr.New("%s is ambiguous, because it may mean --%s or --%s",
			option, matches[0].name(), matches[1].name()).
			Remedy("Write the flag's full name.")
	}

	c.unknownNames = append(c.unknownNames, option)
	f := &flagSpec{kind: kindList}

	// The model may follow, so the unknown flag must not swallow all the words after it.
	if !c.hasModel() && !c.isConfigFile {
		f.kind = kindWord
		if togglePrefix.MatchString(option) {
			f.kind = kindToggle
		}
	}
	return flagSpelling{flagSpec: f}, nil
}

var togglePrefix = lazyregexp.New(`^--(enable|disable|no|use|skip)-`)

// arity returns how many of the following arguments are values of a flag.
func (c *Command) arity(f *flagSpec, args []script.Word) int {
	n := slices.IndexFunc(args, isFlag)
	if n < 0 {
		n = len(args)
	}
	switch {
	case f.kind == kindList:
		// Unknown variables at the end of a container's list may hold flags.
		for n > 1 && !c.isPasted && script.IsUnknown(args[n-1].Text()) {
			n--
		}
		return n
	case f.kind == kindToggle && (n == 0 || !isBoolText(args[0].Text())): // older versions take true or false
		return 0
	}
	return min(n, 1)
}

func isBoolText(text string) bool {
	return strings.EqualFold(text, "true") || strings.EqualFold(text, "false")
}

// storeValue checks and keeps the value of a flag, or of one of its fields. option is the flag as it was typed.
func (c *Command) storeValue(flag flagSpelling, option, field string, values []script.Word) error {
	name := flag.name()
	switch {
	case name == "":
		return nil
	case flag.kind == kindToggle && len(values) == 0:
		values = []script.Word{script.Plain("true")}
	case len(values) == 0 && (flag.harmless || flag.kind == kindList):
		return nil
	case flag.kind == kindList && !flag.harmless:
		var items []string
		for _, item := range values {
			items = append(items, item.Text())
		}
		c.flagValues[name] = strings.Join(items, itemSeparator)
		return nil
	case len(values) == 0:
		return usererr.New("%s has no value", option).Remedy("Follow it with %s.", validValues[flag.kind])
	}

	value, ok := values[0].Text(), true
	switch {
	case flag.harmless && flag.kind == kindToggle && isBoolText(value): // it may be negated
		value, ok = c.syntax.normalizeValue(flag, value)
	case flag.harmless, slices.Contains(strings.Fields(flag.neutralValues), value):
	case (flag.kind == kindObject || name == mediaLimitsFlag) && field != "":
		name += strings.ReplaceAll(field, "-", "_")
	case flag.kind == kindObject && !script.IsUnknown(value):
		text := script.QuoteUnknown(value)
		fields := gjson.Parse(text)
		if !gjson.Valid(text) || !fields.IsObject() { // The text is not shown, because it may hold a secret.
			return usererr.New("the value of %s is not a valid JSON object", option).
				Remedy(`Put single quotes around it and double quotes inside, as in '{"key": "value"}'.`).
				Advise("", `If the whole command stands in double quotes, write each inner one as \".`)
		}
		c.storeFields(name, fields)
		return nil
	case script.Variables(value) != nil: // see [Command.Gaps]
	default:
		value, ok = c.syntax.normalizeValue(flag, value)
	}

	if !ok {
		return invalidValue(option, usererr.Words("%s", quoteValue(values[0].Text())), validValues[flag.kind])
	}
	c.flagValues[name] = value
	return nil
}

// invalidValue rejects the value of a server's flag. The error's machine-readable flag stays empty, because the option
// is not one of Reprise's own.
func invalidValue(option string, value any, valid string) error {
	return usererr.Invalid(option, value, valid).OfFlag("")
}

var validValues = map[valueKind]string{
	kindWord:    "a word",
	kindToggle:  "true, false or without a value",
	kindInteger: "a whole number",
	kindSize:    "a whole number, such as 32768 or 32k",
	kindNumber:  "a number",
	kindObject:  "a JSON object in quotes",
}

func quoteValue(value string) string {
	return human.Printable(strconv.Quote(script.Show(value)))
}

var sizeForm = lazyregexp.New(`^(\d+(?:\.\d+)?)([A-Za-z]+)$`)

// normalizeValue returns a value in the form that the configuration reads.
func (s *engineSyntax) normalizeValue(f flagSpelling, value string) (_ string, ok bool) {
	value = strings.TrimSpace(value)
	switch m := sizeForm.FindStringSubmatch(value); {
	case f.kind == kindToggle:
		return strconv.FormatBool(strings.EqualFold(value, "true") != f.isNegated), isBoolText(value)
	case f.kind == kindSize && m != nil:
		n, _ := strconv.ParseFloat(m[1], 64)
		n *= s.sizeSuffixes[m[2]]
		return strconv.FormatInt(int64(min(n, 1<<53)), 10), s.sizeSuffixes[m[2]] > 0 && n < 1<<53
	case f.kind == kindSize, f.kind == kindInteger:
		n, err := strconv.ParseInt(strings.ReplaceAll(value, "_", ""), 10, 54)
		return strconv.FormatInt(n, 10), err == nil
	case f.kind == kindNumber:
		v, err := strconv.ParseFloat(value, 64)
		return quantity.Format(v), err == nil && math.Abs(v) < 1<<53
	}
	return value, value != ""
}

// storeFields keeps the fields of a JSON object, and those of the objects in it.
func (c *Command) storeFields(name string, doc gjson.Result) {
	for key, value := range doc.ForEach {
		field := name + "." + strings.ReplaceAll(key.Str, "-", "_")
		switch {
		// text_config describes the decoder of a multimodal model, so it is flattened one level further.
		case value.IsObject() && key.Str == "text_config" && !strings.Contains(name, "."):
			c.storeFields(field, value)
		case value.IsObject():
			for inner, value := range value.ForEach {
				c.flagValues[field+"."+inner.Str] = value.String()
			}
		case value.Type != gjson.Null:
			c.flagValues[field] = value.String()
		}
	}
}
