package agentlog

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// split turns a response with several runs of a model into a call for each. c becomes the last, and
// the others are returned. The log has only the times of the whole, so each run gets a share by its output.
func (c *call) split(runs []usage.Run) (earlier []*call) {
	var outputs, written float64
	for _, run := range runs {
		outputs += float64(run.Output)
	}
	whole := *c
	at := func() float64 {
		return jsonrow.Micros(whole.startMs + float64((whole.endMs-whole.startMs)*(written/outputs)))
	}
	previous, rewritten := whole.previous, whole.rewritten
	for i, run := range runs {
		one := call{agent: whole.agent, previous: previous, model: cmp.Or(run.Model, whole.model), line: whole.line,
			tokens: run.Tokens, startMs: at(), rewritten: rewritten, goesOn: true}
		written += float64(run.Output)
		one.endMs = at()
		if i == 0 {
			one.afterPerson = whole.afterPerson
			one.answers = whole.answers
		}
		if i == len(runs)-1 {
			one.tools = whole.tools
			one.goesOn = false
			*c = one
			break
		}
		earlier = append(earlier, &one)
		if one.model == whole.model { // an advisor's prompt is no part of the conversation
			previous = &one
			rewritten = run.Compaction
		}
	}
	return earlier
}
