package record

import (
	"net/http"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// usageTransport asks for the token counts of a stream that would have none. Many clients do not ask, and LangChain
// stops asking once OPENAI_BASE_URL is set. If the server may have rejected the question, the request is sent again
// without it.
type usageTransport struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (u usageTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	c := callFromContext(req.Context())
	if c == nil {
		return u.next.RoundTrip(req)
	}

	var bodyWithUsage []byte
	c.addedUsage, bodyWithUsage = c.askForUsage(req)
	if c.addedUsage == nil {
		return u.next.RoundTrip(req)
	}

	asking := req.Clone(req.Context())
	setBody(asking, bodyWithUsage)
	resp, err := u.sendForPlainStream(asking)
	if err != nil {
		return nil, err
	}

	status := resp.StatusCode
	return orFallback(resp, c.addedUsage.acceptedBefore, c.mayRejectUsage, func(rejection []byte) (*http.Response, error) {
		return u.resend(c, req, status, rejection)
	})
}

// sendForPlainStream sends a request. It strips a stream of its length and its compression, because events can be
// removed only from a stream that has neither.
func (u usageTransport) sendForPlainStream(req *http.Request) (*http.Response, error) {
	resp, err := u.next.RoundTrip(req)
	if err != nil || !isStream(resp) {
		return resp, err
	}

	resp.ContentLength = -1
	resp.Header.Del("Content-Length")
	if decoder, err := newDecoder(resp.Body, contentEncoding(resp.Header), DefaultMaxCallBytes); err == nil {
		resp.Body = decodedBody{decoder, resp.Body}
		resp.Header.Del("Content-Encoding")
	}
	return resp, nil
}

// resend sends a request without the question for usage, after a response with this status and text. If that helps, and
// the first response blamed the request, later calls to the model do not ask.
func (u usageTransport) resend(c *call, req *http.Request, status int, rejection []byte) (*http.Response, error) {
	added := c.addedUsage
	c.addedUsage = nil
	resp, err := u.sendForPlainStream(req)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		return resp, err
	}

	isClientError := status >= http.StatusBadRequest && status < http.StatusInternalServerError
	if !isClientError && !added.namedIn(rejection) {
		return resp, nil // the server may only have failed by chance
	}
	if _, known := c.recorder.acceptedByFieldSet.LoadOrStore(added.fieldSet, false); !known {
		c.recorder.opts.Log("the server refuses " + wire.StreamOptions + ", so the recorder stops asking it for token counts")
	}
	return resp, nil
}

// askForUsage returns the request's body with stream_options.include_usage, or nil if the call must not or need not ask.
func (c *call) askForUsage(req *http.Request) (added *addedFields, newBody []byte) {
	r := c.recorder
	hasOption := c.api == wire.Chat || c.api == wire.Completions
	if !hasOption || c.forwardedBody == nil || !c.mayChangeBody(req) {
		return nil, nil
	}

	// Token ids and llama.cpp's timings give the lengths too. If asked, vLLM and llama.cpp would move other members of
	// their last chunk into the event that the client must not see.
	kind := requestKind{api: c.api, stream: true}
	getsIDs := c.addedFields != nil && r.capabilities.get(req.Context(), 0).idFieldsByKind[kind] != nil
	if getsIDs || r.serverDialect.Load() == dialect.LlamaCpp {
		return nil, nil
	}

	newBody = wire.WithUsageOption(c.forwardedBody)
	if newBody == nil {
		return nil, nil
	}

	// A gateway may have another provider behind each model.
	fields := fieldSet{requestKind: kind, joinedNames: wire.StreamOptions, model: laxjson.Get(newBody, "model").Str}
	accepted, tried := r.acceptedByFieldSet.Load(fields)
	if tried && !accepted.(bool) {
		return nil, nil
	}

	names := []string{wire.StreamOptions, wire.IncludeUsage}
	return &addedFields{fieldSet: fields, names: names, acceptedBefore: tried}, newBody
}

// mayRejectUsage reports whether a response, or the first event of a stream, may reject the question for usage. Servers
// do so with many statuses, and some blame another field.
//
// An error that names the question's field always counts, and one that names only another added field never does. Of
// the rest, status 400 or 422 counts. Any other status counts only until the model has answered such a call, and never
// if it means a busy server.
func (c *call) mayRejectUsage(status int, text []byte) bool {
	busyStatuses := []int{
		http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}

	switch {
	case status < http.StatusBadRequest && !isErrorObject(text):
		return false
	case c.addedUsage.namedIn(text):
		return true
	case c.addedFields != nil && c.addedFields.namedIn(text): // fallbackTransport takes those back
		return false
	case status == http.StatusBadRequest, status == http.StatusUnprocessableEntity:
		return true
	}
	return !c.addedUsage.acceptedBefore && !slices.Contains(busyStatuses, status)
}
