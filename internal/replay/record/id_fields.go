package record

import (
	"bytes"
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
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

// fieldSet is a set of fields that the recorder adds to one kind of request. The recorder remembers for each set
// whether the server accepts it.
type fieldSet struct {
	requestKind
	joinedNames string
	model       string // "" for all models
}

// addedFields records the fields that were added to a request, and keeps the original body.
type addedFields struct {
	fieldSet
	names          []string
	originalBody   []byte
	acceptedBefore bool // the server has accepted the fields for this kind
}

// mayChangeBody reports whether the recorder may add fields to the call's request.
func (c *call) mayChangeBody(req *http.Request) bool {
	isOpaque := req.Header.Get("Content-Encoding") != "" || c.isUnsupported
	return !isOpaque && c.recorder.opts.Ask != AskNever
}

// setBodyWithIDFields gives a request the client's body, with the fields of [call.addIDFields].
func (c *call) setBodyWithIDFields(req *http.Request, body []byte) {
	c.forwardedBody = c.addIDFields(req, body)
	setBody(req, c.forwardedBody)
}

// addIDFields adds the fields that ask for token ids and experts to a request body, if [Options.Ask] allows it and the
// server may support them.
func (c *call) addIDFields(req *http.Request, body []byte) []byte {
	r := c.recorder
	if !c.mayChangeBody(req) {
		return body
	}

	kind := requestKind{c.api, laxjson.Get(body, "stream").Bool()}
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
		candidate := fieldSet{requestKind: kind, joinedNames: strings.Join(fields, ", ")}
		accepted, tried := r.acceptedByFieldSet.Load(candidate)
		wasRejected := (tried && !accepted.(bool)) || slices.Contains(c.rejectedFieldSets, candidate)
		if fields == nil || wasRejected {
			continue
		}

		newBody, added := withFields(body, fields)
		if added != nil {
			c.addedFields = &addedFields{candidate, added, body, tried}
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
	return bytes.Contains(body, []byte(`"`+field+`"`)) && laxjson.Get(body, field).Exists()
}

// causesIDEvent reports whether the added fields make SGLang end a stream with an extra event that holds
// [dialect.Extension]. It is false if the client asked for that event too.
func (a *addedFields) causesIDEvent() bool {
	if a == nil {
		return false
	}

	wasAdded := func(field string) bool { return slices.Contains(a.names, field) }
	clientAsked := func(field string) bool {
		return bodyHasField(a.originalBody, field) && laxjson.Get(a.originalBody, field).Bool()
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
