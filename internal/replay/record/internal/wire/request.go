package wire

import (
	"encoding/json"
	"slices"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"
)

// Request is a parsed request, in a form that is the same for all APIs. The digests of its body and its messages depend
// on the salt given to [ParseRequest], so they can be compared only within one recording.
type Request struct {
	API     API
	Model   string
	Stream  bool
	Choices int  // the n parameter
	Batched bool // several prompts in one request
	// Digest is the hash of the raw body.
	Digest uint64
	// System holds the leading system messages and Messages the rest; both are empty for a plain
	// prompt. Chain[i] is the digest of Messages up to i. It excludes System, because system
	// prompts contain the time and change when another agent takes over.
	System   []Message
	Messages []Message
	Chain    []uint64
	Tools    string   // tool definitions as JSON, or ""
	Prompt   string   // text prompt of a completion
	IDs      []uint32 // prompt ids, if the client sent ids
	Images   []uint64 // the digest of each image, in their order
	Sampling json.RawMessage
	Session  string // session id, taken from the body field named by Field
	Field    string
	Previous string // id of the response that this request continues
	// Conversation is the id of the server-side conversation that this request continues.
	Conversation string
	// IsBackground is set if the Responses API answers at once, and the client fetches the output later.
	IsBackground bool
	// Other holds digests of other fields that affect the response.
	Other map[string]string
	// ExpertsFrom is the first position whose expert ids the client asks for; −1 is the prompt's last.
	ExpertsFrom int
	// Broken is set if the body is not a JSON object.
	Broken bool
	salt   uint64
}

// Roles of messages.
const (
	System    = 's'
	User      = 'u'
	Assistant = 'a'
	Tool      = 't'
)

// Message is a message of a conversation.
type Message struct {
	Role       byte
	Raw        string   // JSON
	Answers    []string // ids of the tool calls whose results it holds
	digest     uint64
	assistant  assistantTurn // set for an assistant message
	formDigest uint64        // for an assistant message, covers the tool arguments and restDigest: see [Forms]
	// numImages counts the message's images, and imageDataBytes the bytes that they take in Raw.
	numImages, imageDataBytes int
}

// ParseRequest parses a request body. salt is mixed into the digests of the body, messages, tools and images, but not
// into [Request.Other].
func ParseRequest(api API, body []byte, salt uint64) *Request {
	request := &Request{API: api, Choices: 1, Digest: xxh3.HashSeed(body, salt), salt: salt}
	root, ok := jsonObject(nil).parse(body)
	if !ok {
		request.Broken = true
		return request
	}

	request.Model = root.get("model").Str
	request.Stream = root.get("stream").Bool()
	if n := root.get("n"); n.Exists() {
		request.Choices = int(n.Int())
	}
	if tools := root.get("tools"); tools.IsArray() {
		request.Tools = tools.Raw
	}

	request.setSession(root.get("session_id"), "session_id")
	parsersByAPI[api].parseRequest(root, request)
	request.Sampling = samplingParams(root)
	request.Other = otherFieldDigests(root, request)

	// vLLM and SGLang have different fields for the first position whose experts are returned.
	const promptStart = "routed_experts_prompt_start"
	request.ExpertsFrom = int(max(0, root.get(promptStart).Int(), root.get("sampling_params").Get(promptStart).Int()))
	if from := int(root.get("routed_experts_start_len").Int()); from != 0 { // SGLang
		request.ExpertsFrom = from
	}

	request.splitSystem()
	request.Link(nil, nil)
	return request
}

// SystemDigest returns the digest of the leading system messages, or 0 if there are none. The digest depends on the
// API, because a journal stores one text for each digest, and each API writes a system prompt in its own form.
func (r *Request) SystemDigest() uint64 {
	if len(r.System) == 0 {
		return 0
	}
	digest := xxh3.HashStringSeed(string(r.API), r.salt)
	for i := range r.System {
		digest = chainDigest(digest, r.System[i].digest, r.salt)
	}
	return digest
}

// PromptDigest returns a digest of the messages or the text prompt that does not depend on the model.
// It is 0 if the request has neither, as with a prompt of token ids.
func (r *Request) PromptDigest() uint64 {
	if r.Prompt == "" && len(r.Messages) == 0 {
		return 0
	}
	digest := xxh3.HashStringSeed(r.Prompt, r.salt)
	for i := range r.Messages {
		digest = chainDigest(digest, r.Messages[i].digest, r.salt)
	}
	return digest
}

// ToolsDigest returns the digest of the tool definitions, or 0 if there are none.
func (r *Request) ToolsDigest() uint64 {
	if r.Tools == "" {
		return 0
	}
	return xxh3.HashStringSeed(r.Tools, r.salt)
}

// setSession takes the session id from a body field, unless it is already set.
func (r *Request) setSession(v gjson.Result, field string) {
	if r.Session == "" && v.Type == gjson.String && v.Str != "" {
		r.Session, r.Field = v.Str, field
	}
}

func (r *Request) addMessage(m Message) {
	r.addImages(&m)
	r.Messages = append(r.Messages, m)
}

// splitSystem splits off the leading system messages, unless there are no others.
func (r *Request) splitSystem() {
	first := 0
	for first < len(r.Messages) && r.Messages[first].Role == System {
		first++
	}
	if first < len(r.Messages) {
		r.System, r.Messages = r.Messages[:first], r.Messages[first:]
	}
}

// Forms maps the digest of a conversation that ends in a response to a digest of the form in which a client first sent
// that response back.
//
// A client may send a response back as references, with other arguments, or without its server-side tools. The
// message's digest ignores these differences, so that [Request.After] can predict it. They still change the prompt, so
// the form is tracked separately.
type Forms map[uint64]uint64

// Link sets Chain. The model name seeds the hash, so different models share no prefix. Unless forms is nil, Link adds
// new responses to it, and a response that comes in another form than its first gets a different digest. References are
// looked up in items, which may be nil too.
func (r *Request) Link(forms Forms, items *StoredItems) {
	digest := xxh3.HashStringSeed(r.Model, r.salt)
	r.Chain = make([]uint64, len(r.Messages))
	for i := range r.Messages {
		m := &r.Messages[i]
		items.resolve(digest, m)
		digest = chainDigest(digest, m.digest, r.salt)
		switch firstForm, known := forms[digest]; {
		case m.Role != Assistant || forms == nil:
		case !known:
			forms[digest] = m.formDigest
		case firstForm != m.formDigest:
			digest = chainDigest(digest, m.formDigest, r.salt)
		}
		r.Chain[i] = digest
	}
}

// After returns the digest of the conversation with the response appended, or 0 without a conversation.
func (r *Request) After(reply *Reply) uint64 {
	if len(r.Chain) == 0 {
		return 0
	}
	return chainDigest(r.Chain[len(r.Chain)-1], reply.assistantTurn().digest(r.salt), r.salt)
}

// Answer returns a response's digest, which equals the one that [Request.Said] gives when a later request repeats it.
func (r *Request) Answer(reply *Reply) uint64 { return reply.assistantTurn().signature(r.salt) }

// Said returns the digests of the last n assistant messages, oldest first.
func (r *Request) Said(n int) (digests []uint64) {
	for _, m := range slices.Backward(r.Messages) {
		if m.Role == Assistant && len(digests) < n {
			digests = append(digests, m.assistant.signature(r.salt))
		}
	}
	slices.Reverse(digests)
	return digests
}

// Roles returns one letter per message.
func (r *Request) Roles() string {
	roles := make([]byte, len(r.Messages))
	for i := range r.Messages {
		roles[i] = r.Messages[i].Role
	}
	return string(roles)
}

// Answers lists the tool calls whose results are in the conversation.
func (r *Request) Answers() (ids []string) {
	for i := range r.Messages {
		ids = append(ids, r.Messages[i].Answers...)
	}
	return ids
}
