package formats

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/mooncake"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// recognise detects an input's format. It returns nil for empty input. If several formats match, one
// that appears in the file name wins. likely is the format of the previous files, or nil; a short
// prefix is enough to confirm it.
func recognise(in *trace.Input, likely *Format) (*Format, error) {
	head, numSkippedLines, err := in.HeadAt()
	if err != nil || len(head) == 0 {
		return nil, err
	}
	if short := head[:min(len(head), 1<<14)]; likely != nil && slices.Equal(candidates(short, signsOf(short)), []*Format{likely}) {
		return likely, nil
	}
	s := signsOf(head)
	alike := candidates(head, s)
	inName := slices.DeleteFunc(slices.Clone(alike), func(f *Format) bool {
		return !strings.Contains(strings.ToLower(filepath.Base(in.Path())), f.Name)
	})
	switch {
	case len(alike) == 0:
		return nil, diagnose(in.Name(), int(numSkippedLines)+1, head, s)
	case len(alike) == 1:
		return alike[0], nil
	case len(inName) == 1:
		return inName[0], nil
	}
	var names []string
	for _, f := range alike {
		names = append(names, f.Name)
	}
	return nil, usererr.New("the file fits the formats %s alike", usererr.And(names)).At(in.Name()).
		Advise("", "Say which it is, such as --format %s.", names[0])
}

// candidates returns the formats that match head and are not overridden by another match.
func candidates(head []byte, s *leadingFields) (alike []*Format) {
	if s.has("schema") && trace.SniffNative(head) {
		f, _ := named(trace.Native)
		return []*Format{f}
	}
	if sheet.SniffExport(head, maps.Keys(s.top)) {
		f, _ := named(sheet.JSONName)
		return []*Format{f}
	}
	if s.has("aiperf_version", ".avg") || s.has("load_summary", "successes") { // a summary, whose averages have the names of token counts
		return nil
	}
	beaten := func(f *Format) bool {
		return slices.ContainsFunc(alike, func(other *Format) bool { return slices.Contains(other.Over, f.Name) })
	}
	for i := range all {
		if f := &all[i]; f.signs != nil && f.signs(s) {
			alike = append(alike, f)
		}
	}
	isJSON := len(s.top) > 0 && (head[0] == '{' || head[0] == '[')
	if isJSON && slices.ContainsFunc(alike, func(f *Format) bool { return slices.Contains(f.Over, mooncake.Name) }) {
		return slices.DeleteFunc(slices.Clone(alike), beaten) // the general formats need not parse the head
	}
	for i := range all {
		f := &all[i]
		needsSniff := f.signs == nil
		if f.table {
			needsSniff = !isJSON
		}
		if needsSniff && !slices.Contains(alike, f) && !beaten(f) && f.Sniff(head) {
			alike = append(alike, f)
		}
	}
	return slices.DeleteFunc(slices.Clone(alike), beaten)
}

// nonTraces lists files commonly mistaken for traces, each with a pattern for its first bytes.
var nonTraces = []struct{ pattern, is, remedy string }{
	{`^\{"start":\{"schema":"reprise\.journal"`, "the journal of a recorder",
		"Make a trace of it with reprise record finish."},
	{`^\{"schema":"reprise\.calls"`, "the calls of a recording",
		"Name the recording's trace, which has the same name without .calls.jsonl."},
	{`(?m)^\{"record_type":"state"`, "an early Codex log without token counts",
		"Use a rollout that has token_count events."},
	{`^\{\s*"resource_?[sS]pans"`, "OpenTelemetry spans",
		"Make a trace of them with reprise record otlp."},
	{`^\{\s*"\d+":\s*\{\s*"\w+":\s*"\{`, "ServeGen length distributions",
		"Give the -trace.csv beside it to reprise trace generate --servegen."},
	{`^[^{\n]*\b(time_us|prompt_time|token_time)\b`, "a profile of measured kernel or forward-pass times",
		nameRequestLog},
	{`^[^{\n]*\brunning\b.*\bwaiting\b`, "a time series of server metrics",
		nameRequestLog},
	{`(?m)^=+ record \d+ =+`, "a pretty-printed session log with separator lines",
		"Name a trace, such as TraceLab's round_trace.jsonl."},
	{`"engine_kwargs"\s*:`, "the settings of a measured run",
		"Name the run's requests, such as its requests.jsonl."},
	{`"(calls|runs)"\s*:\s*\[(?s:.*)"first_token_ms"`, "the results of a run",
		nameRequestLog},
	{`"load_summary"\s*:`, "inference-perf's summary",
		"Give it to reprise explain or reprise fit, or simulate its mean lengths with --input and --output."},
	{`"aiperf_version"\s*:`, "AIPerf's summary",
		"Name the file with its requests, profile_export.jsonl."},
	{`^\{\s*"data":\s*\[\s*\{\s*"session_id":[^\[]*"payloads"`, "AIPerf's inputs.json",
		"Name the input file that AIPerf was given, or its profile_export.jsonl."},
	{`"total_input_tokens"\s*:|Serving Benchmark Result`, "a benchmark summary without its requests",
		"Give it to reprise explain, simulate its mean lengths with --input and --output, or run vllm bench serve with --save-detailed."},
	{`(?i)^<(!doctype html|html)`, "a web page",
		"If it was downloaded, download the raw file instead."},
	{`"custom_id"\s*:.*"response"\s*:`, "the output of an OpenAI batch",
		"Name the batch's input file."},
	{`(?i)^"[^"\n]*[,;][^"\n]*(tokens|length)[^"\n]*"[;,]*\r?\n`, "a table with each row in one quoted cell",
		"Split the text into columns, and save it again."},
	{`(?i)^[\w ]*\w(tokens|length) +[\w ]+\r?\n *\d`, "columns separated by spaces",
		"Separate them by commas, semicolons or tabs."},
	{`^\{\s*"[^"]+":\s*\{\s*"0":`, "a data frame saved by columns",
		`Save it with a request in each row: to_json(orient="records")`},
	{`^\{[^\[]*"(data|results|items|logs)":\s*\[\s*\{`, "a list inside a JSON object",
		"Extract the list, as with jq .data, and name that file."},
}

// Remedies for a file that is no trace.
const (
	nameRequestLog = "Name a file that has a row for each request, with its input and output tokens."
	listFormats    = "List the known formats: reprise catalog formats"
)

// diagnose explains why a file matches no format. head begins at firstLine.
func diagnose(file string, firstLine int, head []byte, s *leadingFields) *usererr.Error {
	for _, other := range nonTraces {
		if regexp.MustCompile(other.pattern).Match(head[:min(len(head), 4096)]) {
			return usererr.New("the file holds %s, and cannot be read as a trace", other.is).At(file).Remedy("%s", other.remedy)
		}
	}

	if rowOfNumbers.Match(head) {
		return usererr.New("the table has no line of column names above its rows").At(file).
			Advise("trace.column", "Add a first line that names the columns in their order, such as timestamp,input_tokens,output_tokens.")
	}

	message := usererr.New("the file has no known format").At(file)
	for _, f := range all {
		if lacks := s.lacks(f.Needs); len(lacks) == 1 && len(f.Needs) > 1 && lacks[0] != f.Needs[0] {
			field := strings.NewReplacer("|", " or ", ".", "").Replace(lacks[0])
			message = message.Remedy("Add the field %s if this is the format %s, which it resembles.", field, f.Name)
			break
		}
	}

	if onColumns := strings.TrimSpace(sheet.Found(head)); onColumns != "" {
		message = message.Advise("trace.column", "%s", strings.ReplaceAll(onColumns, "\n", "\n  "))
	}
	if message.Remedies() == nil {
		if broken := brokenJSON(file, firstLine, head); broken != nil {
			return broken
		}
		message = message.Remedy(nameRequestLog).Remedy("A CSV file with the columns timestamp, input_tokens and output_tokens will do.")
	}
	return message.Remedy(listFormats)
}

var (
	rowOfNumbers = regexp.MustCompile(`^\d[\d TZ:.+/-]*([,;\t] ?[\d.]+)+\r?\n`)
	startOfJSON  = regexp.MustCompile(`^(\[\s*)?\{`)
)

// brokenJSON says where the first value is broken in a file that begins like JSON. Otherwise it returns nil.
func brokenJSON(file string, firstLine int, head []byte) *usererr.Error {
	err := json.NewDecoder(bytes.NewReader(head)).Decode(new(json.RawMessage))
	syntax, isBroken := errors.AsType[*json.SyntaxError](err)
	if !isBroken || !startOfJSON.Match(head) {
		return nil
	}

	offset := min(max(0, int(syntax.Offset)-1), len(head)-1)
	place := fmt.Sprintf("%s:%d", file, firstLine+bytes.Count(head[:offset], []byte("\n")))
	message := usererr.Of(jsonfield.Explain(err))
	if head[offset] == '\'' {
		message = usererr.New("the JSON has single quotes in place of double quotes")
	}
	return message.At(place).Remedy("Write valid JSON, with names and text in double quotes, as Python's json.dumps does.")
}
