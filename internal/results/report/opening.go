package report

import (
	"cmp"
	"math"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// opening is the first screen of a page: what ran, and the answer.
type opening struct {
	origin      string // simulated or measured
	title, lead string
	answer      answer
	remedies    g.Node // the changes that help a run that missed its target; may be nil
	tiles       []tile
	cards       []card
	table       *Table // in place of many cards
	first       g.Node // a section that says more than the notes, and so comes before them
	findings    metrics.Findings
}

// answer is a verdict of a few words, with the sentences that support it.
type answer struct {
	headline string
	style    string // good, bad or ""
	reasons  []string
}

// tile is a figure, its name, and a remark that puts it in context.
type tile struct{ value, name, remark, style string }

// card summarizes one of several systems.
type card struct {
	name, colour, settings string
	tiles                  []tile
}

// render lays the opening out. controls go beside the title.
func (o *opening) render(controls ...g.Node) g.Node {
	o = o.weighed()
	return g.Group{
		h.Header(h.Div(paragraph("origin", o.origin), h.H1(g.Text(o.title)), paragraph("lead", o.lead)), g.Group(controls)),
		h.Div(h.ID("answer"), h.Class(o.answer.style), h.Strong(g.Text(o.answer.headline)),
			g.Map(o.answer.reasons, func(text string) g.Node { return paragraph("reason", text) })),
		g.Map(o.findings.Of(metrics.Caution), htmlFinding),
		o.remedies,
		g.If(o.tiles != nil, h.Div(h.Class("tiles"), g.Map(o.tiles, tile.render))),
		g.If(o.cards != nil, h.Div(h.Class("cards"), g.Map(o.cards, card.render))),
		g.Iff(o.table != nil, func() g.Node { return htmlTable(*o.table) }),
		o.first,
		htmlNotes(o.findings.Of(metrics.Note)),
	}
}

// weighed returns the opening as its findings allow it. A caution takes the green from the headline.
// A void takes the place of the answer, and the green from every tile.
func (o opening) weighed() *opening {
	if o.answer.style == good && o.findings.Of(metrics.Caution) != nil {
		o.answer.style = ""
	}
	voids := o.findings.Of(metrics.Void)
	if voids == nil {
		return &o
	}
	var texts []string
	for _, f := range voids {
		texts = append(texts, f.Text+" ["+f.Code+"]")
	}
	o.answer = answer{headline: texts[0], style: bad, reasons: texts[1:]}
	o.tiles = withoutPraise(o.tiles)
	o.cards = slices.Clone(o.cards)
	for i := range o.cards {
		o.cards[i].tiles = withoutPraise(o.cards[i].tiles)
	}
	return &o
}

// passMark follows a figure that meets its target.
const passMark = " ✓"

func withoutPraise(tiles []tile) []tile {
	tiles = slices.Clone(tiles)
	for i, t := range tiles {
		if t.style == good {
			tiles[i] = tile{value: strings.TrimSuffix(t.value, passMark), name: t.name, remark: t.remark}
		}
	}
	return tiles
}

func (t tile) render() g.Node {
	return h.Div(h.B(h.Class(t.style), g.Text(t.value)), h.Span(g.Text(t.name)), g.If(t.remark != "", h.Small(g.Text(t.remark))))
}

func (c card) render() g.Node {
	return h.Div(h.Style("border-top-color:"+cssColour(c.colour)), h.Strong(g.Text(c.name)), paragraph("note", c.settings),
		h.Div(h.Class("tiles"), g.Map(c.tiles, tile.render)))
}

func originOf(live bool) string {
	if live {
		return "Measured"
	}
	return "Simulated"
}

// hardware names the models and the kinds of GPU of some fleets.
type hardware struct{ models, gpus []string }

// hardwareOf returns the hardware of some pools.
func hardwareOf(pools []metrics.Deployment) (w hardware) {
	for _, d := range pools {
		w.add(d.Model, d.GPU)
	}
	return w
}

func (w *hardware) add(model, gpu string) {
	w.models, w.gpus = appendNew(w.models, model), appendNew(w.gpus, strings.ToUpper(gpu))
}

// appendNew appends the texts that are neither empty nor in the list.
func appendNew(list []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// title names the hardware with its number of GPUs, which may be NaN. It returns "" if it knows no name.
func (w hardware) title(count float64) string {
	models, gpus := listOf(w.models), listOf(w.gpus)
	switch {
	case math.IsNaN(count):
	case len(w.gpus) == 1:
		gpus = human.Short(count) + " × " + gpus
	case len(w.gpus) > 1:
		gpus = human.Short(count) + " GPUs (" + gpus + ")"
	case models != "":
		gpus = human.Short(count) + plural(count, " GPU")
	}
	if models == "" || gpus == "" {
		return cmp.Or(models, gpus)
	}
	return models + " on " + gpus
}

// listOf joins names as in a sentence, and counts those beyond the first few.
func listOf(names []string) string {
	const most = 4
	if len(names) > most {
		names = append(slices.Clone(names[:most-1]), human.Plural(len(names)-most+1, "other"))
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// atRate words a rate of requests in a unit that suits it.
func atRate(perSecond float64) string {
	switch {
	case perSecond >= 1:
		return "at " + human.Short(perSecond) + " requests/s"
	case perSecond >= 1.0/60:
		return "at " + human.Short(60*perSecond) + " requests/min"
	}
	return "at " + human.Short(3600*perSecond) + " requests/h"
}

// costTile shows the cost of an hour, or else the GPUs. Each figure may be NaN.
func costTile(usdPerHour, usdPerMillion, gpus float64) tile {
	switch {
	case usdPerHour > 0 && usdPerMillion > 0 && !math.IsInf(usdPerMillion, 0):
		return tile{value: dollars(usdPerHour), name: "an hour", remark: dollars(usdPerMillion) + " per M output tokens"}
	case usdPerHour > 0:
		return tile{value: dollars(usdPerHour), name: "an hour"}
	case gpus > 0:
		return tile{value: human.Short(gpus) + plural(gpus, " GPU"), name: "cost", remark: "no price was given"}
	}
	return tile{value: human.Missing, name: "cost", remark: "no GPUs or price given"}
}

func attainmentTile(share *float64, met bool) tile {
	if met {
		return tile{value: attained(share) + passMark, name: "within the target", style: good}
	}
	return tile{value: attained(share) + " ✗", name: "within the target", style: bad}
}

// latencyTile shows a latency beside its bound, which may be nil.
func latencyTile(name string, ms float64, bound *float64) tile {
	t := tile{value: human.Duration(ms), name: name}
	if bound != nil {
		t.remark = "target " + human.Bound(*bound)
		if ms > *bound {
			t.style = bad
		}
	}
	return t
}
