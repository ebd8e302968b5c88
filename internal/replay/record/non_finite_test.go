package record_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestNonFiniteNumbersHideNoFieldOfACall(t *testing.T) {
	for _, number := range []string{"NaN", "Infinity", "-Infinity"} {
		withNumber := strings.NewReplacer("#", number).Replace
		chunk := withNumber(`data: {"score":#,"choices":[{"index":0,"delta":{"content":"Blue."},"finish_reason":"stop"}]}` + "\n\n")
		usageEvent := withNumber(`data: {"choices":[],"score":#,"usage":{"cost":#,"prompt_tokens":11,"completion_tokens":2}}` + "\n\n")
		const done = "data: [DONE]\n\n"
		s := startRecorder(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			body, _ := io.ReadAll(req.Body)
			if !strings.Contains(string(body), `"include_usage":true`) || !strings.Contains(string(body), number) {
				http.NotFound(w, req)
				return
			}
			w.Header().Set("Content-Type", "text/event-stream")
			io.WriteString(w, chunk+usageEvent+done)
		}))

		seen := s.post(chatPath, withNumber(`{"top_p":#,"stream":true,"model":"m","logit_bias":{"5":#},"temperature":0.5,`+
			`"messages":[{"role":"user","content":"Name a colour."}]}`))
		tasks, _, _ := s.finish()

		call := onlyNode(t, tasks)
		expect.Equal(t, number+": the client's stream", seen, chunk+done)
		expect.Equal(t, number+": prompt tokens", int(call.InputTokens), 11)
		expect.Equal(t, number+": sampling", string(call.Details.Sampling), `{"stream":true,"temperature":0.5}`)
	}
}
