package cli

import (
	"bytes"
	"encoding/csv"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The archive has a sample of each format, and in its comment the command that reads it.
func TestEveryFormatGivesTheSameResultInAnySpelling(t *testing.T) {
	slow.Skip(t)
	samples, err := txtar.ParseFile("testdata/spellings.txtar")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if err := txtar.Write(samples, "."); err != nil {
		t.Fatal(err)
	}
	resultOf(t, "simulate csv.csv --limit 2 --set output.passes=true --set output.routing_log=true --out run")

	for line := range strings.Lines(string(samples.Comment)) {
		file, command, _ := strings.Cut(line, ":")
		clean, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		spellings := rapid.Custom(func(t *rapid.T) []byte {
			return randomSpeller{t}.respellFile(file, string(clean))
		})

		t.Run(file, func(t *testing.T) {
			defer os.WriteFile(file, clean, 0o666)
			want := resultOf(t, command)

			for seed := range 8 {
				text := spellings.Example(seed + len(clean))
				if err := os.WriteFile(file, text, 0o666); err != nil {
					t.Fatal(err)
				}
				if got := resultOf(t, command); got != want || t.Failed() {
					t.Fatalf("%.600q\ngives\n%s\nwant\n%s", text, got, want)
				}
			}
		})
	}
}

// incidental matches the lines of a result that depend on a file's bytes or on the wall clock.
var incidental = regexp.MustCompile(`.*(sha256|wall).*|"file_crc32c":"\w+"`)

func resultOf(t *testing.T, command string) string {
	t.Helper()
	var out, messages bytes.Buffer
	code := run(strings.Fields(command), nil, &out, &messages)
	if code != 0 || out.Len() == 0 {
		t.Errorf("%s: exit %d: %s", command, code, &messages)
	}
	return incidental.ReplaceAllString(out.String(), "")
}

// randomSpeller makes the random choices of one file.
type randomSpeller struct{ *rapid.T }

func (s randomSpeller) pickSpelling(options ...string) string {
	return rapid.SampledFrom(options).Draw(s.T, "spelling")
}

func (s randomSpeller) respellFile(name, text string) []byte {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".csv":
		text = s.respellCSV(text)
	case ".yaml":
		indent := s.pickSpelling("  ", "    ", "\u00a0\u00a0")
		lineEnd := s.pickSpelling("\n", " # note\n", "  \n\n")
		text = strings.NewReplacer("  ", indent, "\n", lineEnd).Replace(text)
		text = s.pickSpelling("", "---\n", "# settings\n") + text
	default:
		text = regexp.MustCompile(`([^\\]": ?\d{1,9})([,}])`).ReplaceAllString(text, "${1}"+s.pickSpelling("", ".0", " ")+"${2}")
		text = s.pickSpelling("", "// exported today\n") + strings.ReplaceAll(text, "\n", s.pickSpelling("\n", " \n", "\n\n"))
	}

	text = s.pickSpelling(text, strings.TrimRight(text, "\n"), "\n"+text, "```\n"+text+"```\n")
	text = strings.ReplaceAll(text, "\n", s.pickSpelling("\n", "\r\n", "\r"))

	e := rapid.SampledFrom([]encoding.Encoding{
		unicode.UTF8,
		unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	}).Draw(s.T, "encoding")
	stored, _ := e.NewEncoder().Bytes([]byte(text))
	return stored
}

// respellCSV writes a CSV file as a spreadsheet of some locale does.
func (s randomSpeller) respellCSV(clean string) string {
	records, err := csv.NewReader(strings.NewReader(clean)).ReadAll()
	if err != nil {
		s.Fatal(err)
	}

	style := s.pickSpelling(",.", ";,", "\t.", "\t,")
	separator, decimalMark := style[:1], style[1:]
	fraction := regexp.MustCompile(`^(\d+)\.(\d+)$`)
	text := s.pickSpelling("", "sep="+separator+"\n", "Usage report\n\n", "# exported today\n")
	reverse := rapid.Bool().Draw(s.T, "reverse")

	for row, cells := range records {
		for i, cell := range cells {
			cell = fraction.ReplaceAllString(cell, "${1}"+decimalMark+"${2}")
			if row == 0 || cell == "true" {
				cell = s.pickSpelling(cell, strings.ToUpper(cell))
			}
			cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			if !strings.ContainsAny(cell, separator+`"`) {
				cells[i] = s.pickSpelling(cell, cells[i])
			}
		}

		if reverse {
			slices.Reverse(cells)
		}
		emptyRow := strings.Repeat(separator, len(cells)-1)
		text += strings.Join(cells, separator) + s.pickSpelling("\n", "\n\n", "\n"+emptyRow+"\n")
	}
	return text
}
