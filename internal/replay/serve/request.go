package serve

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// requestParser parses a request into one call per choice and returns the format of the response. It
// stores the fields that the choices share in c.
type requestParser func(c *call, r *http.Request, body []byte) ([]*call, responseFormat, *apiError)

func (s *Server) generationHandler(errFormat errorFormat, parse requestParser) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{}
		calls, format, apiErr := s.readCalls(w, r, c, parse)
		if apiErr != nil {
			rejectRequest(w, apiErr, errFormat, bool(c.Stream))
			return
		}

		s.serveCalls(w, r, calls, format)
	}
}

// readCalls reads the body of a request, and gives it to its parser.
func (s *Server) readCalls(
	w http.ResponseWriter, r *http.Request, c *call, parse requestParser,
) ([]*call, responseFormat, *apiError) {
	body, apiErr := readBody(w, r)
	if apiErr == nil {
		c.loraPath, apiErr = s.readLoRAPath(body)
	}
	if apiErr != nil {
		return nil, nil, apiErr
	}
	return parse(c, r, body)
}

// jsonHandler returns the handler of an endpoint that does not generate.
func jsonHandler(format errorFormat, answer func(body []byte) (any, *apiError)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var v any
		body, apiErr := readBody(w, r)
		if apiErr == nil {
			v, apiErr = answer(body)
		}
		if apiErr != nil {
			apiErr.write(w, format)
			return
		}
		sendJSON(w, v)
	}
}

// maxBodyBytes limits the size of a request. A million token ids take about 7 MB.
const maxBodyBytes = 64 << 20

// readBody reads a request body and checks its media type, size and encoding.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, *apiError) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return nil, schemaError("", "Unsupported Media Type: Only 'application/json' is allowed")
	}

	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	tooLarge, isTooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case isTooLarge:
		apiErr := badRequest("", "The request is larger than %d bytes", tooLarge.Limit)
		apiErr.Code = http.StatusRequestEntityTooLarge
		return nil, apiErr
	case err != nil:
		return nil, badRequest("", "The request cannot be read: %v", err)
	case !utf8.Valid(text):
		return nil, schemaError("", "The request is not UTF-8")
	case string(bytes.TrimSpace(text)) == "null":
		return nil, schemaError("", "The request must be an object, but is a JSON null.")
	}
	return text, nil
}

func parseBody(body []byte, into any) *apiError {
	err := jsonfield.Unmarshal(body, into)
	apiErr, isAPIErr := errors.AsType[*apiError](err)
	typeErr, isTypeErr := errors.AsType[*json.UnmarshalTypeError](err)

	switch {
	case err == nil:
		return nil
	case isAPIErr:
		return apiErr
	case isTypeErr && typeErr.Field == "":
		return schemaError("", "The request must be an object, but is a JSON %s.", typeErr.Value)
	case isTypeErr:
		return schemaError(typeErr.Field, "%s must be %s, but is a JSON %s.",
			typeErr.Field, jsonType(typeErr.Type), typeErr.Value)
	case json.Valid(body):
		return schemaError("", "The request is invalid: %s", usererr.Of(err).OneLine())
	default:
		return schemaError("", "The request is not JSON: %v", err)
	}
}

func sendJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.Encode(v) // fails only if the client disconnected
}
