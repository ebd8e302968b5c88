package wire

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// author says who made an item of the Responses API.
type author uint8

const (
	byClient     author = iota // a message of the user or the system
	byModel                    // text, reasoning, or a reference to either
	clientCall                 // a tool call that the client runs
	serverCall                 // a tool call that the server runs inside the response
	toolResult                 // the result of either kind of call
	housekeeping               // a setting or reminder from either side
)

// authors has the item types of openai-python 3.75 (ResponseOutputItem and
// ResponseInputItemParam) that do not follow the naming rules of authorOf.
var authors = map[string]author{
	"reasoning": byModel, "compaction": byModel, "item_reference": byModel, "mcp_list_tools": byModel,
	"program": serverCall, "clock_call": serverCall,
	"mcp_approval_request": clientCall, "mcp_approval_response": toolResult,
	"additional_tools": housekeeping, "configuration_update": housekeeping, "compaction_trigger": housekeeping,
	"current_time_reminder": housekeeping, "reasoning_deadline": housekeeping,
}

// authorOf classifies an item. Naming rules cover future tools too: a client can answer a
// call only if it has a call_id.
func authorOf(item gjson.Result) author {
	kind := item.Get("type").Str
	if a, listed := authors[kind]; listed {
		return a
	}
	switch {
	case strings.HasSuffix(kind, "_output"):
		return toolResult
	case strings.HasSuffix(kind, "_call"):
		if item.Get("call_id").Str == "" || item.Get("execution").Str == "server" || strings.HasPrefix(item.Get("environment.type").Str, "container") {
			return serverCall
		}
		return clientCall
	case item.Get("role").Str == "assistant", isReference(item):
		return byModel
	}
	return byClient
}

// isReference reports whether an item stands for one that the server has stored. Its type is optional.
func isReference(item gjson.Result) bool {
	kind := item.Get("type").Str
	return kind == "item_reference" || kind == "" && !item.Get("role").Exists() && item.Get("id").Exists()
}

// CallID returns the id that links a Responses API tool call to its result.
func CallID(item gjson.Result) gjson.Result {
	return firstOf(item, "call_id", "approval_request_id", "id")
}

func argumentsOf(item gjson.Result) gjson.Result {
	return firstOf(item, "arguments", "input", "action", "actions", "operation", "code", "queries")
}

// turn collects the consecutive items of one response, which count as one message.
type turn struct {
	raw       []string
	text      strings.Builder
	assistant assistantTurn
	server    []string // ids of the tool calls that the server ran
	model     bool     // it has more than housekeeping
}

// items reads the items of an input.
func (r *Request) items(input gjson.Result) {
	var t turn
	input.ForEach(func(_, item gjson.Result) bool {
		by, id := authorOf(item), CallID(item).Str
		switch {
		case by == clientCall:
			t.assistant.call(CallID(item), argumentsOf(item))
			t.assistant.note(firstOf(item, "name", "type"))
		case by == serverCall:
			t.server = append(t.server, id)
			t.assistant.note(item)
		case by == byModel && item.Get("role").Exists():
			t.text.WriteString(textOf(item.Get("content")))
			t.assistant.noteParts(item.Get("content"))
		case by == byClient, by == toolResult && !t.ranOnServer(item, id):
			r.flush(&t)
			r.add(clientItem(item, by, r.salt))
			return true
		case isReference(item):
			t.assistant.note(item.Get("id"))
			t.assistant.references = append(t.assistant.references, itemID(item))
		case item.Get("type").Str != "reasoning":
			t.assistant.note(item)
		}
		t.raw, t.model = append(t.raw, item.Raw), t.model || by != housekeeping
		return true
	})
	r.flush(&t)
}

// ranOnServer reports whether a tool result is part of the server's response.
func (t *turn) ranOnServer(result gjson.Result, id string) bool {
	return slices.Contains(t.server, id) || result.Get("execution").Str == "server" || result.Get("type").Str == "program_output"
}

// flush adds a turn to the conversation and empties it.
func (r *Request) flush(t *turn) {
	if t.model {
		t.assistant.text = t.text.String()
		r.add(t.assistant.message("["+strings.Join(t.raw, ",")+"]", r.salt))
	} else {
		for _, raw := range t.raw {
			r.add(clientItem(gjson.Parse(raw), housekeeping, r.salt))
		}
	}
	*t = turn{}
}

// clientItem parses an item that is not part of a response.
func clientItem(item gjson.Result, by author, salt uint64) Message {
	m := Message{Role: User, Raw: item.Raw}
	switch {
	case by == toolResult:
		m.Role = Tool
		m.addResult(CallID(item))
	case by == housekeeping || chatRoles[item.Get("role").Str] == System:
		m.Role = System
	}
	m.digest = inputDigest(m.Role, item, salt)
	return m
}

// item parses a complete output item.
func (a *Reply) item(index int64, item gjson.Result) {
	switch kind, by := item.Get("type").Str, authorOf(item); {
	case kind == "message":
		text := textOf(item.Get("content"))
		a.addText(asText(text))
		a.outputItems = append(a.outputItems, outputItem{itemID(item), itemContent(text)})
	case kind == "reasoning":
		a.addReasoning(asText(textOf(reasoningParts(item))))
		a.thought = true
	case by == clientCall || by == serverCall:
		name := asText(cmp.Or(item.Get("name").Str, strings.TrimSuffix(kind, "_call")))
		a.tool(index, CallID(item), name, argumentsOf(item)).Server = by == serverCall
		if by == clientCall {
			a.outputItems = append(a.outputItems, outputItem{itemID(item), itemContent(CallID(item).Str)})
		}
	case by == toolResult: // the server has run that call
		id := CallID(item).Str
		for i := range a.Tools {
			a.Tools[i].Server = a.Tools[i].Server || a.Tools[i].ID == id
		}
	}
}
