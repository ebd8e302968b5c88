package record

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// fallbackTransport handles a server's rejection of the fields that the recorder added to ask for token ids
// (call.addedFields), so that the client does not see it. It sends the request again, with other fields or as the
// client wrote it.
type fallbackTransport struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (f fallbackTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := f.next.RoundTrip(req)
	c := callFromContext(req.Context())
	if err != nil || c == nil || c.addedFields == nil {
		return resp, err
	}

	resend := func(rejection []byte) (*http.Response, error) { return f.resend(c, req, rejection) }
	return orFallback(resp, c.addedFields.acceptedBefore, c.addedFields.mayBeRejection, resend)
}

type (
	// rejectionTest reports whether a response with this status and first text may reject added fields.
	rejectionTest func(status int, text []byte) bool
	// resender sends a request again, after the server has rejected its added fields with this text.
	resender func(rejection []byte) (*http.Response, error)
)

// orFallback returns resp, or the response to a second request if resp may reject the added fields. A rejection may
// also come with status 200, as a short body or as the first event of a stream, so successful responses are inspected
// too until the server has accepted the fields once.
func orFallback(resp *http.Response, acceptedBefore bool, mayReject rejectionTest, resend resender) (*http.Response, error) {
	if resp.StatusCode < http.StatusBadRequest {
		const maxRejectionBytes = 1 << 10
		switch {
		case acceptedBefore:
			return resp, nil
		case resp.ContentLength < 0: // perhaps a stream, which must not be held back
			resp.Body = &fallbackStream{ReadCloser: resp.Body, mayReject: mayReject, resend: resend}
			return resp, nil
		case resp.ContentLength > maxRejectionBytes || isStream(resp):
			return resp, nil
		}
	}

	bodyStart, _ := io.ReadAll(io.LimitReader(resp.Body, bufferSize)) // an error recurs on the next read
	if mayReject(resp.StatusCode, bodyStart) {
		resp.Body.Close()
		return resend(bodyStart)
	}

	// The response is not a rejection, so the client also gets the bytes that were read here.
	resp.Body = readCloser{io.MultiReader(bytes.NewReader(bodyStart), resp.Body), resp.Body}
	return resp, nil
}

// mayBeRejection reports whether a response may be a rejection of the added fields.
func (a *addedFields) mayBeRejection(status int, body []byte) bool {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden,
		http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		if !a.acceptedBefore { // strict schemas and signed bodies reject the field without naming it
			return true
		}
	}
	return a.namedIn(body) && (status >= http.StatusBadRequest || isErrorObject(body))
}

func (a *addedFields) namedIn(text []byte) bool {
	return slices.ContainsFunc(a.names, func(field string) bool {
		return bytes.Contains(text, []byte(field))
	})
}

// isErrorObject reports whether a body or an event is an error.
func isErrorObject(text []byte) bool {
	return laxjson.Get(text, "error").Type != gjson.Null || laxjson.Get(text, "object").Str == "error"
}

// resend sends a rejected request again, with the next set of fields that was not rejected, or with none. The
// rejection's text may reveal the kind of server, and thus which fields to try. If the new request succeeds, later
// requests of this kind no longer get the rejected fields, unless the server has accepted them before.
func (f fallbackTransport) resend(c *call, req *http.Request, rejection []byte) (*http.Response, error) {
	added := c.addedFields
	req = req.Clone(req.Context())
	c.addedFields = nil
	c.rejectedFieldSets = append(c.rejectedFieldSets, added.fieldSet)

	for _, d := range dialect.All {
		if d.AskRefusal != "" && bytes.Contains(rejection, []byte(d.AskRefusal)) {
			c.recorder.serverDialect.Store(d)
		}
	}

	c.setBodyWithIDFields(req, added.originalBody)
	resp, err := f.RoundTrip(req)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		return resp, err
	}

	if _, known := c.recorder.acceptedByFieldSet.LoadOrStore(added.fieldSet, false); !known && c.addedFields == nil {
		c.recorder.opts.Log(fmt.Sprintf("the server refuses %s in %s requests with stream=%t: they pass unchanged",
			added.joinedNames, added.api, added.stream))
	}
	return resp, nil
}

// fallbackStream is a stream with status 200 whose first event may still reject the added fields.
type fallbackStream struct {
	io.ReadCloser
	mayReject rejectionTest
	resend    resender // nil after the first event
}

// Read passes the stream on. If its first event rejects the added fields, the client gets the response to a second
// request instead.
func (s *fallbackStream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	resend := s.resend
	if resend == nil || !bytes.ContainsRune(p[:n], '{') { // the first event has passed, or this is a keep-alive comment
		return n, err
	}

	s.resend = nil
	if !s.mayReject(http.StatusOK, p[:n]) {
		return n, err
	}

	resp, resendErr := resend(p[:n])
	if resendErr != nil {
		return n, err
	}
	if resp.StatusCode >= http.StatusBadRequest { // the client has status 200, and understands only the event
		resp.Body.Close()
		return n, err
	}

	s.Close()
	s.ReadCloser = resp.Body
	return s.Read(p)
}
