package formats

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/mooncake"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// recognise detects an input's format. It returns nil for empty input. If several formats match, one
// that appears in the file name wins. likely is the format of the previous files, or nil; a short
// prefix is enough to confirm it.
func recognise(in *trace.Input, likely *Format) (*Format, error) {
	head, err := in.Head()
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
		message := in.Name() + ": " + diagnose(head, s)
		remedy := strings.TrimSpace(sheet.Found(head))
		if remedy == "" || !strings.Contains(message, remedy) {
			return nil, errors.New(message)
		}
		return nil, &advice.Error{Message: message, Advice: advice.On("trace.column", "%s", remedy)}
	case len(alike) == 1:
		return alike[0], nil
	case len(inName) == 1:
		return inName[0], nil
	}
	var names []string
	for _, f := range alike {
		names = append(names, f.Name)
	}
	return nil, fmt.Errorf("%s: looks like %s; say which (format)", in.Name(), strings.Join(names, " and like "))
}

// candidates returns the formats that match head and are not overridden by another match.
func candidates(head []byte, s *signs) (alike []*Format) {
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
var nonTraces = []struct{ pattern, is string }{
	{`^\{"start":\{"schema":"reprise\.journal"`, "the journal of a recorder, expected a trace: reprise record finish makes it"},
	{`^\{"schema":"reprise\.calls"`, "the calls of a recording, expected its trace: the file of that name without .calls.jsonl"},
	{`(?m)^\{"record_type":"state"`, "an early Codex log without token counts, expected a rollout with token_count events"},
	{`^\{\s*"resource_?[sS]pans"`, "OpenTelemetry spans, expected a trace: reprise record otlp makes one"},
	{`^\{\s*"\d+":\s*\{\s*"\w+":\s*"\{`, "ServeGen length distributions, expected a trace: give the -trace.csv beside it to reprise trace generate --servegen"},
	{`^[^{\n]*\b(time_us|prompt_time|token_time)\b`, "a profile of measured kernel or forward-pass times, expected a trace of requests"},
	{`^[^{\n]*\brunning\b.*\bwaiting\b`, "a time series of server metrics, expected a trace of requests"},
	{`(?m)^=+ record \d+ =+`, "a pretty-printed session log with separator lines, expected a trace such as TraceLab's round_trace.jsonl"},
	{`"engine_kwargs"\s*:`, "the settings of a measured run, expected a trace such as its requests.jsonl"},
	{`"(calls|runs)"\s*:\s*\[(?s:.*)"first_token_ms"`, "the results of a run, expected a trace of requests"},
	{`"load_summary"\s*:`, "inference-perf's summary, expected a trace: give it to reprise explain or fit, or simulate its mean lengths with --input and --output"},
	{`"aiperf_version"\s*:`, "AIPerf's summary, expected its requests: profile_export.jsonl"},
	{`^\{\s*"data":\s*\[\s*\{\s*"session_id":[^\[]*"payloads"`, "AIPerf's inputs.json, expected its input file or profile_export.jsonl"},
	{`"total_input_tokens"\s*:|Serving Benchmark Result`, "a benchmark summary without its requests: run vllm bench serve with --save-detailed, or simulate its mean lengths with --input and --output"},
	{`"custom_id"\s*:.*"response"\s*:`, "the output of an OpenAI batch, expected its input file"},
	{`(?i)^"[^"\n]*[,;][^"\n]*(tokens|length)[^"\n]*"[;,]*\r?\n`, "a table with each row in one quoted cell, expected a cell for each column: split the text into columns and save it again"},
	{`(?i)^[\w ]*\w(tokens|length) +[\w ]+\r?\n *\d`, "columns separated by spaces, expected commas, semicolons or tabs"},
	{`^\{\s*"[^"]+":\s*\{\s*"0":`, `a data frame saved by columns, expected a request in each row: use to_json(orient="records")`},
	{`^\{[^\[]*"(data|results|items|logs)":\s*\[\s*\{`, "a list inside a JSON object, expected the list alone: extract it, as with jq .data"},
}

// diagnose explains why a file matches no format.
func diagnose(head []byte, s *signs) string {
	for _, other := range nonTraces {
		if regexp.MustCompile(other.pattern).Match(head[:min(len(head), 4096)]) {
			return other.is
		}
	}
	remedy := strings.TrimPrefix(sheet.Found(head), "\n")
	for _, f := range all {
		if lacks := s.lacks(f.Needs); len(lacks) == 1 && len(f.Needs) > 1 && lacks[0] != f.Needs[0] {
			field := strings.NewReplacer("|", " or ", ".", "").Replace(lacks[0])
			return strings.TrimSpace(fmt.Sprintf("add %s if this is the format %s, which it resembles; it has no known format\n%s", field, f.Name, remedy))
		}
	}
	if remedy == "" {
		return "give a file in one of the formats that reprise catalog formats lists; this one has no known format"
	}
	return remedy + "\nthe file has no known format; reprise catalog formats lists them"
}
