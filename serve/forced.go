package serve

import "slices"

// forcedByPlugin returns the output forced through reprise_tokens, or nil. It makes the same checks
// as the vLLM plug-in, in the same order.
func (s *Server) forcedByPlugin(f *forcing, q *sampling, prompt int, maxTokens int) ([]uint32, *apiError) {
	if f.Tokens == nil {
		return nil, nil
	}
	ids := *f.Tokens
	wrong := func(format string, args ...any) ([]uint32, *apiError) {
		return nil, refuse("reprise_tokens", "reprise_tokens "+format, args...).later()
	}
	switch bad := slices.IndexFunc(ids, s.outOfVocabulary); {
	case len(ids) == 0:
		return wrong("must hold at least one token id.")
	case bad >= 0:
		return wrong("has the id %d at position %d, which is outside the vocabulary of %d.", ids[bad], bad, s.options.Vocabulary)
	case maxTokens != len(ids):
		return wrong("has %d ids, but max_tokens is %d. Set max_tokens to %[1]d.", len(ids), maxTokens)
	case prompt+len(ids) > s.options.ContextTokens:
		return wrong("has %d ids, which with a prompt of %d exceed the model's %d tokens.", len(ids), prompt, s.options.ContextTokens)
	case q.choices() > 1:
		return wrong("cannot be used with n, which is %d.", *q.N)
	case q.DecodeTokens != nil:
		return wrong("cannot be used with trace_decode_token_ids.")
	case isSet(q.Structured):
		return wrong("cannot be used with structured_outputs.")
	case len(q.BadWords) > 0:
		return wrong("cannot be used with bad_words.")
	}
	return narrow(ids), nil
}

// forcedNatively returns the output forced through vLLM's trace replay, or nil. Like vLLM 0.32, it
// silently truncates to max_tokens and to the context.
func (s *Server) forcedNatively(q *sampling, prompt int) ([]uint32, *apiError) {
	if q.DecodeTokens == nil {
		return nil, nil
	}
	ids := *q.DecodeTokens
	switch bad := slices.IndexFunc(ids, s.outOfVocabulary); {
	case len(ids) == 0:
		return nil, refuse("trace_decode_token_ids", "trace_decode_token_ids must not be empty")
	case bad >= 0:
		return nil, refuse("trace_decode_token_ids", "trace_decode_token_ids contains token id %d, which is out of vocabulary", ids[bad])
	case q.choices() > 1:
		return nil, refuse("trace_decode_token_ids", "trace replay does not go together with n, which is %d", *q.N)
	case isSet(q.Structured) || len(q.BadWords) > 0:
		return nil, refuse("trace_decode_token_ids", "trace replay does not go together with structured_outputs or bad_words")
	}
	n := min(len(ids), s.options.ContextTokens-prompt)
	if q.MaxTokens != nil {
		n = min(n, int(*q.MaxTokens))
	}
	return narrow(ids[:n]), nil
}

// outOfVocabulary reports whether an id is outside the vocabulary.
func (s *Server) outOfVocabulary(id int64) bool { return id < 0 || id >= int64(s.options.Vocabulary) }

// isSet reports whether a JSON field is present and neither null nor false.
func isSet(raw []byte) bool { return len(raw) > 0 && string(raw) != "null" && string(raw) != "false" }

// narrow converts validated ids to uint32.
func narrow(ids tokenIDs) []uint32 {
	out := make([]uint32, len(ids))
	for i, id := range ids {
		out[i] = uint32(id)
	}
	return out
}
