package cassette

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// value is part of a request, with text for display and a digest for comparison.
type value struct {
	text   string
	digest uint64
}

func plain(text string) value { return value{text, xxh3.HashString(text)} }

// message is a message of a request, split into its parts. Requests share their messages.
type message []*part

// part is a message or a tool result.
type part struct {
	wire.Part
	// gist is a digest of the text without the words that change from run to run, such as ids and paths. It covers all
	// of an assistant message, and the last text of any other message. It is 0 for a tool result.
	gist uint64
}

// request holds everything that determines a response.
type request struct {
	fields           map[string]value
	system, messages []message
	samplingVersion  int // of a recorded request
}

// newRequest returns a request without messages or tools.
func newRequest(api, model, prompt string, sampling []byte, other map[string]string) request {
	r := request{fields: map[string]value{"api": plain(api), "model": plain(model), "prompt": plain(prompt), "stream": plain("false"), "tools": {}}}
	for name, v := range gjson.ParseBytes(sampling).ForEach {
		r.fields[name.Str] = plain(wire.Canonical(v.Raw))
	}
	for name, digest := range other {
		r.fields[name] = plain("digest " + digest)
	}
	return r
}

// requestOf converts an incoming request. forTrace drops the fields that a trace does not store.
func requestOf(q *wire.Request, forTrace bool) request {
	other := q.Other
	if forTrace {
		other = nil
	}
	r := newRequest(string(q.API), q.Model, q.Prompt, q.Sampling, other)
	r.fields["tools"] = tools(string(q.Offered()))
	if forTrace {
		r.continueFrom(cmp.Or(q.Conversation, q.Previous))
	}
	for _, m := range q.System {
		r.system = append(r.system, newMessage(string(q.API), m.Raw))
	}
	for _, m := range q.Messages {
		r.messages = append(r.messages, newMessage(string(q.API), m.Raw))
	}
	return r
}

// previousField replaces all request fields that name a conversation on the server when a trace, not a call log, is
// played. The responses of a trace have their nodes' ids as response ids. The name appears in error messages.
const previousField = "the conversation that it continues"

// continueFrom notes the response or the conversation that a request continues, if any.
func (r *request) continueFrom(id string) {
	if id != "" {
		r.fields[previousField] = plain(id)
	}
}

func tools(list string) value {
	list = wire.Canonical(list)
	if list == "" || list == "[]" {
		return value{}
	}
	return plain(list)
}

// newMessage splits the JSON of a message into its parts, and gives each its gist.
func newMessage(api, raw string) (m message) {
	for _, p := range wire.Parts(wire.API(api), raw) {
		one := &part{Part: p}
		if p.Role == wire.Assistant {
			one.gist = gist(p.Said())
		} else if texts := one.texts(); len(texts) > 0 && p.Role != wire.Tool {
			one.gist = gist(texts[len(texts)-1])
		}
		m = append(m, one)
	}
	return m
}

func (p *part) texts() (all []string) {
	for _, heard := range p.Heard() {
		all = append(all, heard.Text)
	}
	return all
}

func messages(api string, list gjson.Result) (all []message) {
	for _, m := range list.Array() {
		all = append(all, newMessage(api, m.Raw))
	}
	return all
}

// positionedPart is a part in its conversation.
type positionedPart struct {
	*part
	number int // position of its message, from 1
	turn   int // the number of assistant messages up to it
	// answers is set for a tool result. It identifies the tool call by its turn and its index there, which stay the
	// same whatever ids the client gives the tool calls and in whatever order the results come.
	answers uint64
}

// sequence returns the parts of messages, with the results of parallel tool calls in the order of those calls.
func sequence(list []message) (all []positionedPart) {
	turn, places := 0, map[string]uint64{}
	for i, m := range list {
		for _, p := range m {
			if p.Role == wire.Assistant {
				turn++
			}
			for k, id := range p.Calls() {
				places[id] = uint64(turn)<<32 + uint64(k)
			}
			one := positionedPart{part: p, number: i + 1, turn: turn}
			if len(p.Answers) > 0 {
				one.answers = cmp.Or(places[p.Answers[0]], xxh3.HashString(p.Answers[0]))
			}
			at := len(all)
			for at > 0 && one.answers != 0 && all[at-1].answers > one.answers {
				at--
			}
			all = slices.Insert(all, at, one)
		}
	}
	return all
}

// keys identify a request at several levels.
type keys struct {
	content  uint64 // all that the model sees, except tool call ids and the next field's parameters
	sampling uint64 // the sampling parameters that older recordings omit; content has the others
	position uint64 // the task, the model's answers so far and the tool calls that have results
	ids      uint64 // the ids of the tool calls
}

// positionFields are the fields that even a tolerant match compares.
var positionFields = []string{"api", "model", "stream", "prompt", "token_ids", "previous_response_id", "conversation", "thread", previousField}

// keys hashes a request. For its position, the task is the last user message before the model's first answer.
func (r *request) keys() keys {
	var content, sampling, position, ids []byte
	add := binary.LittleEndian.AppendUint64
	for _, name := range slices.Sorted(maps.Keys(r.fields)) {
		if !wire.Omitted(name, 0) {
			content = add(append(content, name...), r.fields[name].digest)
		} else {
			sampling = add(append(sampling, name...), r.fields[name].digest)
		}
	}
	for _, name := range positionFields {
		position = add(position, r.fields[name].digest)
	}
	for _, p := range sequence(r.system) {
		content = add(content, p.Digest)
	}
	var task uint64
	for _, p := range sequence(r.messages) {
		content = add(add(add(content, p.Digest), p.Rest), p.answers)
		ids = append(ids, strings.Join(p.Calls(), " ")...)
		switch {
		case p.Role == wire.Assistant:
			position = add(position, p.gist)
		case p.answers != 0:
			position = add(position, p.answers)
		case p.turn == 0 && (p.Role == wire.User || task == 0):
			task = p.gist
		}
	}
	return keys{xxh3.Hash(content), xxh3.Hash(sampling), xxh3.Hash(add(position, task)), xxh3.Hash(ids)}
}
