package serve

import "strings"

// responseEvent is a stream event of /v1/responses. Type determines which fields are set.
type responseEvent struct {
	Type     string        `json:"type"`
	Number   int           `json:"sequence_number"`
	Response *response     `json:"response,omitempty"`
	ItemID   string        `json:"item_id,omitempty"`
	Output   *int          `json:"output_index,omitempty"`
	Content  *int          `json:"content_index,omitempty"`
	Item     *responseItem `json:"item,omitempty"`
	Part     *responseText `json:"part,omitempty"`
	Delta    *string       `json:"delta,omitempty"`
	Text     *string       `json:"text,omitempty"`
	Logprobs []chatLogprob `json:"logprobs,omitzero"`
	Code     string        `json:"code,omitempty"` // error events only
	Message  string        `json:"message,omitempty"`
	Param    *string       `json:"param,omitempty"`
}

func (e responseEvent) event() string { return e.Type }

// responsesErrors formats errors that occur before the first event.
type responsesErrors struct{ openAI }

func (responsesErrors) streamError(f *apiError) any {
	return responseEvent{Type: "error", Code: f.Type, Message: f.Message, Param: f.Param}
}

// responsesDialect formats one response and accumulates its text.
type responsesDialect struct {
	responsesErrors
	model string
	echoed
	tokenizer Tokenizer
	events    int // next sequence number
	text      strings.Builder
	logprobs  []chatLogprob
}

// series assigns sequence numbers to events.
func (d *responsesDialect) series(list ...responseEvent) series {
	var s series
	for _, e := range list {
		e.Number = d.events
		d.events++
		s = append(s, e)
	}
	return s
}

func (d *responsesDialect) streamError(f *apiError) any {
	return d.series(d.responsesErrors.streamError(f).(responseEvent))
}

func (d *responsesDialect) open(c *call) any {
	r := d.response(c, "in_progress")
	return d.series(responseEvent{Type: "response.created", Response: r}, responseEvent{Type: "response.in_progress", Response: r})
}

func (*responsesDialect) begin(*call) any { return nil }

func (d *responsesDialect) chunk(c *call, p *piece) any {
	begun := d.text.Len() > 0
	delta := textEvent(c, "delta")
	delta.Delta, delta.Logprobs = &p.text, d.add(c, p)
	switch {
	case p.text == "":
		return nil
	case begun:
		return d.series(delta)
	}
	item := responseEvent{Type: "response.output_item.added", Output: new(0), Item: itemOf(c, "in_progress")}
	part := partEvent(c, "added", &responseText{"output_text", "", []struct{}{}, []chatLogprob{}})
	return d.series(item, part, delta)
}

func (d *responsesDialect) finalUsage(calls []*call, states []State) any {
	c := calls[0]
	end := responseEvent{Type: "response.completed", Response: d.complete(calls, states)}
	if d.text.Len() == 0 {
		return d.series(end)
	}
	text := textEvent(c, "done")
	text.Text, text.Logprobs = new(d.text.String()), []chatLogprob{}
	item := responseEvent{Type: "response.output_item.done", Output: new(0), Item: &end.Response.Output[0]}
	return d.series(text, partEvent(c, "done", &item.Item.Content[0]), item, end)
}

func (*responsesDialect) end() any { return nil }

func (d *responsesDialect) whole(calls []*call, pieces []piece, states []State) any {
	d.add(calls[0], &pieces[0])
	return d.complete(calls, states)
}

// add appends a piece and returns its log probabilities, which are never nil.
func (d *responsesDialect) add(c *call, p *piece) []chatLogprob {
	d.text.WriteString(p.text)
	l := c.logprobs.chat(p.ids)
	if l == nil {
		return []chatLogprob{}
	}
	d.logprobs = append(d.logprobs, l.Content...)
	return l.Content
}

// textEvent returns an output_text event for the only content part.
func textEvent(c *call, what string) responseEvent {
	return responseEvent{Type: "response.output_text." + what, Output: new(0), Content: new(0), ItemID: itemID(c)}
}

func partEvent(c *call, what string, part *responseText) responseEvent {
	return responseEvent{Type: "response.content_part." + what, Output: new(0), Content: new(0), ItemID: itemID(c), Part: part}
}

// itemOf returns the only output item of a response.
func itemOf(c *call, status string, content ...responseText) *responseItem {
	return &responseItem{itemID(c), "message", "assistant", status, append([]responseText{}, content...)}
}

func itemID(c *call) string { return "msg_" + c.RequestID }

// response returns a response without output.
func (d *responsesDialect) response(c *call, status string) *response {
	return &response{ID: c.id, Object: "response", Created: c.created, Model: d.model, Status: status, Output: []responseItem{}, echoed: d.echoed}
}

// complete returns the final response.
func (d *responsesDialect) complete(calls []*call, states []State) *response {
	c, text := calls[0], d.text.String()
	r := d.response(c, "completed")
	r.Usage, r.Metrics = responseUsageOf(calls, states), timesOf(states)
	if c.finish == "length" {
		r.Status, r.Incomplete = "incomplete", &incomplete{"max_output_tokens"}
	}
	if text != "" {
		r.Output = append(r.Output, *itemOf(c, "completed", responseText{"output_text", text, []struct{}{}, d.logprobs}))
	}
	if c.returnIDs {
		r.InputMessages = []rawMessage{{"raw_message_tokens", decode(d.tokenizer, c.prompt), c.prompt}}
		r.OutputMessages = []rawMessage{{"raw_message_tokens", text, c.output}}
	}
	return r
}
