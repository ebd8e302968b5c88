package record

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/record/internal/cassette"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/sse"
)

// wrapResponse records the status and headers, and returns a body that is parsed as it is read.
func (c *call) wrapResponse(resp *http.Response) io.ReadCloser {
	c.status = resp.StatusCode
	c.pending, c.events = buffers.Get()[:0], parsers.Get().(*sse.Parser)
	c.stream = isStream(resp)
	c.lossy = c.stream && resp.Header.Get(dialect.LossyHeader) != "" // LiteLLM drops the chunks without text
	c.coding = codingOf(resp.Header)
	c.tape.Type = resp.Header.Get("Content-Type")
	c.tape.Retry = retryOf(resp)
	if !c.stream && resp.ContentLength > int64(c.r.opts.MaxCallBytes) {
		c.giveUp()
	}
	body := &tappedBody{body: resp.Body, call: c, ctx: resp.Request.Context(), left: resp.ContentLength}
	// SGLang returns ids in an extra event. If only the recorder asked for them, the client must not see that event.
	c.hides = c.stream && c.coding == "" && resp.ContentLength < 0 && c.added.causesEvent()
	if c.hides {
		return readCloser{&eventFilter{in: bufio.NewReader(body), removes: c.isExtension}, body}
	}
	return body
}

func isStream(resp *http.Response) bool {
	return strings.HasPrefix(strings.ToLower(resp.Header.Get("Content-Type")), "text/event-stream")
}

// tappedBody is a response body that the recorder inspects on its way to the client.
type tappedBody struct {
	body io.ReadCloser
	call *call
	ctx  context.Context
	left int64 // remaining Content-Length; negative if unknown
}

// Read forwards the next chunk and parses the previous one, which the client already has, so parsing delays no chunk.
// Only the last chunk is held until the call is in the journal, so a call that the client has in full survives a kill.
func (w *tappedBody) Read(p []byte) (int, error) {
	c := w.call
	c.parsePending()
	n, err := w.body.Read(p)
	if n > 0 {
		c.atMs = c.r.now()
		c.pending = append(c.pending[:0], p[:n]...)
	}
	w.left -= int64(n)
	if w.left == 0 && err == nil {
		err = io.EOF
	}
	if err == nil {
		return n, nil
	}
	c.parsePending()
	switch {
	case errors.Is(err, io.EOF):
		c.done = true
	case w.ctx.Err() == nil:
		c.broken = "broken_off"
	}
	c.finish()
	return n, err
}

func (w *tappedBody) Close() error { return w.body.Close() }

// release frees the response buffers once the call has ended.
func (c *call) release() {
	if c.events != nil {
		c.events.Reset()
		parsers.Put(c.events)
		buffers.Put(c.pending[:bufferSize])
	}
	c.events = nil
	c.pending = nil
	c.bufferedBody = nil
	c.tape = journal.Tape{}
	c.r.memory.take(-c.held - max(0, c.inflated))
}

// parsePending parses the most recently forwarded bytes.
func (c *call) parsePending() {
	if len(c.pending) == 0 {
		return
	}
	c.lastMs = c.atMs
	c.guard(func() { c.consume(c.pending) })
	c.pending = c.pending[:0]
}

// consume parses or buffers part of the response.
func (c *call) consume(piece []byte) {
	size := c.held + len(piece)
	switch {
	case c.tooBig:
		return
	case c.stream && c.coding == "":
		c.events.Write(piece, c.event)
		size = c.events.Buffered() + c.reply.Size() + c.tape.Size()
		if size > c.r.opts.MaxCallBytes { // a long stream's tape far exceeds its text, so drop only the tape
			size -= c.tape.Size()
			c.untaped, c.tape = true, journal.Tape{}
		}
	default:
		c.bufferedBody = append(c.bufferedBody, bytes.Clone(piece))
	}
	if !c.r.hold(&c.held, size) {
		c.giveUp()
	}
}

// event handles a stream event.
func (c *call) event(name, data []byte) {
	c.reply.Event(data, c.lastMs)
	if c.hides && c.isExtension(data) {
		return
	}
	if data, ok := c.forTape(data); ok {
		c.tape.Add(c.lastMs, cassette.Event(name, data))
	}
}

// forTape returns data as it is stored on the tape, the response's copy for playback. ok is false if there is no tape.
func (c *call) forTape(data []byte) (kept []byte, ok bool) {
	if c.untaped || c.r.opts.Redact {
		return nil, false
	}
	kept = c.trimmed(data)
	if len(kept) > largeCall {
		c.untaped, c.tape = true, journal.Tape{}
	}
	return kept, !c.untaped
}

// trimmed replaces long lists of token and expert ids with null if the recorder added fields to ask for them. Such
// lists would repeat the whole context in every call's tape.
func (c *call) trimmed(data []byte) []byte {
	const long = 16 << 10
	for _, path := range []string{"prompt_token_ids", "choices.0.prompt_token_ids", "choices.0.routed_experts", dialect.Extension} {
		if len(data) < long || c.added == nil {
			break
		}
		if v := gjson.GetBytes(data, path); len(v.Raw) >= long && v.Index > 0 {
			data = slices.Concat(data[:v.Index], []byte("null"), data[v.Index+len(v.Raw):])
		}
	}
	return data
}

// parseBuffered parses a non-streaming or compressed response once it is complete. All chunks of a
// compressed stream get its end time.
func (c *call) parseBuffered() {
	if c.inflated < 0 { // the decompressed request was too large
		c.giveUp()
	}
	if len(c.bufferedBody) > 0 {
		text, err := decoded(bytes.Join(c.bufferedBody, nil), c.coding, c.r.opts.MaxCallBytes)
		c.bufferedBody = nil
		switch {
		case errors.Is(err, errTooLarge):
			c.giveUp()
		case err != nil:
			c.reply.Fail(journal.Unreadable, "the response cannot be decoded: "+err.Error())
		case c.stream:
			c.events.Write(text, c.event)
		default:
			c.reply.Whole(text, c.lastMs)
			if text, ok := c.forTape(text); ok {
				c.tape.Add(c.lastMs, text)
			}
		}
	}
	if c.stream && c.done {
		c.events.Flush(func(name, data []byte) {
			if string(data) == "[DONE]" || json.Valid(data) { // else it was cut off
				c.event(name, data)
			}
		})
	}
	// A finish reason marks the response as complete; many servers send no [DONE].
	c.reply.Ended = c.reply.Ended || c.reply.Finish != ""
}
