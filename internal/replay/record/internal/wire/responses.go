package wire

import (
	"cmp"
	"strings"

	"github.com/tidwall/gjson"
)

var responsesParser = apiParser{
	pathSuffix: "/responses",
	parseRequest: func(body jsonObject, r *Request) {
		if system := body.get("instructions"); system.Type == gjson.String {
			r.addMessage(Message{Role: System, Raw: system.Raw, digest: inputDigest(System, system, r.salt)})
		}
		switch input := body.get("input"); {
		case input.Type == gjson.String:
			r.addMessage(Message{Role: User, Raw: input.Raw, digest: inputDigest(User, input, r.salt)})
		case input.IsArray():
			r.parseInputItems(input)
		}

		r.IsBackground = body.get("background").Bool()
		r.Previous = body.get("previous_response_id").Str
		conversation := body.get("conversation")
		r.Conversation = cmp.Or(conversation.Get("id").Str, conversation.Str)
		r.setSession(conversation.Get("id"), "conversation")
		r.setSession(conversation, "conversation")
		if key := body.get("prompt_cache_key"); isUUID(key.Str) {
			r.setSession(key, "prompt_cache_key")
		}
	},
	parseResponse: func(body jsonObject, reply *Reply) {
		reply.parseResponseFields(body)
		reply.parseOutputItems(body.get("output"))
	},
	parseEvent: parseResponsesEvent,
}

// isUUID reports whether a cache key identifies one conversation, as Codex's does. Other keys are
// shared by all requests of an application.
func isUUID(key string) bool {
	return len(key) >= 32 && strings.Trim(strings.ToLower(key), "0123456789abcdef-") == ""
}

// parseResponseFields parses the fields of a response other than its items.
func (r *Reply) parseResponseFields(body jsonObject) {
	r.parseCommonFields(body)
	r.addUsage(body.get("usage"))
	setString(&r.Finish, body.get("status"))
	setString(&r.Finish, body.get("incomplete_details").Get("reason"))

	// vLLM has the ids here, if the client asks with enable_response_messages.
	if in, out := body.get("input_messages").Get("0.tokens"),
		body.get("output_messages").Get("0.tokens"); in.IsArray() && out.IsArray() {
		r.setPromptIDs(in)
		r.addOutputIDs(out)
	}
}

func (r *Reply) parseOutputItems(output gjson.Result) {
	index := int64(0)
	output.ForEach(func(_, item gjson.Result) bool {
		r.parseOutputItem(index, item)
		index++
		return true
	})
}

// parseResponsesEvent parses a stream event. Content comes from completed items; deltas only give times.
func parseResponsesEvent(data jsonObject, reply *Reply) {
	switch kind := data.get("type").Str; {
	case kind == "response.completed" || kind == "response.incomplete":
		response := jsonObject(nil).read(data.get("response"))
		reply.parseResponseFields(response)
		if reply.text.Len()+reply.reasoning.Len()+len(reply.Tools) == 0 { // no items came before
			reply.parseOutputItems(response.get("output"))
		}
		reply.Ended = true
	case kind == "response.failed":
		reply.Fail(ErrorInAnswer, data.get("response").Get("error.message").Str)
		reply.Ended = true
	case kind == "error":
		reply.Fail(ErrorInAnswer, data.get("message").Str)
	case kind == "response.output_item.done":
		reply.parseOutputItem(data.get("output_index").Int(), data.get("item"))
		reply.chunkHasContent = len(reply.ChunkMs) == 0 // the item counts as a chunk only if no deltas came before
	case strings.HasSuffix(kind, ".delta"):
		reply.chunkHasContent = true
		reply.delta.Bytes = len(data.get("delta").Str)
		reply.delta.HasReasoning = strings.HasPrefix(kind, "response.reasoning")
	case kind == "response.created":
		setString(&reply.ID, data.get("response").Get("id"))
	}
}

// reasoningParts returns a reasoning item's full content if the server sends it, or else its summary.
func reasoningParts(item gjson.Result) gjson.Result {
	if parts := item.Get("content"); parts.Get("0").Exists() {
		return parts
	}
	return item.Get("summary")
}
