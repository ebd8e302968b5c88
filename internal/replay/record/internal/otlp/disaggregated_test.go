package otlp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// engineSpan returns the line of a span as vLLM exports it.
func engineSpan(head, requestID string, inputTokens, outputTokens, ttftMs int) string {
	const attributes = `"gen_ai.request.id": %q, "gen_ai.usage.prompt_tokens": %d, "gen_ai.usage.completion_tokens": %d, ` +
		`"gen_ai.latency.time_to_first_token": %g`
	return head + " - {" + fmt.Sprintf(attributes, requestID, inputTokens, outputTokens, float64(ttftMs)/1000) + "}"
}

// callsOfSpans describes the call of each request. A span's name is its id.
func callsOfSpans(t *testing.T, lines []string) (calls []string) {
	var scenario telemetryScenario
	parseSpans(&scenario, t, &datadriven.TestData{Input: strings.Join(lines, "\n")})
	for i, span := range scenario.traces.ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		span.SetName(strings.Fields(lines[i])[0])
	}

	text, err := (&ptrace.JSONMarshaler{}).MarshalTraces(scenario.traces)
	expect.NoError(t, err)
	var telemetry Telemetry
	expect.NoError(t, telemetry.Read(bytes.NewReader(text)))

	for _, entry := range Journal(&telemetry, false).Entries {
		if call := entry.Call; call != nil {
			calls = append(calls, fmt.Sprintf("%.0f %.0f %.0f: %d", call.StartMs, *call.FirstMs, call.EndMs, call.Output))
		}
	}
	return calls
}

func TestOnlyTheSpansOfOneDisaggregatedRequestAreJoined(t *testing.T) {
	const client = `c 0-900 chat {"gen_ai.usage.input_tokens": 500, "gen_ai.usage.output_tokens": 30}`
	proxy := []string{"prefill 0-102 -", "decode 102-900 -"}
	joined := []string{"0 145 900: 30"} // start, first token, end: output tokens

	for name, c := range map[string]struct{ spans, want []string }{
		"one request id": {
			[]string{engineSpan("p 0-100", "a", 500, 1, 100), engineSpan("d 105-900", "a", 500, 30, 40)},
			joined,
		},
		"two ids under a proxy's spans": {
			append(proxy, engineSpan("p in prefill 0-100", "a", 500, 1, 100), engineSpan("d in decode 105-900", "b", 500, 30, 40)),
			joined,
		},
		"two ids, and the names of SGLang's spans": {
			[]string{engineSpan("prefill 0-100", "a", 500, 1, 100), engineSpan("decode 0-900", "b", 500, 30, 145)},
			joined,
		},
		"inside the client's span": {
			[]string{client, engineSpan("p in c 0-100", "a", 500, 1, 100), engineSpan("d in c 105-900", "a", 500, 30, 40)},
			joined,
		},
		"sent to both servers at once": {
			[]string{engineSpan("p 2-100", "a", 500, 1, 98), engineSpan("d 0-900", "a", 500, 30, 145)},
			joined,
		},
		"two samples of one prompt": {
			[]string{
				engineSpan("p 0-100", "a", 500, 1, 100), engineSpan("q 1-200", "b", 500, 1, 199),
				engineSpan("e 205-700", "b", 500, 20, 40), engineSpan("d 105-900", "a", 500, 30, 40),
			},
			[]string{"0 145 900: 30", "1 245 700: 20"},
		},
		"a classification, and then an answer": {
			[]string{engineSpan("p 0-100", "a", 500, 1, 100), engineSpan("d 105-900", "b", 500, 30, 40)},
			[]string{"0 100 100: 1", "105 145 900: 30"},
		},
		"two answers with one id": {
			[]string{engineSpan("p 0-100", "a", 500, 2, 90), engineSpan("d 105-900", "a", 500, 30, 40)},
			[]string{"0 90 100: 2", "105 145 900: 30"},
		},
		"another prompt": {
			[]string{engineSpan("p 0-100", "a", 400, 1, 100), engineSpan("d 105-900", "a", 500, 30, 40)},
			[]string{"0 100 100: 1", "105 145 900: 30"},
		},
		"much later": {
			[]string{engineSpan("p 0-100", "a", 500, 1, 100), engineSpan("d 9105-9900", "a", 500, 30, 40)},
			[]string{"0 100 100: 1", "9105 9145 9900: 30"},
		},
	} {
		expect.Equal(t, name, callsOfSpans(t, c.spans), c.want)
	}
}
