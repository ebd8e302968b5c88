package wire

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	servers "github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/trace/experts"
)

// Reply accumulates a response of any API, from one call of [Reply.Whole] or a call of [Reply.Event] for each event. It
// keeps only the first choice. It is not safe for concurrent use.
type Reply struct {
	ID, Model string
	Finish    string
	// PromptIDs and OutputIDs are the token ids that the server returned.
	PromptIDs, OutputIDs []uint32
	hasOutputIDs         bool
	// Token counts as reported by the server; -1 if missing.
	PromptTokens, OutputTokens, Cached int32
	ImageTokens                        int32  // among PromptTokens; 0 if missing
	Accepted                           *int32 // the output tokens that were accepted drafts; nil if missing
	Tools                              []ToolCall
	Corrected                          bool // PromptTokens was reported without the cached part
	Experts                            []experts.Chunk
	Metrics                            json.RawMessage
	// FlatExperts holds expert ids without a shape, as SGLang sends them. From is the kind of server that non-standard
	// members of the response have revealed, or nil.
	FlatExperts string
	From        *servers.Dialect
	// Ended is set once the response is complete. Failure and Message are set if it is an error.
	Ended            bool
	Failure, Message string
	// ChunkMs holds the arrival time of each chunk with content, and ChunkIDs the number of token ids in each.
	ChunkMs           []float64
	ChunkIDs          []int32
	text              strings.Builder
	reasoning         strings.Builder
	hasReasoningBlock bool          // the response has a block of reasoning, perhaps without text
	toolByStreamIndex map[int64]int // stream index → position in Tools
	nowMs             float64
	chunkHasContent   bool
	chunkHasAllIDs    bool       // the current chunk's ids are those of the whole response
	chunkMembers      jsonObject // the current chunk
	extensions        servers.Reply
	choiceMembers     jsonObject
	parser            *apiParser
	usageReport       usage.Report
	extraBytes        int // bytes of tool calls and expert ids

	outputItems []outputItem // those that a later request may refer to
}

// ToolCall is a tool call in a response. It was complete at Ms, after Output ids.
type ToolCall struct {
	ID, Name, Args string
	Ms             float64
	Output         int32
	Server         bool // the server runs it inside the call
	argsBuilder    *strings.Builder
}

// NewReply returns an empty Reply.
func NewReply(api API) *Reply {
	return &Reply{
		PromptTokens:      -1,
		OutputTokens:      -1,
		Cached:            -1,
		parser:            parsersByAPI[api],
		toolByStreamIndex: map[int64]int{},
	}
}

// Text returns the generated text.
func (a *Reply) Text() string { return a.text.String() }

// HasIDs reports whether the server returned the ids of the output.
func (a *Reply) HasIDs() bool { return a.hasOutputIDs }

// IDsByChunk returns the id count of each chunk, or nil if unknown.
func (a *Reply) IDsByChunk() []int32 {
	n := 0
	for _, ids := range a.ChunkIDs {
		n += int(ids)
	}
	if n != len(a.OutputIDs) || n == 0 {
		return nil
	}
	return a.ChunkIDs
}

// FirstMs returns the time of the first content, or NaN.
func (a *Reply) FirstMs() float64 {
	if len(a.ChunkMs) == 0 {
		return math.NaN()
	}
	return a.ChunkMs[0]
}

// Whole parses a non-streaming response that was complete at ms.
func (a *Reply) Whole(body []byte, ms float64) {
	root, ok := jsonObject(nil).parse(body)
	if !ok {
		a.Fail("unreadable", "the response is not JSON")
		return
	}

	a.parseChunk(ms, func() {
		if !a.parseError(root) {
			a.parser.parseResponse(root, a)
		}
	})
	a.Ended = a.Failure == ""
}

// Event parses the data of a stream event that arrived at ms.
func (a *Reply) Event(data []byte, ms float64) {
	data = bytes.TrimSpace(data)
	if len(data) == 0 || string(data) == "[DONE]" { // empty events keep a connection alive
		a.Ended = a.Ended || len(data) > 0
		return
	}

	root, ok := a.chunkMembers.parse(data)
	if !ok {
		a.Fail("unreadable", "an event is not JSON")
		return
	}

	a.chunkMembers = root
	a.parseChunk(ms, func() {
		if !a.parseError(root) {
			a.parser.parseEvent(root, a)
		}
	})
}

// parseChunk calls read to parse a chunk, and records the chunk's time if it has content or token ids. Ids that arrive
// all at once in a final event say nothing about when they were generated, so they alone do not count as a chunk.
func (a *Reply) parseChunk(ms float64, read func()) {
	numIDsBefore := len(a.OutputIDs)
	a.nowMs = ms
	a.chunkHasContent = false
	a.chunkHasAllIDs = false
	read()
	if abort := servers.AbortMessage(a.Finish); abort != "" {
		a.Fail("error_in_answer", abort)
	}

	numNewIDs := len(a.OutputIDs) - numIDsBefore
	idsTellTime := !a.Ended && (!a.chunkHasAllIDs || a.ChunkMs == nil)
	if a.chunkHasContent || (numNewIDs > 0 && idsTellTime) {
		a.ChunkMs = append(a.ChunkMs, ms)
		a.ChunkIDs = append(a.ChunkIDs, int32(numNewIDs))
	}
}

// parseError records an error object and reports whether there was one. Servers such as vLLM also send
// errors inside streams with status 200.
func (a *Reply) parseError(root jsonObject) bool {
	e := root.get("error")
	if root.get("object").Str == "error" { // the error is the object itself
		e = asText(root.get("message").Str)
	}
	if !e.Exists() || e.Type == gjson.Null {
		return false
	}

	message := e.Get("message").Str
	if e.Type == gjson.String {
		message = e.Str
	}
	a.Fail("error_in_answer", message)
	return true
}

// Fail marks the response as failed. The first error wins.
func (a *Reply) Fail(reason, message string) {
	if a.Failure == "" {
		a.Failure, a.Message = reason, strings.Clone(message)
	}
}

func (a *Reply) addText(v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" {
		a.text.WriteString(v.Str)
		a.chunkHasContent = true
	}
}

func (a *Reply) addReasoning(v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" {
		a.reasoning.WriteString(v.Str)
		a.chunkHasContent = true
	}
}

// parseCommonFields parses the top-level fields that all APIs share.
func (a *Reply) parseCommonFields(root jsonObject) {
	setString(&a.ID, root.get("id"))
	setString(&a.Model, root.get("model"))
	if m := root.get("metrics"); m.IsObject() && gjson.Valid(m.Raw) {
		a.Metrics = json.RawMessage(m.Raw)
	}
}

// setString copies v to dst if it is a non-empty string.
func setString(dst *string, v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" && v.Str != *dst {
		*dst = strings.Clone(v.Str)
	}
}

// Size estimates the Reply's memory in bytes.
func (a *Reply) Size() int {
	return a.extraBytes + a.text.Len() + a.reasoning.Len() +
		4*(len(a.PromptIDs)+len(a.OutputIDs)) + 12*len(a.ChunkMs) + 128*len(a.Tools)
}

// addUsage parses usage objects.
func (a *Reply) addUsage(objects ...gjson.Result) {
	for _, u := range objects {
		if u.IsObject() {
			a.usageReport.Add(u)
			t := a.usageReport.Tokens()
			a.PromptTokens = t.Prompt
			a.OutputTokens = t.Output
			a.Cached = t.Cached
			a.Corrected = t.Corrected
			details := firstPresent(u, "prompt_tokens_details", "input_tokens_details")
			if n := firstPresent(details, "image_tokens", "multimodal_tokens.image").Int(); n > 0 { // SGLang's name, and vLLM's
				a.ImageTokens = int32(min(n, math.MaxInt32))
			}
		}
	}
}

// addToolFragment adds a fragment to the tool call with an index in the stream. Some servers give all tool calls the
// same index, so a new id with a name starts a new tool call.
func (a *Reply) addToolFragment(index int64, id, name, args gjson.Result) *ToolCall {
	i, ok := a.toolByStreamIndex[index]
	namesCall := name.Str != "" && id.Str != ""
	isOtherCall := ok && namesCall && a.Tools[i].ID != "" && id.Str != a.Tools[i].ID
	if !ok || isOtherCall {
		i = len(a.Tools)
		a.toolByStreamIndex[index] = i
		a.Tools = append(a.Tools, ToolCall{argsBuilder: new(strings.Builder)})
	}

	t := &a.Tools[i]
	setString(&t.ID, id)
	setString(&t.Name, name)
	switch {
	case args.Str != "": // replaces the empty object with which Anthropic starts a block
		t.argsBuilder.WriteString(args.Str)
		t.Args = t.argsBuilder.String()
	case args.Type == gjson.JSON:
		t.Args = strings.Clone(args.Raw)
	}

	t.Ms, t.Output = a.nowMs, int32(len(a.OutputIDs))
	a.chunkHasContent = true
	a.extraBytes += len(id.Raw) + len(name.Raw) + len(args.Raw)
	return t
}

// Hidden returns how many output tokens are reasoning that the response withholds or only summarizes. If the server
// does not count reasoning tokens, as Anthropic's does not, they are the output tokens that the visible text does not
// explain.
func (a *Reply) Hidden() int32 {
	const usualBytesPerToken, minBytesPerToken = 4, 2
	tokens := int(a.usageReport.Reasoning())
	if tokens < 0 && a.hasReasoningBlock {
		visibleBytes := a.text.Len()
		for i := range a.Tools {
			visibleBytes += len(a.Tools[i].Name) + len(a.Tools[i].Args)
		}
		tokens = int(a.OutputTokens) - (visibleBytes+usualBytesPerToken-1)/usualBytesPerToken
	}

	// Nothing is hidden if the reasoning that is shown is long enough to be all of it.
	if a.reasoning.Len() >= minBytesPerToken*tokens {
		return 0
	}
	return int32(tokens)
}

// AtLimit reports whether the response was ended by its token limit.
func (a *Reply) AtLimit() bool {
	switch a.Finish {
	case "length", "max_tokens", "max_output_tokens":
		return true
	}
	return false
}

// ChatMessage returns the response as a chat message.
func (a *Reply) ChatMessage() json.RawMessage { return a.chatMessageWith(a.Text()) }

// TrimmedMessage is like ChatMessage, but trims whitespace around the text.
func (a *Reply) TrimmedMessage() json.RawMessage {
	return a.chatMessageWith(strings.TrimSpace(a.Text()))
}

func (a *Reply) chatMessageWith(text string) json.RawMessage {
	m := chatTurn{Role: "assistant", Thoughts: a.reasoning.String(), Content: text}
	for _, t := range a.Tools {
		m.Calls = append(m.Calls, functionCall(t.ID, t.Name, t.Args))
	}
	return marshal(m)
}

// addOutputIDs appends output ids.
func (a *Reply) addOutputIDs(v gjson.Result) {
	if v.IsArray() {
		a.OutputIDs = a.appendIDsOrFail(a.OutputIDs, v)
		a.hasOutputIDs = true
	}
}

// setPromptIDs sets the prompt ids, once.
func (a *Reply) setPromptIDs(v gjson.Result) {
	if v.IsArray() && a.PromptIDs == nil {
		a.PromptIDs = a.appendIDsOrFail([]uint32{}, v)
	}
}

// appendIDsOrFail appends the ids in an array. Any other element makes the response unreadable.
func (a *Reply) appendIDsOrFail(dst []uint32, v gjson.Result) []uint32 {
	dst, ok := appendIDs(dst, v.Raw)
	if !ok {
		a.Fail("unreadable", "token ids are not integers")
	}
	return dst
}

// appendIDs appends the numbers in a JSON array. If one is not a valid id, it returns dst and false.
func appendIDs(dst []uint32, text string) (ids []uint32, ok bool) {
	ids = slices.Grow(dst, strings.Count(text, ",")+1)
	id, digits := uint64(0), 0
	for i := range len(text) {
		c := text[i]
		if digit := c - '0'; digit <= 9 {
			id, digits = id*10+uint64(digit), digits+1
			continue
		}
		switch {
		case c > ' ' && c != ',' && c != '[' && c != ']', id > math.MaxUint32, digits > 10:
			return dst, false
		case digits > 0:
			ids = append(ids, uint32(id))
			id, digits = 0, 0
		}
	}
	return ids, true
}
