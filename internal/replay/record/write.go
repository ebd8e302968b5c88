package record

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// writeToJournal appends a finished call to the journal, with only the tokens, messages and experts that no earlier
// call has. It then learns from the response what the server supports, and queues a lookup if token ids are missing.
func (c *call) writeToJournal() {
	if c.reservedBytes+len(c.body) > largeCallBytes {
		c.recorder.largeCallMu.Lock()
		defer c.recorder.largeCallMu.Unlock()
	}

	c.parseBuffered()
	entry := c.journalEntry()
	ids := c.observedIDs(entry)
	if !c.recorder.opts.Redact {
		entry.Error = c.reply.Message
		if len(c.tape.Pieces) > 0 || c.tape.Retry != (journal.Retry{}) {
			entry.Tape = &c.tape
		}
	}

	deltas := c.recorder.deltas
	if c.request != nil {
		ids.images = deltas.trackImages(c.request, c.reply)
		entry.Images, entry.ImageTokens = int32(len(ids.images.Digests)), ids.images.Tokens
	}
	entry.IDs = deltas.encodeIDs(&ids)
	if c.request != nil && !c.tooLarge {
		c.recorder.journal.Hide(c.request.Secrets()...)
		deltas.encodeHistory(entry, c.request, c.reply)
	}

	promptTokens := max(int(entry.Input), len(ids.input))
	outputTokens := cmp.Or(len(ids.output), int(entry.Output))
	stored, expertPrefix := c.storeExperts(deltas.storedExpertPrefix(entry.IDs), promptTokens, outputTokens)
	entry.Experts = stored

	// The secrets are registered again, because the journal remembers only the latest ones.
	c.recorder.journal.Hide(c.secrets...)
	written := c.recorder.appendEntry(&journal.Entry{Call: entry})
	if written {
		deltas.indexCall(entry, &ids, c.reply, expertPrefix)
	}
	c.addToCounts(entry, ids)

	// A complete response shows that the server is up, which kind it is, and that it accepts the added fields.
	if entry.Outcome == journal.Done {
		c.recorder.serverSurvey.retryIfWasDown()

		// Choices is 0 for a request with a single choice.
		if accepted := c.reply.Accepted; accepted != nil && entry.Output > 0 && entry.Choices == 0 {
			c.recorder.draftCounts.add(draftreuse.Count{Accepted: int64(*accepted), Outputs: int64(entry.Output)})
		}

		if d := c.reply.From; d != nil {
			c.recorder.serverDialect.Store(d)
		} else {
			c.recorder.serverDialect.CompareAndSwap(nil, dialect.OpenAI)
		}

		for _, added := range []*addedFields{c.addedFields, c.addedUsage} {
			if added != nil {
				c.recorder.acceptedByFieldSet.LoadOrStore(added.fieldSet, true)
			}
		}
		if c.addedFields != nil && c.gatewayDropsChunks && !c.reply.HasIDs() {
			c.recorder.logOnce(dialect.LossyAdvice)
		}
	}

	// A cancelled call counts as answered if some of its content arrived.
	answered := entry.Outcome == journal.Done || (entry.Outcome == journal.Cancelled && entry.FirstMs != nil)
	request := c.request
	hasOnePrompt := request != nil && !request.Broken && !request.Batched
	wantsIDs := !ids.isComplete() && c.recorder.opts.IDs != IDsAnswer
	if written && answered && wantsIDs && hasOnePrompt && !c.isStillInBackground(entry) {
		c.recorder.idResolver.enqueue(newIDLookup(c, entry, ids))
	} else if reason := c.lossReason(entry, ids); reason != "" {
		c.recorder.logLostCall(reason)
	}
}

// noTokenCountsReason is why a call without usage and without token ids is not in the trace.
const noTokenCountsReason = "its response has no token counts; turn off the client's streaming or let it send stream_options.include_usage (stream_usage=True in LangChain, includeUsage in Vercel's AI SDK) and read each stream to its end, or name a --tokenizer"

// lossReason says why the trace cannot have an answered call that gets no lookup, or returns "".
func (c *call) lossReason(entry *journal.Call, ids tokenIDs) string {
	switch {
	case entry.Status == 0 || entry.Status >= http.StatusBadRequest:
		return ""
	case entry.Reason == journal.TooLarge:
		return "it is too large; --max-call-mib raises the limit"
	case entry.Reason == journal.Unsupported:
		return c.unsupportedReason()
	case entry.Reason == journal.Unreadable:
		return "its response cannot be decoded"
	case entry.Outcome != journal.Done:
		return ""
	case entry.Batched:
		return "it has several prompts, which a trace cannot hold; send one in each request"
	case c.isStillInBackground(entry):
		return "it runs in the background, so its response has no output yet; let the client leave out the field background"
	case ids.lacksLength(entry.Input, entry.Output):
		return noTokenCountsReason
	}
	return ""
}

// isStillInBackground reports whether the server has only accepted a call, whose output the client fetches later.
func (c *call) isStillInBackground(entry *journal.Call) bool {
	return c.request != nil && c.request.IsBackground && entry.Output < 0 && entry.FirstMs == nil
}

// unsupportedReason names the way in which a call passed unrecorded, and how to avoid it.
func (c *call) unsupportedReason() string {
	switch {
	case c.status == http.StatusSwitchingProtocols:
		return "a WebSocket to " + c.path + " is not recorded, and counts as one lost call however many it carries; " +
			"let the agent use its HTTP transport"
	case strings.HasSuffix(c.path, wire.CompactPath):
		return c.path + " is not recorded; let the agent summarize its history with an ordinary call"
	}
	return c.path + " is not recorded; let the client call /v1/completions or /v1/chat/completions"
}

// lacksLength reports whether the prompt or the output has neither ids nor a count from the server.
func (i *tokenIDs) lacksLength(inputTokens, outputTokens int32) bool {
	return (i.inputFrom == "" && inputTokens < 0) || (i.outputFrom == "" && outputTokens < 0)
}

// journalEntry returns the call's journal entry, without ids or text.
func (c *call) journalEntry() *journal.Call {
	reply := c.reply
	entry := &journal.Call{
		Seq:       c.seq,
		API:       string(c.api),
		AzurePath: strings.HasPrefix(c.path, "/openai/"),
		Who:       c.identity,
		Retry:     c.attempt,
		Model:     reply.Model,
		StartMs:   c.startMs,
		EndMs:     max(c.lastByteMs, c.startMs),
		Status:    c.status,
		Response:  reply.ID,
		Finish:    reply.Finish,
		Input:     reply.PromptTokens,
		Output:    reply.OutputTokens,
		Cached:    reply.Cached,
		ChunkMs:   reply.ChunkMs,
		ChunkIDs:  reply.IDsByChunk(),
		Metrics:   reply.Metrics,
		Corrected: reply.Corrected,
		Hidden:    reply.Hidden(),

		// LiteLLM may have dropped ids, and without a count the loss would go unnoticed.
		Unchecked: c.gatewayDropsChunks && reply.HasIDs() && reply.OutputTokens < 0,
	}

	if c.lastByteMs == 0 { // no response; the call ended when the client disconnected
		entry.EndMs = c.recorder.nowMs()
	}
	if ms := reply.FirstMs(); !math.IsNaN(ms) {
		entry.FirstMs = &ms
	}

	if c.isStream {
		entry.Shape = reply.Shape()
	}

	entry.Outcome, entry.Reason = c.outcome()
	if request := c.request; request != nil {
		c.addRequest(entry, request)
	}
	return entry
}

func (c *call) addRequest(entry *journal.Call, request *wire.Request) {
	if request.Model != "" {
		entry.Model = request.Model
	}
	entry.Stream = request.Stream
	entry.Batched = request.Batched
	entry.Body = request.Digest
	if request.Choices != 1 {
		entry.Choices = request.Choices
	}

	entry.Who.Previous = request.Previous
	entry.Who.Conversation = request.Conversation
	if entry.Who.Session == "" && request.Session != "" {
		entry.Who.Session, entry.Who.From = request.Session, request.Field
	}

	entry.SamplingVersion = wire.SamplingVersion
	entry.Sampling, entry.Other = request.Sampling, request.Other
	if c.recorder.opts.Redact {
		entry.Sampling, entry.Other = wire.RedactSampling(request.Sampling, &c.recorder.cacheSalts), nil
	}
}

// outcome classifies how the call ended.
func (c *call) outcome() (outcome, reason string) {
	switch reply := c.reply; {
	case c.panicked.Load():
		return journal.Failed, journal.Fault
	case c.isUnsupported:
		return journal.Failed, journal.Unsupported
	case c.tooLarge:
		return journal.Failed, journal.TooLarge
	case c.abortReason != "":
		return journal.Failed, c.abortReason
	case c.status >= http.StatusBadRequest:
		return journal.Failed, "status"
	case reply.Failure != "":
		return journal.Failed, reply.Failure
	case reply.Ended:
		return journal.Done, ""
	case c.reachedEOF: // the body ended, but the response was not complete
		return journal.Failed, "broken_off"
	}
	return journal.Cancelled, ""
}

// observedIDs returns the ids in the request and response, unless they contradict the server's counts.
func (c *call) observedIDs(entry *journal.Call) (ids tokenIDs) {
	reply := c.reply
	switch {
	case entry.Batched:
		return ids
	case reply.PromptIDs != nil:
		ids.input, ids.inputFrom = reply.PromptIDs, journal.FromServer
	case c.request != nil && c.request.IDs != nil:
		ids.input, ids.inputFrom = c.request.IDs, journal.FromClient
	}
	if reply.HasIDs() {
		ids.output, ids.outputFrom = reply.OutputIDs, journal.FromServer
	}

	if entry.Input >= 0 && ids.inputFrom != "" && len(ids.input) != int(entry.Input) {
		ids.input, ids.inputFrom = nil, ""
	}

	// Choices is 0 for a single choice. With several, the count covers all of them and cannot check the first one's
	// ids.
	if entry.Output >= 0 && entry.Choices == 0 && ids.outputFrom != "" && len(ids.output) != int(entry.Output) {
		ids.output, ids.outputFrom = nil, ""
	}
	return ids
}

func (c *call) addToCounts(entry *journal.Call, ids tokenIDs) {
	c.recorder.updateCounts(func(counts *Counts) {
		counts.Calls++
		switch {
		case c.tooLarge:
			counts.TooLarge++
		case entry.Outcome == journal.Failed:
			counts.Failed++
		case entry.Outcome == journal.Cancelled:
			counts.Cancelled++
		}
		if ids.isComplete() {
			counts.WithIDs++
		}
		counts.PromptIDs += len(ids.input)
		counts.OutputIDs += len(ids.output)
	})
}

func (r *Recorder) upstreamURL(path string) *url.URL { return r.opts.Upstream.JoinPath(path) }
