package otlp

import "slices"

// otherOperations are the operations of the GenAI conventions that are neither a call, a tool run nor an agent.
var otherOperations = []string{"embeddings", "retrieval", "create_agent", "invoke_workflow"}

// markUnknownCalls turns each span with an unknown operation and output tokens into a call. A span around calls, tools
// or agents is none, because its tokens are their total.
func (f spanForest) markUnknownCalls(spans []Span) {
	isEnclosing := map[*Span]bool{}
	for i := range spans {
		span := &spans[i]
		if !span.isRecorded() && !span.mayBeUnknownCall() {
			continue
		}
		for outer := f.parent(span); outer != nil && !isEnclosing[outer]; outer = f.parent(outer) {
			isEnclosing[outer] = true
		}
	}

	for i := range spans {
		span := &spans[i]
		if span.mayBeUnknownCall() && !isEnclosing[f[span.Trace+span.ID]] {
			span.attributes.PutStr("gen_ai.operation.name", "chat")
		}
	}
}

func (s *Span) mayBeUnknownCall() bool {
	operation := s.operation()
	isUnknown := operation != "" && !s.isRecorded() && !slices.Contains(otherOperations, operation)
	return isUnknown && s.numberAttr("gen_ai.usage.output_tokens") > 0
}
