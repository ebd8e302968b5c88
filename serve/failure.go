package serve

import (
	"fmt"
	"net/http"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// apiError is an error response, in the shape that most of vLLM's APIs use.
type apiError struct {
	Message string  `json:"message"`
	Type    string  `json:"type"`
	Param   *string `json:"param"`
	Code    int     `json:"code"`

	// late is set if vLLM detects the error after starting a stream, and so sends it as an event.
	late bool
}

func (f *apiError) Error() string { return f.Message }

// refuse returns a 400 error for a field, or for the whole request if param is "".
func refuse(param, format string, args ...any) *apiError {
	f := &apiError{Message: fmt.Sprintf(format, args...), Type: "BadRequestError", Code: http.StatusBadRequest}
	if param != "" {
		f.Param = &param
	}
	return f
}

// malformed returns a schema validation error. vLLM reports these before any other.
func malformed(field, format string, args ...any) *apiError {
	f := refuse("", format, args...)
	f.Type = "Bad Request"
	if field != "" {
		field = "body." + field
		f.Param = &field
	}
	return f
}

// invalidValue says on one line that a field has an invalid value.
func invalidValue(field string, value any, valid string) string {
	return usererr.Invalid(field, value, valid).OneLine()
}

// later sets f.late and returns f.
func (f *apiError) later() *apiError {
	f.late = true
	return f
}

// unknownModel returns the 404 error for a model that is not served.
func unknownModel(name string) *apiError {
	param := "model"
	return &apiError{Message: fmt.Sprintf("The model `%s` does not exist.", name), Type: "NotFoundError", Param: &param, Code: http.StatusNotFound}
}

// outOfService returns the 503 error of a stopped cluster.
func outOfService() *apiError {
	return &apiError{Message: ErrStopped.Error(), Type: "ServiceUnavailableError", Code: http.StatusServiceUnavailable, late: true}
}

// failureOf returns the error of a failed call, or nil if it is running or completed.
func failureOf(s *State) *apiError {
	switch s.Status {
	case metrics.Open, metrics.Completed:
		return nil
	case metrics.Unfinished:
		return outOfService()
	case metrics.Rejected:
		if s.Reason == metrics.QueueFull { // the client may try again
			f := outOfService()
			f.Message = "The router's queue is full: " + s.Reason
			return f
		}
		return refuse("", "The simulated cluster cannot serve the request: %s", s.Reason).later()
	}
	return &apiError{
		Message: human.Join(": ", fmt.Sprintf("The request %v", s.Status), s.Reason),
		Type:    "InternalServerError", Code: http.StatusInternalServerError, late: true,
	}
}

// write sends f as a non-streaming response.
func (f *apiError) write(w http.ResponseWriter, m errorFormat) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(f.Code)
	w.Write(marshal(m.errorBody(f)))
}
