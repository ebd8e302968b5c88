package report

import (
	"slices"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
)

// wideArea is the width of a plot across the page, in pixels, less the margins of its axes.
const wideArea = 1016

// sections renders the main part of the page. Only the lanes need the script.
func (rep *Report) sections(distributions, overTime []page.Plot, flat string) g.Node {
	outcomes := rep.outcomes()
	frontierLeads := len(rep.fleets) > 2 // two points draw no curve
	return h.Main(
		g.If(frontierLeads, frontierSection(page.Section, rep.frontiers())),
		rep.partsSection(),
		rep.memorySection(),
		rep.comparisonSection(),
		rep.timeSection(overTime, flat),
		g.If(!frontierLeads, frontierSection(rep.detail, rep.frontiers())),
		rep.figuresSection(),
		g.If(len(outcomes) > 0, page.Section("ends", "How requests ended", g.Map(outcomes, page.HTMLTable))),
		rep.detail("spread", "Latency of requests",
			page.Paragraph("note", "Each curve gives the latency at every percentile. The axis is stretched to the right, so that the slowest requests stay visible."),
			h.Div(h.Class("plots"), g.Map(distributions, func(p page.Plot) g.Node { return page.HTMLPlot(p, 280, 220) }))),
		rep.detail("lanes", "Requests on their instances", rep.lanes()),
		rep.placementSection(),
		rep.requestsSection(),
		rep.detail("setup", "Setup", page.HTMLTable(rep.setup())),
		page.Folded("definitions", "Definitions", page.HTMLTable(rep.definitions())),
	)
}

// detail renders a section that the page of a comparison folds.
func (rep *Report) detail(id, title string, content ...g.Node) g.Node {
	if rep.comparisons != nil {
		return page.Folded(id, title, content...)
	}
	return page.Section(id, title, content...)
}

func (rep *Report) memorySection() g.Node {
	var bars []page.Memory
	for _, s := range rep.fleets {
		if len(rep.fleets) == 1 {
			s.name = ""
		}
		bars = append(bars, page.MemoryBars(s.name, s.runs[0].colour, s.runs[0].Deployments())...)
	}
	return page.MemorySection("", bars)
}

func (rep *Report) figuresSection() g.Node {
	var tiles g.Node
	tables := rep.keyFigures()
	if !rep.several() {
		tiles, tables = h.Div(h.Class("tiles"), g.Map(tables[0].Rows, htmlTile)), tables[1:]
	}
	return rep.detail("figures", "Key figures", tiles, g.Map(tables, page.HTMLTable))
}

func frontierSection(section func(id, title string, content ...g.Node) g.Node, plots []page.Plot) g.Node {
	option := func(p page.Plot) g.Node { return h.Option(h.Value(p.Key), g.Text(p.Title)) }
	key := func(s page.Series) g.Node { return page.LegendKey(page.RunColour(s.Colour), g.Text(s.Name)) }
	plot := func(p page.Plot) g.Node {
		return page.HTMLPlot(p, wideArea, 320, page.Paragraph("axis", p.X.Label), g.If(len(p.Series) > 1, page.Toolbar(g.Map(p.Series, key))))
	}
	return g.If(len(plots) > 0, section("frontier", "Frontier",
		page.Paragraph("note", "A point is a run. The step line joins each system's Pareto-optimal runs; nothing is interpolated."),
		h.Select(h.Class(scripted), h.Aria("label", "Frontier"), g.Map(plots, option)),
		g.Map(plots, plot)))
}

func (rep *Report) comparisonSection() g.Node {
	var content g.Group
	for i, tables := range rep.comparisonTables() {
		content = append(content, page.Collapsible(i == 0, tables...))
	}
	section := page.Folded
	if slices.ContainsFunc(rep.comparisons, func(c *compare.Result) bool { return c.Groups != nil }) { // the user has asked for them
		section = page.Section
	}
	return g.If(content != nil, section("comparison", "The comparison in full", content))
}

func partKey(p compare.PartName) g.Node {
	return page.LegendKey(p.Key, page.WithTooltip(p.Label, p.Definition))
}

func (rep *Report) partsSection() g.Node {
	parts := rep.partBars()
	group := func(b barGroup) g.Node {
		if rep.several() {
			return g.Group{h.H3(g.Text(b.Title)), g.Map(b.Bars, htmlBar)}
		}
		only := b.Bars[0]
		only.Label = b.Title
		return htmlBar(only)
	}
	return page.Section("parts", "Where the time goes",
		rep.taskBars(),
		page.Paragraph("note", "Mean time of a request from arrival to last token, in parts that add up. "+parts.Note),
		page.Toolbar(g.Map(parts.Legend, partKey)),
		g.Map(parts.Groups, group),
		g.If(len(parts.Groups) == 0, page.Paragraph("empty", parts.Empty)))
}

// taskBars renders the mean time of tasks, or nothing if no run has split it.
func (rep *Report) taskBars() g.Node {
	bars := rep.taskTimes()
	return g.If(bars != nil, g.Group{page.Paragraph("note", "Mean task time, over the tasks that began and ended in the run."), page.Toolbar(g.Map(taskParts[:], partKey)), g.Map(bars, htmlBar), h.Br()})
}

func (rep *Report) timeSection(plots []page.Plot, flat string) g.Node {
	note := "Latencies cover the completed requests, by the time of their arrival"
	if !rep.several() {
		note += ". Their shading reaches down to the median; in the other plots it spans the lowest to the highest value"
	}
	if rep.anyRun(func(r *run) bool { return r.warmUpEndMs() > 0 }) {
		note += ". The grey warm-up is not measured, and its lines may be cut off"
	}
	if rep.anyRun(func(r *run) bool { return r.primedMs > 0 }) {
		note += "; its darker part fills the caches"
	}
	plot := func(p page.Plot) g.Node {
		if p.Y.Unit == "ms" {
			return page.HTMLPlot(p, wideArea, 136)
		}
		return page.HTMLPlot(p, wideArea, 82)
	}
	return rep.detail("time", "Over time",
		h.P(h.Class("note"), g.Text(note+". "),
			h.Span(h.Class(scripted+" wide"), g.Text("Zoom with Ctrl and the wheel, drag to move, or press + − ← → 0."))),
		zoomable(page.Labelled("group", "Time series"), g.Map(plots, plot)),
		page.Paragraph("note", flat))
}

// lanes renders the container of the Gantt view.
func (rep *Report) lanes() g.Node {
	if !rep.anyRun(func(r *run) bool { return r.Requests.Len > 0 }) {
		return page.Paragraph("empty", rep.runs[0].whyEmpty())
	}
	option := func(r *run) g.Node { return h.Option(g.Text(r.Name)) }
	return g.Group{page.Paragraph("empty unscripted", "This view needs JavaScript."), h.Div(h.Class(scripted),
		page.Paragraph("note", "Each bar is a request. Requests that overlap in time are drawn below each other."),
		page.Toolbar(
			h.Select(h.ID("lane-run"), h.Aria("label", "Run"), g.If(!rep.several(), g.Attr("hidden")), g.Map(rep.runs, option)),
			h.Select(h.ID("lane-group"), h.Aria("label", "Lanes")),
			button(g.Text("Whole run")),
			page.LegendKey("queue", g.Text("queue")),
			page.LegendKey("own_prefill", g.Text("prefill")),
			page.LegendKey("decode", g.Text("decode")),
			page.LegendKey("bad", g.Text("not completed")),
			page.LegendKey("rest", h.ID("task-key"), g.Text("tools and think time"))),
		zoomable(page.Labelled("img", "Gantt view"), h.Canvas()),
	)}
}

func (rep *Report) placementSection() g.Node {
	tables := g.Map(rep.placement(), func(t page.Table) g.Node { return page.Collapsible(t.Run == 1 && len(t.Rows) <= 16, t) })
	return g.If(len(tables) > 0, rep.detail("placement", "Routing, buckets, pools and tiers", tables))
}

func (rep *Report) requestsSection() g.Node {
	if rep.several() {
		return rep.detail("slowest", "Requests that differ most", page.HTMLTable(rep.differing()))
	}
	return rep.detail("slowest", "Slowest requests", page.HTMLTable(rep.runs[0].slowest()))
}

// zoomable renders an area that follows the page's time axis.
func zoomable(content ...g.Node) g.Node {
	return h.Div(h.Class("zoom"), h.TabIndex("0"), g.Group(content))
}

// htmlTile renders a name and a figure as a tile.
func htmlTile(row []page.Cell) g.Node {
	name, figure := row[0], row[1]
	return h.Div(h.B(page.OfRun(figure.Run), h.Data("key", figure.Key), g.Text(figure.Text)), h.Span(page.WithTooltip(name.Text, name.Help)))
}
