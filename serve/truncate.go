package serve

// truncation holds the request fields that truncate a prompt.
type truncation struct {
	Truncate *integer `json:"truncate_prompt_tokens"` // -1: fit the context
	Side     string   `json:"truncation_side"`        // side to drop; "" means left
}

// truncate applies q to a prompt.
func (s *Server) truncate(prompt []uint32, q *truncation) ([]uint32, *apiError) {
	most := s.options.ContextTokens
	switch {
	case q.Side != "" && q.Side != "left" && q.Side != "right":
		return nil, malformed("truncation_side", "%s", invalidValue("truncation_side", q.Side, "left or right"))
	case q.Truncate == nil:
		return prompt, nil
	case int(*q.Truncate) < -1 || int(*q.Truncate) > most:
		return nil, refuse("truncate_prompt_tokens", "truncate_prompt_tokens must be from -1 to %d, but is %d.", most, *q.Truncate)
	}
	n := int(*q.Truncate)
	if n < 0 {
		n = most - 1
	}
	switch {
	case n >= len(prompt):
		return prompt, nil
	case q.Side == "right":
		return prompt[:n], nil
	}
	return prompt[len(prompt)-n:], nil
}
