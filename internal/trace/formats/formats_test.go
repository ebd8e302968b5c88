package formats_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/formats"
	"github.com/reprise-sim/reprise/internal/trace/internal/tracetest"
)

const (
	nativeTraceText = `{"schema":"reprise.trace","version":1}` + "\n" + `{"id":"a","kind":"llm","input":{"length":5},"output":{"length":3}}` + "\n"
	mooncake        = `{"timestamp": 0, "input_length": 5, "output_length": 3, "hash_ids": [1]}` + "\n"
	table           = "timestamp,input_tokens,output_tokens\n0,5,3\n"
)

func TestFormatIsDetectedFromContent(t *testing.T) {
	for _, c := range []struct{ name, content, want string }{
		{"a.jsonl", nativeTraceText, "native"},
		{"mooncake.jsonl", nativeTraceText, "native"},
		{"a.jsonl", mooncake, "mooncake"},
		{"a.txt", "\ufeff\n" + table, "csv"},
		{"native.csv", mooncake, "mooncake"},
		{"a.jsonl", "\xef\xbb\xbf\r\n\n" + mooncake, "mooncake"},
		{"a.jsonl", strings.Repeat(" \n", 100_000) + nativeTraceText, "native"},
	} {
		path := tracetest.File(t, c.name, c.content)
		tr, err := formats.Open([]string{path}, formats.Options{})
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}

		if tr.Header().Format != c.want {
			t.Errorf("%s: %s, want %s", c.name, tr.Header().Format, c.want)
		}
		tracetest.Check(t, tr)
	}
}

func TestTablesOfSeveralDialectsAreOneTrace(t *testing.T) {
	plain := tracetest.File(t, "a.csv", table)
	azure := tracetest.File(t, "b.csv", "TIMESTAMP,ContextTokens,GeneratedTokens\n2025-02-03 09:41:27.1234500,3100,25\n")
	burst := tracetest.File(t, "c.csv", "Timestamp,Model,Request tokens,Response tokens,Total tokens,Log Type\n8,ChatGPT,300,25,325,API log\n")

	for _, paths := range [][]string{
		{plain, azure},
		{azure, plain},
		{burst, plain},
		{azure, burst, plain},
	} {
		tr, err := formats.Open(paths, formats.Options{})
		if err != nil {
			t.Fatal(err)
		}

		expect.Equal(t, fmt.Sprint("the format of ", paths), tr.Header().Format, "csv")
		expect.Equal(t, fmt.Sprint("calls of ", paths), int(tr.Report().Calls), len(paths))
	}
}

// An empty file and a file of blank lines give the same error.
func TestEmptyInputReturnsErrNoRequests(t *testing.T) {
	var messages []string
	for _, content := range []string{"", "\n\n\n", "\xef\xbb\xbf", " \r\n", `{"schema":"reprise.trace","version":1}`} {
		for _, format := range []string{"", "mooncake", "native"} {
			if strings.Contains(content, "schema") && format == "mooncake" {
				continue
			}

			path := tracetest.File(t, "a.jsonl", content)
			_, err := formats.Open([]string{path}, formats.Options{Format: format})
			if !errors.Is(err, trace.ErrNoRequests) {
				t.Errorf("%q as %q: %v", content, format, err)
				continue
			}
			messages = append(messages, strings.ReplaceAll(err.Error(), filepath.Dir(path)+"/", ""))
		}
	}

	const want = "a.jsonl: the trace has no requests.\n" +
		"  Name a file that has a row for each request, or check the export that wrote this one."
	messages = slices.Compact(messages)
	if !slices.Equal(messages, []string{want}) {
		t.Errorf("messages %q", messages)
	}
}

func TestUnclearContentAndSettingsAreRefused(t *testing.T) {
	const noText = "a.jsonl: this type of file is not supported, because it is no text.\n" +
		"  Name a file that has a row for each request, with its input and output tokens."
	const setByHeader = " does not apply, because the header of a native trace defines it.\n  Remove it."
	for _, c := range []struct {
		contents []string
		o        formats.Options
		want     string
	}{
		{nil, formats.Options{}, "no trace file was given."},
		{[]string{"a,b,c\n1,2,3\n"}, formats.Options{}, "a.jsonl: the file has no known format.\n" +
			"  If this is a request log with token counts, say which column is which: --column input=FIELD --column output=FIELD\n" +
			"  The file has these columns: a, b, c.\n  List the known formats: reprise catalog formats"},
		{[]string{"\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR,\xff,\xfe\n1,2,3\n"}, formats.Options{}, noText},
		{[]string{"%PDF-1.7\n%\xe2\xe3,\xcf\n1 0 obj\n"}, formats.Options{}, noText},
		{[]string{mooncake}, formats.Options{Sessions: true}, "sessions does not apply to the format mooncake.\n  Remove it."},
		{[]string{`{"start":{"schema":"reprise.journal","version":1}}`}, formats.Options{}, "a.jsonl: the file holds the journal of a recorder, and cannot be read as a trace.\n" +
			"  Make a trace of it with reprise record finish."},
		{[]string{`{"schema":"reprise.calls","version":1}`}, formats.Options{}, "a.jsonl: the file holds the calls of a recording, and cannot be read as a trace.\n" +
			"  Name the recording's trace, which has the same name without .calls.jsonl."},
		{[]string{mooncake, nativeTraceText}, formats.Options{}, "the files of a trace must have one format, but a.jsonl looks like mooncake and b.jsonl like native.\n" +
			"  Name files of one format, or merge them first with reprise trace mix."},
		{[]string{mooncake}, formats.Options{Format: "moonlight"},
			usererr.Unknown("", "format", "moonlight", formats.Names()).Error() + "\n  List the known formats: reprise catalog formats"},
		{[]string{mooncake}, formats.Options{Format: "native"}, "a.jsonl:1: the field schema is missing.\n  Add schema, which must be reprise.trace."},
		{[]string{mooncake}, formats.Options{BlockSize: -1}, "block_size must be a number of tokens above 0, but is -1."},
		{[]string{table}, formats.Options{BlockSize: 16}, "block_size does not apply, because a table has no block ids.\n  Remove it."},
		{[]string{nativeTraceText}, formats.Options{BlockSize: 16}, "block_size" + setByHeader},
		{[]string{nativeTraceText}, formats.Options{IDs: "file"}, "ids" + setByHeader},
		{[]string{nativeTraceText}, formats.Options{IDsCover: "full"}, "ids_cover" + setByHeader},
	} {
		dir := t.TempDir()
		var paths []string
		for i, content := range c.contents {
			path := filepath.Join(dir, fmt.Sprintf("%c.jsonl", 'a'+i))
			if err := os.WriteFile(path, []byte(content), 0o666); err != nil {
				t.Fatal(err)
			}
			paths = append(paths, path)
		}

		_, err := formats.Open(paths, c.o)

		if got := strings.ReplaceAll(fmt.Sprint(err), dir+"/", ""); got != c.want {
			t.Errorf("%q\nwant %q", got, c.want)
		}
	}
}

func TestAMissingFileIsNamed(t *testing.T) {
	_, err := formats.Open([]string{"nowhere.jsonl"}, formats.Options{})

	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "nowhere.jsonl") {
		t.Errorf("error %v", err)
	}
}

func TestWritableFormatsRoundTrip(t *testing.T) {
	tr, err := formats.Open([]string{"../../../examples/mooncake.jsonl.gz"}, formats.Options{})
	if err != nil {
		t.Fatal(err)
	}
	tasks := tracetest.Tasks(t, tr)

	for _, f := range formats.All() {
		name := f.Name
		if f.Create == nil {
			continue
		}
		if name == "aiperf-dag" || name == "tracev2" { // they hold no block ids; see checkWriters
			continue
		}

		src, err := tr.Tasks()
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "t.jsonl.zst")
		sink, err := f.Create(path, tr.Header())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := trace.Save(sink, trace.Slice(src, 0, 50)); err != nil {
			t.Fatal(err)
		}

		back, err := formats.Open([]string{path}, formats.Options{})
		if err != nil {
			t.Fatal(err)
		}
		got := tracetest.FormatTasks(tracetest.Tasks(t, back))
		if want := tracetest.FormatTasks(tasks[:50]); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, want)
		}
	}
}

func ExampleOpen() {
	tr, err := formats.Open([]string{"../../../examples/mooncake.jsonl.gz"}, formats.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}

	header := tr.Header()
	report := tr.Report()
	fmt.Printf("%s: %d requests within %.0f s, ids of %d tokens\n", header.Format, report.Calls, report.LastMs/1000, header.BlockSize)
	// Output: mooncake: 1000 requests within 315 s, ids of 512 tokens
}
