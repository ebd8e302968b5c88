package record

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

const (
	// tokenizePath is the endpoint that tokenizes a text or conversation.
	tokenizePath = "/tokenize"
	// renderPath is the suffix of endpoints that return an API request's prompt ids.
	renderPath = "/render"
	// templatePath is llama.cpp's endpoint that applies the chat template.
	templatePath = "/apply-template"
	// tokenizeTimeout bounds each such request.
	tokenizeTimeout = 30 * time.Second
)

// tokenizers finds the token ids of a finished call whose response had none, with the server's endpoints or the local
// tokenizer. Tokenizing a text need not give the ids that the model saw, so they must match the server's counts.
type tokenizers struct {
	r       *Recorder
	sources sync.Map // server endpoints, by path
	endings sync.Map // tokens that the template appends to a response, by model
	eos     sync.Map // the text of llama.cpp's EOS token, by model
}

// any reports whether any tokenizer is available.
func (t *tokenizers) any() bool {
	return !t.lacks(tokenizePath) || t.r.opts.Tokenizer != nil
}

// lacks reports whether a server endpoint is unavailable or disabled.
func (t *tokenizers) lacks(path string) bool {
	return t.r.opts.IDs == IDsLocal || !t.source(path).available(time.Now())
}

func (t *tokenizers) source(path string) *source {
	s, _ := t.sources.LoadOrStore(path, &source{})
	return s.(*source)
}

// agrees reports whether ids is non-empty and matches the server's count, if there is one.
func agrees(ids []uint32, count int32) bool {
	return len(ids) > 0 && (count < 0 || len(ids) == int(count))
}

// prompt finds a prompt's ids by rendering the original request, or else by tokenizing its chat form.
func (t *tokenizers) prompt(c *lookup) (ids []uint32, from string) {
	if t.r.opts.IDs != IDsLocal && t.r.server.read(t.r.ctx, describeTimeout).renders[c.API] {
		if ids := t.fromServer(c, c.Path+renderPath, c.Body); ids != nil {
			return ids, journal.FromRender
		}
	}
	if t.asksLlamaCpp() {
		if ids := (llamaLookup{t, c}).prompt(); agrees(ids, c.PromptTokens) {
			return ids, journal.FromTokenize
		}
	}
	return t.conversation(c, func(systemFirst bool) []byte { return wire.TokenizePrompt(c.API, c.Body, systemFirst) })
}

// asksLlamaCpp reports whether the server's tokenizer is llama.cpp's.
func (t *tokenizers) asksLlamaCpp() bool { return t.r.speaks.Load() == dialect.LlamaCpp }

// conversation tokenizes a conversation. If that fails for Anthropic's API, it retries with the
// system messages first, which some templates require.
func (t *tokenizers) conversation(c *lookup, request func(systemFirst bool) []byte) (ids []uint32, from string) {
	body := request(false)
	ids, from = t.tokens(c, body)
	if ids != nil || c.API != wire.Messages {
		return ids, from
	}
	if other := request(true); !bytes.Equal(other, body) {
		return t.tokens(c, other)
	}
	return nil, ""
}

// output finds a response's ids, which must match the server's count if there is one. It first tokenizes the whole
// conversation with the response and cuts the response out, which includes the end token. Failing that, it tokenizes
// the response's text alone.
func (t *tokenizers) output(c *lookup, prompt []uint32) (ids []uint32, from string) {
	if t.asksLlamaCpp() {
		if ids := (llamaLookup{t, c}).output(); ids != nil {
			return ids, journal.FromTokenize
		}
	}
	for _, message := range c.Replies {
		if prompt == nil {
			break
		}
		whole, from := t.conversation(c, func(systemFirst bool) []byte { return wire.TokenizeWhole(c.API, c.Body, message, systemFirst) })
		if ids := extractOutput(whole, prompt, t.ending(c), c.AtLimit); agrees(ids, c.OutputTokens) {
			return ids, from
		}
	}
	if c.Text == "" {
		return nil, ""
	}
	if text, from := t.tokens(c, wire.TokenizeText(c.Model, c.Text)); agrees(text, c.OutputTokens) {
		return text, from
	}
	return nil, ""
}

// extractOutput cuts the response out of whole, which is the prompt, the response and the ending that the chat template
// appends. The ending's first token is the end token, which the model generated unless it hit its token limit. The
// result is nil unless whole starts with prompt.
func extractOutput(whole, prompt, ending []uint32, atLimit bool) []uint32 {
	end := len(whole) - len(ending)
	if !atLimit {
		end += min(1, len(ending))
	}
	if end < len(prompt) || !slices.Equal(whole[:len(prompt)], prompt) {
		return nil
	}
	return whole[len(prompt):end]
}

// ending returns the tokens that a model's template appends to a response: the common suffix of two
// conversations with different responses.
func (t *tokenizers) ending(c *lookup) []uint32 {
	model := c.Model
	if known, ok := t.endings.Load(model); ok {
		return known.([]uint32)
	}
	one, _ := t.tokens(c, wire.TokenizeAnswer(model, "b"))
	other, _ := t.tokens(c, wire.TokenizeAnswer(model, "7"))
	n := 0
	for n < min(len(one), len(other)) && one[len(one)-1-n] == other[len(other)-1-n] {
		n++
	}
	ending := one[len(one)-n:]
	if one != nil && other != nil {
		t.endings.Store(model, ending)
	}
	return ending
}

// tokens tries the server's /tokenize, then the local tokenizer, and returns the source used.
func (t *tokenizers) tokens(c *lookup, body []byte) (ids []uint32, from string) {
	if body == nil {
		return nil, ""
	}
	if ids := t.fromServer(c, tokenizePath, body); ids != nil {
		return ids, journal.FromTokenize
	}
	if m := t.r.opts.Tokenizer; m != nil {
		return localTokens(m, body), journal.FromLocal
	}
	return nil, ""
}

// fromServer requests ids in vLLM's way. It returns nil on failure.
func (t *tokenizers) fromServer(c *lookup, path string, body []byte) []uint32 {
	if t.asksLlamaCpp() {
		return nil
	}
	ids := wire.Tokens(t.post(c, path, body))
	if ids != nil && len(ids) == 0 { // the server reads other fields, and finds nothing to tokenize
		t.observe(path, http.StatusNoContent)
		return nil
	}
	return ids
}

// post sends a lookup, unless it has no body.
func (t *tokenizers) post(c *lookup, path string, body []byte) []byte {
	if body == nil {
		return nil
	}
	return t.send(c, http.MethodPost, path, body)
}

// send sends a lookup with the client's credentials, and returns the response or nil.
func (t *tokenizers) send(c *lookup, method, path string, body []byte) []byte {
	if t.lacks(path) {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.r.ctx, tokenizeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, t.r.upstream(path).String(), bytes.NewReader(body))
	if err != nil {
		return nil
	}
	maps.Copy(req.Header, c.header)
	authorize(req.Header, t.r.opts.Upstream)
	req.Header.Set("Content-Type", "application/json")
	resp, err := t.r.opts.Transport.RoundTrip(req)
	if err != nil {
		if t.r.ctx.Err() == nil {
			t.observe(path, 0)
		}
		return nil
	}
	defer resp.Body.Close()
	t.observe(path, resp.StatusCode)
	if resp.StatusCode != http.StatusOK {
		return nil
	}
	answer, err := io.ReadAll(io.LimitReader(resp.Body, int64(t.r.opts.MaxCallBytes)))
	if err != nil {
		return nil
	}
	return answer
}

// observe records a status, and logs once if /tokenize gives no ids. A failing render path is not
// logged, since /tokenize replaces it.
func (t *tokenizers) observe(path string, status int) {
	refusal := t.source(path).observe(status, time.Now())
	if refusal == "" || path != tokenizePath && path != templatePath {
		return
	}
	instead := "calls whose responses have no token ids keep their lengths only, if they have counts (--tokenizer gives them ids)"
	if t.r.opts.Tokenizer != nil {
		instead = "missing token ids come from the local tokenizer"
	}
	t.r.opts.Log(fmt.Sprintf("the server's %s %s: %s", path, refusal, instead))
}
