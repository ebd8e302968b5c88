package record

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
)

// llamaLookup finds a call's ids on llama.cpp, whose /apply-template turns a conversation into text and
// whose /tokenize takes only text (see its server's README).
type llamaLookup struct {
	tokenizers *tokenizers
	lookup     *idLookup
}

// promptIDs returns the ids of the prompt, or nil.
func (l llamaLookup) promptIDs() []uint32 {
	request := wire.TokenizePrompt(l.lookup.API, l.lookup.Body, false)
	switch {
	case request == nil:
		return nil
	case l.lookup.API == wire.Completions:
		return l.tokenize(gjson.GetBytes(request, "prompt").Str, true)
	case l.lookup.API == wire.Chat: // any of its fields may reach the template
		request = l.lookup.Body
	}
	return l.tokenize(l.render(request), true)
}

// yieldReadings yields the readings of a complete response. It returns false as soon as yield does.
func (l llamaLookup) yieldReadings(yield func(outputReading) bool) bool {
	lookup := l.lookup
	if lookup.OutputTokens < 0 {
		return true
	}
	if lookup.API == wire.Completions {
		return yield(l.read(lookup.Text, l.endOfText()))
	}

	endToken := l.endOfTurn()
	if !lookup.replyHas("tool_calls") && !yield(l.read(lookup.Text, endToken)) {
		return false
	}
	if endToken == "" {
		return true
	}

	// The text alone does not match, as with tool calls or reasoning. Render the conversation with the response, and
	// cut out what lies between the prompt and the end token.
	prompt := l.render(wire.TokenizePrompt(lookup.API, lookup.Body, false))
	for _, reply := range lookup.Replies {
		withReply := wire.TokenizeWithReply(lookup.API, lookup.Body, reply, false)
		for _, request := range [][]byte{wire.WithToolResult(withReply), withReply} {
			text, extendsPrompt := strings.CutPrefix(l.render(request), prompt)
			text, _, _ = strings.Cut(text, endToken)
			if extendsPrompt && !yield(l.read(text, endToken)) {
				return false
			}
		}
	}
	return true
}

// read tokenizes an output's text with each ending that it may have had: the end token, a stop string, or none at the
// token limit.
func (l llamaLookup) read(text, endToken string) (reading outputReading) {
	lookup := l.lookup
	var endings []string
	if endToken != "" && !lookup.AtLimit && !lookup.AtStop {
		endings = append(endings, endToken)
	}
	endings = append(endings, lookup.Stops...)
	if lookup.AtLimit || lookup.API == wire.Responses { // that API does not report an end at the token limit
		endings = append(endings, "")
	}

	for _, ending := range endings {
		reading.add(l.tokenizeContinuation(text+ending), journal.FromTokenize)
	}
	return reading
}

// endOfText returns the model's EOS token if an end token can have stopped a completion, or "". A model may have several
// end tokens, and the response does not say which came. Any will do, since the last token never enters the model.
func (l llamaLookup) endOfText() string {
	if l.lookup.AtLimit {
		return ""
	}
	if cached, ok := l.tokenizers.eosByModel.Load(l.lookup.Model); ok {
		return cached.(string)
	}

	eos := laxjson.Get(l.tokenizers.send(l.lookup, http.MethodGet, "/props", nil), "eos_token").Str
	if eos != "" {
		l.tokenizers.eosByModel.Store(l.lookup.Model, eos)
	}
	return eos
}

// endOfTurn returns the special token with which the template ends a response, or "". It renders a sample conversation
// and takes the first token after the response. That token is special if the same text is tokenized differently with
// parse_special turned off.
func (l llamaLookup) endOfTurn() string {
	const turns = `[{"role":"user","content":"a"},{"role":"assistant","content":"REPLY"},{"role":"user","content":"b"}]`
	_, after, _ := strings.Cut(
		l.postJSON(templatePath, map[string]any{"messages": json.RawMessage(turns)}).Get("prompt").Str,
		"REPLY",
	)

	firstPiece := func(special bool) string {
		request := map[string]any{"content": strings.TrimSpace(after), "with_pieces": true, "parse_special": special}
		return l.postJSON(tokenizePath, request).Get("tokens.0.piece").Str
	}
	if end := firstPiece(true); end != firstPiece(false) {
		return end
	}
	return ""
}

// tokenizeContinuation tokenizes a text that follows a prompt. A SentencePiece vocabulary would put a space before the
// text. To avoid that, the text is tokenized behind a control character, which merges with nothing and is then cut off.
func (l llamaLookup) tokenizeContinuation(text string) []uint32 {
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
	return wire.ParseTokenIDs([]byte(l.postJSON(tokenizePath,
		map[string]any{"content": text, "add_special": addSpecial}).Raw))
}

// render returns the text of a chat request, or "".
func (l llamaLookup) render(request []byte) string {
	return laxjson.Get(l.tokenizers.post(l.lookup, templatePath, request), "prompt").Str
}

func (l llamaLookup) postJSON(path string, request map[string]any) gjson.Result {
	request["model"] = l.lookup.Model
	body, _ := json.Marshal(request) // its members are valid
	return laxjson.Parse(l.tokenizers.post(l.lookup, path, body))
}
