package graph

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// span is the time range of a family, that is, of related calls, which no HTTP header names. It may turn out to be a
// sub-agent that ran inside a gap: the time between two calls, g.before and g.it, of another agent.
type span struct {
	first      *item
	start, end float64
	placed     int      // placement order of its last node
	roots      []*item  // the calls that wait for nothing
	leaves     []*item  // the calls for which nothing waits
	kind       preamble // equal for the conversations of one kind of agent
}

// spans returns the unnamed families by start time.
func (b *builder) spans() (all []*span) {
	byFamily, count := map[*family]*span{}, map[preamble]int{}
	for _, it := range b.calls {
		if !it.family.unnamed {
			continue
		}
		s := byFamily[it.family]
		if s == nil {
			s = &span{first: it, start: it.start, kind: preambleOf(it)}
			byFamily[it.family] = s
			all = append(all, s)
			count[s.kind]++
		}
		s.end = max(s.end, it.end)
		s.placed = it.placed
		if len(it.after) == 0 {
			s.roots = append(s.roots, it)
		}
		if it.open {
			s.leaves = append(s.leaves, it)
		}
	}
	for _, s := range all {
		if count[s.kind] == 1 { // its system prompt may hold the text of one job
			// Any constant will do: it puts the spans that differ only in a unique system prompt into one kind.
			s.kind.system = 1
		}
	}
	return all
}

// adoptEnclosed makes a conversation a sub-agent if it lies inside another agent's gap, and that gap ends just after
// it. Frameworks wrap the task and the answer of a sub-agent in their own ways, so time is all the evidence there is.
//
// An agent that delegates does so in every job, whereas another user's conversation fits a gap only by chance. So a
// conversation is adopted only if most conversations of its kind (model, system prompt and tools) fit a gap.
func (b *builder) adoptEnclosed() {
	spans := b.spans()
	// First find the conversations that fit a gap, then let each kind vote, and then adopt the kinds that win.
	inside := enclosures(b.gaps, spans)
	fits, waited := map[*span]bool{}, map[*family]bool{}
	for _, g := range b.gaps {
		for _, s := range g.awaits(inside[g]) {
			fits[s] = true
			waited[g.it.family] = true
		}
	}
	lead := map[preamble]int{} // by kind, the spans that fit minus those that do not
	for _, s := range spans {
		if fits[s] {
			lead[s.kind]++
		} else if !waited[s.first.family] { // a conversation that seems to be a parent itself does not vote
			lead[s.kind]--
		}
	}
	var adopted []*span
	for _, g := range b.gaps {
		likely := slices.DeleteFunc(inside[g], func(s *span) bool { return lead[s.kind] <= 0 })
		if awaited := g.awaits(likely); len(awaited) > 0 {
			b.nest(g, awaited)
			adopted = append(adopted, awaited...)
		}
	}
	if len(adopted) > 0 {
		b.items = slices.DeleteFunc(b.items, func(it *item) bool { return it.replaced })
		b.note("another agent waited for %s, which makes each its sub-agent (first: %s)", human.Plural(len(adopted), "conversation"), adopted[0].first.id)
	}
}

// enclosures assigns each span to one of the gaps that contain it: the gap whose start or end is nearest to the span's.
// It sorts gaps in place.
func enclosures(gaps []*gap, spans []*span) map[*gap][]*span {
	slices.SortStableFunc(gaps, func(a, b *gap) int { return cmp.Compare(a.before.end, b.before.end) })
	inside := map[*gap][]*span{}
	var open []*gap
	for _, s := range spans {
		for len(gaps) > 0 && gaps[0].before.end <= s.start {
			open = append(open, gaps[0])
			gaps = gaps[1:]
		}
		open = slices.DeleteFunc(open, func(g *gap) bool { return g.it.start < s.start })
		var best *gap
		nearest := math.Inf(1)
		for _, g := range open {
			distance := min(s.start-g.before.end, g.it.start-s.end)
			// The order of placement must agree with the times, or the new edges could form a cycle.
			isBetween := distance >= 0 && g.before.placed < s.first.placed && s.placed < g.it.placed
			if isBetween && distance <= nearest && !arePeers(g.before, s.first) {
				best = g
				nearest = distance
			}
		}
		if best != nil {
			inside[best] = append(inside[best], s)
		}
	}
	return inside
}

// arePeers reports whether two calls look like those of two users of one agent, rather than of a parent and its
// sub-agent: they have the same model, system prompt and tools, or at least the same non-empty list of tools.
func arePeers(a, b *item) bool {
	p, q := preambleOf(a), preambleOf(b)
	return p == q || p.tools != 0 && p.tools == q.tools
}

// awaits returns the spans inside a gap for which the gap's agent waited, by start time. Those are the spans that end
// just before the gap ends or start just after it starts, and in turn those that start with or lead up to an awaited
// span. There are none unless some span, or a sub-agent that is already known (hiddenUntil), ends just before the gap.
func (g *gap) awaits(inside []*span) (awaited []*span) {
	// The tolerance shrinks with the number of conversations, because one of many comes close by chance.
	within := g.reactionMs(len(inside))
	endsLast := func(s *span) bool { return g.it.start-s.end < within }
	if len(inside) == 0 || !slices.ContainsFunc(inside, endsLast) && g.hiddenUntil() == 0 {
		return nil
	}
	// starts is a work list of times. A span that adjoins one of them is awaited, and adds its own start.
	rest := slices.Clone(inside)
	for starts := []float64{g.it.start, g.before.end}; len(starts) > 0; starts = starts[1:] {
		at := starts[0]
		rest = slices.DeleteFunc(rest, func(s *span) bool {
			adjoins := math.Abs(s.start-at) < within || s.end <= at && at-s.end < within
			if adjoins {
				awaited = append(awaited, s)
				starts = append(starts, s.start)
			}
			return adjoins
		})
	}
	slices.SortFunc(awaited, func(a, b *span) int { return a.first.placed - b.first.placed })
	return awaited
}

// nest makes conversations sub-agents between the two calls of a gap. If there are at least as many conversations as
// inferred tool runs or pauses (g.waits), the conversations replace those. Otherwise it is not known which tool ran
// them, so all runs stay, with an unknown end that [builder.estimateUnseen] fills in.
func (b *builder) nest(g *gap, awaited []*span) {
	var leaves []*item
	for _, s := range awaited {
		b.families.merge(g.it.family, s.first.family)
		for _, root := range s.roots {
			root.evidence = Enclosed
			root.wait(true, lastEnded(leaves, root, g.before)...)
		}
		leaves = append(leaves, s.leaves...)
		g.waitedMs = max(g.waitedMs, s.end)
	}
	for _, w := range g.waits {
		w.end = w.start
		w.replaced = len(g.waits) <= len(awaited) && !w.shared // a shared run stays, because other calls wait for it
		if w.inferred != nil {
			w.inferred.unseenMs = g.waitedMs
		}
	}
	for _, l := range g.it.after {
		if !l.from.replaced {
			leaves = append(leaves, l.from)
		}
	}
	g.it.after = nil
	g.it.wait(true, leaves...)
}

// lastEnded returns the calls for which an item waits: the last of calls to end before the item starts, and those that
// overlapped with that last one. If none had ended, it returns first.
func lastEnded(calls []*item, it, first *item) []*item {
	ended := slices.DeleteFunc(slices.Clone(calls), func(o *item) bool { return o.end > it.start || o.placed > it.placed })
	if len(ended) == 0 {
		return []*item{first}
	}
	last := slices.MaxFunc(ended, func(a, b *item) int { return cmp.Compare(a.end, b.end) })
	return slices.DeleteFunc(ended, func(o *item) bool { return o != last && o.end <= last.start })
}
