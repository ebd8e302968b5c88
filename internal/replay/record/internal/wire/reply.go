package wire

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	servers "github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/streams"
	"github.com/reprise-sim/reprise/internal/trace/experts"
	"github.com/reprise-sim/reprise/internal/trace/usage"
)

// Reply accumulates a response of any API, from one call of [Reply.Whole] or a call of [Reply.Event] for each event. It
// keeps only the first choice. It is not safe for concurrent use.
type Reply struct {
	ID, Model string
	Finish    string
	// StopString is the stop string that ended the output, if the response names it.
	StopString string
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
	delta             streams.Delta // of the current chunk
	shape             streams.Shape
	chunkHasAllIDs    bool       // the current chunk's ids are those of the whole response
	chunkMembers      jsonObject // the current chunk
	extensions        servers.Reply
	choiceMembers     jsonObject
	finishedChoices   finishedChoices
	parser            *apiParser
	usageReport       usage.Report
	extraBytes        int // bytes of tool calls and expert ids

	outputItems []outputItem // the items that a later request may refer to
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
func (r *Reply) Text() string { return r.text.String() }

// HasIDs reports whether the server returned the ids of the output.
func (r *Reply) HasIDs() bool { return r.hasOutputIDs }

// IDsByChunk returns the id count of each chunk, or nil if unknown.
func (r *Reply) IDsByChunk() []int32 {
	n := 0
	for _, ids := range r.ChunkIDs {
		n += int(ids)
	}
	if n != len(r.OutputIDs) || n == 0 {
		return nil
	}
	return r.ChunkIDs
}

// FirstMs returns the time of the first content, or NaN.
func (r *Reply) FirstMs() float64 {
	if len(r.ChunkMs) == 0 {
		return math.NaN()
	}
	return r.ChunkMs[0]
}

// Whole parses a non-streaming response that was complete at ms.
func (r *Reply) Whole(body []byte, ms float64) {
	root, ok := jsonObject(nil).parse(body)
	if !ok {
		r.Fail("unreadable", "the response is not JSON")
		return
	}

	r.parseChunk(ms, func() {
		if !r.parseError(root) {
			r.parser.parseResponse(root, r)
		}
	})
	r.Ended = r.Failure == ""
}

// Event parses the data of a stream event that arrived at ms.
func (r *Reply) Event(data []byte, ms float64) {
	data = bytes.TrimSpace(data)
	if len(data) == 0 || string(data) == "[DONE]" { // empty events keep a connection alive
		r.Ended = r.Ended || len(data) > 0
		return
	}

	root, ok := r.chunkMembers.parse(data)
	if !ok {
		r.Fail("unreadable", "an event is not JSON")
		return
	}

	r.chunkMembers = root
	r.parseChunk(ms, func() {
		if !r.parseError(root) {
			r.parser.parseEvent(root, r)
		}
	})
}

// parseChunk calls parse, and records the chunk's time if it has content or token ids. Ids that arrive all at once in a
// final event say nothing about when they were generated, so they alone do not count as a chunk.
func (r *Reply) parseChunk(ms float64, parse func()) {
	numIDsBefore := len(r.OutputIDs)
	r.nowMs = ms
	r.chunkHasContent = false
	r.chunkHasAllIDs = false
	r.delta = streams.Delta{IsPreamble: true} // only an event with a choice stands for a token without text
	parse()
	if abort := servers.AbortMessage(r.Finish); abort != "" {
		r.Fail(ErrorInAnswer, abort)
	}

	numNewIDs := len(r.OutputIDs) - numIDsBefore
	idsTellTime := !r.Ended && (!r.chunkHasAllIDs || r.ChunkMs == nil)
	isChunk := r.chunkHasContent || (numNewIDs > 0 && idsTellTime)
	if isChunk {
		r.ChunkMs = append(r.ChunkMs, ms)
		r.ChunkIDs = append(r.ChunkIDs, int32(numNewIDs))
	}

	r.shape.Add(ms, &r.delta, isChunk)
	if r.Finish != "" {
		r.shape.Finish(ms)
	}
}

// Shape returns what a stream shows beyond the times of its chunks.
func (r *Reply) Shape() *streams.Shape {
	shape := r.shape
	shape.ReasoningTokens = r.usageReport.CountedReasoning()
	if shape.ReasoningTokens < 0 && r.hasReasoningBlock {
		shape.ReasoningTokens = r.Hidden()
		shape.HasDigest = true
	}
	return &shape
}

// parseError records an error object and reports whether there was one. Servers such as vLLM also send
// errors inside streams with status 200.
func (r *Reply) parseError(root jsonObject) bool {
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
	r.Fail(ErrorInAnswer, message)
	return true
}

// ErrorInAnswer is the failure of a response that has status 200, and holds an error.
const ErrorInAnswer = "error_in_answer"

// Fail marks the response as failed. The first error wins.
func (r *Reply) Fail(reason, message string) {
	if r.Failure == "" {
		r.Failure, r.Message = reason, strings.Clone(message)
	}
}

func (r *Reply) addText(v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" {
		r.text.WriteString(v.Str)
		r.delta.Bytes += len(v.Str)
		r.chunkHasContent = true
	}
}

func (r *Reply) addReasoning(v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" {
		r.reasoning.WriteString(v.Str)
		r.delta.Bytes += len(v.Str)
		r.delta.HasReasoning = true
		r.chunkHasContent = true
	}
}

// parseCommonFields parses the top-level fields that all APIs share.
func (r *Reply) parseCommonFields(root jsonObject) {
	setString(&r.ID, root.get("id"))
	setString(&r.Model, root.get("model"))
	if m := root.get("metrics"); m.IsObject() && wasValid(m.Raw) {
		r.Metrics = json.RawMessage(m.Raw)
	}
}

// setString copies v to dst if it is a non-empty string.
func setString(dst *string, v gjson.Result) {
	if v.Type == gjson.String && v.Str != "" && v.Str != *dst {
		*dst = strings.Clone(v.Str)
	}
}

// Size estimates the Reply's memory in bytes.
func (r *Reply) Size() int {
	return r.extraBytes + r.text.Len() + r.reasoning.Len() +
		4*(len(r.PromptIDs)+len(r.OutputIDs)) + 12*len(r.ChunkMs) + 128*len(r.Tools)
}

// addUsage updates the token counts from usage objects, and skips values that are not objects.
func (r *Reply) addUsage(objects ...gjson.Result) {
	for _, u := range objects {
		if u.IsObject() {
			r.usageReport.Add(u)
			t := r.usageReport.Tokens()
			r.PromptTokens = t.Prompt
			r.OutputTokens = t.Output
			r.Cached = t.Cached
			r.Corrected = t.Corrected
			details := firstPresent(u, "prompt_tokens_details", "input_tokens_details")

			// SGLang calls the count image_tokens, and vLLM multimodal_tokens.image.
			if n := firstPresent(details, "image_tokens", "multimodal_tokens.image").Int(); n > 0 {
				r.ImageTokens = int32(min(n, math.MaxInt32))
			}
		}
	}
}

// addToolFragment adds a fragment to the tool call that has the given index in the stream. Some servers give all tool
// calls the same index, so a new id with a name starts a new tool call.
func (r *Reply) addToolFragment(index int64, id, name, args gjson.Result) *ToolCall {
	i, ok := r.toolByStreamIndex[index]
	namesCall := name.Str != "" && id.Str != ""
	isOtherCall := ok && namesCall && r.Tools[i].ID != "" && id.Str != r.Tools[i].ID
	if !ok || isOtherCall {
		i = len(r.Tools)
		r.toolByStreamIndex[index] = i
		r.Tools = append(r.Tools, ToolCall{argsBuilder: new(strings.Builder)})
	}

	tool := &r.Tools[i]
	setString(&tool.ID, id)
	setString(&tool.Name, name)
	switch {
	case args.Str != "": // replaces the empty object with which Anthropic starts a block
		tool.argsBuilder.WriteString(args.Str)
		tool.Args = tool.argsBuilder.String()
	case args.Type == gjson.JSON:
		tool.Args = strings.Clone(laxjson.Original(args.Raw))
	}

	tool.Ms, tool.Output = r.nowMs, int32(len(r.OutputIDs))
	r.chunkHasContent = true
	r.delta.Bytes += len(name.Str) + len(args.Str)
	r.extraBytes += len(id.Raw) + len(name.Raw) + len(args.Raw)
	return tool
}

// Hidden returns how many output tokens are reasoning that the response withholds or only summarizes. Some servers,
// such as Anthropic's, do not count reasoning tokens. For a response with a reasoning block, the count is then
// estimated as the output tokens minus the tokens of the visible text and tool calls.
func (r *Reply) Hidden() int32 {
	const usualBytesPerToken, minBytesPerToken = 4, 2
	tokens := int(r.usageReport.CountedReasoning())
	if tokens < 0 && r.hasReasoningBlock {
		visibleBytes := r.text.Len()
		for i := range r.Tools {
			visibleBytes += len(r.Tools[i].Name) + len(r.Tools[i].Args)
		}
		tokens = int(r.OutputTokens) - (visibleBytes+usualBytesPerToken-1)/usualBytesPerToken
	}

	// Nothing is hidden if the visible reasoning is long enough to account for all reasoning tokens.
	if r.reasoning.Len() >= minBytesPerToken*tokens {
		return 0
	}
	return int32(tokens)
}

// MayHideReasoning reports whether the response counts reasoning that it does not show, or has a block of reasoning
// without text.
func (r *Reply) MayHideReasoning() bool {
	return r.Hidden() > 0 || (r.hasReasoningBlock && r.reasoning.Len() == 0)
}

// AtLimit reports whether the response was ended by its token limit.
func (r *Reply) AtLimit() bool {
	switch r.Finish {
	case "length", "max_tokens", "max_output_tokens":
		return true
	}
	return false
}

// ChatMessage returns the response as a chat message.
func (r *Reply) ChatMessage() json.RawMessage { return r.chatMessageWith(r.Text()) }

// TrimmedMessage is like ChatMessage, but trims whitespace around the text.
func (r *Reply) TrimmedMessage() json.RawMessage {
	return r.chatMessageWith(strings.TrimSpace(r.Text()))
}

func (r *Reply) chatMessageWith(text string) json.RawMessage {
	m := chatTurn{Role: "assistant", Thoughts: r.reasoning.String(), Content: text}
	for _, t := range r.Tools {
		m.Calls = append(m.Calls, functionCall(t.ID, t.Name, t.Args))
	}
	return marshal(m)
}

func (r *Reply) addOutputIDs(v gjson.Result) {
	if v.IsArray() {
		r.OutputIDs = r.appendIDsOrFail(r.OutputIDs, v)
		r.hasOutputIDs = true
	}
}

// setPromptIDs keeps only the first list of prompt ids in a response.
func (r *Reply) setPromptIDs(v gjson.Result) {
	if v.IsArray() && r.PromptIDs == nil {
		r.PromptIDs = r.appendIDsOrFail([]uint32{}, v)
	}
}

// appendIDsOrFail appends the ids in an array. Any other element makes the response unreadable.
func (r *Reply) appendIDsOrFail(dst []uint32, v gjson.Result) []uint32 {
	dst, ok := appendIDs(dst, v.Raw)
	if !ok {
		r.Fail("unreadable", "token ids are not integers")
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
