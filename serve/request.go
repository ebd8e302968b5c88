package serve

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// reader parses a request into one call per choice and returns the dialect of the response. It
// stores the fields that the choices share in c.
type reader func(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError)

// generation returns the handler of an endpoint that generates tokens.
func (s *Server) generation(m errorFormat, read reader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{}
		var calls []*call
		var d dialect
		body, f := bodyOf(w, r)
		if f == nil {
			calls, d, f = read(c, r, body)
		}
		if f != nil {
			reject(w, f, m, bool(c.Stream))
			return
		}
		s.serve(w, r, calls, d)
	}
}

// jsonHandler returns the handler of an endpoint that does not generate.
func jsonHandler(m errorFormat, answer func(body []byte) (any, *apiError)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var v any
		body, f := bodyOf(w, r)
		if f == nil {
			v, f = answer(body)
		}
		if f != nil {
			f.write(w, m)
			return
		}
		send(w, v)
	}
}

// maxBody is the largest request, in bytes: a million ids take about 7 MB.
const maxBody = 64 << 20

// bodyOf reads a request body and checks its media type, size and encoding.
func bodyOf(w http.ResponseWriter, r *http.Request) ([]byte, *apiError) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return nil, malformed("", "Unsupported Media Type: Only 'application/json' is allowed")
	}
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		f := refuse("", "The request is larger than %d bytes", large.Limit)
		f.Code = http.StatusRequestEntityTooLarge
		return nil, f
	case err != nil:
		return nil, refuse("", "The request cannot be read: %v", err)
	case !utf8.Valid(text):
		return nil, malformed("", "The request is not UTF-8")
	case string(bytes.TrimSpace(text)) == "null":
		return nil, malformed("", "The request must be an object, but is a JSON null.")
	}
	return text, nil
}

// parse decodes a request body.
func parse(body []byte, into any) *apiError {
	var known *apiError
	var wrong *json.UnmarshalTypeError
	switch err := jsonfield.Unmarshal(body, into); {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return known
	case errors.As(err, &wrong) && wrong.Field == "":
		return malformed("", "The request must be an object, but is a JSON %s.", wrong.Value)
	case errors.As(err, &wrong):
		return malformed(wrong.Field, "%s must be %s, but is a JSON %s.", wrong.Field, jsonType(wrong.Type), wrong.Value)
	case json.Valid(body):
		return malformed("", "The request is invalid: %s", usererr.Of(err).OneLine())
	default:
		return malformed("", "The request is not JSON: %v", err)
	}
}

// send sends a value as JSON.
func send(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.Encode(v) // fails only if the client disconnected
}
