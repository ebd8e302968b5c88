package wire

import (
	"cmp"
	"strings"

	"github.com/tidwall/gjson"
)

// chat is OpenAI's chat completions API with vLLM's fields.
var chat = dialect{
	path: "/chat/completions",
	request: func(body object, r *Request) {
		body.get("messages").ForEach(func(_, m gjson.Result) bool {
			r.add(chatMessage(m, r.salt))
			return true
		})
	},
	parseResponse: func(body object, a *Reply) { chatChunk(body, "message", a) },
	event:         func(data object, a *Reply) { chatChunk(data, "delta", a) },
}

var chatRoles = map[string]byte{"system": System, "developer": System, "assistant": Assistant, "tool": Tool, "function": Tool}

// chatMessage reads a message of a conversation.
func chatMessage(v gjson.Result, salt uint64) Message {
	m := Message{Role: User, Raw: v.Raw}
	if role, ok := chatRoles[v.Get("role").Str]; ok {
		m.Role = role
	}
	switch m.Role {
	case Assistant:
		s := assistantTurn{text: cmp.Or(textOf(v.Get("content")), v.Get("refusal").Str)}
		for _, c := range v.Get("tool_calls").Array() {
			s.call(c.Get("id"), firstOf(c, "function.arguments", "custom.input"))
			s.note(firstOf(c, "function.name", "custom.name"))
		}
		if f := v.Get("function_call"); f.IsObject() {
			s.call(f.Get("name"), f.Get("arguments"))
			s.note(f.Get("name"))
		}
		s.note(v.Get("name"))
		s.note(v.Get("audio.id"))
		s.noteParts(v.Get("content"))
		return s.message(v.Raw, salt)
	case Tool:
		m.addResult(firstOf(v, "tool_call_id", "name"))
	}
	m.digest = inputDigest(m.Role, v, salt)
	return m
}

// addResult records that the message holds the result of a tool call.
func (m *Message) addResult(id gjson.Result) {
	if id.Type == gjson.String && id.Str != "" {
		m.Answers = append(m.Answers, id.Str)
	}
}

// textOf returns the text in content, which is a string or a list of parts.
func textOf(content gjson.Result) string {
	if content.Type == gjson.String {
		return content.Str
	}
	var text strings.Builder
	content.ForEach(func(_, p gjson.Result) bool {
		if t := firstOf(p, "text", "refusal"); t.Type == gjson.String && p.Get("type").Str != "thinking" {
			text.WriteString(t.Str)
		}
		return true
	})
	return text.String()
}

// chatChunk parses a response or a stream event. member names the field with the content.
func chatChunk(body object, member string, a *Reply) {
	a.head(body)
	a.promptIDs(body.get("prompt_token_ids"))
	choice := a.firstChoice(body)
	a.choiceIDs(choice)
	content := choice.get(member)
	a.addText(asText(textOf(content.Get("content"))))
	a.addText(firstOf(content, "refusal", "audio.transcript"))
	if f := content.Get("function_call"); f.IsObject() { // the deprecated form: the name serves as the id
		a.tool(0, f.Get("name"), f.Get("name"), f.Get("arguments"))
	}
	a.addReasoning(reasoning(content))
	next := int64(0)
	for _, c := range content.Get("tool_calls").Array() { // SGLang sends null
		if i := c.Get("index"); i.Exists() {
			next = i.Int()
		}
		a.tool(next, c.Get("id"), firstOf(c, "function.name", "custom.name"), firstOf(c, "function.arguments", "custom.input"))
		next++
	}
	setString(&a.Finish, choice.get("finish_reason"))
	a.ownMembers(body, choice)
}

// reasoning returns a message's reasoning. Servers use two field names, and some send both.
func reasoning(message gjson.Result) gjson.Result {
	if v := message.Get("reasoning"); v.Type == gjson.String {
		return v
	}
	return message.Get("reasoning_content")
}

func asText(s string) gjson.Result { return gjson.Result{Type: gjson.String, Str: s} }
