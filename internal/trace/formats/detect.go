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

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/mooncake"
	"github.com/reprise-sim/reprise/internal/trace/sheet"
)

// detectFormat returns nil for empty input. If several formats match, the one whose name appears in the file name wins.
// likely is the format of the previous files, or nil; a short prefix of the file is enough to confirm it.
func detectFormat(in *trace.Input, likely *Format, judge *sheet.MessageJudge) (*Format, error) {
	head, err := in.Head()
	if err != nil || len(head) == 0 {
		return nil, err
	}

	if short := head[:min(len(head), 1<<14)]; likely != nil &&
		slices.Equal(matchingFormats(short, scanFieldsInTrace(short, judge)), []*Format{likely}) {
		return likely, nil
	}

	isText := !isBinary(head)
	head, numSkippedLines, err := sheet.HeadOf(in)
	if err != nil {
		return nil, err
	}
	fields := scanFieldsInTrace(head, judge)
	matches := matchingFormats(head, fields)
	inFileName := slices.DeleteFunc(slices.Clone(matches), func(f *Format) bool {
		return !strings.Contains(strings.ToLower(filepath.Base(in.Path())), f.Name)
	})
	switch {
	case len(matches) == 0 && !isText:
		return nil, usererr.New("this type of file is not supported, because it is no text").At(in.Name()).
			Remedy(requestLogRemedy)
	case len(matches) == 0:
		return nil, explainUnknownFormat(in.Name(), int(numSkippedLines)+1, head, fields)
	case len(matches) == 1:
		return matches[0], nil
	case len(inFileName) == 1:
		return inFileName[0], nil
	}

	var names []string
	for _, f := range matches {
		names = append(names, f.Name)
	}
	return nil, usererr.New("the file fits the formats %s alike", usererr.And(names)).At(in.Name()).
		Advise("", "Say which it is, such as --format %s.", names[0])
}

// isBinary reports whether a file begins like a PDF document, or has a zero among its first bytes, as images, archives and
// programs do. Leading zeros do not count, because a log that was truncated while it was open has them.
func isBinary(head []byte) bool {
	const signatureBytes = 64
	head = bytes.TrimLeft(head, "\x00")
	return bytes.HasPrefix(head, []byte("%PDF-")) || slices.Contains(head[:min(len(head), signatureBytes)], 0)
}

// matchingFormats returns the formats that match head and are not overridden by another match.
func matchingFormats(head []byte, fields *leadingFields) (matches []*Format) {
	if fields.has("schema") && trace.SniffNative(head) {
		f, _ := formatByName(trace.Native)
		return []*Format{f}
	}
	if sheet.SniffExport(head, maps.Keys(fields.topLevel)) {
		f, _ := formatByName(sheet.JSONName)
		return []*Format{f}
	}

	// A benchmark's summary is not a trace, although its averages have the names of token counts.
	if fields.has("aiperf_version", ".avg") || fields.has("load_summary", "successes") {
		return nil
	}

	isOverridden := func(f *Format) bool {
		return slices.ContainsFunc(matches, func(other *Format) bool { return slices.Contains(other.Over, f.Name) })
	}

	// Try the formats that match by field names first, because those names are already collected.
	for i := range registry {
		if f := &registry[i]; f.matchFields != nil && f.matchFields(fields) {
			matches = append(matches, f)
		}
	}

	// If a match overrides Mooncake, the general formats need not parse the head.
	isJSON := len(fields.topLevel) > 0 && (head[0] == '{' || head[0] == '[')
	if isJSON && slices.ContainsFunc(matches, func(f *Format) bool { return slices.Contains(f.Over, mooncake.Name) }) {
		return slices.DeleteFunc(slices.Clone(matches), isOverridden)
	}

	// Sniff the remaining formats. Table formats are tried only if the file is not JSON.
	for i := range registry {
		f := &registry[i]
		needsSniff := f.matchFields == nil
		if f.isTable {
			needsSniff = !isJSON
		}
		if needsSniff && !slices.Contains(matches, f) && !isOverridden(f) && f.sniff(fields) {
			matches = append(matches, f)
		}
	}
	return slices.DeleteFunc(slices.Clone(matches), isOverridden)
}

// sniff is [Format.Sniff] for a head whose fields are already collected.
func (f *Format) sniff(fields *leadingFields) bool {
	if f.Name == sheet.JSONName {
		return isJSONLog(fields)
	}
	return f.Sniff(fields.head)
}

// Patterns for the first bytes of files that a command turns into a trace.
const (
	journalPattern = `^\{"start":\{"schema":"reprise\.journal"`
	spansPattern   = `^\{\s*"resource_?[sS]pans"`
)

var converterByPattern = map[string]string{journalPattern: "record finish", spansPattern: "record otlp"}

// nonTraces lists files commonly mistaken for traces, each with a pattern for its first bytes.
var nonTraces = []struct{ pattern, is, remedy string }{
	{journalPattern, "the journal of a recorder",
		"Make a trace of it with reprise record finish."},
	{`^\{"schema":"reprise\.calls"`, "the calls of a recording",
		"Name the recording's trace, which has the same name without .calls.jsonl."},
	{`(?m)^\{"record_type":"state"`, "an early Codex log without token counts",
		"Use a rollout that has token_count events."},
	{spansPattern, "OpenTelemetry spans",
		"Make a trace of them with reprise record otlp."},
	{`^\{\s*"\d+":\s*\{\s*"\w+":\s*"\{`, "ServeGen length distributions",
		"Give the -trace.csv beside it to reprise trace generate --servegen."},
	{`^[^{\n]*\b(time_us|prompt_time|token_time)\b`, "a profile of measured kernel or forward-pass times",
		requestLogRemedy},
	{`^[^{\n]*\brunning\b.*\bwaiting\b`, "a time series of server metrics",
		requestLogRemedy},
	{`(?m)^=+ record \d+ =+`, "a pretty-printed session log with separator lines",
		"Name a trace, such as TraceLab's round_trace.jsonl."},
	{`"engine_kwargs"\s*:`, "the settings of a measured run",
		"Name the run's requests, such as its requests.jsonl."},
	{`"(calls|runs)"\s*:\s*\[(?s:.*)"first_token_ms"`, "the results of a run",
		requestLogRemedy},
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

// Remedies for a file that is not a trace.
const (
	requestLogRemedy  = "Name a file that has a row for each request, with its input and output tokens."
	listFormatsRemedy = "List the known formats: reprise catalog formats"
)

// explainUnknownFormat returns the most specific error for a file that matches no format. head begins at firstLine.
func explainUnknownFormat(file string, firstLine int, head []byte, fields *leadingFields) *usererr.Error {
	for _, other := range nonTraces {
		if regexp.MustCompile(other.pattern).Match(head[:min(len(head), 4096)]) {
			message := usererr.New("the file holds %s, and cannot be read as a trace", other.is).At(file).
				Remedy("%s", other.remedy)
			if command, isConvertible := converterByPattern[other.pattern]; isConvertible {
				return message.Wrap(setting.UnconvertedFile{Command: command})
			}
			return message
		}
	}

	if fields.messageRows() == sheet.RequestsWithoutCounts {
		return requestsWithoutCountsError(file)
	}

	if rowOfNumbers.Match(head) {
		return usererr.New("the table has no line of column names above its rows").At(file).
			Advise("trace.column",
				"Add a first line that names the columns in their order, such as timestamp,input_tokens,output_tokens.")
	}

	message := usererr.New("the file has no known format").At(file)

	// Suggest a format if the file lacks just one of its required fields, and has the most distinctive one.
	for _, f := range registry {
		if missing := fields.missing(f.Needs); len(missing) == 1 && len(f.Needs) > 1 && missing[0] != f.Needs[0] {
			field := strings.NewReplacer("|", " or ", ".", "").Replace(missing[0])
			message = message.Remedy("Add the field %s if this is the format %s, which it resembles.", field, f.Name)
			break
		}
	}

	if columnAdvice := strings.TrimSpace(sheet.Found(head)); columnAdvice != "" {
		message = message.Advise("trace.column", "%s", strings.ReplaceAll(columnAdvice, "\n", "\n  "))
	}

	if message.Remedies() == nil {
		if broken := brokenJSON(file, firstLine, head); broken != nil {
			return broken
		}
		message = message.Remedy(requestLogRemedy).
			Remedy("A CSV file with the columns timestamp, input_tokens and output_tokens will do.")
	}
	return message.Remedy(listFormatsRemedy)
}

// requestsWithoutCountsError refuses rows whose messages await an answer. As a chat data set, they would lose each
// row's own request, and count every earlier answer again.
func requestsWithoutCountsError(file string) *usererr.Error {
	return usererr.New("each row holds the messages of one request, but neither its answer nor its token counts").At(file).
		Remedy("Add prompt_tokens and completion_tokens to each row.").
		Advise("trace.column", "If the rows have them under other names, add --column input=FIELD --column output=FIELD.").
		Advise("trace.format", "If the rows have no timestamp, or one in ms, you can also add "+
			"--format aiperf --tokenizer DIR --output-tokens N.").
		Advise("trace.format", "If each row is a finished conversation, add --format chat.")
}

var guessedConversationsAdvice = advice.On("trace.format",
	" (if each row is one request, add --format json-log; --format chat confirms the guess)")

// guessedConversationsNote names the guess of [sheet.MessageJudge.HasGuessed].
var guessedConversationsNote = trace.Note{
	Text: "no row continues another, so each is taken for a finished conversation, and its time and token counts are not used" +
		guessedConversationsAdvice.Text,
	Advice: guessedConversationsAdvice,
}

var (
	rowOfNumbers = lazyregexp.New(`^\d[\d TZ:.+/-]*([,;\t] ?[\d.]+)+\r?\n`)
	startOfJSON  = lazyregexp.New(`^(\[\s*)?\{`)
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
	return message.At(place).
		Remedy("Write valid JSON, with names and text in double quotes, as Python's json.dumps does.")
}
