// Package tasks provides the task operations shared by readers, statistics and transforms: copying,
// time shifts, prompt inspection and derived traces.
package tasks

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// MaxBlockIDs limits the block ids that are made for one task or prompt, which is held in memory
// while it is written. That many ids take about 2 GB.
const MaxBlockIDs = 50_000_000

// Recorded returns the recorded times of a node, nil if it has none.
func Recorded(n *trace.Node) *trace.Recorded {
	if n.Details == nil {
		return nil
	}
	return n.Details.Recorded
}

// RetokenizedOutput returns a call's [trace.Details].RetokenizedOutput, or nil.
func RetokenizedOutput(n *trace.Node) []uint32 {
	if n.Details == nil {
		return nil
	}
	return n.Details.RetokenizedOutput
}

// RetokenizedCaveat says what follows for a replay that forces retokenized outputs.
const RetokenizedCaveat = "these ids may not be the generated ones, so cache hits can differ from the recording's"

// ShiftTimes shifts the release and the recorded times of a task.
func ShiftTimes(t *trace.Task, byMs float64) {
	t.ReleaseMs = ShiftedMs(t.ReleaseMs, byMs)
	for i := range t.Nodes {
		if r := Recorded(&t.Nodes[i]); r != nil {
			r.StartMs = ShiftedMs(r.StartMs, byMs)
			r.FirstTokenMs = ShiftedMs(r.FirstTokenMs, byMs)
			r.EndMs = ShiftedMs(r.EndMs, byMs)
		}
	}
}

// ClearMeasurements resets the [trace.Recorded] of a task that is a single call, except for StartMs and IDs, because
// the measurements are valid only under the original load. Other tasks are unchanged.
func ClearMeasurements(t *trace.Task) {
	if len(t.Nodes) != 1 || t.Nodes[0].Kind != trace.LLM {
		return
	}
	if r := Recorded(&t.Nodes[0]); r != nil {
		*r = trace.Recorded{
			StartMs:      r.StartMs,
			FirstTokenMs: math.NaN(),
			EndMs:        math.NaN(),
			IDs:          r.IDs,
		}
	}
}

// ShiftedMs returns ms + byMs, rounded to microseconds and at least 0. A shift of 0 changes nothing, and NaN stays NaN.
func ShiftedMs(ms, byMs float64) float64 {
	if byMs == 0 {
		return ms
	}
	return max(0, math.Round((ms+byMs)*1e3)/1e3)
}

// Context returns a sequence that starts with the first keep tokens of a call's input and output. If n
// has only lengths, it first gives n synthetic tokens.
func Context(n *trace.Node, keep int32) *token.Seq {
	if n.Input == nil {
		n.Input = trace.PrivatePrompt(n.ID, int(n.InputTokens))
	}
	if keep <= n.InputTokens {
		return n.Input
	}
	if n.Output == nil {
		n.Output = trace.Generated(n.ID, int(n.OutputTokens))
	}
	return n.Input.Extend(n.Input.Len(), n.Output)
}

// SetPrompt builds the prompt of n, a node of t, from its kept context and the added pieces.
func SetPrompt(t *trace.Task, n *trace.Node, added []token.Leaf) {
	n.Input = nil
	if n.Keep > 0 {
		n.Input = Context(&t.Nodes[n.Extends], n.Keep).Extend(int(n.Keep), nil)
	}
	for _, l := range added {
		if l.Length > 0 {
			n.Input = n.Input.Extend(n.Input.Len(), Seq(l))
		}
	}
	n.InputTokens = int32(n.Input.Len())
}

// Pieces appends the leaves that s consists of after its first skip tokens, in order.
func Pieces(dst []token.Leaf, s *token.Seq, skip int) []token.Leaf {
	first := len(dst)

	// A sequence links to its parent, so the leaves are found last to first.
	for end := s.Len(); s != nil && end > skip; {
		parent, start := s.Parent()
		from := max(skip-start, 0)
		to := end - start
		if to > from {
			l := s.Leaf()
			l.Length = to - from
			switch {
			case l.Tokens != nil:
				l.Tokens = l.Tokens[from:to]
			case l.BlockIDs != nil:
				l.BlockIDs = l.BlockIDs[from/l.BlockSize:][:(l.Length+l.BlockSize-1)/l.BlockSize]
			}
			dst = append(dst, l)
		}
		s, end = parent, min(end, start)
	}

	slices.Reverse(dst[first:])
	return dst
}

// BlockID derives a block id from two numbers. It fits the signed 64-bit integers of other tools.
func BlockID(scope, id uint64) uint64 { return uint64(token.Chain(token.Key(scope), id)) >> 1 }

// IsRecording reports whether reprise record made a trace, as a proxy or from spans.
func IsRecording(h trace.Header) bool {
	return h.Source.Format == "record" || h.Source.Format == "otlp"
}

// IsRequestLog reports whether a trace was made from a request log, as a table or as JSON.
func IsRequestLog(h trace.Header) bool {
	return h.Source.Format == "csv" || h.Source.Format == "json-log"
}

// ShowsToolCall reports whether a node is a tool run, or a call that asked for one.
func ShowsToolCall(n *trace.Node) bool { return n.Kind == trace.Tool || AsksForTool(n) }

// AsksForTool reports whether a call's recorded output ended with a tool call, in OpenAI's or Anthropic's API.
func AsksForTool(n *trace.Node) bool {
	return n.Details != nil && (n.Details.Finish == "tool_calls" || n.Details.Finish == "tool_use")
}
