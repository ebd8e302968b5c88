package otlp

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// repair leaves one span per call or tool run and gives each an end. spans must be sorted by start
// time. The notes describe the changes.
func (f forest) repair(spans []*Span) (kept []*Span, notes []string) {
	extra := f.nested(spans)
	kept = slices.DeleteFunc(slices.Clone(spans), func(s *Span) bool { return extra[s] })
	extra = doubled(kept)
	kept = slices.DeleteFunc(kept, func(s *Span) bool { return extra[s] })
	if n := len(spans) - len(kept); n > 0 {
		notes = append(notes, human.Plural(n, "nested or doubled span")+" left out: each call and tool run counts once")
	}
	if n := f.bound(kept); n > 0 {
		notes = append(notes, human.Plural(n, "span")+" without an end: taken to last until the next span of the session starts")
	}
	return kept, notes
}

// nested finds inference spans that duplicate an enclosing or enclosed span. If a gateway, a server
// or a second instrumentation reports the same request, the outer span is kept. A span around
// several successful calls of its own service is their total, so the inner spans are kept.
func (f forest) nested(spans []*Span) map[*Span]bool {
	inner, extra := map[*Span][]*Span{}, map[*Span]bool{}
	for _, s := range spans {
		if outer := f.callAbove(s); outer != nil && outer != s && s.isCall() && s.overlaps(outer) {
			inner[outer] = append(inner[outer], s)
		}
	}
	succeeded := func(outer *Span) []*Span {
		return slices.DeleteFunc(slices.Clone(inner[outer]), func(s *Span) bool { return s.Failed })
	}
	var drop func(outer *Span)
	drop = func(outer *Span) {
		for _, s := range inner[outer] {
			if !extra[s] {
				extra[s] = true
				drop(s)
			}
		}
		if good := succeeded(outer); len(good) > 0 {
			outer.adopt(good[len(good)-1])
		}
	}
	for _, s := range spans {
		if good := succeeded(s); len(good) > 1 && good[0].service == s.service {
			extra[s] = true
		} else {
			drop(s)
		}
	}
	return extra
}

// overlaps reports whether two spans could describe the same call. The times of different services are not compared,
// because their clocks may disagree. A span without an end (endless) may last for any time.
func (s *Span) overlaps(other *Span) bool {
	startsInTime := other.endless || s.StartNs < other.EndNs
	endsInTime := s.endless || other.StartNs < s.EndNs
	return s.service != other.service || startsInTime && endsInTime
}

// callAbove returns the enclosing inference span, unless a tool run or agent lies between.
func (f forest) callAbove(s *Span) *Span {
	for depth, up := len(f), f.parent(s); up != nil && depth > 0 && !up.isTool() && !up.isAgent(); depth, up = depth-1, f.parent(up) {
		if up.isCall() {
			return up
		}
	}
	return nil
}

// doubled finds spans that overlap an earlier one with the same response id or tool call id.
// Without ids, the same counts under the same parent from another instrumentation suffice.
func doubled(spans []*Span) map[*Span]bool {
	seen, extra := map[[4]string]*Span{}, map[*Span]bool{}
	for _, s := range spans {
		id := s.text("gen_ai.response.id", "gen_ai.tool.call.id")
		byID := [4]string{s.Trace, s.operation(), id}
		byCounts := [4]string{s.Trace, s.Parent, s.text("gen_ai.usage.input_tokens"), s.text("gen_ai.usage.output_tokens")}
		first := seen[byID]
		if other := seen[byCounts]; first == nil && other != nil && other.scope != s.scope && s.isCall() {
			first = other
		}
		if first != nil && s.StartNs < first.EndNs {
			first.adopt(s)
			extra[s] = true
			continue
		}
		if id != "" {
			seen[byID] = s
		}
		if s.isCall() && byCounts[3] != "" {
			seen[byCounts] = s
		}
	}
	return extra
}

// adopt fills in missing data from another span of the same call.
func (s *Span) adopt(other *Span) {
	for name, v := range other.attributes.All() {
		if _, there := s.attributes.Get(name); !there && strings.HasPrefix(name, "gen_ai.") {
			v.CopyTo(s.attributes.PutEmpty(name))
		}
	}
	if len(s.events) == 0 {
		s.events = other.events
	}
	if s.endless && !other.endless {
		s.EndNs, s.endless = max(s.StartNs, other.EndNs), false
	}
}

// bound ends each span that has no end at the start of the session's next span, so that its time is not taken for a
// pause. It returns the number of such spans.
func (f forest) bound(spans []*Span) (n int) {
	next := map[string]uint64{}
	for _, s := range slices.Backward(spans) {
		if s.isAgent() {
			continue
		}
		session := f.place(s).session
		if s.endless {
			s.EndNs = max(s.StartNs, next[session])
			n++
		}
		next[session] = s.StartNs
	}
	return n
}
