package graph

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// span is the time range of related calls without identifying HTTP headers.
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
			// Any constant will do: it makes one kind of those that differ only in the system prompt.
			s.kind.system = 1
		}
	}
	return all
}

// adoptEnclosed makes a conversation a sub-agent if a wait encloses it and ends just after it. Frameworks
// wrap the task and the answer of a sub-agent in their own ways, so time is all the evidence there is.
//
// An agent that delegates does so in every job, whereas another user's conversation fits a wait by chance.
// So conversations are adopted only if most of their kind fit.
func (b *builder) adoptEnclosed() {
	spans := b.spans()
	// First find the conversations that fit a wait, then let each kind vote, and then adopt the kinds that win.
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
		} else if !waited[s.first.family] {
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

// enclosures assigns each span to the gap around it that begins or ends nearest to it. It sorts gaps.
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

// arePeers reports whether two calls look like those of two users of one agent.
func arePeers(a, b *item) bool {
	p, q := preambleOf(a), preambleOf(b)
	return p == q || p.tools != 0 && p.tools == q.tools
}

// awaits returns the spans that the gap waited for, by start time: one that ends just before the gap does,
// and those that start with the gap, or that start with or lead up to another such span.
func (g *gap) awaits(inside []*span) (awaited []*span) {
	// The more conversations there are, the closer one comes by chance.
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

// nest puts conversations between the calls of a gap. They take the place of its waits if there are enough
// of them. Otherwise it is not known which tool ran them, and the end of all is hidden.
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
		w.replaced = len(g.waits) <= len(awaited) && !w.shared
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

// lastEnded returns what the item it waits for among calls: the last one to end before it starts, and those that ran
// beside that one. If none had ended, it returns first.
func lastEnded(calls []*item, it, first *item) []*item {
	ended := slices.DeleteFunc(slices.Clone(calls), func(o *item) bool { return o.end > it.start || o.placed > it.placed })
	if len(ended) == 0 {
		return []*item{first}
	}
	last := slices.MaxFunc(ended, func(a, b *item) int { return cmp.Compare(a.end, b.end) })
	return slices.DeleteFunc(ended, func(o *item) bool { return o != last && o.end <= last.start })
}
