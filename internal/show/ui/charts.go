package ui

import (
	"cmp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// The axes end at multiples: those of latency of the SLO, that of attainment of the misses which the SLO allows, and that
// of the load of the highest capacity. They go on to take in the user's load only up to a larger multiple, because the
// curves would otherwise shrink to a line. If even the best run misses the SLO, that multiple is of its value.
const (
	beyondSLO, farthestLatency   = 1.5, 3
	beyondMisses, mostMisses     = 4, 10
	beyondCapacity, farthestLoad = 1.3, 8
)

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

// loadCharts holds what the charts of some setups that ran have in common.
type loadCharts struct {
	*checkedForm
	setups []*setup
	x      page.Axis
}

// charts shows where each capacity ends, what the loads below it cost, and which latency is the cause.
func charts(q *checkedForm, setups []*setup) g.Node {
	c := loadCharts{checkedForm: q, setups: ran(setups)}
	if len(c.setups) == 0 || q.isBatch() {
		return nil
	}
	c.x = page.Axis{Label: q.unit(), Max: reach(c.setups, q.load())}
	if q.axis() == byConcurrency || q.axis() == byUsers {
		c.x.Unit = "count"
	}
	if q.load() > c.x.Max {
		c.x.Label += "; your load of " + figure(q.load()) + " lies far to the right"
	}
	note := "The curves even out the noise between runs."
	if q.get(ttftField) != "" && q.get(tpotField) != "" {
		note = "A request must meet both times, so the capacity can end while TTFT and TPOT are each below their line. " + note
	}
	key := func(sample g.Node, text string) g.Node { return h.Span(h.Class("key"), sample, g.Text(text)) }
	return h.Section(h.Class("panel"),
		page.Toolbar(key(chip(c.setups[0].letter), "capacity: the highest load that meets the SLO"), key(h.I(h.Class("dot")), "at your load"),
			key(h.I(h.Class("slower")), "servers "+slowerLabel+", and their capacity")),
		h.Div(h.Class("plots"), c.attainment(), c.cost(), c.latency("Time to first token", ttft, ttftField), c.latency("Time per output token", tpot, tpotField)),
		hint(note))
}

// chart draws a plot. The name of its SLO's line stands beside the title, where no curve can cross it.
func chart(p page.Plot, slo string, notes ...g.Node) g.Node {
	return page.HTMLPlot(p, 440, 190, page.Paragraph("axis", p.X.Label), page.Paragraph("target", slo), g.Group(notes))
}

// againstLoad returns the plot of a measure, without its y axis, and the values at the user's load.
func (c loadCharts) againstLoad(key, title string, m measure) (p page.Plot, atLoad []float64) {
	p = page.Plot{Key: key, Title: title, Empty: "No request has this figure.", X: c.x, Here: &page.Rule{Label: "your load", At: c.load()}}
	for _, slower := range []bool{true, false} {
		for _, u := range c.setups {
			if s := u.curve(m, slower, c.load()); s.Line != nil {
				p.Series = append(p.Series, s)
			}
		}
	}
	for _, u := range c.setups {
		if value := m.of(*u.trialAtUserLoad()); value != nil {
			atLoad = append(atLoad, *value)
		}
	}
	return p, atLoad
}

func (c loadCharts) attainment() g.Node {
	const margin = 0.04 // of the axis, so that a line along 100 % stays whole
	p, atLoad := c.againstLoad("attainment", "Requests within the SLO", attainment)
	target := toNumber(c.get(attainField)) / 100
	var notes g.Group
	for _, u := range c.setups {
		if u.sweep != nil { // a configuration may set what the field cannot hold
			target = cmp.Or(u.sweep.Target.Attain, target)
		}
		points, knee := u.trials(false)
		if slices.ContainsFunc(points, func(p study.Point) bool {
			return isAt(p, knee.Fails) && p.Overloaded && optional.Or(p.Attainment, 0) >= target
		}) {
			notes = append(notes, hint("Beyond its capacity, setup "+strings.ToUpper(u.letter)+" is overloaded: its queue keeps growing, so it misses the SLO even above the line."))
		}
	}
	allowed := max(1-target, 0.001)
	misses := 1 - slices.Min(append(atLoad, 1))
	_, best := p.Extent(1)
	span := min(max(beyondMisses*allowed, 1.15*misses), mostMisses*max(allowed, 1-best), 1)
	p.Y = page.Axis{Unit: "share", From: 1 - span, Max: 1 + float64(margin*span)}
	p.Floor = &page.Rule{At: target}
	return chart(p, "SLO "+human.Percent(target), notes)
}

func (c loadCharts) latency(title string, m measure, bound formField) g.Node {
	p, atLoad := c.againstLoad(bound.name, title+", "+c.setups[0].trialAtUserLoad().Percentile, m)
	p.Y.Unit = "ms"
	ms := toNumber(c.get(bound))
	if ms == 0 { // far beyond the capacity, a latency would dwarf those that matter
		for _, s := range p.Series {
			for _, mark := range s.Marks {
				p.Y.Max = max(p.Y.Max, beyondSLO*mark.At[1])
			}
		}
		return chart(p, "")
	}
	best, _ := p.Extent(1)
	p.Y.Max = min(max(beyondSLO*ms, 1.1*slices.Max(append(atLoad, 0))), farthestLatency*max(ms, best))
	p.Limit = &page.Rule{At: ms}
	return chart(p, "SLO "+human.Bound(ms))
}

func (c loadCharts) cost() g.Node {
	p := page.Plot{
		Key: "cost", Title: "Cost of a million output tokens", Y: page.Axis{Unit: page.USD, Log: true},
		X: page.Axis{Label: "tokens/s per user, at the loads that meet the SLO"},
	}
	var missing []string
	for _, u := range c.setups {
		name := "Setup " + strings.ToUpper(u.letter)
		if s := u.tradeOff(c.load()); s.Line != nil {
			p.Series = append(p.Series, s)
		} else if optional.Or(u.trialAtUserLoad().USDPerHour, 0) == 0 {
			missing = append(missing, name+" has no price: enter its “"+priceField.label+"”.")
		} else if u.ended() {
			missing = append(missing, name+" has no curve, because this chart shows only loads that meet the SLO.")
		}
	}
	p.Empty = strings.Join(missing, " ")
	p.X.From, _ = p.Extent(0)
	return chart(p, "", hint(p.Empty))
}
