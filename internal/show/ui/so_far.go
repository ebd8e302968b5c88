package ui

import (
	"cmp"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// soFar follows the events of a running search.
type soFar struct {
	letter string
	known  string  // the size of the cheapest fleet from before the search, or ""
	least  float64 // its cost, or +Inf

	best, answer *study.Fleet // of the latest events of those kinds
}

// after takes an event, and says how far the search has got. A confirmed fleet stays until another is confirmed.
func (p *soFar) after(e study.Event) g.Node {
	switch e.Event {
	case study.EventBest:
		p.best = e.Fleet
	case study.EventAnswer:
		p.answer = e.Fleet
	}
	trials := human.Counted(e.Trials, "simulation") + " for setup " + strings.ToUpper(p.letter)
	f := cmp.Or(p.answer, p.best)
	switch {
	case f == nil || cmp.Or(costOf(f.GPUs, f.USDPerHour, f.Job)) >= p.least:
		return g.Text(human.Join("; the cheapest so far has ", trials, p.known))
	case p.answer == nil:
		return g.Text(trials + "; the cheapest so far has " + size(f) + ", but is not yet confirmed")
	}
	return g.Group{h.Strong(g.Text("The confirmed answer has " + size(f))), g.Text(": " + f.System + ". The comparisons go on, with " + trials + " so far.")}
}
