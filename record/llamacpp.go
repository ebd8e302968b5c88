package record

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// llamaLookup finds a call's ids on llama.cpp, whose /apply-template turns a conversation into text and
// whose /tokenize takes only text (see its server's README).
type llamaLookup struct {
	server *tokenizers
	call   *lookup
}

// prompt returns the ids of the prompt, or nil.
func (l llamaLookup) prompt() []uint32 {
	request := wire.TokenizePrompt(l.call.API, l.call.Body, false)
	switch {
	case request == nil:
		return nil
	case l.call.API == wire.Completions:
		return l.tokenize(gjson.GetBytes(request, "prompt").Str, true)
	case l.call.API == wire.Chat: // any of its fields may reach the template
		request = l.call.Body
	}
	return l.tokenize(l.render(request), true)
}

// output returns the ids of a complete response if they match the server's count, or nil.
func (l llamaLookup) output() []uint32 {
	c := l.call
	if c.OutputTokens < 0 {
		return nil
	}
	if c.API == wire.Completions {
		return l.closed(c.Text, l.endOfText())
	}
	end := l.endOfTurn()
	if ids := l.closed(c.Text, end); ids != nil || end == "" {
		return ids
	}
	// The text alone does not match, as with tool calls or reasoning. Render the conversation with the response, and
	// cut out what lies between the prompt and the end token.
	prompt := l.render(wire.TokenizePrompt(c.API, c.Body, false))
	for _, reply := range c.Replies {
		whole := wire.TokenizeWhole(c.API, c.Body, reply, false)
		for _, request := range [][]byte{wire.WithToolResult(whole), whole} {
			text, continues := strings.CutPrefix(l.render(request), prompt)
			text, _, _ = strings.Cut(text, end)
			if ids := l.closed(text, end); continues && ids != nil {
				return ids
			}
		}
	}
	return nil
}

// closed returns the ids of an output's text, followed by the end token if the model generated one. It returns nil
// unless their number matches the server's count.
func (l llamaLookup) closed(text, end string) []uint32 {
	c := l.call
	mayBeCut := c.AtLimit || c.API == wire.Responses // that API does not report an end at the token limit
	if ids := l.continuation(text); mayBeCut && agrees(ids, c.OutputTokens) {
		return ids
	}
	if c.AtLimit || end == "" || l.mayEndInStopWord(end) {
		return nil
	}
	if ids := l.continuation(text + end); agrees(ids, c.OutputTokens) {
		return ids
	}
	return nil
}

// mayEndInStopWord reports whether the request has a stop word of one token. Such a token is counted but missing from
// the text, just like the end token, so the output's last id would be unknown.
func (l llamaLookup) mayEndInStopWord(end string) bool {
	words := gjson.GetBytes(l.call.Body, "[stop,stop_sequences]|@flatten").Array()
	return slices.ContainsFunc(words, func(word gjson.Result) bool { return word.Str != end && len(l.continuation(word.Str)) == 1 })
}

// endOfText returns the model's EOS token if only an end token can have stopped a completion, or "". A model may have
// several end tokens, and the response does not say which came. Any will do, since the last token never enters the
// model.
func (l llamaLookup) endOfText() string {
	if l.call.AtLimit || len(gjson.GetBytes(l.call.Body, "stop").Array()) > 0 {
		return ""
	}
	if known, ok := l.server.eos.Load(l.call.Model); ok {
		return known.(string)
	}
	eos := gjson.GetBytes(l.server.send(l.call, http.MethodGet, "/props", nil), "eos_token").Str
	if eos != "" {
		l.server.eos.Store(l.call.Model, eos)
	}
	return eos
}

// endOfTurn returns the special token with which the template ends a response, or "". It renders a sample conversation
// and takes the first token after the response. That token is special if it differs with parse_special turned off.
func (l llamaLookup) endOfTurn() string {
	const turns = `[{"role":"user","content":"a"},{"role":"assistant","content":"REPLY"},{"role":"user","content":"b"}]`
	_, after, _ := strings.Cut(l.ask(templatePath, map[string]any{"messages": json.RawMessage(turns)}).Get("prompt").Str, "REPLY")
	firstPiece := func(special bool) string {
		request := map[string]any{"content": strings.TrimSpace(after), "with_pieces": true, "parse_special": special}
		return l.ask(tokenizePath, request).Get("tokens.0.piece").Str
	}
	if end := firstPiece(true); end != firstPiece(false) {
		return end
	}
	return ""
}

// continuation tokenizes a text that follows a prompt. A SentencePiece vocabulary would put a space before the text. To
// avoid that, the text is tokenized behind a control character, which merges with nothing and is then cut off.
func (l llamaLookup) continuation(text string) []uint32 {
	const guard = "\x01"
	before := l.tokenize(guard, false)
	if addsSpace := len(before) > 1; !addsSpace {
		return l.tokenize(text, false)
	}
	ids := l.tokenize(guard+text, false)
	return ids[min(len(before), len(ids)):]
}

func (l llamaLookup) tokenize(text string, addSpecial bool) []uint32 {
	if text == "" {
		return nil
	}
	return wire.Tokens([]byte(l.ask(tokenizePath, map[string]any{"content": text, "add_special": addSpecial}).Raw))
}

// render returns the text of a chat request, or "".
func (l llamaLookup) render(request []byte) string {
	return gjson.GetBytes(l.server.post(l.call, templatePath, request), "prompt").Str
}

func (l llamaLookup) ask(path string, request map[string]any) gjson.Result {
	request["model"] = l.call.Model
	body, _ := json.Marshal(request) // its members are valid
	return gjson.ParseBytes(l.server.post(l.call, path, body))
}
