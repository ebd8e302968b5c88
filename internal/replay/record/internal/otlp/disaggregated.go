package otlp

import (
	"math"
	"slices"
	"strings"
)

// With prefill/decode disaggregation, a proxy sends each request to a prefill server with a limit of one token, and then
// to a decode server. Both export a span with the whole prompt, in one trace
// (https://llm-d.ai/docs/0.7/proposals/distributed-tracing).

// maxHandoverMs bounds the time from the end of a prefill server's span to the start of the decode server's. The
// transfer of the KV cache is inside the latter, so this covers only the proxy and the difference between the clocks.
const maxHandoverMs = 2000

const (
	ttftAttribute         = "gen_ai.response.time_to_first_chunk" // in seconds
	cachedTokensAttribute = "gen_ai.usage.cache_read.input_tokens"
	requestIDAttribute    = "gen_ai.request.id"
)

// promptKey is what the two spans of a disaggregated request have in common.
type promptKey struct {
	trace       string
	inputTokens float64
}

func (s *Span) promptKey() promptKey {
	return promptKey{s.Trace, s.numberAttr("gen_ai.usage.input_tokens")}
}

// joinPrefillSpans makes one span of the two of each disaggregated request. spans and the result are sorted by start.
func (f spanForest) joinPrefillSpans(spans []*Span) (kept []*Span, numJoined int) {
	spansByPrompt := map[promptKey][]*Span{}
	for _, span := range spans {
		if span.isEngineCall() {
			key := span.promptKey()
			spansByPrompt[key] = append(spansByPrompt[key], span)
		}
	}

	isPaired, isDropped := map[*Span]bool{}, map[*Span]bool{}
	for _, prefill := range spans {
		if isPaired[prefill] || !prefill.mayBePrefill() {
			continue
		}
		decode := f.decodeSpanOf(prefill, spansByPrompt[prefill.promptKey()], isPaired)
		if decode == nil {
			continue
		}

		decode.includePrefill(prefill)
		isPaired[prefill], isPaired[decode] = true, true
		isDropped[prefill] = true
	}

	kept = slices.DeleteFunc(slices.Clone(spans), func(span *Span) bool { return isDropped[span] })
	slices.SortStableFunc(kept, byStartOuterFirst)
	return kept, len(isDropped)
}

// isEngineCall reports whether an engine wrote the span, and not its client: only engines use gen_ai.latency.*.
func (s *Span) isEngineCall() bool {
	return s.isCall() && s.stringAttr("gen_ai.latency.time_to_first_token", "gen_ai.latency.e2e") != ""
}

func (s *Span) mayBePrefill() bool {
	return s.isEngineCall() && !s.Failed && s.numberAttr("gen_ai.usage.output_tokens") == 1
}

// decodeSpanOf returns the span among those with the same prompt length that continues a prefill, or nil.
//
// A call of one token may also be a classification or may warm a cache. So the two spans must have the same request id,
// or the names must say that only the first is a prefill. Among several, as in parallel samples, the nearest one counts.
func (f spanForest) decodeSpanOf(prefill *Span, candidates []*Span, isPaired map[*Span]bool) (decode *Span) {
	requestID := prefill.stringAttr(requestIDAttribute)
	nearestMs := math.Inf(1)

	for _, candidate := range candidates {
		if candidate == prefill || isPaired[candidate] {
			continue
		}

		// SGLang's router sends to both servers at once, so the decode may start at any time during the prefill.
		handoverMs := msBetween(prefill.EndNs, candidate.StartNs)
		startsInTime := handoverMs <= maxHandoverMs && msBetween(candidate.StartNs, prefill.StartNs) <= maxHandoverMs
		if !startsInTime {
			continue
		}

		if requestID != "" && candidate.stringAttr(requestIDAttribute) == requestID {
			return candidate
		}
		namesAgree := f.isNamedPrefill(prefill) && !f.isNamedPrefill(candidate)
		if namesAgree && math.Abs(handoverMs) < nearestMs {
			decode, nearestMs = candidate, math.Abs(handoverMs)
		}
	}
	return decode
}

// isNamedPrefill reports whether the name of a span, of its service or of its parent, a proxy's span, says "prefill".
// SGLang calls its spans "prefill Req ID" and "decode Req ID" (trace_req_start).
func (f spanForest) isNamedPrefill(span *Span) bool {
	names := span.name + " " + span.service
	if parent := f.parent(span); parent != nil {
		names += " " + parent.name
	}
	return strings.Contains(strings.ToLower(names), "prefill")
}

// msBetween returns the time from one Unix time in ns to another, which is negative if the second is earlier.
func msBetween(fromNs, toNs uint64) float64 { return float64(int64(toNs-fromNs)) / 1e6 }

// includePrefill extends a decode server's span to the start of its prefill.
func (s *Span) includePrefill(prefill *Span) {
	startNs := min(s.StartNs, prefill.StartNs)
	if ttftSeconds := s.numberAttr(ttftAttribute); ttftSeconds >= 0 {
		s.attributes.PutDouble(ttftAttribute, ttftSeconds+msBetween(startNs, s.StartNs)/1000)
	}
	s.StartNs = startNs

	// A decode server reports the transferred prompt as cached.
	s.attributes.Remove(cachedTokensAttribute)
	if cachedTokens, ok := prefill.attributes.Get(cachedTokensAttribute); ok {
		cachedTokens.CopyTo(s.attributes.PutEmpty(cachedTokensAttribute))
	}
}
