package servercmd

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// kind is the type of a flag's value.
type kind uint8

const (
	word    kind = iota
	toggle       // no value: true, or false in the negative spelling
	integer      // a whole number
	size         // a whole number that may have a suffix, as in 32k
	number
	object // JSON, or single fields as --flag.field VALUE
	list   // any number of words
)

// flag is a row of an engine's table. A flag that is in no row counts as unmodelled.
type flag struct {
	names string // without the leading "--", the usual one first; short forms begin with "-"
	kind  kind
	// key is the configuration key that means the same. It takes the flag's value, unless the
	// engine's combine function deals with the flag. A flag that neither takes is unmodelled.
	key      string
	inverted bool   // the key holds the opposite of a toggle
	values   string // those that the key accepts, if the flag has others too
	neutral  string // values that are as good as leaving the flag out
	harmless bool   // no value changes a result
	exact    bool   // no abbreviation stands for it
}

func (f *flag) name() string {
	first, _, _ := strings.Cut(f.names, " ")
	return first
}

// engineSyntax describes the command line of an engine.
type engineSyntax struct {
	name    string   // the program's name, and the value of engine.backend
	modules []string // the modules by which python -m starts it
	flags   []flag
	model   string // the flag that the positional argument stands for
	// negates: a toggle x has the negative spelling no-x, and enable-x and disable-x negate each other.
	negates   bool
	suffixes  map[string]float64 // the multiplier of each size suffix
	variables *regexp.Regexp     // matches the names of the environment variables that configure it
	// combine translates the flags whose meaning depends on other flags or on the model.
	combine func(*translation) error
	compose func(*commandBuilder) // the inverse
	// combined pairs the flags and fields that combine reads with the keys that they decide.
	combined map[string]string
	replicas string // the flag that starts independent engines
}

var servers = []*engineSyntax{vllm, sglang}

// serverNamed returns the table of an engine, or nil.
func serverNamed(engine string) *engineSyntax {
	return map[string]*engineSyntax{vllm.name: vllm, sglang.name: sglang, trtllm.name: trtllm}[engine]
}

// keyOf returns the key or the section that a flag decides, or "".
func (s *engineSyntax) keyOf(name string) string {
	if i := slices.IndexFunc(s.flags, func(f flag) bool { return f.name() == name && f.key != "" }); i >= 0 {
		return s.flags[i].key
	}
	return s.combined[name]
}

// harmless returns rows for flags of one kind that change no result. Spellings of one flag are
// joined by "|".
func harmless(k kind, names string) (rows []flag) {
	for name := range strings.FieldsSeq(names) {
		rows = append(rows, flag{names: strings.ReplaceAll(name, "|", " "), kind: k, harmless: true})
	}
	return rows
}

// unabbreviated returns rows that only their whole names select.
func unabbreviated(rows []flag) []flag {
	for i := range rows {
		rows[i].exact = true
	}
	return rows
}

// harmlessVariable matches the engines' environment variables that change no result.
var harmlessVariable = regexp.MustCompile(`LOG|_KEY$|_TOKEN$|TIMEOUT|_PORT$|_HOST$|_IP$|_(ROOT|DIR|PATH)$|USAGE|TRACK|MODELSCOPE|` +
	`MULTIPROC_METHOD|DEV_MODE|ALLOW_LONG_MAX_MODEL_LEN|ALLOW_OVERWRITE_LONGER_CONTEXT_LEN`)

// spelling is one way to write a flag.
type spelling struct {
	*flag
	negative bool
}

// spellings returns the flags by every option string, such as "--port" or "-tp".
func (s *engineSyntax) spellings() map[string]spelling {
	all := map[string]spelling{}
	for i := range s.flags {
		f := &s.flags[i]
		for name := range strings.FieldsSeq(f.names) {
			if name[0] == '-' {
				all[name] = spelling{flag: f}
				continue
			}
			all["--"+name] = spelling{f, f.kind == toggle && name == "no-"+f.name()}
			if f.kind == toggle && s.negates {
				all["--no-"+name] = spelling{f, true}
				for from, to := range map[string]string{"enable-": "--disable-", "disable-": "--enable-"} {
					if rest, ok := strings.CutPrefix(name, from); ok {
						all[to+rest] = spelling{f, true}
					}
				}
			}
		}
	}
	return all
}

// Key returns the configuration key that means the same as an engine's flag, or "". The flag is
// named without the leading dashes; underscores count as dashes.
func Key(engine, name string) string {
	for _, s := range servers {
		if f := s.spellings()["--"+strings.ReplaceAll(name, "_", "-")]; s.name == engine && f.flag != nil && !f.negative && !f.inverted {
			return f.key
		}
	}
	return ""
}

// Choices returns the modelled values of a flag if the command gives it another one, and otherwise nil.
func (c *Command) Choices(name string) []string {
	for _, f := range c.server.flags {
		if f.name() != name || f.values == "" || c.known(name) == "" {
			continue
		}
		if choices := strings.Fields(f.neutral + " " + f.values); !slices.Contains(choices, c.known(name)) {
			return choices
		}
	}
	return nil
}

// Synonyms maps the names of both engines' arguments, with underscores, to the keys that mean the same.
func Synonyms() map[string]string {
	all := map[string]string{}
	for _, s := range servers {
		for _, f := range s.flags {
			if f.key != "" && !f.inverted {
				all[strings.ReplaceAll(f.name(), "-", "_")] = f.key
			}
		}
	}
	return all
}

// resolve returns the flags that an option may stand for: the one that is spelt so, or else all
// that it abbreviates, as in Python's argparse.
func resolve(spellings map[string]spelling, option string) (found []spelling) {
	if f, ok := spellings[option]; ok {
		return []spelling{f}
	}
	for _, full := range slices.Sorted(maps.Keys(spellings)) {
		if f := spellings[full]; strings.HasPrefix(full, option) && !f.exact && !slices.Contains(found, f) {
			found = append(found, f)
		}
	}
	if f, ok := spellings[option[1:]]; ok && len(found) != 1 { // --tp is taken for -tp
		return []spelling{f}
	}
	return found
}
