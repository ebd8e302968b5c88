package servercmd

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

// Command is a parsed command line.
type Command struct {
	server *server
	// values holds the last value of each flag by its usual name, and that of each field of an
	// object as "flag.field". Toggles are true or false, and sizes have no suffix.
	values  map[string]string
	unknown []string // flags outside the table and environment variables, without their values
}

// Parse reads a command line. read returns the file that --config names.
func Parse(text string, read func(path string) ([]byte, error)) (*Command, error) {
	s, before, args, err := launch(text)
	if err != nil {
		return nil, err
	}
	c := &Command{server: s, values: map[string]string{}}
	for _, word := range before {
		if m := s.variables.FindStringSubmatch(word); m != nil && !harmlessVariable.MatchString(m[1]) {
			c.unknown = append(c.unknown, m[1])
		}
	}
	if err := c.apply(s.spellings(), args); err != nil {
		return nil, err
	}
	if file, ok := c.values["config"]; ok {
		if err := c.underlay(file, read); err != nil {
			return nil, fmt.Errorf("--config: %w", err)
		}
	}
	return c, nil
}

// Engine returns the name of the server, as in engine.backend.
func (c *Command) Engine() string { return c.server.name }

// Model returns the model's name or path, or "" if the command has none or a variable holds it.
func (c *Command) Model() string {
	name := c.known(c.server.model)
	return cmp.Or(strings.TrimRight(name, "/"), name)
}

// ServedName returns the name under which the server offers its model.
func (c *Command) ServedName() string {
	return cmp.Or(c.known("served-model-name"), c.known(c.server.model))
}

// known returns the value of a flag, or "" if a variable holds it.
func (c *Command) known(name string) string {
	if strings.Contains(c.values[name], expansion) {
		return ""
	}
	return c.values[name]
}

func (c *Command) hasModel() bool { return c.values[c.server.model] != "" }

// flagForm matches an option, the field of an object after it, and the value after "=".
var flagForm = regexp.MustCompile(`(?s)^(--?[A-Za-z][\w-]*)(\.[^=\s]*)?(=.*)?$`)

func isFlag(word string) bool { return flagForm.MatchString(word) }

// apply reads the arguments of the server.
func (c *Command) apply(spellings map[string]spelling, args []string) error {
	after := "the command"
	for len(args) > 0 {
		m := flagForm.FindStringSubmatch(args[0])
		if m == nil {
			if c.hasModel() {
				return fmt.Errorf("a stray word after %s: want a flag; variables are not expanded, and JSON needs quotes", after)
			}
			c.values[c.server.model], args, after = args[0], args[1:], "the model"
			continue
		}
		option, field, attached := strings.ReplaceAll(m[1], "_", "-"), m[2], m[3]
		found := resolve(spellings, option)
		if _, short := spellings[option[:2]]; short && found == nil { // as in -O3
			option, field, attached = option[:2], "", "="+args[0][2:]
			found = resolve(spellings, option)
		}
		if found == nil && option[1] != '-' { // it may be a secret that begins with a dash
			return fmt.Errorf("an unknown short flag after %s: want a flag of %s", after, c.server.name)
		}
		f, err := c.choose(option, found)
		if err != nil {
			return err
		}
		values := []string{strings.TrimPrefix(attached, "=")}
		args, after = args[1:], option
		if attached == "" {
			n := c.arity(f.flag, args)
			values, args = args[:n], args[n:]
		}
		if err := c.store(f, field, values); err != nil {
			return fmt.Errorf("%s: %w", option, err)
		}
	}
	return nil
}

// choose returns the flag that an option stands for. It makes up a row for an unknown one.
func (c *Command) choose(option string, found []spelling) (spelling, error) {
	switch {
	case len(found) == 1, len(found) > 1 && found[0].key != "" && strings.HasPrefix(found[len(found)-1].name(), found[0].name()):
		return found[0], nil // the others extend its name, and older versions lack them
	case slices.ContainsFunc(found, func(f spelling) bool { return f.key != "" }):
		return spelling{}, fmt.Errorf("%s: it may mean --%s or --%s: want the whole name", option, found[0].name(), found[1].name())
	}
	c.unknown = append(c.unknown, option)
	f := &flag{kind: list}
	if !c.hasModel() { // the model may follow
		f.kind = word
		if togglePrefix.MatchString(option) {
			f.kind = toggle
		}
	}
	return spelling{flag: f}, nil
}

var togglePrefix = regexp.MustCompile(`^--(enable|disable|no|use|skip)-`)

// arity returns how many of the following arguments are values of a flag.
func (c *Command) arity(f *flag, args []string) int {
	n := slices.IndexFunc(args, isFlag)
	if n < 0 {
		n = len(args)
	}
	switch {
	case f.kind == list:
		return n
	case f.kind == toggle && (n == 0 || !isTruth(args[0])): // older versions take true or false
		return 0
	}
	return min(n, 1)
}

func isTruth(text string) bool {
	return strings.EqualFold(text, "true") || strings.EqualFold(text, "false")
}

// store checks and keeps the value of a flag, or of one of its fields.
func (c *Command) store(f spelling, field string, values []string) error {
	name := f.name()
	switch {
	case name == "":
		return nil
	case f.kind == toggle && len(values) == 0:
		values = []string{"true"}
	case len(values) == 0 && f.harmless:
		return nil
	case len(values) == 0:
		return fmt.Errorf("no value: want %s", wants[f.kind])
	}
	value, ok := values[0], true
	switch {
	case f.harmless, slices.Contains(strings.Fields(f.neutral), value):
	case f.kind == object && field != "":
		name += strings.ReplaceAll(field, "-", "_")
	case f.kind == object:
		return c.storeFields(name, value)
	default:
		value, ok = c.server.normal(f, value)
	}
	if !ok {
		return fmt.Errorf("%s: want %s", shown(values[0]), wants[f.kind])
	}
	c.values[name] = value
	return nil
}

var wants = map[kind]string{
	word: "a word", toggle: "true, false or no value", integer: "a whole number", size: "a whole number, such as 32768 or 32k",
	number: "a number", object: "a JSON object in quotes",
}

// shown formats a value for a message.
func shown(value string) string {
	if strings.Contains(value, expansion) {
		return "a variable, which is not expanded"
	}
	return textfile.Printable(strconv.Quote(value))
}

var sizeForm = regexp.MustCompile(`^(\d+(?:\.\d+)?)([A-Za-z]+)$`)

// normal returns a value in the form that the configuration reads.
func (s *server) normal(f spelling, value string) (_ string, ok bool) {
	value = strings.TrimSpace(value)
	switch m := sizeForm.FindStringSubmatch(value); {
	case f.kind == toggle:
		return strconv.FormatBool(strings.EqualFold(value, "true") != f.negative), isTruth(value)
	case f.kind == size && m != nil:
		n, _ := strconv.ParseFloat(m[1], 64)
		n *= s.suffixes[m[2]]
		return strconv.FormatInt(int64(min(n, 1<<53)), 10), s.suffixes[m[2]] > 0 && n < 1<<53
	case f.kind == size, f.kind == integer:
		n, err := strconv.ParseInt(strings.ReplaceAll(value, "_", ""), 10, 54)
		return strconv.FormatInt(n, 10), err == nil
	case f.kind == number:
		v, err := strconv.ParseFloat(value, 64)
		return decimal(v), err == nil && math.Abs(v) < 1<<53
	}
	return value, value != ""
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// storeFields keeps the fields of a JSON object, and those of the objects in it.
func (c *Command) storeFields(name, text string) error {
	doc := gjson.Parse(text)
	if !gjson.Valid(text) || !doc.IsObject() {
		return fmt.Errorf("want %s", wants[object])
	}
	for key, value := range doc.ForEach {
		field := name + "." + strings.ReplaceAll(key.Str, "-", "_")
		switch {
		case value.IsObject():
			for inner, value := range value.ForEach {
				c.values[field+"."+inner.Str] = value.String()
			}
		case value.Type != gjson.Null:
			c.values[field] = value.String()
		}
	}
	return nil
}
