package record

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// fallback is a transport that hides from the client when a server rejects the fields that the recorder added to ask
// for token ids (call.added). It sends the request again, with other fields or as the client wrote it.
type fallback struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper]. A refusal may also come with status 200, as a short body or as the first
// event of a stream, so successful responses are inspected too until the server has accepted the fields once.
func (f fallback) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := f.next.RoundTrip(req)
	c := callOf(req.Context())
	if err != nil || c == nil || c.added == nil {
		return resp, err
	}
	if resp.StatusCode < http.StatusBadRequest {
		const longestRefusal = 1 << 10
		switch {
		case c.added.proven: // the server has accepted these fields before
			return resp, nil
		case resp.ContentLength < 0: // perhaps a stream, which must not be held back
			resend := func() (*http.Response, error) { return f.resend(c, req, nil) }
			resp.Body = &trial{ReadCloser: resp.Body, added: c.added, resend: resend}
			return resp, nil
		case resp.ContentLength > longestRefusal || isStream(resp):
			return resp, nil
		}
	}
	reason, _ := io.ReadAll(io.LimitReader(resp.Body, bufferSize)) // an error recurs on the next read
	if c.added.refused(resp.StatusCode, reason) {
		resp.Body.Close()
		return f.resend(c, req, reason)
	}
	resp.Body = readCloser{io.MultiReader(bytes.NewReader(reason), resp.Body), resp.Body}
	return resp, nil
}

// refused reports whether a response may be a rejection of the added field.
func (a *addition) refused(status int, body []byte) bool {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden,
		http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		if !a.proven { // strict schemas and signed bodies refuse the field without naming it
			return true
		}
	}
	return a.namedInError(body) || status >= http.StatusBadRequest && a.namedIn(body)
}

// namedIn reports whether a text names one of the added fields.
func (a *addition) namedIn(text []byte) bool {
	return slices.ContainsFunc(a.fields, func(field string) bool { return bytes.Contains(text, []byte(field)) })
}

// namedInError reports whether a body or an event is an error about the added fields.
func (a *addition) namedInError(text []byte) bool {
	return a.namedIn(text) && (gjson.GetBytes(text, "error").Type != gjson.Null || gjson.GetBytes(text, "object").Str == "error")
}

// resend sends a refused request again. If the refusal's text reveals the kind of server, the request gets that
// server's fields; otherwise it gets the next set that was not refused, or none. If the new request succeeds, later
// requests of this kind no longer get the refused fields.
func (f fallback) resend(c *call, req *http.Request, reason []byte) (*http.Response, error) {
	added := c.added
	req = req.Clone(req.Context())
	c.added = nil
	c.refused = append(c.refused, added.ask)
	for _, d := range dialect.All {
		if d.AskRefusal != "" && bytes.Contains(reason, []byte(d.AskRefusal)) {
			c.r.speaks.Store(d)
		}
	}
	setBody(req, c.requestIDs(req, added.original))
	resp, err := f.RoundTrip(req)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		return resp, err
	}
	if _, known := c.r.accepts.LoadOrStore(added.ask, false); !known && c.added == nil {
		c.r.opts.Log(fmt.Sprintf("the server refuses %s in %s requests with stream=%t: they pass unchanged", added.names, added.api, added.stream))
	}
	return resp, nil
}

// trial is a stream with status 200 whose first event may still reject the field.
type trial struct {
	io.ReadCloser
	added  *addition
	resend func() (*http.Response, error) // nil after the first event
}

// Read passes the stream on. If its first event rejects the added fields, the client gets the response to a second
// request instead.
func (t *trial) Read(p []byte) (int, error) {
	n, err := t.ReadCloser.Read(p)
	resend := t.resend
	if resend == nil || !bytes.ContainsRune(p[:n], '{') { // a keep-alive comment
		return n, err
	}
	t.resend = nil
	if !t.added.namedInError(p[:n]) {
		return n, err
	}
	resp, failed := resend()
	if failed != nil {
		return n, err
	}
	t.Close()
	t.ReadCloser = resp.Body
	return t.Read(p)
}
