package otlp

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

func TestSpansOfVLLMAreCalls(t *testing.T) {
	traces := ptrace.NewTraces()
	span := traces.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetName("llm_request")
	span.SetStartTimestamp(1e9)
	span.SetEndTimestamp(1.8e9)
	span.Attributes().PutDouble("gen_ai.latency.time_to_first_token", 0.08)
	span.Attributes().PutInt("gen_ai.usage.prompt_tokens", 250)
	span.Attributes().PutInt("gen_ai.usage.completion_tokens", 40)

	var all Telemetry
	all.addSpans(traces)
	c := Journal(&all, false).Entries[0].Call

	if c == nil || c.Input != 250 || c.Output != 40 || c.FirstMs == nil || *c.FirstMs != 80 || c.EndMs != 800 {
		t.Errorf("%+v, want 250 and 40 tokens, the first after 80 ms of 800", c)
	}
}

func TestFillingAPromptTemplateIsNoCall(t *testing.T) {
	for attributes, wantCall := range map[string]bool{
		"llm.prompt_template.template llm.prompt_template.variables output.value": false,
		"llm.prompt_template.template llm.model_name":                             true,
		"llm.prompt_template.template llm.input_messages.0.message.content":       true,
		"llm.prompt_template.template gen_ai.usage.output_tokens":                 true,
		"output.value": true,
	} {
		traces := ptrace.NewTraces()
		span := traces.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		span.SetStartTimestamp(1e9)
		span.SetEndTimestamp(2e9)
		span.Attributes().PutStr("openinference.span.kind", "LLM")
		for name := range strings.FieldsSeq(attributes) {
			span.Attributes().PutStr(name, "1")
		}

		var all Telemetry
		all.addSpans(traces)

		if isCall := Journal(&all, false).Entries[0].Call != nil; isCall != wantCall {
			t.Errorf("%s: a call: %t, want %t", attributes, isCall, wantCall)
		}
	}
}
