package cassette

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/record/internal/chathistory"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

type object = map[string]any

// Event encodes a server-sent event.
func Event(name, data []byte) []byte {
	text := make([]byte, 0, len(name)+len(data)+16)
	if len(name) > 0 {
		text = append(append(append(text, "event: "...), name...), '\n')
	}
	for line := range bytes.SplitSeq(data, []byte("\n")) {
		text = append(append(append(text, "data: "...), line...), '\n')
	}
	return append(text, '\n')
}

// rebuild synthesizes a response from a call's text and tool calls, for a call without a tape: a copy of the response
// as it was sent. A rebuilt stream does not send its text token by token.
func rebuild(c *journal.Call) *journal.Tape {
	reply, build := gjson.ParseBytes(c.Talk.Reply), completion
	switch wire.API(c.API) {
	case wire.Messages:
		build = anthropicMessage
	case wire.Responses:
		build = response
	}
	whole, events := build(c, reply)
	encode := func(v object) []byte {
		text, _ := json.Marshal(v) // all of it was read from JSON
		return text
	}
	if !c.Stream {
		return &journal.Tape{Type: "application/json", Pieces: []journal.Piece{{Ms: c.EndMs, Text: string(encode(whole))}}}
	}
	tape, name := &journal.Tape{Type: "text/event-stream"}, ""
	for _, e := range events {
		name, _ = e["type"].(string)
		tape.Add(c.EndMs, Event([]byte(name), encode(e)))
	}
	if name == "" { // only OpenAI's chat and completions have unnamed events, and end so
		tape.Add(c.EndMs, Event(nil, []byte("[DONE]")))
	}
	return tape
}

// with returns a copy of o with changes applied.
func with(o, changes object) object {
	o = maps.Clone(o)
	maps.Copy(o, changes)
	return o
}

// completion builds a response of OpenAI's completions or chat API, both whole and as the events of a stream.
func completion(c *journal.Call, reply gjson.Result) (whole object, events []object) {
	choice := object{"index": 0, "finish_reason": cmp.Or(c.Finish, "stop")}
	whole = object{"id": c.Response, "object": "text_completion", "created": 0, "model": c.Model, "choices": []object{choice}}
	if c.Input >= 0 {
		whole["usage"] = object{"prompt_tokens": c.Input, "completion_tokens": c.Output, "total_tokens": c.Input + c.Output}
	}
	message, _ := reply.Value().(object)
	switch {
	case wire.API(c.API) != wire.Chat:
		choice["text"] = reply.Get("content").Str
	case c.Stream:
		calls, _ := message["tool_calls"].([]any)
		for i, one := range calls {
			if one, ok := one.(object); ok {
				one["index"] = i
			}
		}
		whole["object"], choice["delta"] = "chat.completion.chunk", message
	default:
		whole["object"], choice["message"] = "chat.completion", message
	}
	return whole, []object{whole}
}

// anthropicMessage is like completion for Anthropic's messages API.
func anthropicMessage(c *journal.Call, reply gjson.Result) (whole object, events []object) {
	counts, blocks := object{"input_tokens": c.Input, "output_tokens": c.Output}, []object{}
	empty := object{"id": c.Response, "type": "message", "role": "assistant", "model": c.Model, "content": blocks, "usage": counts}
	events = []object{{"type": "message_start", "message": empty}}
	add := func(start, content, delta object) {
		i := len(blocks)
		blocks = append(blocks, with(start, content))
		events = append(events, object{"type": "content_block_start", "index": i, "content_block": start},
			object{"type": "content_block_delta", "index": i, "delta": delta}, object{"type": "content_block_stop", "index": i})
	}
	if text := reply.Get("content").Str; text != "" {
		add(object{"type": "text", "text": ""}, object{"text": text}, object{"type": "text_delta", "text": text})
	}
	for _, t := range reply.Get("tool_calls").Array() {
		args := cmp.Or(t.Get("function.arguments").Str, "{}")
		add(object{"type": "tool_use", "id": t.Get("id").Str, "name": t.Get("function.name").Str, "input": object{}},
			object{"input": chathistory.JSON(args)}, object{"type": "input_json_delta", "partial_json": args})
	}
	events = append(events, object{"type": "message_delta", "delta": object{"stop_reason": c.Finish}, "usage": counts}, object{"type": "message_stop"})
	return with(empty, object{"content": blocks, "stop_reason": c.Finish}), events
}

// response is like completion for OpenAI's Responses API.
func response(c *journal.Call, reply gjson.Result) (whole object, events []object) {
	items := []object{}
	empty := object{"id": c.Response, "object": "response", "created_at": 0, "model": c.Model, "status": "in_progress", "output": items}
	send := func(kind string, e object) {
		events = append(events, with(e, object{"type": "response." + kind, "sequence_number": len(events)}))
	}
	send("created", object{"response": empty})
	if text := reply.Get("content").Str; text != "" {
		item := object{"type": "message", "id": "msg_0", "role": "assistant", "status": "completed", "content": []object{}}
		part := object{"type": "output_text", "text": "", "annotations": []object{}}
		at := object{"item_id": "msg_0", "output_index": 0, "content_index": 0}
		items = append(items, with(item, object{"content": []object{with(part, object{"text": text})}}))
		send("output_item.added", object{"output_index": 0, "item": item})
		send("content_part.added", with(at, object{"part": part}))
		send("output_text.delta", with(at, object{"delta": text, "logprobs": []object{}}))
		send("output_item.done", object{"output_index": 0, "item": items[0]})
	}
	for _, t := range reply.Get("tool_calls").Array() {
		item := object{
			"type": "function_call", "call_id": t.Get("id").Str,
			"name": t.Get("function.name").Str, "arguments": t.Get("function.arguments").Str,
		}
		send("output_item.added", object{"output_index": len(items), "item": item})
		send("output_item.done", object{"output_index": len(items), "item": item})
		items = append(items, item)
	}
	usage := object{"input_tokens": c.Input, "output_tokens": c.Output, "total_tokens": c.Input + c.Output}
	whole = with(empty, object{"status": "completed", "output": items, "usage": usage})
	send("completed", object{"response": whole})
	return whole, events
}
