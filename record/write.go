package record

import (
	"cmp"
	"math"
	"net/http"
	"net/url"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// write appends a finished call to the journal, with only the tokens, messages and experts that no earlier call has. It
// then learns from the response what the server supports, and queues a lookup if token ids are missing.
func (c *call) write() {
	if c.held+len(c.body) > largeCall {
		c.r.large.Lock()
		defer c.r.large.Unlock()
	}
	c.parseBuffered()
	e := c.entry()
	found := c.returned(e) // the token ids that came with the request or the response
	if !c.r.opts.Redact {
		e.Error = c.reply.Message
		if len(c.tape.Pieces) > 0 || c.tape.Retry != (journal.Retry{}) {
			e.Tape = &c.tape
		}
	}
	k := c.r.deltas
	if c.request != nil {
		found.images = k.imagesOf(c.request, c.reply)
		e.Images, e.ImageTokens = int32(len(found.images.Digests)), found.images.Tokens
	}
	e.IDs = k.ids(&found)
	if c.request != nil && !c.tooBig {
		c.r.journal.Hide(c.request.Secrets()...)
		e.Talk = k.talk(c.request, c.reply)
	}
	promptTokens := max(int(e.Input), len(found.input))
	outputTokens := cmp.Or(len(found.output), int(e.Output))
	stored, routed := c.experts(k.routes(e.IDs), promptTokens, outputTokens)
	e.Experts = stored
	c.r.journal.Hide(c.secrets...) // again, since the journal remembers only the latest secrets
	written := c.r.append(&journal.Entry{Call: e})
	if written {
		k.learn(e, &found, c.reply, routed)
	}
	c.tally(e, found)
	// A complete response shows that the server is up, which kind it is, and that it accepts the added fields.
	if e.Outcome == journal.Done {
		c.r.survey.serverIsUp()
		if accepted := c.reply.Accepted; accepted != nil && e.Output > 0 && e.Choices == 0 {
			c.r.drafts.add(draftreuse.Count{Accepted: int64(*accepted), Outputs: int64(e.Output)})
		}
		if d := c.reply.From; d != nil {
			c.r.speaks.Store(d)
		} else {
			c.r.speaks.CompareAndSwap(nil, dialect.OpenAI)
		}
		if c.added != nil {
			c.r.accepts.LoadOrStore(c.added.ask, true)
		}
		if c.added != nil && c.lossy && !c.reply.HasIDs() {
			c.r.dropLogged.Do(func() { c.r.opts.Log(dialect.LossyAdvice) })
		}
	}
	answered := e.Outcome == journal.Done || e.Outcome == journal.Cancelled && e.FirstMs != nil
	q := c.request
	hasOnePrompt := q != nil && !q.Broken && !q.Batched
	wantsIDs := !found.whole() && c.r.opts.IDs != IDsAnswer
	if written && answered && wantsIDs && hasOnePrompt {
		c.r.ids.resolve(newLookup(c, e, found))
	} else if why := c.whyLost(e, found); why != "" {
		c.r.lose(why)
	}
}

// uncounted is why a call without usage and without token ids is not in the trace.
const uncounted = "its response has no token counts; turn off the client's streaming or let it send stream_options.include_usage (includeUsage in Vercel's AI SDK), or name a --tokenizer"

// whyLost says why the trace cannot have an answered call that gets no lookup, or returns "".
func (c *call) whyLost(e *journal.Call, found ids) string {
	switch {
	case e.Status == 0 || e.Status >= http.StatusBadRequest:
		return ""
	case e.Reason == journal.TooLarge:
		return "it is too large; --max-call-mib raises the limit"
	case e.Reason == journal.Unsupported:
		return c.path + " is not recorded; let the client call /v1/completions"
	case e.Reason == journal.Unreadable:
		return "its response cannot be decoded"
	case e.Outcome != journal.Done:
		return ""
	case e.Batched:
		return "it has several prompts, which a trace cannot hold; send one in each request"
	case found.lacksLength(e.Input, e.Output):
		return uncounted
	}
	return ""
}

// lacksLength reports whether neither the ids nor the server's counts give one of a call's lengths.
func (found *ids) lacksLength(input, output int32) bool {
	return found.inputFrom == "" && input < 0 || found.outputFrom == "" && output < 0
}

// entry returns the call's journal entry, without ids or text.
func (c *call) entry() *journal.Call {
	a := c.reply
	e := &journal.Call{
		Seq: c.seq, API: string(c.api), Who: c.who, Retry: c.retry, Model: a.Model,
		StartMs: c.startMs, EndMs: max(c.lastMs, c.startMs), Status: c.status,
		Response: a.ID, Finish: a.Finish, Input: a.PromptTokens, Output: a.OutputTokens, Cached: a.Cached,
		ChunkMs: a.ChunkMs, ChunkIDs: a.IDsByChunk(), Metrics: a.Metrics, Corrected: a.Corrected, Hidden: a.Hidden(),
		Unchecked: c.lossy && a.HasIDs() && a.OutputTokens < 0, // LiteLLM may have dropped ids, and no count would show it
	}
	if c.lastMs == 0 { // no response; the call ended when the client disconnected
		e.EndMs = c.r.now()
	}
	if ms := a.FirstMs(); !math.IsNaN(ms) {
		e.FirstMs = &ms
	}
	e.Outcome, e.Reason = c.outcome()
	if q := c.request; q != nil {
		c.addRequest(e, q)
	}
	return e
}

// addRequest copies the request's fields to an entry.
func (c *call) addRequest(e *journal.Call, q *wire.Request) {
	if q.Model != "" {
		e.Model = q.Model
	}
	e.Stream = q.Stream
	e.Batched = q.Batched
	e.Body = q.Digest
	if q.Choices != 1 {
		e.Choices = q.Choices
	}
	e.Who.Previous = q.Previous
	e.Who.Conversation = q.Conversation
	if e.Who.Session == "" && q.Session != "" {
		e.Who.Session, e.Who.From = q.Session, q.Field
	}
	e.SamplingVersion = wire.SamplingVersion
	e.Sampling, e.Other = q.Sampling, q.Other
	if c.r.opts.Redact {
		e.Sampling, e.Other = wire.RedactSampling(q.Sampling, &c.r.cacheSalts), nil
	}
}

// outcome classifies how the call ended.
func (c *call) outcome() (outcome, reason string) {
	switch a := c.reply; {
	case c.fault.Load():
		return journal.Failed, journal.Fault
	case wire.Unsupported(http.MethodPost, c.path):
		return journal.Failed, journal.Unsupported
	case c.tooBig:
		return journal.Failed, journal.TooLarge
	case c.broken != "":
		return journal.Failed, c.broken
	case c.status >= http.StatusBadRequest:
		return journal.Failed, "status"
	case a.Failure != "":
		return journal.Failed, a.Failure
	case a.Ended:
		return journal.Done, ""
	case c.done: // the body ended, but the response was not complete
		return journal.Failed, "broken_off"
	}
	return journal.Cancelled, ""
}

// returned returns the ids in the request and response, unless they contradict the server's counts.
func (c *call) returned(e *journal.Call) (found ids) {
	a := c.reply
	switch {
	case e.Batched:
		return found
	case a.PromptIDs != nil:
		found.input, found.inputFrom = a.PromptIDs, journal.FromServer
	case c.request != nil && c.request.IDs != nil:
		found.input, found.inputFrom = c.request.IDs, journal.FromClient
	}
	if a.HasIDs() {
		found.output, found.outputFrom = a.OutputIDs, journal.FromServer
	}
	if e.Input >= 0 && found.inputFrom != "" && len(found.input) != int(e.Input) {
		found.input, found.inputFrom = nil, ""
	}
	// Choices is 0 for a single choice. With several, the count covers all of them and cannot check the first one's
	// ids.
	if e.Output >= 0 && e.Choices == 0 && found.outputFrom != "" && len(found.output) != int(e.Output) {
		found.output, found.outputFrom = nil, ""
	}
	return found
}

// tally counts a call that has ended.
func (c *call) tally(e *journal.Call, found ids) {
	c.r.count(func(n *Counts) {
		n.Calls++
		switch {
		case c.tooBig:
			n.TooLarge++
		case e.Outcome == journal.Failed:
			n.Failed++
		case e.Outcome == journal.Cancelled:
			n.Cancelled++
		}
		if found.whole() {
			n.WithIDs++
		}
		n.PromptIDs += len(found.input)
		n.OutputIDs += len(found.output)
	})
}

// upstream returns the server's URL for a path.
func (r *Recorder) upstream(path string) *url.URL { return r.opts.Upstream.JoinPath(path) }
