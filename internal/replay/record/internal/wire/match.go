package wire

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// otherFields affect the response but are neither messages nor sampling parameters. Playback compares their digests.
var otherFields = []string{"prompt", "token_ids", "previous_response_id",
	"conversation", "thread", "chat_template", "chat_template_kwargs",
	"documents", "functions", "function_call", "output_config", "verbosity", "stream_options", "return_token_ids"}

// otherFieldDigests returns the digests of a request's otherFields, or nil.
func otherFieldDigests(root jsonObject, r *Request) (digests map[string]string) {
	for _, name := range otherFields {
		v := root.get(name)
		if !isPresent(v) || (name == "prompt" && r.Prompt != "") {
			continue
		}
		if digests == nil {
			digests = map[string]string{}
		}

		raw := laxjson.Original(v.Raw)
		text := strings.Join(strings.Fields(raw), "") // lists of ids are too long to decode twice
		if v.Get("0").Type != gjson.Number {
			text = CanonicalJSON(raw)
		}
		digests[name] = strconv.FormatUint(xxh3.HashString(text), 16)
	}
	return digests
}

// CanonicalJSON normalizes JSON: sorted keys, no spaces, and one encoding of each number and string. Invalid JSON is
// returned unchanged.
func CanonicalJSON(text string) string {
	var v any
	if json.Unmarshal([]byte(text), &v) != nil {
		return text
	}
	return string(marshal(v))
}

// Part is a message, or one of the tool results in it.
type Part struct {
	Message
	// Digest is the same in every process. It ignores cache_control, reasoning and all ids.
	Digest uint64
	// Rest is the digest of what an assistant message has besides its text, arguments and reasoning.
	Rest uint64
}

// Parts splits a [Message]'s Raw text so that each tool result stands alone. The parts' Raw texts are [CanonicalJSON].
func Parts(api API, raw string) (parts []Part) {
	v := gjson.Parse(CanonicalJSON(raw))
	var r Request
	switch {
	case api == Responses && v.IsObject():
		r.parseInputItems(gjson.Parse("[" + v.Raw + "]"))
	case api == Responses && v.IsArray():
		r.parseInputItems(v)
	case !v.IsObject():
		// A value that is not an object is taken for a system prompt: a string or a list of blocks.
		r.addMessage(Message{
			Role:   System,
			Raw:    withoutBilling(v).Raw,
			digest: inputDigest(System, withoutBilling(v), 0),
		})
	case api == Messages:
		r.Messages = splitResults(v)
	default:
		r.addMessage(parseChatMessage(v, 0))
	}

	for _, m := range r.Messages {
		part := Part{m, m.digest, m.assistant.restDigest}
		switch {
		case m.Role == Assistant:
			part.Digest = xxh3.HashString(m.Said())
		case len(m.Answers) > 0:
			part.Digest = resultDigest(gjson.Parse(m.Raw))
		}
		parts = append(parts, part)
	}
	return parts
}

// splitResults returns an Anthropic message as one message for each tool result, and one for the rest.
func splitResults(v gjson.Result) (messages []Message) {
	message := parseAnthropicMessage(v, 0)
	if message.Role != Tool {
		return []Message{message}
	}

	var otherBlocks []string
	for _, block := range v.Get("content").Array() {
		if block.Get("type").Str != "tool_result" {
			otherBlocks = append(otherBlocks, block.Raw)
			continue
		}
		m := Message{Role: Tool, Raw: block.Raw, digest: resultDigest(block)}
		m.addResult(block.Get("tool_use_id"))
		messages = append(messages, m)
	}

	if otherBlocks != nil {
		messages = append(messages,
			parseAnthropicMessage(gjson.Parse(`{"content":[`+strings.Join(otherBlocks, ",")+`],"role":"user"}`), 0))
	}
	return messages
}

// resultDigest hashes a tool result without the id of its call.
func resultDigest(v gjson.Result) uint64 {
	var members []string
	for key, member := range v.ForEach {
		if !strings.HasSuffix(key.Str, "_id") {
			members = append(members, key.Raw+":"+member.Raw)
		}
	}
	return inputDigest(Tool, gjson.Parse("{"+strings.Join(members, ",")+"}"), 0)
}

// Said returns the text of an assistant message, followed by the arguments of its tool calls.
func (m *Message) Said() string {
	text := strings.TrimSpace(m.assistant.text)
	for _, args := range m.assistant.callArgs {
		text += "\n" + CanonicalJSON(cmp.Or(args, "{}"))
	}
	return text
}

// Calls returns the ids of the tool calls in an assistant message.
func (m *Message) Calls() []string { return m.assistant.callIDs }
