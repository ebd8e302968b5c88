package serve

import (
	"net/http"

	"github.com/reprise-sim/reprise/metrics"
)

// errorFormat formats the errors of one API.
type errorFormat interface {
	// errorBody returns the body of an error response.
	errorBody(f *apiError) any
	// streamError returns the events that end a failed stream.
	streamError(f *apiError) any
}

// dialect formats the responses of one endpoint. Its streaming methods return an event, a [series]
// of events, or nil to send nothing.
type dialect interface {
	errorFormat
	// open is sent as soon as the stream starts.
	open(c *call) any
	// begin is sent for each choice just before the first token.
	begin(c *call) any
	// chunk carries new tokens of one choice. Its last chunk includes the finish reason.
	chunk(c *call, p *piece) any
	// finalUsage is sent after the last token.
	finalUsage(calls []*call, states []State) any
	// end terminates the stream.
	end() any
	// whole returns a non-streaming response.
	whole(calls []*call, pieces []piece, states []State) any
}

// piece is a run of output tokens.
type piece struct {
	ids    []uint32
	upTo   int // output tokens so far, including this piece
	text   string
	first  bool
	finish *string // finish reason; set on the last piece
}

// serve submits the calls of a request and writes the response.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, calls []*call, d dialect) {
	offers := make([]Offer, len(calls))
	for i, c := range calls {
		if e := s.options.Events; e != nil {
			defer e.blocks.open(c)()
		}
		offers[i] = Offer{c.offer(), c.finish}
	}
	tickets, err := s.backend.Submit(offers...)
	if err != nil {
		outOfService().write(w, d)
		return
	}
	if bool(calls[0].Stream) {
		s.stream(w, r, calls, d, tickets)
		return
	}
	states, err := tickets.End(r.Context())
	if err != nil { // the client disconnected
		s.backend.Cancel(tickets)
		return
	}
	pieces := make([]piece, len(calls))
	for i, c := range calls {
		if f := failureOf(&states[i]); f != nil {
			s.backend.Cancel(tickets)
			f.write(w, d)
			return
		}
		ids, text := c.output[:states[i].Tokens], s.decoder(c)
		pieces[i] = piece{ids: ids, text: text.next(ids) + text.flush(), first: true, finish: &c.finish}
	}
	send(w, d.whole(calls, pieces, states))
}

// stream writes the tokens of all choices as they are generated. Tokens that accumulate while the
// client is not reading share a chunk.
func (s *Server) stream(w http.ResponseWriter, r *http.Request, calls []*call, d dialect, tickets Tickets) {
	x := &stream{events: newEvents(w), dialect: d, calls: calls}
	for _, c := range calls {
		x.texts = append(x.texts, s.decoder(c))
	}
	x.states = make([]State, len(calls))
	x.flush() // send the headers before the first token
	x.send(d.open(calls[0]))
	for x.ended < len(calls) {
		if err := tickets.Wait(r.Context()); err != nil {
			s.backend.Cancel(tickets)
			return
		}
		for i, t := range tickets {
			if f := x.advance(i, t.State()); f != nil {
				s.backend.Cancel(tickets)
				x.send(d.streamError(f))
				return
			}
		}
	}
	if o := calls[0].StreamOptions; o != nil && bool(o.IncludeUsage) {
		x.send(d.finalUsage(calls, x.states))
	}
	x.send(d.end())
}

// stream is the state of a streaming response.
type stream struct {
	*events
	dialect
	calls  []*call
	texts  []*decoder
	states []State // as last sent to the client
	begun  bool
	ended  int // choices that are complete
}

// advance sends the new tokens of choice i. It returns an error if the call has failed.
func (x *stream) advance(i int, now State) *apiError {
	sent, c := x.states[i], x.calls[i]
	if sent.Status != metrics.Open {
		return nil
	}
	f := failureOf(&now)
	if now.Status != metrics.Completed && now.Tokens < sent.Tokens+c.chunkTokens(sent.Tokens) {
		return f
	}
	if !x.begun {
		x.begun = true
		for _, c := range x.calls {
			x.send(x.begin(c))
		}
	}
	p := piece{ids: c.output[sent.Tokens:now.Tokens], upTo: now.Tokens, first: sent.Tokens == 0}
	p.text = x.texts[i].next(p.ids)
	x.states[i] = now
	if now.Status == metrics.Completed {
		p.text += x.texts[i].flush()
		p.finish = &c.finish
		x.ended++
	}
	x.send(x.chunk(c, &p))
	return f
}

// chunkTokens returns the minimum size of the next chunk. The first and last chunks may be smaller
// than stream_interval.
func (c *call) chunkTokens(sent int) int {
	if sent == 0 || c.StreamInterval == nil {
		return 1
	}
	return int(*c.StreamInterval)
}

// decoder returns an incremental detokenizer for c.
func (s *Server) decoder(c *call) *decoder {
	d := &decoder{tokenizer: s.options.Tokenizer, keepSpecial: c.keepSpecial, left: -1}
	if c.stopped != nil {
		d.left = c.stopped.textBytes
	}
	return d
}

// reject responds to an invalid request. Errors that vLLM detects after it has started a stream are
// sent as events.
func reject(w http.ResponseWriter, f *apiError, m errorFormat, stream bool) {
	if f.late && stream {
		newEvents(w).send(m.streamError(f))
		return
	}
	f.write(w, m)
}
