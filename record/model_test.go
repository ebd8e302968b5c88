package record_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/gjson"
)

type object = map[string]any

// step is one answer of a scripted model.
type step struct {
	says   string
	uses   []use
	takes  time.Duration
	tokens int // of its output; 0: answerTokens
}

// use is a tool call. In its arguments, $AGENT1 stands for the first agent id among the tool results.
type use struct {
	name string // NAMESPACE.NAME in the Responses API
	args object
}

// model answers in the chat, Messages and Responses APIs. The last user text that names a script
// selects it, and the number of answers since then selects the step.
type model struct {
	scripts map[string][]step
	answers atomic.Int64
}

var agentID = regexp.MustCompile(`agent_id\\":\s*\\"([^\\]+)`)

var scriptedAPIs = map[string]func(*answer) (object, []object){
	chatPath: (*answer).chat, "/v1/messages": (*answer).messages, "/v1/responses": (*answer).responses,
}

func (m *model) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	api, known := scriptedAPIs[req.URL.Path]
	if !known || req.Method != http.MethodPost {
		http.NotFound(w, req)
		return
	}
	body, _ := io.ReadAll(req.Body)
	a := &answer{step: m.step(body), number: m.answers.Add(1), prompt: len(body) / 4}
	for i, id := range agentID.FindAllSubmatch(body, -1) {
		a.agents = append(a.agents, fmt.Sprint("$AGENT", i+1), string(id[1]))
	}
	time.Sleep(a.takes)
	whole, events := api(a)
	if !gjson.GetBytes(body, "stream").Bool() {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, jsonOf(whole))
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	io.WriteString(w, strings.Join(streamOf(events), ""))
}

// streamOf returns the server-sent events of a response. Only those of chat completions have no type.
func streamOf(events []object) (stream []string) {
	for _, e := range events {
		text := "data: " + jsonOf(e) + "\n\n"
		if e["type"] != nil {
			text = fmt.Sprintf("event: %s\n%s", e["type"], text)
		}
		stream = append(stream, text)
	}
	if events[0]["type"] == nil {
		stream = append(stream, "data: [DONE]\n\n")
	}
	return stream
}

func (m *model) step(body []byte) step {
	var script []step
	at, answering := 0, false
	for _, item := range gjson.GetBytes(body, "[messages,input].0").Array() {
		kind := item.Get("type").Str
		byModel := item.Get("role").Str == "assistant" || kind == "function_call" || kind == "reasoning"
		if byModel && !answering {
			at++
		}
		answering = byModel
		for _, text := range append(item.Get("content.#.text").Array(), item.Get("content")) {
			if named := m.scripts[strings.TrimSpace(text.Str)]; named != nil && item.Get("role").Str == "user" {
				script, at = named, 0
			}
		}
	}
	if at >= len(script) {
		return step{says: "Nothing is left to do."}
	}
	return script[at]
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// answer is a step with its place in a run.
type answer struct {
	step
	number int64
	prompt int      // tokens
	agents []string // pairs of a placeholder and an id
}

const answerTokens = 20

func (a *answer) output() int { return cmp.Or(a.tokens, answerTokens) }

func (a *answer) id(i int) string { return fmt.Sprintf("call_%d_%d", a.number, i) }

func (a *answer) arguments(u use) string {
	return strings.NewReplacer(a.agents...).Replace(jsonOf(u.args))
}

func (a *answer) chat() (whole object, events []object) {
	var calls []object
	deltas := []object{{"role": "assistant", "content": a.says}}
	for i, u := range a.uses {
		function := object{"name": u.name, "arguments": a.arguments(u)}
		calls = append(calls, object{"id": a.id(i), "type": "function", "function": function})
		deltas = append(deltas, object{"tool_calls": []object{{"index": i, "id": a.id(i), "type": "function", "function": function}}})
	}

	id := fmt.Sprint("chat_", a.number)
	usage := object{"prompt_tokens": a.prompt, "completion_tokens": a.output(), "total_tokens": a.prompt + a.output()}
	for _, delta := range deltas {
		events = append(events, object{"id": id, "choices": []object{{"index": 0, "delta": delta}}})
	}
	events = append(events, object{"id": id, "choices": []object{{"index": 0, "delta": object{}, "finish_reason": "stop"}}, "usage": usage})

	return object{
		"id": id, "object": "chat.completion", "created": 1, "model": "scripted", "usage": usage,
		"choices": []object{{"index": 0, "message": object{"role": "assistant", "content": a.says, "tool_calls": calls}, "finish_reason": "stop"}},
	}, events
}

// messages streams each tool call's arguments in pieces of 7 bytes, which cut ids apart.
func (a *answer) messages() (whole object, events []object) {
	usage, blocks, stop := object{"input_tokens": a.prompt, "output_tokens": a.output()}, []object{}, "end_turn"
	message := func() object {
		return object{"id": fmt.Sprint("msg_", a.number), "type": "message", "role": "assistant", "model": "scripted", "content": blocks, "usage": usage}
	}
	events = []object{{"type": "message_start", "message": message()}}
	add := func(start, block object, kind, field, text string) {
		events = append(events, object{"type": "content_block_start", "index": len(blocks), "content_block": start})
		for ; text != ""; text = text[min(7, len(text)):] {
			events = append(events, object{"type": "content_block_delta", "index": len(blocks), "delta": object{"type": kind, field: text[:min(7, len(text))]}})
		}
		events = append(events, object{"type": "content_block_stop", "index": len(blocks)})
		blocks = append(blocks, block)
	}
	if a.says != "" {
		add(object{"type": "text", "text": ""}, object{"type": "text", "text": a.says}, "text_delta", "text", a.says)
	}
	for i, u := range a.uses {
		block := func(input string) object {
			return object{"type": "tool_use", "id": a.id(i), "name": u.name, "input": json.RawMessage(input)}
		}
		add(block("{}"), block(a.arguments(u)), "input_json_delta", "partial_json", a.arguments(u))
		stop = "tool_use"
	}
	whole = message()
	whole["stop_reason"] = stop
	return whole, append(events, object{"type": "message_delta", "delta": object{"stop_reason": stop}, "usage": usage}, object{"type": "message_stop"})
}

func (a *answer) responses() (whole object, events []object) {
	id := fmt.Sprint("resp_", a.number)
	var items []object
	if a.says != "" {
		items = append(items, object{"type": "message", "id": "msg_" + id, "role": "assistant", "content": []object{{"type": "output_text", "text": a.says}}})
	}
	for i, u := range a.uses {
		item := object{"type": "function_call", "id": "fc_" + a.id(i), "call_id": a.id(i), "name": u.name, "arguments": a.arguments(u)}
		if namespace, name, found := strings.Cut(u.name, "."); found {
			item["namespace"], item["name"] = namespace, name
		}
		items = append(items, item)
	}
	events = []object{{"type": "response.created", "response": object{"id": id}}}
	for i, item := range items {
		events = append(events, object{"type": "response.output_item.done", "output_index": i, "item": item})
	}
	whole = object{
		"id": id, "status": "completed", "output": items,
		"usage": object{"input_tokens": a.prompt, "output_tokens": a.output(), "total_tokens": a.prompt + a.output()},
	}
	return whole, append(events, object{"type": "response.completed", "response": whole})
}
