package ui

import (
	"cmp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// The axes of latency end at a multiple of the SLO. That of the load takes in the user's load only up to a
// multiple of the highest capacity, because the curves would otherwise shrink to a line.
const (
	beyondSLO      = 1.5
	beyondCapacity = 1.3
	farthestLoad   = 4
)

// latency is what a chart shows.
type latency struct {
	title string
	bound field
	of    func(study.Point) *float64
}

var latencies = []latency{
	{"Time to first token", ttftField, func(p study.Point) *float64 { return p.TTFTMs }},
	{"Time per output token", tpotField, func(p study.Point) *float64 { return p.TPOTMs }},
}

// colour returns the setup's place among the colours of runs.
func (u *setup) colour() int { return slices.Index(letters, u.letter) + 1 }

// curve returns a latency by rising load. Of two trials at one load, the later is the longer run. The curve ends at
// the first load that fails, because beyond it a latency depends on the length of the run.
func (u *setup) curve(l latency, slower bool) (line [][2]float64) {
	points := lists.Where(u.points, func(p study.Point) bool { return p.Slower == slower && p.Load != nil })
	slices.Reverse(points)
	slices.SortStableFunc(points, func(a, b study.Point) int { return cmp.Compare(*a.Load, *b.Load) })
	for _, p := range slices.CompactFunc(points, func(a, b study.Point) bool { return *a.Load == *b.Load }) {
		if ms := l.of(p); ms != nil {
			line = append(line, [2]float64{*p.Load, *ms})
		}
		if p.Meets != nil && !*p.Meets && p.Purpose != study.OnCurve { // such a point does not bound the capacity either
			break
		}
	}
	return line
}

func (u *setup) series(l latency, load float64) page.Series {
	line := u.curve(l, false)
	s := page.Series{Colour: u.colour(), Run: u.colour(), Line: line, Band: page.Between(line, u.curve(l, true))}
	for _, at := range line {
		mark := page.Mark{Run: s.Run, At: at, Small: at[0] != load}
		if u.knee != nil && u.knee.Meets != nil && at[0] == *u.knee.Meets {
			mark.Name = "capacity"
			mark.Letter = strings.ToUpper(u.letter)
		}
		s.Marks = append(s.Marks, mark)
	}
	return s
}

// reach returns the end of the axis of the load.
func reach(setups []*setup, load float64) (end float64) {
	for _, u := range setups {
		if u.knee != nil && u.knee.Meets != nil {
			end = max(end, beyondCapacity**u.knee.Meets)
			continue
		}
		for _, p := range u.points {
			if p.Purpose != study.Given && p.Load != nil {
				end = max(end, *p.Load)
			}
		}
	}
	if end == 0 || load <= farthestLoad*end {
		end = max(end, 1.1*load)
	}
	return end
}

// charts draws the latencies against the load. The style sheet shows one band: the leader's, or that of the card under the pointer.
func charts(q *question, setups []*setup) g.Node {
	lead, _ := leader(setups)
	if lead == nil || q.isBatch() {
		return nil
	}
	setups = ran(setups)
	load := q.load()
	x := page.Axis{Max: reach(setups, load)}
	if q.axis() == byConcurrency || q.axis() == byUsers {
		x.Unit = "count"
	}
	axis := q.unit()
	if load > x.Max {
		axis += "; your load of " + figure(load) + " lies far to the right"
	}
	plots := g.Map(latencies, func(l latency) g.Node {
		p := page.Plot{
			Key: l.bound.name, Title: l.title + ", " + lead.given().Percentile, Empty: "No request has this time.",
			X: x, Y: page.Axis{Unit: "ms"}, Here: &page.Rule{Label: "your load", At: load},
		}
		if ms := toNumber(q.get(l.bound)); ms > 0 {
			p.Y.Max = beyondSLO * ms
			p.Limit = &page.Rule{Label: "SLO " + human.Bound(ms), At: ms}
		}
		for _, u := range setups {
			if s := u.series(l, load); s.Line != nil {
				p.Series = append(p.Series, s)
			}
		}
		return page.HTMLPlot(p, 440, 220, page.Paragraph("axis", axis))
	})
	return h.Section(h.Class("panel lead-"+lead.letter), h.Div(h.Class("plots"), plots),
		page.Toolbar(page.LegendKey("soft", g.Text("predicted")), page.BandKey("soft", "on servers up to "+slowerLabel),
			h.Span(h.Class("key"), chip(lead.letter), g.Text("capacity: the highest load that meets the SLO"))))
}
