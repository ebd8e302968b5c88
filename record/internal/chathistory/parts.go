package chathistory

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// resultForms match the ways in which a response sets its result apart: as a string in code or JSON, such as the
// argument of smolagents' final_answer(), after a label such as CrewAI's "Final Answer:", or in a tag.
var resultForms = regexp.MustCompile(`(?is)[(=:]\s*(?:"""(.+?)"""|'''(.+?)'''|"((?:[^"\\]|\\.)+)"|'((?:[^'\\]|\\.)+)')` +
	`|\b(?:answer|result)\**:\**\s*(.+)|<\w*(?:answer|result)>(.+?)</`)

// resultOf returns the part of a response that a framework may pass on in place of the whole, or "". That is the
// longest argument of the response's only tool call, or else the last match of resultForms in its text. A part is
// skipped if it is short, or if the system prompt or the first message contains it already.
func resultOf(q *wire.Request, a *wire.Reply) string {
	const searched = 1 << 14 // bytes at the end of the text
	var parts []string
	text := wire.Visible(a.Text())
	for _, m := range resultForms.FindAllStringSubmatch(text[max(0, len(text)-searched):], -1) {
		parts = append(parts, cmp.Or(m[1:]...))
	}
	if len(a.Tools) == 1 {
		parts = append(parts, slices.MaxFunc(append(a.Tools[0].Words(), ""), func(x, y string) int { return len(x) - len(y) }))
	}
	for _, part := range slices.Backward(parts) {
		part = strings.TrimSpace(part)
		if len(part) >= minPhraseLen && !mention(slices.Concat(q.System, q.Messages[:min(1, len(q.Messages))]), part) {
			return part
		}
	}
	return ""
}
