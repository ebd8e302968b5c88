package wire

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/reprise-sim/reprise/internal/base/files/jsondepth"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/keepalive"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// Failure describes why a call failed.
type Failure struct {
	Kind   metrics.Reason
	Status int    // HTTP status or in-stream error code; 0 if none
	Detail string // one-line message from the server or the OS
	// RetryAfter is the delay that the server requested, or 0.
	RetryAfter time.Duration
}

func (f *Failure) Error() string {
	if f.Status > 0 {
		return fmt.Sprintf("%s: %d: %s", f.Kind, f.Status, f.Detail)
	}
	return fmt.Sprintf("%s: %s", f.Kind, f.Detail)
}

// Line makes untrusted text safe to print: one line, without control characters, and truncated.
func Line(text string) string {
	const maxRunes = 500
	text = strings.Join(
		strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }),
		" ",
	)
	return human.Truncate(text, maxRunes)
}

// maxErrorBytes limits how much of an error body is read.
const maxErrorBytes = 1 << 16

// responseFailure converts a non-200 response to a Failure.
func responseFailure(ctx context.Context, r *http.Response) *Failure {
	text, err := io.ReadAll(io.LimitReader(r.Body, maxErrorBytes))
	if err != nil {
		return networkFailure(ctx, err, metrics.BrokenStream, r.StatusCode)
	}
	f := statusFailure(r.StatusCode, errorMessageIn(text))
	if to := redirectTarget(r); to != "" {
		f.Detail = "moved to " + to
	}
	f.RetryAfter = requestedWait(r.Header, text)
	return f
}

// requestedWait returns the delay that a refusal asks for, or 0. Gemini has it only in its body, as a
// google.rpc.RetryInfo, and its OpenAI-compatible endpoint puts that body into a list.
func requestedWait(header http.Header, body []byte) time.Duration {
	if wait := keepalive.RetryAfter(header, time.Now()); wait > 0 || !jsondepth.OK(body) {
		return wait
	}

	for _, path := range []string{"error.details.#.retryDelay", "0.error.details.#.retryDelay"} {
		if wait, err := time.ParseDuration(laxjson.Get(body, path+"|0").Str); err == nil {
			return max(0, wait)
		}
	}
	return 0
}

// errorMessageIn returns the message in an error body, or the whole body if its format is unknown.
func errorMessageIn(text []byte) string {
	if inList := laxjson.Get(text, "0.error.message").Str; inList != "" { // Gemini
		return inList
	}

	var m message
	if m.parse(text) != nil {
		return string(bytes.TrimSpace(text))
	}
	if inner := m.failure(0); inner != nil {
		return inner.Detail
	}
	return cmp.Or(string(m.Detail), m.Message, string(text))
}

// networkFailure classifies a network error. It uses kind unless the cause is a timeout, a
// cancellation or a client resource limit.
func networkFailure(ctx context.Context, err error, kind metrics.Reason, status int) *Failure {
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errStalled):
		kind, err = metrics.Stalled, cause
	case errors.Is(cause, errTimedOut):
		kind, err = metrics.TimedOut, cause
	case cause != nil:
		kind, err = metrics.Interrupted, cause
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE),
		errors.Is(err, syscall.EADDRNOTAVAIL) && !strings.Contains(err.Error(), "[::1]"):
		// EADDRNOTAVAIL means that no local port is free, except for ::1, where it means that IPv6 is unavailable.
		kind = metrics.ClientLimit
	}
	return &Failure{Kind: kind, Status: status, Detail: fmt.Sprint(err)}
}

// serverError is an error object. Some servers send a plain string instead.
type serverError struct {
	Message string
	Type    string
	Code    flexibleCode
}

// UnmarshalJSON implements [json.Unmarshaler].
func (e *serverError) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '"' {
		return json.Unmarshal(b, &e.Message)
	}
	var object struct {
		Message string       `json:"message"`
		Type    string       `json:"type"`
		Code    flexibleCode `json:"code"`
	}
	err := json.Unmarshal(b, &object)
	*e = serverError(object)
	return err
}

// flexibleCode is a status code sent as a number or a string, or 0 if it is not numeric.
type flexibleCode int

// UnmarshalJSON implements [json.Unmarshaler].
func (c *flexibleCode) UnmarshalJSON(b []byte) error {
	n, err := strconv.Atoi(string(bytes.Trim(b, `"`)))
	if err != nil {
		n = 0
	}
	*c = flexibleCode(n)
	return nil
}

// stringOrRawJSON decodes a JSON string, and keeps any other value as raw JSON.
type stringOrRawJSON string

// UnmarshalJSON implements [json.Unmarshaler].
func (s *stringOrRawJSON) UnmarshalJSON(b []byte) error {
	var text string
	if json.Unmarshal(b, &text) != nil {
		text = string(b)
	}
	*s = stringOrRawJSON(text)
	return nil
}

// failure returns the error in a message, or nil. The message's own code overrides the HTTP status.
func (m *message) failure(status int) *Failure {
	e := m.Error
	if e == nil && m.Object == "error" {
		e = &serverError{m.Message, m.Type, m.Code}
	}
	if e == nil {
		return nil
	}

	if e.Code >= 400 {
		status = int(e.Code)
	}
	text := e.Message
	if text == "" {
		text = e.Type
	}
	return statusFailure(status, text)
}

// statusFailure classifies a status as a refusal (below 500) or a server error.
func statusFailure(status int, text string) *Failure {
	f := &Failure{Kind: metrics.ServerError, Status: status, Detail: text}
	if status < 500 {
		f.Kind = metrics.ServerRefused
	}
	if f.Detail == "" {
		f.Detail = "no reason given"
	}
	return f
}
