package retokenize

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tokenize/translate"
)

// conversation is the field `messages` of a call.
type conversation struct {
	API      string            `json:"api"`
	Extends  string            `json:"extends"` // the call whose first Keep messages come first
	Keep     int               `json:"keep"`
	Previous string            `json:"previous"` // earlier call whose stored conversation the server prepended
	System   []json.RawMessage `json:"system"`   // nil inherits from the extended call, as does Tools
	Tools    []json.RawMessage `json:"tools"`
	Messages []json.RawMessage `json:"messages"`
	Prompt   string            `json:"prompt"`
	Reply    json.RawMessage   `json:"reply"`
	Hidden   int32             `json:"hidden_reasoning"` // reasoning tokens of the reply whose text is missing

	// chat and chatTools are the whole conversation and its tools, in the format of OpenAI's chat API.
	chat            []json.RawMessage
	chatTools       json.RawMessage
	filledReasoning *filledReasoning // the reasoning that was made up for its answers
}

// readConversation reconstructs a call's whole conversation. earlier holds the previous calls'
// conversations. systemFirst moves later system messages of Anthropic's API to the front.
func readConversation(n *trace.Node, earlier map[string]*conversation, systemFirst bool) (*conversation, error) {
	conv := &conversation{}
	if n.Details != nil && len(n.Details.Messages) > 0 {
		var dst any = conv
		if gjson.ParseBytes(n.Details.Messages).IsArray() {
			dst = &conv.Messages
		}
		if json.Unmarshal(n.Details.Messages, dst) != nil {
			return nil, usererr.New("messages is neither a list nor an object as reprise record writes it")
		}
	}

	if err := conv.extend(earlier[conv.Extends]); err != nil {
		return nil, err
	}
	if len(conv.Messages) == 0 && conv.Prompt == "" {
		return nil, usererr.New("the call has no messages").
			Remedy("Use a trace with text: a chat log, a trajectory or a recording without --redact.")
	}

	if err := conv.translateToChat(systemFirst); err != nil || conv.Previous == "" {
		return conv, err
	}

	// The server prepended the previous call's conversation and reply, so do the same here.
	previous := earlier[conv.Previous]
	if previous == nil || previous.Reply == nil {
		return nil, usererr.Invalid("messages.previous", conv.Previous, "an earlier call of the task with text")
	}
	numSystem, numPreviousSystem := numLeadingSystem(conv.chat), numLeadingSystem(previous.chat)
	system := conv.chat[:numSystem]
	if conv.API == "messages" { // unlike a stored response, Anthropic's thread keeps its system prompt and tools
		if numSystem == 0 {
			system = previous.chat[:numPreviousSystem]
		}
		if conv.chatTools == nil {
			conv.chatTools = previous.chatTools
		}
	}
	conv.chat = slices.Concat(
		system,
		previous.chat[numPreviousSystem:],
		[]json.RawMessage{previous.Reply},
		conv.chat[numSystem:],
	)
	return conv, nil
}

// numLeadingSystem returns 1 if a chat starts with a system message, else 0.
func numLeadingSystem(chat []json.RawMessage) int {
	if len(chat) > 0 && gjson.GetBytes(chat[0], "role").Str == "system" {
		return 1
	}
	return 0
}

// extend prepends the kept messages of parent, and inherits its system prompt and tools.
func (c *conversation) extend(parent *conversation) error {
	switch {
	case c.Extends == "":
		return nil
	case parent == nil:
		return usererr.Invalid("messages.extends", c.Extends, "an earlier call of the task with text")
	case c.Keep < 0 || c.Keep > len(parent.Messages):
		return usererr.Invalid("messages.keep", c.Keep,
			fmt.Sprintf("from 0 to %d, the number of messages in call %s", len(parent.Messages), c.Extends))
	}

	c.Messages = slices.Concat(parent.Messages[:c.Keep], c.Messages)
	c.filledReasoning = parent.filledReasoning
	if c.System == nil {
		c.System = parent.System
	}
	if c.Tools == nil {
		c.Tools = parent.Tools
	}
	return nil
}

// translateToChat sets c.chat and c.chatTools. See [readConversation] for systemFirst.
func (c *conversation) translateToChat(systemFirst bool) (err error) {
	messages, systemField := slices.Concat(c.System, c.Messages), json.RawMessage("null")
	if c.API != "messages" && c.API != "responses" {
		c.chat = messages
		if len(c.Tools) > 0 {
			c.chatTools = jsonArray(c.Tools)
		}
		return nil
	}

	// A system prompt that is not a message object was a separate field in the request.
	if len(c.System) > 0 && !gjson.ParseBytes(messages[0]).IsObject() {
		systemField, messages = messages[0], messages[1:]
	}

	var chat *translate.Chat
	if c.API == "messages" {
		var request translate.Messages
		err = json.Unmarshal(
			fmt.Appendf(nil, `{"system":%s,"messages":%s,"tools":%s}`,
				systemField, withoutRedactedThinking(jsonArray(messages)), jsonArray(convertTools(c.Tools, withSchema))),
			&request,
		)
		if err == nil {
			chat, err = request.Chat(systemFirst)
		}
	} else {
		var request translate.Responses
		err = json.Unmarshal(
			fmt.Appendf(nil, `{"instructions":%s,"input":%s,"tools":%s}`,
				systemField, jsonArray(inputItems(messages)), jsonArray(convertTools(c.Tools, withoutGrammar))),
			&request,
		)
		if err == nil {
			chat, err = request.Chat()
		}
	}
	if err != nil {
		return err
	}

	if len(c.Tools) > 0 {
		c.chatTools = chat.Tools
	}
	return json.Unmarshal(chat.Messages, &c.chat)
}

// inputItems returns the input items of a Responses API request. It flattens the lists in which a recording
// groups each response's items, and keeps only the place and the summary of encrypted reasoning.
func inputItems(messages []json.RawMessage) (input []json.RawMessage) {
	for _, m := range messages {
		for _, item := range gjson.ParseBytes(m).Array() {
			switch {
			case item.Type == gjson.String:
				input = append(input, []byte(`{"role":"user","content":`+item.Raw+"}"))
			case item.Get("encrypted_content").Str == "":
				input = append(input, []byte(item.Raw))
			case item.Get("type").Str == "reasoning":
				input = append(input, withField([]byte(item.Raw), "encrypted_content", ""))
			}
		}
	}
	return input
}

// withoutRedactedThinking turns Anthropic's blocks of encrypted reasoning into empty ones, which keep their place.
func withoutRedactedThinking(messages json.RawMessage) json.RawMessage {
	return bytes.ReplaceAll(messages, []byte(`"redacted_thinking"`), []byte(`"thinking"`))
}

// convertTools applies convert to each tool, since hosted APIs accept definitions that a local server would reject.
func convertTools(tools []json.RawMessage, convert func(json.RawMessage) json.RawMessage) []json.RawMessage {
	converted := make([]json.RawMessage, len(tools))
	for i, tool := range tools {
		converted[i] = convert(tool)
	}
	return converted
}

// withSchema gives an empty schema to a tool that Anthropic defines itself.
func withSchema(tool json.RawMessage) json.RawMessage {
	if gjson.GetBytes(tool, "input_schema").Exists() {
		return tool
	}
	return withField(tool, "input_schema", struct{}{})
}

// withoutGrammar moves the grammar of a custom tool, such as Codex's apply_patch, into its description.
func withoutGrammar(tool json.RawMessage) json.RawMessage {
	grammar := gjson.GetBytes(tool, "format.definition").Str
	if grammar == "" {
		return tool
	}
	return withField(withField(tool, "format", nil),
		"description", gjson.GetBytes(tool, "description").Str+"\n"+grammar)
}

// withField returns a copy of object with the field name set to v. Any other JSON value is returned unchanged.
func withField(object json.RawMessage, name string, v any) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil || members == nil {
		return object
	}

	members[name], _ = json.Marshal(v) // callers pass strings and empty values
	text, _ := json.Marshal(members)   // it was read from JSON
	return text
}

func jsonArray(values []json.RawMessage) json.RawMessage {
	numBytes := len("[]")
	for _, v := range values {
		numBytes += len(v) + len(",")
	}

	text := append(make([]byte, 0, numBytes), '[')
	for i, v := range values {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, v...)
	}
	return append(text, ']')
}
