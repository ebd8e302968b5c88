package record

import (
	"bufio"
	"bytes"
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// requestKind is a class of requests that a server treats alike.
type requestKind struct {
	api    wire.API
	stream bool
}

// fields returns the request fields that make a server return ids and experts for this kind.
func (k requestKind) fields(d *dialect.Dialect) []string { return d.Ask(k.api == wire.Chat, k.stream) }

// widest returns the longest list of fields of any known server that includes the common field, return_token_ids. The
// recorder sends these while the server is unknown, so that the first calls get their expert ids too.
func (k requestKind) widest() (most []string) {
	for _, d := range dialect.All {
		if fields := k.fields(d); len(fields) > len(most) && slices.Contains(fields, dialect.ReturnTokenIDs) {
			most = fields
		}
	}
	return most
}

// ask is a set of request fields that make a server return token ids and experts, for one kind of request. The recorder
// remembers for each ask whether the server accepts it.
type ask struct {
	requestKind
	names string
}

// addition records the fields that were added to a request, and keeps the original body.
type addition struct {
	ask
	fields   []string
	original []byte
	proven   bool // the server has accepted the fields for this kind
}

// requestIDs adds the fields that ask for token ids and experts to a request body, if the server
// supports them. This is the only change that the recorder makes to a request.
func (c *call) requestIDs(req *http.Request, body []byte) []byte {
	r := c.r
	isOpaque := req.Header.Get("Content-Encoding") != "" || wire.Unsupported(req.Method, req.URL.Path)
	if isOpaque || r.opts.Ask == AskNever {
		return body
	}
	kind := requestKind{c.api, gjson.GetBytes(body, "stream").Bool()}
	can := r.server.read(req.Context(), callWait) // what the server's OpenAPI document lists
	if can.asks[kind] == nil && !can.pending && r.opts.Ask == AskAuto {
		return body
	}
	likely, speaks := can.asks[kind], r.speaks.Load() // speaks is the kind of server, if a response has shown it
	if likely == nil && speaks == nil {
		likely = kind.widest()
	}
	// Take the first set of fields that the server has not refused, from the most to the least specific.
	for _, fields := range [][]string{likely, kind.fields(cmp.Or(speaks, dialect.OpenAI)), kind.fields(dialect.OpenAI)} {
		one := ask{kind, strings.Join(fields, ", ")}
		accepted, tried := r.accepts.Load(one)
		wasRefused := tried && !accepted.(bool) || slices.Contains(c.refused, one)
		if fields == nil || wasRefused {
			continue
		}
		asked, added := withFields(body, fields)
		if added != nil {
			c.added = &addition{one, added, body, tried}
		}
		return asked
	}
	return body
}

// withFields sets fields to true at the start of a JSON object, except those that the client has set.
func withFields(body []byte, fields []string) (asked []byte, added []string) {
	const spaces = " \t\r\n"
	open := len(body) - len(bytes.TrimLeft(body, spaces))
	if !bytes.HasPrefix(body[open:], []byte("{")) {
		return body, nil
	}
	var members []string
	for _, field := range fields {
		if !has(body, field) {
			added, members = append(added, field), append(members, `"`+field+`":true`)
		}
	}
	if added == nil {
		return body, nil
	}
	if !bytes.HasPrefix(bytes.TrimLeft(body[open+1:], spaces), []byte("}")) {
		members = append(members, "") // for a comma before the client's first member
	}
	return slices.Concat(body[:open+1], []byte(strings.Join(members, ",")), body[open+1:]), added
}

// has reports whether a request sets a field.
func has(body []byte, field string) bool {
	return bytes.Contains(body, []byte(`"`+field+`"`)) && gjson.GetBytes(body, field).Exists()
}

// causesEvent reports whether the added fields, and none of the client's own, make SGLang end a stream with an extra
// event for its member [dialect.Extension].
func (a *addition) causesEvent() bool {
	if a == nil {
		return false
	}
	wasAdded := func(field string) bool { return slices.Contains(a.fields, field) }
	clientAsked := func(field string) bool { return has(a.original, field) && gjson.GetBytes(a.original, field).Bool() }
	return slices.ContainsFunc(dialect.ExtensionFields, wasAdded) && !slices.ContainsFunc(dialect.ExtensionFields, clientAsked)
}

// isExtension reports whether text starts that extra event, which has [dialect.Extension] and no choices. Behind
// LiteLLM (c.lossy), any event without choices and without usage is taken for what remains of it.
func (c *call) isExtension(text []byte) bool {
	text = text[:min(len(text), 1<<10)]
	holds := func(member string) bool { return bytes.Contains(text, []byte(`"`+member+`":{`)) }
	if !bytes.Contains(text, []byte(`"choices":[]`)) {
		return false
	}
	return holds(dialect.Extension) || c.lossy && !holds("usage")
}

// eventFilter removes from a stream the event that only the recorder asked for. That event has no choices, and a client
// that expects a choice in every event would fail.
type eventFilter struct {
	in       *bufio.Reader
	removes  func(line []byte) bool
	line     []byte // not yet returned
	err      error
	inside   bool // the last read ended inside a long line
	dropping bool // lines are dropped, up to the empty line that ends the event
}

// Read returns the whole lines that have arrived, and waits only if there are none.
func (f *eventFilter) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(f.line) == 0 {
			if buffered, _ := f.in.Peek(f.in.Buffered()); f.err != nil || n > 0 && !bytes.ContainsRune(buffered, '\n') {
				break
			}
			f.next()
		}
		copied := copy(p[n:], f.line)
		n, f.line = n+copied, f.line[copied:]
	}
	if len(f.line) > 0 {
		return n, nil
	}
	return n, f.err
}

// next reads a line, or a piece of a long one.
func (f *eventFilter) next() {
	line, err := f.in.ReadSlice('\n')
	starts := !f.inside
	f.inside = err == bufio.ErrBufferFull
	if !f.inside {
		f.err = err
	}
	switch {
	case f.dropping:
		f.dropping = !starts || len(bytes.TrimSpace(line)) > 0
	case starts && f.removes(line):
		f.dropping = true
	default:
		f.line = line
	}
}
