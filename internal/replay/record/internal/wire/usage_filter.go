package wire

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

const usageKey = `"usage"`

// UsageFilter undoes in one stream what asking for usage has done to it. It must see each event once, in order.
//
// By OpenAI's API reference, the question adds an event with the usage, and a null usage to all other events. Gemini
// and some versions of TensorRT-LLM put the usage so far into every chunk instead.
//
// If a server other than vLLM puts usage into its chunks unasked, its stream looks like one that was asked, and loses
// that usage. To tell them apart, the recorder would have to pay for a call of its own, or risk the counts of one of
// the agent's calls.
type UsageFilter struct {
	// NumChoices is the number of choices that the request asks for.
	NumChoices int
	// IsVLLM says that the server is known to be vLLM. The filter also recognizes vLLM by its chunks. vLLM puts usage
	// into them only under --enable-force-include-usage, and then also unasked (should_include_usage in vLLM 0.32 and
	// 0.36), so such a stream passes unchanged.
	IsVLLM bool

	hasUsageInChunks bool
	finished         finishedChoices
}

// ForClient returns an event's data, or its line, as the client would have got it. isVisible is false if the question
// has caused the whole event.
//
// Usage beside a finish reason stays, and so does usage beside a later choice that says something, because servers such
// as OpenRouter send these unasked.
func (f *UsageFilter) ForClient(event []byte) (edited []byte, isVisible bool) {
	objectStart := max(0, bytes.IndexByte(event, '{'))
	object := laxjson.Parse(event[objectStart:])

	wasComplete := f.finished.areAll(f.NumChoices)
	choices := object.Get("choices").Array()
	hasFinishReason := false
	for _, choice := range choices {
		hasFinishReason = f.finished.add(choice) || hasFinishReason
	}

	usage := object.Get("usage")
	usage.Index += objectStart
	if usage.Raw == "null" {
		return withoutUsage(event, usage), true
	}
	if !usage.IsObject() || !isCompleteResult(event[objectStart:]) {
		return event, true
	}

	isChunk := len(choices) > 0 && !wasComplete
	f.hasUsageInChunks = f.hasUsageInChunks || isChunk
	f.IsVLLM = f.IsVLLM || isFromVLLM(object)

	switch {
	case hasFinishReason, f.IsVLLM && f.hasUsageInChunks:
		return event, true
	case isChunk:
		return withoutUsage(event, usage), true
	case slices.ContainsFunc(choices, saysAnything):
		return event, true
	}
	return nil, false
}

// isCompleteResult reports whether an event's data is a whole JSON object without an error.
func isCompleteResult(data []byte) bool {
	members, ok := jsonObject(nil).parse(data)
	return ok && !isPresent(members.get("error"))
}

// isFromVLLM reports whether an event has a sign of vLLM. Its first chunk has prompt_token_ids, if only as null, and its
// last event has its fingerprint (serving.py of its chat completions and of its completions).
func isFromVLLM(object gjson.Result) bool {
	return object.Get("prompt_token_ids").Exists() ||
		object.Get("choices.0.prompt_token_ids").Exists() ||
		strings.HasPrefix(object.Get("system_fingerprint").Str, "vllm-")
}

// saysAnything is false for a choice with an empty delta, such as the one in LiteLLM's event with usage.
func saysAnything(choice gjson.Result) bool {
	for name, value := range choice.ForEach {
		if name.Str != "index" && !slices.Contains([]string{"null", "{}", `""`}, value.Raw) {
			return true
		}
	}
	return false
}

// withoutUsage removes the member whose value was found in the event.
func withoutUsage(event []byte, usage gjson.Result) []byte {
	keyIndex := bytes.LastIndex(event[:usage.Index], []byte(usageKey))
	if keyIndex < 0 || string(bytes.Trim(event[keyIndex+len(usageKey):usage.Index], jsonSpaces)) != ":" {
		return event // the key is spelt with escapes
	}

	// The member goes with the comma before it, or with the one after it if it is the first.
	before := bytes.TrimRight(event[:keyIndex], jsonSpaces)
	after := event[usage.Index+len(usage.Raw):]
	if before, hasComma := bytes.CutSuffix(before, []byte(",")); hasComma {
		return slices.Concat(before, after)
	}
	after = bytes.TrimPrefix(bytes.TrimLeft(after, jsonSpaces), []byte(","))
	return slices.Concat(before, bytes.TrimLeft(after, " "))
}
