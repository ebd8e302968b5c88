package sheet

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/chatcalls"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// rowText is the text of a row's request, or the reason why it has none.
type rowText struct {
	call      json.RawMessage // the value of [trace.Details].Messages
	cacheSalt string
	fault     *trace.Fault
	isMissing bool // the fault is that no column has messages
}

// readText reads a row's messages from the first column that has some.
func (r *rowReader) readText(file *fileLayout, row *logRow) rowText {
	if row.modelRuns != nil {
		return rowText{fault: textFault(row, "", usererr.New("the row counts several calls, but has at most one prompt"))}
	}

	for _, column := range file.text.messages {
		if text := jsonOfCell(r.cells[column]); hasMessages(laxjson.Parse(text)) {
			return r.readPrompt(file, row, file.Names[column], text)
		}
	}

	for _, column := range file.text.messages {
		if message := explainUnusableText(r.cells[column]); message != nil {
			return rowText{fault: textFault(row, file.Names[column], message)}
		}
	}
	return rowText{fault: textFault(row, "", usererr.New("the row has no messages")), isMissing: true}
}

// textFault returns the fault of a row whose text cannot be used. field is the column to blame, or "".
func textFault(row *logRow, field string, message *usererr.Error) *trace.Fault {
	message = message.Advise("trace.tokenizer", useCountsRemedy)
	return row.place.Fault(field, "no usable text", "the request's messages").Worded(message)
}

// jsonOfCell returns the list or the object in a cell, which may be JSON inside a string, or be printed by Python.
func jsonOfCell(cell string) string {
	cell = strings.TrimSpace(cell)
	if strings.HasPrefix(cell, `"`) {
		cell = gjson.Parse(cell).Str
	}
	if strings.HasPrefix(strings.TrimLeft(cell, "[{ "), "'") {
		return string(fromPython([]byte(cell)))
	}
	return cell
}

// hasMessages reports whether a value is a list of messages, or the body of a request with such a list.
func hasMessages(value gjson.Result) bool {
	return isMessageList(value) || (value.IsObject() && isMessageList(value.Get("messages")))
}

// readPrompt reads the JSON text of a column, for which [hasMessages] holds.
func (r *rowReader) readPrompt(file *fileLayout, row *logRow, columnName, text string) rowText {
	if !utf8.ValidString(text) {
		return rowText{fault: textFault(row, columnName, notUTF8Text)}
	}

	// Complete a bare list to a request's body.
	if text[0] == '[' {
		text = `{"messages":` + text + file.bodyMembers(r.cells) + "}"
	}

	r.textBuf = append(r.textBuf[:0], text...)
	call := readBody(r.textTree.Parse(r.textBuf))
	if faults := r.textTree.Faults(); len(faults) > 0 {
		message := cmp.Or(explainUnusableText(text), explainBodyFault(row, faults[0]))
		return rowText{fault: textFault(row, columnName, message)}
	}

	stored := call.JSON()
	if message := explainDamage(stored); message != nil {
		return rowText{fault: textFault(row, columnName, message)}
	}

	cacheSalt := cmp.Or(laxjson.Get(text, tasks.SaltField).Str, firstFilledCell(r.cells, file.text.cacheSalt))
	return rowText{call: stored, cacheSalt: strings.Clone(cacheSalt)}
}

// firstFilledCell returns the first cell of some columns that has a value, or "".
func firstFilledCell(cells []string, columns []int) string {
	for _, column := range columns {
		if !isMissing(cells[column]) {
			return cells[column]
		}
	}
	return ""
}

// bodyMembers returns a row's tools and system prompt as members of a JSON object, each after a comma.
func (f *fileLayout) bodyMembers(cells []string) string {
	var members []byte
	if tools := jsonOfCell(firstFilledCell(cells, f.text.tools)); tools != "" {
		members = jsonrow.AppendText(append(members, `,"tools":`...), tools)
	}

	// Anthropic's API also takes a list of blocks.
	system := firstFilledCell(cells, f.text.system)
	if blocks := jsonOfCell(system); strings.HasPrefix(blocks, "[") && laxjson.Get(blocks, "0.text").Exists() {
		members = append(append(members, `,"system":`...), blocks...)
	} else if system != "" {
		members = jsonrow.AppendText(append(members, `,"system":`...), system)
	}
	return string(members)
}

// readBody reads the prompt of a request to OpenAI's chat API or to Anthropic's.
func readBody(body jsonrow.Value) chatcalls.Call {
	call := chatcalls.Call{
		API:      "chat",
		Messages: chatcalls.ReadAll(body.Get("messages")),
		Tools:    chatcalls.List(body.Opt("tools")),
	}

	// Some logs append the answer to the messages. It is no part of the prompt.
	if last := len(call.Messages) - 1; last > 0 && call.Messages[last].Role == chatcalls.Assistant {
		call.Messages = call.Messages[:last]
	}

	system := body.Opt("system")
	if system.IsList() || usesAnthropicBlocks(call) {
		call.API = "messages"
	}
	if system.IsList() || system.Text() != "" {
		call.Messages = slices.Insert(call.Messages, 0, &chatcalls.Message{Role: "system", Content: system.Raw()})
	}
	return call
}

// usesAnthropicBlocks reports whether a call has tools or content blocks that only Anthropic's API knows.
func usesAnthropicBlocks(call chatcalls.Call) bool {
	anthropicTypes := []string{"tool_use", "tool_result", "thinking", "redacted_thinking"}
	for _, message := range call.Messages {
		if !bytes.HasPrefix(message.Content, []byte("[")) {
			continue
		}
		for _, block := range gjson.ParseBytes(message.Content).ForEach {
			if slices.Contains(anthropicTypes, block.Get("type").Str) {
				return true
			}
		}
	}
	return gjson.GetBytes(call.Tools, "#(input_schema)").Exists()
}

var notUTF8Text = usererr.New("%s holds text that is not UTF-8", usererr.This).Remedy(table.UTF8Remedy)

// explainDamage returns an error if a text has one of the marks with which LiteLLM replaces what it does not store.
// They are in its proxy/spend_tracking/spend_tracking_utils.py and litellm_core_utils/redact_messages.py.
func explainDamage(text []byte) *usererr.Error {
	switch {
	case bytes.Contains(text, []byte("litellm_truncated")):
		return usererr.New("LiteLLM has cut the text in %s", usererr.This).
			Remedy("Raise LiteLLM's MAX_STRING_LENGTH_PROMPT_IN_DB to store whole prompts from now on.")
	case bytes.Contains(text, []byte("redacted-by-litellm")):
		return usererr.New("LiteLLM has redacted the text in %s", usererr.This)
	}
	return nil
}

// explainUnusableText says why a cell's text is no request of a chat API. It returns nil if it knows no reason.
func explainUnusableText(cell string) *usererr.Error {
	value := laxjson.Parse(jsonOfCell(cell))
	hasInput := value.IsObject() && value.Get("input").Exists()
	hasCallItems := value.Get(`#(type=="function_call")`).Exists() || value.Get(`messages.#(type=="function_call")`).Exists()
	if hasInput || hasCallItems {
		return usererr.New("%s holds a request to the Responses API, whose text Reprise cannot read from a log", usererr.This)
	}
	return explainDamage([]byte(cell))
}

// explainBodyFault says what is wrong with the JSON of a request's body.
func explainBodyFault(row *logRow, fault jsonrow.Fault) *usererr.Error {
	cause := row.place.Fault(fault.Field, fault.Value, fault.Want).Worded(fault.Wording()).Message().At("")
	return usererr.New("%s cannot be read as a request, because %s", usererr.This, cause.Statement())
}

// attach gives a call its text and its cache salt. t may be nil.
func (t *rowText) attach(n *trace.Node, slab *trace.Slab) {
	if t == nil {
		return
	}
	if n.Details == nil {
		n.Details = slab.Details()
	}
	n.Details.Messages = t.call
	if t.cacheSalt != "" {
		n.Details.Sampling, _ = json.Marshal(map[string]string{tasks.SaltField: t.cacheSalt}) // strings cannot fail
	}
}

// textStats collects the simulated rows whose text cannot be used.
type textStats struct {
	refusal    trace.Refusal
	numMissing int
}

func (s *textStats) add(text *rowText) {
	const maxListed = 3
	if text.isMissing {
		s.numMissing++
	}

	switch {
	case text.fault == nil:
	case len(s.refusal.Faults) < maxListed:
		s.refusal.Faults = append(s.refusal.Faults, text.fault)
	default:
		s.refusal.More++
	}
}

// checkText refuses a log if its text is asked for, but some request has none that can be used. Validation may read the
// rows many times, so it leaves the text to this one pass.
func (f *logFormat) checkText(rows trace.Trace) error {
	if !f.options.ReadsText {
		return nil
	}

	stats := &textStats{}
	f.textStats = stats
	err := trace.Each(rows, func(*trace.Task) error { return nil })
	f.textStats = nil

	switch {
	case err != nil || len(stats.refusal.Faults) == 0:
		return err
	case stats.numMissing == rows.Report().Tasks:
		return f.noTextError()
	}
	return &stats.refusal
}
