package record

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/sse"
)

// call is a request and response being recorded. It owns their buffers, which count against the recorder's memory
// budget until the call finishes.
//
// [Recorder.begin] starts a goroutine that parses the request, so the fields body and request may be read only after
// the channel parsed is closed. However the exchange ends, [call.finish] writes the call to the journal exactly once.
type call struct {
	r        *Recorder
	api      wire.API
	path     string // relative to the server's root
	seq      int64
	who      journal.Who
	retry    int32
	startMs  float64
	body     []byte      // decoded, once the request is parsed
	header   http.Header // request headers, for /tokenize; never written to disk
	added    *addition   // the fields added to ask for token ids; nil if the request is forwarded unchanged
	refused  []ask       // the sets of such fields that the server has refused for this call
	inflated int         // bytes reserved for a decoded request; -1: it was too large
	secrets  []string
	request  *wire.Request
	parsed   chan struct{} // closed once request is set
	once     sync.Once     // guards finish
	fault    atomic.Bool   // the recorder panicked, so the call's data may be wrong
	// Response state, owned by the goroutine that reads the response.
	reply        *wire.Reply
	status       int
	stream       bool
	lossy        bool   // a gateway (LiteLLM) drops the stream's chunks that have no text
	hides        bool   // the stream ends in SGLang's event with ids, which the client did not ask for
	coding       string // Content-Encoding
	events       *sse.Parser
	bufferedBody [][]byte     // a buffered non-streaming or compressed response
	untaped      bool         // the tape was dropped, because it or one chunk was too large
	tape         journal.Tape // the response as it was sent, for a Player
	held         int          // bytes reserved for the response
	tooBig       bool         // the call exceeded the memory limit, and passes unrecorded
	pending      []byte       // forwarded but not yet parsed
	atMs         float64      // when pending arrived
	lastMs       float64      // time of the last byte
	broken       string       // reason code if the response ended early
	done         bool         // the body reached EOF
}

// begin registers a call before it is forwarded. The request is parsed while the server works.
func (r *Recorder) begin(api wire.API, req *http.Request, body []byte, pathSession string) *call {
	c := &call{
		r: r, api: api, path: req.URL.Path, seq: r.seq.Add(1), body: body, header: req.Header.Clone(), secrets: secretsOf(req),
		startMs: r.now(), reply: wire.NewReply(api), parsed: make(chan struct{}), tooBig: body == nil,
	}
	c.who, c.retry = identify(req.Header, pathSession)
	r.journal.Hide(c.secrets...)
	r.calls.Add(1)
	r.count(func(n *Counts) { n.InFlight++ })
	begun, coding := &journal.Begin{Seq: c.seq, Ms: c.startMs}, codingOf(req.Header)
	go func() {
		defer close(c.parsed)
		c.guard(func() {
			c.r.append(&journal.Entry{Begin: begun})
			c.inflate(coding)
			c.request = wire.ParseRequest(c.api, c.body, c.r.salt)
		})
	}()
	return c
}

// inflate decompresses the request. If that fails, rejecting it is left to the server.
func (c *call) inflate(coding string) {
	if coding == "" {
		return
	}
	switch text, err := decoded(c.body, coding, c.r.opts.MaxCallBytes); {
	case errors.Is(err, errTooLarge) || err == nil && !c.r.hold(&c.inflated, len(text)):
		c.inflated = -1
	case err == nil:
		c.body = text
	}
}

// sent records the time at which the request is forwarded.
func (c *call) sent() { c.startMs = c.r.now() }

// guard runs work for the call, and marks the call if that panics.
func (c *call) guard(work func()) {
	if !c.r.guard(work) {
		c.fault.Store(true)
	}
}

// unreachable records that the server did not respond.
func (c *call) unreachable(err error) {
	c.lastMs = c.r.now()
	if !errors.Is(err, context.Canceled) {
		c.broken = "unreachable"
	}
}

// end finishes the call if it is still open. A response that neither ended nor broke means that the
// client disconnected.
func (c *call) end() {
	c.parsePending()
	c.finish()
}

// finish writes the call into the journal, once.
func (c *call) finish() {
	c.once.Do(func() {
		defer c.r.calls.Done()
		<-c.parsed
		c.guard(c.write)
		c.release()
		c.r.count(func(n *Counts) { n.InFlight-- })
	})
}
