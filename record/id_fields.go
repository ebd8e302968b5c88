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

// idFields returns the request fields that make a server return ids and experts for this kind.
func (k requestKind) idFields(d *dialect.Dialect) []string {
	return d.Ask(k.api == wire.Chat, k.stream)
}

// longestIDFields returns the longest of the known servers' field lists that include the common field return_token_ids.
// The recorder sends these fields while the kind of server is unknown,
// so that the first calls get their expert ids too.
func (k requestKind) longestIDFields() (longest []string) {
	for _, d := range dialect.All {
		if fields := k.idFields(d); len(fields) > len(longest) && slices.Contains(fields, dialect.ReturnTokenIDs) {
			longest = fields
		}
	}
	return longest
}

// idFieldSet is a set of request fields that make a server return token ids and experts, for one kind of request. The
// recorder remembers for each set whether the server accepts it.
type idFieldSet struct {
	requestKind
	joinedNames string
}

// addedFields records the fields that were added to a request, and keeps the original body.
type addedFields struct {
	idFieldSet
	names          []string
	originalBody   []byte
	acceptedBefore bool // the server has accepted the fields for this kind
}

// addIDFields adds the fields that ask for token ids and experts to a request body, if [Options.Ask] allows it and the
// server may support them. This is the only change that the recorder makes to a request body.
func (c *call) addIDFields(req *http.Request, body []byte) []byte {
	r := c.recorder
	isOpaque := req.Header.Get("Content-Encoding") != "" || wire.Unsupported(req.Method, req.URL.Path)
	if isOpaque || r.opts.Ask == AskNever {
		return body
	}

	kind := requestKind{c.api, gjson.GetBytes(body, "stream").Bool()}
	caps := r.capabilities.get(req.Context(), maxCallWait)
	if caps.idFieldsByKind[kind] == nil && !caps.isLoading && r.opts.Ask == AskAuto {
		return body
	}

	likelyFields, serverDialect := caps.idFieldsByKind[kind], r.serverDialect.Load()
	if likelyFields == nil && serverDialect == nil {
		likelyFields = kind.longestIDFields()
	}

	// Take the first set of fields that the server has not rejected, from the most to the least specific.
	for _, fields := range [][]string{
		likelyFields,
		kind.idFields(cmp.Or(serverDialect, dialect.OpenAI)),
		kind.idFields(dialect.OpenAI),
	} {
		fieldSet := idFieldSet{kind, strings.Join(fields, ", ")}
		accepted, tried := r.acceptedByFieldSet.Load(fieldSet)
		wasRejected := (tried && !accepted.(bool)) || slices.Contains(c.rejectedFieldSets, fieldSet)
		if fields == nil || wasRejected {
			continue
		}

		newBody, added := withFields(body, fields)
		if added != nil {
			c.addedFields = &addedFields{fieldSet, added, body, tried}
		}
		return newBody
	}
	return body
}

// withFields sets fields to true at the start of a JSON object, except those that the client has set.
func withFields(body []byte, fields []string) (newBody []byte, added []string) {
	const spaces = " \t\r\n"
	braceIndex := len(body) - len(bytes.TrimLeft(body, spaces))
	if !bytes.HasPrefix(body[braceIndex:], []byte("{")) {
		return body, nil
	}

	var members []string
	for _, field := range fields {
		if !bodyHasField(body, field) {
			added, members = append(added, field), append(members, `"`+field+`":true`)
		}
	}
	if added == nil {
		return body, nil
	}

	if !bytes.HasPrefix(bytes.TrimLeft(body[braceIndex+1:], spaces), []byte("}")) {
		members = append(members, "") // for a comma before the client's first member
	}
	return slices.Concat(body[:braceIndex+1], []byte(strings.Join(members, ",")), body[braceIndex+1:]), added
}

// bodyHasField searches for the field's name first, which usually avoids parsing a long request.
func bodyHasField(body []byte, field string) bool {
	return bytes.Contains(body, []byte(`"`+field+`"`)) && gjson.GetBytes(body, field).Exists()
}

// causesIDEvent reports whether the added fields make SGLang end a stream with an extra event that holds
// [dialect.Extension]. It is false if the client asked for that event too.
func (a *addedFields) causesIDEvent() bool {
	if a == nil {
		return false
	}

	wasAdded := func(field string) bool { return slices.Contains(a.names, field) }
	clientAsked := func(field string) bool {
		return bodyHasField(a.originalBody, field) && gjson.GetBytes(a.originalBody, field).Bool()
	}
	return slices.ContainsFunc(dialect.ExtensionFields, wasAdded) &&
		!slices.ContainsFunc(dialect.ExtensionFields, clientAsked)
}

// isIDEvent reports whether text starts SGLang's extra event, which has [dialect.Extension] and no choices. Behind
// LiteLLM (gatewayDropsChunks), any event with empty choices and no usage counts as the remains of that event.
func (c *call) isIDEvent(text []byte) bool {
	text = text[:min(len(text), 1<<10)]
	hasMember := func(member string) bool { return bytes.Contains(text, []byte(`"`+member+`":{`)) }
	if !bytes.Contains(text, []byte(`"choices":[]`)) {
		return false
	}
	return hasMember(dialect.Extension) || (c.gatewayDropsChunks && !hasMember("usage"))
}

// eventFilter removes from a stream the event that only the recorder asked for. That event has no choices, and a client
// that expects a choice in every event would fail.
type eventFilter struct {
	in           *bufio.Reader
	shouldRemove func(line []byte) bool
	line         []byte // not yet returned
	err          error
	inLongLine   bool // the last read ended inside a long line
	dropping     bool // lines are dropped, up to the empty line that ends the event
}

// Read returns the whole lines that have arrived, and waits only if there are none.
func (f *eventFilter) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(f.line) == 0 {
			if buffered, _ := f.in.Peek(f.in.Buffered()); f.err != nil ||
				(n > 0 && !bytes.ContainsRune(buffered, '\n')) {
				break
			}
			f.readLine()
		}
		copied := copy(p[n:], f.line)
		n, f.line = n+copied, f.line[copied:]
	}

	if len(f.line) > 0 {
		return n, nil
	}
	return n, f.err
}

// readLine reads a line, or a piece of a long one.
func (f *eventFilter) readLine() {
	line, err := f.in.ReadSlice('\n')
	atLineStart := !f.inLongLine
	f.inLongLine = err == bufio.ErrBufferFull
	if !f.inLongLine {
		f.err = err
	}

	switch {
	case f.dropping:
		f.dropping = !atLineStart || len(bytes.TrimSpace(line)) > 0
	case atLineStart && f.shouldRemove(line):
		f.dropping = true
	default:
		f.line = line
	}
}
