package serve

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// events writes server-sent events.
type events struct {
	w     http.ResponseWriter
	flush func()
}

// series is a list of events that are flushed together.
type series []any

// named is implemented by events that have an "event:" line.
type named interface{ event() string }

// done is the non-JSON [DONE] event that ends streams in OpenAI's older APIs.
type done struct{}

// newEvents begins a stream.
func newEvents(w http.ResponseWriter) *events {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream; charset=utf-8")
	h.Set("Cache-Control", "no-cache")
	h.Set("X-Accel-Buffering", "no")
	control := http.NewResponseController(w)
	return &events{w, func() { control.Flush() }} // fails only if the client disconnected
}

// send writes and flushes an event or a series. It ignores nil.
func (e *events) send(v any) {
	switch v := v.(type) {
	case nil:
		return
	case series:
		for _, one := range v {
			e.write(one)
		}
	default:
		e.write(v)
	}
	e.flush()
}

func (e *events) write(v any) {
	if n, ok := v.(named); ok {
		fmt.Fprintf(e.w, "event: %s\n", n.event())
	}
	text := []byte("[DONE]")
	if _, end := v.(done); !end {
		text = marshal(v)
	}
	fmt.Fprintf(e.w, "data: %s\n\n", text)
}

// marshal encodes a response or event as JSON.
func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // unreachable: v holds only strings and finite numbers
	}
	return text
}

// openAI holds the dialect methods shared by OpenAI's older APIs and vLLM's generate API.
type openAI struct{}

func (openAI) errorBody(f *apiError) any     { return map[string]*apiError{"error": f} }
func (a openAI) streamError(f *apiError) any { return series{a.errorBody(f), done{}} }
func (openAI) open(*call) any                { return nil }
func (openAI) end() any                      { return done{} }
