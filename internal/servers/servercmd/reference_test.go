package servercmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// realFlag is what conformance/reference/server_flags.py found out about a flag.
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
	"sglang 1.0.1": "config model-type dry-run cuda-graph-max-bs disable-piecewise-cuda-graph",
}

func TestTheTablesAgreeWithTheServersParsers(t *testing.T) {
	for _, s := range servers {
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
					if pinned && !found && !f.exact && !slices.Contains(strings.Fields(absent), name) {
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
	var f *flag
	if i := slices.IndexFunc(real.Options, func(option string) bool { return spellings[option].flag != nil }); i >= 0 {
		f = spellings[real.Options[i]].flag
	}
	if f != nil && len(real.Read) > 0 && ((f.kind == toggle) != (real.Nargs == "0") || (f.kind == list) != strings.ContainsAny(real.Nargs, "+*")) {
		t.Errorf("%s: kind %d, but the parser takes %s values", f.name(), f.kind, real.Nargs)
	}
	if f != nil && f.neutral != "" && len(real.Read) > 0 && real.Default != nil && !slices.Contains(strings.Fields(f.neutral), plain(real.Default)) {
		t.Errorf("%s: the default %v is not among the neutral values", f.name(), real.Default)
	}
	for _, read := range real.Read {
		c := &Command{server: s, values: map[string]string{s.model: "M"}}
		err := c.apply(spellings, plainWords(read.Arguments...))
		option, _, _ := strings.Cut(strings.ReplaceAll(read.Arguments[0], "_", "-"), "=")
		abbreviated := !slices.Contains(real.Options, option)
		switch {
		case abbreviated && (!pinned || f != nil && f.key == "" && len(c.unknown) > 0):
		case f != nil && f.kind == object: // the server refuses other JSON only after parsing
			if _, isObject := read.Value.(map[string]any); isObject && c.values[f.name()+".method"] != "ngram" {
				t.Errorf("%q: read as %v, %v", read.Arguments, c.values, err)
			}
		case err != nil:
			t.Errorf("%q: %v", read.Arguments, err)
		case f == nil:
			if len(c.unknown) != 1 || len(c.values) != 1 {
				t.Errorf("%q is in no row, but was read as %v", read.Arguments, c.values)
			}
		case len(c.unknown) > 0:
			t.Errorf("%q: unknown, want %s", read.Arguments, f.name())
		case f.harmless, f.kind == word:
			if _, ok := c.values[f.name()]; !ok {
				t.Errorf("%q: read as %v, want %s", read.Arguments, c.values, f.name())
			}
		case c.values[f.name()] != plain(read.Value) && c.values[f.name()] != "auto":
			t.Errorf("%q: read as %v, want %s %v", read.Arguments, c.values, f.name(), read.Value)
		}
	}
}

func plain(value any) string {
	if v, ok := value.(float64); ok {
		return Decimal(v)
	}
	return fmt.Sprint(value)
}
