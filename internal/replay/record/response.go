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

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/sse"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/cassette"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// wrapResponse records the status and headers, and returns a body that is parsed as it is read.
func (c *call) wrapResponse(resp *http.Response) io.ReadCloser {
	c.status = resp.StatusCode
	c.pendingChunk, c.eventParser = copyBuffers.Get()[:0], sseParsers.Get().(*sse.Parser)
	c.isStream = isStream(resp)
	c.gatewayDropsChunks = c.isStream && resp.Header.Get(dialect.LossyHeader) != ""
	c.encoding = contentEncoding(resp.Header)
	c.tape.Type = resp.Header.Get("Content-Type")
	c.tape.Retry = parseRetryHeaders(resp)

	if !c.isStream && resp.ContentLength > int64(c.recorder.opts.MaxCallBytes) {
		c.markTooLarge()
	}

	body := &tappedBody{
		body:           resp.Body,
		call:           c,
		ctx:            resp.Request.Context(),
		remainingBytes: resp.ContentLength,
	}
	// SGLang returns ids in an extra event. If only the recorder asked for them, the client must not see that event.
	canFilter := c.encoding == "" && resp.ContentLength < 0
	c.hidesIDEvent = c.isStream && canFilter && c.addedFields.causesIDEvent()
	c.eventForTape = c.newEventEditor()
	if c.hidesIDEvent || (canFilter && c.addedUsage != nil) {
		return readCloser{&eventFilter{in: bufio.NewReaderSize(body, bufferSize), forClient: c.newEventEditor()}, body}
	}
	return body
}

func isStream(resp *http.Response) bool {
	return strings.HasPrefix(strings.ToLower(resp.Header.Get("Content-Type")), "text/event-stream")
}

// tappedBody is a response body that the recorder inspects on its way to the client.
type tappedBody struct {
	body           io.ReadCloser
	call           *call
	ctx            context.Context
	remainingBytes int64 // remaining Content-Length; negative if unknown
	hasEnded       bool
}

// Read forwards the next chunk and parses the previous one, which the client already has, so parsing delays no chunk.
// Only the last chunk is held until the call is in the journal, so a call that the client has in full survives a kill.
func (b *tappedBody) Read(p []byte) (int, error) {
	c := b.call
	c.parsePending()
	c.clientWatch.setMayBeFinished(c.isFinished())

	n, err := b.body.Read(p)
	if n > 0 {
		c.clientWatch.setMayBeFinished(true)
		if !c.outlivesClient() {
			c.pendingChunkMs = c.recorder.nowMs()
		}
		c.pendingChunk = append(c.pendingChunk[:0], p[:n]...)
	}

	// The last byte of a Content-Length ends the body, even if EOF would only come with the next read.
	b.remainingBytes -= int64(n)
	if b.remainingBytes == 0 && err == nil {
		err = io.EOF
	}
	if err == nil {
		return n, nil
	}

	c.parsePending()
	switch {
	case errors.Is(err, io.EOF):
		c.reachedEOF = true
	case b.ctx.Err() == nil && !c.outlivesClient():
		c.abortReason = "broken_off"
	}
	b.hasEnded = true
	c.finish()
	return n, err
}

// Close first reads the rest of a finished response. The proxy closes a body before its end only if it can no longer
// write to the client.
func (b *tappedBody) Close() error {
	c := b.call
	c.parsePending()
	if !b.hasEnded && c.isFinished() {
		c.clientWatch.noteDeparture()
		_, _ = io.Copy(io.Discard, b) // Read ends the call after an error too
	}
	return b.body.Close()
}

// releaseBuffers frees the response buffers once the call has ended.
func (c *call) releaseBuffers() {
	if c.eventParser != nil {
		c.eventParser.Reset()
		sseParsers.Put(c.eventParser)
		copyBuffers.Put(c.pendingChunk[:bufferSize])
	}

	c.eventParser = nil
	c.pendingChunk = nil
	c.bufferedBody = nil
	c.tape = journal.Tape{}
	c.recorder.memoryBudget.reserve(-c.reservedBytes - max(0, c.inflatedBytes))
}

// parsePending parses the most recently forwarded bytes.
func (c *call) parsePending() {
	if len(c.pendingChunk) == 0 {
		return
	}
	c.lastByteMs = c.pendingChunkMs
	c.guard(func() { c.consumeChunk(c.pendingChunk) })
	c.pendingChunk = c.pendingChunk[:0]
}

// consumeChunk parses or buffers part of the response.
func (c *call) consumeChunk(chunk []byte) {
	size := c.reservedBytes + len(chunk)
	switch {
	case c.tooLarge:
		return
	case c.isStream && c.encoding == "":
		c.eventParser.Write(chunk, c.handleEvent)
		size = c.eventParser.Buffered() + c.reply.Size() + c.tape.Size()
		if size > c.recorder.opts.MaxCallBytes { // a long stream's tape far exceeds its text, so drop only the tape
			size -= c.tape.Size()
			c.tapeDropped, c.tape = true, journal.Tape{}
		}
	default:
		c.bufferedBody = append(c.bufferedBody, bytes.Clone(chunk))
	}

	if !c.recorder.resizeReservation(&c.reservedBytes, size) {
		c.markTooLarge()
	}
}

// handleEvent parses a stream event, and adds to the tape what the client sees of it.
func (c *call) handleEvent(name, data []byte) {
	if c.outlivesClient() && isErrorObject(data) {
		return
	}

	c.reply.Event(data, c.lastByteMs)
	data, isVisible := c.eventForTape(data)
	if !isVisible {
		return
	}
	if data, ok := c.forTape(data); ok {
		c.tape.Add(c.lastByteMs, cassette.EncodeEvent(name, data))
	}
}

// forTape returns data as it is stored on the tape, the response's copy for playback. ok is false if there is no tape.
func (c *call) forTape(data []byte) (trimmed []byte, ok bool) {
	if c.tapeDropped || c.recorder.opts.Redact {
		return nil, false
	}

	trimmed = c.withoutLongIDLists(data)
	if len(trimmed) > largeCallBytes {
		c.tapeDropped, c.tape = true, journal.Tape{}
	}
	return trimmed, !c.tapeDropped
}

// withoutLongIDLists replaces long lists of token and expert ids with null if the recorder added fields to ask for
// them. Such lists would repeat the whole context in every call's tape.
func (c *call) withoutLongIDLists(data []byte) []byte {
	const minListBytes = 16 << 10
	for _, path := range []string{
		"prompt_token_ids", "choices.0.prompt_token_ids", "choices.0.routed_experts", dialect.Extension,
	} {
		if len(data) < minListBytes || c.addedFields == nil {
			break
		}
		if v := laxjson.Get(data, path); len(v.Raw) >= minListBytes && v.Index > 0 {
			data = slices.Concat(data[:v.Index], []byte("null"), data[v.Index+len(v.Raw):])
		}
	}
	return data
}

// parseBuffered parses a non-streaming or compressed response once it is complete. All chunks of a
// compressed stream get its end time.
func (c *call) parseBuffered() {
	if c.inflatedBytes < 0 { // the decompressed request was too large
		c.markTooLarge()
	}

	if len(c.bufferedBody) > 0 {
		text, err := decompress(bytes.Join(c.bufferedBody, nil), c.encoding, c.recorder.opts.MaxCallBytes)
		c.bufferedBody = nil
		switch {
		case errors.Is(err, errTooLarge):
			c.markTooLarge()
		case err != nil:
			c.reply.Fail(journal.Unreadable, "the response cannot be decoded: "+err.Error())
		case c.isStream:
			c.eventParser.Write(text, c.handleEvent)
		default:
			c.reply.Whole(text, c.lastByteMs)
			if text, ok := c.forTape(text); ok {
				c.tape.Add(c.lastByteMs, text)
			}
		}
	}

	// A stream may end without the empty line after its last event.
	if c.isStream && c.reachedEOF {
		c.eventParser.Flush(func(name, data []byte) {
			if string(data) == "[DONE]" || json.Valid(data) { // else it was cut off
				c.handleEvent(name, data)
			}
		})
	}

	// A finish reason marks the response as complete; many servers send no [DONE].
	c.reply.Ended = c.reply.Ended || c.reply.Finish != ""
}
