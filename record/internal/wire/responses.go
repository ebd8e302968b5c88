package wire

import (
	"cmp"
	"strings"

	"github.com/tidwall/gjson"
)

// responses is OpenAI's responses API.
var responses = dialect{
	path: "/responses",
	request: func(body object, r *Request) {
		if system := body.get("instructions"); system.Type == gjson.String {
			r.add(Message{Role: System, Raw: system.Raw, digest: inputDigest(System, system, r.salt)})
		}
		switch input := body.get("input"); {
		case input.Type == gjson.String:
			r.add(Message{Role: User, Raw: input.Raw, digest: inputDigest(User, input, r.salt)})
		case input.IsArray():
			r.items(input)
		}
		r.Previous = body.get("previous_response_id").Str
		conversation := body.get("conversation")
		r.Conversation = cmp.Or(conversation.Get("id").Str, conversation.Str)
		r.setSession(conversation.Get("id"), "conversation")
		r.setSession(conversation, "conversation")
		if key := body.get("prompt_cache_key"); isUUID(key.Str) {
			r.setSession(key, "prompt_cache_key")
		}
	},
	parseResponse: func(body object, a *Reply) {
		a.response(body)
		a.items(body.get("output"))
	},
	event: responseEvent,
}

// isUUID reports whether a cache key identifies one conversation, as Codex's does. Other keys are
// shared by all requests of an application.
func isUUID(key string) bool {
	return len(key) >= 32 && strings.Trim(strings.ToLower(key), "0123456789abcdef-") == ""
}

// response parses the fields of a response other than its items.
func (a *Reply) response(body object) {
	a.head(body)
	a.addUsage(body.get("usage"))
	setString(&a.Finish, body.get("status"))
	setString(&a.Finish, body.get("incomplete_details").Get("reason"))
	// vLLM has the ids here, if the client asks with enable_response_messages.
	if in, out := body.get("input_messages").Get("0.tokens"), body.get("output_messages").Get("0.tokens"); in.IsArray() && out.IsArray() {
		a.promptIDs(in)
		a.outputIDs(out)
	}
}

// items reads the items of an output.
func (a *Reply) items(output gjson.Result) {
	index := int64(0)
	output.ForEach(func(_, item gjson.Result) bool {
		a.item(index, item)
		index++
		return true
	})
}

// responseEvent parses a stream event. Content comes from completed items; deltas only give times.
func responseEvent(data object, a *Reply) {
	switch kind := data.get("type").Str; {
	case kind == "response.completed" || kind == "response.incomplete":
		r := object(nil).read(data.get("response"))
		a.response(r)
		if a.text.Len()+a.reasoning.Len()+len(a.Tools) == 0 { // no items came before
			a.items(r.get("output"))
		}
		a.Ended = true
	case kind == "response.failed":
		a.Fail("error_in_answer", data.get("response").Get("error.message").Str)
		a.Ended = true
	case kind == "error":
		a.Fail("error_in_answer", data.get("message").Str)
	case kind == "response.output_item.done":
		a.item(data.get("output_index").Int(), data.get("item"))
		a.content = len(a.ChunkMs) == 0 // the item counts as a chunk only if no deltas came before
	case strings.HasSuffix(kind, ".delta"):
		a.content = true
	case kind == "response.created":
		setString(&a.ID, data.get("response").Get("id"))
	}
}

// reasoningParts returns a reasoning item's full content if the server sends it, or else its summary.
func reasoningParts(item gjson.Result) gjson.Result {
	if parts := item.Get("content"); parts.Get("0").Exists() {
		return parts
	}
	return item.Get("summary")
}
