// Package gateway puts a proxy before a test's server, which hides features as real gateways do.
package gateway

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// Kind says what a gateway passes on. No kind lets a client force tokens.
type Kind string

// The kinds of gateway.
const (
	WithIDs   Kind = "ids"         // completions that take and return token ids
	NoIDsBack Kind = "no ids back" // completions that take ids, but return only text
	TextOnly  Kind = "text"        // completions that take and return only text
	ChatOnly  Kind = "chat"        // chat completions, and no other path
)

// Start returns the URL of a gateway that lasts as long as the test.
func Start(t *testing.T, kind Kind, serverURL string) string {
	server, err := url.Parse(serverURL)
	expect.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorLog = log.New(io.Discard, "", 0) // a client may leave at any time

	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := kind.filter(r); status != http.StatusOK {
			http.Error(w, http.StatusText(status), status)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	return gateway.URL
}

// filter removes the fields that a gateway does not pass on, or returns the status with which it refuses the request.
func (k Kind) filter(r *http.Request) (status int) {
	offeredPath := "/v1/completions"
	if k == ChatOnly {
		offeredPath = "/v1/chat/completions"
	} else if r.Method == http.MethodGet {
		return http.StatusOK
	}
	if r.URL.Path != offeredPath {
		return http.StatusNotFound
	}

	var fields map[string]json.RawMessage
	text, _ := io.ReadAll(r.Body) // a cut body is invalid JSON
	if json.Unmarshal(text, &fields) != nil || (k == TextOnly && bytes.HasPrefix(fields["prompt"], []byte("["))) {
		return http.StatusBadRequest
	}
	delete(fields, "vllm_xargs")
	delete(fields, "custom_params")
	if k != WithIDs {
		delete(fields, "return_token_ids")
	}

	body, _ := json.Marshal(fields) // they were just parsed
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	return http.StatusOK
}
