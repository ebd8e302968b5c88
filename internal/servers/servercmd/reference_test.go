package servercmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/text/quantity"
)

// realFlag is what test/conformance/reference/server_flags.py found out about a flag.
type realFlag struct {
	Options []string
	Nargs   string
	Default any
	Read    []struct {
		Arguments []string
		Value     any
	}
}

// notInParser lists, for the versions that the newest rule sets follow, the rows that their parsers
// lack beside [retiredVLLM]: flags of older versions, and those that are read before the parser runs.
var notInParser = map[string]string{
	"vllm 0.36.0":  "config -O rope-scaling log-config-file",
	"sglang 1.0.2": "config model-type dry-run cuda-graph-max-bs disable-piecewise-cuda-graph",
}

func TestTheTablesAgreeWithTheServersParsers(t *testing.T) {
	for _, s := range writableEngines {
		t.Run(s.name, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(os.Getenv("REPRISE_ORACLE"), "flags-"+s.name+".json"))
			if err != nil {
				t.Skip("make reference writes what the parser reads")
			}

			var parser struct {
				Version string
				Flags   []realFlag
			}
			if err := json.Unmarshal(text, &parser); err != nil {
				t.Fatal(err)
			}

			absent, pinned := notInParser[s.name+" "+parser.Version]
			var options []string
			for _, real := range parser.Flags {
				options = append(options, real.Options...)
				compareFlag(t, s, real, pinned)
			}

			for _, f := range s.flags {
				for name := range strings.FieldsSeq(f.names) {
					found := slices.Contains(options, name) || slices.Contains(options, "--"+name)
					if pinned && !found && !f.needsFullName && !slices.Contains(strings.Fields(absent), name) {
						t.Errorf("%s: the parser has no such flag", name)
					}
				}
			}
		})
	}
}

// compareFlag checks that every spelling of a flag gives the parser's value, or counts as unknown.
// The shortest abbreviations differ between versions, so only those of the pinned one must work.
func compareFlag(t *testing.T, s *engineSyntax, real realFlag, pinned bool) {
	spellings := s.spellings()
	var f *flagSpec
	hasRow := func(option string) bool { return spellings[option].flagSpec != nil }
	if i := slices.IndexFunc(real.Options, hasRow); i >= 0 {
		f = spellings[real.Options[i]].flagSpec
	}

	if f != nil && len(real.Read) > 0 {
		takesNoValue := real.Nargs == "0"
		takesList := strings.ContainsAny(real.Nargs, "+*")
		if (f.kind == kindToggle) != takesNoValue || (f.kind == kindList) != takesList {
			t.Errorf("%s: kind %d, but the parser takes %s values", f.name(), f.kind, real.Nargs)
		}

		isDefaultNeutral := slices.Contains(strings.Fields(f.neutralValues), formatScalar(real.Default))
		hasDefault := real.Default != nil && real.Default != "==SUPPRESS==" // as a deprecated alias has none
		if f.neutralValues != "" && hasDefault && !isDefaultNeutral {
			t.Errorf("%s: the default %v is not among the neutral values", f.name(), real.Default)
		}
	}

	for _, read := range real.Read {
		c := &Command{syntax: s, flagValues: map[string]string{s.modelFlag: "M"}}
		err := c.applyArgs(spellings, plainWords(read.Arguments...))

		option, _, _ := strings.Cut(strings.ReplaceAll(read.Arguments[0], "_", "-"), "=")
		abbreviated := !slices.Contains(real.Options, option)
		switch {
		case abbreviated && (!pinned || (f != nil && f.configKey == "" && len(c.unknownNames) > 0)):
		case f != nil && f.kind == kindObject: // the server refuses other JSON only after parsing
			_, isObject := read.Value.(map[string]any)
			if isObject && c.flagValues[f.name()+".method"] != "ngram" {
				t.Errorf("%q: read as %v, %v", read.Arguments, c.flagValues, err)
			}
		case err != nil:
			t.Errorf("%q: %v", read.Arguments, err)
		case f == nil:
			if len(c.unknownNames) != 1 || len(c.flagValues) != 1 {
				t.Errorf("%q is in no row, but was read as %v", read.Arguments, c.flagValues)
			}
		case len(c.unknownNames) > 0:
			t.Errorf("%q: unknown, want %s", read.Arguments, f.name())
		case f.harmless, f.kind == kindWord, f.kind == kindList:
			if _, ok := c.flagValues[f.name()]; !ok {
				t.Errorf("%q: read as %v, want %s", read.Arguments, c.flagValues, f.name())
			}
		case c.flagValues[f.name()] != formatScalar(read.Value) && c.flagValues[f.name()] != "auto":
			t.Errorf("%q: read as %v, want %s %v", read.Arguments, c.flagValues, f.name(), read.Value)
		}
	}
}

func formatScalar(value any) string {
	if v, ok := value.(float64); ok {
		return quantity.Format(v)
	}
	return fmt.Sprint(value)
}
