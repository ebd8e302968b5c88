package wire

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestACallThatTheServerAbortsHasFailed(t *testing.T) {
	const choice = `{"choices":[{"finish_reason":%q}]}`
	formatsByAPI := map[API]struct{ response, event string }{
		Chat:        {choice, choice},
		Completions: {choice, choice},
		Generate:    {choice, choice},
		Responses:   {`{"status":%q}`, `{"type":"response.completed","response":{"status":%q}}`},
		Messages:    {`{"stop_reason":%q}`, `{"type":"message_delta","delta":{"stop_reason":%q}}`},
	}
	failsByReason := map[string]bool{
		"abort": true, "error": true, "cancelled": true, "failed": true,
		"stop": false, "length": false, "tool_calls": false, "completed": false, "incomplete": false, "refusal": false,
	}

	for api, formats := range formatsByAPI {
		for reason, fails := range failsByReason {
			response := NewReply(api)
			response.Whole(fmt.Appendf(nil, formats.response, reason), 1)
			expect.Equal(t, fmt.Sprint(api, " response with ", reason), response.Failure != "", fails)

			stream := NewReply(api)
			stream.Event(fmt.Appendf(nil, formats.event, reason), 1)
			expect.Equal(t, fmt.Sprint(api, " stream with ", reason), stream.Failure != "", fails)
		}
	}
}
