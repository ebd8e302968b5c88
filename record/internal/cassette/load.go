package cassette

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/checksum"
	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/trace"
)

// exchange is a request and its response in the call log.
type exchange struct {
	Session  string            `json:"session,omitempty"`
	Sampling json.RawMessage   `json:"sampling,omitempty"`
	Other    map[string]string `json:"other,omitempty"`
	System   journal.Shared    `json:"system,omitzero"`
	Tools    journal.Shared    `json:"tools,omitzero"`
	Base     int64             `json:"base,omitempty"` // call whose first Keep messages come before Messages
	Keep     int               `json:"keep,omitempty"`
	Messages []json.RawMessage `json:"messages,omitempty"`
	Prompt   string            `json:"prompt,omitempty"`
	Answer   *journal.Tape     `json:"answer,omitempty"`
	// SamplingVersion says which sampling parameters the recorder kept: see wire.SamplingVersion.
	SamplingVersion int `json:"sampling_version,omitempty"`
}

// Append appends the "exchange" field of a call's line in the call log. tape is the call's response as JSON, or nil.
// The tape and the messages are copied without encoding them again, because they are most of the log.
func Append(dst []byte, c *journal.Call, tape json.RawMessage) []byte {
	x := exchange{Session: c.Who.Session, Sampling: c.Sampling, SamplingVersion: c.SamplingVersion, Other: c.Other}
	var messages []json.RawMessage
	if t := c.Talk; t != nil {
		x.System = t.System
		x.Tools = t.Offered
		x.Base = t.Base
		x.Keep = t.Keep
		x.Prompt = t.Prompt
		messages = t.Messages
		if tape == nil && c.Outcome == journal.Done {
			x.Answer = rebuild(c)
		}
	}
	text, _ := json.Marshal(x) // all of it was read from JSON
	dst = append(dst, text[:len(text)-1]...)
	member := func(name string) {
		if dst[len(dst)-1] != '{' {
			dst = append(dst, ',')
		}
		dst = append(dst, name...)
	}
	if len(messages) > 0 {
		member(`"messages":[`)
		for _, m := range messages {
			if bytes.IndexByte(m, '\n') >= 0 { // a message of a span may be indented
				m, _ = json.Marshal(m)
			}
			dst = append(append(dst, m...), ',')
		}
		dst[len(dst)-1] = ']'
	}
	if tape != nil {
		member(`"answer":`)
		dst = append(dst, tape...)
	}
	return append(dst, '}')
}

// row is a line of the call log.
type row struct {
	Seq                       int64
	Node, API, Model, Outcome string
	LeftOut                   any     `json:"left_out"` // a reason; in the first line, counts by reason
	StartMs                   float64 `json:"start_ms"`
	EndMs                     float64 `json:"end_ms"`
	Status                    int
	Rows                      int    // in the first line
	Started                   string // in the first line
	Exchange                  *exchange
	messages                  []message
}

// playable reports whether the client received the taped response and acted on it. Error responses
// are played; broken connections are not.
func (r *row) playable() bool {
	reachedClient := r.Outcome == journal.Done || r.Status >= 400 || r.LeftOut != "retried"
	return r.Exchange.Answer != nil && reachedClient
}

// FromCalls loads a call log. Redacted and older logs have no responses.
func FromCalls(in io.Reader) (*Cassette, error) {
	var rows []*row
	bySeq := map[int64]*row{}
	system := map[uint64][]message{}
	offered := map[uint64]value{}
	var check checksum.Check
	var started time.Time
	for d, line := json.NewDecoder(in), 1; ; line++ {
		var text json.RawMessage
		r, err := new(row), d.Decode(&text)
		if err == io.EOF {
			break
		}
		err = cmp.Or(jsonfield.Explain(err), jsonfield.UnmarshalText(text, r))
		if err != nil {
			return nil, invalid.OnLine(line, err)
		}
		check.Add(text)
		check.Rows = cmp.Or(check.Rows, r.Rows)
		if line == 1 {
			started, _ = time.Parse(time.RFC3339, r.Started) // zero if unknown
		}
		x := r.Exchange
		if x == nil {
			continue
		}
		r.Status = cmp.Or(r.Status, 200)
		if r.Status < 200 || r.Status > 999 {
			return nil, invalid.OnLine(line, usererr.Invalid("status", r.Status, "an HTTP status from 200 to 999"))
		}
		rows, bySeq[r.Seq] = append(rows, r), r
		if x.System.Text != nil {
			system[x.System.Digest] = messages(r.API, gjson.ParseBytes(x.System.Text))
		}
		if x.Tools.Text != nil {
			offered[x.Tools.Digest] = tools(string(x.Tools.Text))
		}
	}
	c := &Cassette{Altered: check.Problem()}
	for _, r := range rows {
		if x := r.Exchange; r.playable() {
			q := newRequest(r.API, r.Model, x.Prompt, x.Sampling, x.Other)
			q.samplingVersion = x.SamplingVersion
			q.system = system[x.System.Digest]
			q.fields["tools"] = offered[x.Tools.Digest]
			q.messages = r.conversation(bySeq)
			c.add(&call{
				name: cmp.Or(r.Node, fmt.Sprint(r.Seq)), session: x.Session, request: q,
				answer: Answer{r.Status, r.StartMs, r.EndMs, x.Answer},
			})
		}
	}
	c.dates = datesOf(started, c.calls)
	return c, nil
}

// conversation returns all messages of a row, including inherited ones.
func (r *row) conversation(bySeq map[int64]*row) []message {
	if r == nil {
		return nil
	}
	if x := r.Exchange; r.messages == nil {
		r.messages = []message{} // set first, to break cycles
		r.messages = append(r.messages, head(bySeq[x.Base].conversation(bySeq), x.Keep)...)
		for _, m := range x.Messages {
			r.messages = append(r.messages, newMessage(r.API, string(m)))
		}
	}
	return r.messages
}

func head(list []message, n int) []message { return list[:min(max(n, 0), len(list))] }

// FromTrace loads the calls of a trace that have their text.
func FromTrace(t trace.Trace) (*Cassette, error) {
	var calls []*call
	err := trace.Each(t, func(task *trace.Task) error {
		earlier := map[string]request{}
		for i := range task.Nodes {
			if n := &task.Nodes[i]; n.Details != nil && gjson.GetBytes(n.Details.Messages, "reply").Exists() {
				one := callOf(n, cmp.Or(n.Details.Model, t.Header().Model), earlier)
				calls, earlier[n.ID] = append(calls, one), one.request
			}
		}
		return nil
	})
	slices.SortStableFunc(calls, func(a, b *call) int { return cmp.Compare(a.answer.StartMs, b.answer.StartMs) })
	started, _ := time.Parse(time.DateOnly, t.Header().Date) // zero if unknown
	c := &Cassette{FromTrace: true, dates: datesOf(started, calls)}
	for _, one := range calls {
		c.add(one)
	}
	return c, err
}

// callOf converts a node to a call. earlier holds the requests that it may extend.
func callOf(n *trace.Node, model string, earlier map[string]request) *call {
	d, text := n.Details, gjson.ParseBytes(n.Details.Messages)
	api, base := cmp.Or(text.Get("api").Str, string(wire.Chat)), earlier[text.Get("extends").Str]
	q := newRequest(api, model, text.Get("prompt").Str, d.Sampling, nil)
	q.samplingVersion = int(text.Get("sampling_version").Int())
	q.continueFrom(cmp.Or(text.Get("conversation").Str, text.Get("previous").Str))
	q.system, q.fields["tools"] = base.system, base.fields["tools"]
	if list := text.Get("system"); list.Exists() {
		q.system = messages(api, list)
	}
	if list := text.Get("tools"); list.Exists() {
		q.fields["tools"] = tools(list.Raw)
	}
	q.messages = slices.Concat(head(base.messages, int(text.Get("keep").Int())), messages(api, text.Get("messages")))
	seen := &journal.Call{API: api, Model: model, Response: n.ID, Stream: q.fields["stream"].text == "true", Finish: d.Finish,
		Input: n.InputTokens, Output: n.OutputTokens, Talk: &journal.Talk{Reply: json.RawMessage(text.Get("reply").Raw)}}
	if r := d.Recorded; r != nil && r.EndMs >= r.StartMs {
		seen.StartMs, seen.EndMs = r.StartMs, r.EndMs
	}
	return &call{name: n.ID, session: n.Session, request: q, answer: Answer{200, seen.StartMs, seen.EndMs, rebuild(seen)}}
}
